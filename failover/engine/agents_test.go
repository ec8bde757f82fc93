package engine

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/types"
)

var ownScore = types.Attribute{Lifetime: types.Reboot, Name: types.ScorePrefix + "db"}

func (m *machine) wantScore(want string) {
	m.w.t.Helper()
	if got, err := (agentView{m.e}).Attribute(m.w.t.Context(), "", ownScore); got != want || err != nil {
		m.w.t.Errorf("node %d has the score %q (%v), want %q", m.id, got, err, want)
	}
}

// Agents keep running during a reload, and call the new process before it has a lease.
func TestAgentsRightAfterReload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		m := w.list[2]
		reload := func() agentView {
			m.replace()
			if _, left := m.db.RunLeaseLeft(); left != 0 {
				t.Fatal("the new process already has a lease")
			}
			return agentView{m.e}
		}
		w.must(reload().SetAttribute(t.Context(), "", ownScore, new("5")))
		m.ready()
		m.wantScore("5")
		if state, err := reload().State(t.Context(), ""); err != nil || !state.Quorate {
			t.Errorf("the agent sees %+v, %v", state, err)
		}
	})
}

// An incarnation may get its lease back, so a write without a lease must not seem to succeed.
func TestScoreWithoutLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		m := w.list[0]
		view := agentView{m.e}
		w.must(view.SetAttribute(t.Context(), "", ownScore, new("5")))
		w.list[1].die()
		w.list[2].die()
		time.Sleep(2 * m.db.Constants().Length)
		if err := view.SetAttribute(t.Context(), "", ownScore, new("10")); !errors.Is(err, errNoLease) {
			t.Errorf("the write returns %v", err)
		}
		m.wantScore("5")
	})
}
