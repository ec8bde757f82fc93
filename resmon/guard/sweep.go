package guard

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Sweep stops the resources that were left when clusd, the guardian and the hosts died together,
// without waiting for the next guardian. Settings.Held gives the rest of the lease. Sweep does
// nothing if a guardian is alive or nothing is left. The error names the resources that cannot be
// stopped. The calling process must not be used for anything else afterwards.
func Sweep(o Options, s Settings) error {
	if free, err := tryLock(s.Dir); err != nil || !free {
		return err
	}
	if entries, err := ReadJournal(s.Dir); err != nil || len(entries) == 0 {
		return err
	}
	g, err := newGuardian(o)
	if err != nil {
		return err
	}
	g.Settings, g.lease.Until = s, s.Held.Until
	_, err = os.Stat(filepath.Join(s.Dir, AloneOf))
	g.Alone = err == nil
	left, err := g.begin()
	for _, r := range left {
		if !r.Proved {
			err = errors.Join(err, fmt.Errorf("resource %s is not proved stopped: %s", r.ID, r.Reason))
		}
	}
	return errors.Join(err, g.finish())
}
