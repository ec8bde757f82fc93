package notify

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"clusd/clusdb/registry"
	"clusd/opnums/win32"
)

// Limits for one port. Events beyond the queue limits are dropped, and the client is told so.
const (
	MaxQueued       = 8192
	maxQueuedBytes  = 4 << 20
	MaxFilters      = 4096
	smallEventBytes = 512 // a port that can still take an event of this size has not overflowed
)

// Port is the event queue of a notification port. Version is 1 or 2, or 0 for a batch port. Set the
// exported fields, then pass the port to Hub.Add.
type Port struct {
	Version   int
	Owner     string // the account that is charged for the port
	account   *accountUsage
	hub       *Hub
	filters   []*Filter // guarded by hub.mu
	BatchPath string    // the key that a batch port watches
	after     uint64    // a batch port ignores changes up to this index

	mu             sync.Mutex // protects the following; may be taken under hub.mu
	queue          []Item
	bytes          int
	pushes         uint64        // the number of calls to Push
	closed         error         // why the port was closed; nil while it is open
	unblocks       uint64        // the number of calls to Unblock
	waiters        int           // calls between Begin and Done
	unblockPending bool          // an Unblock found no call, so it applies to the next one
	wake           chan struct{} // closed to wake the waiters; nil if there are none

	overflowed atomic.Bool // the queue is full and ends with a lost-events marker
}

// Filter subscribes a port to the events of some slots.
type Filter struct {
	Port    *Port
	Key     uint32 // dwNotifyKey
	after   uint64 // changes up to this index are ignored; the client has seen their results
	Slots   []Slot
	removed bool
}

// Item is one element of a port's queue: an event, a batch, or a lost-events marker.
type Item struct {
	Event *Event // nil for a batch or a marker
	Batch []byte
	Keys  []registry.KeyID // the keys whose values the batch reveals
	Key   uint32
}

func (i *Item) size() int {
	if i.Event == nil {
		return 64 + len(i.Batch)
	}
	return i.Event.Size()
}

// Push queues an item. If it does not fit, a lost-events marker is queued instead.
func (p *Port) Push(i Item) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pushes++
	if p.closed != nil {
		return
	}
	fits := !i.Lost() && !p.full(i.size())
	if !fits {
		i = Item{Key: i.Key}
	}
	if n := len(p.queue); fits || n == 0 || !p.queue[n-1].Lost() {
		p.queue = append(p.queue, i)
		p.count(i.size())
		p.wakeWaiters()
	}
	p.overflowed.Store(!fits && p.full(smallEventBytes))
}

// Lost reports whether the item marks the place where events were lost.
func (i *Item) Lost() bool { return i.Event == nil && i.Batch == nil }

// wakeWaiters wakes all waiters. The caller holds mu.
func (p *Port) wakeWaiters() {
	if p.wake != nil {
		close(p.wake)
		p.wake = nil
	}
}

// Unblock makes all waiting calls return. If there are none, it applies to the next call, because
// it may have overtaken that call or arrived between two.
func (p *Port) Unblock() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unblocks++
	p.unblockPending = p.waiters == 0
	p.wakeWaiters()
}

// Close closes the port. Waiting calls get ERROR_NO_MORE_ITEMS.
func (p *Port) Close() { p.end(win32.ErrNoMoreItems) }

// end closes the port. Waiting calls get reason.
func (p *Port) end(reason error) {
	p.mu.Lock()
	over := p.closed != nil
	if !over {
		p.closed, p.queue = reason, nil
		p.count(-p.bytes)
	}
	p.wakeWaiters()
	p.mu.Unlock()
	if !over {
		p.hub.drop(p)
	}
}

// Begin registers a call that takes events. Pass the result to Next and Done, so that they notice
// an Unblock for this call.
func (p *Port) Begin() (seen uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiters++
	seen = p.unblocks
	if p.unblockPending {
		p.unblockPending = false
		seen--
	}
	return seen
}

// Done ends a call that Begin registered. An Unblock that arrived after the call had its events
// carries over to the next call.
func (p *Port) Done(seen uint64, unblocked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiters--
	if !unblocked && seen != p.unblocks && p.waiters == 0 {
		p.unblockPending = true
	}
}

// Next waits for events and removes up to most of them from the queue.
func (p *Port) Next(ctx context.Context, most int, seen uint64) ([]Item, error) {
	p.mu.Lock()
	for {
		switch {
		case p.closed != nil:
			p.mu.Unlock()
			return nil, p.closed
		case p.unblocks != seen:
			p.mu.Unlock()
			return nil, win32.ErrInvalidFunction
		case len(p.queue) > 0:
			list := slices.Clone(p.queue[:min(most, len(p.queue))])
			p.queue = slices.Delete(p.queue, 0, len(list))
			p.overflowed.Store(false)
			for i := range list {
				p.count(-list[i].size())
			}
			p.mu.Unlock()
			return list, nil
		}
		if p.wake == nil {
			p.wake = make(chan struct{})
		}
		wake := p.wake
		p.mu.Unlock()
		select {
		case <-wake:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		p.mu.Lock()
	}
}

// PortStats describes the state of a port.
type PortStats struct {
	Filters, Queued int
	Bytes           int    // the size of the queued events
	AccountBytes    int64  // the size of the events and filters of all ports of the account
	Waiting         bool   // a call has waited for events since the last one arrived
	Pushes          uint64 // the number of items that were offered to the port, including dropped ones
}

// Stats returns the state of a port that has been added to a hub.
func (p *Port) Stats() PortStats {
	p.hub.mu.Lock()
	defer p.hub.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	return PortStats{len(p.filters), len(p.queue), p.bytes, p.account.bytes.Load(), p.wake != nil, p.pushes}
}
