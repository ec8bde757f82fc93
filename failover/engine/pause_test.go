package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// A leader that cannot commit does not plan until it can, because each attempt would reload the
// whole state.
func TestLeaderWithoutLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		var refused, steps atomic.Int32
		w.set(func(p point) error {
			if refused.Load() < 30 {
				switch p { //nolint:exhaustive // the others go well
				case beforeCommit:
					refused.Add(1)
					return clusdb.ErrNotReady
				case onStep:
					steps.Add(1)
				}
			}
			return nil
		})
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		if refused.Load() < 30 || steps.Load() > 5 {
			t.Errorf("%d steps in %d tries", steps.Load(), refused.Load())
		}
	})
}

// Continuous writes of properties that do not affect failover do not block planning.
func TestWritesBesidesPlans(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, m := newSingle(t)
		var writes atomic.Int32
		w.set(func(p point) error {
			if p != beforeCommit {
				return nil
			}
			return m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
				g, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\g`)
				return errors.Join(err, tx.SetString(g, "Description", fmt.Sprint(writes.Add(1))))
			})
		})
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		m.until(failover.GroupOffline, 1)
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		w.set(nil)
		if n := writes.Load(); n > 20 {
			t.Errorf("%d plans", n)
		}
	})
}

// A node that cannot commit the answer to a control code logs that once.
func TestAnswerNotGiven(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		m.stop()
		inc, _ := m.db.RunLease()
		w.must(m.db.Close())
		var log bytes.Buffer
		m.e.log = zerolog.New(&log)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		m.e.answer(ctx, numbered("", inc, 1), controlCall{Incarnation: inc, Type: "Generic Application"})
		if n := strings.Count(log.String(), "\n"); n != 1 {
			t.Errorf("%d lines:\n%s", n, log.String())
		}
		m.db = nil
		w.must(m.mon.Stop(t.Context()))
	})
}
