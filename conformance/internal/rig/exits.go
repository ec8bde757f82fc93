package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

// This file finds the processes that ended although no step asked for it.

// exitDelay is how long after a failed write clusd may still be exiting.
const exitDelay = 5 * time.Second

// CheckExits returns an error for each unexpected exit or panic since the last call. It reports
// whether a full disk has ended a clusd.
func (c *Rig) CheckExits(evictions bool) (diskFull bool, err error) {
	for _, m := range c.machines {
		exits, failed := m.Service.Exits()
		err = errors.Join(err, failed, m.checkLogs())
		for _, e := range exits {
			switch {
			case e.State.Success() && evictions:
			case slices.ContainsFunc(m.full, func(p period) bool { return p.covers(e.At) }):
				// docs/guides/cluster.md says of a full disk that the node "exits and starts again when there is space".
				diskFull = true
			default:
				err = errors.Join(err, fmt.Errorf("clusd on %s ended at %s with %s", m.Name, e.At.Format(ClockFormat), e.State))
			}
		}
	}
	return diskFull, err
}

func (p period) covers(t time.Time) bool {
	return t.After(p.from) && (p.to.IsZero() || t.Before(p.to.Add(exitDelay)))
}

// checkLogs looks for a panic of clusd, of a sweep or of a resource host. The guardian logs those of
// the hosts.
func (m *Member) checkLogs() error {
	log, err := os.ReadFile(m.LogFile())
	if err != nil {
		return err
	}
	hosts, _ := os.ReadFile(filepath.Join(m.StateDir(), "run", "guardian.log")) // it exists only if there was a message
	found := regexp.MustCompile(`\bpanic: .*`).Find(slices.Concat(log[m.logRead:], hosts))
	m.logRead = len(log)
	if found != nil {
		return fmt.Errorf("a log of %s has %s", m.Name, found)
	}
	return nil
}
