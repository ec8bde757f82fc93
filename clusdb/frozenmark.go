package clusdb

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/peer"
	"clusd/internal/host/atomicfile"
)

// frozenFile marks a replica of which a snapshot may have been taken. Only its existence matters to
// Open, so a damaged mark is as good as any.
const frozenFile = "frozen"

// frozenMark is the content of frozenFile. It limits when ThawStopped may remove the file, because
// a backup tool may also run on a restored machine. The zero value means never.
type frozenMark struct {
	Boot  string        // the kernel's boot ID
	Until lease.Instant // CLOCK_BOOTTIME
}

// ErrStaysMarked means that ThawStopped has found a mark that it must not remove.
var ErrStaysMarked = errors.New("the database stays marked as a possible snapshot, because its freeze has timed out or is not the last one")

// RestoredError is why Open refuses a replica that may have been restored from a snapshot.
// ReplaceRestored replaces it.
type RestoredError struct {
	Peers []string // addresses of the other replicas
}

func (*RestoredError) Error() string {
	return "the database was restored from a snapshot, or the node stopped while it was frozen"
}

func kernelBootID() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id)), err
}

// writeFrozenMark marks the replica in dir durably. ThawStopped may remove the mark within life,
// and never if that is 0.
func writeFrozenMark(dir string, life time.Duration) error {
	var mark frozenMark
	if boot, err := kernelBootID(); err == nil && life != 0 {
		mark = frozenMark{boot, bootClock().Add(life)}
	}
	data, err := json.Marshal(mark)
	if err == nil {
		err = peer.WriteSecret(filepath.Join(dir, frozenFile), data)
	}
	if err != nil {
		return fmt.Errorf("mark the database as frozen: %w", err)
	}
	return nil
}

func removeFrozenMark(dir string) error {
	err := os.Remove(filepath.Join(dir, frozenFile))
	if err == nil {
		err = atomicfile.SyncDir(dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the mark of the freeze: %w", err)
	}
	return nil
}

func hasFrozenMark(dir string) (bool, error) {
	_, err := os.Lstat(filepath.Join(dir, frozenFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// FreezeStopped marks the replica of a node that is not running. If it has a mark already, it may
// be a restored one, so no thaw will remove the mark.
func FreezeStopped(dir string, timeout time.Duration) error {
	marked, err := hasFrozenMark(dir)
	if err != nil {
		return err
	}
	if marked {
		timeout = 0
	}
	return writeFrozenMark(dir, timeout)
}

// ThawStopped removes the mark of a freeze that began since the machine started and has not timed
// out. It reports whether there was a mark. Error: ErrStaysMarked.
func ThawStopped(dir string) (wasFrozen bool, err error) {
	data, err := os.ReadFile(filepath.Join(dir, frozenFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	boot, err := kernelBootID()
	if err != nil {
		return true, err
	}
	var mark frozenMark
	if json.Unmarshal(data, &mark) != nil || mark.Boot != boot || bootClock() >= mark.Until {
		return true, ErrStaysMarked
	}
	return true, removeFrozenMark(dir)
}

// ConfirmNotRestored removes the mark of a freeze from the replica in dir. The operator must know
// that it is the node's latest state. Error: ErrInUse.
func ConfirmNotRestored(dir string) error {
	if marked, err := hasFrozenMark(dir); !marked {
		return err
	}
	lock, pid, err := lockDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(removeFrozenMark(dir), unlockDir(lock, pid))
}

// refuseRestored returns a *RestoredError if the replica is marked, unless it is the cluster's only
// one. It runs before raft starts.
func (db *DB) refuseRestored() error {
	if marked, err := hasFrozenMark(db.o.Dir); !marked {
		return err
	}
	if db.isOnlyMember() {
		db.log.Warn().Msg("the database may be restored from a snapshot; using it, because the cluster has no other member")
		return removeFrozenMark(db.o.Dir)
	}
	e, err := db.restoredError()
	if err != nil {
		return err
	}
	return e
}

// isOnlyMember reports whether the cluster has no other replica that could replace this one.
func (db *DB) isOnlyMember() bool {
	members := db.members.Load()
	return len(members.List) == 1 && (db.alone.Load() || len(members.Stores) > 0)
}

func (db *DB) restoredError() (*RestoredError, error) {
	addresses, err := db.knownAddresses()
	if err != nil {
		return nil, err
	}
	e := &RestoredError{}
	for id, list := range addresses {
		if id != db.copyID() {
			e.Peers = append(e.Peers, list...)
		}
	}
	return e, nil
}
