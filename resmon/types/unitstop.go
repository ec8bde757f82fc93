package types

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"

	"clusd/internal/host/grace"
	"clusd/internal/host/hungdisk"
	"clusd/internal/host/unittree"
)

// A unit has stopped when systemd has no work for it or its triggers, its processes are gone, and
// its stop commands have run. "Units of systemd" in ../DESIGN.md has the reasons.

// maxStopGrace limits how long a forced stop keeps a unit's processes for its stop commands.
const maxStopGrace = 5 * time.Second

// Offline stops the unit's triggers and then the unit.
func (u *unit) Offline(ctx context.Context) error {
	return u.stopBy(ctx, func(conn *dbus.Conn, p unitProperties, _ *stopRecord) error {
		var err error
		for _, name := range u.withTriggers(p) {
			err = errors.Join(err, job(ctx, conn, "stop", name, stop(conn)))
		}
		return err
	})
}

// Terminate kills the unit's processes, and stops the unit and its triggers. It kills no stop
// command of a unit with outside work. Other stop commands get half of the time.
func (u *unit) Terminate(ctx context.Context) error {
	var endProgress func()
	defer func() {
		if endProgress != nil {
			endProgress()
		}
	}()
	return u.stopBy(ctx, func(conn *dbus.Conn, p unitProperties, record *stopRecord) error {
		var wait time.Duration
		if record != nil && endProgress == nil {
			endProgress = KeepOn(ctx, u.env, "waiting for the stop commands of "+u.name, u.resource.pendingTimeout())
		}
		if record != nil && record.MustSucceed {
			wait = grace.Period(ctx, maxStopGrace)
		}
		if record != nil && !record.MustSucceed && !u.work(p).Outside {
			record.patience = time.Now().Add(grace.Period(ctx, u.resource.pendingTimeout()))
		}
		if err := u.killFrozen(ctx, conn, unitCgroup(p["ControlGroup"])); err != nil {
			return err
		}
		return u.force(ctx, conn, p, record, wait)
	})
}

// stopBy calls halt to have systemd stop the unit, and then runs the stop commands that systemd has
// not completed. The record is nil if no stop command is due.
func (u *unit) stopBy(ctx context.Context, halt func(*dbus.Conn, unitProperties, *stopRecord) error) error {
	return withSystemd(ctx, func(conn *dbus.Conn) error {
		p, known, err := u.find(ctx, conn)
		if err != nil || !known {
			return err
		}
		if err = u.allowStop(ctx, conn, p); err != nil {
			return err
		}
		if p.diedWithWork() {
			if owed, unknown := owesStop(ctx, conn, p); unknown != nil || !owed {
				return errors.Join(unknown, halt(conn, p, nil))
			}
			return errors.Join(halt(conn, p, nil), u.stopAfterReboot(ctx, conn, p))
		}
		record := u.beginStop(p)
		if err = halt(conn, p, record); err == nil {
			err = u.finishStop(ctx, conn, p, record)
		}
		if err == nil {
			forgetWork(p)
		}
		return err
	})
}

// force stops the unit without regard to the order of units, and kills its processes until none is
// left. Until wait has passed, it spares processes that ExecStop may want to talk to.
func (u *unit) force(ctx context.Context, conn *dbus.Conn, p unitProperties, record *stopRecord, wait time.Duration) (err error) {
	var outside []int // remembered, because nothing leads to them once their parents are dead
	cancelKill := func() {}
	defer func() { cancelKill() }()
	for began := time.Now(); ; {
		running := p.processes()
		outside = slices.DeleteFunc(append(outside, running.outside...), exited)
		slices.Sort(outside)
		outside = slices.Compact(outside)
		running.outside = outside
		if p, err = readUnit(ctx, conn, u.name); err != nil {
			return err
		}
		if active, err := u.runs(ctx, conn, p); err != nil || !active && len(outside) == 0 {
			return err
		}
		cancelKill()
		if left := wait - time.Since(began); left > 0 && p.is("SubState", "running", "exited", "stop") {
			cancelKill = running.killAfter(left, p) // systemd may answer too late for another round
		} else {
			running.kill(p)
		}
		if len(p.stopCommands()) == 0 || record.overdue() { // systemd also catches processes that fork fast
			_ = conn.KillUnitWithTarget(ctx, u.name, dbus.All, int32(unix.SIGKILL))
		}
		for _, name := range u.withTriggers(p) {
			if err := stopAtOnce(ctx, conn, name); err != nil && name == u.name && p.is("LoadState", "loaded") {
				running.kill(p)
				return err
			}
		}
		if err := pauseForSystemd(ctx, began); err != nil {
			return fmt.Errorf("%s is still %s (%s): %w", u.name, p["ActiveState"], p["SubState"], err)
		}
	}
}

// stopAtOnce queues the stop of a unit and of those that require it, which cancels a queued start.
// It then frees the unit's own job from its ordering.
func stopAtOnce(ctx context.Context, conn *dbus.Conn, name string) error {
	_, _ = conn.StopUnitContext(ctx, name, "replace", nil) // the stop of the unit alone is what counts
	if _, err := conn.StopUnitContext(ctx, name, "ignore-dependencies", nil); err != nil {
		return fmt.Errorf("stop %s: %w", name, err)
	}
	return nil
}

// pauseForSystemd waits between two queries. They are costly, so a long wait makes few of them.
func pauseForSystemd(ctx context.Context, began time.Time) error {
	select {
	case <-time.After(min(max(time.Since(began)/8, 5*time.Millisecond), 250*time.Millisecond)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// withTriggers returns the units that start this one automatically, as a socket does on its next
// connection, and then the unit itself.
func (u *unit) withTriggers(p unitProperties) []string {
	return append(property[[]string](p, "TriggeredBy"), u.name)
}

// find reads the unit. It is unknown only if systemd does not accept its name.
func (u *unit) find(ctx context.Context, conn *dbus.Conn) (p unitProperties, known bool, err error) {
	units, err := conn.ListUnitsByNamesContext(ctx, []string{u.name})
	if unittree.IsInvalidName(err) { // a template
		return nil, false, nil
	}
	if err != nil || len(units) == 0 {
		return nil, false, err
	}
	p, err = readUnit(ctx, conn, u.name)
	return p, true, err
}

// runs reports whether a process of the unit exists, or systemd may start one. Processes can
// remain in an inactive unit that has KillMode=process or failed to stop.
func (u *unit) runs(ctx context.Context, conn *dbus.Conn, p unitProperties) (bool, error) {
	if !p.idle() {
		return true, nil
	}
	for _, name := range p.starters() {
		if starter, err := readUnit(ctx, conn, name); err != nil || !starter.idle() {
			return true, err
		}
	}
	group := unitCgroup(p["ControlGroup"])
	populated, err := group.populated()
	return populated && !hungdisk.OnlyStuck(u.resource.ID, func() ([]int, error) { return group.processes(), nil }), err
}

// active reports whether any work of the unit may be running or is queued, whoever started it.
func (u *unit) active(ctx context.Context, conn *dbus.Conn) (active bool, err error) {
	p, known, err := u.find(ctx, conn)
	if err != nil || !known {
		return false, err
	}
	if active, err = u.runs(ctx, conn, p); err != nil || active {
		return active, err
	}
	if active, err = owesStop(ctx, conn, p); err != nil || active {
		return active, err
	}
	if active, err = u.containersRun(ctx, p); err != nil || active {
		return active, err
	}
	active = exists(stopRecordFile(p))
	if record := u.newStopRecord(p); record != nil && record.MustSucceed { // it has failed
		record.note(p, p.stopCommands())
		active = active || len(record.due(p)) > 0
	}
	return active, nil
}
