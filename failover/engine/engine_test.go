package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/reason"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/resmon"
	"clusd/resmon/types"
)

// story takes a group through a repeatable series of operations, without any node loss.
func (w *world) story() {
	w.t.Helper()
	a, b := w.list[0], w.list[1]
	a.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
	a.until(failover.GroupOnline, 0)
	for range 3 {
		a.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 1})
		a.until(failover.GroupOnline, 1)
		b.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		b.until(failover.GroupOnline, 2)
	}
	b.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
	b.until(failover.GroupOffline, 0)
}

// The planner's reason reaches the node that asked, whether that is the leader or a follower.
func TestRefusalReachesEachNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1")
		w.list[0].do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		w.list[0].until(failover.GroupOnline, 0)
		w.list[0].do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 1})
		w.list[0].until(failover.GroupOnline, 1)
		w.list[0].do(failover.Request{Kind: failover.RequestPauseNode, Node: 2})
		for _, m := range w.list {
			code, cause, next, err := m.e.DoExplained(t.Context(), w.who, failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
			if err != nil || code != failover.CodeSharingPaused || next.Action != reason.Resume || !strings.Contains(cause, `"`+next.Name+`" is paused`) {
				t.Errorf("got %d, %q, %+v, %v", code, cause, next, err)
			}
		}
	})
}

// A leader change or lost changes at any point of the story neither repeat nor drop an action.
func TestLeaderChangeAtEachStep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1", "r2")
		w.story() // so that each run begins in the state in which it ends
		before := w.commands()
		w.story()
		want := since(w.commands(), before)
		errHere := errors.New("here")
		for _, kind := range []point{beforeCommit, afterCommit, onChange, onTell} {
			k := 0
			for reached := true; reached && k < 60; k++ {
				reached = false
				left := k
				w.set(func(p point) error {
					w.mu.Lock()
					defer w.mu.Unlock()
					if p != kind || reached {
						return nil
					}
					if left--; left >= 0 {
						return nil
					}
					reached = true
					return errHere
				})
				before := w.commands()
				w.story()
				w.set(nil)
				if got := since(w.commands(), before); !maps.Equal(got, want) {
					t.Fatalf("disturbed %s, the %d. time: did %v, not %v", kind, k, got, want)
				}
			}
			if k < 10 {
				t.Errorf("%s: only %d points", kind, k)
			}
		}
	})
}

// A group leaves a dead node, leader or not, after its lease has expired. The node returns empty.
func TestNodeDies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 3)
		w.group("g", "r1", "r2", "r3")
		w.list[0].do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		for _, on := range []uint32{1, 2} {
			m := w.list[on-1]
			rest := w.list[2]
			rest.settle(on)
			m.die()
			deadline := time.Now().Add(limit)
			for {
				owner, err := rest.owner()
				if err == nil && owner != 0 && owner != on {
					break
				}
				if time.Now().After(deadline) {
					t.Fatalf("node %d has died, and its group is not online elsewhere (%v)", on, err)
				}
				<-time.After(time.Millisecond)
			}
			if list := m.mon.Running(); len(list) > 0 {
				t.Errorf("%v run on node %d after the end of its lease", list, on)
			}
			w.must(m.mon.Stop(t.Context()))
			m.start()
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			w.must(m.db.WaitReady(ctx))
			cancel()
		}
	})
}

// owner returns the node on which group g is online according to m, or 0.
func (m *machine) owner() (owner uint32, err error) {
	err = m.db.View(m.w.t.Context(), func(tx *registry.Tx) error {
		g, verr := m.e.ViewGroup(tx, "g")
		if g != nil && g.State == failover.GroupOnline {
			owner = g.Owner
		}
		return verr
	})
	return owner, err
}

// settle moves group g to a node, and retries, because a lease may expire on a slow machine.
func (m *machine) settle(on uint32) {
	m.w.t.Helper()
	deadline := time.Now().Add(limit)
	for {
		owner, err := m.owner()
		switch {
		case err == nil && owner == on:
			return
		case time.Now().After(deadline):
			m.w.t.Fatalf("group g is not online on node %d but on %d: %v", on, owner, err)
		case err == nil && owner != 0:
			ctx, cancel := context.WithTimeout(m.w.t.Context(), limit)
			_, err := m.e.Do(ctx, m.w.who, failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: on})
			cancel()
			if err != nil {
				m.w.t.Log(err)
			}
		}
		<-time.After(5 * time.Millisecond)
	}
}

// A resource that is found running before a node is Up is stopped. The node stays out of the
// cluster until then.
func TestProbe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1", "r2")
		m := w.list[0]
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			// Invalid registry data must not keep a node out.
			bad, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\bad`, nil)
			r1, rerr := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`) // only partly readable, but still found
			return errors.Join(err, rerr, tx.SetDWord(bad, schema.ValName, 1), tx.SetString(r1, schema.ValDependencies, `([\])`))
		}))
		m.die()
		w.must(m.mon.Stop(t.Context()))
		tries := 0
		w.script = func(c resmon.Command) (b fakemon.Behaviour) {
			w.mu.Lock()
			defer w.mu.Unlock()
			b.Active = c.Kind == resmon.Check && c.Resource.ID == "r1"
			if c.Kind == resmon.Terminate {
				tries++
				b.Fail = tries == 1
			}
			return b
		}
		var reads atomic.Int32
		w.set(func(p point) error {
			if p == onRead && reads.Add(1) <= 3 { // as while a received snapshot replaces the database
				return clusdb.ErrNotReady
			}
			return nil
		})
		m.start()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		w.must(m.db.WaitReady(ctx))
		checked := map[string]bool{}
		for _, c := range m.mon.Done() {
			switch c.Kind { //nolint:exhaustive // the others come after it is Up
			case resmon.Check:
				checked[c.Resource.ID] = true
			case resmon.Terminate:
				if c.Resource.ID != "r1" {
					t.Errorf("%s was stopped", c.Resource.ID)
				}
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if !checked["r1"] || !checked["r2"] || tries != 2 || reads.Load() < 4 {
			t.Errorf("probed %v after %d reads, stopped r1 %d times", checked, reads.Load(), tries)
		}
	})
}

// A failed resource is restarted, and Ask explains what followed from its failures.
func TestFailureAndQuestions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1", "r2")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		before := w.commands()
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			// The trace must record this change, although it causes no plan.
			r2, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r2`)
			return errors.Join(err, tx.SetDWord(r2, "RestartDelay", 100))
		}))
		for since(w.commands(), before)["node 1: 7 r2"] == 0 {
			<-time.After(time.Millisecond)
		}
		if !m.mon.Fail("r2", "it has burnt down") {
			t.Fatal("r2 does not run")
		}
		deadline := time.Now().Add(limit)
		for since(w.commands(), before)["node 1: 2 r2"] == 0 {
			if time.Now().After(deadline) {
				t.Fatal("r2 is not restarted")
			}
			<-time.After(time.Millisecond)
		}
		m.until(failover.GroupOnline, 1)
		ask := func(q Question) (a Answer) {
			data, err := json.Marshal(q)
			w.must(err)
			out, err := m.e.Ask(t.Context(), data)
			w.must(err)
			w.must(json.Unmarshal(out, &a))
			return a
		}
		if a := ask(Question{Kind: "why", Group: "g"}); a.Owner != 1 || len(a.Why) == 0 || len(a.Resources) != 2 {
			t.Errorf("why: %+v", a)
		}
		if a := ask(Question{Kind: "history"}); len(a.History) == 0 || a.History[0].Time.IsZero() {
			t.Errorf("history: %+v", a)
		}
		if a := ask(Question{Kind: "whatif", Event: &failover.Event{Kind: failover.EventNodeDown, Node: 1}}); a.Forecast == nil || a.Forecast.States["g"] == failover.GroupOnline {
			t.Errorf("what if the only node dies: %+v", a.Forecast)
		}
		gone := Setting{Object: schema.KeyResources, ID: "R2", Name: schema.ValPersistentState, Type: registry.TypeDWord, Data: registry.EncodeDWord(0)}
		again := failover.Event{Kind: failover.EventRequest, Request: &failover.Request{ID: "x", Kind: failover.RequestRestartResource, Object: "r2"}}
		if a := ask(Question{Kind: "whatif", Set: []Setting{gone}, Event: &again}); a.Forecast == nil || a.Forecast.States["g"] != failover.GroupOffline || len(a.Forecast.Actions) == 0 {
			t.Errorf("what if r2 were persistently offline and restarted: %+v", a.Forecast)
		}
		if _, err := m.e.Ask(t.Context(), []byte(`{"kind":"whatif","set":[{"object":"Clowns","name":"Nose"}]}`)); !errors.Is(err, ErrQuestion) {
			t.Errorf("what if of an object that steers nothing: %v", err)
		}
		if _, err := m.e.Ask(t.Context(), []byte(`{"kind":"what"}`)); !errors.Is(err, ErrQuestion) {
			t.Errorf("a bad question: %v", err)
		}
		f, err := os.Open(filepath.Join(m.home(), traceNew))
		w.must(err)
		defer f.Close()
		if err := Replay(f, t.Output()); err != nil {
			t.Error(err)
		}
	})
}

// A resource that reports that its node cannot run it is not retried there. Its group moves.
func TestFailsHere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1")
		a := w.list[0]
		a.until(failover.GroupOffline, 1)
		a.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Fail: c.Kind == resmon.Online, Retry: types.RetryElsewhere}
		})
		a.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		a.until(failover.GroupOnline, 2)
		if n := w.commands()["node 1: 2 r1"]; n != 1 {
			t.Errorf("it was tried %d times on a node that cannot run it", n)
		}
	})
}

// Resources that the guardian halts restart in place any number of times. A later failure counts as
// the first.
func TestHalted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1", "r2")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		again := func(stop func()) {
			t.Helper()
			m.until(failover.GroupOnline, 1)
			before := w.commands()
			stop()
			deadline := time.Now().Add(limit)
			for since(w.commands(), before)["node 1: 2 r2"] == 0 {
				if time.Now().After(deadline) {
					t.Fatal("r2 is not started again")
				}
				<-time.After(time.Millisecond)
			}
			m.until(failover.GroupOnline, 1)
		}
		for range 3 { // RestartThreshold is 1
			again(m.mon.Halt)
		}
		again(func() {
			if !m.mon.Fail("r2", "it has burnt down") {
				t.Fatal("r2 does not run")
			}
		})
	})
}

// A panic in Step crashes no node. The request is answered, and the next one is decided.
func TestPanic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		var once sync.Once
		w.set(func(p point) error {
			if p == onStep {
				once.Do(func() { panic("of a test") })
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		code, err := m.e.Do(ctx, w.who, failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		w.must(err)
		if code != codeInternal {
			t.Errorf("code %d", code)
		}
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		m.until(failover.GroupOffline, 0)
	})
}

// After lost changes, a node reads all records again. A control code in progress is not repeated,
// and running resources get their new properties.
func TestLostChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1")
		a, b := w.list[0], w.list[1]
		a.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		a.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		a.until(failover.GroupOnline, 2)
		const slow, quick = 7, 8
		var asked atomic.Int32
		held, over := make(chan struct{}), make(chan error, 1)
		release := sync.OnceFunc(func() { close(held) })
		defer release() // the node waits for it when it stops
		b.mon.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
			if r.Code == slow {
				asked.Add(1)
				<-held
			}
			return nil, 0
		})
		go func() {
			_, _, err := a.e.Control(t.Context(), 0, "r1", "", slow, nil)
			over <- err
		}()
		for asked.Load() == 0 {
			<-time.After(time.Millisecond)
		}
		w.set(func(p point) error {
			if p == onChange {
				return clusdb.ErrLost
			}
			return nil
		})
		before := w.commands()
		w.must(a.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			r1, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetDWord(r1, schema.ValLooksAlive, 1234))
		}))
		for deadline := time.Now().Add(limit); since(w.commands(), before)["node 2: 7 r1"] == 0; <-time.After(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("r1 runs on with its old properties")
			}
		}
		_, _, err := a.e.Control(t.Context(), 0, "r1", "", quick, nil)
		w.must(err)
		if n := asked.Load(); n != 1 {
			t.Errorf("the control code was begun %d times", n)
		}
		w.set(nil)
		release()
		w.must(<-over)
	})
}

// A running resource receives the changed properties of its providers, such as the new address of a
// name.
func TestChangedProvider(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1", "r2")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\r1\`+schema.KeyParameters, nil)
			return errors.Join(err, tx.SetString(key, "Address", "192.0.2.1"))
		}))
		hears := func(c resmon.Command) bool {
			return c.Kind == resmon.Configure && c.Resource.ID == "r2" && c.Resource.Providers[0].Properties.Text("Address") == "192.0.2.1"
		}
		for deadline := time.Now().Add(limit); !slices.ContainsFunc(m.mon.Done(), hears); <-time.After(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("r2 was not notified")
			}
		}
	})
}

// A node that leaves moves its groups off first.
func TestLeave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1")
		a, b := w.list[0], w.list[1]
		a.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		a.until(failover.GroupOnline, 0)
		a.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		a.until(failover.GroupOnline, 2)
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		w.must(b.e.Leave(ctx))
		if list := b.mon.Running(); len(list) > 0 {
			t.Errorf("%v run on after the node has left", list)
		}
		a.until(failover.GroupOnline, 1)
	})
}

// A cancelled request leaves no record, because the node's next request deletes the reply. A
// deleted resource is closed and forgotten.
func TestNothingLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		ctx, cancel := context.WithCancel(t.Context())
		w.set(func(p point) error {
			if p != beforeCommit {
				return nil
			}
			return m.db.Local(func(tx *registry.Tx) error {
				for range tx.Volatiles(requestsAt) {
					cancel()
				}
				return nil
			})
		})
		if _, err := m.e.Do(ctx, w.who, failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"}); err != nil && !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		w.set(nil)
		m.until(failover.GroupOffline, 0)
		// It is not committed, and so deletes nothing.
		if _, err := m.e.Do(ctx, w.who, failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"}); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		for range 2 { // the first deletes the leftovers, the second the reply to the first
			m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		}
		replies := 0
		w.must(m.db.Local(func(tx *registry.Tx) error {
			for _, err := range tx.Volatiles(repliesAt) {
				if err != nil {
					return err
				}
				replies++
			}
			return nil
		}))
		if replies > 1 {
			t.Errorf("%d replies are left", replies)
		}
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			g, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\g`)
			return errors.Join(err, tx.SetStrings(g, schema.ValContains, nil), tx.DeleteKey(registry.Root, schema.KeyResources+`\r1`))
		}))
		for deadline := time.Now().Add(limit); w.commands()[fmt.Sprintf("node 1: %d r1", resmon.Close)] == 0; <-time.After(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the deleted resource is still open")
			}
		}
		next, err := m.e.Yield(t.Context())
		w.must(err)
		if _, ended := next.Ended["r1"]; ended || next.Actions["r1"] != 0 {
			t.Errorf("a successor is told of %v, %v", next.Actions, next.Ended)
		}
	})
}
