package engine

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/resmon"
)

// A pending control code fails when its target node dies.
func TestControlOfDead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 3)
		asked, block := make(chan struct{}), make(chan struct{})
		dead := w.list[2]
		dead.mon.Answer(func(resmon.ControlRequest) ([]byte, uint32) { close(asked); <-block; return nil, 0 })
		got := make(chan error, 1)
		go func() {
			_, _, err := w.list[0].e.Control(t.Context(), dead.id, "", "Generic Application", 1, nil)
			got <- err
		}()
		<-asked
		w.must(dead.db.Close())
		dead.db = nil
		select {
		case err := <-got:
			if !errors.Is(err, clusdb.ErrOutcomeUnknown) {
				t.Error(err)
			}
		case <-time.After(limit):
			t.Error("no answer")
		}
		close(block)
		dead.stop()
	})
}

// A control code reaches the host of the node that owns the resource.
func TestControl(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1")
		a, b := w.list[0], w.list[1]
		a.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		a.until(failover.GroupOnline, 0)
		a.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		a.until(failover.GroupOnline, 2)
		b.mon.Answer(func(r resmon.ControlRequest) ([]byte, uint32) { return append([]byte(r.Resource.ID), r.In...), r.Code })
		for _, m := range w.list {
			out, status, err := m.e.Control(t.Context(), 0, "r1", "", 7, []byte("!"))
			if err != nil || status != 7 || string(out) != "r1!" {
				t.Errorf("from node %d: %q %d %v", m.id, out, status, err)
			}
		}
		if _, _, err := a.e.Control(t.Context(), 0, "r9", "", 7, nil); !errors.Is(err, ErrNoOwner) {
			t.Errorf("a resource without an owner: %v", err)
		}
	})
}

// The keys of a repository reach another node, but not the record that carries them there.
func TestControlWithSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		a, b := w.list[0], w.list[1]
		inc, _ := a.db.RunLease()
		record, stored := controlRecord(b.id, numbered("", inc, a.e.numbers.Load()+1)), make(chan *controlCall, 1)
		b.mon.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
			w.must(b.db.Local(func(tx *registry.Tx) error {
				call, err := peek[controlCall](tx, record)
				stored <- call
				return err
			}))
			return r.In, 0
		})
		out, _, err := a.e.Control(t.Context(), b.id, "", postgres.Type, control.CallPostgreSQLRepository, []byte("the secret key"))
		w.must(err)
		if call := <-stored; string(out) != "the secret key" || call == nil || bytes.Contains(call.In, out) {
			t.Errorf("the node has got %q from the record %+v", out, call)
		}
	})
}
