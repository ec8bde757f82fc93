package engine

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
	"clusd/resmon/types"
)

// untilClone waits until a node describes the instances of the only clone as want, such as
// "node1* node2". A star marks a primary.
func (m *machine) untilClone(want string) {
	m.w.t.Helper()
	var got []string
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		state, err := agentView{m.e}.State(m.w.t.Context(), "")
		m.w.must(err)
		got = nil
		for _, i := range state.Clones[0].Instances {
			if i.Promoted {
				i.Node += "*"
			}
			if i.Active {
				got = append(got, i.Node)
			}
		}
		if strings.Join(got, " ") == want {
			return
		}
	}
	m.w.t.Fatalf("the instances are %q, not %q", got, want)
}

func TestClone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		one, two := w.list[0], w.list[1]
		var mu sync.Mutex
		var notices []string
		one.mon.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
			mu.Lock()
			defer mu.Unlock()
			notices = append(notices, string(r.In))
			return nil, 0
		})
		w.must(one.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			c := &clonestore.Clone{Name: "Db", Type: "Generic Application", PromotedMax: 1, Notify: true, Online: true}
			return errors.Join(c.AddSet(tx), c.AddRole(tx), c.Write(tx))
		}))
		one.untilClone("node1 node2")

		score := types.Attribute{Lifetime: types.Reboot, Node: "NODE2", Name: "master-Db"}
		w.must(agentView{one.e}.SetAttribute(t.Context(), "", score, new("5")))
		if value, err := (agentView{two.e}).Attribute(t.Context(), "", score); value != "5" {
			t.Errorf("another node reads %q, %v", value, err)
		}
		one.untilClone("node1 node2*")
		checkRole(t, two)
		checkStoredLineage(t, one)

		three := w.add()
		w.must(agentView{three.e}.SetAttribute(t.Context(), "", types.Attribute{Lifetime: types.Forever, Name: "master-db"}, new("INFINITY")))
		one.untilClone("node1 node2* node3")
		for _, c := range three.mon.Done() {
			if c.Resource.Clone != nil && !isRole(c.Resource.Type) && c.Resource.Name != "Db-NODE3" {
				t.Errorf("NODE3 got a command for %s", c.Resource.Name)
			}
		}

		two.do(failover.Request{Kind: failover.RequestEvictNode, Node: 2})
		one.untilClone("node1 node3*")
		w.must(one.db.Evict(t.Context(), w.who, 2))
		for groups, deadline := 0, time.Now().Add(limit); groups != 2; time.Sleep(5 * time.Millisecond) {
			w.must(one.db.View(t.Context(), func(tx *registry.Tx) error {
				all, err := schema.Objects(tx, schema.ClassGroup)
				groups = len(slices.DeleteFunc(all, func(o schema.Object) bool { return !strings.HasPrefix(o.Name, "Db-NODE") }))
				return err
			}))
			if time.Now().After(deadline) {
				t.Fatal("the evicted node keeps its instance")
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if want := `{"when":"pre","operation":"demote","nodes":["node2"],"active":["node1","node2","node3"],"promoted":["node2"],` +
			`"change":{"instances":["node1","node2","node3"],"active":["node1","node2","node3"],"promoted":["node2"],"demote":["node2"],"stop":["node2"],"promote":["node3"]}}`; !slices.Contains(notices, want) {
			t.Errorf("NODE1 did not get %s in\n%s", want, strings.Join(notices, "\n"))
		}
	})
}

// checkRole checks what the monitor of the primary was told about the role.
func checkRole(t *testing.T, m *machine) {
	t.Helper()
	done := m.mon.Done()
	c := done[slices.IndexFunc(done, func(c resmon.Command) bool { return c.Kind == resmon.Online && isRole(c.Resource.Type) })]
	var notice types.Notice
	m.w.must(json.Unmarshal(c.In, &notice))
	if clone := c.Resource.Clone; clone.Name != "Db" || clone.Max != 2 || clone.Instance.Name != "Db-NODE2" || notice.Operation != "promote" {
		t.Errorf("the role started with %+v and %+v", clone, notice)
	}
}

// An attribute that lasts until a reboot ends with its node's incarnation, and the others do not.
func TestAttributeLifetimes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		view, three := agentView{w.list[0].e}, w.list[2]
		attribute := func(l types.Lifetime) types.Attribute { return types.Attribute{Lifetime: l, Node: "node3", Name: "a"} }
		for _, l := range []types.Lifetime{types.Reboot, types.Forever, types.ClusterWide} {
			w.must(view.SetAttribute(t.Context(), "", attribute(l), new(string(l))))
		}
		incarnation, _ := three.db.RunLease()
		three.db.ReportLeft(incarnation)
		three.die()
		for deadline := time.Now().Add(limit); time.Now().Before(deadline) && w.list[0].db.NodeUp(3); {
			time.Sleep(5 * time.Millisecond)
		}
		for l, want := range map[types.Lifetime]string{types.Reboot: "", types.Forever: "forever", types.ClusterWide: "cluster"} {
			if value, err := view.Attribute(t.Context(), "", attribute(l)); value != want || errors.Is(err, types.ErrNoAttribute) != (want == "") {
				t.Errorf("%s: %q, %v", l, value, err)
			}
		}
		for what, err := range map[string]error{
			"an unknown node": view.SetAttribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Node: "x", Name: "a"}, nil),
			"a long value":    view.SetAttribute(t.Context(), "", attribute(types.Forever), new(strings.Repeat("x", 1<<13))),
		} {
			if err == nil {
				t.Errorf("%s is accepted", what)
			}
		}
	})
}

func FuzzScore(f *testing.F) {
	for text, want := range map[string]int32{"7": 7, " -infinity": -infinity, "+INFINITY": infinity, "99999999999999999999": infinity} {
		if score, ok := parseScore(text); score != want || !ok {
			f.Errorf("%q is %d, %v", text, score, ok)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if score, _ := parseScore(text); score < -infinity || score > infinity {
			t.Errorf("%q is %d", text, score)
		}
	})
}
