package types

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"

	"clusd/internal/host/unittree"
)

// A unit is frozen through its control group, not through systemd, which refuses to stop a unit that
// it has frozen.

var _ Suspender = (*wholeService)(nil)

// Suspend freezes the processes of all units. It refuses a service that systemd could start again
// by itself, or whose work may go on outside of its control groups. It ends the permit, because a
// restart would replace the frozen processes by running ones.
func (s *wholeService) Suspend(ctx context.Context) error {
	return withSystemd(ctx, func(conn *dbus.Conn) error {
		l, err := s.read(ctx, conn)
		if err != nil {
			return err
		}
		if _, err = l.cgroupsToFreeze(ctx, conn); err != nil {
			return err
		}
		if err = s.barStarts(l); err != nil {
			return err
		}
		groups, err := l.cgroupsToFreeze(ctx, conn) // a unit may have started meanwhile
		if err != nil {
			return err
		}
		for _, group := range groups {
			if err = group.write("cgroup.freeze", "1"); err != nil {
				return fmt.Errorf("freeze %s: %w", l.Main, err)
			}
		}
		for _, group := range groups {
			err = errors.Join(err, group.await(ctx, "frozen 1"))
		}
		return err
	})
}

// barStarts keeps systemd from starting or restarting a unit.
func (s *wholeService) barStarts(l *layout) error {
	err := s.permit.set(false)
	for _, u := range l.all {
		if exists(u.restartFile()) {
			err = errors.Join(err, u.barRestarts())
		}
	}
	return err
}

// cgroupsToFreeze returns the control groups of the units that run.
func (l *layout) cgroupsToFreeze(ctx context.Context, conn *dbus.Conn) (groups []cgroup, err error) {
	refuse := func(name, why string) error { return fmt.Errorf("%s cannot be suspended: %s", name, why) }
	if len(l.mounts) > 0 {
		return nil, refuse(l.Main, "it has the mount "+l.mounts[0])
	}
	for _, u := range l.all {
		if unittree.IsTrigger(u.name) {
			return nil, refuse(u.name, "it is a "+filepath.Ext(u.name)[1:])
		}
		p, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return nil, err
		}
		if (u != l.main || l.groups) && u.isDormant(p) {
			continue
		}
		if why := u.unfreezable(p); why != "" {
			return nil, refuse(u.name, why)
		}
		groups = append(groups, unitCgroup(p["ControlGroup"]))
	}
	if len(groups) == 0 {
		return nil, refuse(l.Main, "it has no running process")
	}
	return groups, nil
}

// isDormant reports whether a unit does no work, and nothing is about to start it.
func (u *unit) isDormant(p unitProperties) bool {
	settled := p.idle() || p.is("SubState", "exited", "active") && !p.hasJob()
	hasWork := len(p.processes().inside) > 0 || len(p.stopCommands()) > 0 && u.work(p).Outside
	return settled && !hasWork && len(p.starters()) == 0
}

// starters returns the units that start this one by themselves.
func (p unitProperties) starters() []string {
	return slices.Concat(property[[]string](p, "TriggeredBy"), property[[]string](p, "UpheldBy"))
}

// declaredContained reports whether the administrator asserts that the unit does all its work in
// its own processes.
func (u *unit) declaredContained() bool { return u.resource.Properties.Number(AllowSuspend) == 1 }

// unfreezable returns why a unit with these properties cannot be suspended, or "".
func (u *unit) unfreezable(p unitProperties) string {
	running := p.processes()
	switch {
	case p["SubState"] != "running" || unitCgroup(p["ControlGroup"]) == "":
		return "it has no running process"
	case p.hasJob():
		return "systemd has a job for it"
	case u.work(p).Outside:
		return "its work outlives its processes: " + u.work(p).Reason
	case p.usesContainers(running), len(running.outside) > 0:
		return "it has a container or a session outside of its control group"
	case len(p.stopCommands()) > 0 && !u.declaredContained():
		return "it has stop commands, and AllowSuspend is not 1"
	case p.restartsItself() && !p.hasRestartBar():
		return "it sets Restart="
	case p.isLimited("WatchdogUSec"), p.isLimited("RuntimeMaxUSec"):
		return "it sets WatchdogSec= or RuntimeMaxSec="
	case len(p.starters()) > 0:
		return "other units start it: " + strings.Join(p.starters(), " ")
	}
	return ""
}

// Resume thaws the processes of all units.
func (s *wholeService) Resume(ctx context.Context) error {
	_ = s.permit.set(true) // IsAlive retries
	return withSystemd(ctx, func(conn *dbus.Conn) error {
		l, err := s.known(ctx, conn)
		if err != nil {
			return err
		}
		for _, u := range l.all {
			err = errors.Join(err, u.allowRestarts(), u.thaw(ctx, conn))
		}
		return err
	})
}

func (u *unit) thaw(ctx context.Context, conn *dbus.Conn) error {
	if !unittree.IsService(u.name) {
		return nil
	}
	group, err := u.cgroup(ctx, conn)
	if err != nil || !group.has("cgroup.freeze", "1") {
		return err
	}
	return group.write("cgroup.freeze", "0")
}

// killFrozen kills a frozen unit's processes before they can run again. It then thaws the control
// group, in which systemd runs the unit's stop commands.
func (u *unit) killFrozen(ctx context.Context, conn *dbus.Conn, group cgroup) (err error) {
	if !group.has("cgroup.freeze", "1") {
		return nil
	}
	if group.write("cgroup.kill", "1") != nil { // before Linux 5.14
		if err = conn.KillUnitWithTarget(ctx, u.name, dbus.All, int32(unix.SIGKILL)); err != nil {
			return fmt.Errorf("kill %s: %w", u.name, err)
		}
	}
	if err = group.write("cgroup.freeze", "0"); errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
		return nil // systemd has removed the empty control group
	}
	return err
}
