package mscluster

import (
	"context"
	"sync"
	"time"

	"clusd/internal/winproto/cim"
	"clusd/opnums/win32"
)

// eventLimits bounds the event queries of a node.
type eventLimits struct {
	subscriptions int   // of all accounts
	bytes         int64 // of all readings and queues
	queueBytes    int64 // of one subscription

	minInterval, maxInterval time.Duration // between two polls
	probeInterval            time.Duration // the minimum if a poll asks other nodes
	outage                   time.Duration // for which polls may fail
}

func defaultEventLimits() eventLimits {
	return eventLimits{
		subscriptions: 128, bytes: 512 << 20, queueBytes: 16 << 20,
		minInterval: time.Second, maxInterval: time.Minute, probeInterval: 10 * time.Second, outage: time.Minute,
	}
}

const (
	accountShare = 4 // one account may use 25% of the subscriptions and bytes
	restFactor   = 9 // the polls of an account use at most 10% of one CPU
)

// subscribers holds the subscriptions of a node.
type subscribers struct {
	limits  eventLimits
	pollers sync.WaitGroup

	mu       sync.Mutex // protects the following, and the usage and queue of each subscription
	all      map[*subscription]struct{}
	accounts map[string]*subscriber
	bytes    int64
	closed   bool
}

// subscriber is an account that has subscriptions.
type subscriber struct {
	name          string
	subscriptions int
	bytes         int64

	turn      chan struct{} // held for a poll
	restUntil time.Time     // protected by turn
}

func errStopped() error {
	return &cim.Error{Win32: uint32(win32.ErrClusterNodeNotReady), Message: "the cluster service has stopped on this node"}
}

// add admits a subscription. The caller must then call pollers.Done.
func (h *subscribers) add(s *subscription, account string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.accounts[account]
	if a == nil {
		a = &subscriber{name: account, turn: make(chan struct{}, 1)}
	}
	if h.closed {
		return errStopped()
	}
	if len(h.all) >= h.limits.subscriptions || a.subscriptions >= h.limits.subscriptions/accountShare {
		return cim.Errorf(cim.QuotaExceeded, "the account or the node has too many event queries: release one")
	}
	a.subscriptions++
	s.account, h.accounts[account], h.all[s] = a, a, struct{}{}
	h.pollers.Add(1)
	return nil
}

// remove frees the place of a subscription. The caller holds mu.
func (h *subscribers) remove(s *subscription) {
	if _, present := h.all[s]; !present {
		return
	}
	delete(h.all, s)
	if s.account.subscriptions--; s.account.subscriptions == 0 {
		delete(h.accounts, s.account.name)
	}
}

// charge adds bytes to an account's usage, unless that exceeds a limit. The caller holds mu.
func (h *subscribers) charge(a *subscriber, bytes int64) bool {
	if bytes > 0 && (h.bytes+bytes > h.limits.bytes || a.bytes+bytes > h.limits.bytes/accountShare) {
		return false
	}
	h.bytes, a.bytes = h.bytes+bytes, a.bytes+bytes
	return true
}

// paced runs one poll of the account at a time. poll returns the time for which it was busy, and
// the next one waits restFactor times as long.
func (a *subscriber) paced(ctx context.Context, poll func() time.Duration) {
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return
	}
	if sleep(ctx, time.Until(a.restUntil)) {
		busy := poll()
		a.restUntil = time.Now().Add(restFactor * busy)
	}
}

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Close ends all subscriptions and waits for their polls. Later event queries fail.
func (s *Server) Close() {
	h := s.events
	h.mu.Lock()
	h.closed = true
	for each := range h.all {
		each.discard(errStopped())
	}
	h.mu.Unlock()
	h.pollers.Wait()
}
