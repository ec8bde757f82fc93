package types

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unitgate"
)

// service implements Generic Service: a systemd unit, or a script in /etc/init.d on systems without
// systemd (SysV, OpenRC).
type service struct{}

// runsSystemd exists if systemd booted the system. sd_booted(3) makes the same check.
const runsSystemd = unitgate.RuntimeDir

// initScripts holds the services of a system without systemd.
const initScripts = "/etc/init.d"

func (service) Open(env Env, r Resource) (Instance, error) {
	name := r.Properties.Text("ServiceName")
	if !unitgate.Booted() {
		return &initScript{env: env, resource: r, path: filepath.Join(initScripts, name)}, nil
	}
	owned := &ownedUnit{unit: newUnit(env, r, unitgate.Name(name))}
	if unitgate.IsTimer(name) {
		return &timer{ownedUnit: owned, jobs: map[string]*unit{}}, nil
	}
	return owned, nil
}

func newUnit(env Env, r Resource, name string) *unit {
	return &unit{env: env, resource: r, name: name, completing: make(chan struct{}, 1)}
}

// unit is a systemd service. Its processes are children of systemd and run in systemd's cgroups.
type unit struct {
	env      Env
	resource Resource
	name     string
	ran      atomic.Bool   // seen running since Online
	started  atomic.Uint64 // time of the last Online, in microseconds since the boot
	copying  atomic.Bool   // the journal is being read

	completing chan struct{} // held by completeStop

	mu   sync.Mutex // guards what follows
	away time.Time  // start of an external restart, or zero
}

// ownUnit is the unit that clusd runs in.
const ownUnit = unitgate.OwnUnit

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

func connect(ctx context.Context) (*dbus.Conn, error) { return unitgate.Connect(ctx) }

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

// related returns the units listed in a property of a unit.
func related(ctx context.Context, conn *dbus.Conn, name, property string) ([]string, error) {
	p, err := conn.GetUnitPropertyContext(ctx, name, property)
	if err != nil {
		return nil, fmt.Errorf("read %s of %s: %w", property, name, err)
	}
	names, _ := p.Value.Value().([]string)
	return names, nil
}

// refusal returns why the cluster could not watch or stop a unit with these properties, or "".
func (p unitProperties) refusal() string {
	start, upholders := p.commands("ExecStart"), property[[]string](p, "UpheldBy")
	parts := slices.DeleteFunc(property[[]string](p, "ConsistsOf"), func(name string) bool { return filepath.Ext(name) != ".service" })
	works := func(c unitCommand) bool { return filepath.Base(c.path) != "true" }
	escapes := func(c unitCommand) bool { return c.usesContainer() && !strings.Contains(c.String(), "--cgroups=split") }
	switch {
	// A unit such as Debian's postgresql.service stays active when its parts fail, and is inactive
	// while they are still stopping. nfs-server.service also has parts, but runs more than true(1).
	case p.is("Type", "oneshot") && len(parts) > 0 && !slices.ContainsFunc(start, works):
		return "runs nothing itself and does not reflect the state of the units that it starts: use " + strings.Join(parts, " or ")
	case slices.ContainsFunc(start, escapes) && len(p.stopCommands()) == 0:
		return "starts a container, which would survive a kill of the unit: add an ExecStop= that removes it, or use the type Container"
	case len(upholders) > 0:
		return "cannot stay stopped: remove it from Upholds= of " + strings.Join(upholders, " and ")
	}
	return ""
}

// prepare checks and configures the unit for a start, and returns its triggers.
func (u *unit) prepare(ctx context.Context, conn *dbus.Conn) (triggers []string, err error) {
	if err = u.configure(ctx, conn, false); err != nil {
		return nil, err
	}
	p, err := readUnit(ctx, conn, u.name)
	if err != nil {
		return nil, err
	}
	u.noteRestartWish(p)
	if why := p.refusal(); why != "" {
		return nil, &Failure{Retry: RetryNowhere, Err: fmt.Errorf("property ServiceName: %s %s", u.name, why)}
	}
	// The cluster limits the restarts, so systemd's count of starts must not refuse this one.
	_ = conn.ResetFailedUnitContext(ctx, u.name) // it may not be loaded
	if len(p.stopCommands()) > 0 {               // nothing of an earlier stop may count for the next
		err = errors.Join(removeCleanup(ctx, conn, cleanupUnit(p)), os.RemoveAll(stopRecordFile(p)))
	}
	return property[[]string](p, "TriggeredBy"), errors.Join(err, u.disableRestart(ctx, conn, p))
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
	return units[0], nil
}

func (u *unit) Online(ctx context.Context) error {
	u.beginRun()
	err := u.start(ctx)
	if err != nil {
		u.copyJournal(ctx)
	}
	return err
}

func (u *unit) start(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		triggers, err := u.prepare(ctx, conn)
		if err != nil {
			return err
		}
		for _, name := range triggers { // Offline stopped them, and the service may need a socket
			if p, unknown := conn.GetUnitPropertyContext(ctx, name, "UnitFileState"); unknown == nil && p.Value.Value() == "enabled" {
				_ = job(ctx, conn, "start", name, conn.StartUnitContext) // if the service needs it, its own start fails
			}
		}
		u.noteWork(ctx, conn)
		refused := job(ctx, conn, "start", u.name, conn.StartUnitContext)
		s, err := u.state(ctx, conn)
		// systemd refuses to start a unit whose file is faulty, even if it runs already.
		if adopted := err == nil && up(s) && loadFault(s.LoadState) != ""; refused != nil && !adopted {
			return refused
		}
		if err == nil && s.ActiveState == "inactive" { // systemd may have forgotten which of the two
			return fmt.Errorf("%s is inactive after its start: it has exited, or a condition is not met", u.name)
		}
		u.ran.Store(false)
		if err == nil {
			err = u.alive(ctx, conn, s)
		}
		if err != nil {
			return err
		}
		u.noteWork(ctx, conn)
		warning := ""
		if !u.ran.Load() && !unitgate.IsTimer(u.name) {
			warning = u.name + " has exited and runs nothing: no failure will be noticed"
		}
		u.env.Status(warning, 0)
		u.noteLoadState(s)
		return nil
	})
}

// unitFailure says that systemd has reported the failure of a unit. After any other error of a
// check, the state of the unit is unknown.
type unitFailure struct{ error }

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
	if !failed {
		return nil
	}
	if p, err := readUnit(ctx, conn, u.name); err == nil && p.is("Result", "oom-kill") {
		return unitFailure{fmt.Errorf("%s is %s: out of memory", u.name, s.ActiveState)}
	}
	return unitFailure{fmt.Errorf("%s is %s (%s)", u.name, s.ActiveState, s.SubState)}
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

// checkTime limits a check. A poll that hangs would cost the resource host, and all its resources.
const checkTime = 2 * reexecTime

// IsAlive also turns off a Restart= that the unit has got since its start, as from a new package.
func (u *unit) IsAlive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	if err := u.LooksAlive(ctx); err != nil {
		u.copyJournal(ctx) // only here, because IsAlive follows every failed LooksAlive
		return err
	}
	_ = u.with(ctx, func(conn *dbus.Conn) error { // the next poll retries
		p, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return err
		}
		u.noteWork(ctx, conn)
		return u.disableRestart(ctx, conn, p)
	})
	return nil
}

// LooksAlive fails only if systemd says that the unit has stopped. A unit goes on running while
// systemd does not answer, and while its file is faulty.
func (u *unit) LooksAlive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	err := u.with(ctx, func(conn *dbus.Conn) error {
		s, err := u.state(ctx, conn)
		if err != nil || u.restarting(s) {
			return err
		}
		if err = u.alive(ctx, conn, s); err == nil {
			u.noteLoadState(s)
			_ = u.configure(ctx, conn, true) // the next poll retries
		}
		return err
	})
	if _, failed := errors.AsType[unitFailure](err); failed {
		return err
	}
	var trouble Trouble
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		trouble = Trouble{Kind: CannotCheck, Text: "systemd does not say whether " + u.name + " runs", Advice: "check systemd on that node"}
	}
	SetTrouble(u.env, "systemd", trouble)
	return nil
}

// noteLoadState warns of a running unit that systemd would not start again.
func (u *unit) noteLoadState(s dbus.UnitStatus) {
	var trouble Trouble
	if fault := loadFault(s.LoadState); fault != "" {
		trouble = Trouble{
			Kind: InDanger, Text: u.name + " runs, but could not start again: it " + fault,
			Advice: "repair the unit on that node, and then run systemctl daemon-reload",
		}
	}
	SetTrouble(u.env, "unit file", trouble)
}

func orDefault(d, fallback time.Duration) time.Duration {
	if d == 0 {
		return fallback
	}
	return d
}
