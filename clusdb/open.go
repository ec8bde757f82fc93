package clusdb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/internal/host/condition"
)

// DB is one node's replica of the cluster database. Its methods are safe for concurrent use.
type DB struct {
	o Options
	internals
	log    zerolog.Logger
	lock   *os.File
	node   *raftNode
	tree   atomic.Pointer[store.Store] // nil while it is being replaced
	calls  calls
	space  space
	disks  diskWatch
	clocks wallClocks
	feed   feed

	listings  registry.Listings
	questions questions
	keyFiles  keyFiles
	reported  reportedConditions
	elections electionWatch

	// The parts. Each has a pointer back to the DB.
	holding     leaseHolder
	leading     leaseLeader
	membership  membership
	snapshotter snapshotter
	integrity   storeMonitor
	witness     witnessKeeper

	freezer freezer

	thisRun  runInfo
	peerRuns peerRuns

	stable         progress    // applied here and on every node that may answer
	reportedStable progress    // highest stable index that a leader has reported
	appliedHere    progress    // applied here and visible to WatchCommitted
	alone          atomic.Bool // raft has had no other member since Open
	pos            atomic.Pointer[registry.Position]
	members        atomic.Pointer[registry.Members]
	incarnation    atomic.Uint64 // 0: Joining
	ordinal        atomic.Uint64 // ordinal of the incarnation, the prefix of its key IDs
	lastKey        atomic.Uint64 // counts the keys of the incarnation
	ready          chan struct{} // closed when this node may serve for the first time
	link           *link         // nil without Options.Listen
	id             *pb.LogID     // identity of this replica
	conf           atomic.Pointer[raftpb.ConfState]
	single         atomic.Uint64                                  // entries up to here may be committed by a single vote
	listener       atomic.Pointer[func(node uint32, data []byte)] // set by OnTold

	stopOnce  sync.Once
	ctx       context.Context // for work on behalf of other replicas; ends with done
	cancel    context.CancelFunc
	done      chan struct{} // closed when the database stops
	err       error         // why it stopped; set before done is closed
	closeOnce sync.Once
	closeErr  error
	wg        sync.WaitGroup
}

const logDir = "log"

// Open opens the database that Form or Join created in o.Dir, and logs any crash recovery. A
// cluster of one becomes StateReadWrite by itself. Use WaitReady to wait for that. Errors:
// ErrInUse, ErrNoKey, ErrDamaged, ErrInconsistent, ErrTooOld, *CopiedError, *RestoredError.
func Open(o Options) (*DB, error) {
	in := defaultInternals()
	if o.Disk != nil {
		in.hook, in.free = o.Disk.Reach, o.Disk.FreeSpace
		in.simulatedSpace = true
	}
	if o.Listen != nil {
		return openLinked(o, in)
	}
	return open(o, in)
}

// internals are settings that only tests and this package change.
type internals struct {
	hook         func(point string) // called at each crash point
	logLimit     int                // log size in bytes that triggers a snapshot
	logEntries   int                // number of entries that triggers the daily or pre-reload snapshot
	logMemory    int                // bytes of entries in memory
	version      uint32             // command version that the node reports
	closeWait    time.Duration      // how long Close may flush
	dormantAfter time.Duration      // idle time after which the node goes dormant
	free         func(dir string) (int64, error)
	inspect      func(*DB) error // if set, Open only calls it with the opened store, and then fails

	// simulatedSpace means that free is a model, so the store need not allocate blocks in advance.
	// That is slow on a tmpfs.
	simulatedSpace bool
}

func defaultInternals() internals {
	return internals{
		hook: func(string) {}, logLimit: snapshotBytes, logEntries: snapshotEntries, logMemory: logMemory, version: registry.CommandVersion,
		closeWait: closeWait, dormantAfter: dormantAfter, free: disk.FreeSpace,
	}
}

func open(o Options, in internals) (*DB, error) {
	if o.Reserve == 0 {
		o.Reserve = DefaultReserve
	}
	if o.Clock == nil {
		o.Clock = bootClock
	}
	if o.Conditions == nil {
		o.Conditions = &condition.Registry{}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if _, err := os.Stat(filepath.Join(o.Dir, logDir)); err != nil {
		return nil, fmt.Errorf("no cluster database in %s: %w", o.Dir, err)
	}
	lock, pid, err := lockDir(o.Dir)
	if err != nil {
		return nil, err
	}
	db := &DB{
		o: o, internals: in, log: o.Logger, lock: lock,
		ready: make(chan struct{}), done: make(chan struct{}),
	}
	db.ctx, db.cancel = context.WithCancel(context.Background())
	db.linkParts()
	db.listings.Fallbacks = db.Fallbacks()
	db.snapshotter.snapshots = make(chan bool)
	db.freezer.busy = make(chan struct{}, 1)
	db.integrity.init()
	db.witness.init(db)
	db.leading.rounds = make(chan lease.Confirmed, 1)
	db.holding.poke, db.holding.next, db.holding.boot = make(chan struct{}, 1), time.NewTimer(time.Hour), newBoot()
	if o.Former != nil {
		db.holding.boot, db.holding.awaitsSucceed = o.Former.Boot, true
	}
	db.holding.poke <- struct{}{}
	if pid != "" {
		db.log.Warn().Str("process", pid).Msg("the last process that had the database open did not close it")
	}
	if err := db.start(); err != nil {
		return nil, errors.Join(err, unlockDir(lock, pid))
	}
	return db, nil
}

// linkParts sets the pointers from the parts back to the DB.
func (db *DB) linkParts() {
	db.holding.db, db.leading.db, db.membership.db, db.snapshotter.db, db.integrity.db = db, db, db, db, db
}

// lockDir takes the exclusive lock on a database directory. The lock ends with the process. A clean
// Close empties the lock file, so pid is set only if the previous process did not close the
// database.
func lockDir(dir string) (f *os.File, pid string, err error) {
	path := filepath.Join(dir, "lock")
	if f, err = os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return nil, "", err
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, "", errors.Join(err, f.Close())
	}
	pid = strings.TrimSpace(string(b))
	if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, "", errors.Join(fmt.Errorf("%w: %s is open in process %s", ErrInUse, dir, pid), f.Close())
	}
	err = f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	if err != nil && !errors.Is(err, unix.ENOSPC) {
		return nil, "", errors.Join(err, f.Close())
	}
	return f, pid, nil
}

// unlockDir releases the lock and leaves pid in the lock file.
func unlockDir(f *os.File, pid string) error {
	err := f.Truncate(0)
	if pid != "" && err == nil {
		_, err = f.WriteAt([]byte(pid+"\n"), 0)
	}
	// A forked child may still have the file open, so closing it would not release the lock.
	return errors.Join(err, unix.Flock(int(f.Fd()), unix.LOCK_UN), f.Close())
}

// start opens the log and the store, and starts the goroutines.
func (db *DB) start() error {
	if err := removeLeftovers(db.o.Dir); err != nil {
		return err
	}
	if err := db.space.check(db); err != nil {
		return err
	}
	dir := filepath.Join(db.o.Dir, logDir)
	marks, cut, err := raftlog.Scan(dir)
	if err != nil {
		return err
	}
	if cut != "" {
		db.log.Warn().Msg(cut)
	}
	log, err := raftlog.Open(dir, marks)
	if err != nil {
		return err
	}
	db.id = log.ID
	var a *registry.Applier
	err = db.withoutPanic(func() (err error) {
		if a, err = db.openTree(log); err == nil {
			err = db.refuseUnfit()
		}
		if err == nil {
			db.node, err = newNode(db, log, a.Mark.Index)
		}
		return err
	})()
	if err != nil {
		if s := db.tree.Load(); s != nil {
			err = errors.Join(err, s.Badger.Close())
		}
		return errors.Join(err, log.WAL.Close())
	}
	db.calls.init()
	db.publishStore(a.Store)
	last, _ := log.LastIndex()
	db.thisRun = runInfo{newBoot(), last, db.version}
	db.log.Info().Uint64("applied", a.Mark.Index).Uint64("log", last).Uint64("raft id", log.ID.Copy).Msg("cluster database opened")
	db.run("raft", db.withoutPanic(db.node.run))
	db.run("log", db.node.logLoop)
	db.run("apply", db.withoutPanic(func() error { return db.applyLoop(a) }))
	db.run("snapshot", db.snapshotter.snapshotLoop)
	db.run("store report", db.integrity.reportLoop)
	db.run("lease", db.holding.renewLoop)
	db.run("announce", db.membership.announceLoop)
	db.run("quorum", db.membership.quorumLoop)
	db.run("disk watch", db.watchDisk)
	db.run("conditions", db.shareConditions)
	db.run("witness links", db.witness.linkLoop)
	db.run("clock watch", db.watchClocks)
	db.run("witness repair", db.witness.repairLoop)
	db.run("key rotation", db.rotationLoop)
	return nil
}

// refuseUnfit returns an error if this program or this machine must not run the replica.
func (db *DB) refuseUnfit() error {
	if db.inspect != nil {
		return cmp.Or(db.inspect(db), errInspected)
	}
	if db.o.Listen != nil && db.tooOld(db.version) {
		return ErrTooOld
	}
	if err := db.refuseCopy(); err != nil {
		return err
	}
	return db.refuseRestored()
}

// openTree opens the store. If the log cannot bring it up to date, it is rebuilt from the snapshot.
func (db *DB) openTree(log *raftlog.Log) (*registry.Applier, error) {
	dir := filepath.Join(db.o.Dir, treeDir)
	from := log.Snap.GetIndex()
	s, err := store.Open(dir, from, db.log)
	if err != nil {
		fresh := errors.Is(err, os.ErrNotExist)
		if !fresh {
			db.log.Warn().Err(err).Msg("renamed the store to tree.bad; rebuilding it from snapshot and log")
			db.integrity.begin(StoreRebuilding, firstLine(err), db.o.Now())
			if err = setTreeAside(db.o.Dir); err != nil {
				return nil, err
			}
		}
		if s, err = db.buildStore(from, nil); err != nil {
			return nil, fmt.Errorf("build the store from snapshot %d: %w", from, err)
		}
	}
	db.tree.Store(s)
	rev := s.Current.Load()
	mark := rev.Mark
	conf := &raftpb.ConfState{}
	if err = proto.Unmarshal(mark.ConfState, conf); err != nil {
		return nil, fmt.Errorf("%w: mark: %w", ErrDamaged, err)
	}
	if err = log.Start(mark, conf); err != nil {
		return nil, err
	}
	db.feed.restart(mark.Index)
	db.appliedHere.advance(mark.Index)
	members, err := registry.ReadMembers(rev)
	if err != nil {
		return nil, err
	}
	db.membership.setMembers(members)
	db.setConf(conf, 0)
	if db.alone.Store(log.Alone(mark.Index)); db.alone.Load() {
		db.stable.advance(mark.Index)
	}
	a, err := registry.NewApplier(rev, db.hook)
	if err != nil {
		return nil, err
	}
	db.pos.Store(a.Position())
	return a, nil
}

// run starts a goroutine that Close waits for. An error from it stops the database.
func (db *DB) run(name string, f func() error) {
	db.wg.Go(func() {
		if err := f(); err != nil {
			db.stop(fmt.Errorf("%s: %w", name, err))
		}
	})
}

// stop signals all goroutines to end. err is nil for Close.
func (db *DB) stop(err error) {
	db.stopOnce.Do(func() {
		if err != nil {
			db.log.Error().Err(err).Msg("cluster database stopped")
		}
		db.err = err
		close(db.done)
		db.cancel()
		db.calls.abort()
	})
}

// Close stops the database and closes its files. In a cluster of several nodes it first hands over
// leadership and leaves, which takes at most 10 s. If the database had stopped by itself, Close
// returns the reason. Further calls do nothing.
func (db *DB) Close() error {
	if db.ctx.Err() == nil {
		db.holding.leaveCleanly()
	}
	return db.halt()
}

// halt is Close without notifying the other nodes.
func (db *DB) halt() error {
	db.stop(nil)
	if db.link != nil {
		_ = db.link.t.Close() // has no errors
	}
	db.wg.Wait()
	db.closeOnce.Do(func() { db.closeErr = db.closeFiles() })
	if db.err != nil {
		return db.err
	}
	return db.closeErr
}

func (db *DB) closeFiles() error {
	var err error
	if s := db.tree.Load(); s != nil {
		db.awaitReaders(s)
		err = s.Close(db.closeWait)
	}
	return errors.Join(err, db.node.log.WAL.Close(), db.recordSetBack(), unlockDir(db.lock, ""))
}

// awaitReaders waits until an unpublished store has no readers.
func (db *DB) awaitReaders(s *store.Store) {
	for !s.Idle() {
		time.Sleep(time.Millisecond)
	}
}

// Done returns a channel that is closed when the database has stopped. Err then returns the reason.
func (db *DB) Done() <-chan struct{} { return db.done }

// Err returns why the database stopped. It is nil while it runs and after Close.
func (db *DB) Err() error {
	select {
	case <-db.done:
		return db.err
	default:
		return nil
	}
}

// State returns the server state that clients see. Even in StateReadWrite, View and Update return
// ErrNotReady without a serve lease.
func (db *DB) State() State {
	select {
	case <-db.done:
		return StateNone
	default:
	}
	if db.incarnation.Load() == 0 {
		return StateReadOnly
	}
	return StateReadWrite
}

// WaitReady waits until the database is StateReadWrite. It fails if ctx ends or the database stops.
func (db *DB) WaitReady(ctx context.Context) error {
	select {
	case <-db.ready:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNotReady, ctx.Err())
	case <-db.done:
		return errors.Join(ErrClosed, db.err)
	}
}

// NodeID returns this node's ID, which is the name of its key under Nodes.
func (db *DB) NodeID() uint32 { return db.id.Node }

// copyID returns the raft ID of this replica.
func (db *DB) copyID() uint64 { return db.id.Copy }

// ClusterID is the GUID of the cluster.
func (db *DB) ClusterID() string { return db.id.Cluster }

func (db *DB) applied() uint64 {
	if s := db.tree.Load(); s != nil {
		return s.Applied()
	}
	return 0
}

// logMemory limits the bytes of entries in memory. Reaching it trims them to half. A follower that
// is further behind gets a snapshot.
const logMemory = 16 << 20

// closeWait limits the wait for Badger's Close, which retries for ever on a lost disk.
const closeWait = 10 * time.Second
