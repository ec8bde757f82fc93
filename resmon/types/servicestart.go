package types

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unitgate"
	"clusd/internal/host/unittree"
)

// Online also tries without a permit, because the units may not be reserved.
func (s *wholeService) Online(ctx context.Context) error {
	if err := s.awaitPackage(ctx); err != nil {
		return err
	}
	s.forgetRun()
	refused := s.permit.set(true)
	var l *layout
	err := withSystemd(ctx, func(conn *dbus.Conn) (failed error) {
		if l, failed = s.readAfresh(ctx, conn); failed != nil {
			return failed
		}
		for _, u := range l.lasting() {
			u.beginRun(u == l.main)
		}
		if failed = s.prepare(ctx, conn, l); failed != nil {
			return failed
		}
		return s.start(ctx, conn, l)
	})
	if err == nil {
		return nil
	}
	if l != nil {
		l.culprit(err).copyJournal(ctx)
	}
	return errors.Join(err, refused)
}

// readAfresh is read, after systemd has read the files that have changed. A reserved unit stays
// loaded, so systemd would otherwise start it from its old files.
func (s *wholeService) readAfresh(ctx context.Context, conn *dbus.Conn) (*layout, error) {
	l, err := s.read(ctx, conn)
	if err != nil {
		return nil, err
	}
	outdated := l.Outdated()
	for _, u := range l.lasting() {
		if os.Remove(u.dropIn(unitgate.NoRestartDropIn)) == nil { // it forbids planned restarts too
			outdated = true
		}
	}
	if !outdated {
		return l, nil
	}
	if err = conn.ReloadContext(ctx); err != nil {
		return nil, fmt.Errorf("reload systemd: %w", err)
	}
	return s.read(ctx, conn)
}

// prepare checks and configures the units for a start.
func (s *wholeService) prepare(ctx context.Context, conn *dbus.Conn, l *layout) error {
	why, err := l.refusal(ctx, conn)
	if err != nil {
		return err
	}
	if why != "" {
		return &Failure{Retry: RetryNowhere, Err: errors.New("property ServiceName: " + why)}
	}
	// The cluster limits the restarts, so systemd's count of starts must not refuse this one.
	for _, name := range l.Units() {
		_ = conn.ResetFailedUnitContext(ctx, name) // it may not be loaded
	}
	for _, u := range l.lasting() {
		p, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return err
		}
		err = u.allowRestarts()
		if len(p.stopCommands()) > 0 { // nothing of an earlier stop may count for the next
			err = errors.Join(err, removeCleanup(ctx, conn, cleanupUnit(p)), os.RemoveAll(stopRecordFile(p)))
		}
		if err != nil {
			return err
		}
	}
	return s.configure(ctx, conn, l, false)
}

func (s *wholeService) start(ctx context.Context, conn *dbus.Conn, l *layout) error {
	s.describe(ctx, conn, l)
	for _, name := range l.Triggers { // the service may need a socket
		if l.Enabled(name) {
			_ = job(ctx, conn, "start", name, conn.StartUnitContext) // if the service needs it, its own start fails
		}
	}
	if err := l.startMain(ctx, conn); err != nil {
		return err
	}
	enqueueStarts(ctx, conn, l.enabledParts())
	if err := l.awaitVital(ctx, conn); err != nil {
		return err
	}
	if err := s.check(ctx, conn, l); err != nil {
		return err
	}
	restoreTakenDown(ctx, conn, s.name)
	s.describe(ctx, conn, l)
	warning := ""
	if !l.hasRun() {
		warning = l.Main + " has exited and runs nothing: no failure will be noticed"
	}
	s.env.Status(warning, 0)
	return nil
}

func (l *layout) startMain(ctx context.Context, conn *dbus.Conn) error {
	refused := job(ctx, conn, "start", l.Main, conn.StartUnitContext)
	status, err := l.main.state(ctx, conn)
	// systemd refuses to start a unit whose file is faulty, even if it runs already.
	adopted := err == nil && up(status) && loadFault(status.LoadState) != ""
	if refused != nil && !adopted {
		return refused
	}
	if err != nil || status.ActiveState != "inactive" {
		return err
	}
	if idle, err := l.waitsForClient(ctx, conn, l.main); err != nil || idle {
		return err
	}
	// systemd may have forgotten which of the two.
	return fmt.Errorf("%s is inactive after its start: it has exited, or a condition is not met", l.Main)
}

// enabledParts returns the parts that a boot would have started. The main unit may not pull them
// in.
func (l *layout) enabledParts() []string {
	pulled := l.Pulled()
	return slices.DeleteFunc(slices.Clone(l.Parts), func(name string) bool { return !l.Enabled(name) || slices.Contains(pulled, name) })
}

// enqueueStarts asks systemd to start units. The polls notice if one that matters fails.
func enqueueStarts(ctx context.Context, conn *dbus.Conn, names []string) {
	for _, name := range names {
		_, _ = conn.StartUnitContext(ctx, name, "replace", nil)
	}
}

// awaitVital waits for the starts of the vital parts, which may follow that of the main unit.
func (l *layout) awaitVital(ctx context.Context, conn *dbus.Conn) error {
	for began := time.Now(); l.groups; {
		states, err := conn.ListUnitsByNamesContext(ctx, namesOf(l.vital))
		if err != nil {
			return fmt.Errorf("query the parts of %s: %w", l.Main, err)
		}
		i := slices.IndexFunc(states, func(s dbus.UnitStatus) bool { return s.JobType != "" })
		if i < 0 {
			break
		}
		if err = pauseForSystemd(ctx, began); err != nil {
			return fmt.Errorf("%s is still starting: %w", states[i].Name, err)
		}
	}
	return nil
}

// hasRun reports whether a check could notice a failure.
func (l *layout) hasRun() bool {
	onDemand := slices.ContainsFunc(l.Units(), unittree.IsTrigger)
	return onDemand || slices.ContainsFunc(l.all, func(u *unit) bool { return u.ran.Load() })
}

func namesOf(units []*unit) (names []string) {
	for _, u := range units {
		names = append(names, u.name)
	}
	return names
}
