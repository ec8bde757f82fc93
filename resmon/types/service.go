package types

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"
)

// service implements Generic Service: a systemd unit, or a script in /etc/init.d on systems without
// systemd (SysV, OpenRC).
type service struct{}

// runsSystemd exists if systemd booted the system. sd_booted(3) makes the same check.
const runsSystemd = "/run/systemd/system"

// initScripts holds the services of a system without systemd.
const initScripts = "/etc/init.d"

func (service) Open(env Env, r Resource) (Instance, error) {
	name := r.Properties.Text("ServiceName")
	if _, err := os.Stat(runsSystemd); err == nil {
		if filepath.Ext(name) != ".service" {
			name += ".service"
		}
		return &unit{env: env, resource: r, name: name}, nil
	}
	return &initScript{env: env, resource: r, path: filepath.Join(initScripts, name)}, nil
}

// unit is a systemd service. Its processes are children of systemd and run in systemd's cgroups.
type unit struct {
	env      Env
	resource Resource
	name     string
	ran      atomic.Bool // seen running since Online

	mu   sync.Mutex // guards what follows
	away time.Time  // start of an external restart, or zero
}

// ownUnit is the unit that clusd runs in.
const ownUnit = "clusd.service"

// reexecTime is how long systemd may be unreachable, for example while it re-executes itself during
// an upgrade.
const reexecTime = 10 * time.Second

// with runs f with a connection to systemd. Calls are rare enough to use one connection each, and
// no connection outlives a host. When systemd re-executes itself, it closes all connections and job
// results are lost, so with runs f again.
func (u *unit) with(ctx context.Context, f func(*dbus.Conn) error) error {
	for end := time.Now().Add(reexecTime); ; {
		conn, err := connect(ctx)
		if err == nil {
			err = f(conn)
			lost := !conn.Connected()
			conn.Close()
			if err == nil || !lost {
				return err
			}
			end = time.Now().Add(reexecTime)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(100 * time.Millisecond):
		}
		if time.Now().After(end) {
			return err
		}
	}
}

func connect(ctx context.Context) (*dbus.Conn, error) {
	conn, err := dbus.NewSystemdConnectionContext(ctx)
	if err != nil { // only root may use the private socket
		conn, err = dbus.NewSystemConnectionContext(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("connect to systemd: %w", err)
	}
	return conn, nil
}

// enqueue asks systemd for a job. It is conn.StartUnitContext or stop.
type enqueue func(ctx context.Context, name, mode string, result chan<- string) (int, error)

// job has systemd start or stop a unit, and waits for it.
func job(ctx context.Context, conn *dbus.Conn, verb, name string, ask enqueue) error {
	result := make(chan string, 1)
	if _, err := ask(ctx, name, "replace", result); err != nil {
		return fmt.Errorf("%s %s: %w", verb, name, err)
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for conn.Connected() {
		select {
		case r := <-result:
			if r != "done" {
				return fmt.Errorf("%s %s: systemd says %q", verb, name, r)
			}
			return nil
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%s %s: %w", verb, name, ctx.Err())
		}
	}
	return fmt.Errorf("%s %s: the connection to systemd has ended", verb, name)
}

// stop returns a function that asks systemd to stop a unit. A unit that is ordered before
// clusd.service stops after it. If clusd.service is stopping, each would wait for the other, so the
// ordering is then ignored.
func stop(conn *dbus.Conn) enqueue {
	return func(ctx context.Context, name, mode string, result chan<- string) (int, error) {
		id, err := conn.StopUnitContext(ctx, name, mode, result)
		if err != nil {
			return id, err
		}
		own, err := conn.ListUnitsByNamesContext(ctx, []string{ownUnit})
		if err == nil && len(own) > 0 && (own[0].JobType == "stop" || own[0].JobType == "restart") {
			// The same job, without its ordering.
			_, err = conn.StopUnitContext(ctx, name, "ignore-dependencies", nil)
		}
		return id, err
	}
}

// related returns the units listed in a property of a unit. For example, TriggeredBy lists the
// units that start it automatically, as a socket does on its next connection.
func related(ctx context.Context, conn *dbus.Conn, name, property string) ([]string, error) {
	p, err := conn.GetUnitPropertyContext(ctx, name, property)
	if err != nil {
		return nil, fmt.Errorf("read %s of %s: %w", property, name, err)
	}
	names, _ := p.Value.Value().([]string)
	return names, nil
}

// follows reports whether a unit is ordered after clusd, directly or indirectly. That includes
// every unit that starts after multi-user.target.
func follows(ctx context.Context, conn *dbus.Conn, name string) (bool, error) {
	for names, i := []string{name}, 0; i < len(names); i++ {
		after, err := related(ctx, conn, names[i], "After")
		if err != nil || slices.Contains(after, ownUnit) {
			return err == nil, err
		}
		for _, a := range after {
			if !slices.Contains(names, a) {
				names = append(names, a)
			}
		}
	}
	return false, nil
}

// refuseUmbrella rejects a unit that runs nothing and only groups other units, such as Debian's
// postgresql.service. Such a unit stays active when its parts fail, and is inactive while they are
// still stopping. nfs-server.service also has parts, but is accepted because it runs more than
// true(1).
func (u *unit) refuseUmbrella(ctx context.Context, conn *dbus.Conn) error {
	kind, err := conn.GetServicePropertyContext(ctx, u.name, "Type")
	if err != nil || kind.Value.Value() != "oneshot" {
		return err
	}
	start, err := conn.GetServicePropertyContext(ctx, u.name, "ExecStart")
	if err != nil {
		return err
	}
	commands, _ := start.Value.Value().([][]any) // each starts with the path of its executable
	if slices.ContainsFunc(commands, func(c []any) bool { return filepath.Base(fmt.Sprint(c[0])) != "true" }) {
		return nil
	}
	parts, err := related(ctx, conn, u.name, "ConsistsOf")
	parts = slices.DeleteFunc(parts, func(name string) bool { return filepath.Ext(name) != ".service" })
	if err != nil || len(parts) == 0 {
		return err
	}
	return &Failure{Retry: RetryNowhere, Err: fmt.Errorf("property ServiceName: %s runs nothing itself and does not reflect the state of the units that it starts: use %s",
		u.name, strings.Join(parts, " or "))}
}

// state returns the unit's status from systemd.
func (u *unit) state(ctx context.Context, conn *dbus.Conn) (dbus.UnitStatus, error) {
	units, err := conn.ListUnitsByNamesContext(ctx, []string{u.name})
	if err != nil {
		return dbus.UnitStatus{}, fmt.Errorf("query %s: %w", u.name, err)
	}
	if len(units) == 0 {
		return dbus.UnitStatus{}, fmt.Errorf("systemd does not know %s", u.name)
	}
	s := units[0]
	if s.LoadState == "not-found" || s.LoadState == "bad-setting" || s.LoadState == "error" {
		err = fmt.Errorf("%s: systemd says %q", u.name, s.LoadState)
	}
	return s, err
}

func (u *unit) Online(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		if err := u.configure(ctx, conn, false); err != nil {
			return err
		}
		if err := u.refuseUmbrella(ctx, conn); err != nil {
			return err
		}
		triggers, err := related(ctx, conn, u.name, "TriggeredBy")
		if err != nil {
			return err
		}
		var warnings []string
		for _, name := range append(triggers, u.name) {
			p, unknown := conn.GetUnitPropertyContext(ctx, name, "UnitFileState")
			if unknown != nil || p.Value.Value() != "enabled" {
				continue
			}
			warnings = append(warnings, name+" is enabled: it starts the service on every node; disable it")
			if name != u.name { // Offline stopped the trigger, and the service may need the socket
				// If the service needs it, its own start fails.
				_ = job(ctx, conn, "start", name, conn.StartUnitContext)
			}
		}
		if err = job(ctx, conn, "start", u.name, conn.StartUnitContext); err != nil {
			return err
		}
		u.ran.Store(false)
		s, err := u.state(ctx, conn)
		if err == nil {
			err = u.alive(ctx, conn, s)
		}
		if err != nil {
			return err
		}
		if !u.ran.Load() {
			warnings = append(warnings, u.name+" has exited and runs nothing: no failure will be noticed")
		}
		u.env.Status(strings.Join(warnings, "; "), 0)
		return nil
	})
}

// configure writes a drop-in for the unit, which lasts until the next reboot. The drop-in passes
// StartupParameters as an environment variable. It also orders the unit before clusd, so that at
// shutdown clusd stops the group in dependency order first. A start does not wait for a systemd
// reload just for the ordering; a later poll adds it. A unit that is ordered after clusd keeps its
// order, because systemd breaks a cycle by dropping a job, which may be clusd's stop.
func (u *unit) configure(ctx context.Context, conn *dbus.Conn, started bool) error {
	dir := filepath.Join(runsSystemd, u.name+".d")
	file := filepath.Join(dir, "50-clusd.conf")
	order, environment := "[Unit]\nBefore="+ownUnit+"\n", ""
	if p := u.resource.Properties.Text("StartupParameters"); p != "" {
		quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`).Replace(p)
		environment = "[Service]\nEnvironment=\"CLUSD_SERVICE_PARAMETERS=" + quoted + "\"\n"
	}
	old, _ := os.ReadFile(file)
	if string(old) == order+environment || !started && !strings.Contains(string(old)+environment, "Environment=") {
		return nil
	}
	cycle, err := follows(ctx, conn, u.name)
	if cycle {
		order = ""
	}
	if err != nil || string(old) == order+environment {
		return err
	}
	if err = errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(file, []byte(order+environment), 0o644)); err != nil {
		return err
	}
	if err = conn.ReloadContext(ctx); err != nil {
		// Systemd still has the old content, so the next call retries.
		return errors.Join(err, os.WriteFile(file, old, 0o644))
	}
	return nil
}

// Offline stops the unit's triggers and then the unit.
func (u *unit) Offline(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		triggers, err := related(ctx, conn, u.name, "TriggeredBy")
		for _, name := range append(triggers, u.name) {
			err = errors.Join(err, job(ctx, conn, "stop", name, stop(conn)))
		}
		return err
	})
}

// Terminate kills the unit's processes, and stops the unit and its triggers.
func (u *unit) Terminate(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		for wait := time.Millisecond; ; wait = min(2*wait, 100*time.Millisecond) {
			if active, err := u.runs(ctx, conn); err != nil || !active {
				return err
			}
			triggers, err := related(ctx, conn, u.name, "TriggeredBy")
			if err = errors.Join(err, u.killFrozen(ctx, conn)); err != nil {
				return err
			}
			for _, name := range triggers {
				_, _ = stop(conn)(ctx, name, "replace", nil) // the next iteration checks the result
			}
			result := make(chan string, 1)
			if _, err := stop(conn)(ctx, u.name, "replace", result); err != nil {
				return fmt.Errorf("stop %s: %w", u.name, err)
			}
			_ = conn.KillUnitWithTarget(ctx, u.name, dbus.All, int32(unix.SIGKILL))
			select {
			case <-result:
			case <-time.After(wait):
			case <-ctx.Done():
				return fmt.Errorf("stop %s: %w", u.name, ctx.Err())
			}
		}
	})
}

// runs reports whether a process of the unit exists, may exist, or may be started by a trigger.
// Processes can remain in an inactive unit that has KillMode=process or failed to stop. A unit that
// systemd does not know has none.
func (u *unit) runs(ctx context.Context, conn *dbus.Conn) (active bool, err error) {
	units, err := conn.ListUnitsByNamesContext(ctx, []string{u.name})
	if err != nil || len(units) == 0 { // systemd omits invalid unit names
		return false, err
	}
	triggers, err := related(ctx, conn, u.name, "TriggeredBy")
	if err == nil && len(triggers) > 0 {
		var more []dbus.UnitStatus
		more, err = conn.ListUnitsByNamesContext(ctx, triggers)
		units = append(units, more...)
	}
	for _, s := range units {
		active = active || s.ActiveState != "inactive" && s.ActiveState != "failed"
	}
	if err != nil || active {
		return active, err
	}
	group, err := u.cgroup(ctx, conn)
	if err != nil || group == "" {
		return false, err
	}
	b, err := os.ReadFile(filepath.Join(string(group), "cgroup.events")) // covers child cgroups too
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
		return false, nil
	}
	return strings.Contains(string(b), "populated 1"), err
}

// alive returns an error if the unit has failed. It also detects the exit of a daemon started by a
// script in /etc/init.d: systemd does not know the main process of such a unit, and reports it as
// active with no process left. If systemd does know the main process, the unit stays active only
// after a clean exit that its configuration allows.
func (u *unit) alive(ctx context.Context, conn *dbus.Conn, s dbus.UnitStatus) error {
	failed := !up(s)
	switch {
	case s.SubState == "running":
		u.ran.Store(true)
	case s.SubState == "exited" && u.ran.Load():
		// Also set after the process has exited.
		process, err := conn.GetServicePropertyContext(ctx, u.name, "ExecMainPID")
		if err != nil {
			return fmt.Errorf("query %s: %w", u.name, err)
		}
		failed = process.Value.Value() == uint32(0)
	}
	if failed {
		return fmt.Errorf("%s is %s (%s)", u.name, s.ActiveState, s.SubState)
	}
	return nil
}

func up(s dbus.UnitStatus) bool { return s.ActiveState == "active" || s.ActiveState == "reloading" }

// restarting reports whether an external job is stopping or starting the unit, as package upgrades
// do. That is tolerated for up to PendingTimeout, because a failure would kill the unit while it is
// writing its data to disk.
func (u *unit) restarting(s dbus.UnitStatus) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case up(s) || s.JobType == "":
		u.away = time.Time{}
		return false
	case u.away.IsZero():
		u.away = time.Now()
	}
	return time.Since(u.away) < cmp.Or(u.resource.PendingTimeout, DefaultPendingTimeout)
}

func (u *unit) LooksAlive(ctx context.Context) error { return u.IsAlive(ctx) }

func (u *unit) IsAlive(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		s, err := u.state(ctx, conn)
		if err != nil || u.restarting(s) {
			return err
		}
		if err = u.alive(ctx, conn, s); err == nil {
			_ = u.configure(ctx, conn, true) // the next poll retries
		}
		return err
	})
}

// Active reports whether a process of the unit may be running, whoever started it.
func (u *unit) Active(ctx context.Context) (active bool, err error) {
	err = u.with(ctx, func(conn *dbus.Conn) error {
		active, err = u.runs(ctx, conn)
		return err
	})
	return active, err
}

func (u *unit) Close() error { return nil }

func orDefault(d, fallback time.Duration) time.Duration {
	if d == 0 {
		return fallback
	}
	return d
}
