package clusdb

import (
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
)

// DB is one node's copy of the cluster database. Its methods are safe for concurrent use.
type DB struct {
	o Options
	internals
	log   zerolog.Logger
	lock  *os.File
	node  *raftNode
	tree  atomic.Pointer[store.Store] // nil while it is being replaced
	calls calls
	space space
	feed  feed

	listings registry.Listings

	// The parts. Each has a pointer back to the DB.
	holding     leaseHolder
	leading     leaseLeader
	membership  membership
	snapshotter snapshotter
	integrity   storeMonitor

	stable         progress    // every node that may answer has applied the entries up to here, and this one has
	reportedStable progress    // what leaders say of that
	appliedHere    progress    // this node has, and shows them to WatchCommitted
	alone          atomic.Bool // raft has no other member, and never had one since this run began
	pos            atomic.Pointer[registry.Position]
	members        atomic.Pointer[registry.Members]
	incarnation    atomic.Uint64 // of this run of the node; 0: Joining
	ordinal        atomic.Uint64 // of the incarnation
	lastKey        atomic.Uint64 // counts the keys of the incarnation
	ready          chan struct{} // closed when this node may serve for the first time
	link           *link         // nil without Options.Listen
	id             *pb.LogID     // whose copy this is
	conf           atomic.Pointer[raftpb.ConfState]
	single         atomic.Uint64                                  // entries up to here may be committed by a single vote
	listener       atomic.Pointer[func(node uint32, data []byte)] // of OnTold

	stopOnce  sync.Once
	ctx       context.Context // of what runs for other copies; ends with done
	cancel    context.CancelFunc
	done      chan struct{} // closed when the database stops
	err       error         // why; before done is closed
	closeOnce sync.Once
	closeErr  error
	wg        sync.WaitGroup
}

const logDir = "log"

// Open opens the database in o.Dir, which Form made. A cluster of one becomes
// StateReadWrite by itself; WaitReady waits for it. What was found after a
// crash, and what was done about it, is logged. ErrInUse, ErrNoKey, ErrDamaged.
func Open(o Options) (*DB, error) {
	if o.Listen != nil {
		return openLinked(o)
	}
	return open(o, defaultInternals())
}

// internals are what tests set otherwise.
type internals struct {
	hook         func(point string) // called at the points where a crash is told apart by what is durable
	logLimit     int                // octets of log that call for a snapshot
	logEntries   int                // entries of log that call for one once a day, and before a successor
	logMemory    int                // octets of entries in memory
	version      uint32             // newest command version that the node says it knows
	closeWait    time.Duration      // how long Close may flush
	dormantAfter time.Duration      // a node is dormant that nobody has asked for so long
	free         func(dir string) (int64, error)
}

func defaultInternals() internals {
	return internals{
		hook: func(string) {}, logLimit: snapshotBytes, logEntries: snapshotEntries, logMemory: logMemory, version: registry.CommandVersion,
		closeWait: closeWait, dormantAfter: dormantAfter, free: disk.FreeSpace,
	}
}

func open(o Options, in internals) (*DB, error) {
	if o.Reserve == 0 {
		o.Reserve = 512 << 20
	}
	if o.Clock == nil {
		o.Clock = bootClock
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
	db.snapshotter.snapshots = make(chan bool)
	db.integrity.init()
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

// lockDir makes this process the only one that has the directory open. The lock
// goes with the process; a clean Close empties the file, so pid is that of a process that did not get to it.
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

// unlockDir unlocks, and leaves the process id for the next to see.
func unlockDir(f *os.File, pid string) error {
	err := f.Truncate(0)
	if pid != "" && err == nil {
		_, err = f.WriteAt([]byte(pid+"\n"), 0)
	}
	// A process that is just being started may still have the file: closing it here would not unlock it.
	return errors.Join(err, unix.Flock(int(f.Fd()), unix.LOCK_UN), f.Close())
}

// start reads log and tree and starts the goroutines.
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
	a, err := db.openTree(log)
	if err == nil {
		db.node, err = newNode(db, log, a.Mark.Index)
	}
	if err != nil {
		if s := db.tree.Load(); s != nil {
			err = errors.Join(err, s.Badger.Close())
		}
		return errors.Join(err, log.WAL.Close())
	}
	db.calls.init()
	db.publishStore(a.Store)
	last, _ := log.LastIndex()
	db.log.Info().Uint64("applied", a.Mark.Index).Uint64("log", last).Uint64("raft id", log.ID.Copy).Msg("cluster database opened")
	db.run("raft", db.node.run)
	db.run("log", db.node.logLoop)
	db.run("apply", func() error { return db.applyLoop(a) })
	db.run("snapshot", db.snapshotter.snapshotLoop)
	db.run("store report", db.integrity.reportLoop)
	db.run("lease", db.holding.renewLoop)
	db.run("announce", db.membership.announceLoop)
	db.run("quorum", db.membership.quorumLoop)
	return nil
}

// openTree opens the Badger directory, or builds it anew from the snapshot when it cannot be brought forward from the log.
func (db *DB) openTree(log *raftlog.Log) (*registry.Applier, error) {
	dir := filepath.Join(db.o.Dir, treeDir)
	from := log.Snap.GetIndex()
	s, err := store.Open(dir, from, db.log)
	if err != nil {
		fresh := errors.Is(err, os.ErrNotExist)
		if !fresh {
			db.log.Warn().Err(err).Msg("tree set aside as tree.bad, building it anew from snapshot and log")
			db.integrity.begin(StoreRebuilding, firstLine(err), db.o.Now())
			if err = setTreeAside(db.o.Dir); err != nil {
				return nil, err
			}
		}
		if s, err = db.buildStore(from, nil); err != nil {
			return nil, fmt.Errorf("build the tree from snapshot %d: %w", from, err)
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
	db.setConf(conf, 0)
	db.feed.restart(mark.Index)
	db.appliedHere.advance(mark.Index)
	members, err := registry.ReadMembers(rev)
	if err != nil {
		return nil, err
	}
	db.membership.setMembers(members)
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

// run starts a goroutine that Close waits for; an error of it stops the database.
func (db *DB) run(name string, f func() error) {
	db.wg.Go(func() {
		if err := f(); err != nil {
			db.stop(fmt.Errorf("%s: %w", name, err))
		}
	})
}

// stop ends all work; err nil is Close.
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

// Close ends all work and closes the files. In a cluster of several nodes this one first hands leadership over and leaves,
// for as long as others would wait for it (10 s at most). It returns the reason when the database had stopped by itself. Closing
// again does nothing.
func (db *DB) Close() error {
	if db.ctx.Err() == nil {
		db.holding.leaveCleanly()
	}
	return db.halt()
}

// halt is Close without a word to the others.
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
	return errors.Join(err, db.node.log.WAL.Close(), unlockDir(db.lock, ""))
}

// awaitReaders waits for the readers of a store that nobody begins to read any more.
func (db *DB) awaitReaders(s *store.Store) {
	for !s.Idle() {
		time.Sleep(time.Millisecond)
	}
}

// Done is closed when the database has stopped; Err then says why.
func (db *DB) Done() <-chan struct{} { return db.done }

// Err is the reason of Done; nil after Close.
func (db *DB) Err() error {
	select {
	case <-db.done:
		return db.err
	default:
		return nil
	}
}

// State says what this node is for clients. Whether a call can be answered at the moment is another thing: View and Update
// give ErrNotReady without a serve lease.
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

// WaitReady returns when the database is StateReadWrite, or with the reason why it will not be.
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

// NodeID is the id of the node that this copy belongs to: the name of its key in Nodes.
func (db *DB) NodeID() uint32 { return db.id.Node }

// copyID is the raft id of this copy.
func (db *DB) copyID() uint64 { return db.id.Copy }

// ClusterID is the GUID of the cluster.
func (db *DB) ClusterID() string { return db.id.Cluster }

func (db *DB) applied() uint64 {
	if s := db.tree.Load(); s != nil {
		return s.Applied()
	}
	return 0
}

// logMemory bounds the entries in memory; they are cut down to half of it. A follower that is further behind gets a snapshot.
const logMemory = 16 << 20

// closeWait bounds close: on a lost disk Badger tries to flush for ever.
const closeWait = 10 * time.Second
