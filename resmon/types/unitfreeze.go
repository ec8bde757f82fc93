package types

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"
)

// A unit is frozen through its control group, not through systemd, which refuses to stop a unit that
// it has frozen.

var _ Suspender = (*unit)(nil)

// Suspend freezes the processes of the unit. It refuses a unit that systemd could start again by
// itself, or whose work may go on outside of its control group.
func (u *unit) Suspend(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		properties, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return err
		}
		if why := u.unfreezable(properties); why != "" {
			return fmt.Errorf("%s cannot be suspended: %s", u.name, why)
		}
		group := unitCgroup(properties["ControlGroup"])
		if err = group.write("cgroup.freeze", "1"); err != nil {
			return fmt.Errorf("freeze %s: %w", u.name, err)
		}
		return group.await(ctx, "frozen 1")
	})
}

// declaredContained reports whether the administrator asserts that the unit does all its work in
// its own processes.
func (u *unit) declaredContained() bool { return u.resource.Properties.Number(AllowSuspend) == 1 }

// unfreezable returns why a unit with these properties cannot be suspended, or "".
func (u *unit) unfreezable(p unitProperties) string {
	running := p.processes()
	unlimited := func(name string) bool { return p[name] == uint64(0) || p[name] == uint64(math.MaxUint64) }
	triggers, _ := p["TriggeredBy"].([]string)
	upholders, _ := p["UpheldBy"].([]string)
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
	case p.restartsItself():
		return "it sets Restart="
	case !unlimited("WatchdogUSec"), !unlimited("RuntimeMaxUSec"):
		return "it sets WatchdogSec= or RuntimeMaxSec="
	case len(triggers)+len(upholders) > 0:
		return "other units start it: " + strings.Join(append(triggers, upholders...), " ")
	}
	return ""
}

// Resume thaws the processes of the unit.
func (u *unit) Resume(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		group, err := u.cgroup(ctx, conn)
		if err != nil || !group.has("cgroup.freeze", "1") {
			return err
		}
		return group.write("cgroup.freeze", "0")
	})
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
