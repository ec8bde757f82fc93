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
	"clusd/internal/host/unittree"
)

// dropIns holds new texts by file. The files are in /run, so they last until the next reboot.
type dropIns map[string]string

// apply writes the files, and reloads systemd once.
func (d dropIns) apply(ctx context.Context, conn *dbus.Conn) (err error) {
	if len(d) == 0 {
		return nil
	}
	old := map[string][]byte{}
	for file, text := range d {
		old[file], _ = os.ReadFile(file) // it may be new
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644))
	}
	if err == nil {
		err = conn.ReloadContext(ctx)
	}
	if err == nil {
		return nil
	}
	for file, text := range old { // systemd still has the old content, so the next call retries
		err = errors.Join(err, os.WriteFile(file, text, 0o644))
	}
	return fmt.Errorf("configure the units: %w", err)
}

// configure writes the drop-ins of all units, and tells the cluster whether a vital one has a
// Restart=.
func (s *wholeService) configure(ctx context.Context, conn *dbus.Conn, l *layout, started bool) error {
	due := dropIns{}
	wish := false
	var limited []*unit
	for _, u := range l.lasting() {
		p, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return err
		}
		if err = u.addSettings(ctx, conn, due, started); err != nil {
			return err
		}
		if l.isVital(u) && (p.restartsItself() || exists(u.restartFile())) {
			wish = true
		}
		u.noteRestarts(p)
		text := u.restartDropIn(p, l.isVital(u))
		if old, _ := os.ReadFile(u.restartFile()); text != "" && text != string(old) {
			due[u.restartFile()] = text
		}
		if text != "" && l.isVital(u) {
			limited = append(limited, u)
		}
	}
	SetRestartWish(s.env, wish)
	if err := due.apply(ctx, conn); err != nil {
		return err
	}
	for _, u := range limited {
		p, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return err
		}
		u.noteRestarts(p)
		if p.restartsAfterCrash() {
			return &Failure{Retry: RetryElsewhere, Err: fmt.Errorf("a drop-in of %s overrides %s: remove Restart= from it", u.name, u.restartFile())}
		}
	}
	return nil
}

// orderBeforeClusd is the part of configure that a start leaves to the first poll.
func (l *layout) orderBeforeClusd(ctx context.Context, conn *dbus.Conn) error {
	due := dropIns{}
	for _, u := range l.lasting() {
		if err := u.addSettings(ctx, conn, due, true); err != nil {
			return err
		}
	}
	return due.apply(ctx, conn)
}

// addSettings adds the unit's settingsFile, if that has to change. The file passes
// StartupParameters as an environment variable. It also orders the unit before clusd, so that at
// shutdown clusd stops the group in dependency order first. A start does not wait for a systemd
// reload just for the ordering; a later poll adds it. A unit that is ordered after clusd keeps its
// order, because systemd breaks a cycle by dropping a job, which may be clusd's stop.
func (u *unit) addSettings(ctx context.Context, conn *dbus.Conn, due dropIns, started bool) error {
	order, environment := "[Unit]\nBefore="+ownUnit+"\n", ""
	if p := u.resource.Properties.Text("StartupParameters"); p != "" && unittree.IsService(u.name) {
		quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`).Replace(p)
		environment = "[Service]\nEnvironment=\"CLUSD_SERVICE_PARAMETERS=" + quoted + "\"\n"
	}
	old, _ := os.ReadFile(u.settingsFile())
	if string(old) == order+environment || !started && !strings.Contains(string(old)+environment, "Environment=") {
		return nil
	}
	cycle, err := follows(ctx, conn, u.name)
	if cycle {
		order = ""
	}
	if err == nil && string(old) != order+environment {
		due[u.settingsFile()] = order + environment
	}
	return err
}

func (u *unit) dropIn(name string) string { return filepath.Join(runsSystemd, u.name+".d", name) }

func (u *unit) settingsFile() string { return u.dropIn(unitgate.SettingsDropIn) }

// allowStop turns RefuseManualStop= off, with which systemd would refuse the cluster's stop too.
func (u *unit) allowStop(ctx context.Context, conn *dbus.Conn, p unitProperties) error {
	if !property[bool](p, "RefuseManualStop") {
		return nil
	}
	return dropIns{u.dropIn(unitgate.StopDropIn): "[Unit]\nRefuseManualStop=no\n"}.apply(ctx, conn)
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

func (u *unit) hasDropIns() bool { return slices.ContainsFunc(unitgate.RuntimeDropIns(u.name), exists) }

// removeDropIns removes the files of a unit that is stopped.
func (u *unit) removeDropIns(ctx context.Context, conn *dbus.Conn) error {
	p, err := readUnit(ctx, conn, u.name)
	if err != nil || !p.idle() {
		return err
	}
	for _, file := range unitgate.RuntimeDropIns(u.name) {
		err = errors.Join(err, os.RemoveAll(file))
	}
	return err
}
