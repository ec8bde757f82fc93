package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// An idle node receives few frames, because wake-ups are the main cost of an idle machine.
func TestIdle(t *testing.T) {
	t.Run("default", func(t *testing.T) { testIdle(t, 0) })
	t.Run("heartbeats are rarer than renewals", func(t *testing.T) { testIdle(t, 120) })
}

// testIdle counts the frames of an idle cluster. A threshold of 0 keeps the default.
func testIdle(t *testing.T, threshold uint32) {
	t.Helper()
	bubble(t, 1, func(w *world) {
		if a, _, _ := w.three(); threshold != 0 {
			update(t, a, func(tx *registry.Tx) error {
				return tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, threshold)
			})
		}
		<-time.After(time.Minute)
		w.mu.Lock()
		w.frames = map[uint64]int{}
		w.mu.Unlock()
		const seconds = 60
		<-time.After(seconds * time.Second)
		w.mu.Lock()
		defer w.mu.Unlock()
		for id, db := range w.nodes {
			most := 28 // 13 heartbeats, 8 ReadIndex rounds and 4 grants
			if db.node.leader.Load() == id {
				most *= len(w.nodes) - 1
			}
			if n := w.frames[id] / seconds; n < 16 || n > most {
				t.Errorf("replica %d receives %d frames a second, want 16 to %d", id, n, most)
			}
		}
	})
}

// Entries and changes that were not requested for a while are released from memory. A watcher that
// has seen them is unaffected.
func TestRetention(t *testing.T) {
	bubble(t, 1, func(w *world) {
		a, b, _ := w.three()
		fast, slow := b.Watch(0), b.Watch(0)
		for i := range 10 {
			update(t, a, func(tx *registry.Tx) error {
				return tx.SetValue(registry.Root, "blob", registry.TypeBinary, bytes.Repeat([]byte{byte(i)}, 100<<10))
			})
		}
		var last uint64
		for n := 0; n < 10; {
			c, err := fast.Next(w.t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if last = c.Index; c.Ops[0].Value.Name == "blob" {
				n++
			}
		}
		<-time.After(2 * cleanupTicks * b.tick())
		for id, db := range w.all() {
			kept := make(chan int, 1)
			db.node.post(func() { kept <- db.node.log.InMem })
			if n := <-kept; n > db.logMemory/8 {
				t.Errorf("replica %d has %d bytes of old entries in memory", id, n)
			}
			db.feed.mu.Lock()
			if db.feed.bytes > 64<<10 {
				t.Errorf("replica %d has %d bytes of old changes in memory", id, db.feed.bytes)
			}
			db.feed.mu.Unlock()
		}
		w.set(a, "n", 1)
		if c, err := fast.Next(w.t.Context()); err != nil || c.Index <= last {
			t.Errorf("the up-to-date watcher: %v, %v", c, err)
		}
		if _, err := slow.Next(w.t.Context()); !errors.Is(err, ErrLost) {
			t.Errorf("the watcher that paused for a minute: %v, want %v", err, ErrLost)
		}
	})
}

// A leader releases entries as soon as all replicas have them, and a follower some seconds later. A
// replica that is away briefly needs no snapshot.
func TestCommonEntries(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		w.until("the first node leads", func() bool { return a.node.leader.Load() == a.copyID() })
		const size = 10 << 10
		kept := func(when string, ticks int, want ...bool) {
			t.Helper()
			<-time.After(time.Duration(ticks+electionTicks) * a.tick())
			for i, db := range []*DB{a, b}[:len(want)] {
				if n := db.node.log.MemorySize(); n >= size != want[i] {
					t.Errorf("%s: replica %d has %d bytes of entries in memory", when, db.copyID(), n)
				}
			}
		}
		write := func() {
			update(t, a, func(tx *registry.Tx) error {
				return tx.SetValue(registry.Root, "blob", registry.TypeBinary, make([]byte, size))
			})
		}
		write()
		kept("all have it", trimTicks, false, true)
		kept("later", len(b.node.recentLastIndexes)*trimTicks, false, false)

		w.isolate(c.copyID(), true)
		start := c.node.log.SnapshotIndex()
		write()
		kept("one lacks it", 10*trimTicks, true)
		w.isolate(c.copyID(), false)
		w.equal()
		if kept("it is back", trimTicks, false); c.node.log.SnapshotIndex() != start {
			t.Error("it was sent a snapshot")
		}
		w.set(a, "n", 1)
		if kept("at rest", 2*cleanupTicks); a.node.log.MemorySize()+b.node.log.MemorySize() > 400 {
			t.Errorf("when idle: %d and %d bytes of entries in memory", a.node.log.MemorySize(), b.node.log.MemorySize())
		}
	})
}

// pile writes enough data for the given number of SSTables without a pause. It returns the peak
// number of SSTables in level 0.
func pile(t *testing.T, db *DB, tables int) (most int) {
	t.Helper()
	value := make([]byte, store.MemTableSize/16)
	for i := range 16 * tables {
		update(t, db, func(tx *registry.Tx) error {
			return tx.SetValue(registry.Root, fmt.Sprint("v", i%8), registry.TypeBinary, value)
		})
		most = max(most, db.tree.Load().Badger.Levels()[0].NumTables)
	}
	return most
}

// outrun writes more entries than are kept for an absent node, so that it needs a snapshot.
func (w *world) outrun(db *DB) {
	w.t.Helper()
	for i := range 6 {
		update(w.t, db, func(tx *registry.Tx) error {
			return tx.SetValue(registry.Root, "blob", registry.TypeBinary, bytes.Repeat([]byte{byte(i)}, 100<<10))
		})
	}
}

// A node that repeatedly needs a snapshot keeps only one of them.
func TestReceivedSnapshots(t *testing.T) {
	bubble(t, 1, func(w *world) {
		a, _, c := w.three()
		for range 4 {
			w.crash(3)
			<-time.After(2 * time.Second)
			w.outrun(a)
			before := c.node.log.SnapshotIndex()
			c = w.open(3)
			w.ready(c)
			if c.node.log.SnapshotIndex() == before {
				t.Error("it needed no snapshot")
			}
			if files, err := filepath.Glob(filepath.Join(w.home(3), "snap-*")); err != nil || len(files) != 1 {
				t.Errorf("snapshots %v: %v", files, err)
			}
		}
	})
}

// Two snapshots arrive while the node is still writing its own.
func TestSnapshotsOvertake(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var armed atomic.Bool
		begun, release := make(chan struct{}), make(chan struct{})
		w.hook = func(id uint64, point string) {
			if id == 3 && point == "after snapshot file" && armed.CompareAndSwap(true, false) {
				close(begun)
				<-release
			}
		}
		a, _, c := w.three()
		armed.Store(true)
		w.outrun(a)
		<-begun
		for range 2 {
			before := c.node.log.SnapshotIndex()
			w.isolate(3, true)
			<-time.After(2 * time.Second)
			w.outrun(a)
			w.isolate(3, false)
			w.until("a snapshot has come", func() bool { return c.node.log.SnapshotIndex() > before })
		}
		close(release)
		w.until("the node is back", c.holding.isServing)
		w.equal()
	})
}

// A node that needs a snapshot gets one, even if the leader's file is damaged and there are no
// writes.
func TestDamagedLeaderSnapshot(t *testing.T) {
	t.Parallel()
	for how, spoil := range map[string]func(file string) error{
		"flipped": func(file string) error { flip(t, file, -100, 1); return nil },
		"removed": os.Remove,
	} {
		t.Run(how, func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				a, _, _ := w.three()
				w.crash(3)
				<-time.After(2 * time.Second)
				w.outrun(a)
				<-time.After(time.Second)
				if err := spoil(only(t, filepath.Join(w.home(a.node.leader.Load()), "snap-*"))); err != nil {
					t.Fatal(err)
				}
				w.ready(w.open(3))
			})
		})
	}
}

// A node that cannot store a snapshot is not sent one continuously, and gets it once it can.
func TestUnstoredSnapshot(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, _ := w.three()
		w.crash(3)
		<-time.After(2 * time.Second)
		w.outrun(a)
		c := w.open(3)
		away := w.home(3) + ".away" // no file can be created at the old path
		if err := os.Rename(w.home(3), away); err != nil {
			t.Fatal(err)
		}
		before := w.streams.Load()
		<-time.After(time.Minute)
		if n := w.streams.Load() - before; n < 2 || n > 7 {
			t.Errorf("sent %d times in a minute", n)
		}
		if err := os.Rename(away, w.home(3)); err != nil {
			t.Fatal(err)
		}
		w.ready(c)
	})
}

// A snapshot file that could not be sent is checked once. It is not checked after it was replaced,
// or while the database stops.
func TestCheckSnapshot(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	damage := func() (index uint64) {
		t.Helper()
		update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) })
		if err := db.snapshotter.snapshot(); err != nil {
			t.Fatal(err)
		}
		index = db.node.log.SnapshotIndex()
		flip(t, filepath.Join(db.o.Dir, store.SnapshotName(index)), -1, 1)
		return index
	}
	old := damage()
	if err := db.snapshotter.checkSnapshot(old); !errors.Is(err, ErrDamaged) {
		t.Errorf("damaged: %v", err)
	}
	if err := db.snapshotter.checkSnapshot(old); err != nil {
		t.Errorf("read again: %v", err)
	}
	now := damage()
	if err := db.snapshotter.checkSnapshot(old); err != nil {
		t.Errorf("replaced: %v", err)
	}
	db.cancel()
	if err := db.snapshotter.checkSnapshot(now); !errors.Is(err, context.Canceled) {
		t.Errorf("while the database stops: %v", err)
	}
}

// A node becomes ready even if, during its snapshot transfer, more entries are written than the
// leader normally keeps.
func TestSlowSnapshot(t *testing.T) {
	bubble(t, 1, func(w *world) {
		a := w.form()
		w.long = 2 * time.Second
		stop := make(chan struct{})
		var writer sync.WaitGroup
		writer.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(100 * time.Millisecond):
				}
				update(t, a, func(tx *registry.Tx) error {
					return tx.SetValue(registry.Root, "blob", registry.TypeBinary, bytes.Repeat([]byte{byte(i)}, 30<<10))
				})
			}
		})
		b := w.join(a, "NODE2", false)
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := b.WaitReady(ctx); err != nil {
			t.Error(err)
		}
		close(stop)
		writer.Wait()
	})
}
