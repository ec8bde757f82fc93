package guard

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/mounts"
	"clusd/resmon/link"
	"clusd/resmon/pb"
	"clusd/resmon/scope"
)

func connect(t *testing.T) (ours, theirs *link.Conn) {
	t.Helper()
	a, b := net.Pipe()
	ours, theirs = link.New(a), link.New(b)
	t.Cleanup(func() { ours.Close(); theirs.Close() })
	return ours, theirs
}

// Once a guardian has begun to tell the other nodes that nothing will start, it accepts no new
// clusd, which would continue the incarnation that was reported as ended.
func TestNoSuccessorAfterTheEnd(t *testing.T) {
	for name, detached := range map[string]bool{"clusd has died": false, "the lease has ended while there was none": true} {
		t.Run(name, func(t *testing.T) {
			old, _ := connect(t)
			g := &guardian{clusd: old, begun: true, ready: true, detached: detached, server: -1}
			gone := g.clusdLeft(old)
			if gone == detached {
				t.Fatalf("gone for good: %t", gone)
			}
			if detached && !g.clusdLeft(nil) {
				t.Fatal("the end of the lease is not the end")
			}
			successor, _ := connect(t)
			if _, err := g.hello(successor, Settings{Version: Version}); err == nil {
				t.Error("takes a new clusd")
			}
			if err := g.start(Entry{ID: "r"}); err == nil {
				t.Error("lets something start")
			}
		})
	}
}

// A resource that still runs when other nodes may start it fences the node, even if there is a
// watchdog, which may be slow.
func TestFence(t *testing.T) {
	now := Now()
	for _, c := range []struct {
		name  string
		lease Lease
		want  bool
	}{
		{"the lease holds", Lease{Incarnation: 1, Until: now + int64(time.Hour)}, false},
		{"the lease is over", Lease{Incarnation: 1, Until: now}, true},
		// As on a paused machine, by whose clock the lease is still valid.
		{"the incarnation is barred", Lease{Incarnation: 1}, true},
		{"found at the start", Lease{}, true},
		{"found by the next guardian of a clusd that lives", Lease{Until: now + int64(time.Hour)}, false},
		{"found by that when the lease is over", Lease{Until: now}, true},
	} {
		for _, by := range []string{"nothing", "self", "watchdog"} {
			t.Run(c.name+", "+by, func(t *testing.T) {
				reset := false
				g := &guardian{options: Options{Reboot: func() { reset = true }}, entries: map[string]*Entry{"r": {ID: "r"}}, lease: c.lease}
				switch by {
				case "self":
					g.SelfFence = "reboot"
				case "watchdog":
					g.watchdog = &watchdog{}
				}
				if g.fence(); reset != (c.want && by != "nothing") {
					t.Errorf("the machine is reset: %t", reset)
				}
				if w := g.watchdog; w != nil && w.barking != c.want {
					t.Errorf("the watchdog fires: %t", w.barking)
				}
			})
		}
	}
}

// An adopting clusd brings its own fencing configuration. If that cannot be applied, the old one
// stays.
func TestFenceAnew(t *testing.T) {
	dir := t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	for _, name := range []string{first, second} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	g := &guardian{begun: true, detached: true, server: -1}
	for _, c := range []struct {
		watchdog, action string
		want             bool
	}{
		{"", "", false},
		{first, "reboot", true},
		{filepath.Join(dir, "none"), "", true},
		{second, "", true},
		{"", "reboot", false},
	} {
		l, _ := connect(t)
		w, err := g.hello(l, Settings{Version: Version, Watchdog: c.watchdog, SelfFence: c.action})
		if err != nil {
			t.Fatal(err)
		}
		if w.Watchdog != c.want || w.SelfFence != c.action || g.SelfFence != c.action {
			t.Errorf("%+v: got %+v", c, w)
		}
		g.detached = true
	}
	for _, name := range []string{first, second} {
		if b, err := os.ReadFile(name); err != nil || !strings.HasSuffix(string(b), "V") {
			t.Errorf("%s got %q (%v), want a V at its end", filepath.Base(name), b, err)
		}
	}
}

// An adopting clusd may bring a different set of peers.
func TestPeersAnew(t *testing.T) {
	var told []string
	g := &guardian{Settings: Settings{Dir: t.TempDir()}, begun: true, detached: true, server: -1, options: Options{Reporter: func(peers string) (Reporter, error) {
		told = append(told, peers)
		return silent{}, nil
	}}}
	l, _ := connect(t)
	if _, err := g.hello(l, Settings{Version: Version, Peers: "four"}); err != nil || !slices.Equal(told, []string{"four"}) {
		t.Errorf("told %q, %v", told, err)
	}
	g.detached, g.logs = true, make(chan Log, 1)
	g.options.Reporter = func(string) (Reporter, error) { return nil, errors.New("no certificate") }
	if _, err := g.hello(l, Settings{Version: Version, Peers: "five"}); err != nil {
		t.Error(err)
	}
	if entry := <-g.logs; strings.Contains(entry.Text, "fencing") || !strings.Contains(entry.Fields["error"], "no certificate") {
		t.Errorf("says %+v", entry)
	}
	for _, alone := range []bool{true, true, false, false} { // Sweep must know too
		err := g.setPeers(Peers{Alone: alone})
		if _, missing := os.Stat(filepath.Join(g.Dir, AloneOf)); err != nil || g.Alone != alone || (missing == nil) != alone {
			t.Errorf("alone: %t, want %t: %v, %v", g.Alone, alone, err, missing)
		}
	}
}

// stoppable is a host whose StopAll fails.
type stoppable struct {
	pb.HostClient
	told func()
}

func (s stoppable) StopAll(context.Context, *pb.StopAllRequest, ...grpc.CallOption) (*pb.StopAllResult, error) {
	s.told()
	return nil, errors.New("killed")
}

// Resources that outlive the lease are retried every second. The interval doubles only while clusd
// is stopping one in a host that a retry would kill.
func TestTriesAgain(t *testing.T) {
	const process = 1 << 30 // no such process
	for _, c := range []struct {
		name, runs string
		hung       bool
		want       []time.Duration // between tries, in seconds
	}{
		{name: "nobody else stops it", want: []time.Duration{1, 1, 1, 1, 1}},
		{name: "clusd stops it", runs: "left", want: []time.Duration{1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 512}},
		{name: "a host runs what is stopped", runs: "other", want: []time.Duration{1, 1, 1, 1, 1}},
		{name: "its host was killed, and is waited for", runs: "left", hung: true, want: []time.Duration{2, 2, 2, 2, 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &guardian{
					Settings: Settings{Dir: t.TempDir(), StopBudget: 1}, root: scope.Root{Cgroup: t.TempDir()}, reaper: &reaper{hosts: map[int]chan<- string{}},
					ready: true, alarm: &alarm{c: make(chan struct{}, 1)}, quit: make(chan struct{}),
					entries: map[string]*Entry{
						"left":   {ID: "left", Resource: []byte("unknown")},
						"beside": {ID: "beside", Resource: []byte("unknown"), Things: []Thing{{"beside", "tried", ""}}},
					},
				}
				tried := time.Now()
				removers["tried"] = func(context.Context, string) error {
					if pause := time.Since(tried).Round(time.Second) / time.Second; pause > c.want[0] {
						t.Errorf("what clusd does not stop is tried after %d s", pause)
					}
					tried = time.Now()
					return nil
				}
				defer delete(removers, "tried")
				if err := os.WriteFile(CallsFile(g.Dir, Shared), append([]byte(c.runs), make([]byte, CallSize-len(c.runs))...), 0o600); err != nil {
					t.Fatal(err)
				}
				if c.hung {
					g.reaper.hosts[process] = nil
				}
				var got []time.Duration
				last := time.Time{}
				h := &hosting{ready: make(chan struct{}), host: &host{HostReply: HostReply{Name: Shared, Process: process}}}
				h.host.client = stoppable{told: func() {
					if !last.IsZero() {
						got = append(got, time.Since(last).Round(time.Second)/time.Second)
					}
					if last = time.Now(); len(got) == len(c.want) {
						close(g.quit)
					}
				}}
				close(h.ready)
				g.hosts = map[string]*hosting{Shared: h}
				g.alarm.c <- struct{}{}
				_ = g.loop() // there is no socket to remove
				if !slices.Equal(got, c.want) {
					t.Errorf("tries after %d s, want %d", got, c.want)
				}
			})
		})
	}
}

// A resource that the guardian stops alongside clusd is reported and removed from the journal.
// Under a new lease it is left alone, because it may be online.
func TestStopOthers(t *testing.T) {
	for _, c := range []struct {
		name  string
		lease time.Duration
		want  int // remaining entries
	}{{"the lease is over", 0, 1}, {"another has come", time.Hour, 2}} {
		t.Run(c.name, func(t *testing.T) {
			j, err := openJournal(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			ours, clusd := connect(t)
			told := make(chan Ended, 1)
			go func() {
				_ = clusd.Serve(func(m link.Message) {
					var e Ended
					if m.Op == OpEnded && m.Decode(&e) == nil {
						told <- e
					}
				})
			}()
			g := &guardian{
				root: scope.Root{Cgroup: t.TempDir()}, reaper: &reaper{}, journal: j, clusd: ours, lease: Lease{Until: Now() + int64(c.lease)},
				entries: map[string]*Entry{"left": {ID: "left"}, "bare": {ID: "bare", Bare: true}},
			}
			g.stopOthers([]Entry{*g.entries["left"], *g.entries["bare"]})
			if len(g.entries) != c.want || g.retrying {
				t.Errorf("%d are left, want %d; nothing may begin: %t", len(g.entries), c.want, g.retrying)
			}
			if c.want == 2 {
				return
			}
			if e := <-told; !slices.Equal(e.Results, []Result{{ID: "bare", Proved: true}}) {
				t.Errorf("told %+v", e)
			}
		})
	}
}

// An escaped process that exits only after the first wait does not keep an application from being
// proved stopped.
func TestOrphanEndsLate(t *testing.T) {
	j, err := openJournal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	orphan := exec.Command("sleep", "1000")
	if err = orphan.Start(); err != nil {
		t.Fatal(err)
	}
	removers["late"] = func(context.Context, string) error { // after the first check
		_ = orphan.Process.Kill()
		_ = orphan.Wait()
		return nil
	}
	defer delete(removers, "late")
	app := Entry{ID: "app", Bare: true, Things: []Thing{{"app", "late", ""}}}
	g := &guardian{root: scope.Root{Cgroup: t.TempDir()}, reaper: &reaper{}, journal: j, entries: map[string]*Entry{"app": &app}, orphans: []int{orphan.Process.Pid}}
	if r := g.stopEach([]Entry{app}, nil, g.dead(nil), Now()+int64(time.Minute)); !r[0].Proved {
		t.Error(r[0].Reason)
	}
	g.clearing.Wait()
}

// After clusd has asked the guardian to exit, no host starts, since nothing would kill it.
func TestNoHostAfterTheEnd(t *testing.T) {
	g := &guardian{over: true, hosts: map[string]*hosting{}, Settings: Settings{Program: []string{"/bin/false"}}}
	if _, err := g.findHost(Shared); !errors.Is(err, errStopping) {
		t.Error(err)
	}
}

// While the journal's disk hangs, leases are still accepted and still expire.
func TestJournalHangs(t *testing.T) {
	j, err := openJournal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	writing, written := make(chan struct{}), make(chan struct{})
	j.write = func(path string, data []byte, mode fs.FileMode) error {
		close(writing)
		<-written
		return atomicfile.WriteVolatile(path, data, mode)
	}
	a, err := newAlarm()
	if err != nil {
		t.Fatal(err)
	}
	clusd, ours := connect(t)
	g := &guardian{
		clusd: ours, ready: true, alarm: a, journal: j, entries: map[string]*Entry{}, lease: Lease{Incarnation: 1, Until: Now() + int64(time.Hour)},
	}
	go func() { _ = ours.Serve(func(m link.Message) { g.fromClusd(ours, m) }) }()
	go func() { _ = clusd.Serve(func(link.Message) {}) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	started := make(chan error, 1)
	go func() { started <- clusd.Call(ctx, OpStart, Entry{ID: "r"}, nil) }()
	select {
	case <-writing:
	case err = <-started:
		t.Fatalf("the start has ended without a write: %v", err)
	}
	if err = clusd.Call(ctx, OpLease, Lease{Incarnation: 1}, nil); err != nil {
		t.Fatalf("tell of the end of the lease: %v", err)
	}
	close(written)
	if err = <-started; err == nil {
		t.Error("something may start after the end of the lease")
	}
}

// After clusd's death, the stop may use the rest of the lease, and one attempt may use all of it
// except the reserve.
func TestDeadline(t *testing.T) {
	clusd, _ := connect(t)
	for _, c := range []struct {
		name      string
		clusd     *link.Conn
		left      time.Duration // of the lease
		want, try time.Duration
	}{
		{"clusd is dead", nil, time.Hour, time.Hour, time.Hour - freshTime},
		{"clusd waits", clusd, time.Hour, freshTime, freshTime * 6 / 10},
		{"a short lease", nil, time.Second, time.Second, time.Second * 6 / 10},
		{"the lease is over", nil, -time.Hour, DefaultStop, DefaultStop * 6 / 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := &guardian{clusd: c.clusd, Settings: Settings{StopBudget: int64(DefaultStop)}}
			before := Now()
			g.lease.Until = before + int64(c.left)
			end := g.deadline()
			try, took := tryTime(end), time.Duration(Now()-before)
			if got := time.Duration(end - before); got < c.want || got > c.want+took {
				t.Errorf("has to be stopped after %v, want %v", got, c.want)
			}
			if try < c.try-took || try > c.try {
				t.Errorf("a try may take %v, want %v", try, c.try)
			}
		})
	}
}

// The time that the guardian announces covers the wait for each killed program that hangs in the
// kernel.
func TestStopTime(t *testing.T) {
	for _, bare := range []bool{false, true} {
		entries := slices.Repeat([]Entry{{Bare: bare}}, 30)
		waits := (len(entries) + maxFreshHosts - 1) / maxFreshHosts
		if got := stopTime(entries, Now()+int64(time.Minute)); got < time.Duration(waits)*freshTime+time.Minute {
			t.Errorf("bare %t: %v for %d waits of %v after the deadline", bare, got, waits, freshTime)
		}
	}
}

// The stop budget follows the lease length. A short lease does not count as expired just because
// clusd still sends the old, long budget.
func TestStopBudget(t *testing.T) {
	a, err := newAlarm()
	if err != nil {
		t.Fatal(err)
	}
	g := &guardian{alarm: a, Settings: Settings{StopBudget: int64(DefaultStop)}}
	for i, c := range []struct{ length, budget, least, most time.Duration }{
		{10 * time.Second, 0, DefaultStop, DefaultStop}, // from an older clusd
		{10 * time.Second, 2500 * time.Millisecond, 2500 * time.Millisecond, 2500 * time.Millisecond},
		{time.Second, 2500 * time.Millisecond, DefaultStop, 500 * time.Millisecond},
		{time.Second, DefaultStop, DefaultStop, DefaultStop},
	} {
		if err := g.setLease(Lease{Incarnation: uint64(i + 1), Until: Now() + int64(c.length), StopBudget: int64(c.budget)}); err != nil {
			t.Fatal(err)
		}
		if got := time.Duration(g.StopBudget); got < c.least || got > c.most {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// When leases become shorter, the last long one ends after the next few. Until they overtake it,
// only its stop budget changes.
func TestStopBudgetOfLease(t *testing.T) {
	a, err := newAlarm()
	if err != nil {
		t.Fatal(err)
	}
	end, long := Now()+int64(time.Hour), int64(time.Minute)
	if err = a.set(end - long); err != nil {
		t.Fatal(err)
	}
	g := &guardian{alarm: a, lease: Lease{Incarnation: 1, Until: end}, Settings: Settings{StopBudget: long}}
	for _, c := range []struct {
		name                string
		until, budget, want int64
	}{
		{"of a clusd that does not tell", end, 0, long},
		{"of an earlier lease, overtaken on its way", end - 1, int64(DefaultStop), long},
		{"shorter", end, int64(DefaultStop), int64(DefaultStop)},
		{"longer", end, long, int64(DefaultStop)},
		{"longer, with a lease", end + 1, long, long},
	} {
		if err := g.setLease(Lease{Incarnation: 1, Until: c.until, StopBudget: c.budget}); err != nil {
			t.Fatal(err)
		}
		last := max(end, c.until)
		if g.StopBudget != c.want || g.lease.Until != last || a.at != last-c.want {
			t.Errorf("%s: %v of a lease that ends %v later, alarm %v before that", c.name,
				time.Duration(g.StopBudget), time.Duration(g.lease.Until-end), time.Duration(last-a.at))
		}
	}
}

// After stopping everything, a guardian does not wait for the death of a clusd that is still alive
// because its reload came too late.
func TestReplacedTooLate(t *testing.T) {
	for name, c := range map[string]struct {
		detached bool
		want     time.Duration
	}{
		"replaced":                         {true, 0},
		"its link has ended, it soon will": {false, reportTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &guardian{detached: c.detached, server: -1, reportCtx: t.Context()}
				g.watchServer(os.Getpid())
				defer unix.Close(g.server)
				begun := time.Now()
				if g.awaitReport(make(chan struct{})); time.Since(begun) != c.want {
					t.Errorf("waits for %v, want %v", time.Since(begun), c.want)
				}
			})
		})
	}
}

// silent is a Reporter that gets no answer from other nodes.
type silent struct{}

func (silent) ServerDead(ctx context.Context, _ uint64) error { <-ctx.Done(); return ctx.Err() }
func (silent) Stopped(ctx context.Context, _ uint64) error    { <-ctx.Done(); return ctx.Err() }

// The guardian of a dead clusd exits at once for a new clusd, even if its report has not got
// through. The new clusd then reports.
func TestMakesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &guardian{server: -1, reporter: silent{}, lease: Lease{Incarnation: 1}, quit: make(chan struct{})}
		g.reportCtx, g.cancelReports = context.WithCancel(t.Context())
		begun, done := time.Now(), make(chan struct{})
		go func() {
			defer close(done)
			g.reportStopped(g.reportCtx)
			g.awaitReport(make(chan struct{}))
		}()
		synctest.Wait()
		next, _ := connect(t)
		next.Close() // it has its answer
		g.stopAndQuit(next, link.Message{})
		if <-done; time.Since(begun) != 0 {
			t.Errorf("goes on for %v", time.Since(begun))
		}
	})
}

// Only a file system that a resource has to itself is shut down. A mount may be a bind mount of one
// of the machine's own directories.
func TestMountedAt(t *testing.T) {
	table := mounts.Parse(`22 1 8:1 / / rw - ext4 /dev/sda1 rw
30 22 8:16 / /srv/my\040data rw - ext4 /dev/sdb rw
31 30 8:16 /logs /srv/my\040data/old rw - ext4 /dev/sdb rw
32 22 8:32 / /srv/two rw - xfs /dev/sdc rw
33 22 8:32 / /mnt rw - xfs /dev/sdc rw
34 22 8:48 /part /srv/part rw - ext4 /dev/sdd rw
`)
	points := []string{"/srv/my data", "/srv/two", "/srv/part", "/srv/bound"}
	for device, want := range map[string][2]bool{
		"8:16": {true, true}, "8:32": {true, false}, "8:48": {false, true}, "8:1": {false, false}, "8:64": {false, true},
	} {
		if there, alone := mountedAt(table, device, points); there != want[0] || alone != want[1] {
			t.Errorf("%s: there %t, alone %t, want %t", device, there, alone, want)
		}
	}
}
