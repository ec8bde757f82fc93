package memnet

import (
	"sync"
	"time"
)

// bottleneck is a slow link. All its connections share one queue, which drops nothing.
type bottleneck struct {
	rate int // bytes per second

	mu   sync.Mutex // protects free
	free time.Time  // when the queue will be empty
}

// Throttle limits the traffic from one host to another to rate bytes per second. Data waits in one
// queue, which is as deep as the buffers of all connections together.
func (n *Network) Throttle(from, to string, rate int) {
	n.bottlenecks.Store([2]string{from, to}, &bottleneck{rate: rate})
}

// arrival queues size bytes, and returns when they arrive.
func (n *Network) arrival(from, to string, size int) time.Time {
	now := time.Now()
	v, ok := n.bottlenecks.Load([2]string{from, to})
	if !ok {
		return now.Add(n.delay)
	}
	b := v.(*bottleneck)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.free.Before(now) {
		b.free = now
	}
	b.free = b.free.Add(time.Duration(size) * time.Second / time.Duration(b.rate))
	return b.free.Add(n.delay)
}
