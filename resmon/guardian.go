package resmon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
	"clusd/resmon/link"
)

// guardian is the link to a guardian process.
type guardian struct {
	link    *link.Conn
	welcome guard.Welcome
	process *processHandle
	ended   bool // its link has ended; guarded by Monitor.mu

	mu     sync.Mutex // guards reason
	reason string     // why it was killed
}

// guardianTime limits how long an earlier guardian may take to stop everything, and a new one to
// start.
const guardianTime = 60 * time.Second

func (m *Monitor) settings() guard.Settings {
	m.mu.Lock()
	defer m.mu.Unlock()
	return guard.Settings{
		Version: guard.Version, Process: os.Getpid(), Dir: m.o.Dir, Program: m.o.Program, Node: m.o.Node, StopBudget: int64(m.o.StopBudget),
		SelfFence: string(m.o.SelfFence), Watchdog: m.o.Watchdog, Peers: m.o.Peers, Alone: m.o.Alone, HostMemory: m.o.HostMemory,
		HostArgs: m.o.HostArgs, Spare: m.o.Spare, Held: m.lease, SuspendLimit: int64(m.o.SuspendLimit),
	}
}

// connectGuardian returns a guardian that has answered: the running one if it is to be adopted, or
// else a new one.
func (m *Monitor) connectGuardian(ctx context.Context) (*guardian, error) {
	ctx, cancel := context.WithTimeout(ctx, guardianTime)
	defer cancel()
	for {
		conn, err := dialGuardian(m.o.Dir)
		if err != nil {
			return m.firstGuardian(ctx)
		}
		g := &guardian{link: link.New(conn)}
		m.wg.Go(func() { m.listen(g) })
		adopted, err := m.takeOver(ctx, conn, g)
		if adopted {
			return g, nil
		}
		if err == nil {
			g.link.Close()
			return m.firstGuardian(ctx) // it waits for the old one to exit
		}
		select {
		case <-g.link.Done(): // it has exited; the next iteration finds no socket
		case <-ctx.Done():
			g.link.Close()
			return nil, fmt.Errorf("an earlier guardian does not end: %w", errors.Join(ctx.Err(), err))
		}
	}
}

// takeOver adopts the guardian of an earlier clusd after a reload, or if it keeps guests frozen.
// Any other guardian is told to stop everything. takeOver kills a guardian that hangs, and then
// fails.
func (m *Monitor) takeOver(ctx context.Context, conn *net.UnixConn, g *guardian) (adopted bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() { m.o.watchEarlier(ctx, conn, g.link) })
	greeting := guard.OpSucceed
	if m.o.Adopt {
		greeting = guard.OpHello
	}
	if g.link.Call(ctx, greeting, m.settings(), &g.welcome) == nil {
		g.process = openProcess(g.welcome.Process)
		return true, nil
	}
	var e guard.Ended
	if err = g.link.Call(ctx, guard.OpStop, nil, &e); err == nil {
		m.reportLeft(e.Results)
	}
	return false, err
}

// firstGuardian is newGuardian, but replaces one guardian that dies before it answers. A second death
// has a lasting cause.
func (m *Monitor) firstGuardian(ctx context.Context) (*guardian, error) {
	g, err := m.newGuardian(ctx)
	if !errors.Is(err, link.ErrClosed) {
		return g, err
	}
	m.o.Log("error", "the guardian has died while it started, so another is started", nil)
	return m.newGuardian(ctx)
}

// newGuardian starts a guardian and sends it the hello. The new guardian waits for an earlier one
// that is still exiting.
func (m *Monitor) newGuardian(ctx context.Context) (*guardian, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("create a socket pair: %w", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "link"), os.NewFile(uintptr(fds[1]), "link")
	defer ours.Close() //nolint:errcheck // a socket, which FileConn duplicates
	conn, err := net.FileConn(ours)
	if err != nil {
		_ = theirs.Close() // a socket without data
		return nil, fmt.Errorf("create a socket pair: %w", err)
	}
	cmd := exec.Command(m.o.Program[0], append(m.o.Program[1:len(m.o.Program):len(m.o.Program)], "guardian")...)
	cmd.ExtraFiles = []*os.File{theirs} // guard.LinkFD
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = cmd.Start()
	_ = theirs.Close() // now, so that the link ends if the guardian dies
	if err != nil {
		conn.Close()
		return nil, err
	}
	go func() { _ = cmd.Wait() }() // it may outlive the monitor
	g := &guardian{link: link.New(conn), process: openProcess(cmd.Process.Pid)}
	m.wg.Go(func() { m.listen(g) })
	m.setGreeting(g)
	defer m.setGreeting(nil)
	if err := g.link.Call(ctx, guard.OpHello, m.settings(), &g.welcome); err != nil {
		g.process.kill()
		return nil, fmt.Errorf("greet the guardian: %w", err)
	}
	return g, nil
}

func (m *Monitor) setGreeting(g *guardian) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.greeting = g
}

// listen handles a guardian's messages until its link ends.
func (m *Monitor) listen(g *guardian) {
	_ = g.link.Serve(func(msg link.Message) { m.fromGuardian(g, msg) })
	m.mu.Lock()
	defer m.mu.Unlock()
	g.ended = true
	m.replaceIfEnded(g)
}

// replaceIfEnded starts replacing g if it is the current guardian and its link has ended. m.mu is
// held.
func (m *Monitor) replaceIfEnded(g *guardian) {
	if m.guardian == g && g.ended && !m.closing {
		m.guardian = nil
		m.halting(guard.ForcedStop{Ending: guard.Ending{Reason: g.why()}})
		m.wg.Go(func() { m.replaceGuardian(g) })
	}
}

// halting records why everything is being stopped, so that no resource or host is blamed. m.mu is
// held.
func (m *Monitor) halting(e guard.ForcedStop) {
	m.ending, m.endsBy = e.Reason, time.Now().Add(time.Duration(e.Within))
	for _, h := range m.hosts { // their deaths may be noticed only after the stop
		if !slices.Contains(e.SparedHosts, h.name) {
			h.ending = e.Reason
		}
	}
	m.markHalted(e.Spared)
	m.events.add(Event{Kind: Halting, Reason: e.Reason, Spared: e.Spared})
}

func (m *Monitor) fromGuardian(_ *guardian, msg link.Message) {
	switch msg.Op {
	case guard.OpExited:
		var e guard.Exited
		if msg.Decode(&e) == nil {
			m.mu.Lock()
			h := m.hosts[e.Name]
			m.mu.Unlock()
			if h != nil && h.process == e.Process {
				h.exited(e.Reason)
			}
		}
	case guard.OpEnding:
		var e guard.ForcedStop
		if msg.Decode(&e) == nil {
			m.mu.Lock()
			m.halting(e)
			m.mu.Unlock()
		}
	case guard.OpEnded:
		var e guard.Ended
		if msg.Decode(&e) == nil {
			m.ended(e)
		}
	case guard.OpSuspended, guard.OpResumed, guard.OpCleanStop:
		var h guard.Held
		if msg.Decode(&h) == nil {
			m.held(msg.Op, h)
		}
	case guard.OpLate:
		var late guard.LateStop
		if msg.Decode(&late) == nil {
			m.reportLate(late)
		}
	case guard.OpRefused:
		var h guard.Held
		if msg.Decode(&h) == nil {
			m.refused(h.IDs)
		}
	case guard.OpLog:
		var e guard.Log
		if msg.Decode(&e) == nil {
			m.o.Log(e.Level, e.Text, e.Fields)
		}
	}
}

// ended applies the results of the guardian's forced stop.
func (m *Monitor) ended(e guard.Ended) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ending = ""
	for _, r := range e.Results {
		m.suspensions.end(r.ID)
		s := m.slots[r.ID]
		if s == nil {
			continue
		}
		s.cleanStopEnd = time.Time{}
		if r.Proved {
			s.dirty, s.stuck, s.ran = false, false, nil
		}
		s.halt(e.Reason)
	}
	m.events.add(Event{Kind: Halted, Reason: e.Reason})
	m.wake()
	m.warm()
}

// wake wakes the goroutines that wait for a guardian or for the end of its forced stop. m.mu is
// held.
func (m *Monitor) wake() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// warm starts the shared host in advance, which speeds up the first failover to this node. It needs
// a lease: without one, no resource can arrive and the guardian may kill the host repeatedly. m.mu
// is held.
func (m *Monitor) warm() {
	if !m.leaving && guard.Now() < m.lease.Until {
		// The first user retries and gets the error.
		m.wg.Go(func() { _, _ = m.hostNamed(m.ctx, m.common(guard.Shared)) })
	}
}

// setGuardian makes g the current guardian. g may have died since it answered.
func (m *Monitor) setGuardian(g *guardian) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.guardian = g
	m.wake()
	if m.lease.Incarnation != 0 { // even if the incarnation has ended
		m.pushLease()
	}
	m.warm()
	m.replaceIfEnded(g)
}

// guardianNow returns the current guardian, waiting until there is one.
func (m *Monitor) guardianNow(ctx context.Context) (*guardian, error) {
	for {
		m.mu.Lock()
		g, changed := m.guardian, m.changed
		m.mu.Unlock()
		if g != nil {
			return g, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, fmt.Errorf("there is no guardian: %w", ctx.Err())
		case <-m.ctx.Done():
			return nil, fmt.Errorf("the monitor has ended: %w", m.ctx.Err())
		}
	}
}

// why describes how a guardian whose link has ended was lost.
func (g *guardian) why() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reason != "" {
		return "the guardian was killed: " + g.reason
	}
	return "the guardian has died"
}

// kill kills the guardian. The end of its link triggers the replacement.
func (g *guardian) kill(reason string) {
	g.mu.Lock()
	g.reason = reason
	g.mu.Unlock()
	g.process.kill()
	g.link.Close()
}

// awaitEnd waits until the process has exited.
func (g *guardian) awaitEnd(ctx context.Context) {
	limit := guardianTime
	if end, ok := ctx.Deadline(); ok {
		limit = time.Until(end)
	}
	g.process.await(limit)
}

// replaceGuardian kills a lost guardian's hosts and resource processes, and starts a new guardian.
// The hosts also exit by themselves when they see the guardian die, unless they hang.
func (m *Monitor) replaceGuardian(old *guardian) {
	old.process.kill()
	old.welcome.Root.Strike() // first, because a guardian that hangs in the kernel does not exit
	old.process.await(guardianTime)
	reason := old.why()
	m.o.Log("error", reason, nil)
	m.mu.Lock()
	for _, h := range m.hosts {
		h.handle.kill()
	}
	for _, s := range m.slots {
		s.halt(reason)
	}
	m.mu.Unlock()
	// Do not wait here: the next guardian waits for these processes and proves them gone. Until it
	// runs, nothing fences the node at the end of the lease, and a watchdog may reset it after as
	// little as 1 s.
	old.welcome.Root.Strike()
	m.events.add(Event{Kind: Guardian, Reason: reason})
	for wait := 10 * time.Millisecond; m.ctx.Err() == nil; wait = min(2*wait, 5*time.Second) {
		ctx, cancel := context.WithTimeout(m.ctx, guardianTime) // it may hang during start-up
		g, err := m.newGuardian(ctx)
		cancel()
		m.o.Conditions.Report(guardianTask, err)
		if err == nil {
			m.ended(guard.Ended{Reason: reason, Results: g.welcome.Left})
			m.setGuardian(g)
			return
		}
		m.o.Log("error", "no guardian can be started", map[string]string{"error": err.Error()})
		m.events.add(Event{Kind: Guardian, Reason: "no guardian can be started: " + err.Error()})
		select {
		case <-m.ctx.Done():
		case <-time.After(wait):
		}
	}
}
