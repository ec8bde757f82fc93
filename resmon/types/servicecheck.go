package types

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unittree"
)

// checkTime limits a check. A poll that hangs would cost the resource host, and all its resources.
const checkTime = 2 * reexecTime

// unitFailure says that systemd has reported the failure of a unit. After any other error of a
// check, the state of the unit is unknown.
type unitFailure struct{ error }

// partFailure names the unit that has failed.
type partFailure struct {
	error
	unit *unit
}

func (f partFailure) Unwrap() error { return f.error }

// culprit returns the unit whose journal explains an error.
func (l *layout) culprit(err error) *unit {
	if f, ok := errors.AsType[partFailure](err); ok {
		return f.unit
	}
	return l.main
}

// IsAlive also notices new parts, and a Restart= that a unit has got since its start.
func (s *wholeService) IsAlive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	s.permit.whileHeld(func() {})
	if err := s.LooksAlive(ctx); err != nil {
		if f, ok := errors.AsType[partFailure](err); ok {
			f.unit.copyJournal(ctx) // only here, because IsAlive follows every failed LooksAlive
		}
		return err
	}
	_ = withSystemd(ctx, func(conn *dbus.Conn) error { // the next poll retries
		if s.isAbsent() { // the last layout has the units that were running
			return nil
		}
		l, err := s.read(ctx, conn)
		if err != nil {
			return err
		}
		s.describe(ctx, conn, l)
		return errors.Join(s.configure(ctx, conn, l, true), s.reviveParts(ctx, conn, l))
	})
	return nil
}

// LooksAlive fails only if systemd says that a vital unit has stopped. A unit goes on running while
// systemd does not answer, and while its file is faulty.
func (s *wholeService) LooksAlive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	err := withSystemd(ctx, func(conn *dbus.Conn) error {
		l, err := s.known(ctx, conn)
		if err != nil {
			return err
		}
		if err = s.check(ctx, conn, l); err == nil && !s.isAbsent() {
			_ = l.orderBeforeClusd(ctx, conn) // the next poll retries
		}
		return err
	})
	if _, failed := errors.AsType[unitFailure](err); failed {
		return err
	}
	var trouble Trouble
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		trouble = Trouble{Kind: CannotCheck, Text: "systemd does not say whether " + s.name + " runs", Advice: "check systemd on that node"}
	}
	SetTrouble(s.env, "systemd", trouble)
	return nil
}

// check asks for the state of all units with one call, and judges them.
func (s *wholeService) check(ctx context.Context, conn *dbus.Conn, l *layout) error {
	states, err := conn.ListUnitsByNamesContext(ctx, l.Units())
	if err != nil {
		return fmt.Errorf("query %s: %w", l.Main, err)
	}
	byName := map[string]dbus.UnitStatus{}
	for _, status := range states {
		byName[status.Name] = status
	}
	var waiting Trouble
	for _, u := range l.vital {
		status, known := byName[u.name]
		if !known { // the name has become an alias
			if status, err = u.state(ctx, conn); err != nil {
				return err
			}
		}
		trouble, err := s.checkVital(ctx, conn, l, u, status)
		if err != nil {
			return partFailure{err, u}
		}
		if waiting.Kind == "" {
			waiting = trouble
		}
	}
	SetTrouble(s.env, "absence", waiting)
	if waiting.Kind == "" {
		SetTrouble(s.env, "unit file", loadTrouble(states))
		SetTrouble(s.env, "part", l.partTrouble(ctx, conn, byName))
	}
	return nil
}

// checkVital returns a unitFailure if a unit has failed. The trouble says why it may be stopped.
func (s *wholeService) checkVital(ctx context.Context, conn *dbus.Conn, l *layout, u *unit, status dbus.UnitStatus) (Trouble, error) {
	if up(status) {
		u.notePresent()
		if err := u.alive(ctx, conn, status); err != nil {
			return Trouble{}, err
		}
		if err := u.containers.check(ctx, u); err != nil {
			return Trouble{}, err
		}
		return Trouble{}, u.checkRecycling(ctx, conn)
	}
	p, err := readUnit(ctx, conn, u.name)
	if err != nil {
		return Trouble{}, err
	}
	switch {
	case p.up(): // it has just started
		return Trouble{}, nil
	case p.awaitsPlannedRestart():
		u.notePresent()
		return Trouble{}, u.checkRecycling(ctx, conn)
	case p.hasJob() || p.exitsAsPlanned():
		// A failure would kill the unit while it is writing its data to disk.
		if u.noteAbsent().lasted() < s.resource.pendingTimeout() {
			return Trouble{}, nil
		}
		return Trouble{}, p.failure()
	case p.is("ActiveState", "inactive"):
		idle, err := l.waitsForClient(ctx, conn, u)
		neverRuns := u != l.main && l.groups && !u.ran.Load() // a oneshot, or one that nothing starts
		if err != nil || idle || neverRuns {
			u.notePresent()
			return Trouble{}, err
		}
	}
	return s.judgeStopped(ctx, conn, l, u, p)
}

// waitsForClient reports whether a socket would start a unit for the next client.
func (l *layout) waitsForClient(ctx context.Context, conn *dbus.Conn, u *unit) (bool, error) {
	sockets := slices.DeleteFunc(slices.Clone(l.TriggersOf(u.name)), func(name string) bool { return !unittree.IsSocket(name) })
	if len(sockets) == 0 {
		return false, nil
	}
	states, err := conn.ListUnitsByNamesContext(ctx, sockets)
	if err != nil {
		return false, fmt.Errorf("query the sockets of %s: %w", u.name, err)
	}
	return slices.ContainsFunc(states, up), nil
}

// alive detects the exit of a daemon started by a script in /etc/init.d: systemd does not know the
// main process of such a unit, and reports it as active with no process left. If systemd does know
// the main process, the unit stays active only after a clean exit that its configuration allows.
func (u *unit) alive(ctx context.Context, conn *dbus.Conn, s dbus.UnitStatus) error {
	if s.SubState == "running" {
		u.ran.Store(true)
	}
	if s.SubState != "exited" || !u.ran.Load() {
		return nil
	}
	// Also set after the process has exited.
	process, err := conn.GetServicePropertyContext(ctx, u.name, "ExecMainPID")
	if err != nil {
		return fmt.Errorf("query %s: %w", u.name, err)
	}
	if process.Value.Value() == uint32(0) {
		return unitFailure{fmt.Errorf("%s is %s (%s)", u.name, s.ActiveState, s.SubState)}
	}
	return nil
}

// failure describes a unit that is not up.
func (p unitProperties) failure() error {
	if p.is("Result", "oom-kill") {
		return unitFailure{fmt.Errorf("%s is %s: out of memory", p["Id"], p["ActiveState"])}
	}
	return unitFailure{fmt.Errorf("%s is %s (%s)", p["Id"], p["ActiveState"], p["SubState"])}
}

// loadTrouble warns of a running unit that systemd would not start again.
func loadTrouble(states []dbus.UnitStatus) Trouble {
	for _, s := range states {
		if fault := loadFault(s.LoadState); fault != "" && up(s) {
			return Trouble{
				Kind: InDanger, Text: s.Name + " runs, but could not start again: it " + fault,
				Advice: "repair the unit on that node, and then run systemctl daemon-reload",
			}
		}
	}
	return Trouble{}
}

// partTrouble reports a part or a trigger that has failed without failing the resource. The failure
// of a job is no lasting state.
func (l *layout) partTrouble(ctx context.Context, conn *dbus.Conn, states map[string]dbus.UnitStatus) Trouble {
	report := func(name, what string) Trouble {
		return Trouble{
			Kind: InDanger, Text: fmt.Sprintf("%s is a part of %s, and %s", name, l.Main, what),
			Advice: "read journalctl -u '" + name + "' on that node",
		}
	}
	for _, name := range slices.Concat(l.Parts, l.Triggers) {
		if states[name].ActiveState == "failed" && !l.isJob(name) {
			return report(name, "has failed")
		}
	}
	for _, u := range l.lasting() {
		if l.isVital(u) || l.isJob(u.name) {
			continue
		}
		if _, loops := errors.AsType[unitFailure](u.checkRecycling(ctx, conn)); loops {
			return report(u.name, "keeps exiting just after its start")
		}
	}
	return Trouble{}
}

// reviveParts starts the failed parts again, except for a oneshot, which may not be safe to repeat.
// It reports a part that the cluster could not stop.
func (s *wholeService) reviveParts(ctx context.Context, conn *dbus.Conn, l *layout) error {
	var trouble Trouble
	for _, name := range slices.Concat(l.Parts, l.Triggers) {
		p, err := readUnit(ctx, conn, name)
		if err != nil {
			return err
		}
		if why := p.refusal(l.Units()); why != "" {
			trouble = Trouble{Kind: InDanger, Text: "its part " + name + " " + why}
		}
		lookedAfter := l.isJob(name) || slices.Contains(namesOf(l.vital), name) || p.is("Type", "oneshot")
		if p.is("ActiveState", "failed") && !lookedAfter && packageChanging(ctx, p) == "" {
			s.startAgain(ctx, conn, name)
		}
	}
	SetTrouble(s.env, "stop of a part", trouble)
	return nil
}

// enqueueTime limits how long a stop can wait for a poll that asks for a start.
const enqueueTime = time.Second

// startAgain asks for the start of units during a poll.
func (s *wholeService) startAgain(ctx context.Context, conn *dbus.Conn, names ...string) {
	ctx, cancel := context.WithTimeout(ctx, enqueueTime)
	defer cancel()
	s.permit.whileHeld(func() {
		for _, name := range names {
			_ = conn.ResetFailedUnitContext(ctx, name) // it may not be loaded
		}
		enqueueStarts(ctx, conn, names)
	})
}
