//go:build system || long

package typetest_test

import (
	"context"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/internal/host/unitgate"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// runParts boots a systemd, and runs checks of services that have several units in it.
func runParts(t *testing.T, checks map[string]func(whole)) {
	t.Helper()
	if os.Getenv(booted) == "" {
		pid, group := startSystemd(t, nil)
		runBooted(t, pid, filepath.Join(group, "test"))
		return
	}
	typetest.Until(t, "systemd has booted", func() (string, bool) { return "", state("test.target") == "active" })
	// The default dependencies of units that systemd creates itself need these.
	write(t, filepath.Join(units, "sysinit.target"), "[Unit]\nDefaultDependencies=no\n")
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		t.Run(name, func(t *testing.T) { checks[name](whole{routine{T: t}}) })
	}
}

func TestServiceParts(t *testing.T) {
	runParts(t, map[string]func(whole){
		"workers": whole.workers, "shared": whole.shared, "mount": whole.mount, "disk": whole.clusterMount, "alias": whole.alias,
		"frozen": whole.frozen, "target": whole.target, "connections": whole.connections, "dependents": whole.dependents,
		"later": whole.later, "failed part": whole.failedPart, "loaded": whole.loaded, "given back": whole.givenBack, "timer": whole.persistentTimer, "typos": whole.typos,
	})
}

type whole struct{ routine }

const (
	sleeps = "[Service]\nExecStart=sleep 1000\n"
	tmpfs  = "[Mount]\nWhat=tmpfs\nType=tmpfs\nWhere="
)

// define writes units, each a name and the lines that follow [Unit].
func (c whole) define(namesAndLines ...string) {
	c.Helper()
	for pair := range slices.Chunk(namesAndLines, 2) {
		write(c.T, filepath.Join(units, pair[0]), "[Unit]\nDefaultDependencies=no\n"+pair[1]+"\n")
	}
	systemctl(c.T, "daemon-reload")
}

// want waits until all units have a state.
func (c whole) want(want string, names ...string) {
	c.Helper()
	for _, name := range names {
		typetest.Until(c.T, name+" is "+want, func() (string, bool) { return state(name), state(name) == want })
	}
}

// is checks that all units have a state now.
func (c whole) is(want string, names ...string) {
	c.Helper()
	for _, name := range names {
		if got := state(name); got != want {
			c.Fatalf("%s is %s, want %s", name, got, want)
		}
	}
}

func (c whole) show(unit, property string) string {
	c.Helper()
	out, err := exec.Command("systemctl", "show", "--value", "--property="+property, unit).Output()
	c.must(err)
	return strings.TrimSpace(string(out))
}

// witness is an Env that keeps what a service reports.
type witness struct {
	quiet
	mu       sync.Mutex
	troubles map[string]types.Trouble
	work     types.Work
	public   types.Properties
}

func (w *witness) SetTrouble(subject string, t types.Trouble) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.troubles[subject] = t
}

func (w *witness) SetWork(work types.Work)    { w.work = work }
func (w *witness) Publish(p types.Properties) { w.public = p }
func (*witness) SetRestartWish(bool)          {}
func (*witness) SetLack(string)               {}

// clustered is an instance that the test polls itself.
type clustered struct {
	types.Instance
	*witness
	c whole
}

func (c whole) open(name string) clustered { return c.openResource(unitResource(name)) }

func (c whole) openResource(r types.Resource) clustered {
	c.Helper()
	reg, err := registry()
	c.must(err)
	kind, err := reg.Find(r.Type)
	c.must(err)
	w := &witness{troubles: map[string]types.Trouble{}}
	i, err := kind.Code.Open(w, r)
	c.must(err)
	return clustered{i, w, c}
}

// do calls a method of the instance, which must succeed.
func (s clustered) do(method func(context.Context) error) {
	s.c.Helper()
	ctx, cancel := context.WithTimeout(s.c.Context(), typetest.Patience)
	defer cancel()
	s.c.must(method(ctx))
}

func (s clustered) wantActive(want bool) {
	s.c.Helper()
	if got, err := s.Active(s.c.Context()); err != nil || got != want {
		s.c.Fatalf("the probe returns %t (%v), want %t", got, err, want)
	}
}

func (s clustered) wantUnits(property string, want ...string) {
	s.c.Helper()
	if got := s.public.Texts(property); !slices.Equal(got, want) {
		s.c.Fatalf("%s is %q, want %q", property, got, want)
	}
}

// wantTrouble checks that some trouble has a text, or that there is none.
func (s clustered) wantTrouble(text string) {
	s.c.Helper()
	all := ""
	for _, t := range s.troubles {
		all += t.Text
	}
	if !strings.Contains(all, text) || text == "" && all != "" {
		s.c.Fatalf("the troubles are %q, want %q", all, text)
	}
}

func (s clustered) awaitFailure(text string) {
	s.c.Helper()
	var err error
	typetest.Until(s.c.T, "it fails", func() (string, bool) {
		err = s.IsAlive(s.c.Context())
		return "", err != nil
	})
	if !strings.Contains(err.Error(), text) {
		s.c.Fatalf("it fails with %q, want %q", err, text)
	}
	s.do(s.Terminate)
}

// workers checks each way in which a unit is a part.
func (c whole) workers() {
	c.define(
		"app.service", "Wants=app-a.service mailer.service\n"+sleeps,
		"app-a.service", "PartOf=app.service\nAfter=app.service\n"+sleeps,
		"mailer.service", "Requires=spool.service\n"+sleeps+"Restart=always\nRestartSec=0",
		"spool.service", "RefuseManualStop=yes\n"+sleeps,
		"beat.service", "PartOf=app.service\n"+sleeps+"[Install]\nWantedBy=test.target")
	systemctl(c.T, "enable", "beat")
	all := []string{"app.service", "app-a.service", "beat.service", "mailer.service", "spool.service"}
	c.reserve("app.service")
	app := c.open("app")
	for _, stop := range []func(context.Context) error{app.Offline, app.Terminate} {
		systemctl(c.T, "restart", "app", "beat")
		c.is("inactive", all...)
		app.do(app.Online)
		c.want("active", all...)
		app.wantUnits("Units", all...)
		app.do(stop)
		for _, name := range all {
			stopped(c.T, strings.TrimSuffix(name, ".service"))
		}
		app.wantActive(false)
	}

	// A part counts although its main unit is dead, also for a host that has never seen it run.
	c.reserve()
	systemctl(c.T, "start", "app")
	systemctl(c.T, "kill", "--signal=KILL", "app")
	c.want("failed", "app")
	fresh := c.open("app")
	fresh.wantActive(true)
	fresh.do(fresh.Terminate)
	stopped(c.T, "app-a")
	stopped(c.T, "mailer")

	// A slip in the main unit's file hides its parts from systemd.
	c.reserve("app.service")
	app.do(app.Online)
	c.must(os.Remove(filepath.Join(units, "app.service")))
	systemctl(c.T, "daemon-reload")
	c.reserve("app.service")
	fresh.do(fresh.Terminate)
	stopped(c.T, "mailer")
	c.restart("mailer", "inactive")
}

// shared checks that units with other users are neither reserved, probed nor stopped.
func (c whole) shared() {
	others := []string{"cache.service", "logs.service", "base.service", "own.service", "common.service", "run-boot.mount", "run-both.mount"}
	c.define(
		"site.service", "Wants="+strings.Join(others, " ")+"\n"+sleeps,
		"cache.service", sleeps+"[Install]\nWantedBy=test.target",
		"logs.service", "PartOf=site.service local.service\n"+sleeps,
		"base.service", sleeps,
		"own.service", sleeps,
		"common.service", sleeps,
		"second.service", "Wants=common.service\n"+sleeps,
		"local.service", "Wants=base.service run-both.mount\n"+sleeps,
		"run-boot.mount", tmpfs+"/run/boot\n[Install]\nWantedBy=test.target",
		"run-both.mount", tmpfs+"/run/both")
	systemctl(c.T, "enable", "--now", "cache", "run-boot.mount")
	systemctl(c.T, "start", "local")
	c.reserve("site.service", "own.service", "second.service")
	site, own := c.open("site"), c.open("own")
	own.do(own.Online)
	site.wantActive(false)
	site.do(site.Online)
	c.want("active", others...)
	site.do(site.IsAlive)
	site.wantUnits("Units", "site.service")
	site.wantUnits("DependentUnits", "logs.service")
	site.wantTrouble("mounts /run/both, and a move leaves that mounted, because local.service needs it too")
	site.do(site.Terminate)
	c.is("active", slices.Delete(others, 1, 2)...)
	site.wantActive(false)
	c.restart("base", "active")
	c.restart("common", "active")
	own.do(own.Terminate)
}

// mount checks that a file system is mounted only with its service, and that no user keeps it.
func (c whole) mount() {
	c.define(
		"files.service", "RequiresMountsFor=/run/data/sub\n"+sleeps,
		"backup.service", "RequiresMountsFor=/run/data\n[Service]\nType=oneshot\nExecStart=true",
		"backup.timer", "[Timer]\nOnActiveSec=1d",
		"systemd-fsck@data.service", "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=touch /run/checked",
		"run-data.mount", "Requires=systemd-fsck@data.service\nAfter=systemd-fsck@data.service\n"+tmpfs+"/run/data")
	systemctl(c.T, "start", "backup.timer")
	c.reserve("files.service")
	c.restart("files", "inactive")
	c.is("inactive", "run-data.mount")
	if _, err := os.Stat("/run/checked"); err == nil {
		c.Fatal("a standby has checked the file system")
	}
	files := c.open("files")
	files.do(files.Online)
	files.wantUnits("Units", "files.service", "run-data.mount", "systemd-fsck@data.service")
	if !files.work.Outside || files.Instance.(types.Suspender).Suspend(c.Context()) == nil {
		c.Errorf("a mount counts as work that a freeze ends: %+v", files.work)
	}
	files.do(files.Offline)
	c.is("inactive", "run-data.mount", "systemd-fsck@data")

	files.do(files.Online)
	shell := exec.Command("sleep", "1000")
	shell.Dir = "/run/data"
	c.must(shell.Start())
	c.must(exec.Command("mount", "--mkdir", "-t", "tmpfs", "tmpfs", "/run/data/below").Run())
	files.do(files.Terminate)
	files.wantActive(false)
	if err := shell.Wait(); err == nil || exec.Command("mountpoint", "-q", "/run/data").Run() == nil {
		c.Error("it is still mounted")
	}

	c.must(exec.Command("mount", "-t", "tmpfs", "tmpfs", "/run/data").Run())
	files.wantActive(true)
	files.do(files.Offline)
	files.wantActive(false)
}

// clusterMount checks that a service neither mounts nor unmounts the disk of another resource.
func (c whole) clusterMount() {
	c.define("db.service", "RequiresMountsFor=/run/disk\n"+sleeps, "run-disk.mount", tmpfs+"/run/disk")
	c.must(unitgate.Reserve(c.Context(), unitgate.Reservation{Units: []string{"db.service"}, MountPoints: []string{"/run/disk"}}))
	c.restart("db", "inactive")
	c.is("inactive", "run-disk.mount")
	c.must(exec.Command("mount", "--mkdir", "-t", "tmpfs", "tmpfs", "/run/disk").Run())
	db := c.open("db")
	db.wantActive(false)
	db.do(db.Online)
	db.do(db.Terminate)
	c.is("active", "run-disk.mount")
}

// alias checks that a service outlives the name that was typed.
func (c whole) alias() {
	c.define("kv-server.service", sleeps+"[Install]\nAlias=kv.service", "kv-other.service", sleeps+"[Install]\nAlias=kv.service")
	systemctl(c.T, "enable", "kv-server")
	c.reserve("kv.service")
	kv := c.open("kv")
	kv.do(kv.Online)
	kv.wantUnits("Units", "kv-server.service")
	systemctl(c.T, "disable", "kv-server")
	c.reserve("kv.service")
	kv.do(kv.IsAlive)
	kv.wantTrouble("")
	c.wantCheck("kv", "")
	if loaded, err := exec.Command("systemctl", "list-units", "--all", "--no-legend", "kv.service").Output(); err != nil || len(loaded) > 0 {
		c.Errorf("the missing alias is loaded, and its state could replace the service's: %s: %v", loaded, err)
	}
	systemctl(c.T, "enable", "kv-server")
	c.is("active", "kv-server")
	systemctl(c.T, "disable", "kv-server")
	fresh := c.open("kv")
	fresh.wantActive(true)
	fresh.do(fresh.Offline)
	c.restart("kv-server", "inactive")
	fresh.do(fresh.Online)
	c.is("active", "kv-server")

	systemctl(c.T, "enable", "kv-other")
	fresh.do(fresh.Terminate)
	stopped(c.T, "kv-server")
}

// frozen checks that all units are frozen, and that systemd restarts none of them meanwhile.
func (c whole) frozen() {
	c.define(
		"ice.service", "Wants=ice-a.service ice-once.service\n"+sleeps+"Restart=always",
		"ice-a.service", "PartOf=ice.service\n"+sleeps+"Restart=always\nRestartSec=0",
		"ice-once.service", "[Service]\nType=oneshot\nExecStart=true")
	c.reserve() // so that no condition hides a restart
	ice := c.open("ice")
	suspender := ice.Instance.(types.Suspender)
	wantFrozen := func(want string) {
		c.Helper()
		for _, name := range []string{"ice", "ice-a"} {
			if got, _ := os.ReadFile("/sys/fs/cgroup/system.slice/" + name + ".service/cgroup.events"); !strings.Contains(string(got), want) {
				c.Fatalf("%s has %q, want %q", name, got, want)
			}
		}
	}
	ice.do(ice.Online)
	c.want("inactive", "ice-once")
	ice.do(suspender.Suspend)
	wantFrozen("frozen 1")
	ice.do(suspender.Resume)
	wantFrozen("frozen 0")
	ice.do(suspender.Suspend)
	systemctl(c.T, "kill", "--signal=KILL", "ice-a")
	c.want("inactive", "ice-a")
	ice.do(ice.Terminate)
	stopped(c.T, "ice")
	ice.do(ice.Online)
	c.want("active", "ice-a")
	ice.do(ice.Terminate)
}

// target checks that the members of a target are watched, and stop in their order.
func (c whole) target() {
	const notes = "ExecStop=sh -c 'sleep $PAUSE; echo %N >>/run/order'\nEnvironment=PAUSE="
	c.define(
		"stack.target", "Wants=front.service back.service setup.service",
		"front.service", "After=back.service\n"+sleeps+notes+"0.2\nRestart=always\n[Install]\nWantedBy=test.target",
		"back.service", sleeps+notes+"0",
		"setup.service", "[Service]\nType=oneshot\nExecStart=true",
		"empty.target", "")
	systemctl(c.T, "enable", "front")
	c.reserve("stack.target")
	c.wantCheck("stack.target", "")
	c.wantCheck("empty.target", "starts no unit of its own")
	c.restart("stack.target", "inactive")
	c.is("inactive", "front", "back")
	stack := c.open("stack.target")
	stack.do(stack.Online)
	c.is("active", "front", "back")
	stack.do(stack.IsAlive)
	stack.do(stack.Offline)
	if order, _ := os.ReadFile("/run/order"); string(order) != "front\nback\n" {
		c.Errorf("the units have stopped in the order %q", order)
	}
	stack.do(stack.Online)
	systemctl(c.T, "kill", "--signal=KILL", "front")
	stack.awaitFailure("front.service is failed")
	stopped(c.T, "back")
}

// connections checks that the instances of a socket with Accept=yes end with it.
func (c whole) connections() {
	c.define("echo.socket", "[Socket]\nListenStream=/run/echo\nAccept=yes", "echo@.service", "[Service]\nExecStart=cat\nStandardInput=socket")
	c.reserve("echo.socket")
	c.wantCheck("echo.socket", "")
	c.restart("echo.socket", "inactive")
	echo := c.open("echo.socket")
	for _, stop := range []func(context.Context) error{echo.Offline, echo.Terminate} {
		echo.do(echo.Online)
		client, err := net.Dial("unix", "/run/echo")
		c.must(err)
		c.must(client.SetDeadline(time.Now().Add(typetest.Patience)))
		_, err = client.Write([]byte("x"))
		c.must(err)
		_, err = client.Read(make([]byte, 1))
		c.must(err)
		echo.do(echo.IsAlive)
		echo.wantUnits("Units") // a connection is not worth a write to the database
		echo.do(stop)
		echo.wantActive(false)
		if _, err = client.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
			c.Errorf("the connection is still open: %v", err)
		}
		c.must(client.Close())
	}
}

// dependents checks that what a stop takes down returns with the next start.
func (c whole) dependents() {
	c.define(
		"store.service", sleeps,
		"shop.service", "Requires=store.service\nAfter=store.service\n"+sleeps,
		"till.service", "BindsTo=shop.service\nAfter=shop.service\n"+sleeps,
		"bound.service", "BindsTo=store.service\nAfter=store.service\n"+sleeps,
		"unused.service", "Requires=store.service\n"+sleeps+"[Install]\nWantedBy=test.target",
		"api.service", "Requires=store.service\n"+sleeps)
	systemctl(c.T, "enable", "unused")
	c.reserve("store.service", "api.service")
	store, api := c.open("store"), c.open("api")
	store.do(store.Online)
	api.do(api.Online)
	systemctl(c.T, "start", "till", "bound")
	store.do(store.IsAlive)
	all := []string{"api.service", "bound.service", "shop.service", "till.service"}
	store.wantUnits("DependentUnits", all...)

	store.do(store.Offline)
	c.want("inactive", all...)
	api.do(api.IsAlive)
	api.wantTrouble("api.service is stopped with store.service")
	store.do(store.Online)
	c.want("active", all...)
	api.do(api.IsAlive)
	api.wantTrouble("")

	store.do(store.IsAlive)
	systemctl(c.T, "kill", "--signal=KILL", "store")
	c.want("inactive", "bound")
	store.awaitFailure("store.service is failed")
	api.do(api.Offline)
	store.do(store.Online)
	c.want("active", all[1:]...)
	c.is("inactive", "api", "unused")
	store.do(store.Terminate)
}

// later checks that a new part is reserved and stopped.
func (c whole) later() {
	c.define("grow.service", sleeps)
	c.reserve("grow.service")
	grow := c.open("grow")
	grow.do(grow.Online)
	c.define("leaf@.service", "PartOf=grow.service\n"+sleeps)
	systemctl(c.T, "start", "leaf@1")
	grow.do(grow.IsAlive)
	grow.wantUnits("Units", "grow.service", "leaf@1.service")
	c.reserve("grow.service")
	grow.do(grow.Offline)
	c.restart("leaf@1", "inactive")
	grow.do(grow.Online)
	c.want("active", "leaf@1")

	// Units that come and go are stopped, but do not pile up.
	systemctl(c.T, "stop", "leaf@1")
	c.must(exec.Command("systemd-run", "--quiet", "--unit=task", "-p", "DefaultDependencies=no", "-p", "PartOf=grow.service", "sleep", "1000").Run())
	c.reserve("grow.service")
	grow.do(grow.IsAlive)
	grow.wantUnits("Units", "grow.service")
	systemctl(c.T, "kill", "--signal=KILL", "grow")
	grow.awaitFailure("grow.service is failed")
	stopped(c.T, "task")
	c.restart("leaf@1", "active")
}

// failedPart checks that the crash of a worker is reported and repaired, and spares the main unit.
func (c whole) failedPart() {
	c.define("hub.service", "Wants=hub-a.service\n"+sleeps, "hub-a.service", sleeps)
	c.reserve("hub.service")
	hub := c.open("hub")
	hub.do(hub.Online)
	c.want("active", "hub-a")
	before := c.show("hub", "MainPID")
	systemctl(c.T, "kill", "--signal=KILL", "hub-a")
	c.want("failed", "hub-a")
	hub.do(hub.IsAlive)
	hub.wantTrouble("hub-a.service is a part of hub.service, and has failed")
	c.want("active", "hub-a")
	hub.do(hub.LooksAlive)
	hub.wantTrouble("")
	if now := c.show("hub", "MainPID"); now != before {
		c.Errorf("the main process was %s, and is %s", before, now)
	}
	hub.do(hub.Terminate)
}

// loaded checks that a probe does not make systemd read a unit again, and that a start does.
func (c whole) loaded() {
	c.define("calm.service", "Description=old\n"+sleeps)
	c.reserve("calm.service")
	c.want("active", "clusd-reserved.target")
	write(c.T, filepath.Join(units, "calm.service"), "[Unit]\nDefaultDependencies=no\nDescription=new\n"+sleeps)
	calm := c.open("calm")
	calm.wantActive(false)
	if got := c.show("calm", "Description"); got != "old" {
		c.Errorf("after a probe the unit is %q", got)
	}
	calm.do(calm.Online)
	if got := c.show("calm", "Description"); got != "new" {
		c.Errorf("after a start the unit is %q", got)
	}
	calm.do(calm.Terminate)
}

// givenBack checks that a node which can no longer own a service keeps it while a boot would start
// it.
func (c whole) givenBack() {
	c.define("gone.service", sleeps+"[Install]\nWantedBy=test.target", "mine.service", sleeps+"[Install]\nWantedBy=test.target")
	systemctl(c.T, "enable", "gone", "mine")
	c.reserve("gone.service")
	elsewhere := unitgate.Reservation{Elsewhere: []string{"gone.service", "mine.service"}}
	c.must(unitgate.Reserve(c.Context(), elsewhere))
	c.restart("gone", "inactive")
	c.restart("mine", "active")
	systemctl(c.T, "disable", "gone")
	c.must(unitgate.Reserve(c.Context(), elsewhere))
	systemctl(c.T, "enable", "gone")
	c.must(unitgate.Reserve(c.Context(), elsewhere))
	c.restart("gone", "active")
}

// persistentTimer checks that only a timer that catches up has a note.
func (c whole) persistentTimer() {
	const yearly = "[Timer]\nOnCalendar=yearly\nUnit=sweep.service\n"
	c.define("sweep.service", sleeps, "keen.timer", yearly+"Persistent=true", "lax.timer", yearly)
	for name, note := range map[string]string{"keen.timer": "can repeat or skip a run", "lax.timer": ""} {
		timer := c.open(name)
		timer.do(timer.Online)
		timer.wantTrouble(note)
		timer.do(timer.Offline)
	}
}

// typos checks that a name which no unit has fails its start, and blocks no stop.
func (c whole) typos() {
	for _, name := range []string{"nothing", "a+b", "pool@", "nothing.socket", "nothing.target", "a+b.socket", "nothing.timer", "\u00e4"} {
		c.reserve(unitgate.Name(name))
		s := c.open(name)
		if s.Online(c.Context()) == nil || types.CheckService(c.Context(), name) == nil {
			c.Errorf("%s is accepted", name)
		}
		s.do(s.Terminate)
		s.wantActive(false)
		c.must(s.Close())
	}
}
