package types

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unitgate"
)

// configure writes a drop-in for the unit, which lasts until the next reboot. The drop-in passes
// StartupParameters as an environment variable. It also orders the unit before clusd, so that at
// shutdown clusd stops the group in dependency order first. A start does not wait for a systemd
// reload just for the ordering; a later poll adds it. A unit that is ordered after clusd keeps its
// order, because systemd breaks a cycle by dropping a job, which may be clusd's stop.
func (u *unit) configure(ctx context.Context, conn *dbus.Conn, started bool) error {
	file := u.dropInFile()
	order, environment := "[Unit]\nBefore="+ownUnit+"\n", ""
	if p := u.resource.Properties.Text("StartupParameters"); p != "" && !unitgate.IsTimer(u.name) {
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
	if err = errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(order+environment), 0o644)); err != nil {
		return err
	}
	if err = conn.ReloadContext(ctx); err != nil {
		// Systemd still has the old content, so the next call retries.
		return errors.Join(err, os.WriteFile(file, old, 0o644))
	}
	return nil
}

// dropInFile is the drop-in that configure writes.
func (u *unit) dropInFile() string {
	return filepath.Join(runsSystemd, u.name+".d", unitgate.SettingsDropIn)
}

// follows reports whether a unit is ordered after clusd, directly or indirectly. That includes
// every unit that starts after multi-user.target.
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

// noRestartFile is the drop-in that turns Restart= off.
func (u *unit) noRestartFile() string {
	return filepath.Join(runsSystemd, u.name+".d", unitgate.NoRestartDropIn)
}

// isJob reports whether the unit is the service that the resource's timer starts.
func (u *unit) isJob() bool {
	return unitgate.IsTimer(u.resource.Properties.Text("ServiceName")) && !unitgate.IsTimer(u.name)
}

// noteRestartWish tells the cluster whether the unit has a Restart=, which clusd may have turned off.
func (u *unit) noteRestartWish(p unitProperties) {
	_, missing := os.Stat(u.noRestartFile())
	SetRestartWish(u.env, !u.isJob() && (missing == nil || p.restartsItself()))
}

// disableRestart keeps systemd from restarting the unit. Such restarts would hide failures from the
// cluster. The job of a timer keeps its Restart=, because the cluster does not repeat it.
func (u *unit) disableRestart(ctx context.Context, conn *dbus.Conn, p unitProperties) error {
	if !p.restartsItself() || u.isJob() {
		return nil
	}
	u.noteRestartWish(p)
	const text = "# The cluster restarts this service.\n[Service]\nRestart=no\nRestartForceExitStatus=\n"
	file := u.noRestartFile()
	if !slices.Contains(property[[]string](p, "DropInPaths"), file) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644), conn.ReloadContext(ctx)); err != nil {
			return fmt.Errorf("turn off Restart= of %s: %w", u.name, err)
		}
	}
	p, err := readUnit(ctx, conn, u.name)
	if err != nil || !p.restartsItself() {
		return err
	}
	return &Failure{Retry: RetryElsewhere, Err: fmt.Errorf("a drop-in of %s overrides %s: remove Restart= from it", u.name, file)}
}

// Close removes the drop-ins of a stopped unit, because the resource may have been deleted.
func (u *unit) Close() error {
	_, noDropIn := os.Stat(u.dropInFile())
	if _, err := os.Stat(u.noRestartFile()); err != nil && noDropIn != nil {
		return nil //nolint:nilerr // there is nothing to undo
	}
	ctx, cancel := context.WithTimeout(context.Background(), reexecTime)
	defer cancel()
	return u.with(ctx, func(conn *dbus.Conn) error {
		if p, err := readUnit(ctx, conn, u.name); err != nil || !p.idle() {
			return err
		}
		return errors.Join(os.RemoveAll(u.noRestartFile()), os.RemoveAll(u.dropInFile()), conn.ReloadContext(ctx))
	})
}
