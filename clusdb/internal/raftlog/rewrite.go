package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"

	"clusd/clusdb/internal/disk"
	"clusd/internal/host/atomicfile"
)

// Rewrite replaces the log files with new ones that have the same state, snapshot record and later
// entries. The caller has exclusive access to the log. If the log cannot continue, Rewrite calls
// stop.
func (l *Log) Rewrite(stop func(error)) error {
	fresh := disk.FreshDir(l.Dir)
	if err := l.copyTo(fresh); err != nil {
		return errors.Join(fmt.Errorf("rewrite log: %w", err), os.RemoveAll(fresh))
	}
	// A crash leaves either the old log or the new one.
	if err := unix.Renameat2(unix.AT_FDCWD, fresh, unix.AT_FDCWD, l.Dir, unix.RENAME_EXCHANGE); err != nil {
		return errors.Join(fmt.Errorf("exchange %s and %s: %w", fresh, l.Dir, err), os.RemoveAll(fresh))
	}
	_ = l.WAL.Close() // nothing depends on the old files any more
	err := atomicfile.SyncDir(filepath.Dir(l.Dir))
	var next *Log
	if err == nil {
		next, err = reopenLog(l.Dir)
	}
	if err != nil {
		err = fmt.Errorf("open the rewritten log: %w", err)
		stop(err)
		return err
	}
	l.WAL = next.WAL
	return os.RemoveAll(fresh)
}

// copyTo writes a log in dir from what this one has in memory.
func (l *Log) copyTo(dir string) error {
	l.mu.Lock()
	mark := l.Snap
	l.mu.Unlock()
	var ents []*raftpb.Entry
	var err error
	if last := l.Last(); last > mark.GetIndex() {
		if ents, err = l.Entries(mark.GetIndex()+1, last+1, ^uint64(0)); err != nil {
			return err
		}
	}
	if err = os.RemoveAll(dir); err != nil {
		return err
	}
	if err = Create(dir, l.ID, &raftpb.HardState{Term: l.Hard.Term, Vote: l.Hard.Vote, Commit: mark.Index}, mark); err != nil {
		return err
	}
	next, err := reopenLog(dir)
	if err != nil {
		return err
	}
	return errors.Join(next.WAL.Save(l.Hard, ents), next.WAL.Close()) // Close syncs
}

func reopenLog(dir string) (*Log, error) {
	marks, _, err := Scan(dir)
	if err != nil {
		return nil, err
	}
	return Open(dir, marks)
}
