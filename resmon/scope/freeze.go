package scope

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"clusd/internal/host/cgroups"
)

var errNoFreezer = errors.New("processes cannot be frozen without cgroup v2")

// Freeze tells the kernel to freeze the processes of the scope. AwaitFrozen waits until it has. A
// frozen process can still be killed, and executes nothing on its way out.
func (s *Scope) Freeze() error { return s.setFrozen("1") }

// Thaw lets the processes of the scope run again.
func (s *Scope) Thaw() error { return s.setFrozen("0") }

// Frozen reports whether the kernel has been told to freeze the scope.
func (s *Scope) Frozen() bool {
	if s.root.Cgroup == "" {
		return false
	}
	value, _ := os.ReadFile(filepath.Join(s.dir(), "cgroup.freeze")) // a missing cgroup is not frozen
	return bytes.HasPrefix(value, []byte("1"))
}

func (s *Scope) setFrozen(value string) error {
	if s.root.Cgroup == "" {
		return errNoFreezer
	}
	f, err := os.OpenFile(filepath.Join(s.dir(), "cgroup.freeze"), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString(value)
		err = errors.Join(err, f.Close())
	}
	if cgroups.Gone(err) {
		return nil
	}
	return err
}

// AwaitFrozen returns when every process of the scope is frozen, and reports whether there is any. A
// process that waits for a device does not freeze until the device answers.
func (s *Scope) AwaitFrozen(ctx context.Context) (populated bool, err error) {
	err = until(ctx, func() (bool, error) {
		events, failed := os.ReadFile(filepath.Join(s.dir(), "cgroup.events"))
		if cgroups.Gone(failed) {
			populated = false
			return true, nil
		}
		populated = bytes.Contains(events, []byte("populated 1"))
		return bytes.Contains(events, []byte("frozen 1")), failed
	})
	if errors.Is(err, errLeft) {
		err = fmt.Errorf("its processes did not freeze in time: %w", ctx.Err())
	}
	return populated, err
}
