package clusdb

import (
	"fmt"
	"sync"
	"sync/atomic"

	"clusd/clusdb/internal/disk"
)

// space watches the free space of the file system. Badger writes through memory maps, so a full
// file system would kill the process. Client writes therefore stop earlier, on this node and on its
// followers.
type space struct {
	full   atomic.Bool // result of the last call of low
	scarce atomic.Bool // that call found less than twice the reserve
	others sync.Map    // raft IDs of replicas that report a full disk
}

// setPeerFull records the disk state that a replica reports in each frame.
func (s *space) setPeerFull(id uint64, full bool) {
	if full {
		s.others.Store(id, true)
	} else {
		s.others.Delete(id)
	}
}

// peerFull reports whether another replica's disk is full.
func (s *space) peerFull(id uint64) bool {
	_, full := s.others.Load(id)
	return full
}

// check returns ErrNoSpace if there is too little space to open the database.
func (s *space) check(db *DB) error {
	s.low(db)
	free, err := db.free(db.o.Dir)
	if err == nil && free < min(disk.OpenSpace, db.o.Reserve) {
		err = fmt.Errorf("%w: %s has %d bytes free; make space and start again, nothing acknowledged is lost", ErrNoSpace, db.o.Dir, free)
	}
	return err
}

// Reopens returns ErrNoSpace if another process could not open this database now.
func (db *DB) Reopens() error { return db.space.check(db) }

// CheckRoom returns ErrNoSpace unless a file of size bytes in dir leaves the database's reserve
// free. It asks for the reserve on any file system, because several may share their space.
func (db *DB) CheckRoom(dir string, size int) error {
	free, err := db.free(dir)
	if err == nil && free-int64(size) < db.o.Reserve {
		err = fmt.Errorf("%w: %s has %d bytes free, and a file of %d bytes would leave less than the reserve of %d", ErrNoSpace, dir, free, size, db.o.Reserve)
	}
	return err
}

// low reports whether the free space is below the reserve, and logs each change.
func (s *space) low(db *DB) bool {
	free, err := db.free(db.o.Dir)
	if err != nil {
		db.log.Warn().Err(err).Msg("failed to check the free disk space")
		return false
	}
	s.scarce.Store(free/2 < db.o.Reserve)
	full := free < db.o.Reserve
	if s.full.Swap(full) != full {
		if full {
			db.log.Error().Int64("free", free).Int64("reserve", db.o.Reserve).Msg("disk full: no changes until there is space again")
		} else {
			db.log.Info().Int64("free", free).Msg("disk has space again")
		}
	}
	return full
}
