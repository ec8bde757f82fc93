package opnums

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/clusdb"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
)

// maxHandles is the most handles that one request has.
const maxHandles = 2

// call is one call being served. It lives until the answer is encoded.
type call struct {
	*service
	rpc    *msrpc.Call
	op     *op
	args   [maxHandles]any        // the objects of the request's handles, in order
	raw    [maxHandles]ndr.Handle // the handles themselves
	opened any                    // the object of the handle to return
	room   ndr.Handle             // that handle, until it has its object
	kept   bool                   // the out parameters stand in spite of the error
	whole  *clusdb.Tx             // what all of a call sees that must not wait

	updating bool     // in the function of an Update
	changes  bool     // it was let in to change something
	gone     []string // names of the objects that it has deleted
}

// arg is the object of the i'th handle of the request. Dispatch has checked its kind.
func arg[T any](c *call, i int) *T { return c.args[i].(*T) }

// open gives the client a handle for obj, if the method succeeds.
func (c *call) open(obj any) { c.opened = obj }

// keep is err for a method that sets out parameters although it fails; all others are zeroed.
func (c *call) keep(err error) error {
	c.kept = true
	return err
}

func (c *call) context() context.Context { return c.rpc.Context() }

// view reads what is complete; on a node that is not active, some methods may read what it had.
func (c *call) view(fn func(tx *clusdb.Tx) error) error {
	if c.whole != nil {
		return fn(c.whole)
	}
	if c.op.access == lists && c.db.State() == clusdb.StateReadOnly {
		return c.db.Local(fn)
	}
	return c.db.View(c.context(), fn)
}

// maxStale bounds how often an update reads a catalog anew. Each time another change went through.
const maxStale = 64

// queueStale has updates that met a stale catalog go on one after the other: together, each would read it for nothing but to see it change
// again, and some would never get through. It is for fairness alone, so one that hangs keeps the others only for a moment.
func (c *call) queueStale() (end func()) {
	const most = 3 * time.Second
	limit := time.NewTimer(most)
	defer limit.Stop()
	select {
	case c.stale <- struct{}{}:
		return func() { <-c.stale }
	case <-limit.C:
	case <-c.context().Done():
	}
	return func() {}
}

// update makes one change. fn may run several times.
func (c *call) update(fn func(tx *clusdb.Tx) error) error {
	end := func() {}
	defer func() { end() }()
	for try := range maxStale {
		err := c.db.Update(c.context(), c.who(), func(tx *clusdb.Tx) error {
			c.updating, c.kept, c.gone = true, false, nil
			defer func() { c.updating = false }()
			return fn(tx)
		})
		var stale errStale
		if !errors.As(err, &stale) {
			return err
		}
		if try == 0 {
			end = c.queueStale()
		}
		if err = c.view(stale.read); err != nil {
			return err
		}
	}
	return clusdb.ErrConflict
}

// who tells the history who asked.
func (c *call) who() clusdb.Who {
	id := c.rpc.Identity
	who := clusdb.Who{SID: id.SID, User: id.User, Call: c.op.name}
	if id.Domain != "" {
		who.User = id.Domain + `\` + id.User
	}
	if c.rpc.Remote != nil {
		who.Remote = c.rpc.Remote.String()
	}
	return who
}

// closeHandle is every Close method: the handle in the response is null already.
func closeHandle[In, Out any](c *call, _ *In, _ *Out) error {
	if _, ok := c.rpc.Assoc.CloseHandle(c.raw[0], c.rpc.Interface); !ok {
		return msrpc.FaultContextMismatch // another call was quicker
	}
	return nil
}

// Serve executes one call. Denials and failures of the cluster are a status in the answer; what
// the client got wrong in the protocol is a fault.
func (s *service) Serve(rpc *msrpc.Call) error {
	o := s.table.find(rpc.Opnum, rpc.Format.Version)
	if o == nil {
		return msrpc.FaultOpRange
	}
	var whole *clusdb.Tx
	if rpc.Inline && o.access.reads() {
		tx, end := s.db.Complete()
		if tx == nil {
			return msrpc.ErrBlocks
		}
		defer end()
		whole = tx
	}
	f := o.frame()
	c := f.base()
	*c = call{service: s, rpc: rpc, op: o, whole: whole}
	if _, err := ndr.Decode(rpc.Stub, rpc.Format, f.request()); err != nil {
		s.log.Debug().Err(err).Str("method", o.name).Msg("bad stub")
		return msrpc.FaultBadStub
	}
	if err := o.shape.guard(f); err != nil {
		return err
	}
	err := c.resolve(f)
	if err == nil {
		err = c.admit()
	}
	if err == nil && o.shape.returned != nil && o.access != release { // before the handler makes something of which the client would not hear
		c.room, err = rpc.Assoc.NewHandle(rpc.Interface, nil, nil)
		defer c.leaveRoom()
	}
	if err == nil {
		err = f.handle()
	}
	if whole != nil && whole.Err() != nil { // the method may have taken a failed read for an absent value
		err, c.kept = whole.Err(), false
	}
	return c.answer(f, err)
}

// leaveRoom gives back the handle that the method did not need.
func (c *call) leaveRoom() {
	if c.room != (ndr.Handle{}) {
		c.rpc.Assoc.CloseHandle(c.room, c.rpc.Interface)
	}
}

// resolve finds the objects of the handles in the request.
func (c *call) resolve(f framed) error {
	for i, h := range c.op.shape.handles {
		c.raw[i] = h.get(f.request())
		if c.op.access == release && c.raw[i] == (ndr.Handle{}) {
			return errInvalidHandle
		}
		obj, ok := c.rpc.Assoc.Handle(c.raw[i], c.rpc.Interface)
		if !ok || !h.fits(obj) {
			return msrpc.FaultContextMismatch
		}
		c.args[i] = obj
	}
	return nil
}

// answer encodes the response with the status of err.
func (c *call) answer(f framed, err error) error {
	if fault, ok := faultOf(err); ok {
		return fault
	}
	sh := c.op.shape
	if err != nil && !c.kept {
		f.reset()
	}
	if err == nil && c.opened != nil {
		var rundown func()
		if r, ok := c.opened.(interface{ rundown() }); ok {
			rundown = r.rundown
		}
		c.rpc.Assoc.FillHandle(c.room, c.opened, rundown)
		sh.returned.set(f.response(), c.room)
		c.room = ndr.Handle{}
	}
	code, known := statusOf(err)
	if c.second() {
		code = v2Codes(c.op.opnum, code)
	}
	if said := status(0); errors.As(err, &said) && err.Error() != said.Error() { // there are words around it
		c.log.Info().Err(err).Str("method", c.op.name).Str("user", c.rpc.Identity.User).Msg("refused")
	}
	if !known {
		c.log.Error().Err(err).Str("method", c.op.name).Msg("method failed")
	}
	c.audit(f, code)
	sh.finish(f, code)
	reply, err := ndr.Append(c.rpc.Reply, c.rpc.ReplyFormat(), f.response())
	if err != nil {
		return fmt.Errorf("%s: %w", c.op.name, err)
	}
	c.rpc.Reply = reply
	return nil
}

// Blocks says which methods may wait: those that write, read much, or wait for events. The others do where what they read is not complete yet.
func (s *service) Blocks(opnum uint16) bool { return s.blocks(opnum, 3) }

func (s *service) blocks(opnum, version uint16) bool {
	o := s.table.find(opnum, version)
	return o != nil && o.access.rule().blocks
}
