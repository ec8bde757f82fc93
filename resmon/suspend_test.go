//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
)

// lapseBudget is the stop budget of these tests. It is long so that a busy machine meets it.
const lapseBudget = 4 * time.Second

// lapsingNode is a node whose lease the test can end.
type lapsingNode struct{ *node }

func newLapsingNode(t *testing.T, change func(*Options)) lapsingNode {
	t.Helper()
	n := newNode(t, func(o *Options) {
		if o.StopBudget = lapseBudget; change != nil {
			change(o)
		}
	})
	if !n.Status().Cgroups {
		t.Fatal("suspension needs a writable cgroup v2 hierarchy")
	}
	return lapsingNode{n}
}

// lapse shortens the lease of incarnation 2, so that the guardian acts within the stop budget. An
// incarnation's lease never shrinks, hence the change of incarnation.
func (n lapsingNode) lapse() { n.Lease(2, guard.Now()+int64(lapseBudget)) }

func (n lapsingNode) renew(incarnation uint64) { n.Lease(incarnation, guard.Now()+int64(time.Hour)) }

func (n lapsingNode) event(kind EventKind, id string) Event {
	n.t.Helper()
	return n.wait("an event", func(e Event) bool { return e.Kind == kind && e.Resource == id })
}

// shell returns a Generic Application of a group that runs a shell script in the node's directory.
func (n lapsingNode) shell(id, group, script string) Resource {
	n.t.Helper()
	path := filepath.Join(n.dir, id+".sh")
	if err := os.WriteFile(path, []byte(script), 0o600); err != nil {
		n.t.Fatal(err)
	}
	return Resource{
		ID: id, Name: id, Group: group, Type: "Generic Application",
		Properties: Properties{"CommandLine": "/bin/sh " + path, "CurrentDirectory": n.dir},
	}
}

// writer brings online an application that appends to a file of its name for as long as it runs.
func (n lapsingNode) writer(id, group string) {
	n.t.Helper()
	r := n.shell(id, group, "while :; do echo >>"+id+"; sleep 0.01; done")
	n.run(Online, r, Onlined)
	n.awaitWrite(id)
}

func (n lapsingNode) read(name string) string {
	b, _ := os.ReadFile(filepath.Join(n.dir, name))
	return string(b)
}

func (n lapsingNode) awaitWrite(name string) {
	n.t.Helper()
	before := n.read(name)
	until(n.t, name+" is written to", func() (string, bool) { return "", n.read(name) != before })
}

func (n lapsingNode) wantNoFailure(id string) {
	n.t.Helper()
	n.run(Check, app("barrier"), Stopped) // receives all earlier events
	if i := slices.IndexFunc(n.seen, func(e Event) bool { return e.Kind == Failing && e.Resource == id }); i >= 0 {
		n.t.Errorf("%s has failed: %s", id, n.seen[i].Reason)
	}
}

// A group is suspended as a whole or stopped as a whole, also when all groups share one host.
func TestSuspendAndResume(t *testing.T) {
	t.Parallel()
	reboot := filepath.Join(t.TempDir(), "reboot")
	n := newLapsingNode(t, func(o *Options) {
		o.SelfFence, o.Program = FenceReboot, []string{"/usr/bin/env", "TEST_REBOOT_FILE=" + reboot, self()}
	})
	n.writer("kept", "a")
	n.writer("mixed", "b")
	other := faultyResource("other")
	other.Group = "b"
	n.run(Online, other, Onlined)

	n.lapse()
	if e := n.event(Suspended, ""); !slices.Equal(e.Resources, []string{"kept"}) {
		t.Fatalf("suspended %v", e.Resources)
	}
	frozen := n.read("kept")
	n.wait("a halt that spares it", func(e Event) bool { return e.Kind == Halting && slices.Equal(e.Spared, []string{"kept"}) })
	for _, id := range []string{"mixed", "other"} {
		if e := n.event(Failed, id); !e.Proved {
			t.Errorf("%s is not proved stopped: %s", id, e.Reason)
		}
	}
	time.Sleep(lapseBudget + 200*time.Millisecond) // past the end of the lease
	if n.read("kept") != frozen || !slices.Equal(n.Status().Suspended, []string{"kept"}) {
		t.Errorf("it ran without a lease, or is not shown as suspended: %v", n.Status().Suspended)
	}
	if _, err := os.Stat(reboot); err == nil {
		t.Error("a suspended resource has fenced the node")
	}

	n.renew(2)
	n.event(Resumed, "")
	n.awaitWrite("kept")
	n.wantNoFailure("kept")
	n.writer("mixed", "b")
	if s := n.Status(); s.Suspensions != 1 || s.SuspendedTime < lapseBudget/2 || len(s.Suspended) > 0 {
		t.Errorf("status %+v", s)
	}
}

// A suspended resource that must not resume is killed without running again.
func TestSuspendedIsKilledFrozen(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit  time.Duration
		then   func(lapsingNode)
		reason string
	}{
		"declared down":   {0, func(n lapsingNode) { n.Lease(2, 0) }, "declared this node down"},
		"new incarnation": {0, func(n lapsingNode) { n.renew(3) }, "declared this node down"},
		"limit":           {time.Second, func(lapsingNode) {}, "suspension limit"},
		"guardian dies":   {0, func(n lapsingNode) { unix.Kill(n.Status().Guardian, unix.SIGKILL) }, "the guardian has died"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newLapsingNode(t, func(o *Options) { o.SuspendLimit = c.limit })
			n.writer("app", "a")
			n.lapse()
			n.event(Suspended, "")
			frozen := n.read("app")
			c.then(n)
			n.wait("the halt", func(e Event) bool { return e.Kind == Halting && strings.Contains(e.Reason, c.reason) })
			if e := n.event(Failed, "app"); !e.Proved {
				t.Errorf("%+v", e)
			}
			if n.read("app") != frozen || len(n.inScope("app")) > 0 {
				t.Error("it ran again")
			}
			n.renew(4)
			n.writer("app", "a")
		})
	}
}

// The node is declared down and joins again before all its groups are frozen.
func TestNewIncarnationWhileFreezing(t *testing.T) {
	t.Parallel()
	// Freezing may take half of the budget, and the test acts within that time.
	const budget = 4 * lapseBudget
	n := newLapsingNode(t, func(o *Options) { o.StopBudget = budget })
	n.writer("app", "a")
	slow := n.script(`online) sleep 600 >/dev/null 2>&1 & echo $! >pid;;
isalive) grep -q '^State:.[^Z]' /proc/$(cat pid)/status;;
terminate) ;;`)
	slow.Group = "b"
	slow.IsAlive, slow.LooksAlive = time.Hour, time.Hour
	slow.Properties["AllowSuspend"] = uint32(1)
	host := n.run(Online, slow, Onlined).Host
	signal := func(s unix.Signal) {
		t.Helper()
		if err := unix.Kill(host, s); err != nil {
			t.Fatal(err)
		}
	}
	signal(unix.SIGSTOP) // the guardian waits for the host to suspend the script
	n.Lease(2, guard.Now()+int64(budget))
	until(t, "the application is frozen", func() (string, bool) {
		events, _ := os.ReadFile(filepath.Join(n.root(), "app", "cgroup.events"))
		return string(events), strings.Contains(string(events), "frozen 1")
	})
	frozen := n.read("app")

	n.renew(3)
	n.mu.Lock()
	guardian, lease := n.guardian, n.lease
	n.mu.Unlock()
	if err := guardian.link.Call(t.Context(), guard.OpLease, lease, nil); err != nil { // renew does not wait
		t.Fatal(err)
	}
	signal(unix.SIGCONT)

	n.event(Suspended, "")
	e := n.wait("the end of the suspension", func(e Event) bool {
		return e.Kind == Resumed || e.Kind == Halting && strings.Contains(e.Reason, "declared this node down")
	})
	if e.Kind == Resumed {
		t.Fatalf("%v have resumed under the lease of a later incarnation", e.Resources)
	}
	if e = n.event(Failed, "app"); !e.Proved || n.read("app") != frozen {
		t.Errorf("it ran again, or is not proved stopped: %+v", e)
	}
}

func TestSuspensionOff(t *testing.T) {
	t.Parallel()
	n := newLapsingNode(t, func(o *Options) { o.SuspendLimit = -1 })
	n.writer("app", "a")
	n.lapse()
	if n.event(Failed, "app"); n.Status().Suspensions != 0 {
		t.Error("it was suspended")
	}
}

// A host that hangs could still start what the guardian has stopped, so it is not spared.
func TestHungHostIsNotSpared(t *testing.T) {
	t.Parallel()
	n := newLapsingNode(t, nil)
	n.writer("app", "a")
	hung := faultyResource("hung", "Terminate", "hang", "Once", filepath.Join(n.dir, "once"))
	hung.Group = "b"
	host := n.run(Online, hung, Onlined).Host
	n.lapse()
	for _, id := range []string{"app", "hung"} {
		if e := n.event(Failed, id); !e.Proved {
			t.Errorf("%s is not proved stopped: %s", id, e.Reason)
		}
	}
	if unix.Kill(host, 0) == nil {
		t.Error("the host lives")
	}
}

// A Terminate that fails but returns is repeated in a fresh host, and costs no suspended resource.
func TestSlowNeighbourCostsNoSuspension(t *testing.T) {
	t.Parallel()
	n := newLapsingNode(t, nil)
	n.writer("app", "a")
	slow := faultyResource("slow", "Terminate", "wait", "Once", filepath.Join(n.dir, "once"))
	slow.Group = "b"
	n.run(Online, slow, Onlined)
	n.lapse()
	if e := n.event(Failed, "slow"); !e.Proved {
		t.Errorf("not proved stopped: %s", e.Reason)
	}
	n.renew(2)
	n.awaitWrite("app")
	n.wantNoFailure("app")
	n.run(Online, slow, Onlined)
}

// A script that opts in is not polled while it is suspended, and is stopped by its own verb.
func TestSuspendScript(t *testing.T) {
	t.Parallel()
	n := newLapsingNode(t, nil)
	r := n.script(`online) (while :; do echo >>beats; sleep 0.01; done) >/dev/null 2>&1 & echo $! >pid;;
isalive) grep -q '^State:.[^Z]' /proc/$(cat pid)/status;;
terminate) ;;`)
	r.Group, r.Properties["AllowSuspend"], r.IsAlive, r.LooksAlive = "a", uint32(1), 50*time.Millisecond, time.Hour
	n.run(Online, r, Onlined)
	n.awaitWrite("beats")
	n.lapse()
	n.event(Suspended, "")
	beats, verbs := n.read("beats"), n.verbs()
	time.Sleep(300 * time.Millisecond)
	if n.read("beats") != beats || n.verbs() != verbs {
		t.Error("it ran or was polled while it was suspended")
	}
	n.renew(2)
	n.awaitWrite("beats")
	n.awaitWrite("s1.verbs")
	n.wantNoFailure("s1")

	n.Lease(3, guard.Now()+int64(lapseBudget))
	n.event(Suspended, "")
	beats = n.read("beats")
	n.Lease(3, 0)
	if e := n.event(Failed, "s1"); !e.Proved || !strings.Contains(n.verbs(), "terminate") || n.read("beats") != beats {
		t.Errorf("%+v after %s", e, n.verbs())
	}
}

// A workload outside the scope cannot be frozen, even if the scope has the process of a poll.
func TestExternalWorkloadIsNotSuspended(t *testing.T) {
	t.Parallel()
	n := newLapsingNode(t, nil)
	r := n.script(`online) echo >on;; isalive) test -e on;; looksalive) echo >polled; sleep 1000;; terminate) rm -f on;;`)
	r.Group, r.Properties["AllowSuspend"], r.LooksAlive = "a", uint32(1), 50*time.Millisecond
	n.run(Online, r, Onlined)
	until(t, "a poll runs", func() (string, bool) { return "", n.read("polled") != "" })
	n.lapse()
	e := n.wait("the end of the lease", func(e Event) bool { return e.Kind == Suspended || e.Kind == Failed })
	if e.Kind != Failed || n.read("on") != "" {
		t.Errorf("the workload runs without a lease: %+v", e)
	}
}
