package opnums

import (
	"context"
	"errors"
	"time"

	"clusd/clusdb"
	"clusd/failover"
)

// settleTime is how long methods that bring something online or take it offline wait for the outcome, before they leave the client
// with ERROR_IO_PENDING. Clients that were written for resource types which are quick rely on ERROR_SUCCESS.
const settleTime = 2 * time.Second

// request has the engine do something with the objects of the handles. What it records (the persistent state, a paused node) it
// records together with its decision; so there is nothing to write here.
func (c *call) request(r failover.Request) error {
	if err := c.view(func(tx *clusdb.Tx) error { return c.aim(tx, &r) }); err != nil {
		return err
	}
	return c.do(r)
}

func (c *call) do(r failover.Request) error {
	code, err := c.engine.Do(c.context(), c.who(), r)
	if err == nil && code != 0 {
		err = status(code)
	}
	return err
}

// aim puts the objects of the handles into a request: a node in the second one is where something shall go.
func (c *call) aim(tx *clusdb.Tx, r *failover.Request) error {
	for i := range c.op.shape.handles {
		if c.object(i).class != clusdb.ClassNode {
			e, err := c.entry(tx, i)
			if err != nil {
				return err
			}
			r.Object = e.id
			continue
		}
		n, err := c.node(tx, i)
		switch {
		case err == nil && r.Kind == failover.RequestPauseNode && i > 0:
			r.Target = n.ID
		case err == nil:
			r.Node = n.ID
		case i > 0 && r.Kind == failover.RequestPauseNode && errors.Is(err, errNodeNotAvailable):
			return errHostNodeNotAvailable
		case i > 0 && errors.Is(err, errNodeNotAvailable):
			return errClusterNodeNotFound
		default:
			return err
		}
	}
	return nil
}

// settle is request for what ends in a state of the object of the first handle. It waits a moment for that.
func (c *call) settle(r failover.Request, want uint32) error {
	changes := c.db.Watch(0)
	defer changes.Close()
	err := c.request(r)
	if !errors.Is(err, errIOPending) {
		return err
	}
	ctx, cancel := context.WithTimeout(c.context(), settleTime)
	defer cancel()
	for {
		state, pending, serr := c.progress()
		if serr == nil && state == want {
			return nil
		}
		if serr != nil || !pending {
			return err // it was accepted, and what became of it is for the client to see
		}
		if _, werr := changes.Next(ctx); werr != nil && !errors.Is(werr, clusdb.ErrLost) {
			return err
		}
	}
}

// progress is the live state of the object of the first handle, a resource or a group, and whether it will change by itself.
func (c *call) progress() (state uint32, pending bool, err error) {
	err = c.view(func(tx *clusdb.Tx) error {
		e, verr := c.entry(tx, 0)
		if verr != nil {
			return verr
		}
		if c.object(0).class == clusdb.ClassGroup {
			live, gerr := c.liveGroup(tx, e)
			state, pending = live.State, live.State == failover.GroupPending
			return gerr
		}
		state, verr = c.resourceState(tx, e)
		pending = state == resourceOnlinePending || state == failover.ResourceOfflinePending
		return verr
	})
	return state, pending, err
}
