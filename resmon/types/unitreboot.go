package types

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/docker"
)

// After a reboot, systemd does not know that a unit was never stopped. Its mounts and processes are
// gone, but a daemon may start its containers or guests again. So the stop commands run once, after
// those daemons have started. They often fail because nothing runs, which must not block a group.

// restarters are the units that start containers and guests at boot.
var restarters = append([]string{
	"containerd.service", "podman-restart.service",
	"libvirtd.service", "virtqemud.service", "virtlxcd.service", "virtxend.service", "libvirt-guests.service",
	"lxc.service", "lxd.service", "snap.lxd.activate.service", "snap.lxd.daemon.service", "incus.service", "incus-startup.service",
}, docker.Units...)

// diedWithWork reports whether the machine went down while the unit had outside work. A queued
// start changes nothing: an enabled unit has one during the boot, while it waits for Docker.
func (p unitProperties) diedWithWork() bool {
	return p.is("ActiveState", "inactive", "failed") && p.bootRecord().exists() && !exists(verdictFile(p)) && len(p.stopCommands()) > 0
}

// owesStop reports whether the stop commands of an earlier boot are due now. While Docker is off,
// nothing runs and nothing can be stopped, so they are left to a later probe.
func owesStop(ctx context.Context, conn *dbus.Conn, p unitProperties) (bool, error) {
	if !p.diedWithWork() || !p.usesDocker() {
		return p.diedWithWork(), nil
	}
	installed := false
	for _, name := range docker.Units {
		daemon, err := readUnit(ctx, conn, name)
		if err != nil || !daemon.idle() {
			return err == nil, err
		}
		installed = installed || !daemon.is("LoadState", "not-found")
	}
	return !installed, nil // it may run under another name
}

func (p unitProperties) usesDocker() bool {
	return p.engineCommands().Engine == docker.Docker || slices.ContainsFunc(p.stopCommands(), func(c unitCommand) bool {
		return c.usesContainer() && strings.Contains(c.String(), "docker")
	})
}

// stopAfterReboot runs the stop commands of a unit that owes them.
func (u *unit) stopAfterReboot(ctx context.Context, conn *dbus.Conn, p unitProperties) error {
	defer KeepOn(ctx, u.env, "stopping what "+u.name+" ran before the reboot", u.resource.pendingTimeout())()
	if err := awaitRestarters(ctx, conn, p); err != nil {
		return err
	}
	if err := u.completeStop(ctx, conn, &stopRecord{file: stopRecordFile(p)}); err != nil {
		return err
	}
	forgetWork(p)
	return nil
}

// awaitRestarters waits until the restarters, and the services that the unit requires, have started.
func awaitRestarters(ctx context.Context, conn *dbus.Conn, p unitProperties) error {
	required := slices.DeleteFunc(property[[]string](p, "Requires"), func(name string) bool { return filepath.Ext(name) != ".service" })
	for began := time.Now(); ; {
		units, err := conn.ListUnitsByNamesContext(ctx, slices.Concat(restarters, required))
		if err != nil {
			return fmt.Errorf("query the units that start containers: %w", err)
		}
		i := slices.IndexFunc(units, func(s dbus.UnitStatus) bool { return s.JobType != "" || s.ActiveState == "activating" })
		if i < 0 {
			return nil
		}
		if err := pauseForSystemd(ctx, began); err != nil {
			return fmt.Errorf("%s is still starting: %w", units[i].Name, err)
		}
	}
}
