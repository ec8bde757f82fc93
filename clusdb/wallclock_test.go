package clusdb

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/internal/api/health"
)

const threeYears = 3 * 365 * 24 * time.Hour

// shiftClocks returns a function that shifts the wall clock of a replica.
func (w *world) shiftClocks() func(*DB, time.Duration) {
	var shifts sync.Map
	w.options = func(id uint64, o *Options) {
		o.Now = func() time.Time {
			by, _ := shifts.LoadOrStore(id, time.Duration(0))
			return time.Now().Add(by.(time.Duration))
		}
	}
	return func(db *DB, by time.Duration) { shifts.Store(db.copyID(), by) }
}

func (w *world) wantRightTime() {
	w.t.Helper()
	for id, db := range w.all() {
		if now, err := db.AgreedNow(); err != nil || time.Since(now).Abs() > time.Second {
			w.t.Errorf("replica %d is %v off: %v", id, time.Until(now), err)
		}
	}
}

func clockConditions(db *DB) []health.Condition {
	return slices.DeleteFunc(db.Conditions().List(), func(c health.Condition) bool { return c.Kind != health.WrongClock })
}

// A wrong clock, on the leader or a follower, dates nothing. Every node names it until it is correct.
func TestWrongClockIsOutvoted(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		shift := w.shiftClocks()
		wrong, other, _ := w.three()
		<-time.After(2 * clockInterval)
		for _, c := range []struct {
			leader *DB
			by     time.Duration
			cause  string
		}{{wrong, threeYears, "it is 3 years ahead"}, {other, -time.Hour, "it is 60 minutes behind"}} {
			w.lead(c.leader)
			shift(wrong, c.by)
			w.wantRightTime()
			token(w.t, wrong, time.Minute)
			update(w.t, wrong, func(tx *registry.Tx) error {
				if time.Since(tx.Time()).Abs() > time.Second {
					w.t.Errorf("a change is dated %v", tx.Time())
				}
				return tx.EachHidden(registry.HiddenToken, func(_ string, data []byte) error {
					r, err := peer.ParseTokenRecord(data)
					if time.Until(r.Expires).Abs() > time.Minute {
						w.t.Errorf("a join token expires in %v", time.Until(r.Expires))
					}
					return err
				})
			})
			<-time.After(4 * clockInterval)
			w.wantRightTime()
			for id, db := range w.all() {
				if got := clockConditions(db); len(got) != 1 || got[0].Peer != wrong.NodeID() || got[0].Cause != c.cause {
					w.t.Errorf("replica %d reports %+v", id, got)
				}
			}
			shift(wrong, 0)
			<-time.After(3 * clockInterval)
			if got := clockConditions(other); len(got) != 0 {
				w.t.Errorf("after the correction: %+v", got)
			}
		}
	})
}

// Of two clocks, the one that has jumped is wrong. If both have, no token is issued.
func TestTwoClocks(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		shift := w.shiftClocks()
		a := w.form()
		b := w.join(a, "NODE2", false)
		w.ready(b)
		<-time.After(2 * clockInterval)
		shift(a, threeYears)
		w.wantRightTime()
		<-time.After(2 * clockInterval)
		w.wantRightTime()
		shift(b, -threeYears)
		<-time.After(3 * clockInterval)
		if _, err := a.CreateToken(w.t.Context(), registry.Who{}, time.Hour, ""); !errors.Is(err, ErrClocksDisagree) {
			w.t.Errorf("create a token: %v", err)
		}
		if got := clockConditions(a); len(got) != 1 || got[0].Text != "disagrees about the time" {
			w.t.Errorf("conditions: %+v", got)
		}
	})
}
