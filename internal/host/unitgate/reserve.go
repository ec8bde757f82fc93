package unitgate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/unittree"
)

// RuntimeDir exists if systemd booted the system. sd_booted(3) makes the same check.
const RuntimeDir = "/run/systemd/system"

// OwnUnit is the unit that clusd runs in. It is never reserved.
const OwnUnit = "clusd.service"

// The drop-ins that a resource host writes below RuntimeDir. The last file by name wins, and
// `systemctl edit` creates override.conf.
const (
	SettingsDropIn = "50-clusd.conf"
	ExitsDropIn    = "zzz-clusd-exits.conf"
	StopDropIn     = "zzz-clusd-stop.conf"
	// NoRestartDropIn is that of the hosts of 0.5.0 and earlier. It wins over ExitsDropIn, so those
	// still work after a downgrade.
	NoRestartDropIn = "zzz-clusd-restart.conf"
)

// RuntimeDropIns returns the files that a resource host may have written for a unit.
func RuntimeDropIns(unit string) (files []string) {
	for _, name := range []string{SettingsDropIn, ExitsDropIn, StopDropIn, NoRestartDropIn} {
		files = append(files, filepath.Join(RuntimeDir, unit+".d", name))
	}
	return files
}

const (
	unitDir = "/etc/systemd/system"
	// reloadDue exists while systemd may not know the present drop-ins.
	reloadDue = permitDir + "/.reload"

	preamble = "# A cluster runs this unit. A start does nothing while this node does not own it.\n" +
		"# To take the unit back in an emergency: clusd release-units\n" +
		condition
	condition = "[Unit]\nConditionPathExists=" + permitDir + "/"
)

// DropIn returns the file that reserves a unit.
func DropIn(unit string) string { return filepath.Join(unitDir, unit+".d", "zzz-clusd-owner.conf") }

// Booted reports whether systemd runs this machine.
func Booted() bool {
	_, err := os.Stat(RuntimeDir)
	return err == nil
}

// Connect connects to systemd.
func Connect(ctx context.Context) (*dbus.Conn, error) {
	conn, err := dbus.NewSystemdConnectionContext(ctx)
	if err != nil { // only root may use the private socket
		conn, err = dbus.NewSystemConnectionContext(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("connect to systemd: %w", err)
	}
	return conn, nil
}

// gates maps each reserved unit to the unit whose permit it needs.
type gates map[string]string

// Reservation is what the cluster's configuration asks of this machine.
type Reservation struct {
	Units       []string // of the resources that may run here
	Elsewhere   []string // of the resources that may run only on other nodes
	Earlier     []string // that still run, although their resources name others now
	MountPoints []string // of all resources
}

// Equal reports whether two reservations have the same lists.
func (r Reservation) Equal(other Reservation) bool {
	return slices.EqualFunc(r.lists(), other.lists(), slices.Equal)
}

func (r Reservation) lists() [][]string {
	return [][]string{r.Units, r.Elsewhere, r.Earlier, r.MountPoints}
}

// Reserve makes r.Units the reserved units, and gives all others back. The parts and triggers of a
// unit share its permit. systemd is reloaded once if anything has changed. Running units are not
// affected. A unit is not given back if an eviction has kept it reserved, or if it runs elsewhere
// and a boot would start it here.
func Reserve(ctx context.Context, r Reservation) error {
	units := slices.DeleteFunc(slices.Clone(r.Units), func(unit string) bool { return !valid(unit) || unit == OwnUnit })
	have, err := readGates(preamble)
	if err != nil {
		return err
	}
	evicted, err := readEvicted()
	if err != nil {
		return err
	}
	known := maps.Clone(have)
	maps.Copy(known, evicted)
	leaving := slices.DeleteFunc(slices.Clone(r.Elsewhere), func(unit string) bool { return have[unit] != unit || slices.Contains(units, unit) })
	units = append(units, leaving...)
	services, unknown := readServices(ctx, units, r.MountPoints) // the units themselves are reserved even without systemd
	for _, name := range leaving {
		if s, answered := services[name]; answered && !slices.ContainsFunc(s.Units(), s.Enabled) {
			delete(services, name)
			units = slices.DeleteFunc(units, func(unit string) bool { return unit == name })
		}
	}
	want := wantedGates(units, r.Earlier, services, known)
	maps.DeleteFunc(have, func(unit, _ string) bool { return evicted[unit] != "" })
	err = errors.Join(unknown, writeGates(have, want))
	if unknown == nil {
		err = errors.Join(err, writeKeeper(keptUnits(services)))
	}
	err = errors.Join(err, reloadIfDue(ctx), startKeeper(ctx))
	for name, service := range services {
		err = errors.Join(err, unittree.Remember(name, service))
	}
	return errors.Join(err, unittree.ForgetExcept(slices.Concat(units, r.Earlier)))
}

// Release gives all units back, with their own Restart=, and returns their names.
func Release(ctx context.Context) ([]string, error) { return releaseExcept(ctx, nil) }

func releaseExcept(ctx context.Context, kept gates) ([]string, error) {
	have, err := readGates(preamble)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(have, func(unit, _ string) bool { return kept[unit] != "" })
	err = errors.Join(writeGates(have, nil), writeKeeper(nil), unittree.ForgetExcept(nil))
	for unit := range have {
		err = errors.Join(err, removeRuntimeDropIns(unit))
	}
	return slices.Sorted(maps.Keys(have)), errors.Join(err, reloadIfDue(ctx))
}

func removeRuntimeDropIns(unit string) (err error) {
	for _, file := range RuntimeDropIns(unit) {
		err = errors.Join(err, removeDropIn(file))
	}
	return err
}

// wantedGates returns the gates of the named units and of all that belongs to them. A unit that two
// services claim gets none, because each could keep the other's from starting.
func wantedGates(names, earlier []string, services map[string]unittree.Service, have gates) gates {
	want := gates{}
	for unit, owner := range have {
		if _, answered := services[owner]; !answered && slices.Contains(names, owner) || slices.Contains(earlier, owner) {
			want[unit] = owner
		}
	}
	owners := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		for _, unit := range services[name].ClusterMounts { // no service needs to start these
			want[unit] = name
		}
		for _, unit := range services[name].Units() {
			owners[unit] = append(owners[unit], name)
		}
	}
	for unit, list := range owners {
		want[unit] = list[0]
		if len(list) > 1 && services[list[0]].Main != unit {
			delete(want, unit)
		}
	}
	for _, name := range names {
		want[name] = name
	}
	maps.DeleteFunc(want, func(unit, _ string) bool { return !valid(unit) || unit == OwnUnit })
	return want
}

func readServices(ctx context.Context, names, mountPoints []string) (map[string]unittree.Service, error) {
	if len(names) == 0 {
		return nil, nil
	}
	conn, err := Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return unittree.ReadAll(ctx, conn, names, mountPoints)
}

// readGates reads the present drop-ins. One that was edited, or does not begin with head, needs the
// permit "".
func readGates(head string) (gates, error) {
	files, _ := filepath.Glob(DropIn("*")) // the pattern is valid
	have := gates{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		have[strings.TrimSuffix(filepath.Base(filepath.Dir(file)), ".d")] = ownerIn(string(text), head)
	}
	return have, nil
}

// ownerIn returns the unit whose permit a drop-in asks for, or "" if clusd has not written it so.
func ownerIn(text, head string) string {
	rest, begins := strings.CutPrefix(text, head)
	owner, ends := strings.CutSuffix(rest, "\n")
	if !begins || !ends || !valid(owner) {
		return ""
	}
	return owner
}

func writeGates(have, want gates) (err error) {
	if maps.Equal(have, want) {
		return nil
	}
	err = markReloadDue()
	var first error // a read-only /etc fails for every unit
	keep := func(failed error) {
		if first == nil {
			first = failed
		}
	}
	for unit := range have {
		if want[unit] == "" {
			keep(removeDropIn(DropIn(unit)))
		}
	}
	for unit, owner := range want {
		if have[unit] != owner {
			keep(writeDropIn(DropIn(unit), preamble+owner+"\n"))
		}
	}
	return errors.Join(first, err)
}

// writeDropIn writes a file so that it survives a power cut, and systemd never reads a part of it.
func writeDropIn(file, text string) error {
	if err := atomicfile.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(file, []byte(text), 0o644)
}

func removeDropIn(file string) error {
	err := os.Remove(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	err = atomicfile.SyncDir(filepath.Dir(file)) // a gate that came back would block the unit
	_ = os.Remove(filepath.Dir(file))            // only if it is empty
	return err
}

func markReloadDue() error {
	if !Booted() {
		return nil
	}
	return errors.Join(os.MkdirAll(permitDir, 0o755), os.WriteFile(reloadDue, nil, 0o644))
}

func reloadIfDue(ctx context.Context) error {
	if _, err := os.Stat(reloadDue); err != nil {
		return nil //nolint:nilerr // nothing has changed
	}
	conn, err := Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err = conn.ReloadContext(ctx); err != nil {
		return fmt.Errorf("reload systemd: %w", err)
	}
	return os.RemoveAll(reloadDue)
}
