package clusdb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/clusdb/registry"
)

// A watcher sees every change once and in order, with the previous value. It can resume from an
// index.
func TestWatch(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	w := db.Watch(0)
	var id registry.KeyID
	who := registry.Who{SID: "S-1-5-18", Call: "test"}
	change := func(fn func(tx *registry.Tx) error) {
		t.Helper()
		if err := db.Update(context.Background(), who, fn); err != nil {
			t.Fatal(err)
		}
	}
	change(func(tx *registry.Tx) (err error) { id, _, err = tx.CreateKey(registry.Root, `A\B`, nil); return err })
	change(func(tx *registry.Tx) error { return errors.Join(tx.SetDWord(id, "v", 1), tx.SetDWord(id, "V", 2)) })
	change(func(tx *registry.Tx) error {
		return errors.Join(tx.DeleteValue(id, "v"), tx.SetSecurity(id, []byte("sd")))
	})
	change(func(tx *registry.Tx) error { return tx.DeleteKey(registry.Root, `A\B`) })
	var got []string
	read := func(w *Watcher, n int) (out []string) {
		t.Helper()
		for range n {
			c, err := w.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if c.Who != who || c.Index != w.Index() {
				t.Errorf("change %+v at %d", c, w.Index())
			}
			for _, o := range c.Ops {
				s := fmt.Sprintf("%d %s %d %s %v", o.Kind, o.Path, len(o.Ancestors), o.Value.Name, o.Value.Data)
				if o.Old != nil {
					s += fmt.Sprintf(" was %v", o.Old.Data)
				}
				out = append(out, s)
			}
		}
		return out
	}
	got = read(w, 4)
	want := []string{
		"1 A 1  []", `1 A\B 2  []`,
		`3 A\B 2 v [1 0 0 0]`, `3 A\B 2 v [2 0 0 0] was [1 0 0 0]`,
		`4 A\B 2 v [] was [2 0 0 0]`, `5 A\B 2  []`,
		`2 A\B 2  []`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("changes:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if again := read(db.Watch(w.Index()-1), 1); !slices.Equal(again, want[6:]) {
		t.Errorf("resumed: %q", again)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := w.Next(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("no change: %v", err)
	}
}

// A waiting watcher wakes on a change, and ends when the database closes.
func TestWatchWakes(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	w := db.Watch(0)
	const n = 50
	errs := make(chan error, 1)
	go func() {
		for i := range n {
			c, err := w.Next(context.Background())
			if err != nil || c.Ops[0].Value.Name != fmt.Sprint("v", i) {
				errs <- fmt.Errorf("change %d is %v: %w", i, c, err)
				return
			}
		}
		_, err := w.Next(context.Background())
		errs <- err
	}()
	for i := range n {
		update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, fmt.Sprint("v", i), 1) })
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-errs; !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// If changes overflow the buffer, the watcher is told of the loss and continues after it.
func TestWatchLost(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	w := db.Watch(0)
	from := w.Index()
	blob := make([]byte, registry.MaxValueSize)
	for range 2 * maxChangeBytes / registry.MaxValueSize {
		update(t, db, func(tx *registry.Tx) error { return tx.SetValue(registry.Root, "blob", registry.TypeBinary, blob) })
	}
	if _, err := w.Next(t.Context()); !errors.Is(err, ErrLost) {
		t.Fatalf("next: %v", err)
	}
	lost := w.Index()
	c, err := w.Next(t.Context())
	if err != nil || lost <= from || c.Index != lost+1 {
		t.Fatalf("after the loss of all to %d: %v, %v", lost, c, err)
	}
	db.feed.mu.Lock()
	defer db.feed.mu.Unlock()
	if len(db.feed.changes) == 0 || db.feed.bytes > maxChangeBytes {
		t.Errorf("%d changes of %d bytes are kept", len(db.feed.changes), db.feed.bytes)
	}
}

// Changes are kept for a watcher that is behind. Few are kept for one that is up to date or closed.
func TestSeenChanges(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	const count, size = 100, 64 << 10
	fast, slow := db.Watch(0), db.Watch(0)
	next := func(w *Watcher) {
		t.Helper()
		if _, err := w.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	write := func() (kept int) {
		for range count {
			update(t, db, func(tx *registry.Tx) error {
				return tx.SetValue(registry.Root, "blob", registry.TypeBinary, make([]byte, size))
			})
			next(fast)
		}
		db.feed.mu.Lock()
		defer db.feed.mu.Unlock()
		return db.feed.bytes
	}
	write()
	for range count {
		next(slow)
	}
	slow.Close()
	if kept := write(); kept > 2*seenChangeBytes {
		t.Errorf("%d bytes are kept that all watchers have seen", kept)
	}
}

// The history records who changed what, when and from where, newest first. It is limited in number
// and size, and omits the cluster's own changes.
func TestHistory(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	db := opened(t, dir)
	begin := time.Now()
	ctx := context.Background()
	alice := registry.Who{SID: "S-1-5-21-1", User: `CORP\alice`, Remote: "10.0.0.1:5000", Call: "ApiSetValue"}
	var id registry.KeyID
	err := db.Update(ctx, alice, func(tx *registry.Tx) (err error) {
		if id, _, err = tx.CreateKey(registry.Root, "Hist", nil); err != nil {
			return err
		}
		return tx.SetDWord(id, "v", 7)
	})
	if err != nil {
		t.Fatal(err)
	}
	bob := registry.Who{User: strings.Repeat("bob", 1000), Call: "\xff"}
	err = db.Update(ctx, bob, func(tx *registry.Tx) error {
		for i := range 20 {
			if err = tx.SetDWord(registry.Root, fmt.Sprint("x", i), 7); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "own", 7) }) // no client requested this
	get := func(f registry.HistoryFilter, limit int) []registry.Event {
		t.Helper()
		ev, err := db.History(ctx, f, limit)
		if err != nil {
			t.Fatal(err)
		}
		return ev
	}
	all := get(registry.HistoryFilter{Since: begin}, 10)
	if len(all) != 2 || len(all[0].Ops) != registry.HistoryOps || all[0].More != 20-registry.HistoryOps || len(all[0].Who.User) != registry.HistoryText {
		t.Fatalf("history: %+v", all)
	}
	e := all[1]
	if e.Who != alice || e.Time.Before(begin) || len(e.Ops) != 2 || e.Ops[0] != (registry.EventOp{Kind: registry.KeyCreated, Path: "Hist"}) ||
		e.Ops[1] != (registry.EventOp{Kind: registry.ValueSet, Path: "Hist", Name: "v", Type: registry.TypeDWord, Size: 4}) {
		t.Errorf("event: %+v", e)
	}
	for _, c := range []struct {
		f    registry.HistoryFilter
		want int
	}{
		{registry.HistoryFilter{Who: `corp\ALICE`}, 1},
		{registry.HistoryFilter{Who: "Alice"}, 1},
		{registry.HistoryFilter{Who: "S-1-5-21-1"}, 1},
		{registry.HistoryFilter{Who: "carol"}, 0},
		{registry.HistoryFilter{Path: "HIST"}, 1},
		{registry.HistoryFilter{Path: "His"}, 0},
		{registry.HistoryFilter{Path: `Hist\v`}, 0},
		{registry.HistoryFilter{Since: time.Now().Add(time.Hour)}, 0},
	} {
		if got := get(c.f, 10); len(got) != c.want {
			t.Errorf("%+v: %d events, want %d", c.f, len(got), c.want)
		}
	}
	// When the history is full, the oldest events are dropped.
	var wg sync.WaitGroup
	for w := range 64 {
		wg.Go(func() {
			for range registry.HistorySlots/64 + 1 {
				if err := db.Update(ctx, alice, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, fmt.Sprint("x", w), 8) }); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	all = get(registry.HistoryFilter{}, registry.HistorySlots+10)
	if len(all) != registry.HistorySlots || len(get(registry.HistoryFilter{Path: "Hist"}, 10)) != 0 {
		t.Errorf("%d events are kept", len(all))
	}
	for i := 1; i < len(all); i++ {
		if all[i].Index >= all[i-1].Index {
			t.Fatalf("event %d at %d follows %d", i, all[i].Index, all[i-1].Index)
		}
	}
}

// A commit that acknowledges nothing to a client need not wait for a partitioned node. An update
// for a client must wait.
func TestCommit(t *testing.T) {
	t.Parallel()
	bubble(t, 24, func(w *world) {
		a, b, c := w.three()
		<-time.After(5 * time.Second)
		w.get(c, "V") // keeps c from being dormant
		now, all := a.WatchCommitted(0), a.Watch(0)
		w.isolate(3, true)
		began := time.Now()
		within := func(what string, least, most time.Duration, err error) {
			t.Helper()
			if took := time.Since(began); err != nil || took < least || took > most {
				t.Errorf("%s after %v: %v", what, took, err)
			}
		}
		const soon, lease = 100 * time.Millisecond, 500 * time.Millisecond
		set := func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "V", 1) }
		within("committed", 0, soon, a.Commit(context.Background(), registry.Who{}, set))
		here, err := now.Next(context.Background())
		within("seen where it is", 0, soon, err)
		within("settled", lease, time.Minute, a.Settled(context.Background()))
		d, err := all.Next(context.Background())
		if err != nil || here.Index != d.Index {
			t.Errorf("changes %+v and %+v: %v", here, d, err)
		}
		if w.get(b, "V") != 1 {
			t.Error("not on the other node")
		}
	})
}

// A watcher that is told of changes lost to a snapshot can read the snapshot's contents
// immediately.
func TestWatcherMeetsSnapshot(t *testing.T) {
	t.Parallel()
	bubble(t, 5, func(w *world) {
		a, _, c := w.three()
		watcher := c.WatchCommitted(0)
		w.isolate(3, true)
		w.outrun(a)
		w.mu.Lock()
		w.moves = 50 * time.Millisecond
		w.mu.Unlock()
		w.isolate(3, false)
		for {
			_, err := watcher.Next(context.Background())
			if err == nil {
				continue
			}
			if !errors.Is(err, ErrLost) {
				t.Fatal(err)
			}
			if err = c.Local(func(*registry.Tx) error { return nil }); err != nil {
				t.Error(err)
			}
			return
		}
	})
}

// Watchers can see a change as soon as its index counts as applied, because the index may then
// become stable and wake them.
func TestAppliedIsWatched(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	defer db.Watch(0).Close() // it keeps the changes
	var done atomic.Bool
	var looking sync.WaitGroup
	late := map[uint64]bool{}
	looking.Go(func() {
		for !done.Load() {
			i := db.applied()
			if c, _ := db.feed.after(i - 1); c == nil {
				late[i] = true // the value must differ to count as a change
			}
		}
	})
	for i := range uint32(2000) {
		update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", i) })
	}
	done.Store(true)
	looking.Wait()
	for i := range late {
		if c, _ := db.feed.after(i - 1); c != nil && c.Index == i {
			t.Fatalf("change %d was applied, and watchers did not see it", i)
		}
	}
}
