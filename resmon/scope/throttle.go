package scope

import (
	"sync"
	"time"
)

// A Pace limits a byte stream to 64 KiB per second, with bursts of 64 KiB. A writer that exceeds
// the rate has to wait, so it cannot slow anything else down. It is safe for concurrent use.
type Pace struct {
	mu    sync.Mutex // held while waiting too, so callers queue up
	left  int        // bytes that may pass at once
	since time.Time  // when left was updated
}

const flow = 64 << 10 // burst size in bytes, and bytes per second

// Wait blocks until n more bytes may pass.
func (p *Pace) Wait(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() {
		p.left, p.since = flow, time.Now()
	}
	p.refill()
	for p.left < 0 {
		time.Sleep(50 * time.Millisecond)
		p.refill()
	}
	p.left -= n
}

func (p *Pace) refill() {
	now := time.Now()
	p.left = min(flow, p.left+int(min(now.Sub(p.since), time.Second)*flow/time.Second))
	p.since = now
}
