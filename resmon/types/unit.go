package types

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unitgate"
	"clusd/internal/host/unittree"
)

func newUnit(env Env, r Resource, name string) *unit {
	return &unit{env: env, resource: r, name: name, completing: make(chan struct{}, 1)}
}

// unit is one unit of a service. Its processes are children of systemd and run in systemd's
// cgroups.
type unit struct {
	env      Env
	resource Resource
	name     string
	ran      atomic.Bool   // seen running since Online
	started  atomic.Uint64 // time of the last Online, in microseconds since the boot
	copying  atomic.Bool   // the journal is being read

	completing chan struct{} // held by completeStop
	containers containerWatch

	mu        sync.Mutex // guards what follows
	absence   absence
	recycling recycling
}

// ownUnit is the unit that clusd runs in.
const ownUnit = unitgate.OwnUnit

// reexecTime is how long systemd may be unreachable, for example while it re-executes itself during
// an upgrade.
const reexecTime = 10 * time.Second

// withSystemd runs f with a connection to systemd. Calls are rare enough to use one connection
// each, and no connection outlives a host. When systemd re-executes itself, it closes all
// connections and job results are lost, so f runs again.
func withSystemd(ctx context.Context, f func(*dbus.Conn) error) error {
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

func up(s dbus.UnitStatus) bool { return unittree.IsUp(s.ActiveState) }
