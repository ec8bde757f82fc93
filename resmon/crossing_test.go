//go:build system || long

package resmon

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
	"clusd/resmon/link"
)

// between calls f before each request from the monitor reaches the guardian, and again before the
// reply is passed back. An error from f becomes the reply.
func (n *node) between(f func(op string, answered bool) error) {
	a, b := net.Pipe()
	real, monitor := n.guardian, link.New(b)
	go func() {
		_ = monitor.Serve(func(m link.Message) {
			if m.ID == 0 {
				_ = real.link.Notify(m.Op, m.Body)
				return
			}
			go func() {
				var body json.RawMessage
				var out any
				if m.Op == guard.OpHost || m.Op == guard.OpStopAll { // other replies have no body
					out = &body
				}
				err := f(m.Op, false)
				if err == nil {
					err = errors.Join(real.link.Call(n.t.Context(), m.Op, m.Body, out), f(m.Op, true))
				}
				monitor.Reply(m, body, err)
			}()
		})
	}()
	set := func(g *guardian) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.guardian = g
	}
	proxy := &guardian{link: link.New(a), welcome: real.welcome, process: real.process}
	go func() { _ = proxy.link.Serve(func(link.Message) {}) }() // the answers
	set(proxy)
	n.t.Cleanup(func() {
		set(real)
		monitor.Close()
	})
}

// The guardian's reply may arrive so late that the host it names has been replaced. The monitor
// then asks again.
func TestHostReplacedMeanwhile(t *testing.T) {
	n := newNode(t, nil)
	host := n.run(Online, app("first", "sleep"), Onlined).Host
	var held atomic.Bool
	named, late := make(chan bool), make(chan bool)
	n.between(func(op string, answered bool) error {
		if op == guard.OpHost && answered && held.CompareAndSwap(false, true) {
			named <- true
			<-late
		}
		return nil
	})
	number := n.do(Online, app("second", "sleep"))
	<-named
	if err := unix.Kill(host, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	n.wait("the host's loss", func(e Event) bool { return e.Kind == HostLost })
	host = n.run(Online, app("third", "sleep"), Onlined).Host
	close(late)
	if e := n.wait("the end of the command", func(e Event) bool { return e.Number == number }); e.Kind != Onlined || e.Host != host {
		t.Errorf("%+v, want it online in host %d", e, host)
	}
}

// At whichever step of an Online a forced stop happens, anything that is running afterwards stops
// at the end of the next lease.
func TestStoppedWhileItComesOnline(t *testing.T) {
	for _, op := range []string{guard.OpHost, guard.OpStart} {
		for _, answered := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, answered %t", op, answered), func(t *testing.T) {
				n := newNode(t, nil)
				var once sync.Once
				n.between(func(now string, after bool) error {
					if now == op && after == answered {
						once.Do(func() {
							if err := n.StopAll(t.Context()); err != nil {
								t.Error(err)
							}
						})
					}
					return nil
				})
				r := app("r", "sleep")
				if e := n.end(Online, r); e.Kind == Onlined {
					if _, err := os.Stat(filepath.Join(n.dir, guard.JournalOf, r.ID)); err != nil {
						t.Errorf("it runs, and the guardian does not know: %v", err)
					}
				}
				n.run(Offline, r, Stopped)
				if pids := n.inScope(r.ID); len(pids) > 0 {
					t.Errorf("called stopped, but %v run", pids)
				}
			})
		}
	}
}

// A guardian that dies as soon as it has answered is replaced like any other.
func TestGuardianDiesAtOnce(t *testing.T) {
	n := newNode(t, nil)
	n.mu.Lock()
	g := n.guardian
	n.guardian = nil // as while one is being replaced
	n.mu.Unlock()
	g.process.kill()
	until(t, "its end is noticed", func() (string, bool) {
		n.mu.Lock()
		defer n.mu.Unlock()
		return "", g.ended
	})
	n.setGuardian(g)
	n.wait("its replacement", func(e Event) bool { return e.Kind == Guardian })
	n.run(Online, app("r", "sleep"), Onlined)
}

// bareHost returns a host without a process, in an otherwise empty monitor that keeps its files in
// dir.
func bareHost(t *testing.T, dir string) *host {
	t.Helper()
	m := &Monitor{
		ctx: t.Context(), o: Options{Dir: dir, Types: testTypes()}, events: newEvents(), changed: make(chan struct{}),
		slots: map[string]*slot{}, hosts: map[string]*host{},
	}
	t.Cleanup(func() { close(m.events.drop); m.events.close() })
	h := &host{m: m, name: guard.Shared, died: make(chan struct{}), gone: make(chan struct{}), ended: make(chan struct{})}
	m.hosts[h.name] = h
	return h
}

// answeringGuardian returns a guardian without a process, which replies to each request with the
// result of answer.
func answeringGuardian(t *testing.T, answer func(op string) error) *guardian {
	t.Helper()
	a, b := net.Pipe()
	g, theirs := &guardian{link: link.New(a)}, link.New(b)
	go func() { _ = g.link.Serve(func(link.Message) {}) }()
	go func() { _ = theirs.Serve(func(m link.Message) { theirs.Reply(m, nil, answer(m.Op)) }) }()
	t.Cleanup(theirs.Close)
	return g
}

// Leases are not delayed while a dead host's calls file is read from a slow disk.
func TestHostDiesWhileDiskIsSlow(t *testing.T) {
	h := bareHost(t, t.TempDir())
	calls := guard.CallsFile(h.m.o.Dir, h.name)
	if err := unix.Mkfifo(calls, 0o600); err != nil {
		t.Fatal(err)
	}
	close(h.died)
	go h.markLost()
	slow, err := os.OpenFile(calls, os.O_WRONLY, 0) // returns once there is a reader
	if err != nil {
		t.Fatal(err)
	}
	if h.m.mu.TryLock() {
		h.m.mu.Unlock()
	} else {
		t.Error("a lease would wait for the disk")
	}
	if err = slow.Close(); err != nil {
		t.Error(err)
	}
	<-h.gone
}

// While a killed host hangs in the kernel in a resource's code, that resource is not proved
// stopped, unless it is contained. The host's other resources get a new process when they ask for
// the same host name.
func TestHungHost(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(guard.CallsFile(dir, guard.Shared), append([]byte("disk"), make([]byte, guard.CallSize)...), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		h := bareHost(t, dir)
		m := h.m
		for _, r := range []Resource{faultyResource("disk"), faultyResource("other"), app("app")} {
			s := m.slot(r.ID)
			s.spec, s.host = r, h
		}
		h.hungFor = []string{"app"}
		released := false
		m.guardian = answeringGuardian(t, func(op string) error {
			m.mu.Lock()
			defer m.mu.Unlock()
			released = op == guard.OpKill && m.slots["other"].host == h
			return nil
		})
		h.markLost()
		if !released {
			t.Error("the guardian would still give the host that hangs to who asks for its name")
		}
		for id, hangs := range map[string]bool{"disk": true, "other": false, "app": false} {
			if err := m.slots[id].ended(t.Context()); (err != nil) != hangs {
				t.Errorf("%s: %v", id, err)
			}
		}
		time.AfterFunc(time.Second, func() { close(h.died) })
		if err := m.slots["disk"].ended(t.Context()); err != nil {
			t.Errorf("the host has ended: %v", err)
		}
	})
}

// No resource is blamed for a host that the guardian killed, even if the death is noticed only
// after the forced stop.
func TestKilledByGuardian(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(guard.CallsFile(dir, guard.Shared), append([]byte("app"), make([]byte, guard.CallSize)...), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, ending := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := bareHost(t, dir)
			m := h.m
			close(h.died)
			s := m.slot("app")
			s.spec, s.host = app("app"), h
			if ending {
				m.fromGuardian(nil, link.Message{Op: guard.OpEnding, Body: []byte(`{"reason":"the run lease ends"}`)})
				m.fromGuardian(nil, link.Message{Op: guard.OpEnded, Body: []byte(`{}`)})
			}
			h.markLost()
			if s.alone == ending {
				t.Errorf("stopped by the guardian: %v, in a host of its own from now on: %v", ending, s.alone)
			}
		})
	}
}

// A resource that cannot be stopped at the end of the lease is stopped as soon as possible, even
// without a new lease.
func TestStoppedOnceItCanBe(t *testing.T) {
	n := newNode(t, nil)
	busy := filepath.Join(n.dir, "busy")
	if err := os.WriteFile(busy, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.run(Online, faultyResource("guest", "Terminate", "error", "While", busy), Onlined)
	n.Lease(1, 0)
	if e := n.wait("the failure", func(e Event) bool { return e.Kind == Failed }); e.Proved {
		t.Errorf("%+v", e)
	}
	if err := os.Remove(busy); err != nil {
		t.Fatal(err)
	}
	until(t, "it is stopped", func() (string, bool) {
		left := n.Status().Leftovers
		return fmt.Sprint(left), len(left) == 0
	})
}

// A resource that is terminated during a forced stop has not crashed a host, so it does not get a
// dedicated one, which would cost a process.
func TestStoppedWithTheRest(t *testing.T) {
	n := newNode(t, nil)
	busy := filepath.Join(n.dir, "busy")
	if err := os.WriteFile(busy, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	slow := faultyResource("slow", "Terminate", "error", "While", busy) // makes the forced stop slow
	n.run(Online, slow, Onlined)
	n.run(Online, app("app", "sleep"), Onlined)
	n.Lease(1, 0)
	n.wait("the end of everything", func(e Event) bool { return e.Kind == Halting && e.Reason == "the run lease ends" })
	numbers := []uint64{n.do(Offline, slow), n.do(Offline, app("app", "sleep"))}
	n.wait("the end of the host", func(e Event) bool { return e.Kind == HostLost })
	if err := os.Remove(busy); err != nil {
		t.Fatal(err)
	}
	for _, number := range numbers {
		n.wait("the stop", func(e Event) bool { return e.Kind == Stopped && e.Number == number })
	}
	n.wait("the last stop", func(e Event) bool { return e.Kind == Halted && e.Reason == "the run lease ends" })
	n.Lease(2, guard.Now()+int64(time.Hour))
	if a, b := n.run(Online, slow, Onlined).Host, n.run(Online, app("app", "sleep"), Onlined).Host; a != b {
		t.Errorf("the resources are in hosts %d and %d, want the shared one", a, b)
	}
}

// A Terminate waits for the guardian's forced stop and reports progress meanwhile, since giving up
// would get the node fenced. It stops waiting when the guardian exceeds its announced time, because
// the guardian may hang.
func TestTerminateWaitsForGuardian(t *testing.T) {
	for _, late := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := answeringGuardian(t, func(string) error { return errors.New("everything is being stopped") })
			m := &Monitor{
				ctx: t.Context(), o: Options{Types: testTypes()}, events: newEvents(), changed: make(chan struct{}), guardian: g,
				slots: map[string]*slot{}, hosts: map[string]*host{},
			}
			defer func() { close(m.events.drop); m.events.close(); m.wg.Wait() }()
			r := faultyResource("slow")
			r.DeadlockTimeout = time.Hour
			m.slot(r.ID).dirty = true
			m.fromGuardian(g, link.Message{Op: guard.OpEnding, Body: fmt.Appendf(nil, `{"Reason":"the run lease ends","Within":%d}`, time.Minute)})
			m.Do(Command{Number: 1, Kind: Terminate, Resource: r})
			if !late {
				time.AfterFunc(time.Minute-1, func() {
					m.fromGuardian(g, link.Message{Op: guard.OpEnded, Body: []byte(`{"Results":[{"ID":"slow","Proved":true}]}`)})
				})
			}
			begun, said := time.Now(), time.Now()
			for e := range m.events.out {
				switch e.Kind { //nolint:exhaustive // the others do not end the command
				case Progress:
					if said = time.Now(); e.Number != 1 {
						t.Errorf("%+v", e)
					}
				case Stopped, NotStopped:
					if took := time.Since(begun); (e.Kind == NotStopped) != late || took < time.Minute-1 || took > 2*time.Minute || time.Since(said) > 20*time.Second {
						t.Errorf("%+v after %v, and %v after the last progress", e, took, time.Since(said))
					}
					return
				}
			}
		})
	}
}

// No resource is blamed while the guardian cannot provide a host, so all share one again
// afterwards.
func TestNoHostForAWhile(t *testing.T) {
	n := newNode(t, nil)
	list := []Resource{faultyResource("a"), faultyResource("b")}
	host := 0
	for _, r := range list {
		host = n.run(Online, r, Onlined).Host
	}
	var refused atomic.Int32
	n.between(func(op string, _ bool) error {
		if op == guard.OpHost && refused.Add(1) <= 10 {
			return errors.New("told to refuse")
		}
		return nil
	})
	if err := unix.Kill(host, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for _, r := range list {
		n.wait("the failure", func(e Event) bool { return e.Kind == Failed && e.Resource == r.ID && e.Proved })
	}
	if a, b := n.run(Online, list[0], Onlined).Host, n.run(Online, list[1], Onlined).Host; a != b {
		t.Errorf("the resources are in hosts %d and %d, want the shared one", a, b)
	}
}

// If several resources were busy when their host died, each keeps a dedicated host only until it
// has gone offline gracefully, even across a reload.
func TestSuspects(t *testing.T) {
	for _, reload := range []bool{false, true} {
		t.Run(fmt.Sprintf("reload %v", reload), func(t *testing.T) { suspects(t, reload) })
	}
}

func suspects(t *testing.T, reload bool) {
	t.Helper()
	n := newNode(t, nil)
	busy := filepath.Join(n.dir, "busy")
	if err := os.WriteFile(busy, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	list := []Resource{faultyResource("a", "IsAlive", "wait", "While", busy), faultyResource("b", "IsAlive", "wait", "While", busy)}
	host := 0
	for i := range list {
		list[i].IsAlive = 20 * time.Millisecond
		host = n.run(Online, list[i], Onlined).Host
	}
	until(t, "both are being polled", func() (string, bool) {
		calls, err := os.ReadFile(guard.CallsFile(n.dir, guard.Shared))
		return fmt.Sprint(err), bytes.Contains(calls, []byte("a")) && bytes.Contains(calls, []byte("b"))
	})
	if err := errors.Join(unix.Kill(host, unix.SIGKILL), os.Remove(busy)); err != nil {
		t.Fatal(err)
	}
	for _, r := range list {
		n.wait("the failure", func(e Event) bool { return e.Kind == Failed && e.Resource == r.ID })
	}
	for _, together := range []bool{false, true} {
		if a, b := n.run(Online, list[0], Onlined).Host, n.run(Online, list[1], Onlined).Host; (a == b) != together {
			t.Errorf("the resources are in hosts %d and %d, want the same: %v", a, b, together)
		}
		if reload {
			if err := n.Detach(t.Context()); err != nil {
				t.Fatal(err)
			}
			n.again()
		}
		for _, r := range list {
			n.run(Offline, r, Stopped)
		}
	}
}

// A slow Terminate reports progress under its own number, so that the node is not fenced. This also
// holds while it waits for a stop that a failure started.
func TestTerminateProgress(t *testing.T) {
	for _, fails := range []bool{false, true} {
		t.Run(fmt.Sprintf("after a failure %v", fails), func(t *testing.T) {
			n := newNode(t, nil)
			r := n.script(`online) ;; isalive) ! test -e bad && ! test -e enough;;
terminate) while ! test -e enough; do echo progress: it goes on; sleep 0.05; done;;`)
			r.IsAlive = 20 * time.Millisecond
			n.run(Online, r, Onlined)
			if fails {
				if err := os.WriteFile(filepath.Join(n.dir, "bad"), nil, 0o600); err != nil {
					t.Fatal(err)
				}
				n.wait("the failure", func(e Event) bool { return e.Kind == Failing })
			}
			number := n.do(Terminate, r)
			n.wait("progress", func(e Event) bool { return e.Kind == Progress && e.Number == number })
			if err := os.WriteFile(filepath.Join(n.dir, "enough"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			n.wait("end", func(e Event) bool { return e.Kind == Stopped && e.Number == number })
		})
	}
}

// Progress carries the number of the running command, not that of a queued one.
func TestProgressNumber(t *testing.T) {
	n := newNode(t, nil)
	r := faultyResource("s", "Online", "slow", "Offline", "slow")
	for _, k := range []Kind{Online, Offline} {
		number := n.do(k, r)
		n.wait("progress", func(e Event) bool { return e.Kind == Progress && e.Number == number })
		configure := n.do(Configure, r)
		n.wait("the end", func(e Event) bool { return e.Kind.ends() && e.Number == number })
		for _, e := range n.seen {
			if e.Kind == Progress && e.Number == configure {
				t.Errorf("progress of command %d was told as that of %d", number, configure)
			}
		}
		n.seen = nil
	}
}

// Terminate does not wait for a reload or a probe, but neither of them has any effect after its
// proof.
func TestTerminateDoesNotWait(t *testing.T) {
	n := newNode(t, nil)
	r := faultyResource("w")
	n.run(Online, r, Onlined)
	r.Properties = Properties{"Reload": "wait"}
	configure := n.do(Configure, r)
	n.wait("the reload", func(e Event) bool { return e.Kind == Published && e.Published["Told"] == "Reload" })
	n.run(Terminate, r, Stopped)
	n.wait("the end of Configure", func(e Event) bool { return e.Kind == Configured && e.Number == configure && e.Reason != "" })
	n.run(Online, r, Onlined) // runs after the reload
	if p := n.inScope("w"); len(p) > 0 {
		t.Errorf("started after the proof that nothing runs: %v", p)
	}

	once := filepath.Join(n.dir, "once")
	r = faultyResource("c", "Active", "wait", "Once", once)
	n.run(Online, r, Onlined)
	check := n.do(Check, r)
	until(t, "it is being probed", func() (string, bool) { _, err := os.Stat(once); return "", err == nil })
	n.run(Terminate, r, Stopped)
	n.wait("the end of Check", func(e Event) bool { return e.Kind == Active && e.Number == check && e.Reason != "" })
}
