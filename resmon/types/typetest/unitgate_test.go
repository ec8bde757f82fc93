//go:build system || long

package typetest_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/unitgate"
	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// TestUnitRoutine boots a systemd, and does in it what administrators do to clustered units.
func TestUnitRoutine(t *testing.T) {
	if os.Getenv(booted) != "" {
		typetest.Until(t, "systemd has booted", func() (string, bool) { return "", state("test.target") == "active" })
		for _, c := range []struct {
			name  string
			check func(routine)
		}{
			{"permit", routine.permit},
			{"loan", routine.loan},
			{"companions", routine.companions},
			{"slips", routine.slips},
			{"silence", routine.silence},
			{"wish", routine.wish},
			{"timer", routine.timer},
		} {
			t.Run(c.name, func(t *testing.T) { c.check(newRoutine(t)) })
		}
		return
	}
	const head, sleep = "[Unit]\nDefaultDependencies=no\n", "ExecStart=sleep 1000"
	write(t, filepath.Join(units, "asked.socket"), head+"[Socket]\nListenStream=/run/asked\n[Install]\nWantedBy=test.target\n")
	write(t, filepath.Join(units, "report.timer"), head+"[Timer]\nOnActiveSec=10ms\nAccuracySec=1ms\nUnit=nightly.service\n")
	pid, group := startSystemd(t, map[string]string{
		"web": sleep, "asked": sleep, "pool@": sleep, "shop": sleep, "skipped": sleep + "\n[Unit]\nConditionPathExists=/nothing",
		"eager": "Type=notify\nRestart=always\nExecStart=false", "nightly": "Type=oneshot\n" + sleep,
		"upheld": sleep, "upholder": sleep + "\n[Unit]\nUpholds=upheld.service",
	})
	runBooted(t, pid, filepath.Join(group, "test"))
}

type routine struct {
	*testing.T
	n *typetest.Node
}

func newRoutine(t *testing.T) routine {
	t.Helper()
	reg, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	return routine{t, typetest.Start(t, reg)}
}

func unitResource(name string) types.Resource {
	return types.Resource{
		ID: strings.ReplaceAll(name, ".", "-"), Name: name, Group: name, Type: "Generic Service", Properties: types.Properties{"ServiceName": name},
		PendingTimeout: typetest.Patience, DeadlockTimeout: typetest.Patience, IsAlive: 50 * time.Millisecond, LooksAlive: time.Hour,
	}
}

func (c routine) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c routine) reserve(names ...string) {
	c.Helper()
	c.must(unitgate.Reserve(c.Context(), unitgate.Reservation{Units: names}))
}

// restart restarts a unit as an administrator does, which must succeed whether or not it starts.
func (c routine) restart(unit, want string) {
	c.Helper()
	systemctl(c.T, "reset-failed")
	systemctl(c.T, "restart", unit)
	if got := state(unit); got != want {
		c.Fatalf("%s is %s after a restart, want %s", unit, got, want)
	}
}

// permit checks that a reserved unit can start only while its resource is online.
func (c routine) permit() {
	web := unitResource("web")
	c.reserve("web.service")
	c.restart("web", "inactive")
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		c.n.Run(resmon.Online, web, resmon.Onlined)
		c.restart("web", "active")
		c.n.Run(end, web, resmon.Stopped)
		c.restart("web", "inactive")
	}

	// A suspension interrupts the permit, and the end of the lease ends it.
	const budget = 4 * time.Second
	c.n.Run(resmon.Online, web, resmon.Onlined)
	c.n.StopBudget(budget)
	c.n.Lease(2, guard.Now()+int64(budget))
	c.n.Wait("its suspension", func(e resmon.Event) bool { return e.Kind == resmon.Suspended })
	if unitgate.Granted("web.service") {
		c.Error("a suspended unit can be restarted")
	}
	c.n.Lease(2, 1<<62)
	c.n.Wait("its resumption", func(e resmon.Event) bool { return e.Kind == resmon.Resumed })
	c.restart("web", "active")
	c.n.Lease(2, 0)
	c.n.Failure(web)
	c.restart("web", "inactive")
	c.n.Lease(3, 1<<62)

	// The permit ends with its holder, even if nothing cleans up.
	host := c.n.Run(resmon.Online, web, resmon.Onlined).Host
	link, err := os.Readlink("/run/clusd-permits/web.service")
	c.must(errors.Join(err, unix.Kill(host, unix.SIGKILL)))
	c.n.Failure(web)
	c.must(os.Symlink(link, "/run/clusd-permits/web.service"))
	c.restart("web", "inactive")

	if e := c.n.Run(resmon.Online, unitResource("skipped"), resmon.OnlineFailed); !strings.Contains(e.Reason, "a condition is not met") {
		c.Errorf("a start that systemd skips: %+v", e)
	}
	c.reserve()
	c.restart("web", "active")
	systemctl(c.T, "stop", "web")
}

// loan checks that the end of a loan spares the permit of a resource that has started meanwhile.
func (c routine) loan() {
	web := unitResource("web")
	c.reserve("web.service")
	c.must(unitgate.Lend([]string{"web.service"}))
	c.restart("web", "active")
	c.must(unitgate.Lend(nil))
	c.restart("web", "inactive")
	c.must(unitgate.Lend([]string{"web.service"}))
	c.n.Run(resmon.Online, web, resmon.Onlined)
	c.must(errors.Join(unitgate.Lend([]string{"web.service"}), unitgate.Lend(nil)))
	c.restart("web", "active")
	c.n.Run(resmon.Offline, web, resmon.Stopped)
}

// companions checks sockets, aliases and templates, and the release of all units.
func (c routine) companions() {
	c.must(os.Symlink(filepath.Join(units, "shop.service"), "/etc/systemd/system/store.service"))
	systemctl(c.T, "enable", "asked.socket")
	c.reserve("asked.service", "store.service", "pool@a.service")
	for _, unit := range []string{"asked.socket", "shop", "store", "pool@a"} {
		c.restart(unit, "inactive")
	}
	c.restart("pool@b", "active")
	for _, r := range []types.Resource{unitResource("asked"), unitResource("store")} {
		c.n.Run(resmon.Online, r, resmon.Onlined)
		if r.Name == "asked" && state("asked.socket") != "active" {
			c.Error("the socket has not started with its service")
		}
		c.n.Run(resmon.Offline, r, resmon.Stopped)
	}
	released, err := unitgate.Release(c.Context())
	if want := []string{"asked.service", "asked.socket", "pool@a.service", "shop.service", "store.service"}; err != nil || !slices.Equal(released, want) {
		c.Fatalf("released %v (%v), want %v", released, err, want)
	}
	c.restart("asked.socket", "active")
	c.restart("shop", "active")
	systemctl(c.T, "stop", "shop")
}

// awaitTrouble waits until the trouble of a resource has a text, or until it has none.
func (c routine) awaitTrouble(r types.Resource, text string) {
	c.Helper()
	for {
		e := c.n.Wait("the trouble "+text, func(e resmon.Event) bool {
			return e.Resource == r.ID && (e.Kind == resmon.StatusText || e.Kind == resmon.Failing)
		})
		if e.Kind == resmon.Failing {
			c.Fatalf("it has failed: %s", e.Reason)
		}
		var trouble types.Trouble
		if e.Facts != nil {
			trouble = e.Facts.Troubles["unit file"]
		}
		if strings.Contains(trouble.Text, text) && (text != "") == (trouble.Kind == types.InDanger) {
			return
		}
	}
}

func (c routine) wantCheck(name, text string) {
	c.Helper()
	if err := types.CheckService(c.Context(), name); (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		c.Fatalf("the check of %s returns %v, want %q", name, err, text)
	}
}

// slips checks that a running unit survives each fault of its file.
func (c routine) slips() {
	web, file := unitResource("web"), filepath.Join(units, "web.service")
	const second, mask = "/etc/systemd/system/web.service.d/slip.conf", "/etc/systemd/system/web.service"
	processes := func() string {
		list, _ := os.ReadFile("/sys/fs/cgroup/system.slice/web.service/cgroup.procs")
		return string(list)
	}
	c.n.Run(resmon.Online, web, resmon.Onlined)
	before := processes()
	for _, slip := range []struct {
		text       string
		make, undo func() error
	}{
		{"has a bad setting", func() error { write(c.T, second, "[Service]\nExecStart=true\n"); return nil }, func() error { return os.Remove(second) }},
		{"is not installed", func() error { return os.Rename(file, "/run/web") }, func() error { return os.Rename("/run/web", file) }},
		{"is masked", func() error { return os.Symlink("/dev/null", mask) }, func() error { return os.Remove(mask) }},
	} {
		c.wantCheck("web", "")
		c.must(slip.make())
		systemctl(c.T, "daemon-reload")
		c.awaitTrouble(web, slip.text)
		c.wantCheck("web", slip.text)
		c.must(slip.undo())
		systemctl(c.T, "daemon-reload")
		c.awaitTrouble(web, "")
	}
	if now := processes(); now != before || now == "" {
		c.Errorf("its processes were %q, and are %q", before, now)
	}
	c.n.Run(resmon.Offline, web, resmon.Stopped)
	systemctl(c.T, "start", "upholder")
	c.wantCheck("upheld", "cannot stay stopped")
	c.wantCheck("report.timer", "")
}

// troubles is an Env that keeps the troubles.
type troubles struct {
	quiet
	bySubject map[string]types.Trouble
}

func (e troubles) SetTrouble(subject string, t types.Trouble) { e.bySubject[subject] = t }
func (troubles) SetWork(types.Work)                           {}
func (troubles) SetRestartWish(bool)                          {}
func (troubles) SetLack(string)                               {}

var _ types.FactKeeper = troubles{}

// silence checks that a unit does not fail while systemd cannot be reached.
func (c routine) silence() {
	const socket = "/run/systemd/private"
	env := troubles{bySubject: map[string]types.Trouble{}}
	reg, err := registry()
	c.must(err)
	kind, err := reg.Find("Generic Service")
	c.must(err)
	web, err := kind.Code.Open(env, unitResource("web"))
	c.must(err)
	c.must(web.Online(c.Context()))
	c.must(os.Rename(socket, socket+".away"))
	brief, cancel := context.WithTimeout(c.Context(), 300*time.Millisecond)
	defer cancel()
	failure := web.IsAlive(brief)
	c.must(os.Rename(socket+".away", socket))
	if failure != nil || env.bySubject["systemd"].Kind != types.CannotCheck {
		c.Errorf("the check returns %v, with %v", failure, env.bySubject)
	}
	if err = web.IsAlive(c.Context()); err != nil || env.bySubject["systemd"].Kind != "" {
		c.Errorf("the next check returns %v, with %v", err, env.bySubject)
	}
	c.must(web.Terminate(c.Context()))
}

// wish checks that a failed start reports the unit's Restart=, also after clusd has turned it off.
func (c routine) wish() {
	for range 2 {
		if e := c.n.Run(resmon.Online, unitResource("eager"), resmon.OnlineFailed); e.Facts == nil || !e.Facts.RestartWish {
			c.Fatalf("no wish for restarts: %+v", e)
		}
	}
	if e := c.n.Run(resmon.Online, unitResource("web"), resmon.Onlined); e.Facts != nil && e.Facts.RestartWish {
		c.Error("a unit without Restart= wishes for restarts")
	}
}

// timer checks that a job runs only while its timer is online, and that its end is no failure.
func (c routine) timer() {
	report := unitResource("report.timer")
	runs := func() {
		typetest.Until(c.T, "the job runs", func() (string, bool) { return state("nightly"), state("nightly") == "activating" })
	}
	systemctl(c.T, "start", "report.timer")
	runs()
	systemctl(c.T, "stop", "report.timer")
	c.n.Run(resmon.Check, report, resmon.Active) // only the job is left
	c.n.Run(resmon.Terminate, report, resmon.Stopped)
	stopped(c.T, "nightly")

	c.reserve("report.timer")
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		c.restart("report.timer", "inactive")
		c.restart("nightly", "inactive")
		c.n.Run(resmon.Online, report, resmon.Onlined)
		runs()
		c.n.Run(end, report, resmon.Stopped)
		stopped(c.T, "nightly")
	}

	c.n.Run(resmon.Online, report, resmon.Onlined)
	runs()
	systemctl(c.T, "kill", "--signal=KILL", "nightly")
	time.Sleep(10 * report.IsAlive) // no failure follows
	systemctl(c.T, "stop", "report.timer")
	if e := c.n.Failure(report); !strings.Contains(e.Reason, "report.timer is inactive") {
		c.Errorf("failure: %+v", e)
	}
}
