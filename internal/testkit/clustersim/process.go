package clustersim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/failover/engine"
	"clusd/internal/testkit/witnesstest"
	"clusd/opnums/admin"
)

// process is one run of clusd. It starts, reloads and stops the parts in the order that the package
// cmd/clusd/internal/node uses.
type process struct {
	m       *machine
	id      uint64
	life    context.Context // ends when the process dies
	endLife context.CancelFunc
	sockets []io.Closer
	stops   chan struct{}
	reloads chan struct{}

	dead   bool
	paused bool // the goroutines of clusd go on, but reach no network, disk, witness or guardian

	// These are nil until the process has started them.
	db      *clusdb.DB
	monitor *monitor
	engine  *engine.Engine
	admin   *admin.Cluster
}

// handover is what a reloading process passes to the next.
type handover struct {
	database *clusdb.Succession
	engine   *engine.Succession
}

// The timeouts of a real node.
const (
	startTime      = 80 * time.Millisecond
	restartDelay   = time.Second
	settleTimeout  = 10 * time.Second
	leaveTimeout   = 210 * time.Second
	noLeaseTimeout = 10 * time.Second
)

// start starts clusd, unless it runs.
func (m *machine) start(previous *handover) {
	m.switchOn()
	if m.enabled = true; m.process != nil {
		return
	}
	m.w.processes++
	p := &process{m: m, id: m.w.processes, stops: make(chan struct{}, 1), reloads: make(chan struct{}, 1)}
	p.life, p.endLife = context.WithCancel(context.Background())
	m.process = p
	m.w.updateLinks()
	dir := m.databaseDir()
	m.w.wg.Go(func() {
		next, err := p.run(dir, previous)
		m.w.locked(func() { p.exited(next, err) })
	})
}

// signal asks the process to stop or to reload.
func signal(requests chan struct{}) {
	select {
	case requests <- struct{}{}:
	default:
	}
}

// own takes the lock, and makes a socket close with the process.
func (p *process) own(socket io.Closer) (err error) {
	p.m.w.locked(func() {
		if p.sockets = append(p.sockets, socket); p.dead {
			_ = socket.Close() // has no errors
			err = net.ErrClosed
		}
	})
	return err
}

// die cuts the process off from everything. Its goroutines then end by themselves, unnoticed.
func (p *process) die() {
	m := p.m
	p.dead, m.process = true, nil
	p.endLife()
	for _, socket := range p.sockets {
		_ = socket.Close() // has no errors
	}
	m.w.store.Fail(witnesstest.Fault{Cut: true}, p.id)
	m.w.updateLinks()
	if g := m.guardian; g != nil && g.monitor == p.monitor && g.monitor != nil {
		g.clusdDied()
	}
	m.changed.Broadcast()
}

// exited does what systemd does when the process has ended by itself.
func (p *process) exited(next *handover, err error) {
	m := p.m
	if p.dead {
		return
	}
	p.die()
	m.logf("clusd has exited: %v", err)
	switch {
	case errors.Is(err, clusdb.ErrEvicted):
		m.enabled = false
		m.disk.generation++ // the database is set aside
		return
	case err != nil:
		m.w.violate(NoCrash, "%s: %v", m.name, err)
		m.w.sleep(restartDelay)
	}
	if m.enabled {
		m.start(next)
	}
}

// run is the main function of clusd. It takes the lock when it needs it.
func (p *process) run(dir string, previous *handover) (next *handover, err error) {
	m, w := p.m, p.m.w
	w.locked(func() {
		w.sleep(w.upTo(startTime))
		p.awaitDisk()
	})
	if p.life.Err() != nil {
		return nil, nil
	}
	o := clusdb.Options{
		Dir: dir, Logger: w.log.logger(p), Listen: []string{m.address()}, Guarded: true,
		Clock: func() lease.Instant { return lease.Instant(m.clock.now()) },
		Dial:  p.dial, NewListener: p.listen, Disk: p, OpenWitness: p.openWitness,
		Machine: m.traits(), NoCarrier: m.noCarrier.Load,
	}
	if previous != nil {
		o.Former = previous.database
	}
	db, err := clusdb.Open(o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	w.locked(func() { p.db = db })
	if !m.isWitness() {
		return p.runNode(previous)
	}
	select {
	case <-p.life.Done():
	case <-db.Done():
	}
	return nil, nil
}

// runNode runs the monitor and the engine until the process stops, reloads or dies.
func (p *process) runNode(previous *handover) (*handover, error) {
	w, db, log := p.m.w, p.db, p.m.w.log.logger(p)
	mon, former := p.startMonitor(previous)
	e, err := engine.New(engine.Config{
		DB: db, Monitor: mon, NodeID: db.NodeID(), Logger: log, Trace: p.m.traceDir(), Former: former, Relay: mon, RunDir: p.m.runDir(),
	})
	if err = errors.Join(err, os.MkdirAll(p.m.traceDir(), 0o700)); err != nil {
		return nil, err
	}
	objects, err := admin.New(admin.Config{DB: db, Engine: e, NodeName: p.m.name, Logger: log})
	if err != nil {
		return nil, err
	}
	w.locked(func() { p.engine, p.admin = e, objects })

	ctx, cancel := context.WithCancel(p.life)
	var parts sync.WaitGroup
	failed := make(chan error, 1)
	parts.Go(func() { failed <- e.Run(ctx) })
	parts.Go(func() { p.publishTypes(ctx) })
	state, err := p.supervise(failed)
	if state == nil {
		p.leave()
	}
	incarnation, _ := db.RunLease()
	cancel()
	parts.Wait()
	if state != nil {
		return p.handOver(state), nil
	}
	w.locked(mon.stop)
	db.ReportLeft(incarnation)
	return nil, err
}

// startMonitor starts a guardian, or adopts the one of the previous process.
func (p *process) startMonitor(previous *handover) (mon *monitor, former *engine.Succession) {
	kept := false
	p.m.w.locked(func() {
		mon = newMonitor(p)
		kept = previous != nil && mon.adopt()
	})
	if previous != nil && p.db.Succeed(kept) {
		return mon, previous.engine
	}
	p.m.w.locked(mon.startAfresh)
	return mon, nil
}

func (p *process) publishTypes(ctx context.Context) {
	publisher := engine.TypePublisher{DB: p.db, Node: p.db.NodeID(), Source: p.monitor}
	for p.db.WaitReady(ctx) == nil && publisher.Publish(ctx) != nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// supervise returns when the process must end. After a request to reload it returns the engine's
// state.
func (p *process) supervise(failed <-chan error) (*engine.Succession, error) {
	for {
		select {
		case <-p.life.Done():
			return nil, nil
		case <-p.stops:
			return nil, nil
		case <-p.db.Done():
			return nil, nil // Close returns the reason
		case err := <-failed:
			if p.db.Err() != nil {
				return nil, nil
			}
			return nil, fmt.Errorf("failover has stopped: %w", err)
		case <-p.reloads:
			p.db.Shorten(p.life)
			ctx, cancel := context.WithTimeout(p.life, settleTimeout)
			state, err := p.engine.Yield(ctx)
			if cancel(); err == nil {
				return state, nil
			}
			p.m.logf("the reload is refused: %v", err)
		}
	}
}

// leave moves the groups away, for as long as a leader could do that.
func (p *process) leave() {
	if p.db.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(p.life, leaveTimeout)
	defer cancel()
	p.m.w.wg.Go(func() {
		defer cancel()
		for led := time.Now(); ctx.Err() == nil && time.Since(led) < noLeaseTimeout; time.Sleep(time.Second) {
			if _, left := p.db.RunLeaseLeft(); left > 0 {
				led = time.Now()
			}
		}
	})
	if err := p.engine.Leave(ctx); err != nil && p.life.Err() == nil {
		p.m.logf("the groups could not be moved off: %v", err)
	}
}

// handOver leaves the node Up and its resources running. It returns nil if that fails.
func (p *process) handOver(state *engine.Succession) *handover {
	ctx, cancel := context.WithTimeout(p.life, settleTimeout)
	defer cancel()
	database, err := p.db.Yield(ctx, func() (failed error) {
		p.m.w.locked(func() { failed = p.monitor.detach() })
		return failed
	})
	if err != nil {
		p.m.logf("the handover has failed: %v", err)
		return nil
	}
	return &handover{database, state}
}
