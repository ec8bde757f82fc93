package clusdb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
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
	defer g.End()
	if _, err = os.Stat(sn.db.o.Dir); err != nil { // the files may come back, and no repair could be written
		sn.db.Conditions().Report(scrubTask(minScrubInterval), err)
		return minScrubInterval, fmt.Errorf("%w: %w", ErrNotReady, err)
	}
	tables, err := s.Verify()
	if s.Failure() != nil {
		return minScrubInterval, s.Failure()
	}
	size := int64(tables+sn.db.node.log.BytesSinceSnapshot()) + sn.lastSnapshot()
	next := max(minScrubInterval, time.Duration(size/scrubRate)*time.Second)
	err = errors.Join(err, sn.repairFiles(s))
	sn.db.Conditions().Report(scrubTask(next), err)
	if err != nil && sn.db.ctx.Err() == nil {
		sn.db.log.Warn().Err(err).Msg("failed to check or repair the database files")
	}
	return next, nil
}

// repairFiles replaces the snapshot file and the log if they are damaged.
func (sn *snapshotter) repairFiles(s *store.Store) error {
	log := sn.db.node.log
	marked := log.SnapshotIndex()
	snapshotErr := sn.verifySnapshot(marked)
	logErr := raftlog.Read(log.Dir, s.Applied(), func(*raftpb.Entry) {})
	if log.SnapshotIndex() != marked { // a received snapshot has removed files meanwhile
		return nil
	}
	var cause error
	switch {
	case isDamage(logErr):
		cause = logErr
	case isDamage(snapshotErr):
		cause = fmt.Errorf("snapshot file %s: %w", store.SnapshotName(marked), snapshotErr)
	default:
		if snapshotErr == nil && logErr == nil {
			sn.db.integrity.repaired(StoreFileDamaged) // if it was, a regular snapshot has replaced it
		}
		return errors.Join(snapshotErr, logErr)
	}
	if sn.db.integrity.begin(StoreFileDamaged, firstLine(cause), sn.db.Now()) {
		sn.db.log.Error().Err(cause).Msg("a database file is damaged: replacing it from the store")
	}
	var err error
	if rev := s.Current.Load(); rev.Mark.Index == marked {
		err = store.SaveSnapshot(sn.db.ctx, sn.db.o.Dir, rev)
	} else {
		err = sn.snapshot()
	}
	if err == nil && isDamage(logErr) {
		err = sn.db.node.withLog(func() error { return log.Rewrite(sn.db.stop) })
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
	return err != nil && !errors.Is(err, context.Canceled) && (!disk.IsTransient(err) || errors.Is(err, unix.EIO))
}

// verifySnapshot reads the snapshot file at index.
func (sn *snapshotter) verifySnapshot(index uint64) error {
	f, err := sn.openSnapshot(index)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = store.ReadSnapshot(f, func(*pb.SnapshotHeader, []byte, []byte) error { return sn.db.ctx.Err() })
	return err
}
