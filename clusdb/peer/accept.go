package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"clusd/clusdb/peer/pb"
)

// inboundKey identifies a peer and lane, which has at most one inbound connection.
type inboundKey struct {
	from ID
	lane pb.Lane
}

// inbound is a connection that a peer sends frames on.
type inbound struct {
	c       *conn
	run     uint64
	attempt uint64
	addrs   Addrs         // the addresses in the peer's hello
	done    chan struct{} // closed when its handler will not run again
	busy    atomic.Bool   // the handler runs
}

// Serve accepts connections of peers and of joining nodes until ctx ends, Close is called, or ln
// fails. It closes ln.
func (t *Transport) Serve(ctx context.Context, ln net.Listener) error {
	done, err := t.use()
	if err != nil {
		_ = ln.Close()
		return err
	}
	defer done()
	stopped := func() { _ = ln.Close() }
	defer stopped()
	defer context.AfterFunc(ctx, stopped)()
	defer context.AfterFunc(t.ctx, stopped)()
	for {
		nc, err := ln.Accept()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case t.ctx.Err() != nil:
			return ErrClosed
		case errors.Is(err, net.ErrClosed):
			return err
		case err != nil: // for example, too many open files
			t.rest(ctx, t.cfg.BackoffMin)
			continue
		}
		host := hostOf(nc.RemoteAddr())
		leave, ok := t.gate.enter(host)
		if !ok {
			_ = nc.Close()
			continue
		}
		t.wg.Go(func() { t.accept(nc, host, leave) })
	}
}

func (t *Transport) rest(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-t.ctx.Done():
	}
}

// accept authenticates an accepted connection, or closes it within HandshakeTimeout.
func (t *Transport) accept(nc net.Conn, host string, leave func()) {
	defer leave()
	raw := &rawConn{Conn: nc}
	defer func() { _ = raw.Close() }()
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.HandshakeTimeout)
	defer cancel()
	if raw.SetDeadline(time.Now().Add(t.cfg.HandshakeTimeout)) != nil {
		return
	}
	tc := tls.Server(raw, t.serverTLS())
	if tc.HandshakeContext(ctx) != nil {
		return // failed TLS handshakes are not logged
	}
	c := newConn(raw, tc, nc.RemoteAddr().String())
	defer context.AfterFunc(t.ctx, func() { c.close(ErrClosed) })()
	switch cs := tc.ConnectionState(); cs.NegotiatedProtocol {
	case protoJoin:
		t.serveJoin(c, host)
	case protoFrames, protoBulk, protoCall, protoStream:
		who, err := t.cred.Load().verify(cs.PeerCertificates, x509.ExtKeyUsageClientAuth, t.cfg.Now())
		if err != nil {
			t.sendRefusal(c, who.Copy, nil, err)
			return
		}
		t.welcome(ctx, c, who, cs.NegotiatedProtocol, leave)
	}
}

// sendRefusal sends the reason for a refusal. own must be withheld from anything but a node of this
// cluster.
func (t *Transport) sendRefusal(c *conn, from ID, own *pb.Hello, err error) {
	t.onRefused(Refusal{Peer: from, Addr: c.addr, ByUs: true, Err: err})
	if t.answer(c, own, err) == nil {
		c.linger(t.cfg.DialTimeout)
	}
}

// welcome exchanges hellos with an authenticated node, and then receives its frames. It calls
// admitted once the connection is accepted.
func (t *Transport) welcome(ctx context.Context, c *conn, who Identity, proto string, admitted func()) {
	var h pb.Hello
	if c.in.message(frameHello, maxHello, &h) != nil || !t.stillTrusts(c) { // the CAs may have changed meanwhile
		return
	}
	own := t.local.Load()
	reply := t.hello(own, h.GetLane(), who.Copy, h.GetAttempt())
	hello, err := t.checkHello(own, &h, who, c.addr)
	if err == nil && t.cfg.Admit != nil {
		err = t.cfg.Admit(hello)
	}
	if err == nil && proto != protoOf(h.GetLane()) {
		err = refuse(ErrBadRequest, "connection of kind %d by protocol %s", h.GetLane(), proto)
	}
	if err != nil {
		t.sendRefusal(c, who.Copy, reply, err)
		return
	}
	switch h.GetLane() { //nolint:exhaustive // the rest are lanes
	case pb.Lane_LANE_BULK:
		admitted()
		t.receiveBulk(c, who.Copy, own, reply)
		return
	case pb.Lane_LANE_CALL:
		t.receiveCall(ctx, c, who, reply)
		return
	case pb.Lane_LANE_STREAM:
		t.receiveStream(c, hello, own, reply, admitted)
		return
	}
	in := &inbound{c: c, run: h.GetRun(), attempt: h.GetAttempt(), addrs: h.GetAddresses(), done: make(chan struct{})}
	key := inboundKey{from: who.Copy, lane: h.GetLane()}
	if err := t.register(ctx, key, in, own); err != nil {
		t.sendRefusal(c, who.Copy, reply, err)
		return
	}
	defer t.unregister(key, in)
	buf := connBuf
	if h.GetLane() == pb.Lane_LANE_URGENT {
		buf = smallBuf
	}
	c.raw.fresh = make(chan struct{}, 1)
	c.raw.tuneForLane()
	if c.live(t.inboundTimeout(), buf) != nil || t.answer(c, reply, nil) != nil {
		return
	}
	admitted()
	if p := (*t.peers.Load())[who.Copy]; p != nil {
		l := p.normal
		if h.GetLane() == pb.Lane_LANE_URGENT {
			l = p.urgent
		}
		host, _, _ := net.SplitHostPort(c.addr)
		l.from(host)
		defer l.from("")
		t.gate.meet(who.Copy, canonical(host))
		p.normal.heard()
		p.urgent.heard()
		p.requestProbes() // the peer may have left a failed network, or restarted
	}
	t.receive(in, key)
}

// protoOf returns the application protocol that a lane travels by.
func protoOf(lane pb.Lane) string {
	switch lane {
	case pb.Lane_LANE_NORMAL, pb.Lane_LANE_URGENT:
		return protoFrames
	case pb.Lane_LANE_BULK:
		return protoBulk
	case pb.Lane_LANE_CALL:
		return protoCall
	case pb.Lane_LANE_STREAM:
		return protoStream
	case pb.Lane_LANE_UNSPECIFIED:
	}
	return ""
}

// register makes in the connection for key. It first ends an older one, so that the handler never
// runs twice at once.
func (t *Transport) register(ctx context.Context, key inboundKey, in *inbound, own *local) error {
	for {
		t.mu.Lock()
		old := t.inbound[key]
		switch {
		case t.closed || t.local.Load() != own:
			t.mu.Unlock()
			return refuse(ErrBusy, "this node is closing its connections")
		case old == nil:
			t.inbound[key] = in
			t.meet(key.from)
			t.mu.Unlock()
			return nil
		case old.run == in.run && old.attempt > in.attempt: // an older attempt, delayed on another network
			t.mu.Unlock()
			return refuse(ErrBusy, "a newer connection is in use")
		}
		t.mu.Unlock()
		old.c.close(errors.New("the peer has reconnected"))
		select {
		case <-old.done:
		case <-ctx.Done():
			return refuse(ErrBusy, "an earlier frame is still being handled")
		}
	}
}

func (t *Transport) unregister(key inboundKey, in *inbound) {
	t.mu.Lock()
	if t.inbound[key] == in {
		delete(t.inbound, key)
		t.meet(key.from)
	}
	t.mu.Unlock()
	close(in.done)
}

// meet updates the lanes when a peer that the owner has not named connects or disconnects. t.mu is
// held.
func (t *Transport) meet(id ID) {
	if _, named := t.named[id]; !named {
		t.arrange()
	}
}

// receive hands frames to the owner until the connection ends.
func (t *Transport) receive(in *inbound, key inboundKey) {
	signing := make(chan struct{})
	t.wg.Go(func() {
		defer close(signing)
		t.sign(in)
	})
	limit := t.cfg.MaxFrame
	if key.lane == pb.Lane_LANE_URGENT {
		limit = t.cfg.MaxUrgent
	}
	for {
		k, body, err := in.c.in.next(limit)
		if err == nil && k != frameData && (k != frameKeepalive || len(body) > 0) {
			err = ErrProtocol
		}
		if err != nil {
			in.c.close(err)
			break
		}
		if k == frameData {
			in.busy.Store(true)
			t.cfg.Handler(key.from, body)
			in.busy.Store(false)
		}
	}
	<-signing
}

// sign sends keepalives that acknowledge received data. It sends one at once, but at most one per
// PingEvery, and another after twice that time if data has stopped or the handler is busy. The
// sender thus detects a path that is dead in either direction, but tolerates a slow handler or
// link.
func (t *Transport) sign(in *inbound) {
	late := time.NewTimer(t.cfg.PingEvery)
	defer late.Stop()
	sign := make([]byte, frameHeader)
	putFrameHeader(sign, frameKeepalive, 0)
	raw := in.c.raw
	seen, signed := raw.got.Load(), time.Time{}
	for {
		select {
		case <-in.c.ended:
			return
		case <-raw.fresh:
			if time.Since(signed) < t.cfg.PingEvery {
				continue
			}
		case <-late.C:
			if raw.got.Load() == seen && !in.busy.Load() {
				continue
			}
		}
		seen, signed = raw.got.Load(), time.Now()
		late.Reset(2 * t.cfg.PingEvery)
		err := raw.SetWriteDeadline(signed.Add(t.inboundTimeout()))
		if err == nil {
			_, err = in.c.tls.Write(sign)
		}
		if err != nil {
			in.c.close(err)
			return
		}
	}
}
