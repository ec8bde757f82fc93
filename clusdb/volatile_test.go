package clusdb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
)

// volatiles lists the records as "name=data".
func volatiles(tx *registry.Tx, prefix string) ([]string, error) {
	var list []string
	for v, err := range tx.Volatiles(prefix) {
		if err != nil {
			return nil, err
		}
		list = append(list, v.Name+"="+string(v.Data))
	}
	return list, nil
}

// Volatile records are listed by prefix, across pages and including a transaction's own writes. An
// update runs again if a record changes that it read as a precondition, but not for other records.
func TestVolatile(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	update(t, db, func(tx *registry.Tx) error {
		for i := range 300 {
			if err := tx.SetVolatile(fmt.Sprintf("many/%03d", i), []byte{}); err != nil {
				return err
			}
		}
		return errors.Join(tx.SetVolatile("a/1", []byte("x")), tx.SetVolatile("a/2", []byte("y")), tx.SetVolatile("b", []byte("z")))
	})
	update(t, db, func(tx *registry.Tx) error {
		err := errors.Join(tx.SetVolatile("a/2", nil), tx.SetVolatile("a/3", []byte("own")), tx.SetVolatile("a/none", nil))
		got, verr := volatiles(tx, "a/")
		if want := []string{"a/1=x", "a/3=own"}; !slices.Equal(got, want) {
			t.Errorf("records %v, want %v", got, want)
		}
		many, merr := volatiles(tx, "many/")
		if len(many) != 300 || !slices.IsSorted(many) {
			t.Errorf("%d records, or not in order", len(many))
		}
		return errors.Join(err, verr, merr)
	})
	for _, guarded := range []bool{true, false} {
		runs := 0
		update(t, db, func(tx *registry.Tx) error {
			if runs++; runs == 1 {
				defer update(t, db, func(tx *registry.Tx) error { return tx.SetVolatile("b", []byte("changed")) })
			}
			if guarded {
				if err := tx.GuardVolatile("b"); err != nil {
					return err
				}
			}
			_, err := tx.Volatile("b")
			return errors.Join(err, tx.SetVolatile("c", []byte{byte(runs)}))
		})
		if want := map[bool]int{true: 2, false: 1}[guarded]; runs != want {
			t.Errorf("guarded %v: ran %d times, not %d", guarded, runs, want)
		}
	}
	// The absence of a record can be a precondition too.
	runs := 0
	update(t, db, func(tx *registry.Tx) error {
		if runs++; runs == 1 {
			defer update(t, db, func(tx *registry.Tx) error { return tx.SetVolatile("new", []byte{1}) })
		}
		return errors.Join(tx.GuardVolatile("new"), tx.SetVolatile("c", nil))
	})
	if runs != 2 {
		t.Errorf("ran %d times, not twice", runs)
	}
	events, err := db.History(context.Background(), registry.HistoryFilter{}, 10)
	for _, e := range events {
		if e.Who.Call != "form" {
			t.Errorf("volatile records in the history: %+v", e)
		}
	}
	if err != nil {
		t.Error(err)
	}
}

// The number of volatile records is limited so that one command can clear them. The first node that
// comes Up does that.
func TestVolatileBounds(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	db := opened(t, dir)
	name := func(i int) string { return fmt.Sprintf("%05d%s", i, strings.Repeat("n", registry.MaxVolatileName-5)) }
	for from := 0; from < registry.MaxVolatilesLarge; from += 8000 {
		update(t, db, func(tx *registry.Tx) error {
			for i := from; i < from+8000; i++ {
				if err := tx.SetVolatile(name(i), []byte{1}); err != nil {
					return err
				}
			}
			return nil
		})
	}
	more := func(i int) error {
		return db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetVolatile(name(i), []byte{2}) })
	}
	if err := more(registry.MaxVolatilesLarge); !errors.Is(err, registry.ErrTooLarge) {
		t.Errorf("one too many: %v", err)
	}
	if err := more(3); err != nil {
		t.Errorf("change an existing record: %v", err)
	}
	update(t, db, func(tx *registry.Tx) error { return tx.SetVolatile(name(0), nil) })
	if err := more(registry.MaxVolatilesLarge); err != nil {
		t.Errorf("the maximum number: %v", err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	db = opened(t, dir)
	view(t, db, func(tx *registry.Tx) error {
		list, err := volatiles(tx, "")
		if len(list) != 0 {
			t.Errorf("%d records are left", len(list))
		}
		return err
	})
	if err := more(1); err != nil {
		t.Error(err)
	}
}

// A change that is bound to a leader's term is applied in that term or not at all.
func TestLeaderTerm(t *testing.T) {
	t.Parallel()
	bubble(t, 7, func(w *world) {
		a, b, c := w.three()
		lead := func() (*DB, uint64) {
			var db *DB
			var term uint64
			w.until("a leader", func() bool {
				for _, d := range w.all() {
					if n, ok := d.Leads(); ok {
						db, term = d, n
						return true
					}
				}
				return false
			})
			return db, term
		}
		set := func(db *DB, term uint64) error {
			return db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
				return errors.Join(tx.RequireTerm(term), tx.SetVolatile("plan", []byte(fmt.Sprint(term))))
			})
		}
		first, term := lead()
		moved := first.LeadsChanged()
		for _, db := range []*DB{a, b, c} {
			if err := set(db, term); err != nil {
				t.Errorf("in term %d: %v", term, err)
			}
			if err := set(db, term-1); !errors.Is(err, registry.ErrNotLeader) {
				t.Errorf("in term %d, for term %d: %v", term, term-1, err)
			}
		}
		id := first.copyID()
		w.crash(id)
		if _, ok := first.Leads(); ok {
			t.Error("a closed database reports that it leads")
		}
		second, next := lead()
		select {
		case <-moved:
			t.Error("a change of leadership was signalled too early")
		default:
		}
		if next <= term {
			t.Errorf("term %d after %d", next, term)
		}
		if err := set(second, term); !errors.Is(err, registry.ErrNotLeader) {
			t.Errorf("in term %d, for term %d: %v", next, term, err)
		}
		if err := set(second, next); err != nil {
			t.Error(err)
		}
		w.ready(w.open(id))
		w.vote("NODE1", "NODE2", "NODE3") // raft hands over to voters only
		second, next = lead()
		moved = second.LeadsChanged()
		w.until("leadership has moved", func() bool {
			select {
			case <-moved:
				return true
			default: // raft gives up a transfer that takes too long
			}
			if err := second.node.do(func() error { second.node.rn.TransferLeader(w.other(second, id)); return nil }); err != nil {
				t.Fatal(err)
			}
			return false
		})
		if third, later := lead(); third == second || later <= next {
			t.Errorf("after a transfer in term %d, the same node leads in term %d", next, later)
		}
	})
}

// other returns a replica other than the given ones.
func (w *world) other(db *DB, id uint64) uint64 {
	for other := range w.all() {
		if other != db.copyID() && other != id {
			return other
		}
	}
	return 0
}

// Cluster time advances only while there is a leader, with each write or periodically. It resumes
// from its last value.
func TestClusterTime(t *testing.T) {
	t.Parallel()
	bubble(t, 8, func(w *world) {
		a, b, c := w.three()
		read := func(db *DB) (now time.Duration) {
			err := db.View(context.Background(), func(tx *registry.Tx) (err error) { now, err = tx.ClusterTime(); return err })
			if err != nil {
				t.Fatal(err)
			}
			return now
		}
		before := read(b)
		<-time.After(3 * time.Minute)
		after := read(c)
		if d := after - before; d < 2*time.Minute || d > 4*time.Minute {
			t.Errorf("3 minutes are %v", d)
		}
		w.until("a change with the time", func() bool {
			for _, db := range []*DB{a, b, c} {
				now, term, ok := db.ClusterNow()
				if !ok {
					continue
				}
				err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return errors.Join(tx.RequireTerm(term), tx.AdvanceClusterTime(now)) })
				if err != nil || read(a) < now {
					t.Errorf("time %v, %v committed: %v", read(a), now, err)
				}
				return true
			}
			return false
		})
		last := read(a)
		for _, id := range []uint64{1, 2, 3} {
			w.crash(id)
		}
		<-time.After(time.Hour)
		a, b = w.open(1), w.open(2)
		w.ready(a, b)
		if now := read(b); now < last || now > last+2*time.Minute {
			t.Errorf("cluster time is %v after an hour without a leader, was %v", now, last)
		}
	})
}

// Watchers see nodes come and go, with their incarnations. A node state that an update reads is a
// precondition of that update.
func TestNodeChanges(t *testing.T) {
	t.Parallel()
	bubble(t, 9, func(w *world) {
		a, _, _ := w.three()
		watch := a.Watch(0)
		var inc uint64
		states := func(tx *registry.Tx) error {
			list, err := tx.NodeStates()
			if err == nil && (len(list) != 3 || list[2].Node != 3 || !list[2].Up) {
				err = fmt.Errorf("nodes %+v", list)
			}
			if err == nil {
				inc = list[2].Incarnation
			}
			return err
		}
		if err := a.View(context.Background(), states); err != nil {
			t.Fatal(err)
		}
		former := inc
		runs := 0
		err := a.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
			if runs++; runs == 1 {
				defer func() {
					w.leave(3)
					w.ready(w.open(3))
				}()
			}
			return errors.Join(states(tx), tx.SetVolatile("v", []byte{1}))
		})
		if err != nil || runs != 2 || inc == former {
			t.Errorf("ran %d times, incarnation %d after %d: %v", runs, inc, former, err)
		}
		var got []string
		for len(got) < 3 {
			c, err := watch.Next(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range c.Ops {
				if o.Key == 0 {
					got = append(got, fmt.Sprintf("%d %d %d %s", o.Kind, o.Node, o.Incarnation, o.Value.Name))
				}
			}
		}
		want := []string{fmt.Sprintf("%d 3 %d ", registry.NodeDown, former), fmt.Sprintf("%d 3 %d ", registry.NodeUp, inc), fmt.Sprintf("%d 0 0 v", registry.VolatileSet)}
		if !slices.Equal(got, want) {
			t.Errorf("changes %v, want %v", got, want)
		}
	})
}
