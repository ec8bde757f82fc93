package peer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb/peer/pb"
)

// A connection that falls silent stays open, because it may be the only one that a firewall still
// passes. The lane gives it no frames, and dials. It continues with the replacement or with the old
// connection, whichever answers first.

var (
	errRecovered = errors.New("the silent connection answers again")
	errOutdated  = errors.New("the connection is to be replaced")
	errReplaced  = errors.New("replaced by a new connection")
)

// outbound is a connection that a lane sends frames on.
type outbound struct {
	*conn
	lane     *lane
	hello    Hello
	began    time.Time
	silence  atomic.Pointer[silence] // nil while the connection is in use
	fell     chan struct{}           // capacity 1; tells lane.run that a silence has begun
	changed  chan struct{}           // capacity 1; tells the writer that one has begun or ended
	outdated chan struct{}           // capacity 1; tells lane.run to replace the connection
	wg       sync.WaitGroup          // the writer and the watcher
}

// silence is one period in which a connection does not answer.
type silence struct {
	ctx context.Context // ends with errRecovered when the connection answers, or with the lane
	end context.CancelCauseFunc
}

// signal fills a channel of capacity 1.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// open makes c the lane's connection, and starts to write to it.
func (l *lane) open(own *local, c *conn, h Hello) *outbound {
	o := &outbound{conn: c, lane: l, hello: h, began: time.Now()}
	o.fell, o.changed, o.outdated = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	c.raw.tuneForLane()
	c.raw.onTimeout = o.onTimeout
	if !l.adopt(o) { // SetPeers ran while we connected
		c.close(errStrayAddr)
	}
	if l.t.local.Load() != own { // Reset ran after the hello
		c.close(errors.New("this node changed its epoch or incarnation"))
	}
	o.wg.Go(o.watch)
	o.wg.Go(func() { c.close(l.write(o)) })
	return o
}

// use lets frames flow until the connection is silent, lost or outdated, and returns why.
func (o *outbound) use() error {
	l := o.lane
	if o.silence.Swap(nil) != nil {
		_ = o.raw.expect(l.deadAfter() + o.way) // fails only if the connection has ended
		signal(o.changed)
	}
	l.down.Store(false)
	if p := (*l.t.peers.Load())[l.to]; p != nil && p.normal.down.Load() {
		p.normal.heard() // the peer makes no new connection if its own have recovered
	}
	if l.kind == pb.Lane_LANE_URGENT && l.t.cfg.OnReachable != nil {
		l.t.cfg.OnReachable(l.to, o.hello)
	}
	return o.wait(l.ctx, o.outdated)
}

// wait returns why frames can no longer flow, or ErrClosed when ctx ends.
func (o *outbound) wait(ctx context.Context, outdated <-chan struct{}) error {
	select {
	case <-outdated:
		return errOutdated
	case <-o.fell:
		return ErrSilent
	case <-o.ended:
		return o.cause
	case <-ctx.Done():
		return ErrClosed
	}
}

// replace asks the lane for one attempt to replace its connection, which stays in use meanwhile and
// after a failure. It does not block. Frames that are in flight at the switch may be lost.
func (l *lane) replace() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.c != nil {
		l.markUsed() // a key rotation cannot wait for the turns of all lanes
		signal(l.c.outdated)
	}
}

// renew tries to replace a working connection, and then continues like use with the one that is
// left. If the old connection fails meanwhile, the attempt ends.
func (o *outbound) renew() (*outbound, error) {
	l := o.lane
	ctx, cancel := context.WithCancelCause(l.ctx)
	waited := make(chan error, 1)
	l.t.wg.Go(func() {
		waited <- o.wait(ctx, nil)
		cancel(errOutdated)
	})
	next, err := l.reconnect(ctx, "")
	cancel(nil)
	switch lost := <-waited; {
	case err == nil:
		if l.t.cfg.OnUnreachable != nil {
			l.t.cfg.OnUnreachable(l.to, errReplaced)
		}
		return next, next.use()
	case errors.Is(lost, ErrClosed):
		return o, o.wait(l.ctx, o.outdated)
	default:
		return o, lost
	}
}

// inUse reports whether the connection exists and is not silent.
func (o *outbound) inUse() bool { return o != nil && o.silence.Load() == nil }

// markSilent begins a silence, unless there is one.
func (o *outbound) markSilent() {
	ctx, end := context.WithCancelCause(o.lane.ctx)
	if !o.silence.CompareAndSwap(nil, &silence{ctx, end}) {
		end(nil)
		return
	}
	signal(o.changed)
	signal(o.fell)
}

// onTimeout handles an overdue acknowledgement, and returns how much longer to wait for it. While
// the peer's kernel acknowledges, the peer is only busy, and a handshake would add to its load.
func (o *outbound) onTimeout(waited time.Duration) time.Duration {
	t := o.lane.t
	if waited < t.maxBusy() && o.raw.kernelAnswers(t.cfg.DeadAfter/2) {
		return t.cfg.PingEvery * time.Duration(t.patience())
	}
	o.raw.suspectOffload()
	o.markSilent()
	return t.inboundTimeout() - waited // the receiver gives up then
}

// watch reads the receiver's keepalives until the connection ends.
func (o *outbound) watch() {
	for {
		k, _, err := o.in.next(0)
		if err == nil && k != frameKeepalive {
			err = ErrProtocol
		}
		if err != nil {
			o.close(silent(o.why(err)))
			return
		}
		if s := o.silence.Load(); s != nil {
			s.end(errRecovered)
		}
	}
}

// release closes the lane's connection, if it has one, and waits for its goroutines.
func (l *lane) release(cause error) {
	l.mu.Lock()
	o := l.c
	l.c = nil
	l.mu.Unlock()
	if o == nil {
		return
	}
	o.close(cause)
	o.wg.Wait()
	if s := o.silence.Load(); s != nil {
		s.end(cause)
	}
}
