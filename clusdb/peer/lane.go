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

// lane sends the frames of one priority to one peer. One goroutine, run, makes the connections and
// writes.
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

	queuedBytes atomic.Int64 // queued bytes
	down        atomic.Bool  // the last round of attempts failed; nothing is queued

	mu     sync.Mutex // protects what follows
	addrs  Addrs
	host   string    // source address of the peer's connection to us
	c      *conn     // in use
	lostAt time.Time // when the last connection was lost
}

// newLane starts a lane. t.mu is held.
func (t *Transport) newLane(to ID, kind pb.Lane, addrs Addrs) *lane {
	frames := t.cfg.QueueFrames
	if kind == pb.Lane_LANE_URGENT {
		frames = min(frames, maxUrgentQueue)
	}
	l := &lane{t: t, to: to, kind: kind, addrs: slices.Clone(addrs), kick: make(chan struct{}, 1), queue: make(chan []byte, frames)}
	l.probe, l.used = make(chan struct{}, 1), make(chan struct{}, 1)
	l.ctx, l.cancel = context.WithCancel(t.ctx)
	t.wg.Go(l.run)
	return l
}

// push queues a frame, and returns false if it is dropped.
func (l *lane) push(frame []byte) bool {
	l.markUsed()
	n := int64(len(frame))
	if l.queuedBytes.Add(n) <= int64(l.t.cfg.QueueOctets) && !l.down.Load() {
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

// run connects, writes until the connection is lost, and reconnects. The queue survives a loss if
// the next round of attempts succeeds. Otherwise the peer is down, and nothing is queued for it.
func (l *lane) run() {
	var delay time.Duration
	lost := ""
	for attempt := uint64(1); l.ctx.Err() == nil; attempt++ {
		select {
		case <-l.kick: // this attempt satisfies the request
		default:
		}
		own := l.t.local.Load()
		c, h, err := l.t.connect(l.ctx, own, l.kind, l.to, l.where(lost), attempt, l.kick)
		if err == nil {
			began := time.Now()
			if err = l.use(own, c, h); errors.Is(err, ErrSilent) {
				l.t.silent(l.to, c.addr)
			}
			if l.inHurry() {
				l.t.probeAll()
			}
			lost = c.addr
			if time.Since(began) > 2*l.t.cfg.BackoffMax {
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
		if l.pause(delay) {
			l.giveWay(err)
		}
		delay = min(max(2*delay, l.t.cfg.BackoffMin), l.t.cfg.BackoffMax)
	}
	l.giveUp()
}

// pause waits for a random time between d/2 and d, or until the peer connects to us. It
// reports whether it waited the whole time.
func (l *lane) pause(d time.Duration) bool {
	if d == 0 {
		return true
	}
	timer := time.NewTimer(d/2 + rand.N(d/2+1)) //nolint:gosec // spreads load
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.kick:
	case <-l.ctx.Done():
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

// heard tells the lane that its peer has just connected to us.
func (l *lane) heard() {
	select {
	case l.kick <- struct{}{}:
	default:
	}
}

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

// use writes frames to c until it is lost, and returns why.
func (l *lane) use(own *local, c *conn, h Hello) error {
	stop := context.AfterFunc(l.ctx, func() { c.close(ErrClosed) })
	defer stop()
	c.disableTCPKeepalive()
	l.mu.Lock()
	l.c = c
	known := slices.Contains(l.known(), c.addr)
	l.mu.Unlock()
	if !known { // SetPeers ran while we connected
		c.close(errStrayAddr)
	}
	if l.t.local.Load() != own { // Reset ran after the hello
		c.close(errors.New("this node changed its epoch or incarnation"))
	}
	l.down.Store(false)
	if l.kind == pb.Lane_LANE_URGENT && l.t.cfg.OnReachable != nil {
		l.t.cfg.OnReachable(l.to, h)
	}
	watching := make(chan struct{})
	l.t.wg.Go(func() {
		defer close(watching)
		c.watch()
	})
	err := l.write(c)
	c.close(err)
	<-watching
	err = c.why(err)
	l.mu.Lock()
	l.c, l.lostAt = nil, time.Now()
	l.mu.Unlock()
	return err
}

// write sends frames as they are queued, several per flush. It sends keepalives until all data is
// acknowledged, and probes an idle connection occasionally.
func (l *lane) write(c *conn) error {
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
		select {
		case <-c.ended:
			return c.cause
		case f := <-l.queue:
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
		case <-tick.C:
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

// watch reads the receiver's keepalives and closes the connection when they stop.
func (c *conn) watch() {
	for {
		k, _, err := c.in.next(0)
		if err == nil && k != frameKeepalive {
			err = ErrProtocol
		}
		if err != nil {
			c.close(silent(c.why(err)))
			return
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
	if l.c == nil {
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
