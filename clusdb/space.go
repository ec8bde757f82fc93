package clusdb

import (
	"fmt"
	"sync"
	"sync/atomic"

	"clusd/clusdb/internal/disk"
)

// space watches the free space of the file system. Badger writes through
// memory maps, and a full file system would kill the process there, so clients'
// changes stop before it comes to that, here and at the nodes that this one leads.
type space struct {
	full   atomic.Bool // when low looked last
	others sync.Map    // raft ids of copies that say so of themselves
}

// setPeerFull takes what a copy says of its disk, with each frame.
func (s *space) setPeerFull(id uint64, full bool) {
	if full {
		s.others.Store(id, true)
	} else {
		s.others.Delete(id)
	}
}

// peerFull says whether the disk of another copy is full.
func (s *space) peerFull(id uint64) bool {
	_, full := s.others.Load(id)
	return full
}

// check refuses to open a database on a disk that is full already.
func (s *space) check(db *DB) error {
	s.low(db)
	free, err := db.free(db.o.Dir)
	if err == nil && free < min(disk.OpenSpace, db.o.Reserve) {
		err = fmt.Errorf("%w: %s has %d octets free; make space and start again, nothing acknowledged is lost", ErrNoSpace, db.o.Dir, free)
	}
	return err
}

// Reopens says why another process could not open this database after this one: ErrNoSpace.
func (db *DB) Reopens() error { return db.space.check(db) }

// low says whether the reserve is touched; a change of that is logged.
func (s *space) low(db *DB) bool {
	free, err := db.free(db.o.Dir)
	if err != nil {
		db.log.Warn().Err(err).Msg("cannot tell whether the disk is full")
		return false
	}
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
