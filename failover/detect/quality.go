package detect

import (
	"math/bits"
	"time"
)

// This file finds links that work only in part. It counts packets and not time, so a slow or paused
// process causes no finding.

// FlawKind says what is wrong with a link.
type FlawKind int

// The kinds of flaws.
const (
	PacketLoss       FlawKind = iota // heartbeats are lost again and again
	LargePacketsLost                 // heartbeats arrive, but packets of the link's MTU do not
	UDPBlocked                       // the link is lost, but the peer answers on it over TCP
)

// Flaw is a fault of a link that still carries some traffic.
type Flaw struct {
	Kind FlawKind
	// Node is the peer. It is this node if the links to all of several peers on the network show
	// signs of the flaw.
	Node uint32
	Link Link
}

const (
	// lossWindow is the number of recent heartbeats in which gaps are counted. One gap may be of any
	// length, so a single outage is no packet loss.
	lossWindow = 64
	lossyGaps  = 8 // from this many gaps a link is lossy
	cleanGaps  = 2 // until it has no more than this many

	// paddedEvery is the distance between the heartbeats that are sent again at full size.
	paddedEvery = 8
	// missedPadded is how many of those must be lost in a row while their small copies arrive. Each
	// gap in the window adds one.
	missedPadded = 5

	// tcpAnswers is how many TCP checks of a lost link must succeed in a row. One may succeed just
	// before the heartbeats of a repaired link arrive.
	tcpAnswers = 2
)

// quality is the record of what has arrived on a link.
type quality struct {
	arrived  time.Time // of the newest heartbeat
	newest   uint64    // its sequence number
	missing  uint64    // bit i is set if heartbeat newest-i has not arrived
	lossy    bool
	unpadded int // heartbeats in a row whose padded copy has not arrived
}

// record notes the arrival of a heartbeat. padded says whether the peer sends padded copies.
func (q *quality) record(now time.Time, seq uint64, padded bool) {
	switch ahead, behind := seq-q.newest, q.newest-seq; {
	case behind < lossWindow: // late or repeated
		q.missing &^= 1 << behind
		return
	case ahead < lossWindow:
		q.missing = q.missing<<ahead | (1<<ahead - 2)
	default: // the peer has restarted, or was away for long
		*q = quality{}
	}
	q.arrived, q.newest = now, seq
	q.lossy = q.gaps() >= lossyGaps || q.lossy && q.gaps() > cleanGaps
	if !padded {
		q.unpadded = 0
	} else if seq%paddedEvery == 0 {
		q.unpadded++
	}
}

// gaps counts the runs of missing heartbeats.
func (q *quality) gaps() int { return bits.OnesCount64(q.missing &^ (q.missing << 1)) }

// evidence says how far a link shows a flaw.
type evidence int

const (
	unknown evidence = iota // the peer is absent
	sound
	suspected
	proved
)

func evidenceOf(isProved, isSuspected bool) evidence {
	switch {
	case isProved:
		return proved
	case isSuspected:
		return suspected
	}
	return sound
}

func (b *beats) judge(now time.Time, p *peerState, l *linkState, kind FlawKind) evidence {
	q := &l.quality
	switch {
	case kind == UDPBlocked && p.inc == 0:
		return unknown
	case kind == UDPBlocked: // heavy loss, too, makes a link lost
		return evidenceOf(l.isLost && l.answers >= tcpAnswers && (!q.lossy || now.Sub(q.arrived) > lossWindow*b.interval()), l.isLost)
	case now.Sub(q.arrived) > 2*b.timeout():
		return unknown
	case kind == PacketLoss:
		return evidenceOf(q.lossy, q.gaps() > cleanGaps)
	}
	return evidenceOf(q.unpadded >= missedPadded+q.gaps(), q.unpadded > 1)
}

func (b *beats) flaws(now time.Time, kind FlawKind) (list []Flaw) {
	good, bad := map[string]int{}, map[string]int{} // links by own interface
	for i := range b.peers {
		p := &b.peers[i]
		for _, l := range p.links {
			switch b.judge(now, p, l, kind) {
			case unknown:
			case sound:
				good[l.Own]++
			case proved:
				list = append(list, Flaw{kind, p.node, l.Link})
				fallthrough
			case suspected:
				bad[l.Own]++
			}
		}
	}
	for i, f := range list {
		if good[f.Link.Own] == 0 && bad[f.Link.Own] > 1 {
			list[i].Node = b.node
		}
	}
	return list
}

// Flaws returns the links that have one kind of flaw, in the order of their peers.
func (d *Detector) Flaws(kind FlawKind) []Flaw {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.beats.flaws(time.Now(), kind)
}

// pad returns a copy of a sealed heartbeat that fills a packet of the link's MTU, or nil if none is
// due. Earlier versions drop it because of its length.
func pad(sealed []byte, h sent) []byte {
	const ipv4Headers, ipv6Headers = 20 + 8, 40 + 8
	size := h.link.MTU - ipv6Headers
	if h.link.Remote.Addr().Is4() {
		size = h.link.MTU - ipv4Headers
	}
	if h.seq%paddedEvery != 0 || size <= len(sealed) {
		return nil
	}
	padded := make([]byte, size)
	copy(padded, sealed)
	return padded
}
