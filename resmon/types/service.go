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

// service is the code of Generic Service: a unit of systemd where that runs, a script in /etc/init.d elsewhere (SysV, OpenRC).
type service struct{}

// runsSystemd is there if the system was booted by systemd; sd_booted(3) looks at the same.
const runsSystemd = "/run/systemd/system"

// initScripts is where services are without systemd.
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

// initScript is a service of a system without systemd. What the script leaves running is in the resource's scope, so it can be
// ended even if the script cannot.
type initScript struct {
	env      Env
	resource Resource
	path     string
}

// run runs the script. No exit status says that it does not know a verb: the Linux Standard Base has 3 for that, but for
// "not running" too.
func (s *initScript) run(ctx context.Context, verb string) error {
	env := append(s.env.Environ(), "CLUSD_SERVICE_PARAMETERS="+s.resource.Properties.Text("StartupParameters"))
	return runVerb(ctx, s.env, s.path, verb, env, -1)
}

func (s *initScript) Online(ctx context.Context) error {
	if err := s.run(ctx, "start"); err != nil {
		return err
	}
	return s.IsAlive(ctx)
}

func (s *initScript) Offline(ctx context.Context) error {
	if err := s.run(ctx, "stop"); err != nil {
		return err
	}
	return end(ctx, s.env.Scope(), nil) // the script may not have waited
}

func (s *initScript) Terminate(ctx context.Context) error {
	if _, err := os.Stat(s.path); err == nil {
		_ = s.run(ctx, "stop") // Active says whether it was enough
	}
	return s.env.Scope().Kill(ctx)
}

func (s *initScript) LooksAlive(ctx context.Context) error { return s.IsAlive(ctx) }
func (s *initScript) IsAlive(ctx context.Context) error    { return s.run(ctx, "status") }

// Active asks for the status: 0 is running; 1 to 3 are dead or not running; 4 is not known.
func (s *initScript) Active(ctx context.Context) (bool, error) {
	if _, err := os.Stat(s.path); err != nil {
		return false, nil
	}
	err := s.run(ctx, "status")
	exit := (*Exit)(nil)
	switch {
	case err == nil:
		return true, nil
	case errors.As(err, &exit) && exit.Signal == 0 && exit.Status <= 3:
		return false, nil
	}
	return false, fmt.Errorf("cannot tell whether it is active: %w", err)
}

func (s *initScript) Close() error { return nil }

// unit is a service of systemd. Its processes are systemd's children and in systemd's control groups.
type unit struct {
	env      Env
	resource Resource
	name     string
	ran      atomic.Bool // it has been seen running since Online

	mu   sync.Mutex // guards what follows
	away time.Time  // since when somebody restarts it, or zero
}

// ownUnit is the unit that clusd runs in.
const ownUnit = "clusd.service"

// reexecTime is how long systemd may not answer, as while an upgrade has it execute itself anew.
const reexecTime = 10 * time.Second

// with runs f with a connection to systemd. Calls are rare enough for one connection each, and none outlives a host. When systemd executes itself anew
// all connections end, and nobody is told what becomes of a job: then f runs again.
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
	if err != nil { // the private socket is for root alone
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

// stop returns what asks systemd to stop a unit. Units that are ordered before clusd's own stop after it: when that is to stop, each would wait for the other.
func stop(conn *dbus.Conn) enqueue {
	return func(ctx context.Context, name, mode string, result chan<- string) (int, error) {
		id, err := conn.StopUnitContext(ctx, name, mode, result)
		if err != nil {
			return id, err
		}
		own, err := conn.ListUnitsByNamesContext(ctx, []string{ownUnit})
		if err == nil && len(own) > 0 && (own[0].JobType == "stop" || own[0].JobType == "restart") {
			_, err = conn.StopUnitContext(ctx, name, "ignore-dependencies", nil) // the same job, which now waits for nobody
		}
		return id, err
	}
}

// related returns the units that a property of one names: TriggeredBy has those that start it by themselves, a socket with its next connection.
func related(ctx context.Context, conn *dbus.Conn, name, property string) ([]string, error) {
	p, err := conn.GetUnitPropertyContext(ctx, name, property)
	if err != nil {
		return nil, fmt.Errorf("look at %s of %s: %w", property, name, err)
	}
	names, _ := p.Value.Value().([]string)
	return names, nil
}

// follows tells whether a unit is ordered after clusd, also by others between them, as all are that start after multi-user.target.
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

// refuseUmbrella refuses a unit that runs nothing but stands for others, as Debian's postgresql.service: it is active whatever becomes of them, and
// inactive while they still stop. nfs-server.service, which has parts as well, does work of its own, and not true(1).
func (u *unit) refuseUmbrella(ctx context.Context, conn *dbus.Conn) error {
	kind, err := conn.GetServicePropertyContext(ctx, u.name, "Type")
	if err != nil || kind.Value.Value() != "oneshot" {
		return err
	}
	start, err := conn.GetServicePropertyContext(ctx, u.name, "ExecStart")
	if err != nil {
		return err
	}
	commands, _ := start.Value.Value().([][]any) // each begins with the path of its program
	if slices.ContainsFunc(commands, func(c []any) bool { return filepath.Base(fmt.Sprint(c[0])) != "true" }) {
		return nil
	}
	parts, err := related(ctx, conn, u.name, "ConsistsOf")
	parts = slices.DeleteFunc(parts, func(name string) bool { return filepath.Ext(name) != ".service" })
	if err != nil || len(parts) == 0 {
		return err
	}
	return &Failure{Retry: RetryNowhere, Err: fmt.Errorf("property ServiceName: %s runs nothing itself and does not tell how those are that it starts: use %s",
		u.name, strings.Join(parts, " or "))}
}

// state returns what systemd says of the unit.
func (u *unit) state(ctx context.Context, conn *dbus.Conn) (dbus.UnitStatus, error) {
	units, err := conn.ListUnitsByNamesContext(ctx, []string{u.name})
	if err != nil {
		return dbus.UnitStatus{}, fmt.Errorf("look at %s: %w", u.name, err)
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
			if name != u.name { // Offline has stopped it, and the service may need the socket
				_ = job(ctx, conn, "start", name, conn.StartUnitContext) // if so, it says so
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
			warnings = append(warnings, u.name+" has done its work and runs nothing: no failure will be noticed")
		}
		u.env.Status(strings.Join(warnings, "; "), 0)
		return nil
	})
}

// configure gives the unit a drop-in, which is gone after a restart of the machine: StartupParameters as an environment variable, and the order in which that
// stops the unit: not before clusd, which stops its group from the top. The order alone is no reason to have a start wait until systemd has read all units again.
// A unit that follows clusd keeps its own order: systemd breaks a cycle by dropping a job, which may be clusd's stop.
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
		return errors.Join(err, os.WriteFile(file, old, 0o644)) // which systemd still has: the next call tries again
	}
	return nil
}

// Offline stops what would start the unit again, and then the unit.
func (u *unit) Offline(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		triggers, err := related(ctx, conn, u.name, "TriggeredBy")
		for _, name := range append(triggers, u.name) {
			err = errors.Join(err, job(ctx, conn, "stop", name, stop(conn)))
		}
		return err
	})
}

// Terminate kills the unit's processes, and stops it and what would start it again.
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
				_, _ = stop(conn)(ctx, name, "replace", nil) // the next round sees what came of it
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

// runs is true in every state in which a process may run or be started by another unit, and while one does: a unit with KillMode=process leaves
// some, as does one that failed to stop. A unit that systemd does not know has none.
func (u *unit) runs(ctx context.Context, conn *dbus.Conn) (active bool, err error) {
	units, err := conn.ListUnitsByNamesContext(ctx, []string{u.name})
	if err != nil || len(units) == 0 { // systemd leaves out a name that no unit can have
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
	b, err := os.ReadFile(filepath.Join(string(group), "cgroup.events")) // of those below it, too
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
		return false, nil
	}
	return strings.Contains(string(b), "populated 1"), err
}

// alive also tells the end of what a script in /etc/init.d has started: systemd calls that active without a process, and does not know which one was
// the main one. Where it knows, only a clean end leaves the unit active, and the unit says that this is well.
func (u *unit) alive(ctx context.Context, conn *dbus.Conn, s dbus.UnitStatus) error {
	failed := !up(s)
	switch {
	case s.SubState == "running":
		u.ran.Store(true)
	case s.SubState == "exited" && u.ran.Load():
		process, err := conn.GetServicePropertyContext(ctx, u.name, "ExecMainPID") // also of one that has ended
		if err != nil {
			return fmt.Errorf("look at %s: %w", u.name, err)
		}
		failed = process.Value.Value() == uint32(0)
	}
	if failed {
		return fmt.Errorf("%s is %s (%s)", u.name, s.ActiveState, s.SubState)
	}
	return nil
}

func up(s dbus.UnitStatus) bool { return s.ActiveState == "active" || s.ActiveState == "reloading" }

// restarts tells whether somebody has systemd stop or start the unit, as upgrades of packages do. That is no failure for as long as Online and Offline
// may take: after a failure it would be killed while it writes what it has in memory.
func (u *unit) restarts(s dbus.UnitStatus) bool {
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
		if err != nil || u.restarts(s) {
			return err
		}
		if err = u.alive(ctx, conn, s); err == nil {
			_ = u.configure(ctx, conn, true) // the next poll tries again
		}
		return err
	})
}

// Active tells whether a process of the unit may run, whoever started it.
func (u *unit) Active(ctx context.Context) (active bool, err error) {
	err = u.with(ctx, func(conn *dbus.Conn) error {
		active, err = u.runs(ctx, conn)
		return err
	})
	return active, err
}

func (u *unit) Close() error { return nil }

func orDefault(d, standard time.Duration) time.Duration {
	if d == 0 {
		return standard
	}
	return d
}
