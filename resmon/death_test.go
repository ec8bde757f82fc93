//go:build system || long

package resmon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/sigstop"
	"clusd/resmon/guard"
)

// contextOf returns a context for cleanups, which run after the test's own context has ended.
func contextOf(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// If clusd is stopped for longer than its lease, all resources stop before the lease ends. The stop
// budget is 1 s, to allow for a busy machine.
func TestClusdStopped(t *testing.T) {
	const lease = 3 * time.Second
	t.Setenv(leaseEnv, lease.String())
	p := newProc(t, shortDir(t), func(o *Options) { o.StopBudget = time.Second })
	cgroup := p.apps()
	// The last lease began no later than now, so it ends within 3 s.
	p.hang(p.cmd.Process.Pid)
	stopped := guard.Now()
	end := p.emptied(cgroup)
	margin := time.Duration(stopped + int64(lease) - end)
	t.Logf("ended %v after SIGSTOP, at least %v before the end of the lease", time.Duration(end-stopped), margin+0)
	if margin < 0 {
		t.Errorf("ran on for %v after the lease", -margin)
	}
	p.signal(unix.SIGCONT)
	for range 4 {
		e := p.event("failures", func(e Event) bool { return e.Kind == Failed })
		if !e.Proved {
			t.Errorf("%s is not proved stopped: %s", e.Resource, e.Reason)
		}
	}
	// A new incarnation can start resources again.
	p.send(toClusd{Lease: true})
	until(t, "online again", func() (string, bool) {
		p.number++
		n := p.number
		p.send(toClusd{Do: &Command{Number: n, Kind: Online, Resource: app("plain", "sleep")}})
		e := p.event("online", func(e Event) bool { return e.Kind.ends() && e.Number == n })
		return e.Reason, e.Kind == Onlined
	})
}

func TestClusdKilled(t *testing.T) {
	p := newProc(t, shortDir(t), nil)
	cgroup := p.apps()
	killed := guard.Now()
	p.signal(unix.SIGKILL)
	p.wait()
	t.Logf("ended %v after SIGKILL", time.Duration(p.emptied(cgroup)-killed))
	p.report("server-dead")
	p.report("stopped")
}

func TestGuardianKilled(t *testing.T) {
	p := newProc(t, shortDir(t), nil)
	cgroup := p.apps()
	killed := guard.Now()
	if err := unix.Kill(p.status.Guardian, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	t.Logf("ended %v after SIGKILL", time.Duration(p.emptied(cgroup)-killed))
	if e := p.event("the first news", func(e Event) bool { return e.Kind == Halting || e.Kind == Failing }); e.Kind != Halting {
		t.Errorf("%s counts as failed by itself: %s", e.Resource, e.Reason)
	}
	for range 4 {
		e := p.event("failures", func(e Event) bool { return e.Kind == Failed })
		if !e.Proved {
			t.Errorf("%s is not proved stopped: %s", e.Resource, e.Reason)
		}
	}
	p.event("the guardian's loss", func(e Event) bool { return e.Kind == Guardian })
	p.apps()
	p.send(toClusd{Stop: true})
	for m := range p.out {
		if m.Done && m.Error != "" {
			t.Errorf("stop: %s", m.Error)
		}
	}
}

// A hung guardian guarantees nothing, so clusd kills it.
func TestGuardianStopped(t *testing.T) {
	p := newProc(t, shortDir(t), nil)
	cgroup := p.apps()
	stopped := guard.Now()
	if err := unix.Kill(p.status.Guardian, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	t.Logf("ended %v after SIGSTOP of the guardian", time.Duration(p.emptied(cgroup)-stopped))
	p.event("the guardian's loss", func(e Event) bool { return e.Kind == Guardian })
	p.apps()
}

// If clusd and the guardian both die, the hosts stop their resources.
func TestBothKilled(t *testing.T) {
	p := newProc(t, shortDir(t), nil)
	cgroup := p.apps()
	p.hang(p.cmd.Process.Pid) // so that it does not replace the guardian meanwhile
	killed := guard.Now()
	if err := unix.Kill(p.status.Guardian, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	p.signal(unix.SIGKILL)
	p.wait()
	t.Logf("ended %v after SIGKILL of both", time.Duration(p.emptied(cgroup)-killed))
}

// If clusd, the guardian and the hosts are killed at once, the kernel kills only the programs that
// the hosts started directly. The next start kills the daemons and reports them.
func TestAllKilled(t *testing.T) {
	p := newProc(t, shortDir(t), nil)
	cgroup := p.apps()
	var running []string
	p.killAll(func() bool { running = pidsBelow(cgroup); return settled(running) }, func() { p.apps() })
	left := pidsBelow(cgroup)
	until(t, "what the hosts have started has died with them", func() (string, bool) {
		left = pidsBelow(cgroup)
		return fmt.Sprint(left), len(left) <= 2
	})
	for _, pid := range left {
		if !slices.Contains(running, pid) {
			t.Errorf("process %s was started by nobody", pid)
		}
	}
	for _, id := range []string{"daemon", "stubborn"} {
		if b, _ := os.ReadFile(filepath.Join(cgroup, id, "cgroup.procs")); len(strings.Fields(string(b))) != 1 {
			t.Errorf("%s: processes %q run, want its daemon: has anything acted after all?", id, b)
		}
	}
	m, err := Start(t.Context(), Options{Dir: p.dir})
	if err != nil {
		t.Fatal(err)
	}
	if left := pidsBelow(cgroup); len(left) > 0 {
		t.Errorf("%v run after the next start", left)
	}
	n := &node{Monitor: m, t: t, dir: p.dir}
	for _, id := range []string{"daemon", "stubborn"} { // the others had ended
		if e := n.wait("what was found", func(e Event) bool { return e.Kind == FoundLeft && e.Resource == id }); !e.Proved {
			t.Errorf("%+v", e)
		}
	}
	if left := m.Status().Leftovers; len(left) > 0 {
		t.Errorf("not proved stopped: %v", left)
	}
	n.Lease(1, 1<<62)
	n.run(Online, app("daemon", "fork"), Onlined)
	if err := m.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}

// After a reload, the new clusd process has the same guardian, hosts and programs. It is told of
// their failures, and its death stops them.
func TestRestart(t *testing.T) {
	t.Setenv(leaseEnv, "1h")
	dir := shortDir(t)
	adopt := func(o *Options) { o.Adopt = true }
	old := newProc(t, dir, adopt)
	cgroup := old.apps()
	running, hosts := pidsBelow(cgroup), hostsOf(old.status.Guardian)
	old.send(toClusd{Detach: true})
	old.wait()

	p := newProc(t, dir, adopt)
	if p.status.Guardian != old.status.Guardian || len(p.status.Hosts) != 2 || !slices.Equal(hostsOf(p.status.Guardian), hosts) {
		t.Errorf("guardian and hosts were %d and %v, are %+v", old.status.Guardian, hosts, p.status)
	}
	p.number = old.number
	p.apps()
	if now := pidsBelow(cgroup); !slices.Equal(now, running) {
		t.Fatalf("programs were %v, are %v", running, now)
	}
	pid, err := strconv.Atoi(running[0])
	if err == nil {
		err = unix.Kill(pid, unix.SIGKILL)
	}
	if err != nil {
		t.Fatal(err)
	}
	if e := p.event("the failure", func(e Event) bool { return e.Kind == Failed }); !e.Proved {
		t.Errorf("%+v", e)
	}
	p.signal(unix.SIGKILL)
	p.wait()
	p.emptied(cgroup)
	p.report("stopped")
}

// A failed resource that was being stopped during a reload counts as failed for the new clusd too,
// whether its host is alive or has been replaced.
func TestRestartWhileFailing(t *testing.T) {
	t.Run("the host lives", func(t *testing.T) {
		restartWhileFailing(t, func(n *node, r Resource, _ int) error {
			_, _, err := n.Control(t.Context(), ControlRequest{Resource: r, Code: 0x01000004})
			return err
		})
	})
	t.Run("the host is dead", func(t *testing.T) {
		restartWhileFailing(t, func(_ *node, _ Resource, host int) error { return unix.Kill(host, unix.SIGKILL) })
	})
}

// A host may die after the guardian has named it to the new clusd, and before it has listed its
// resources. They then count as failed, and clusd goes on.
func TestHostDiesDuringAdoption(t *testing.T) {
	n := &node{t: t, dir: shortDir(t)}
	n.again()
	host := n.run(Online, app("a", "sleep"), Onlined).Host
	online := n.number
	if err := errors.Join(n.Detach(t.Context()), sigstop.Send(host)); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(time.Second, func() { _ = unix.Kill(host, unix.SIGKILL) }) // the adoption waits for this
	n.again()
	if e := n.wait("the failure", func(e Event) bool { return e.Kind == Failed }); !e.Proved || e.Number != online {
		t.Errorf("got %+v, want the failure of Online %d, proved stopped", e, online)
	}
	if err := n.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLeft(t, n.dir)
}

// again starts a monitor that adopts the previous one's resources.
func (n *node) again(hostArgs ...string) {
	n.t.Helper()
	var err error
	if n.Monitor, err = Start(n.t.Context(), Options{Dir: n.dir, Adopt: true, Types: testTypes(), HostArgs: hostArgs}); err != nil {
		n.t.Fatal(err)
	}
	n.Lease(1, 1<<62)
	n.seen = nil
}

// After a reload with other type directories, types are looked up there. A running resource stays
// in its host until it next comes online.
func TestOtherFolders(t *testing.T) {
	n := &node{t: t, dir: shortDir(t)}
	n.again("--types=one")
	closed := filepath.Join(n.dir, "closed")
	old := faultyResource("old", "Close", "note", "Note", closed, "Terminate", "error") // must never be called
	n.run(Online, old, Onlined)
	first := n.run(Online, app("a", "sleep"), Onlined).Host
	if err := n.Detach(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.again("--types=two")
	if now := n.run(Online, app("a", "sleep"), Onlined).Host; now != first {
		t.Errorf("the host of what runs was %d, is %d", first, now)
	}
	second := n.run(Online, app("b", "sleep"), Onlined).Host
	if args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", second)); err != nil || !strings.Contains(string(args), "--types=two") {
		t.Errorf("the host of what came online since is %q, %v", args, err)
	}
	n.run(Offline, old, Stopped)
	if now := n.run(Online, old, Onlined).Host; now != second {
		t.Errorf("the host of what came online again is %d, not %d", now, second)
	}
	if _, err := os.Stat(closed); err != nil {
		t.Errorf("it is still open in the host before: %v", err)
	}
	n.run(Offline, old, Stopped)
	if err := n.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLeft(t, n.dir)
}

// The next clusd finds an online resource running even if a probe would not: a Network Name, or a
// resource stopped during maintenance. A resource that no longer sets SeparateMonitor returns to
// the shared host.
func TestFoundByTheNext(t *testing.T) {
	n := &node{t: t, dir: shortDir(t)}
	n.again()
	name := Resource{ID: "name", Type: "Network Name", Properties: Properties{"Name": "FILES"}}
	repaired := app("repaired", "sleep")
	repaired.Maintenance, repaired.SeparateMonitor = true, true
	list := []Resource{name, repaired}
	for _, r := range list {
		n.run(Online, r, Onlined)
	}
	if err := n.Detach(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, pid := range n.inScope(repaired.ID) {
		if err := unix.Kill(pid, unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "its program has ended", func() (string, bool) { return "", len(n.inScope(repaired.ID)) == 0 })
	n.again()
	for _, r := range list {
		n.run(Check, r, Active)
	}
	repaired.SeparateMonitor = false
	for _, r := range list {
		n.run(Offline, r, Stopped)
	}
	if a, b := n.run(Online, name, Onlined).Host, n.run(Online, repaired, Onlined).Host; a != b {
		t.Errorf("in hosts %d and %d, want the shared one", a, b)
	}
	if err := n.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLeft(t, n.dir)
}

// Without cgroups, the process tag is kept for as long as tagged processes can exist.
func TestOldRoot(t *testing.T) {
	dir := t.TempDir()
	root := filepath.Join(dir, guard.RootOf)
	for _, c := range []struct {
		name, boot string // a directory of another boot, if any
		kept       bool
	}{{"of an older clusd", "", true}, {"of this boot", "", true}, {"of another boot", "another", false}} {
		err := os.WriteFile(root, nil, 0o600)
		if c.boot != "" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, "boot")), os.MkdirAll(filepath.Join(dir, "boot", c.boot), 0o700))
		}
		if err = errors.Join(err, dropOldJournal(dir)); err != nil {
			t.Fatal(err)
		}
		if _, err = os.Stat(root); (err == nil) != c.kept {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// The next clusd delivers the status that a resource reported during a reload.
func TestSaidMeanwhile(t *testing.T) {
	n := &node{t: t, dir: shortDir(t)}
	n.again()
	speak, spoken := filepath.Join(n.dir, "speak"), filepath.Join(n.dir, "spoken")
	r := faultyResource("r", "LooksAlive", "say", "While", speak, "Note", spoken)
	r.LooksAlive = 20 * time.Millisecond
	n.run(Online, r, Onlined)
	if err := errors.Join(n.Detach(t.Context()), os.WriteFile(speak, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	until(t, "it has spoken", func() (string, bool) { _, err := os.Stat(spoken); return "", err == nil })
	online := n.number
	n.again()
	n.do(Check, r)
	e := n.wait("what it said", func(e Event) bool { return e.Kind == StatusText || e.Kind.ends() })
	if e.Kind != StatusText || e.Number != online || e.Text != "said alone" || e.StatusInformation != 6 {
		t.Errorf("got %+v", e)
	}
	if err := n.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLeft(t, n.dir)
}

func restartWhileFailing(t *testing.T, fail func(n *node, r Resource, host int) error) {
	t.Helper()
	n := &node{t: t, dir: shortDir(t)}
	n.again()
	stopping := filepath.Join(n.dir, "stopping")
	r := faultyResource("r", "Terminate", "wait", "Once", stopping)
	r.Properties["Process"] = uint32(1)
	host := n.run(Online, r, Onlined).Host
	online := n.number
	if err := fail(n, r, host); err != nil {
		t.Fatal(err)
	}
	until(t, "it is being stopped", func() (string, bool) { _, err := os.Stat(stopping); return "", err == nil })
	if err := n.Detach(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.again()
	n.do(Check, r) // runs after failures are handled
	e := n.wait("the failure", func(e Event) bool { return e.Kind == Failed || e.Kind.ends() })
	if e.Kind != Failed || !e.Proved || e.Number != online {
		t.Errorf("got %+v, want the failure of Online %d, proved stopped", e, online)
	}
	if err := n.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLeft(t, n.dir)
}

// If clusd and the guardian are both stopped and resumed after the lease, resources run until the
// guardian is scheduled. The test logs how long that takes.
func TestBothStoppedAndWoken(t *testing.T) {
	p := newProc(t, shortDir(t), nil)
	cgroup := p.apps()
	both := p.pause(func() []int { return []int{p.cmd.Process.Pid, p.status.Guardian} },
		func() bool { return settled(pidsBelow(cgroup)) }, func() { cgroup = p.apps() })
	stopped := guard.Now()
	until(t, "the lease is over", func() (string, bool) { return "", guard.Now() > stopped+int64(2*testLease) })
	if got := len(pidsBelow(cgroup)); got != 6 {
		t.Fatalf("%d programs run, want 6: who has ended them?", got)
	}
	woken := guard.Now()
	for _, pid := range both {
		if err := unix.Kill(pid, unix.SIGCONT); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("ended %v after they were woken", time.Duration(p.emptied(cgroup)-woken))
	// Wait for clusd to recover, so that the test does not end while it is replacing the guardian.
	p.apps()
}

func TestHostKilled(t *testing.T) {
	t.Parallel()
	n := newNode(t, func(o *Options) { o.HostSilence = 5 * time.Second })
	a, b, c := app("a1", "fork"), app("b1", "sleep"), app("c1", "fork")
	c.SeparateMonitor = true
	host := n.run(Online, a, Onlined).Host
	n.run(Online, b, Onlined)
	other := n.run(Online, c, Onlined).Host
	if host == other {
		t.Fatal("SeparateMonitor shares a host")
	}
	for _, sig := range []unix.Signal{unix.SIGKILL, unix.SIGSEGV, unix.SIGSTOP} {
		if err := unix.Kill(host, sig); err != nil {
			t.Fatal(err)
		}
		n.wait("the host's loss", func(e Event) bool { return e.Kind == HostLost && e.Host == host })
		for _, id := range []string{"a1", "b1"} {
			e := n.wait("failure", func(e Event) bool { return e.Kind == Failed && e.Resource == id })
			if !e.Proved || len(n.inScope(id)) > 0 {
				t.Errorf("%+v, %v run", e, n.inScope(id))
			}
		}
		host = n.run(Online, a, Onlined).Host
		if again := n.run(Online, b, Onlined).Host; again != host {
			t.Errorf("an innocent resource was moved to the host %d from %d", again, host)
		}
		if len(n.inScope("c1")) == 0 {
			t.Error("the resource in another host has stopped")
		}
	}
}

// A resource that cannot be stopped in time fences the node: the guardian stops feeding the
// watchdog, and resets the machine if so configured.
func TestFence(t *testing.T) {
	dir := shortDir(t)
	device := filepath.Join(dir, "watchdog")
	if err := os.WriteFile(device, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p := newProc(t, dir, func(o *Options) { o.Watchdog, o.SelfFence = device, FenceReboot })
	if p.status.Unfenced {
		t.Error("shown as unfenced")
	}
	stubborn := faultyResource("stubborn", "Terminate", "error")
	p.online(stubborn)
	size := func() int64 {
		s, err := os.Stat(device)
		if err != nil {
			t.Fatal(err)
		}
		return s.Size()
	}
	before := size()
	until(t, "the watchdog is petted", func() (string, bool) { return "", size() > before+2 })
	p.signal(unix.SIGSTOP)
	until(t, "the machine is reset", func() (string, bool) {
		_, err := os.Stat(filepath.Join(dir, "reboot"))
		return "", err == nil
	})
	last := size()
	time.Sleep(4 * 250 * time.Millisecond) // long enough for three watchdog writes
	if size() != last {
		t.Error("the watchdog was petted after the node was fenced")
	}
	p.signal(unix.SIGKILL)
	_ = unix.Kill(p.status.Guardian, unix.SIGKILL) // it waits for the reset
	_ = os.Remove(filepath.Join(dir, guard.JournalOf, "stubborn"))
}

func TestWatchdogDisarmed(t *testing.T) {
	dir := shortDir(t)
	device := filepath.Join(dir, "watchdog")
	if err := os.WriteFile(device, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := Start(t.Context(), Options{Dir: dir, Watchdog: device})
	if err != nil {
		t.Fatal(err)
	}
	if err = m.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(device)
	if err != nil || len(b) == 0 || b[len(b)-1] != 'V' {
		t.Errorf("the device got %q (%v), want a V at its end", b, err)
	}
}

// A node with a missing watchdog still runs, and logs the problem. After a power cut, every node
// might lack one.
func TestWatchdogMissing(t *testing.T) {
	dir := shortDir(t)
	device := filepath.Join(dir, "watchdog")
	said := make(chan string, 100)
	m, err := Start(t.Context(), Options{Dir: dir, Watchdog: device, Log: func(_, _ string, fields map[string]string) { said <- fields["error"] }})
	if err != nil {
		t.Fatal(err)
	}
	if !m.Status().Unfenced {
		t.Error("is not shown as unfenced")
	}
	if err = m.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	close(said)
	for text := range said {
		if strings.Contains(text, device) {
			return
		}
	}
	t.Error("nobody is told")
}

// A directory that only the guardian uses is removed when it exits, however clusd ended.
func TestSpareDirectory(t *testing.T) {
	for name, end := range map[string]func(*proc){
		"stopped": func(p *proc) { p.send(toClusd{Stop: true}) },
		"killed":  func(p *proc) { p.signal(unix.SIGKILL) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(shortDir(t), "spare")
			p := newProc(t, dir, func(o *Options) { o.Spare, o.Peers = true, "" })
			p.online(app("one", "sleep"))
			end(p)
			until(t, "the directory is removed", func() (string, bool) {
				_, err := os.Stat(dir)
				return "", os.IsNotExist(err)
			})
		})
	}
}

// If one host failed to stop a resource and another succeeded, the resource is closed in the first.
// Otherwise the next clusd would see it as failed.
func TestStoppedElsewhere(t *testing.T) {
	for _, then := range []Kind{Check, Online, Close} {
		n := &node{t: t, dir: shortDir(t)}
		n.again()
		refuse := filepath.Join(n.dir, "refuse")
		r := faultyResource("r", "Terminate", "error", "While", refuse)
		n.run(Online, r, Onlined)
		if err := os.WriteFile(refuse, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := n.Control(t.Context(), ControlRequest{Resource: r, Code: 0x01000004}); err != nil {
			t.Fatal(err)
		}
		// It fails in a dedicated host too.
		n.wait("the failure", func(e Event) bool { return e.Kind == Failed && !e.Proved })
		if err := os.Remove(refuse); err != nil {
			t.Fatal(err)
		}
		n.run(Terminate, r, Stopped)
		n.end(then, r)
		for range 4 { // the guardian lists its hosts in random order
			if err := n.Detach(t.Context()); err != nil {
				t.Fatal(err)
			}
			n.again()
			n.end(Check, r)
			for _, e := range n.seen {
				if e.Kind == Failing {
					t.Fatalf("after %d it is stopped for the old failure: %+v", then, e)
				}
			}
		}
		n.run(Offline, r, Stopped)
		if err := n.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
