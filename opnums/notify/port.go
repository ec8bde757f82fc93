package notify

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"clusd/clusdb"
	"clusd/opnums/win32"
)

// Bounds of what a port keeps for a client that does not ask. What comes after them is lost, and the client is told.
const (
	MaxQueued       = 8192
	maxQueuedBytes  = 4 << 20
	MaxFilters      = 4096
	smallEventBytes = 512 // of an event that there may still be room for when a large one was lost
)

// port is the queue behind a notification port: version 1, 2, or 0 for a batch port.
type Port struct {
	Version   int
	Owner     string // account
	account   *accountUsage
	hub       *Hub
	filters   []*Filter // guarded by hub.mu
	BatchPath string    // of a batch port: the path of its key
	after     uint64    // of a batch port: changes up to here are not for it

	mu             sync.Mutex // protects the following; may be taken under hub.mu
	queue          []Item
	bytes          int
	closed         error         // why there is nothing more to come; nil: there may be
	unblocks       uint64        // how often waiters were sent away
	waiters        int           // calls under way that take events
	unblockPending bool          // an unblock found none of them: it is for the next
	wake           chan struct{} // closed when there is something for waiters; nil: nobody waits

	overflowed atomic.Bool // events are lost until some are taken, and the last in the queue says so
}

// filter is what a client wants of a port.
type Filter struct {
	Port    *Port
	Key     uint32 // dwNotifyKey
	after   uint64 // changes up to here are not for it: the client has seen their results
	Slots   []Slot
	removed bool // it was taken out
}

// item is one event in a queue.
type Item struct {
	Event *Event // nil: events were lost
	Batch []byte
	Keys  []clusdb.KeyID // whose values the batch tells
	Key   uint32
}

func (i *Item) size() int {
	if i.Event == nil {
		return 64 + len(i.Batch)
	}
	return i.Event.Size()
}

// push queues an item, or notes that it was lost.
func (p *Port) Push(i Item) {
	p.mu.Lock()
	defer p.mu.Unlock()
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

func (i *Item) Lost() bool { return i.Event == nil && i.Batch == nil }

// rouse wakes all waiters. The caller holds mu.
func (p *Port) wakeWaiters() {
	if p.wake != nil {
		close(p.wake)
		p.wake = nil
	}
}

// unblock sends all waiters away. When there are none it may have overtaken the call that it is for, or the client is just between two: then
// that is sent away which comes next.
func (p *Port) Unblock() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unblocks++
	p.unblockPending = p.waiters == 0
	p.wakeWaiters()
}

// close ends the port: its waiters get ERROR_NO_MORE_ITEMS, and it hears of nothing more.
func (p *Port) Close() { p.end(win32.ErrNoMoreItems) }

// end closes the port for a reason, which its waiters get.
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

// begin counts a call that takes events, until done. It gives what next and done must be given to see an unblock that is for the call.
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

// done ends begin. An unblock that came when the call had its answer already is for the next one.
func (p *Port) Done(seen uint64, unblocked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiters--
	if !unblocked && seen != p.unblocks && p.waiters == 0 {
		p.unblockPending = true
	}
}

// next waits for events and takes up to most of them from the queue.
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
	Bytes           int   // the size of the queued events
	AccountBytes    int64 // the size of the events and filters of all ports of the account
	Waiting         bool  // a call has waited for events since the last one arrived
}

// Stats returns the state of a port that has been added to a hub.
func (p *Port) Stats() PortStats {
	p.hub.mu.Lock()
	defer p.hub.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	return PortStats{len(p.filters), len(p.queue), p.bytes, p.account.bytes.Load(), p.wake != nil}
}
