// Package unitgate keeps systemd from starting a clustered unit on a node that may not run it.
//
// A reserved unit has a lasting drop-in with a condition: its permit must exist. systemd skips the
// start of a unit whose condition fails, and reports success. "Units of systemd" in
// resmon/DESIGN.md says who holds a permit, and when.
package unitgate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/units"
)

// A permit is a symbolic link to its holder's directory in /proc, so it ends with that process. A
// lent permit leads there through a second link. The lender removes only that one, so it cannot
// remove a permit that a resource host has granted meanwhile.
const (
	permitDir = "/run/clusd-permits"
	loanDir   = permitDir + "/.lent"
)

// Name returns the unit that a ServiceName stands for.
func Name(service string) string { return units.Name(service) }

// valid reports whether a name consists of the characters that systemd allows for a unit. Such a
// name is safe in a path and in a drop-in.
func valid(unit string) bool {
	const allowed = `abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.@\`
	const longest = 253 // the name of its drop-in directory has two more
	return unit != "" && len(unit) <= longest && unit[0] != '.' && strings.Trim(unit, allowed) == "" && !strings.HasSuffix(unit, `\`)
}

func permit(unit string) string { return filepath.Join(permitDir, unit) }

func thisProcess() string { return "/proc/" + strconv.Itoa(os.Getpid()) }

// manages reports whether this process can hold a permit for a unit.
func manages(unit string) bool { return os.Geteuid() == 0 && valid(unit) }

// Grant lets a unit start until Revoke is called or this process ends.
func Grant(unit string) error {
	if !manages(unit) {
		return nil
	}
	if err := link(thisProcess(), permit(unit)); err != nil {
		return fmt.Errorf("permit the start of %s: %w", unit, err)
	}
	return nil
}

// Granted reports whether a unit has a permit that is not a lent one.
func Granted(unit string) bool {
	target, _ := os.Readlink(permit(unit))
	_, gone := os.Stat(permit(unit))
	return gone == nil && filepath.Dir(target) != loanDir
}

// Revoke removes the permit of a unit, whoever holds it.
func Revoke(unit string) error {
	if !manages(unit) {
		return nil
	}
	if err := os.Remove(permit(unit)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("forbid the start of %s: %w", unit, err)
	}
	return nil
}

// Lend lets the given units start although no resource host has granted that, and ends all other
// loans. A loan also ends with this process, and with Revoke.
func Lend(units []string) (err error) {
	earlier, _ := os.ReadDir(loanDir) // there may be none
	for _, loan := range earlier {
		if !slices.Contains(units, loan.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(loanDir, loan.Name())))
		}
	}
	for _, unit := range units {
		if !manages(unit) {
			continue
		}
		loan := filepath.Join(loanDir, unit)
		err = errors.Join(err, link(thisProcess(), loan))
		if failed := os.Symlink(loan, permit(unit)); !errors.Is(failed, fs.ErrExist) {
			err = errors.Join(err, failed)
		} else if _, dead := os.Stat(permit(unit)); errors.Is(dead, fs.ErrNotExist) { // its holder was killed
			err = errors.Join(err, link(loan, permit(unit)))
		}
	}
	return err
}

// link makes path a symbolic link to target. It replaces another link without a gap.
func link(target, path string) error {
	if now, _ := os.Readlink(path); now == target {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	partial, err := os.MkdirTemp(permitDir, ".new")
	if err != nil {
		return err
	}
	defer os.RemoveAll(partial) //nolint:errcheck // it is in /run, and nothing reads it
	if err = os.Symlink(target, filepath.Join(partial, "link")); err != nil {
		return err
	}
	return os.Rename(filepath.Join(partial, "link"), path)
}
