package types

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"
)

// A unit is frozen through its control group, not through systemd, which refuses to stop a unit that
// it has frozen.

var _ Suspender = (*unit)(nil)

// Suspend freezes the processes of the unit. It refuses a unit that systemd could start again by
// itself, because that would run without a lease.
func (u *unit) Suspend(ctx context.Context) error {
	return u.with(ctx, func(conn *dbus.Conn) error {
		properties, err := conn.GetAllPropertiesContext(ctx, u.name)
		if err != nil {
			return fmt.Errorf("read the properties of %s: %w", u.name, err)
		}
		if why := unfreezable(properties); why != "" {
			return fmt.Errorf("%s cannot be suspended: %s", u.name, why)
		}
		group := unitCgroup(properties["ControlGroup"])
		if err = group.write("cgroup.freeze", "1"); err != nil {
			return fmt.Errorf("freeze %s: %w", u.name, err)
		}
		return group.await(ctx, "frozen 1")
	})
}

// unfreezable returns why a unit with these properties cannot be suspended, or "".
func unfreezable(p map[string]any) string {
	unlimited := func(name string) bool { return p[name] == uint64(0) || p[name] == uint64(math.MaxUint64) }
	triggers, _ := p["TriggeredBy"].([]string)
	upholders, _ := p["UpheldBy"].([]string)
	switch {
	case p["SubState"] != "running" || unitCgroup(p["ControlGroup"]) == "":
		return "it has no running process"
	case p["Restart"] != "no":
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
func (u *unit) killFrozen(ctx context.Context, conn *dbus.Conn) error {
	group, err := u.cgroup(ctx, conn)
	if err != nil || !group.has("cgroup.freeze", "1") {
		return err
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

// cgroup is the directory of a unit's control group, or "" if it has none.
type cgroup string

func unitCgroup(controlGroup any) cgroup {
	if path, _ := controlGroup.(string); path != "" {
		return cgroup(filepath.Join("/sys/fs/cgroup", path))
	}
	return ""
}

func (u *unit) cgroup(ctx context.Context, conn *dbus.Conn) (cgroup, error) {
	p, err := conn.GetServicePropertyContext(ctx, u.name, "ControlGroup")
	if err != nil {
		return "", fmt.Errorf("find the control group of %s: %w", u.name, err)
	}
	return unitCgroup(p.Value.Value()), nil
}

func (c cgroup) has(file, text string) bool {
	b, _ := os.ReadFile(filepath.Join(string(c), file))
	return c != "" && strings.Contains(string(b), text)
}

func (c cgroup) write(file, text string) error {
	f, err := os.OpenFile(filepath.Join(string(c), file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func (c cgroup) await(ctx context.Context, event string) error {
	for began := time.Now(); !c.has("cgroup.events", event); {
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for %q in %s: %w", event, c, ctx.Err())
		case <-time.After(Pause(time.Since(began))):
		}
	}
	return nil
}
