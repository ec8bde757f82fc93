package probe

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/cluster/validate"
)

// The disk probe writes as much as a few small commits do. It pauses between syncs, so that the
// database's own syncs never queue behind more than one, and stops early on a slow disk.
const (
	syncCount   = 9
	syncSize    = 4096
	syncPause   = 30 * time.Millisecond
	syncBudget  = time.Second
	syncStalled = 5 * time.Second
)

func (a *Agent) disk() (validate.Disk, error) {
	d := validate.Disk{Dir: a.Dir}
	if a.DB.Frozen() {
		return d, errors.New("its database is frozen for a snapshot")
	}
	s, err := a.DB.Status()
	if err != nil {
		return d, err
	}
	var fs unix.Statfs_t
	if err = unix.Statfs(a.Dir, &fs); err != nil {
		return d, fmt.Errorf("read the free space of %s: %w", a.Dir, err)
	}
	if d.Free, d.Full = fs.Bavail*uint64(fs.Bsize), s.Full; d.Full { //nolint:gosec // a size is not negative
		return d, nil
	}
	if !a.syncing.CompareAndSwap(false, true) {
		d.Stalled, d.Worst = true, syncStalled
		return d, nil
	}
	var times []time.Duration
	done := make(chan error, 1)
	go func() {
		var failed error
		times, failed = timeSyncs(a.Dir)
		a.syncing.Store(false)
		done <- failed
	}()
	select {
	case <-time.After(syncBudget + syncStalled):
		d.Stalled, d.Worst = true, syncStalled
	case err = <-done:
		if err != nil {
			return d, fmt.Errorf("write to %s: %w", a.Dir, err)
		}
		d.Median, d.Worst = times[len(times)/2], times[len(times)-1]
	}
	return d, nil
}

// timeSyncs returns the sorted durations of some small synced writes to a file without a name.
func timeSyncs(dir string) (times []time.Duration, err error) {
	f, err := os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil { // the file system lacks O_TMPFILE; no other file may appear among the database's
		if f, err = os.CreateTemp(filepath.Dir(dir), ".validate"); err != nil {
			return nil, err
		}
		err = os.Remove(f.Name())
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	block := make([]byte, syncSize)
	for begin := time.Now(); err == nil && len(times) < syncCount; time.Sleep(syncPause) {
		if len(times) > 0 && time.Since(begin) > syncBudget {
			break
		}
		_, _ = rand.Read(block) // never fails; some disks do not write zeros
		start := time.Now()
		if _, err = f.WriteAt(block, 0); err == nil {
			err = unix.Fdatasync(int(f.Fd()))
		}
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	return times, err
}
