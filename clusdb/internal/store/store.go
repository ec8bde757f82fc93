// Package store keeps the records of the cluster database in Badger and in snapshot files. It
// checks every read against a catalog in memory, so damage causes an error and never a wrong
// answer.
package store

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/disk"
	"clusd/clusdb/pb"
	"clusd/internal/host/atomicfile"
)

// Store is one Badger directory and its readers.
//
// Badger is opened in managed mode: the version of a record is the raft index
// of the batch that wrote it, and a reader at the applied index sees exactly
// the entries up to it, without asking Badger for a timestamp.
type Store struct {
	Badger  *badger.DB
	Current atomic.Pointer[Revision] // the last committed revision, which readers use
	Reading atomic.Pointer[Generation]

	Failed    atomic.Pointer[error] // the first damage that was found
	OnFailure func(cause error)     // may be nil
	Sparse    bool                  // AllocateLog does nothing

	Compacting sync.Mutex    // held during a compaction, and for ever after stopCompaction
	closing    chan struct{} // closed by stopCompaction

	dir       string    // "" for a store in memory
	allocated time.Time // when dir last changed before AllocateLog

	Mu   sync.Mutex // protects the following
	Old  []*Generation
	Keep uint64 // index of the log's snapshot; later versions are kept
}

// Generation counts the readers that began while index was applied or later.
type Generation struct {
	Index   uint64
	readers atomic.Int64
}

// Begin registers a reader. A revision that it then loads from Current stays readable until it
// calls End on the generation.
func (s *Store) Begin() *Generation {
	for {
		g := s.Reading.Load()
		g.readers.Add(1)
		if s.Reading.Load() == g {
			return g
		}
		g.readers.Add(-1) // Retire may already have seen a count of 0
	}
}

// End unregisters a reader.
func (g *Generation) End() { g.readers.Add(-1) }

// Retire starts a new generation and lets Badger drop the versions that no reader and no recovery
// needs.
func (s *Store) Retire() {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.Old = append(s.Old, s.Reading.Load())
	s.Reading.Store(&Generation{Index: s.Applied()})
	for len(s.Old) > 0 && s.Old[0].readers.Load() == 0 {
		s.Old = s.Old[1:]
	}
	oldest := s.Reading.Load().Index
	if len(s.Old) > 0 {
		oldest = s.Old[0].Index
	}
	s.Badger.SetDiscardTs(min(oldest, s.Keep))
}

// ReleaseUpTo records that recovery needs no version before index, because a snapshot covers it.
func (s *Store) ReleaseUpTo(index uint64) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.Keep = max(s.Keep, index)
}

// IsCompacting reports whether a compaction is running.
func (s *Store) IsCompacting() bool {
	if !s.Compacting.TryLock() {
		return true
	}
	s.Compacting.Unlock()
	return false
}

// Idle reports whether the store has no readers.
func (s *Store) Idle() bool {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	busy := func(g *Generation) bool { return g.readers.Load() != 0 }
	return !busy(s.Reading.Load()) && !slices.ContainsFunc(s.Old, busy)
}

// NewStore returns the store of an open Badger database, which it closes on error.
func NewStore(bdb *badger.DB, mark *pb.Mark, keep uint64) (*Store, error) {
	s := &Store{Badger: bdb, Keep: keep, closing: make(chan struct{}), dir: bdb.Opts().Dir}
	rev, err := loadRevision(s, mark)
	if err != nil {
		return nil, errors.Join(err, bdb.Close())
	}
	s.Current.Store(rev)
	s.Reading.Store(&Generation{Index: mark.Index})
	return s, nil
}

// Applied returns the index of the last committed batch.
func (s *Store) Applied() uint64 { return s.Current.Load().Mark.Index }

// Fail takes the store out of service permanently, and returns the error that its readers get.
func (s *Store) Fail(cause error) error {
	err := fmt.Errorf("%w: %w: %w", dberr.ErrNotReady, dberr.ErrDamaged, cause)
	if s.Failed.CompareAndSwap(nil, &err) && s.OnFailure != nil {
		s.OnFailure(cause)
	}
	return s.Failure()
}

// Failure returns nil until Fail is called. The error is both ErrDamaged and ErrNotReady, so
// callers retry as they do while a snapshot is installed.
func (s *Store) Failure() error {
	if err := s.Failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Sizes of Badger's memtable.
const (
	MemTableSize    = 8 << 20  // a transaction takes 15% of it, which must hold the largest record
	maxMemTableSize = 64 << 20 // the largest that any version has used
)

// A read may have to search every level-0 table. More than IdleCompactTables are compacted when
// writes are idle, and more than ForceCompactTables at once.
const (
	IdleCompactTables  = 5
	ForceCompactTables = 16
)

// MaybeCompact starts a compaction in the background if one is due. idle means that writes are
// idle. It reports whether there are more than IdleCompactTables.
func (s *Store) MaybeCompact(idle bool) (more bool) {
	n := s.Badger.Levels()[0].NumTables
	if more = n > IdleCompactTables; more && (idle || n > ForceCompactTables) {
		go s.Compact()
	}
	return more
}

// Compact compacts the tables, unless another compaction is running. It verifies them first: Badger
// reads them on goroutines of its own, where a damaged table could end the process.
func (s *Store) Compact() {
	if !s.Compacting.TryLock() {
		return
	}
	defer s.Compacting.Unlock()
	for {
		_, err := s.Verify()
		if s.Failure() != nil {
			return
		}
		if err == nil && s.Badger.Flatten(1) == nil {
			return
		}
		select { // Badger has logged the reason, such as a full disk
		case <-s.closing:
			return
		case <-time.After(time.Second):
		}
	}
}

// stopCompaction waits for a running compaction and prevents further ones.
func (s *Store) stopCompaction() {
	close(s.closing)
	s.Compacting.Lock()
}

// Shutdown stops compaction and closes Badger.
func (s *Store) Shutdown() error {
	s.stopCompaction()
	return s.Badger.Close()
}

// Close is Shutdown with a time limit. Whatever is not flushed is still in the log.
func (s *Store) Close(wait time.Duration) error {
	done := make(chan error, 1)
	go func() { done <- s.Shutdown() }()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-timer.C:
		return errors.New("close store: flush timed out, the disk may be lost; the log has all changes")
	}
}

// BadgerOptions returns the options of a store. There is no compression and no block cache,
// because a cluster database is small and stays in the page cache. Each block is verified when
// read, so that Badger never parses a bad one. Badger does not sync, because the log does.
// MaybeCompact replaces its polling compactors.
func BadgerOptions(dir string, log zerolog.Logger) badger.Options {
	return badger.DefaultOptions(dir).
		WithMemTableSize(MemTableSize).
		WithLogger(badgerLog{log}).
		WithMetricsEnabled(false).
		WithDetectConflicts(false).
		WithCompression(options.None).
		WithBlockCacheSize(0).
		WithNumCompactors(0).
		WithNumLevelZeroTables(1).                // otherwise Compact would leave up to five
		WithNumLevelZeroTablesStall(math.MaxInt). // otherwise opening or filling could block for ever
		WithValueLogFileSize(16 << 20).
		WithValueThreshold(maxRecordSize).
		WithChecksumVerificationMode(options.OnBlockRead)
}

// verifyTables checks every table of the tree, because Badger leaves out one whose index is
// damaged, and ends the process for other damage.
func verifyTables(o badger.Options) error {
	f, err := os.Open(filepath.Join(o.Dir, badger.ManifestFilename))
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // only read
	m, _, err := badger.ReplayManifestFile(f, 0, o)
	if err != nil {
		return fmt.Errorf("%w: manifest: %w", dberr.ErrDamaged, err)
	}
	for id := range m.Tables {
		name := table.NewFilename(id, o.Dir)
		_, err := verifyTable(name)
		if errors.Is(err, os.ErrNotExist) {
			err = errors.New("is missing")
		}
		if err != nil {
			return fmt.Errorf("%w: table %s: %w", dberr.ErrDamaged, name, err)
		}
	}
	return nil
}

// verifyTable checks the index and all blocks of a table, and returns its size. It does not map the
// file: a page fault on a stalled disk would stop the whole process.
func verifyTable(name string) (int, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return 0, err
	}
	return len(data), disk.CatchFaults(func() error {
		t, err := table.OpenInMemoryTable(data, 0, &table.Options{BlockSize: 4096})
		if err != nil {
			return err
		}
		return t.VerifyChecksum()
	})
}

// Verify checks the tables of an open store and returns their size. A damaged table fails the
// store.
func (s *Store) Verify() (size int, err error) {
	for _, t := range s.Badger.Tables() {
		name := table.NewFilename(t.ID, s.Badger.Opts().Dir)
		n, err := verifyTable(name)
		size += n
		if err == nil || !slices.ContainsFunc(s.Badger.Tables(), func(o badger.TableInfo) bool { return o.ID == t.ID }) {
			continue // intact, or compacted meanwhile
		}
		if disk.IsTransient(err) && !errors.Is(err, syscall.EIO) {
			return size, fmt.Errorf("verify table: %w", err)
		}
		if pathErr := (*os.PathError)(nil); !errors.As(err, &pathErr) { // Badger's text names no real file
			err = fmt.Errorf("table %s does not match its checksums", filepath.Base(name))
		}
		return size, s.Fail(err)
	}
	return size, nil
}

// Open opens the Badger directory and checks that it can be brought forward
// from the log, which begins after the snapshot at index from. The error says why not.
func Open(dir string, from uint64, log zerolog.Logger) (*Store, error) {
	if _, err := os.Stat(filepath.Join(dir, badger.ManifestFilename)); err != nil {
		return nil, fmt.Errorf("no store: %w", err)
	}
	o := BadgerOptions(dir, log)
	if err := verifyTables(o); err != nil {
		return nil, err
	}
	if err := flushLarger(o); err != nil {
		return nil, err
	}
	bdb, err := OpenBadger(o)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	mark, err := LastMark(bdb, from)
	if err != nil {
		return nil, errors.Join(err, bdb.Close())
	}
	return NewStore(bdb, mark, from)
}

// flushLarger flushes memtable logs of another size, which an earlier version left when it crashed.
// Badger would exit if their contents did not fit. The logs are preallocated, so their file size
// shows the memtable size.
func flushLarger(o badger.Options) error {
	logs, err := filepath.Glob(filepath.Join(o.Dir, "*.mem"))
	fits := func(name string) bool {
		f, serr := os.Stat(name)
		return serr == nil && f.Size() == 2*o.MemTableSize
	}
	if err != nil || !slices.ContainsFunc(logs, func(name string) bool { return !fits(name) }) {
		return err
	}
	bdb, err := OpenBadger(o.WithMemTableSize(maxMemTableSize))
	if err != nil {
		return fmt.Errorf("open store: %w", err)
	}
	return bdb.Close()
}

// OpenMemory returns an empty, temporary store in memory.
func OpenMemory(mark *pb.Mark) (*Store, error) {
	bdb, err := OpenBadger(BadgerOptions("", zerolog.Nop()).WithInMemory(true))
	if err != nil {
		return nil, err
	}
	return NewStore(bdb, mark, 0)
}

// OpenBadger turns Badger's panics on damaged files into errors.
func OpenBadger(o badger.Options) (bdb *badger.DB, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: badger: %v", dberr.ErrDamaged, p)
		}
	}()
	return disk.RetryLocked(func() (*badger.DB, error) { return badger.OpenManaged(o) })
}

// LastMark finds the newest mark and follows the marks back to index from. A
// power cut may lose the unsynced end of one memtable's log while the
// next one's beginning is on the disk; then a mark is missing on the way.
func LastMark(bdb *badger.DB, from uint64) (*pb.Mark, error) {
	txn := bdb.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	it := txn.NewKeyIterator([]byte{MarkKey}, badger.IteratorOptions{AllVersions: true})
	defer it.Close()
	var newest, next *pb.Mark
	for it.Rewind(); it.Valid(); it.Next() {
		m := &pb.Mark{}
		if err := it.Item().Value(func(b []byte) error { return proto.Unmarshal(b, m) }); err != nil {
			return nil, fmt.Errorf("%w: mark: %w", dberr.ErrDamaged, err)
		}
		if next != nil && m.Index != next.Prev {
			return nil, fmt.Errorf("store lost the changes from %d to %d", m.Index+1, next.Prev)
		}
		if newest == nil {
			newest = m
		}
		next = m
		if m.Prev <= from {
			break
		}
	}
	switch {
	case newest == nil:
		return nil, errors.New("store has no applied-index record")
	case newest.Index < from:
		return nil, fmt.Errorf("store is at index %d, the log begins after %d", newest.Index, from)
	case next.Prev > from:
		return nil, fmt.Errorf("store lost the changes from %d to %d", from+1, next.Prev)
	}
	return newest, nil
}

// badgerLog hands Badger's lines to zerolog.
type badgerLog struct{ log zerolog.Logger }

func (l badgerLog) Errorf(f string, a ...any) {
	l.log.Error().Str("part", "badger").Msgf(trimLine(f), a...)
}

func (l badgerLog) Warningf(f string, a ...any) {
	l.log.Warn().Str("part", "badger").Msgf(trimLine(f), a...)
}

func (l badgerLog) Infof(f string, a ...any) {
	l.log.Debug().Str("part", "badger").Msgf(trimLine(f), a...)
}

func (l badgerLog) Debugf(f string, a ...any) {
	l.log.Trace().Str("part", "badger").Msgf(trimLine(f), a...)
}

func trimLine(s string) string {
	for len(s) > 0 && s[len(s)-1] == '\n' {
		s = s[:len(s)-1]
	}
	return s
}

// SyncTree makes all that Badger has committed durable. Badger's Sync covers
// the current memtable only; the logs of those that are being flushed count too.
func SyncTree(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), ".mem") {
			continue
		}
		if err := atomicfile.SyncFile(filepath.Join(dir, f.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err // one that is gone was flushed to a synced table
		}
	}
	return atomicfile.SyncDir(dir)
}
