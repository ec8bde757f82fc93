//go:build system || long

package resmon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
	"clusd/resmon/link"
)

// detain keeps a killed process from exiting until release is called, as an unresponsive device
// would. Unless the process has work to do, it stays stopped at its first signal. If the kill came
// between that stop and the order to continue, the order would let it exit.
func detain(t *testing.T, pid int, works bool) (release func()) {
	t.Helper()
	begun, over, released := make(chan error), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(released)
		runtime.LockOSThread() // only the tracing thread may make ptrace calls
		defer runtime.UnlockOSThread()
		_, _, e := unix.RawSyscall6(unix.SYS_PTRACE, unix.PTRACE_SEIZE, uintptr(pid), 0, unix.PTRACE_O_TRACEEXIT, 0, 0)
		if e != 0 {
			begun <- fmt.Errorf("trace process %d: %w", pid, e)
			return
		}
		begun <- nil
		for s := unix.WaitStatus(0); s.TrapCause() != unix.PTRACE_EVENT_EXIT; {
			_, err := unix.Wait4(pid, &s, unix.WALL, nil)
			if err == nil && works && s.TrapCause() != unix.PTRACE_EVENT_EXIT {
				err = unix.PtraceCont(pid, int(s.StopSignal()))
			}
			if err != nil && !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.ESRCH) { // killed meanwhile
				t.Errorf("trace process %d: %v", pid, err)
				return
			}
		}
		<-over
		if err := unix.PtraceDetach(pid); err != nil {
			t.Errorf("release process %d: %v", pid, err)
		}
	}()
	if err := <-begun; err != nil {
		t.Fatal(err)
	}
	return func() { close(over); <-released }
}

// A resource whose Terminate is too slow still stops within the lease.
func TestEndWithinLease(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name            string
		stops, detained bool
	}{
		{name: "clusd stops", stops: true},
		{name: "the host waits for a device and does not end when it is killed", detained: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := shortDir(t)
			m, err := Start(t.Context(), Options{Dir: dir, StopBudget: 4 * time.Second, Types: testTypes()})
			if err != nil {
				t.Fatal(err)
			}
			m.Lease(1, 1<<62)
			n := &node{Monitor: m, t: t, dir: dir}
			r := faultyResource("slow", "Terminate", "wait", "Once", filepath.Join(dir, "once")) // it works in a fresh host
			r.Properties["Process"] = uint32(1)
			n.run(Online, r, Onlined)
			release := func() {}
			if c.detained {
				release = detain(t, hostsOf(m.Status().Guardian)[0], true)
			}
			end := guard.Now() + int64(10*time.Second)
			m.Lease(2, end)
			stopped := make(chan error, 1)
			if c.stops {
				go func() { stopped <- m.Stop(t.Context()) }()
			}
			until(t, "its programs have ended", func() (string, bool) { return "", len(n.inScope("slow")) == 0 })
			if late := time.Duration(guard.Now() - end); late > 0 {
				t.Errorf("ran on for %v after the lease", late)
			}
			if c.detained {
				n.wait("the last try", func(e Event) bool { return e.Kind == Halted && e.Reason == "the run lease ends" })
				m.mu.Lock()
				s := m.slots["slow"]
				m.mu.Unlock()
				if !s.mayRun() {
					t.Error("called stopped by a fresh host, while the one that hangs may still do something")
				}
			}
			release()
			if !c.stops {
				stopped <- m.Stop(t.Context())
			}
			if err := <-stopped; err != nil {
				t.Error(err)
			}
			if left, err := filepath.Glob(filepath.Join(dir, "calls-stop-*")); err != nil || len(left) > 0 {
				t.Errorf("fresh hosts have left %q, %v", left, err)
			}
			nothingLeft(t, dir)
		})
	}
}

// After clusd's death, a slow stop may use the rest of a long lease.
func TestSlowStop(t *testing.T) {
	t.Setenv(leaseEnv, "1h")
	dir := shortDir(t)
	p, note := newProc(t, dir, nil), filepath.Join(dir, "note")
	p.online(faultyResource("slow", "Terminate", "note", "Note", note))
	p.signal(unix.SIGKILL)
	until(t, "Terminate runs", func() (string, bool) {
		b, _ := os.ReadFile(note)
		left, err := time.ParseDuration(string(b))
		return string(b), err == nil && left > time.Hour-patience
	})
}

// A clusd that is shutting down renews its lease and waits for a stop that takes longer than one
// lease.
func TestStopWaits(t *testing.T) {
	t.Setenv(leaseEnv, "3s")
	dir := shortDir(t)
	p := newProc(t, dir, nil)
	p.online(faultyResource("busy", "Terminate", "busy", "Note", filepath.Join(dir, "note")))
	p.send(toClusd{Stop: true})
	for done := false; !done; {
		m := p.receive("the end")
		if done = m.Done; m.Error != "" {
			t.Fatal(m.Error)
		}
	}
}

// A resource that cannot be stopped during shutdown fences the node when the lease ends.
func TestStopFences(t *testing.T) {
	t.Parallel()
	p := newProc(t, shortDir(t), func(o *Options) { o.SelfFence = FenceReboot })
	p.online(faultyResource("stubborn", "Terminate", "error"))
	p.send(toClusd{Stop: true})
	until(t, "the machine is reset", func() (string, bool) {
		_, err := os.Stat(filepath.Join(p.dir, "reboot"))
		return "", err == nil
	})
	until(t, "the guardian has ended", func() (string, bool) { return "", zombie(p.status.Guardian) })
	if err := os.Remove(filepath.Join(p.dir, guard.JournalOf, "stubborn")); err != nil {
		t.Error(err)
	}
}

// A lost guardian's leftover that the next guardian cannot stop fences the node at the end of the
// lease, even before that guardian has answered the hello.
func TestLostGuardianFences(t *testing.T) {
	for _, barred := range []bool{false, true} {
		t.Run(fmt.Sprintf("barred %t", barred), func(t *testing.T) {
			dir := t.TempDir()
			reset, hangs := filepath.Join(dir, "reboot"), filepath.Join(dir, "hangs")
			t.Setenv("TEST_REBOOT_FILE", reset)
			if err := os.WriteFile(hangs, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			n := newNode(t, func(o *Options) { o.SelfFence = FenceReboot })
			n.run(Online, faultyResource("stubborn", "Terminate", "error", "While", hangs), Onlined)
			if !barred {
				n.Lease(2, guard.Now()+int64(3*time.Second))
			}
			lost := n.Status().Guardian
			if err := unix.Kill(lost, unix.SIGKILL); err != nil {
				t.Fatal(err)
			}
			n.wait("the guardian's loss", func(e Event) bool { return e.Kind == Guardian })
			if barred {
				n.Lease(1, 0)
			}
			until(t, "the machine is reset", func() (string, bool) {
				_, err := os.Stat(reset)
				return "", err == nil
			})
			if g := n.Status().Guardian; g != 0 {
				t.Errorf("by guardian %d, which had had 10 s before", g)
			}
			if err := os.Remove(hangs); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Programs that survive being killed do not keep a new guardian from taking over. They count as
// running until they exit, in whichever cgroup.
func TestHungWhenGuardianIsLost(t *testing.T) {
	left := strays(t)
	n := newNode(t, nil)
	moved := app("moved", "su", "sleep")
	moved.IsAlive = time.Hour
	n.run(Online, moved, Onlined)
	until(t, "it has left its group", func() (string, bool) { return left(), started(left()) })
	n.run(Online, app("hung", "sleep"), Onlined)
	probe := exec.Command("sleep", "1000") // a probe of a resource that is not in the journal
	if err := probe.Start(); err != nil {
		t.Fatal(err)
	}
	group := filepath.Join(n.root(), "probed")
	if err := errors.Join(os.Mkdir(group, 0o755), os.WriteFile(filepath.Join(group, "cgroup.procs"), fmt.Append(nil, probe.Process.Pid), 0)); err != nil {
		t.Fatal(err)
	}
	var release []func()
	for _, pid := range append(n.inScope("hung"), withMark(t, left()), probe.Process.Pid) {
		release = append(release, detain(t, pid, false))
	}
	if err := unix.Kill(n.Status().Guardian, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	n.wait("the guardian's loss", func(e Event) bool { return e.Kind == Guardian })
	n.wait("the next one", func(e Event) bool { return e.Kind == Halted && e.Reason == "the guardian has died" })
	n.run(Online, app("other", "sleep"), Onlined)
	n.mu.Lock()
	for _, id := range []string{"hung", "moved"} {
		if !n.slots[id].dirty {
			t.Errorf("%s is called stopped while it may still do something", id)
		}
	}
	n.mu.Unlock()
	for _, end := range release {
		end()
	}
	_ = probe.Wait()
	for _, id := range []string{"hung", "moved"} {
		if e := n.wait("its end", func(e Event) bool { return e.Kind == Failed && e.Resource == id }); !e.Proved {
			t.Errorf("%s is not stopped when it has ended: %s", id, e.Reason)
		}
	}
}

// A process that a script started outside its cgroup, as su does, has exited before the resource
// counts as stopped.
func TestHelperOfLostGuardian(t *testing.T) {
	left := strays(t)
	n := newNode(t, nil)
	r := n.script(`online) touch on; sleep 1000 >/dev/null 2>&1 & echo $! >` + os.Getenv(strayEnv) + `;;
isalive) test -e on;;
terminate) rm -f on;;`)
	n.run(Online, r, Onlined)
	if left() == "" {
		t.Fatal("it has not left its group")
	}
	if err := unix.Kill(n.Status().Guardian, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if e := n.wait("its end", func(e Event) bool { return e.Kind == Failed && e.Resource == r.ID }); !e.Proved || left() != "" {
		t.Errorf("%+v, and %q still runs", e, left())
	}
}

// Both a new guardian and one that is being detached are told that the lease has ended. Before the
// first lease, neither is sent one.
func TestToldThatItIsOver(t *testing.T) {
	for incarnation, want := range []int{0, 1} {
		a, b := net.Pipe()
		ours, theirs := link.New(a), link.New(b)
		defer theirs.Close()
		told := 0
		go func() {
			_ = theirs.Serve(func(msg link.Message) {
				if msg.Op == guard.OpLease {
					told++
				}
				theirs.Reply(msg, nil, nil)
			})
		}()
		go func() { _ = ours.Serve(func(link.Message) {}) }()
		m := &Monitor{events: newEvents(), leases: make(chan guard.Lease, 1), changed: make(chan struct{}), lease: guard.Lease{Incarnation: uint64(incarnation)}}
		m.ctx, m.end = context.WithCancel(t.Context())
		m.setGuardian(&guardian{link: ours})
		if len(m.leases) != want {
			t.Errorf("incarnation %d: %d leases are on their way", incarnation, len(m.leases))
		}
		if err := m.Detach(t.Context()); err != nil || told != want {
			t.Errorf("incarnation %d: told %d leases at the end, %v", incarnation, told, err)
		}
	}
}

// The guardian, which may predate the options, determines whether the node is Unfenced.
func TestUnfenced(t *testing.T) {
	for _, c := range []struct {
		welcome guard.Welcome
		want    bool
	}{
		{guard.Welcome{}, true},
		{guard.Welcome{SelfFence: "reboot"}, false},
		{guard.Welcome{Watchdog: true}, true}, // a plain file
		{guard.Welcome{Watchdog: true, Seconds: 3}, false},
		{guard.Welcome{Watchdog: true, Seconds: 30}, true},
	} {
		m := &Monitor{o: Options{SelfFence: FenceReboot}, guardian: &guardian{welcome: c.welcome}}
		if got := m.Status().Unfenced; got != c.want {
			t.Errorf("%+v: unfenced: %t", c.welcome, got)
		}
	}
}

// Each lease has the newest stop budget.
func TestStopBudget(t *testing.T) {
	m := &Monitor{leases: make(chan guard.Lease, 1)}
	for i, c := range []struct{ told, want time.Duration }{{time.Second, time.Second}, {0, time.Second}, {time.Minute, time.Minute}} {
		m.StopBudget(c.told)
		m.Lease(1, int64(i+1))
		if l := <-m.leases; l.StopBudget != int64(c.want) {
			t.Errorf("told %v: got %+v", c.told, l)
		}
	}
}

// A new guardian receives lease renewals while it is stopping leftovers.
func TestLeaseWhileGreeting(t *testing.T) {
	a, b := net.Pipe()
	ours, theirs := link.New(a), link.New(b)
	defer ours.Close()
	defer theirs.Close()
	ctx, cancel := context.WithCancel(t.Context())
	m := &Monitor{ctx: ctx, leases: make(chan guard.Lease, 1), greeting: &guardian{link: ours}}
	m.wg.Go(m.sendLeases)
	defer m.wg.Wait()
	defer cancel()
	told := make(chan guard.Lease, 1)
	go func() {
		_ = theirs.Serve(func(msg link.Message) {
			var l guard.Lease
			if msg.Op == guard.OpLease && msg.Decode(&l) == nil {
				told <- l
			}
		})
	}()
	want := guard.Lease{Incarnation: 1, Until: 2}
	m.leases <- want
	if got := <-told; got != want {
		t.Errorf("told %+v, want %+v", got, want)
	}
}

// A changed stop budget is sent at once. The next lease may end before the current one, and so
// never be sent.
func TestStopBudgetToldAtOnce(t *testing.T) {
	m := &Monitor{leases: make(chan guard.Lease, 1)}
	m.StopBudget(time.Minute)
	if len(m.leases) > 0 {
		t.Errorf("told without a lease: %+v", <-m.leases)
	}
	m.Lease(1, 2)
	<-m.leases
	for _, want := range []int{1, 0} { // the second call changes nothing
		if m.StopBudget(time.Second); len(m.leases) != want {
			t.Fatalf("%d leases are told, want %d", len(m.leases), want)
		}
		if want > 0 {
			if l := <-m.leases; l != (guard.Lease{Incarnation: 1, Until: 2, StopBudget: int64(time.Second)}) {
				t.Errorf("got %+v", l)
			}
		}
	}
}
