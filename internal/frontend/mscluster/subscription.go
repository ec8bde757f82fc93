package mscluster

import (
	"context"
	"time"

	"clusd/internal/winproto/cim"
)

const (
	subscribeOperation = "ExecNotificationQuery"
	maxTakeBytes       = 2 << 20 // of the events of one Take, unless there is only one
)

// subscription implements cim.Subscription. It polls with the access of the logon that created it.
type subscription struct {
	ns      *namespace
	hub     *subscribers
	account *subscriber
	watch   *watch
	cancel  context.CancelFunc // stops the polls

	// hub.mu protects the rest.
	queue                    []*cim.Instance
	queueBytes, readingBytes int64
	ended                    error
	changed                  chan struct{} // closed and replaced when queue or ended changes
}

func (n *namespace) Subscribe(ctx context.Context, query string) (cim.Subscription, error) {
	w, err := read(ctx, n, subscribeOperation, func(c *call) (*watch, error) {
		parsed, failed := c.parseWatch(query)
		c.countRefusedQuery(query, failed)
		return parsed, failed
	})
	if err != nil {
		return nil, err
	}
	life, cancel := context.WithCancel(context.Background())
	s := &subscription{ns: n, hub: n.server.events, watch: w, cancel: cancel, changed: make(chan struct{})}
	if err = s.hub.add(s, n.identity.Account()); err != nil {
		cancel()
		return nil, err
	}
	// The first reading precedes the answer, so the client misses no change that it makes
	// afterwards.
	stop := context.AfterFunc(ctx, cancel)
	first, err := scan(life, n, subscribeOperation, w.read)
	if !stop() {
		err = ctx.Err()
	}
	if err == nil {
		err = s.publish(first.bytes, nil)
	}
	if err != nil {
		s.Close()
		s.hub.pollers.Done()
		return nil, err
	}
	go s.run(life, first)
	return s, nil
}

// run polls until the subscription ends. A poll that fails, as during an election, loses nothing:
// the next one compares with the last reading.
func (s *subscription) run(ctx context.Context, last reading) {
	defer s.hub.pollers.Done()
	var failingSince time.Time
	for sleep(ctx, s.interval(last)) {
		var err error
		s.account.paced(ctx, func() (busy time.Duration) {
			busy, err = s.poll(ctx, &last)
			return busy
		})
		if err == nil {
			failingSince = time.Time{}
			continue
		}
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if status := cim.AsError(err).Status; status == cim.AccessDenied || status == cim.QuotaExceeded ||
			time.Since(failingSince) >= s.hub.limits.outage {
			s.fail(err)
		}
	}
}

func (s *subscription) interval(last reading) time.Duration {
	l := s.hub.limits
	if last.probed {
		l.minInterval = l.probeInterval
	}
	return min(max(s.watch.within, l.minInterval), l.maxInterval)
}

// poll replaces the last reading and queues the events. busy leaves out the time spent waiting.
func (s *subscription) poll(ctx context.Context, last *reading) (busy time.Duration, _ error) {
	now, err := scan(ctx, s.ns, subscribeOperation, func(c *call) (reading, error) {
		start := time.Now()
		defer func() { busy += time.Since(start) }()
		return s.watch.read(c)
	})
	if err != nil {
		return busy, err
	}
	start := time.Now()
	err = s.publish(now.bytes, s.watch.events(*last, now))
	*last = now
	return busy + time.Since(start), err
}

// publish charges the account for a new reading and queues its events. If they do not fit, it ends
// the subscription, so that no event follows a gap.
func (s *subscription) publish(readingBytes int64, events []*cim.Instance) error {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if s.ended != nil {
		return s.ended
	}
	if !s.hub.charge(s.account, readingBytes-s.readingBytes) {
		s.end(cim.Errorf(cim.QuotaExceeded, "the account or the node watches too many instances: narrow the event queries"))
		return s.ended
	}
	s.readingBytes = readingBytes
	for _, e := range events {
		size := sizeOf(e)
		if s.queueBytes+size > s.hub.limits.queueBytes || !s.hub.charge(s.account, size) {
			s.end(cim.Errorf(cim.QueueOverflow, "events were lost because the queue is full: subscribe again"))
			return s.ended
		}
		s.queue, s.queueBytes = append(s.queue, e), s.queueBytes+size
	}
	s.wake()
	return nil
}

// wake makes each Wait check its condition again. The caller holds hub.mu.
func (s *subscription) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// end stops the polls. The client can still take the queued events. The caller holds hub.mu.
func (s *subscription) end(reason error) {
	if s.ended == nil {
		s.ended = reason
	}
	s.cancel()
	s.hub.charge(s.account, -s.readingBytes)
	s.readingBytes = 0
	s.wake()
}

// discard is end, and also frees the queue and the subscription's place. The caller holds hub.mu.
func (s *subscription) discard(reason error) {
	s.end(reason)
	s.hub.charge(s.account, -s.queueBytes)
	s.queue, s.queueBytes = nil, 0
	s.hub.remove(s)
}

// fail ends the subscription. A client that has lost its access gets no queued event.
func (s *subscription) fail(reason error) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if cim.AsError(reason).Status == cim.AccessDenied {
		s.discard(reason)
	} else {
		s.end(reason)
	}
}

func (s *subscription) Close() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.discard(cim.Errorf(cim.Failed, "the event query was released"))
}

func (s *subscription) Wait(ctx context.Context, count int) bool {
	for {
		s.hub.mu.Lock()
		ready, changed := len(s.queue) >= count || s.queueBytes >= maxTakeBytes || s.ended != nil, s.changed
		s.hub.mu.Unlock()
		if ready {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func (s *subscription) Take(ctx context.Context, count int) ([]*cim.Instance, error) {
	s.hub.mu.Lock()
	empty, ended := len(s.queue) == 0, s.ended
	s.hub.mu.Unlock()
	if empty {
		return nil, ended
	}
	if err := s.ns.serve(ctx, subscribeOperation, func(*call) error { return ctx.Err() }); err != nil {
		if cim.AsError(err).Status == cim.AccessDenied {
			s.fail(err)
		}
		return nil, err
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	var events []*cim.Instance
	var bytes int64
	for len(events) < count && len(s.queue) > 0 && bytes < maxTakeBytes {
		events, bytes = append(events, s.queue[0]), bytes+sizeOf(s.queue[0])
		s.queue[0], s.queue = nil, s.queue[1:]
	}
	s.queueBytes -= bytes
	s.hub.charge(s.account, -bytes)
	return events, nil
}
