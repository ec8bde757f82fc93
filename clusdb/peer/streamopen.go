package peer

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"clusd/clusdb/peer/pb"
)

// OpenStream opens a Stream to a replica, whose StreamHandler gets the header. The header has at
// most MaxStreamHeader bytes. ctx limits only the opening. A refusal is a *Refused. The caller must
// close the stream.
func (t *Transport) OpenStream(ctx context.Context, to ID, header []byte) (*Stream, error) {
	s, err := t.openStream(ctx, to, header)
	if err != nil {
		return nil, fmt.Errorf("open a stream to replica %d: %w", to, err)
	}
	return s, nil
}

func (t *Transport) openStream(ctx context.Context, to ID, header []byte) (*Stream, error) {
	if len(header) > MaxStreamHeader {
		return nil, ErrTooLarge
	}
	done, err := t.use()
	if err != nil {
		return nil, err
	}
	defer done()
	p := (*t.peers.Load())[to]
	if p == nil {
		return nil, ErrUnknown
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(t.ctx, func() { cancel(ErrClosed) })()
	own := t.local.Load()
	c, _, err := t.connect(ctx, own, pb.Lane_LANE_STREAM, to, p.normal.preferred(), 0, nil)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { c.close(context.Cause(ctx)) })()
	if !t.addStream(c, to, own) {
		c.close(ErrClosed)
		return nil, ErrClosed
	}
	if err := c.requestStream(header); err != nil {
		c.close(err)
		t.removeStream(c)
		return nil, err
	}
	return t.startStream(c, to), nil
}

// requestStream sends the header of a stream, and reads the handler's decision.
func (c *conn) requestStream(header []byte) error {
	if err := writeFrame(c.tls, frameStreamHeader, header); err != nil {
		return c.why(err)
	}
	var reply pb.HelloReply
	if err := c.in.message(frameHelloReply, maxHello, &reply); err != nil {
		return silent(c.why(err))
	}
	if reply.GetCode() != pb.Code_CODE_OK {
		return refusedBy(reply.GetCode(), reply.GetText(), 0)
	}
	return nil
}

// receiveStream serves the connection of a Stream. The connection counts as a handshake, with that
// deadline, until the handler accepts it.
func (t *Transport) receiveStream(c *conn, from Hello, own *local, reply *pb.Hello, admitted func()) {
	if t.cfg.StreamHandler == nil {
		t.sendRefusal(c, from.Copy, reply, refuse(ErrBadRequest, "this node accepts no streams"))
		return
	}
	if !t.addStream(c, from.Copy, own) {
		t.sendRefusal(c, from.Copy, reply, refuse(ErrBusy, "this node is closing its connections"))
		return
	}
	defer t.removeStream(c)
	began := time.Now()
	if t.answer(c, reply, nil) != nil {
		return
	}
	k, header, err := c.in.next(MaxStreamHeader)
	if err != nil || k != frameStreamHeader {
		return
	}
	c.way = time.Since(began)
	var s *Stream
	err = t.cfg.StreamHandler(from, bytes.Clone(header), func() *Stream {
		admitted()
		s = t.acceptStream(c, from.Copy)
		return s
	})
	switch {
	case s != nil:
		s.Close()
	case err != nil && t.answer(c, nil, err) == nil:
		c.linger(t.cfg.DialTimeout)
	}
}

// acceptStream tells the dialler that its stream is accepted. If that fails, the stream is done.
func (t *Transport) acceptStream(c *conn, from ID) *Stream {
	c.raw.offload = &t.offload
	if err := t.answer(c, nil, nil); err != nil {
		c.close(err)
	}
	if err := c.live(t.cfg.BulkStall, smallBuf); err != nil {
		c.close(err)
	}
	return t.startStream(c, from)
}

// startStream starts the goroutines of a stream. They end with the connection.
func (t *Transport) startStream(c *conn, other ID) *Stream {
	s := newStream(c, t.roundTrip(c, other))
	t.wg.Go(func() {
		defer t.removeStream(c)
		c.close(s.listen())
	})
	t.wg.Go(func() { s.acknowledge(t.cfg.BulkStall / 4) })
	return s
}

// roundTrip estimates the round-trip time of a new connection with empty queues. Its own
// measurement may include the delay that other streams cause, so the older one of the urgent lane
// counts too.
func (t *Transport) roundTrip(c *conn, other ID) time.Duration {
	if p := (*t.peers.Load())[other]; p != nil {
		if urgent := p.urgent.connection(); urgent != nil {
			return min(c.way, urgent.way)
		}
	}
	return c.way
}
