package node

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"clusd/cmd/clusd/internal/config"
)

// CheckNoGuardian returns an error while the guardian of a node that has ended still runs. A
// guardian holds its lock until it exits.
func CheckNoGuardian(c *config.Config) error {
	dir, err := guardDir(c)
	if err != nil {
		return err
	}
	lock, err := os.Open(filepath.Join(dir, "lock"))
	if errors.Is(err, os.ErrNotExist) {
		_ = os.Remove(dir) // guardDir may have created it; one with content stays
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(syscall.Flock(int(lock.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), lock.Close())
}
