package peer

import (
	"bufio"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb/peer/pb"
)

const (
	batchBytes     = 256 << 10 // most bytes written between two flushes
	maxUrgentQueue = 512       // frames; an urgent frame that waits longer is useless
)

// lane sends the frames of one priority to one peer. One goroutine, run, makes the connections.
type lane struct {
	t      *Transport
	to     ID
	kind   pb.Lane
	ctx    context.Context
	cancel context.CancelFunc
	queue  chan []byte
	kick   chan struct{} // capacity 1; requests an immediate attempt
	probe  chan struct{} // capacity 1; requests an early probe of the idle connection
	used   chan struct{} // capacity 1; full if the owner has had a frame recently

	attempt uint64 // counts the rounds of attempts; belongs to run

	queuedBytes atomic.Int64 // queued bytes
	down        atomic.Bool  // the last round of attempts failed; nothing is queued
	postponed   atomic.Bool  // the lane waits for its turn; a frame is queued even if it is down

	mu     sync.Mutex // protects what follows
	addrs  Addrs
	host   string    // source address of the peer's connection to us
	c      *outbound // in use, or silent
	lostAt time.Time // when the last connection was lost
}

// newLane returns a lane that does not run yet.
func (t *Transport) newLane(to ID, kind pb.Lane, addrs Addrs) *lane {
	frames := t.cfg.QueueFrames
	if kind == pb.Lane_LANE_URGENT {
		frames = min(frames, maxUrgentQueue)
	}
	l := &lane{t: t, to: to, kind: kind, addrs: slices.Clone(addrs), kick: make(chan struct{}, 1), queue: make(chan []byte, frames)}
	l.probe, l.used = make(chan struct{}, 1), make(chan struct{}, 1)
	l.ctx, l.cancel = context.WithCancel(t.ctx)
	return l
}

// push queues a frame, and returns false if it is dropped.
func (l *lane) push(frame []byte) bool {
	open := !l.down.Load() || l.postponed.Load()
	l.markUsed()
	n := int64(len(frame))
	if l.queuedBytes.Add(n) <= int64(l.t.cfg.QueueOctets) && open {
		select {
		case l.queue <- frame:
			return true
		default:
		}
	}
	l.queuedBytes.Add(-n)
	return false
}

func (l *lane) popped(frame []byte) { l.queuedBytes.Add(-int64(len(frame))) }

// run connects, writes until the connection is lost or silent, and reconnects. The queue survives
// if the next round of attempts succeeds. Otherwise the peer is down, and nothing is queued for it.
func (l *lane) run() {
	var (
		delay time.Duration
		o     *outbound // the last connection
		lost  string    // its address
	)
	ctx := l.ctx // also ends when o answers after a silence
	for l.ctx.Err() == nil {
		next, err := l.reconnect(ctx, lost)
		if err == nil {
			o = next
		}
		if err == nil || errors.Is(context.Cause(ctx), errRecovered) {
			err = o.use()
			for errors.Is(err, errOutdated) {
				o, err = o.renew()
			}
			ctx, lost = l.onLoss(o, err), o.addr
			if time.Since(o.began) > 2*l.t.cfg.BackoffMax {
				delay = 0
			}
		} else {
			l.giveUp()
			if delay = max(delay, l.t.cfg.BackoffMin); l.eager() && unanswered(err) {
				delay = min(delay, redialEvery)
			}
			l.markUnused()
		}
		if l.ctx.Err() == nil && l.t.cfg.OnUnreachable != nil {
			l.t.cfg.OnUnreachable(l.to, err)
		}
		if l.pause(ctx, delay) {
			l.giveWay(ctx, err)
		}
		delay = min(max(2*delay, l.t.cfg.BackoffMin), l.t.cfg.BackoffMax)
	}
	l.release(ErrClosed)
	l.giveUp()
}

// reconnect makes one round of attempts. A new connection replaces a silent one.
func (l *lane) reconnect(ctx context.Context, lost string) (*outbound, error) {
	if len(l.where(lost)) > 0 {
		l.awaitTurn(ctx)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	select {
	case <-l.kick: // this attempt satisfies the request
	default:
	}
	l.attempt++
	own := l.t.local.Load()
	c, h, err := l.t.connect(ctx, own, l.kind, l.to, l.where(lost), l.attempt, l.kick)
	if err != nil {
		return nil, err
	}
	l.release(errReplaced)
	return l.open(own, c, h), nil
}

// onLoss handles a connection that is lost or silent. It returns the context for finding another.
func (l *lane) onLoss(o *outbound, err error) context.Context {
	l.mu.Lock()
	l.lostAt = time.Now()
	l.mu.Unlock()
	if l.inHurry() {
		l.t.probeAll()
	}
	s := o.silence.Load()
	if s == nil || !errors.Is(err, ErrSilent) {
		l.release(err)
		return l.ctx
	}
	if l.kind == pb.Lane_LANE_URGENT {
		l.t.silent(l.to, o.addr)
	}
	return s.ctx
}

// pause waits for a random time between d/2 and d, or until the peer connects to us. It
// reports whether it waited the whole time.
func (l *lane) pause(ctx context.Context, d time.Duration) bool {
	if d == 0 {
		return true
	}
	timer := time.NewTimer(d/2 + rand.N(d/2+1)) //nolint:gosec // spreads load
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.kick:
	case <-ctx.Done():
	}
	return false
}

// from records the source address of the peer's connection to us, or "" when it ends.
func (l *lane) from(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host = host
}

// known returns the addresses to try. If none of the recorded ones answers, it adds the source
// address of the peer's connection with the recorded port, because the peer's address may have
// changed. l.mu is held.
func (l *lane) known() Addrs {
	if l.host == "" || len(l.addrs) == 0 || !l.down.Load() {
		return l.addrs
	}
	_, port, err := net.SplitHostPort(l.addrs[0])
	addr := net.JoinHostPort(l.host, port)
	if err != nil || slices.Contains(l.addrs, addr) {
		return l.addrs
	}
	return append(slices.Clone(l.addrs), addr)
}

// heard tells the lane that its peer has just connected to us, or has answered.
func (l *lane) heard() { signal(l.kick) }

// giveUp marks the peer as down and empties the queue.
func (l *lane) giveUp() {
	l.down.Store(true)
	for {
		select {
		case f := <-l.queue:
			l.popped(f)
		default:
			return
		}
	}
}

// adopt records the lane's connection, and reports whether its address is still the peer's.
func (l *lane) adopt(o *outbound) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.c = o
	return slices.Contains(l.known(), o.addr)
}

// addr returns the remote address of the connection in use, or "".
func (l *lane) addr() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.c.inUse() {
		return ""
	}
	return l.c.addr
}

// write sends frames as they are queued, several per flush. It sends keepalives until all data is
// acknowledged, and probes an idle connection occasionally. A silent connection gets one keepalive
// to answer, and nothing else.
func (l *lane) write(c *outbound) error {
	size := connBuf
	if l.kind == pb.Lane_LANE_URGENT {
		size = smallBuf
	}
	w := bufio.NewWriterSize(c.tls, size)
	quiet := 2 * l.t.cfg.PingEvery
	tick := time.NewTicker(quiet)
	defer tick.Stop()
	idle, heard := false, c.raw.got.Load()
	var probe <-chan struct{} // nil unless idle, so that a request waits until then
	var idleSince time.Time
	lenient := false // an unused lane of a large cluster waits for the answer to its probe
	rest := func(now bool) error {
		every, silence := quiet, l.deadAfter()+c.way
		probe, lenient = nil, !now && !l.inHurry()
		if now {
			every, silence = l.t.probeInterval(), 0
			probe, idleSince = l.probe, time.Now()
		}
		idle = now
		tick.Reset(every)
		return c.raw.expect(silence)
	}
	if err := rest(false); err != nil {
		return err
	}
	for {
		var err error
		queue, ticks := l.queue, tick.C
		if !c.inUse() {
			queue, ticks = nil, nil
		}
		select {
		case <-c.ended:
			return c.cause
		case <-c.changed:
			heard = c.raw.got.Load()
			err = errors.Join(rest(false), bufferFrame(w, frameKeepalive, nil), w.Flush())
		case f := <-queue:
			if idle || lenient {
				err = rest(false)
			}
			heard = c.raw.got.Load()
			tick.Reset(quiet)
			if err == nil {
				err = l.batch(w, f)
			}
		case <-probe:
			tick.Reset(max(l.t.cfg.PingIdle-time.Since(idleSince), time.Millisecond))
		case <-ticks:
			if got := c.raw.got.Load(); got != heard && !idle {
				err = rest(true)
				break
			}
			if idle {
				l.markUnused()
				err = rest(false)
			}
			heard = c.raw.got.Load()
			err = errors.Join(err, bufferFrame(w, frameKeepalive, nil), w.Flush())
		}
		if err != nil {
			return err
		}
	}
}

// batch writes f and what is queued behind it in one flush.
func (l *lane) batch(w *bufio.Writer, f []byte) error {
	for size := 0; ; {
		l.popped(f)
		if err := bufferFrame(w, frameData, f); err != nil {
			return err
		}
		if size += len(f); size > batchBytes {
			return w.Flush()
		}
		select {
		case f = <-l.queue:
		default:
			return w.Flush()
		}
	}
}

func silent(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return ErrSilent
	}
	return err
}

// preferred returns the addresses to try, that in use first.
func (l *lane) preferred() Addrs {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.c.inUse() {
		return l.addrs
	}
	i := slices.Index(l.addrs, l.c.addr)
	if i < 0 { // an unrecorded address
		return Addrs{l.c.addr}
	}
	return slices.Concat(l.addrs[i:], l.addrs[:i])
}

// where returns the addresses to try after a connection was lost. The lost address comes second,
// because its network may be down or already back.
func (l *lane) where(lost string) Addrs {
	l.mu.Lock()
	defer l.mu.Unlock()
	addrs := l.known()
	if i := slices.Index(addrs, lost); i >= 0 && len(addrs) > 1 {
		addrs = slices.Insert(slices.Delete(slices.Clone(addrs), i, i+1), 1, lost)
	}
	return addrs
}

var errStrayAddr = errors.New("address is no longer the peer's")

// setAddrs replaces the addresses, and closes a connection to one that was removed.
func (l *lane) setAddrs(addrs Addrs) {
	l.mu.Lock()
	same := slices.Equal(l.addrs, addrs)
	l.addrs = slices.Clone(addrs)
	if l.c != nil && !same && !slices.Contains(addrs, l.c.addr) {
		l.c.close(errStrayAddr)
	}
	l.mu.Unlock()
	if !same {
		l.heard()
	}
}

func (l *lane) drop(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.c != nil {
		l.c.close(cause)
	}
}
