package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"clusd/clusdb/peer/pb"
)

// dialled is the result of one attempt on one address.
type dialled struct {
	c    *conn
	addr string
	err  error
}

// connect connects to a replica. It tries the addresses in rotation, and starts another attempt
// whenever one fails or DialStagger passes. It sends its hello on the first connection that
// completes the TLS handshake, and closes the others. again signals that the peer has just
// connected to us, so that unanswered attempts are worth repeating.
func (t *Transport) connect(ctx context.Context, l *local, lane pb.Lane, to ID, addrs Addrs, attempt uint64, again <-chan struct{}) (*conn, Hello, error) {
	if len(addrs) == 0 {
		return nil, Hello{}, ErrUnknown
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.DialTimeout+t.handshakeTime()+time.Duration(len(addrs)-1)*t.cfg.DialStagger)
	defer cancel()
	results := make(chan dialled)
	tried, running, limit := 0, 0, len(addrs)
	next := func() {
		if tried < limit {
			addr := addrs[tried%len(addrs)]
			tried++
			running++
			t.wg.Go(func() { t.try(ctx, results, lane, to, addr) })
		}
	}
	stagger := time.NewTicker(t.cfg.DialStagger)
	defer stagger.Stop()
	next()
	var errs []error
	for running > 0 {
		select {
		case <-ctx.Done():
			return nil, Hello{}, errors.Join(append(errs, context.Cause(ctx))...)
		case <-stagger.C:
			next()
		case <-again:
			if t.patience() == 1 { // a large cluster cannot afford to repeat handshakes
				limit = tried + len(addrs)
				next()
			}
		case d := <-results:
			running--
			var h Hello
			if d.err == nil {
				h, d.err = t.settle(ctx, l, d.c, lane, to, attempt)
			}
			if d.err == nil {
				return d.c, h, nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", d.addr, d.err))
			next()
		}
	}
	return nil, Hello{}, errors.Join(errs...)
}

// try connects to one address. It owns the connection until connect takes it.
func (t *Transport) try(ctx context.Context, results chan<- dialled, lane pb.Lane, to ID, addr string) {
	tryCtx, cancel := context.WithTimeout(ctx, t.handshakeTime())
	defer cancel()
	c, err := t.handshake(tryCtx, lane, to, addr)
	select {
	case results <- dialled{c: c, addr: addr, err: err}:
	case <-ctx.Done():
		if c != nil {
			c.close(context.Cause(ctx))
		}
	}
}

// errOwnAddr means that a peer's address also belongs to this machine, as that of a container
// bridge can. Only this node would answer there.
var errOwnAddr = errors.New("this machine has that address too")

// owns reports whether an address currently belongs to this node.
func (t *Transport) owns(addr string) bool {
	if !slices.Contains(*t.addrs.Load(), addr) {
		return false
	}
	host, _, _ := net.SplitHostPort(addr)
	list, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(list, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(net.ParseIP(host))
	})
}

func (t *Transport) handshake(ctx context.Context, lane pb.Lane, to ID, addr string) (*conn, error) {
	if t.owns(addr) {
		return nil, errOwnAddr
	}
	proto := protoOf(lane)
	dialCtx, cancel := context.WithTimeout(ctx, t.cfg.DialTimeout)
	defer cancel()
	nc, err := t.dial(dialCtx, lane, to, addr)
	if err != nil && dialCtx.Err() != nil {
		return nil, fmt.Errorf("%w within %v", errNoAnswer, t.cfg.DialTimeout)
	}
	if err != nil {
		return nil, err
	}
	raw, cred := &rawConn{Conn: nc}, t.cred.Load()
	tc, began := tls.Client(raw, t.clientTLS(to, proto)), time.Now()
	if err = tc.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		t.onRefused(Refusal{Peer: to, Addr: addr, ByUs: true, Err: err})
		if ctx.Err() != nil {
			err = fmt.Errorf("%w within %v: %w", errNoAnswer, t.handshakeTime(), errSlowHandshake)
		}
		return nil, err
	}
	c := newConn(raw, tc, addr)
	c.way, c.cred = time.Since(began), cred
	return c, nil
}

// settle exchanges hellos and switches the connection to keepalives.
func (t *Transport) settle(ctx context.Context, l *local, c *conn, lane pb.Lane, to ID, attempt uint64) (Hello, error) {
	// The peer closes the old connection when it gets the hello, so it is too late to keep that.
	stop := context.AfterFunc(ctx, func() {
		if cause := context.Cause(ctx); !errors.Is(cause, errRecovered) && !errors.Is(cause, errOutdated) {
			c.close(cause)
		}
	})
	defer stop()
	defer context.AfterFunc(t.ctx, func() { c.close(ErrClosed) })()
	deadline, _ := ctx.Deadline()
	_ = c.raw.SetDeadline(deadline)                                     // fails only if the connection has ended
	who, err := identityOf(c.tls.ConnectionState().PeerCertificates[0]) // verified in the handshake
	if err == nil && who.Copy != to {
		err = ErrOtherCopy
	}
	if err != nil {
		return Hello{}, err
	}
	began := time.Now()
	h, err := t.greet(l, c, lane, to, who, attempt)
	if err == nil {
		c.way = min(c.way, time.Since(began)) // each sample may include other delays
		silence := t.cfg.DeadAfter + c.way
		if lane == pb.Lane_LANE_BULK || lane == pb.Lane_LANE_STREAM {
			silence = t.cfg.BulkStall
		}
		if lane != pb.Lane_LANE_URGENT {
			c.raw.offload = &t.offload
		}
		err = c.live(silence, smallBuf)
	}
	if err != nil {
		err = c.why(err)
		c.close(err)
	}
	return h, err
}
