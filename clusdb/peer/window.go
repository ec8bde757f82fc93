package peer

import "time"

// TCP fills the queue of the slowest link, and lease renewals would wait in that queue. So a Stream
// may have only as many bytes in flight as the receiver has lately acknowledged per period. A period
// is the round-trip time plus queueTime, so the queue holds queueTime at any speed of the link.

const (
	queueTime    = 20 * time.Millisecond  // delay that a stream may add to a link
	maxRoundTrip = 100 * time.Millisecond // a longer measurement is probably due to load

	// minWindow is always allowed in addition. It starts the flow, and gives the streams on one link
	// equal shares.
	minWindow = 16 << 10
	maxWindow = 4 << 20 // limits the receiver's memory

	// periods is how many periods are averaged. Streams take turns on a link, and in a single period
	// each would measure the speed of the whole link.
	periods = 4

	framesPerWindow = 4 // keeps the link busy while an acknowledgement travels
)

// window limits the unacknowledged bytes of one direction of a Stream.
type window struct {
	memory time.Duration // how long an acknowledgement counts
	sent   uint64
	acked  uint64
	before uint64            // the value of acked before the recent ones
	recent []acknowledgement // those that count, oldest first
}

type acknowledgement struct {
	at    time.Time
	total uint64
}

func newWindow(roundTrip time.Duration) window {
	return window{memory: periods * (min(roundTrip, maxRoundTrip) + queueTime)}
}

// acknowledge records the receiver's total. It returns false if that total is impossible.
func (w *window) acknowledge(total uint64, now time.Time) bool {
	if total < w.acked || total > w.sent {
		return false
	}
	w.expire(now)
	if total > w.acked {
		w.acked = total
		w.recent = append(w.recent, acknowledgement{now, total})
	}
	return true
}

func (w *window) expire(now time.Time) {
	for len(w.recent) > 0 && now.Sub(w.recent[0].at) > w.memory {
		w.before = w.recent[0].total
		w.recent = w.recent[1:]
	}
}

// take returns how many of the wanted bytes the next frame may have, and counts them as sent. It
// returns 0 if the sender must wait for an acknowledgement.
func (w *window) take(wanted int, now time.Time) int {
	w.expire(now)
	size := min(minWindow+(w.acked-w.before)/periods, maxWindow)
	room := size - min(size, w.sent-w.acked)
	n := min(uint64(wanted), size/framesPerWindow, room)
	if n < min(uint64(wanted), minWindow/framesPerWindow) { // tiny frames would waste the link
		return 0
	}
	w.sent += n
	return int(n)
}
