package unittree

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"

	"clusd/internal/host/atomicfile"
)

// This file keeps what systemd does not know. Each file has one unit a line.
const (
	// memoryDir has the units of each service, with the main one first. It outlasts a reboot.
	memoryDir = "/var/lib/clusd-units"
	// takenFile has the units that are resources themselves. clusd writes it for the resource hosts.
	takenFile = "/run/clusd-units/.taken"
)

// Remember stores the units that a name stands for, unless systemd could not load the main one.
func Remember(name string, s Service) error {
	if !s.Loaded(s.Main) || os.Geteuid() != 0 {
		return nil
	}
	units, file := s.Units(), filepath.Join(memoryDir, name)
	if slices.Equal(units, []string{name}) {
		return os.RemoveAll(file)
	}
	if slices.Equal(units, recall(name)) {
		return nil
	}
	err := atomicfile.MkdirAll(memoryDir, 0o755)
	if err == nil {
		err = atomicfile.Write(file, lines(units), 0o644)
	}
	if err != nil {
		return fmt.Errorf("record the units of %s: %w", name, err)
	}
	return nil
}

// ForgetExcept removes what Remember has stored for all other names.
func ForgetExcept(names []string) (err error) {
	files, _ := os.ReadDir(memoryDir) // there may be none
	for _, f := range files {
		if !slices.Contains(names, f.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(memoryDir, f.Name())))
		}
	}
	if len(names) == 0 {
		_ = os.Remove(memoryDir) // only if it is empty
		err = errors.Join(err, os.RemoveAll(takenFile))
	}
	return err
}

// LastMain returns the unit that a name last stood for on this machine, or the name itself.
func LastMain(name string) string { return append(recall(name), name)[0] }

func recall(name string) []string { return readLines(filepath.Join(memoryDir, name)) }

func readLines(file string) []string {
	text, _ := os.ReadFile(file) // a missing file has no lines
	return strings.Fields(string(text))
}

func lines(units []string) []byte { return []byte(strings.Join(units, "\n") + "\n") }

func readTaken() map[string]bool {
	taken := map[string]bool{}
	for _, name := range readLines(takenFile) {
		taken[name] = true
	}
	return taken
}

func writeTaken(taken map[string]bool) error {
	if maps.Equal(taken, readTaken()) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(takenFile), 0o755); err != nil {
		return err
	}
	return atomicfile.WriteVolatile(takenFile, lines(slices.Sorted(maps.Keys(taken))), 0o644)
}

// mountUnit returns the name of the unit of a mount point.
func mountUnit(point string) string {
	if resolved, err := filepath.EvalSymlinks(filepath.Dir(point)); err == nil { // the mount itself may hang
		point = filepath.Join(resolved, filepath.Base(point))
	}
	return systemd.UnitNamePathEscape(point) + ".mount"
}
