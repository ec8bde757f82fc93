package opnums

import (
	"context"
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/msrpc"
	"clusd/opnums/admin"
	"clusd/opnums/notify"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// notifyOps returns the methods for notification ports.
func notifyOps() []op {
	return []op{
		do(55, "CreateNotify", scan, createNotify),
		do(56, "CloseNotify", release, closePort[wire.CloseNotifyIn, wire.CloseNotifyOut]),
		do(57, "AddNotifyCluster", scan, addNotifyCluster),
		do(58, "AddNotifyNode", scan, addNotifyNode),
		do(59, "AddNotifyGroup", scan, addNotifyGroup),
		do(60, "AddNotifyResource", scan, addNotifyResource),
		do(61, "AddNotifyKey", scan, addNotifyKey),
		do(62, "ReAddNotifyNode", scan, reAddNotifyNode),
		do(63, "ReAddNotifyGroup", scan, reAddNotifyGroup),
		do(64, "ReAddNotifyResource", scan, reAddNotifyResource),
		do(65, "GetNotify", wait, getNotify),
		do(90, "AddNotifyNetwork", scan, addNotifyNetwork),
		do(91, "ReAddNotifyNetwork", scan, reAddNotifyNetwork),
		do(99, "AddNotifyNetInterface", scan, addNotifyNetInterface),
		do(100, "ReAddNotifyNetInterface", scan, reAddNotifyNetInterface),
		do(107, "UnblockGetNotifyCall", read, unblockGetNotifyCall),
		do(114, "CreateBatchPort", scan, createBatchPort),
		do(115, "GetBatchNotification", wait, getBatchNotification),
		do(116, "CloseBatchPort", release, closePort[wire.CloseBatchPortIn, wire.CloseBatchPortOut]),
		do(137, "CreateNotifyV2", scan, createNotifyV2),
		do(138, "AddNotifyV2", scan, addNotifyV2),
		do(139, "GetNotifyV2", wait, getNotifyV2),
		do(147, "GetNotifyAsync", wait, getNotifyAsync),
		do(155, "AddNotifyResourceTypeV2", scan, addNotifyResourceTypeV2),
	}
}

// notifyPort and batchPort are the objects of HNotify and HBatchPort.
type (
	notifyPort struct{ *notify.Port }
	batchPort  struct{ *notify.Port }
)

// rundown closes the port when its client has gone.
func (p *notifyPort) rundown() { p.Close() }
func (p *batchPort) rundown()  { p.Close() }

// createNotify implements ApiCreateNotify ([MS-CMRP] 3.1.4.2.56).
func createNotify(c *call, _ *wire.CreateNotifyIn, _ *wire.CreateNotifyOut) error {
	return c.createPort(1)
}

// createNotifyV2 implements ApiCreateNotifyV2 ([MS-CMRP] 3.1.4.2.136).
func createNotifyV2(c *call, _ *wire.CreateNotifyV2In, _ *wire.CreateNotifyV2Out) error {
	return c.createPort(2)
}

func (c *call) createPort(version int) error {
	p := &notify.Port{Version: version, Owner: c.rpc.Identity.Account()}
	if err := c.hub.Add(c.context(), p); err != nil {
		return err
	}
	c.open(&notifyPort{p})
	return nil
}

// closePort implements ApiCloseNotify ([MS-CMRP] 3.1.4.2.57) and ApiCloseBatchPort (3.1.4.2.115).
// Calls that wait on the port return.
func closePort[In, Out any](c *call, _ *In, _ *Out) error {
	obj, ok := c.rpc.Assoc.CloseHandle(c.raw[0], c.rpc.Interface)
	if !ok {
		return msrpc.FaultContextMismatch // a concurrent call closed it
	}
	obj.(interface{ rundown() }).rundown()
	return nil
}

// unblockGetNotifyCall implements ApiUnblockGetNotifyCall ([MS-CMRP] 3.1.4.2.107).
func unblockGetNotifyCall(c *call, _ *wire.UnblockGetNotifyCallIn, _ *wire.UnblockGetNotifyCallOut) error {
	arg[notifyPort](c, 0).Unblock()
	return nil
}

// port returns the port of the first handle, which must have the given version.
func (c *call) port(version int) (*notify.Port, error) {
	p := arg[notifyPort](c, 0).Port
	if p.Version != version {
		return nil, win32.ErrInvalidParameter
	}
	return p, nil
}

// addNotifyCluster implements ApiAddNotifyCluster ([MS-CMRP] 3.1.4.2.58). Its registry events apply
// to the root key.
func addNotifyCluster(c *call, in *wire.AddNotifyClusterIn, _ *wire.AddNotifyClusterOut) error {
	p, err := c.port(1)
	if err != nil {
		return err
	}
	flags := serverEvents(in.Filter)
	keyFilter, deep := registryFlags(flags&(notify.ChangeRegistry|notify.ChangeRegSubtree), notify.ChangeRegistry, notify.ChangeRegSubtree)
	return c.hub.Watch(&notify.Filter{Port: p, Key: in.NotifyKey, Slots: append(
		notify.SlotsOf(notify.Slot{Version: 1}, flags&^(notify.ChangeRegistry|notify.ChangeRegSubtree)),
		notify.SlotsOf(notify.Slot{Version: 1, Key: registry.Root, Subtree: deep}, keyFilter)...,
	)})
}

// serverEvents returns a version 1 filter without the events that clients generate themselves.
// Programs may ask for CLUSTER_CHANGE_ALL, which includes them, and [MS-CMRP] 3.1.4.2.58 does not
// have the server refuse them.
func serverEvents(filter uint32) uint64 { return uint64(filter &^ notify.ChangeClientMade) }

// registryFlags returns the events of a registry filter, and whether the filter covers the subtree.
// A filter with only the subtree flag selects all events.
func registryFlags(flags, events, subtree uint64) (uint64, bool) {
	if flags == subtree {
		flags |= events
	}
	return flags &^ subtree, flags&subtree != 0
}

// addNotifyKey implements ApiAddNotifyKey ([MS-CMRP] 3.1.4.2.62). Like the filters of other objects,
// it ignores the events that its object cannot have.
func addNotifyKey(c *call, in *wire.AddNotifyKeyIn, _ *wire.AddNotifyKeyOut) error {
	p, err := c.port(1)
	if err != nil {
		return err
	}
	flags, deep := registryFlags(uint64(in.Filter)&(notify.ChangeRegistry|notify.ChangeRegSubtree), notify.ChangeRegistry, notify.ChangeRegSubtree)
	at := notify.Slot{Version: 1, Key: arg[key](c, 1).id, Subtree: deep || in.WatchSubTree != 0}
	return c.watch(&notify.Filter{Port: p, Key: in.NotifyKey, Slots: notify.SlotsOf(at, flags)})
}

// watch adds a filter for the object of the second handle and then checks that the object still
// exists. In this order its deletion cannot be missed.
func (c *call) watch(f *notify.Filter) error {
	if err := c.hub.Watch(f); err != nil {
		return err
	}
	var err error
	switch o := c.args[1].(type) {
	case *cluster:
		err = c.checkServing()
	case *key:
		err = c.view(func(tx *registry.Tx) error {
			_, kerr := tx.Key(o.storedID())
			return kerr
		})
	default:
		_, err = c.session.ID(c.object(1))
	}
	if err != nil {
		c.hub.Unwatch(f)
	}
	return err
}

// addNotifyNode implements ApiAddNotifyNode ([MS-CMRP] 3.1.4.2.59).
func addNotifyNode(c *call, in *wire.AddNotifyNodeIn, out *wire.AddNotifyNodeOut) (err error) {
	out.StateSequence, err = c.addNotify(in.Filter, in.NotifyKey)
	return err
}

// addNotifyGroup implements ApiAddNotifyGroup ([MS-CMRP] 3.1.4.2.60).
func addNotifyGroup(c *call, in *wire.AddNotifyGroupIn, out *wire.AddNotifyGroupOut) (err error) {
	out.StateSequence, err = c.addNotify(in.Filter, in.NotifyKey)
	return err
}

// addNotifyResource implements ApiAddNotifyResource ([MS-CMRP] 3.1.4.2.61).
func addNotifyResource(c *call, in *wire.AddNotifyResourceIn, out *wire.AddNotifyResourceOut) (err error) {
	out.StateSequence, err = c.addNotify(in.Filter, in.NotifyKey)
	return err
}

// addNotifyNetwork implements ApiAddNotifyNetwork ([MS-CMRP] 3.1.4.2.90).
func addNotifyNetwork(c *call, in *wire.AddNotifyNetworkIn, out *wire.AddNotifyNetworkOut) (err error) {
	out.StateSequence, err = c.addNotify(in.Filter, in.NotifyKey)
	return err
}

// addNotifyNetInterface implements ApiAddNotifyNetInterface ([MS-CMRP] 3.1.4.2.99).
func addNotifyNetInterface(c *call, in *wire.AddNotifyNetInterfaceIn, out *wire.AddNotifyNetInterfaceOut) (err error) {
	out.StateSequence, err = c.addNotify(in.Filter, in.NotifyKey)
	return err
}

// reAddNotifyNode implements ApiReAddNotifyNode ([MS-CMRP] 3.1.4.2.63).
func reAddNotifyNode(c *call, in *wire.ReAddNotifyNodeIn, _ *wire.ReAddNotifyNodeOut) error {
	return c.reAddNotify(in.Filter, in.NotifyKey, in.StateSequence)
}

// reAddNotifyGroup implements ApiReAddNotifyGroup ([MS-CMRP] 3.1.4.2.64).
func reAddNotifyGroup(c *call, in *wire.ReAddNotifyGroupIn, _ *wire.ReAddNotifyGroupOut) error {
	return c.reAddNotify(in.Filter, in.NotifyKey, in.StateSequence)
}

// reAddNotifyResource implements ApiReAddNotifyResource ([MS-CMRP] 3.1.4.2.65).
func reAddNotifyResource(c *call, in *wire.ReAddNotifyResourceIn, _ *wire.ReAddNotifyResourceOut) error {
	return c.reAddNotify(in.Filter, in.NotifyKey, in.StateSequence)
}

// reAddNotifyNetwork implements ApiReAddNotifyNetwork ([MS-CMRP] 3.1.4.2.91).
func reAddNotifyNetwork(c *call, in *wire.ReAddNotifyNetworkIn, _ *wire.ReAddNotifyNetworkOut) error {
	return c.reAddNotify(in.Filter, in.NotifyKey, in.StateSequence)
}

// reAddNotifyNetInterface implements ApiReAddNotifyNetInterface ([MS-CMRP] 3.1.4.2.100).
func reAddNotifyNetInterface(c *call, in *wire.ReAddNotifyNetInterfaceIn, _ *wire.ReAddNotifyNetInterfaceOut) error {
	return c.reAddNotify(in.Filter, in.NotifyKey, in.StateSequence)
}

// addNotify adds a filter for the object of the second handle and returns the sequence number of
// the object's state.
func (c *call) addNotify(flags, key uint32) (uint32, error) {
	_, e, err := c.watchObject(flags, key)
	if err != nil {
		return 0, err
	}
	return e.Sequence, nil
}

// reAddNotify is addNotify for a client that has seen the object before. It queues a state event if
// the state has changed since.
func (c *call) reAddNotify(flags, key, sequence uint32) error {
	p, e, err := c.watchObject(flags, key)
	if err == nil && e.Sequence != sequence {
		p.Push(notify.Item{Event: e, Key: key})
	}
	return err
}

// watchObject adds a filter and then reads the current state as an event. In this order no change
// can be missed.
func (c *call) watchObject(flags, notifyKey uint32) (*notify.Port, *notify.Event, error) {
	p, err := c.port(1)
	if err != nil {
		return nil, nil, err
	}
	o := c.object(1)
	f := &notify.Filter{Port: p, Key: notifyKey, Slots: notify.SlotsOf(notify.Slot{Version: 1, Key: o.Key}, serverEvents(flags))}
	if err = c.hub.Watch(f); err != nil {
		return nil, nil, err
	}
	e, err := c.stateEvent(o)
	if err != nil {
		c.hub.Unwatch(f)
		return nil, nil, err
	}
	return p, e, nil
}

// stateEvent returns the version 1 event that reports the current state of an object.
func (c *call) stateEvent(o admin.Object) (e *notify.Event, err error) {
	e = notify.StateEvent(o)
	e.NameV1, e.Sequence, err = c.session.StateSequence(o)
	return e, err
}

// checkServing returns an error if this node cannot serve reads.
func (c *call) checkServing() error { return c.view(func(*registry.Tx) error { return nil }) }

// getNotify implements ApiGetNotify ([MS-CMRP] 3.1.4.2.66). In version 2 it waits at most Timeout.
func getNotify(c *call, in *wire.GetNotifyIn, out *wire.GetNotifyOut) error {
	p, err := c.port(1)
	if err != nil {
		return err
	}
	ctx := c.context()
	const forever = 0xffffffff
	if c.rpc.Format.Version == 2 && in.Timeout != forever {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(in.Timeout)*time.Millisecond)
		defer cancel()
	}
	list, err := c.take(ctx, p, 1)
	for err == nil && c.isV2() && list[0].Lost() { // version 2 cannot report lost events ([MS-CMRP] 3.1.4.1.66)
		list, err = c.take(ctx, p, 1)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return win32.ErrWaitTimeout
	}
	if err != nil {
		return err
	}
	out.NotifyKey = list[0].Key
	out.Filter, out.StateSequence, out.Name = list[0].Version1()
	return nil
}

// servingCheckInterval is how often a waiting call checks that this node is still serving,
// and that its caller still has access.
const servingCheckInterval = 5 * time.Second

// take waits for events. A partitioned node receives none, so it returns an error, and the client
// reconnects to another node ([MS-CMRP] 3.2.4.6). A caller who has lost the account or the access
// meanwhile gets no event.
func (c *call) take(ctx context.Context, p *notify.Port, limit int) (list []notify.Item, err error) {
	seen := p.Begin()
	defer func() { p.Done(seen, errors.Is(err, win32.ErrInvalidFunction)) }()
	for {
		wait, cancel := context.WithTimeout(ctx, servingCheckInterval)
		list, err = p.Next(wait, limit, seen)
		cancel()
		if err != nil && (!errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil) {
			return nil, err
		}
		if refused := c.readmit(); refused != nil {
			if len(list) > 0 { // a caller who regains access must learn that events were lost
				p.Push(notify.Item{Key: list[0].Key})
			}
			return nil, refused
		}
		if err == nil {
			return list, nil
		}
		if err = c.checkServing(); err != nil {
			return nil, err
		}
	}
}

// maxEventsPerReply limits the number of events in one response.
const maxEventsPerReply = 512

// getNotifyAsync implements ApiGetNotifyAsync ([MS-CMRP] 3.1.4.2.143).
func getNotifyAsync(c *call, _ *wire.GetNotifyAsyncIn, out *wire.GetNotifyAsyncOut) error {
	p, err := c.port(1)
	if err != nil {
		return err
	}
	list, err := c.take(c.context(), p, maxEventsPerReply)
	if err != nil {
		return err
	}
	for i := range list {
		n := wire.NotificationAsync{NotifyKey: list[i].Key}
		n.Filter, _, n.Name = list[i].Version1()
		out.Notifications = append(out.Notifications, n)
	}
	out.Count = uint32(len(list))
	return nil
}
