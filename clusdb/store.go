package clusdb

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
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
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
)

// store is one Badger directory and its readers.
//
// Badger is opened in managed mode: the version of a record is the raft index
// of the batch that wrote it, and a reader at the applied index sees exactly
// the entries up to it, without asking Badger for a timestamp.
type store struct {
	bdb     *badger.DB
	current atomic.Pointer[revision] // of the last committed batch; readers read here
	reading atomic.Pointer[generation]

	failed    atomic.Pointer[error] // the first damage that was found
	onFailure func(cause error)     // may be nil

	compacting sync.Mutex    // held while tables are merged, and for good after leave
	closing    chan struct{} // closed by leave

	mu   sync.Mutex // protects the following
	old  []*generation
	keep uint64 // versions above this index are kept: the snapshot that the log begins at
}

// generation counts the readers that began while index was applied or later.
type generation struct {
	index   uint64
	readers atomic.Int64
}

// begin registers a reader. What it reads at a revision it loads from current
// afterwards stays readable until it calls end on the generation.
func (s *store) begin() *generation {
	for {
		g := s.reading.Load()
		g.readers.Add(1)
		if s.reading.Load() == g {
			return g
		}
		g.readers.Add(-1) // retire may have looked at the count just before
	}
}

func (g *generation) end() { g.readers.Add(-1) }

// retire starts a new generation and lets Badger drop the versions that no reader and no recovery needs.
func (s *store) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.old = append(s.old, s.reading.Load())
	s.reading.Store(&generation{index: s.applied()})
	for len(s.old) > 0 && s.old[0].readers.Load() == 0 {
		s.old = s.old[1:]
	}
	oldest := s.reading.Load().index
	if len(s.old) > 0 {
		oldest = s.old[0].index
	}
	s.bdb.SetDiscardTs(min(oldest, s.keep))
}

// idle reports whether the store has no readers.
func (s *store) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := func(g *generation) bool { return g.readers.Load() != 0 }
	return !busy(s.reading.Load()) && !slices.ContainsFunc(s.old, busy)
}

// newStore returns the store of an open Badger database, which it closes on error.
func newStore(bdb *badger.DB, mark *pb.Mark, keep uint64) (*store, error) {
	s := &store{bdb: bdb, keep: keep, closing: make(chan struct{})}
	rev, err := loadRevision(s, mark)
	if err != nil {
		return nil, errors.Join(err, bdb.Close())
	}
	s.current.Store(rev)
	s.reading.Store(&generation{index: mark.Index})
	return s, nil
}

// applied returns the index of the last committed batch.
func (s *store) applied() uint64 { return s.current.Load().mark.Index }

// fail takes the store out of service for good, and returns the error that its readers get.
func (s *store) fail(cause error) error {
	err := fmt.Errorf("%w: %w: %w", ErrNotReady, ErrDamaged, cause)
	if s.failed.CompareAndSwap(nil, &err) && s.onFailure != nil {
		s.onFailure(cause)
	}
	return s.failure()
}

// failure returns nil until fail is called. The error is both ErrDamaged and ErrNotReady: callers
// retry as they do while a snapshot is installed.
func (s *store) failure() error {
	if err := s.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Sizes of Badger's memtable.
const (
	memTableSize    = 8 << 20  // a transaction takes 15% of it, which must hold the largest record
	maxMemTableSize = 64 << 20 // the largest that any version has used
)

// A read may have to look into each table that a memory table has become. More than idleCompactTables are merged in a lull, more than forceCompactTables though somebody writes.
const (
	idleCompactTables  = 5
	forceCompactTables = 16
)

// maybeCompact has tables merged in the background when more than a few have come together, if it is calm or they are far more. It says whether there are.
func (s *store) maybeCompact(calm bool) (more bool) {
	n := s.bdb.Levels()[0].NumTables
	if more = n > idleCompactTables; more && (calm || n > forceCompactTables) {
		go s.compact()
	}
	return more
}

// compact compacts the tables, unless another compaction is running. It verifies them first: Badger
// reads them on goroutines of its own, where a damaged table could end the process.
func (s *store) compact() {
	if !s.compacting.TryLock() {
		return
	}
	defer s.compacting.Unlock()
	for {
		_, err := s.verify()
		if s.failure() != nil {
			return
		}
		if err == nil && s.bdb.Flatten(1) == nil {
			return
		}
		select { // Badger has logged why, as when the disk is full
		case <-s.closing:
			return
		case <-time.After(time.Second):
		}
	}
}

// stopCompaction waits until nobody merges tables, and has nobody begin.
func (s *store) stopCompaction() {
	close(s.closing)
	s.compacting.Lock()
}

// shutdown is leave and closes Badger.
func (s *store) shutdown() error {
	s.stopCompaction()
	return s.bdb.Close()
}

// closeWait bounds close: on a lost disk Badger tries to flush for ever.
const closeWait = 10 * time.Second

// close closes Badger. What it cannot flush is in the log.
func (s *store) close(wait time.Duration) error {
	done := make(chan error, 1)
	go func() { done <- s.shutdown() }()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-timer.C:
		return errors.New("close tree: it cannot be flushed, is the disk lost? The log has all changes")
	}
}

// badgerOptions: no compression and no block cache, because a cluster database is small and lives in the page cache;
// checksums are verified for each block read, so that Badger does not parse a bad one. Badger does not sync: the log does. Its
// compactors look whether there is work twenty times a second each: tidy does it instead.
func badgerOptions(dir string, log zerolog.Logger) badger.Options {
	return badger.DefaultOptions(dir).
		WithMemTableSize(memTableSize).
		WithLogger(badgerLog{log}).
		WithMetricsEnabled(false).
		WithDetectConflicts(false).
		WithCompression(options.None).
		WithBlockCacheSize(0).
		WithNumCompactors(0).
		WithNumLevelZeroTables(1).                // or merge would leave up to five as they are
		WithNumLevelZeroTablesStall(math.MaxInt). // or a tree that is being opened or filled could wait for ever
		WithValueLogFileSize(16 << 20).
		WithValueThreshold(MaxValueSize).
		WithChecksumVerificationMode(options.OnBlockRead)
}

// verifyTables checks every table of the tree, because Badger leaves out one whose index is damaged, and ends the process
// for other damage.
func verifyTables(o badger.Options) error {
	f, err := os.Open(filepath.Join(o.Dir, badger.ManifestFilename))
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // only read
	m, _, err := badger.ReplayManifestFile(f, 0, o)
	if err != nil {
		return fmt.Errorf("%w: manifest: %w", ErrDamaged, err)
	}
	for id := range m.Tables {
		name := table.NewFilename(id, o.Dir)
		_, err := verifyTable(name)
		if errors.Is(err, os.ErrNotExist) {
			err = errors.New("is missing")
		}
		if err != nil {
			return fmt.Errorf("%w: table %s: %w", ErrDamaged, name, err)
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
	return len(data), catchFaults(func() error {
		t, err := table.OpenInMemoryTable(data, 0, &table.Options{BlockSize: 4096})
		if err != nil {
			return err
		}
		return t.VerifyChecksum()
	})
}

// verify checks the tables of an open store and returns their size. A damaged table fails the store.
func (s *store) verify() (size int, err error) {
	for _, t := range s.bdb.Tables() {
		name := table.NewFilename(t.ID, s.bdb.Opts().Dir)
		n, err := verifyTable(name)
		size += n
		if err == nil || !slices.ContainsFunc(s.bdb.Tables(), func(o badger.TableInfo) bool { return o.ID == t.ID }) {
			continue // intact, or compacted meanwhile
		}
		if isTransient(err) && !errors.Is(err, syscall.EIO) {
			return size, fmt.Errorf("verify table: %w", err)
		}
		if pathErr := (*os.PathError)(nil); !errors.As(err, &pathErr) { // Badger's text names no real file
			err = fmt.Errorf("table %s does not match its checksums", filepath.Base(name))
		}
		return size, s.fail(err)
	}
	return size, nil
}

// firstLine returns the first line of an error. Badger's errors may go on with a stack trace.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// isTransient says whether an error is the system's, as with too many open files or a disk that is away for a moment: it may pass, and says nothing about
// what is in the file. One that is not there is lost.
func isTransient(err error) bool {
	errno := syscall.Errno(0)
	return errors.Is(err, fileutil.ErrLocked) || errors.As(err, &errno) && errno != syscall.ENOENT
}

// errUnreadable stands for a panic or a memory fault during a read.
var errUnreadable = errors.New("unreadable")

// catchFaults makes errors of the panics and faults of who reads damaged files.
func catchFaults(read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %.100q", errUnreadable, fmt.Sprint(p))
		}
	}()
	return read()
}

// openStore opens the Badger directory and checks that it can be brought forward
// from the log, which begins after the snapshot at index from. The error says why not.
func openStore(dir string, from uint64, log zerolog.Logger) (*store, error) {
	if _, err := os.Stat(filepath.Join(dir, badger.ManifestFilename)); err != nil {
		return nil, fmt.Errorf("no tree: %w", err)
	}
	o := badgerOptions(dir, log)
	if err := verifyTables(o); err != nil {
		return nil, err
	}
	if err := flushLarger(o); err != nil {
		return nil, err
	}
	bdb, err := openBadger(o)
	if err != nil {
		return nil, fmt.Errorf("open tree: %w", err)
	}
	mark, err := lastMark(bdb, from)
	if err != nil {
		return nil, errors.Join(err, bdb.Close())
	}
	return newStore(bdb, mark, from)
}

// flushLarger turns the logs of memory tables of another size, which a crash of an earlier version has left, into tables: Badger ends the process when the
// contents of one do not fit. What shows the size is the log, which is allocated beforehand.
func flushLarger(o badger.Options) error {
	logs, err := filepath.Glob(filepath.Join(o.Dir, "*.mem"))
	fits := func(name string) bool {
		f, serr := os.Stat(name)
		return serr == nil && f.Size() == 2*o.MemTableSize
	}
	if err != nil || !slices.ContainsFunc(logs, func(name string) bool { return !fits(name) }) {
		return err
	}
	bdb, err := openBadger(o.WithMemTableSize(maxMemTableSize))
	if err != nil {
		return fmt.Errorf("open tree: %w", err)
	}
	return bdb.Close()
}

// openMemory returns an empty store in memory, for a moment and for small changes.
func openMemory(mark *pb.Mark) (*store, error) {
	bdb, err := openBadger(badgerOptions("", zerolog.Nop()).WithInMemory(true))
	if err != nil {
		return nil, err
	}
	return newStore(bdb, mark, 0)
}

// retryLocked opens files of a directory whose lock is ours. What has locked one can only be a process that is just being started: until it
// runs its own program it has all that was open here, also what was closed meanwhile.
func retryLocked[T any](open func() (T, error)) (T, error) {
	for end := time.Now().Add(closeWait); ; time.Sleep(time.Millisecond) {
		f, err := open()
		locked := errors.Is(err, fileutil.ErrLocked) || err != nil && strings.Contains(err.Error(), "Cannot acquire directory lock")
		if !locked || time.Now().After(end) {
			return f, err
		}
	}
}

// openBadger turns Badger's panics on damaged files into errors.
func openBadger(o badger.Options) (bdb *badger.DB, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: badger: %v", ErrDamaged, p)
		}
	}()
	return retryLocked(func() (*badger.DB, error) { return badger.OpenManaged(o) })
}

// lastMark finds the newest mark and follows the marks back to index from. A
// power cut may lose the unsynced end of one memory table's log while the
// next one's beginning is on the disk; then a mark is missing on the way.
func lastMark(bdb *badger.DB, from uint64) (*pb.Mark, error) {
	txn := bdb.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	it := txn.NewKeyIterator([]byte{spaceMark}, badger.IteratorOptions{AllVersions: true})
	defer it.Close()
	var newest, next *pb.Mark
	for it.Rewind(); it.Valid(); it.Next() {
		m := &pb.Mark{}
		if err := it.Item().Value(func(b []byte) error { return proto.Unmarshal(b, m) }); err != nil {
			return nil, fmt.Errorf("%w: mark: %w", ErrDamaged, err)
		}
		if next != nil && m.Index != next.Prev {
			return nil, fmt.Errorf("tree lost the changes from %d to %d", m.Index+1, next.Prev)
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
		return nil, errors.New("tree has no mark")
	case newest.Index < from:
		return nil, fmt.Errorf("tree is at index %d, the log begins after %d", newest.Index, from)
	case next.Prev > from:
		return nil, fmt.Errorf("tree lost the changes from %d to %d", from+1, next.Prev)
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
