package guard

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/link"
	"clusd/resmon/scope"
)

// While a new guardian stops leftovers, their disks stay writable for as long as clusd renews its
// lease, and no longer. Any remaining leftover then fences the node.
func TestLeaseWhileGreeted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file") // not a directory, so shutting it down logs an error
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, left := range []time.Duration{200 * time.Millisecond, 0} { // 0: the incarnation has ended
		ours, clusd := connect(t)
		reset := make(chan int64, 1)
		g := &guardian{
			Settings: Settings{SelfFence: "reboot"}, options: Options{Reboot: func() { reset <- Now() }}, clusd: ours, stopping: true, logs: make(chan Log, 9),
			lease: Lease{Until: Now() + int64(left/2)}, entries: map[string]*Entry{"disk": {ID: "disk", Things: []Thing{{"disk", "mount", file}}}},
		}
		go func() { _ = ours.Serve(func(m link.Message) { g.fromClusd(ours, m) }) }()
		go func() { _ = clusd.Serve(func(link.Message) {}) }()
		end, told := Now()+int64(left), Lease{Incarnation: 1}
		if left != 0 {
			told.Until = end
		}
		if err := clusd.Call(t.Context(), OpLease, told, nil); err != nil {
			t.Fatal(err)
		}
		if left != 0 {
			g.shutDownMounts() // as at the end of the guardian's initial lease
		}
		for entry := range g.logs {
			if entry.Fields["mount"] == file {
				break
			}
		}
		if Now() < end-int64(shutdownAhead) {
			t.Errorf("cut off %v before the end", remaining(end))
		}
		if at := <-reset; at < end {
			t.Errorf("reset %v before the end", time.Duration(end-at))
		}
	}
}

// A machine that was paused past the end of the lease is not fenced until the new guardian has had
// time to stop the leftovers or to receive a newer lease.
func TestStoodStillWhileGreeted(t *testing.T) {
	const budget = 50 * time.Millisecond
	for _, renewed := range []bool{false, true} {
		reset := make(chan int64, 9)
		g := &guardian{
			Settings: Settings{SelfFence: "reboot", StopBudget: int64(budget)}, options: Options{Reboot: func() { reset <- Now() }}, logs: make(chan Log, 9),
			entries: map[string]*Entry{"app": {ID: "app"}},
		}
		woken, earliest := make(chan int64, 1), int64(budget)
		tell := func(until int64) { g.lease = Lease{Incarnation: 1, Until: until}; g.fenceInTime() }
		g.mu.Lock() // simulates the pause
		tell(Now() + int64(2*budget))
		if renewed {
			earliest = int64(4 * budget)
		}
		time.AfterFunc(3*budget, func() {
			now := Now()
			if renewed {
				tell(now + earliest)
			}
			g.mu.Unlock()
			woken <- now
		})
		now := <-woken
		if at := <-reset; at < now+earliest {
			t.Errorf("renewed %t: reset %v after it has woken", renewed, time.Duration(at-now))
		}
	}
}

// A lease that arrives while the hello is being handled overrides the one in the hello, even if it
// ends the incarnation.
func TestToldBeforeGreeting(t *testing.T) {
	held := Now() + int64(time.Hour)
	for _, c := range []struct {
		name string
		told []int64
		want bool // the lease holds
	}{{"nothing", nil, true}, {"a newer one", []int64{held + 1}, true}, {"that it is over", []int64{0}, false}} {
		g := &guardian{Settings: Settings{}, server: -1}
		for _, until := range c.told {
			g.prolong(Lease{Incarnation: 1, Until: until})
		}
		l, _ := connect(t)
		if _, err := g.hello(l, Settings{Version: Version, Dir: "/dev/null/none", Held: Lease{Incarnation: 1, Until: held}}); err == nil {
			t.Error("begins without a directory")
		}
		if got := Now() < g.lease.Until; got != c.want {
			t.Errorf("%s: the lease holds: %t", c.name, got)
		}
	}
}

// clusd gets the reply to its hello in time, however many leftovers hang. Those that were not
// attempted count as running.
func TestManyHangAtStart(t *testing.T) {
	for _, c := range []struct {
		name           string
		late           time.Duration // after the deadline
		greeted, ready bool
		want           bool // it is stopped
	}{
		{"in time", 0, true, false, true},
		{"too late", 2 * greetLate, true, false, false},
		{"at the end of a lease", 2 * greetLate, true, true, true},
		{"nobody waits for a sweep", 2 * greetLate, false, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			j, err := openJournal(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			app := Entry{ID: "app", Bare: true}
			if err = j.put(app); err != nil {
				t.Fatal(err)
			}
			g := &guardian{root: scope.Root{Cgroup: t.TempDir()}, reaper: &reaper{}, journal: j, entries: map[string]*Entry{"app": &app}, ready: c.ready}
			if c.greeted {
				g.clusd, _ = connect(t)
			}
			r := g.stopEach([]Entry{app}, nil, g.dead(nil), Now()-int64(c.late))
			g.clearing.Wait()
			_, missing := os.Stat(j.path("app"))
			if r[0].Proved != c.want || len(g.entries) > 0 == c.want || (missing != nil) != c.want {
				t.Errorf("%+v, %d are left, in the journal: %v", r, len(g.entries), missing)
			}
		})
	}
}

// A process that hung when the last guardian was lost is searched for by its tag before it counts
// as stopped, because it may be in another cgroup.
func TestHungIsFoundAgain(t *testing.T) {
	j, err := openJournal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	moved := exec.Command("sleep", "1000")
	moved.Env = []string{"CLUSD_SCOPE=mark/app"}
	if err = moved.Start(); err != nil {
		t.Fatal(err)
	}
	root := scope.Root{Cgroup: t.TempDir(), Mark: "mark"}
	lost, err := root.Scope("app", nil)
	if err != nil {
		t.Fatal(err)
	}
	app := Entry{ID: "app", Bare: true, lost: lost}
	g := &guardian{root: root, reaper: &reaper{}, journal: j, entries: map[string]*Entry{"app": &app}, scanning: make(chan struct{}, 1)}
	r := g.stopEach([]Entry{app}, nil, g.dead(nil), Now())
	g.clearing.Wait()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", moved.Process.Pid))
	if err != nil || !r[0].Proved || !strings.Contains(string(stat), ") Z ") {
		t.Errorf("%+v, %v, while there is %s", r, err, stat)
	}
	_ = moved.Process.Kill()
	_ = moved.Wait()
}

// A process scan may hang. That blocks only the proof for resources that may have left their
// cgroup; the others do not wait.
func TestLookHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, err := openJournal(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		begun, took := time.Now(), time.Hour
		removers["test"] = func(context.Context, string) error { took = time.Since(begun); return nil }
		defer delete(removers, "test")
		g := &guardian{root: scope.Root{Cgroup: t.TempDir(), Mark: "mark"}, reaper: &reaper{}, journal: j, scanning: make(chan struct{}, 1)}
		g.scanning <- struct{}{}
		var entries []Entry
		for i := range maxFreshHosts {
			entries = append(entries, Entry{ID: fmt.Sprint("app", i), Bare: true, lost: &scope.Scope{}})
		}
		entries = append(entries, Entry{ID: "disk", Things: []Thing{{"disk", "test", ""}}})
		for _, r := range g.stopEach(entries, map[string]bool{"disk": true}, g.dead(nil), Now()) {
			if r.Proved != (r.ID == "disk") {
				t.Errorf("%+v", r)
			}
		}
		g.clearing.Wait()
		if took != 0 {
			t.Errorf("the disk has waited for %v", took)
		}
	})
}
