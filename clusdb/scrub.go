package clusdb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"

	"clusd/clusdb/pb"
)

// A scrub reads the tables, the snapshot file and the log, so that damage in one is repaired while
// the others are still intact. It runs on the snapshot goroutine.
const (
	minScrubInterval = 10 * time.Second
	scrubRate        = 256 << 10 // bytes per second, averaged over the interval
)

// scrub checks and repairs the files, and returns the time until the next scrub.
func (sn *snapshotter) scrub() (time.Duration, error) {
	s, g, err := sn.db.reader()
	if err != nil {
		return minScrubInterval, err
	}
	defer g.end()
	if _, err = os.Stat(sn.db.o.Dir); err != nil { // the files may come back, and no repair could be written
		return minScrubInterval, fmt.Errorf("%w: %w", ErrNotReady, err)
	}
	tables, err := s.verify()
	if s.failure() != nil {
		return minScrubInterval, s.failure()
	}
	size := int64(tables+sn.db.node.log.bytesSinceSnapshot()) + sn.lastSnapshot()
	next := max(minScrubInterval, time.Duration(size/scrubRate)*time.Second)
	err = errors.Join(err, sn.repairFiles(s))
	if err != nil && sn.db.ctx.Err() == nil {
		sn.db.log.Warn().Err(err).Msg("failed to check or repair the database files")
	}
	return next, nil
}

// repairFiles replaces the snapshot file and the log if they are damaged.
func (sn *snapshotter) repairFiles(s *store) error {
	log := sn.db.node.log
	marked := log.snapshotIndex()
	snapshotErr := sn.verifySnapshot(marked)
	logErr := readLog(log.dir, s.applied(), func(*raftpb.Entry) {})
	if log.snapshotIndex() != marked { // a received snapshot has removed files meanwhile
		return nil
	}
	var cause error
	switch {
	case isDamage(logErr):
		cause = logErr
	case isDamage(snapshotErr):
		cause = fmt.Errorf("snapshot file %s: %w", snapName(marked), snapshotErr)
	default:
		if snapshotErr == nil && logErr == nil {
			sn.db.integrity.repaired(StoreFileDamaged) // if it was, a regular snapshot has replaced it
		}
		return errors.Join(snapshotErr, logErr)
	}
	if sn.db.integrity.begin(StoreFileDamaged, firstLine(cause), sn.db.o.Now()) {
		sn.db.log.Error().Err(cause).Msg("a database file is damaged: replacing it from the store")
	}
	var err error
	if rev := s.current.Load(); rev.mark.Index == marked {
		err = saveSnapshot(sn.db.ctx, sn.db.o.Dir, rev)
	} else {
		err = sn.snapshot()
	}
	if err == nil && isDamage(logErr) {
		err = sn.db.node.withLog(func() error { return log.rewrite(sn.db.stop) })
	}
	if err != nil {
		return err
	}
	sn.db.integrity.repaired(StoreFileDamaged)
	sn.db.log.Warn().Msg("replaced the damaged database file")
	return nil
}

// isDamage reports whether an error says that a file is bad, and not that it cannot be checked now.
func isDamage(err error) bool {
	return err != nil && !errors.Is(err, context.Canceled) && (!isTransient(err) || errors.Is(err, unix.EIO))
}

// verifySnapshot reads the snapshot file at index.
func (sn *snapshotter) verifySnapshot(index uint64) error {
	f, err := sn.openSnapshot(index)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = readSnapshot(f, func(*pb.SnapshotHeader, []byte, []byte) error { return sn.db.ctx.Err() })
	return err
}

// rewrite replaces the log files by new ones with the same state, mark and entries after the mark.
// The caller has exclusive access to the log. If the log cannot go on, rewrite calls stop.
func (l *raftLog) rewrite(stop func(error)) error {
	fresh := freshDir(l.dir)
	if err := l.copyTo(fresh); err != nil {
		return errors.Join(fmt.Errorf("rewrite log: %w", err), os.RemoveAll(fresh))
	}
	// A crash leaves either the old log or the new one.
	if err := unix.Renameat2(unix.AT_FDCWD, fresh, unix.AT_FDCWD, l.dir, unix.RENAME_EXCHANGE); err != nil {
		return errors.Join(fmt.Errorf("exchange %s and %s: %w", fresh, l.dir, err), os.RemoveAll(fresh))
	}
	_ = l.wal.Close() // nothing depends on the old files any more
	err := syncDir(filepath.Dir(l.dir))
	var next *raftLog
	if err == nil {
		next, err = reopenLog(l.dir)
	}
	if err != nil {
		err = fmt.Errorf("open the rewritten log: %w", err)
		stop(err)
		return err
	}
	l.wal = next.wal
	return os.RemoveAll(fresh)
}

// copyTo writes a log in dir from what this one has in memory.
func (l *raftLog) copyTo(dir string) error {
	l.mu.Lock()
	mark := l.snap
	l.mu.Unlock()
	var ents []*raftpb.Entry
	var err error
	if last := l.last(); last > mark.GetIndex() {
		if ents, err = l.Entries(mark.GetIndex()+1, last+1, ^uint64(0)); err != nil {
			return err
		}
	}
	if err = os.RemoveAll(dir); err != nil {
		return err
	}
	if err = createLog(dir, l.id, &raftpb.HardState{Term: l.hard.Term, Vote: l.hard.Vote, Commit: mark.Index}, mark); err != nil {
		return err
	}
	next, err := reopenLog(dir)
	if err != nil {
		return err
	}
	return errors.Join(next.wal.Save(l.hard, ents), next.wal.Close()) // Close syncs
}

func reopenLog(dir string) (*raftLog, error) {
	marks, _, err := scanLog(dir)
	if err != nil {
		return nil, err
	}
	return openWAL(dir, marks)
}
