package clusdb

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/dgraph-io/badger/v4/table"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
	"golang.org/x/sys/unix"
)

// What a copy keeps in memory for others, or to be faster, and when it lets go of that. The sooner the better: what is made to last while
// the heap is large stays spread over all of it.
const (
	forgetTicks = 5 * electionTicks   // 1 s by default: entries that nobody lacks are let go of
	restTicks   = 150 * electionTicks // 30 s by default: what is kept for who is behind is let go of after this, or twice this
	dayTicks    = 24 * 120 * restTicks
)

// forget is called at each tick. Once a day it has a log of many small entries shortened.
func (n *node) forget() error {
	if n.ticks%dayTicks == 0 && n.log.entries() > n.db.logEntries {
		n.db.wantSnapshot()
	}
	if n.ticks%forgetTicks != 0 {
		return nil
	}
	copy(n.ends[:], n.ends[1:])
	n.ends[len(n.ends)-1] = n.log.last()
	if n.ticks%restTicks != 0 {
		return n.log.shrink(n.common, n.db.logMemory/64)
	}
	n.db.feed.rest()
	n.db.listings.clear()
	releaseZeros(n.log.wal, "encoder", "buf")
	n.db.resting.Store(true)
	n.queue.push(nil)
	// Also the last few entries: each may keep pages of the heap from being given back.
	return errors.Join(n.log.shrink(n.common, 0), n.log.rest(n.spare, n.db.logMemory/8))
}

// common is up to where all copies have the log, and this one has applied it. A follower does not know, and may have to lead: it takes the end of some
// seconds ago. Who is further behind than that when the leader changes gets a snapshot.
func (n *node) common() uint64 {
	upTo := n.db.applied()
	if !n.leading {
		return min(upTo, n.ends[0])
	}
	n.rn.WithProgress(func(_ uint64, _ raft.ProgressType, p tracker.Progress) { upTo = min(upTo, p.Match) })
	return upTo
}

// spare is up to where entries may go from memory: those that are applied, but for what a copy needs next that is getting a snapshot, or has just got
// one. Without them it would need another snapshot, and again, for as long as the cluster is busy. There is a bound to that.
func (n *node) spare() uint64 {
	upTo := n.db.applied()
	if !n.leading || n.log.size() > 4*n.db.logMemory {
		return upTo
	}
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		switch {
		case p.State == tracker.StateSnapshot:
			upTo = min(upTo, p.PendingSnapshot)
		case p.State == tracker.StateProbe && n.ticks-n.heard[id] < heardTicks: // what it lacks is in memory, or behind a snapshot that is due
			upTo = min(upTo, max(p.Next-1, n.log.marked()))
		}
	})
	return upTo
}

// mostReopened is the size up to which a tree is opened again to save memory, in octets: readers wait while all its tables are verified.
const mostReopened = 128 << 20

// rest is the part of the apply goroutine. A memory table is emptied only when it is full, or closed. So a tree whose table has much in it, or is a
// large one, is opened again once next to nothing was written from one rest to the next. Its tables are merged then: what an idle node reads
// again and again is mapped of each.
func (db *DB) rest(a *applier) error {
	a.paths, a.recent = paths{}, map[string][]byte{}
	was, much := db.tree.Load(), db.logMemory/16
	calm := was.written-was.rested < much/16
	was.rested = was.written
	if calm && (was.written >= much || db.large.Load()) && was.size() <= mostReopened && !db.space.low(db) {
		if err := db.tryReopen(a, false); err != nil {
			return err
		}
	}
	s := db.tree.Load()
	s.unmap()
	if !db.large.Load() {
		releaseZeros(s.bdb, "mt", "sl", "arena", "buf")
	}
	if s != was {
		s.retire()
		go s.merge(db.stop)
	}
	return nil
}

// releaseZeros gives back the pages at the end of a buffer that have nothing but zeros; they read the same afterwards. Go clears memory that it uses
// again, so all of a buffer is resident of which nothing was ever used. This one is a library's, and found by the names of fields; TestRest
// fails when they change. The caller is the only one who has the library write to it.
func releaseZeros(owner any, fields ...string) {
	v := reflect.ValueOf(owner)
	for _, name := range fields {
		v = v.Elem().FieldByName(name)
	}
	buf, zeros := v.Bytes(), make([]byte, os.Getpagesize())
	page := len(zeros)
	buf = buf[min(len(buf), int(-v.Pointer()%uintptr(page))):] //nolint:gosec // less than a page
	from := len(buf) / page * page
	buf = buf[:from]
	for from > 0 && bytes.Equal(buf[from-page:from], zeros) {
		from -= page
	}
	_ = unix.Madvise(buf[from:], unix.MADV_DONTNEED) // or they stay
}

// size is that of the tables, in octets.
func (s *store) size() (octets int64) {
	for _, l := range s.bdb.Levels() {
		octets += l.Size
	}
	return octets
}

// unmap lets go of the pages of Badger's files that are mapped: all that was written or merged, which are mostly old versions. They stay in the page cache,
// and what is read comes back from there.
//
// Badger does not tell where its files are mapped, and the same advice would empty whatever took the place of one. So it is given only for
// those that stay: the tables of the tree while none can be merged, and the log of the newest memory table, which only the caller, the apply goroutine,
// can fill. Who verifies a table maps it too, but not for writing.
func (s *store) unmap() {
	if !s.tidying.TryLock() {
		return
	}
	defer s.tidying.Unlock()
	dir, err := filepath.Abs(s.bdb.Opts().Dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	files, ferr := os.ReadDir(dir)
	if err != nil || ferr != nil {
		return
	}
	stay := map[string]bool{filepath.Join(dir, newestLog(files)): true}
	for _, t := range s.bdb.Tables() {
		stay[table.NewFilename(t.ID, dir)] = true
	}
	maps, _ := os.ReadFile("/proc/self/maps")
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		if at := strings.IndexByte(line, '/'); at < 0 || !stay[strings.TrimSuffix(line[at:], "\n")] {
			continue
		}
		if _, err := fmt.Sscanf(line, "%x-%x rw-s", &from, &to); err == nil {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, unix.MADV_DONTNEED)
		}
	}
}

// newestLog is the name of the log of the memory table that is written to: the one with the highest number, which has five digits or more.
func newestLog(sorted []os.DirEntry) (name string) {
	for _, f := range sorted {
		if strings.HasSuffix(f.Name(), ".mem") && len(f.Name()) >= len(name) {
			name = f.Name()
		}
	}
	return name
}
