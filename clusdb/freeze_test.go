package clusdb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

func freezeNode(tb testing.TB, db *DB) {
	tb.Helper()
	if warnings, err := db.Freeze(context.Background(), FreezeOptions{Timeout: time.Minute}); err != nil || warnings != nil {
		tb.Fatalf("freeze node %d: %v, warnings %q", db.NodeID(), err, warnings)
	}
}

func thawNode(tb testing.TB, db *DB) {
	tb.Helper()
	if wasFrozen, err := db.Thaw(context.Background()); err != nil || !wasFrozen {
		tb.Fatalf("thaw node %d: %v, was frozen: %v", db.NodeID(), err, wasFrozen)
	}
}

func wantMark(tb testing.TB, dir string, want bool) {
	tb.Helper()
	if marked, err := hasFrozenMark(dir); err != nil || marked != want {
		tb.Fatalf("marked: %v, want %v, error %v", marked, want, err)
	}
}

// takeImage copies a database directory, and returns the function that puts the copy back. It omits
// the store, whose files are large and sparse, and which Open rebuilds.
func takeImage(tb testing.TB, dir string) (restore func()) {
	tb.Helper()
	image := tempDir(tb)
	files, err := os.ReadDir(dir)
	for _, f := range files {
		from, to := filepath.Join(dir, f.Name()), filepath.Join(image, f.Name())
		if !f.IsDir() {
			data, e := os.ReadFile(from)
			err = errors.Join(err, e, os.WriteFile(to, data, 0o600))
		} else if f.Name() == logDir {
			err = errors.Join(err, os.CopyFS(to, os.DirFS(from)))
		}
	}
	if err != nil {
		tb.Fatal(err)
	}
	return func() {
		tb.Helper()
		err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(image)))
		if e := os.Chmod(filepath.Join(dir, credentialsFile), 0o600); !errors.Is(e, os.ErrNotExist) {
			err = errors.Join(err, e)
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
}

// refusedAsRestored fails unless Open refuses the replica in dir without sending a frame.
func refusedAsRestored(tb testing.TB, dir string) *RestoredError {
	tb.Helper()
	sent := &countingWire{wire: wire{w: &world{known: map[[2]uint64]bool{}}}}
	db, err := open(Options{Dir: dir, Reserve: 1, Wire: sent, Logger: testLog(tb)}, defaultInternals())
	if err == nil {
		_ = db.halt()
	}
	restored, ok := errors.AsType[*RestoredError](err)
	if !ok || sent.frames != 0 {
		tb.Fatalf("open of an image: %v, %d frames sent", err, sent.frames)
	}
	return restored
}

// A frozen leader hands over. While its disk stalls, all nodes keep their leases and the others
// complete writes.
func TestFrozenNodeKeepsLease(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var d disks
		w.hook = d.hook
		a, b, _ := w.three()
		w.lead(a)
		before := incarnations(b)
		freezeNode(t, a)
		if _, leads := a.Leads(); leads {
			t.Error("the frozen node leads")
		}
		end := d.stall(1)
		defer end()
		written := writeLater(b)
		w.keepRunning(10 * time.Second)
		if len(written) == 0 || <-written != nil {
			t.Error("the write has not completed during the freeze")
		}
		end()
		thawNode(t, a)
		wantMark(t, w.home(1), false)
		freezeNode(t, b) // the turn is free again
		w.equal()
		if after := incarnations(b); after != before {
			t.Errorf("incarnations %v became %v", before, after)
		}
	})
}

func TestFreezeTakesTurns(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		frozen := make(chan *DB, 3)
		for _, db := range []*DB{a, b, c} {
			go func() {
				if warnings, err := db.Freeze(context.Background(), FreezeOptions{Timeout: time.Minute, Wait: time.Minute}); err != nil || warnings != nil {
					t.Errorf("freeze: %v, warnings %q", err, warnings)
				}
				frozen <- db
			}()
		}
		for range 3 {
			db := <-frozen
			w.keepRunning(2 * time.Second)
			if len(frozen) > 0 {
				t.Fatal("two nodes are frozen at once")
			}
			thawNode(t, db)
		}

		freezeNode(t, c)
		o := FreezeOptions{Timeout: time.Minute, Wait: time.Second}
		if _, err := b.Freeze(context.Background(), o); !errors.Is(err, ErrOtherFrozen) || b.Frozen() {
			t.Errorf("second freeze: %v, frozen: %v", err, b.Frozen())
		}
		wantMark(t, w.home(2), false)
		o.Force = true
		if warnings, err := b.Freeze(context.Background(), o); err != nil || len(warnings) != 1 {
			t.Errorf("forced freeze: %v, warnings %q", err, warnings)
		}
		wantMark(t, w.home(2), true)
		thawNode(t, b)

		w.crash(3) // a node that is Down delays no freeze
		w.until("node 3 is Down", func() bool { return incarnations(a)[2] == 0 })
		freezeNode(t, a)
		thawNode(t, a)
	})
}

// The image of a node without quorum, or of a witness, gets its mark too.
func TestFreezeWithoutTurn(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		_, b, witness := w.pair()
		freezeNode(t, witness)
		w.isolate(2, true)
		<-time.After(3 * time.Second)
		if warnings, err := b.Freeze(context.Background(), FreezeOptions{Timeout: time.Minute}); err != nil || len(warnings) != 1 {
			t.Errorf("freeze without quorum: %v, warnings %q", err, warnings)
		}
		for _, id := range []uint64{2, 3} {
			w.crash(id)
			refusedAsRestored(t, w.home(id))
		}
	})
}

func TestFreezeEnds(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a := w.form()
		undone, failure := make(chan struct{}, 2), errors.New("failed")
		o := FreezeOptions{Timeout: 5 * time.Second, Before: func(context.Context) (func(), error) {
			return func() { undone <- struct{}{} }, failure
		}}
		if _, err := a.Freeze(context.Background(), o); !errors.Is(err, failure) || len(undone) != 1 {
			t.Errorf("failed freeze: %v, %d undone", err, len(undone))
		}
		wantMark(t, w.home(1), false)

		failure = nil
		if _, err := a.Freeze(context.Background(), o); err != nil {
			t.Fatal(err)
		}
		<-time.After(4 * time.Second)
		wantMark(t, w.home(1), true)
		<-time.After(2 * time.Second)
		wantMark(t, w.home(1), false)
		if _, err := a.Thaw(context.Background()); !errors.Is(err, ErrFreezeExpired) || len(undone) != 2 || a.Frozen() {
			t.Errorf("late thaw: %v, %d undone, frozen: %v", err, len(undone), a.Frozen())
		}
		view(t, a, func(tx *registry.Tx) error {
			list, err := BackupsInProgress(tx)
			if len(list) != 0 {
				t.Errorf("in progress after the timeout: %v", list)
			}
			return err
		})

		freezeNode(t, a)
		freezeNode(t, a)
		thawNode(t, a)
		wantMark(t, w.home(1), true) // the other snapshot may be still to come

		w.crash(1) // the only member has no other node to ask
		w.ready(w.open(1))
		wantMark(t, w.home(1), false)
	})
}

// Nodes 1 and 2 commit a write that node 3 misses. Node 1 fails, and node 2 is restored from an
// earlier image. Its old vote would elect a leader without the write, as the second case shows.
func TestImageNeverVotes(t *testing.T) {
	t.Parallel()
	for _, marked := range []bool{true, false} {
		bubble(t, 1, func(w *world) {
			a, b, c := w.three()
			w.lead(a)
			w.set(a, "n", 1)
			freezeNode(t, b)
			restore := takeImage(t, w.home(2))
			thawNode(t, b)
			w.isolate(3, true)
			if err := a.Commit(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 2) }); err != nil {
				t.Fatal(err)
			}
			w.crash(1)
			w.crash(2)
			<-time.After(w.delay) // a frame of node 1 that is still in flight would expose the image
			w.mu.Lock()
			clear(w.cut)
			w.mu.Unlock()
			restore()
			if !marked {
				if err := ConfirmNotRestored(w.home(2)); err != nil {
					t.Fatal(err)
				}
				b = w.open(2)
				w.ready(b)
				if n := w.get(b, "n"); n != 1 {
					t.Errorf("an unmarked image did no harm, so the test proves nothing: n is %d", n)
				}
				return
			}
			refusedAsRestored(t, w.home(2))
			refusedAsRestored(t, w.home(2)) // the mark stays
			if w.writes(c, 5*time.Second) == nil {
				t.Fatal("node 3 serves alone")
			}
			a = w.open(1)
			w.ready(a)
			w.until("node 2 gets a token", func() bool {
				_, err := a.replacementToken(context.Background(), peer.Identity{Node: 2, Copy: 2, Name: "NODE2"})
				return err == nil
			})
			b = w.join(a, "NODE2", true)
			w.ready(b)
			w.vote("NODE1", "NODE2", "NODE3")
			w.until("the old raft ID is revoked", func() bool { return a.members.Load().Revoked(2) })
			if n := w.get(b, "n"); n != 2 || b.NodeID() != 2 || b.copyID() != 4 {
				t.Errorf("node %d, raft ID %d: n is %d", b.NodeID(), b.copyID(), n)
			}
			w.equal()
		})
	}
}

// A backup tool that runs on a restored machine must not remove the mark.
func TestThawStopped(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	mark := func(text string) func() error {
		return func() error { return os.WriteFile(filepath.Join(dir, frozenFile), []byte(text), 0o600) }
	}
	once := func() error { return FreezeStopped(dir, time.Hour) }
	for name, c := range map[string]struct {
		prepare func() error
		want    error
	}{
		"current":      {once, nil},
		"timed out":    {func() error { return FreezeStopped(dir, time.Nanosecond) }, ErrStaysMarked},
		"frozen again": {func() error { return errors.Join(once(), once()) }, ErrStaysMarked},
		"earlier boot": {mark(`{"Boot":"other","Until":9000000000000000000}`), ErrStaysMarked},
		"damaged":      {mark("\x00"), ErrStaysMarked},
	} {
		if err := errors.Join(removeFrozenMark(dir), c.prepare()); err != nil {
			t.Fatal(err)
		}
		if wasFrozen, err := ThawStopped(dir); !wasFrozen || !errors.Is(err, c.want) {
			t.Errorf("%s: %v, was frozen: %v", name, err, wasFrozen)
		}
		wantMark(t, dir, c.want != nil)
	}
}

// TestReplaceRestored replaces an image over TCP. That is refused while its original is Up, and
// once its raft ID has been replaced.
func TestReplaceRestored(t *testing.T) {
	t.Parallel()
	dbs, addrs := realThree(t)
	old, dir := dbs[2], dbs[2].o.Dir
	freezeNode(t, old)
	restore := takeImage(t, dir)
	thawNode(t, old)
	self := peer.Identity{Node: 3, Copy: 3, Name: "NODE3"}
	if _, err := dbs[0].replacementToken(context.Background(), self); err == nil || !strings.Contains(err.Error(), "still Up") {
		t.Errorf("token for a node that is Up: %v", err)
	}
	update(t, dbs[0], func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 7) })
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	replaceImage := func() (string, error) {
		restore()
		return ReplaceRestored(ctx, dir, refusedAsRestored(t, dir), JoinOptions{Interfaces: loopback(), Addresses: addrs[2:]}, func(err error) { t.Log(err) })
	}
	aside, err := replaceImage()
	if err != nil {
		t.Fatal(err)
	}
	wantMark(t, aside, true)
	db := linked(t, dir, addrs[2])
	waitReady(t, db)
	view(t, db, func(tx *registry.Tx) error {
		n, e := tx.DWord(registry.Root, "n", 0)
		if n != 7 || db.NodeID() != 3 || db.copyID() != 4 {
			t.Errorf("node %d, raft ID %d: n is %d", db.NodeID(), db.copyID(), n)
		}
		return e
	})
	if err = db.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err = replaceImage(); !errors.Is(err, ErrNeedsToken) {
		t.Fatalf("the same image again: %v", err)
	}

	o := JoinOptions{Host: addrs[0], Token: token(t, dbs[0], time.Minute), Node: "NODE3", Interfaces: loopback(), Addresses: addrs[2:], Replace: true, SetAside: true}
	if joined, e := Join(ctx, dir, o); e != nil || joined.Aside != dir+".replaced-2" {
		t.Fatalf("joined %+v: %v", joined, e)
	}
	waitReady(t, linked(t, dir, addrs[2]))
}
