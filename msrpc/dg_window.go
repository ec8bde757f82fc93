package msrpc

import (
	"math"
	"slices"
	"time"
)

// The sliding windows for the fragments of a request or response ([MS-RPCE] 3.2.1.5.3). Client and
// server use the same ones.

const (
	maxWindow    = 32                    // fragments that a receiver accepts beyond a gap
	maxBurst     = 8                     // fragments sent in answer to one packet
	maxFragments = math.MaxUint16 - 1    // of one message
	repeatPause  = 10 * time.Millisecond // minimum time between a burst and a repeat
	fragmentCost = 64                    // bytes of memory for a stored fragment, besides its data

	maxPacketedBytes = maxFragments * (minPacketSize - packetOverhead) // of one message
)

// receiveWindow collects the fragments of one message.
type receiveWindow struct {
	parts [][]byte // by fragment number; nil if missing
	next  int      // first missing fragment
	total int      // number of fragments; 0 until the last one has arrived
	size  int      // bytes in parts
}

// wants reports whether p is a fragment that is missing and fits into the window.
func (w *receiveWindow) wants(p *packet) bool {
	n := int(p.frag)
	switch {
	case n >= min(w.next+maxWindow, maxFragments), n < len(w.parts) && w.parts[n] != nil:
		return false
	case p.isLast():
		return w.total == 0 && n >= len(w.parts)
	}
	return w.total == 0 || n < w.total
}

// add stores a copy of a fragment that the window wants.
func (w *receiveWindow) add(p *packet) {
	n := int(p.frag)
	for len(w.parts) <= n {
		w.parts = append(w.parts, nil)
	}
	w.parts[n] = append([]byte{}, p.body...)
	w.size += len(p.body)
	if p.isLast() {
		w.total = n + 1
	}
	for w.next < len(w.parts) && w.parts[w.next] != nil {
		w.next++
	}
}

func (w *receiveWindow) complete() bool { return w.total > 0 && w.next == w.total }

// join returns the complete message and frees the fragments.
func (w *receiveWindow) join() []byte {
	msg := slices.Concat(w.parts...)
	w.parts = nil
	return msg
}

// fack describes the window, in answer to the packet with the given serial number.
func (w *receiveWindow) fack(serial uint16) fack {
	f := fack{next: w.next, window: maxBurst, serial: serial}
	for n := w.next; n < len(w.parts); n++ {
		if w.parts[n] != nil {
			f.later |= 1 << (n - w.next)
		}
	}
	return f
}

// sendLimits is what an activity has learnt from its peer's FACKs.
type sendLimits struct {
	window, packetSize int // 0 until known
}

// sendWindow sends one message in bursts. Only the last fragment of a burst asks for a FACK, and
// that FACK starts the next burst. The window has no timer: it sends only when asked to.
type sendWindow struct {
	data   []byte
	room   int // bytes of data in a fragment
	total  int // number of fragments
	acked  fack
	serial uint16    // of the next packet
	sentAt time.Time // of the last burst
	limits *sendLimits
}

// emitter sends the fragment of a sendWindow that h describes.
type emitter func(h *packetHeader, data []byte)

func newSendWindow(data []byte, limits *sendLimits) sendWindow {
	room := (max(limits.packetSize, minPacketSize) - packetOverhead) &^ 7
	return sendWindow{data: data, room: room, total: max(1, (len(data)+room-1)/room), limits: limits}
}

// done reports whether the peer has acknowledged all fragments.
func (w *sendWindow) done() bool { return w.acked.next >= w.total }

// start sends the first burst.
func (w *sendWindow) start(h *packetHeader, emit emitter) {
	w.burst(h, max(w.limits.window, 1), emit)
}

// repeat sends the first fragment that the peer lacks, unless a burst has just been sent.
func (w *sendWindow) repeat(h *packetHeader, emit emitter) {
	if time.Since(w.sentAt) >= repeatPause {
		w.burst(h, 1, emit)
	}
}

// acknowledge processes a FACK and sends the next burst. A FACK for an earlier burst, such as a
// duplicate, causes at most a repeat, so that duplicates do not multiply.
func (w *sendWindow) acknowledge(f fack, h *packetHeader, emit emitter) {
	if f.next < w.acked.next {
		return
	}
	current := f.hasBody && f.serial == w.serial-1 || f.next > w.acked.next
	w.acked = f
	if f.hasBody {
		*w.limits = sendLimits{window: min(f.window, maxBurst), packetSize: min(f.maxSize, maxSentPacket)}
	}
	if current {
		w.start(h, emit)
	} else {
		w.repeat(h, emit)
	}
}

// burst sends those of the next n fragments that the peer lacks.
func (w *sendWindow) burst(h *packetHeader, n int, emit emitter) {
	first := w.acked.next
	lacks := func(frag int) bool { return frag == first || w.acked.later&(1<<(frag-first)) == 0 }
	end := min(first+n, w.total)
	for end > first && !lacks(end-1) {
		end--
	}
	for frag := first; frag < end; frag++ {
		if !lacks(frag) {
			continue
		}
		h.frag, h.serial = uint16(frag), w.serial
		h.flags &^= pfFrag | pfLastFrag | pfNoFack
		if w.total > 1 {
			h.flags |= pfFrag
		}
		if w.total > 1 && frag == w.total-1 {
			h.flags |= pfLastFrag
		}
		if w.total == 1 || frag < end-1 {
			h.flags |= pfNoFack
		}
		w.serial++
		emit(h, w.data[frag*w.room:min((frag+1)*w.room, len(w.data))])
	}
	w.sentAt = time.Now()
}
