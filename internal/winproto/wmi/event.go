package wmi

import (
	"context"
	"sync/atomic"
	"time"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/wmio"
)

const (
	maxEventBatch = 256 // events in one response
	maxWaiters    = 2   // calls in progress on one event query
	// renewInterval is the time after which a waiting call renews its object. A client that waits
	// need not ping.
	renewInterval = time.Minute
)

// eventSource supplies the enumerator of an event query and its smart enumerators. The last of them
// to be released closes the subscription.
type eventSource struct {
	subscription     cim.Subscription
	ns               cim.Namespace
	holders, waiters atomic.Int32
}

// execNotificationQuery subscribes to events ([MS-WMI] 3.1.4.3.20). The enumerator is forward-only,
// even if the client omits that flag.
func (s *services) execNotificationQuery(c *dcom.Call, in *queryIn, out *pointerOut) error {
	ns, err := s.beginQuery(c, "ExecNotificationQuery", in, 0)
	if err != nil {
		return err
	}
	subscription, err := ns.Subscribe(c.Context(), in.Query.String())
	if err != nil {
		return err
	}
	e := &enumerator{events: &eventSource{subscription: subscription, ns: ns}, forwardOnly: true}
	out.Pointer, err = e.export(c)
	return err
}

// hold keeps the subscription open until release is called. s may be nil.
func (s *eventSource) hold() (release func()) {
	if s == nil {
		return nil
	}
	s.holders.Add(1)
	return func() {
		if s.holders.Add(-1) == 0 {
			s.subscription.Close()
		}
	}
}

// next waits for count events for at most timeout milliseconds, and returns those that have
// arrived. It takes the account's turn only after the wait. The error is the status for the client.
func (s *eventSource) next(c *dcom.Call, timeout int32, count uint32) ([]wmio.Encoded, error) {
	defer s.waiters.Add(-1)
	if s.waiters.Add(1) > maxWaiters {
		return nil, status(cim.QuotaExceeded)
	}
	batch := int(min(count, maxEventBatch))
	s.wait(c, timeout, batch)
	if err := c.TakeTurn(); err != nil {
		return nil, err
	}
	events, err := s.subscription.Take(c.Context(), batch)
	if err != nil {
		return nil, err
	}
	// The classes of embedded objects differ between polls, so no cache outlives the call.
	convert, rows := newConverter(s.ns), make([]wmio.Encoded, len(events))
	var encoder wmio.Encoder
	for i, event := range events {
		if rows[i], err = encoder.Encode(convert.eventObject(event)); err != nil {
			s.subscription.Close() // no event may follow a gap
			return nil, err
		}
	}
	if uint32(len(rows)) < count {
		return rows, timedOut
	}
	return rows, nil
}

// wait has no time limit if timeout is negative, as WBEM_INFINITE is.
func (s *eventSource) wait(c *dcom.Call, timeout int32, count int) {
	ctx := c.Context()
	if timeout >= 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(timeout)*time.Millisecond)
		defer cancel()
	}
	for {
		period, cancel := context.WithTimeout(ctx, renewInterval)
		ready := s.subscription.Wait(period, count)
		cancel()
		if ready || ctx.Err() != nil {
			return
		}
		c.Renew()
	}
}

// eventObject converts an event. Its instances are decorated too, so that they have full paths.
func (v *converter) eventObject(event *cim.Instance) *wmio.Object {
	o := v.instanceObject(event)
	for _, value := range o.Instance.Values {
		if inner, ok := value.(*wmio.Object); ok {
			v.decorate(inner)
		}
	}
	return o
}
