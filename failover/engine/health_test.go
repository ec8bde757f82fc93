package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/health"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
	"clusd/resmon/types"
)

// untilJudged waits until a node finds one problem for each text, which contains that text.
func (m *machine) untilJudged(want ...string) {
	m.w.t.Helper()
	var got []string
	var err error
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		var s health.Snapshot
		s, err = m.e.Health(m.w.t.Context())
		if got = health.Lines(health.Assess(s).Problems); err == nil && slices.EqualFunc(got, want, strings.Contains) {
			return
		}
	}
	m.w.t.Fatalf("the problems are %q, not %q (%v)", got, want, err)
}

func TestHealthOfClone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 3)
		one, three := w.list[0], w.list[2]
		score := func(node, value string) {
			w.must(agentView{one.e}.SetAttribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Node: node, Name: "master-Db"}, &value))
		}
		w.must(one.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			c := &clonestore.Clone{Name: "Db", Type: "Generic Application", PromotedMax: 1, Online: true}
			return errors.Join(c.AddSet(tx), c.AddRole(tx), c.Write(tx))
		}))
		one.untilJudged(`clone "Db" lacks its primary: group "Db-primary" is Offline: no instance can be promoted`)
		score("NODE1", "10")
		score("NODE3", "-INFINITY")
		three.untilJudged(`clone "Db" has no replica that could take over: NODE2: has no promotion score, NODE3: its promotion score is negative`)
		score("NODE2", "5")
		one.untilJudged()
		one.do(failover.Request{Kind: failover.RequestPauseNode, Node: 2})
		one.untilJudged(`node "NODE2" is Paused: clone "Db" has no replica that could take over (NODE2: paused`)
		one.do(failover.Request{Kind: failover.RequestResumeNode, Node: 2})
		one.untilJudged()
		three.die()
		one.untilJudged(`node "NODE3" is Down: group "Db-NODE3" waits for it; start clusd`)
		one.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Fail: c.Kind == resmon.Offline || c.Kind == resmon.Terminate, Unproved: true}
		})
		score("NODE1", "-INFINITY")
		one.untilJudged(`node "NODE3" is Down`, "no other instance is promoted while this one may be the primary")
		one.mon.Script(nil)
	})
}

// A group with the primary roles of two clones is judged by the role that it lacks.
func TestHealthOfTwoRoles(t *testing.T) {
	t.Parallel()
	for _, lacking := range []string{"A", "B"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 2)
			one := w.list[0]
			w.must(one.db.Update(t.Context(), w.who, addRolesInOneGroup))
			one.mon.Script(func(c resmon.Command) fakemon.Behaviour {
				return fakemon.Behaviour{Fail: c.Kind == resmon.Online && c.Resource.Name == lacking+"-primary"}
			})
			for _, name := range []string{"master-A", "master-B"} {
				w.must(agentView{one.e}.SetAttribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Node: "NODE1", Name: name}, new("10")))
			}
			time.Sleep(time.Second) // both roles are lacking at first
			one.untilJudged(`clone "` + lacking + `" lacks its primary`)
		})
	}
}

// addRolesInOneGroup adds the clones A and B, and puts both primary roles into one group.
func addRolesInOneGroup(tx *registry.Tx) (err error) {
	for _, name := range []string{"A", "B"} {
		c := &clonestore.Clone{Name: name, Type: "Generic Application", PromotedMax: 1, Online: true}
		err = errors.Join(err, c.AddSet(tx), c.AddRole(tx), c.Write(tx))
	}
	groups, unread := schema.Objects(tx, schema.ClassGroup)
	groups = slices.DeleteFunc(groups, func(g schema.Object) bool { return !strings.HasSuffix(g.Name, "-primary") })
	if err = errors.Join(err, unread); err != nil {
		return err
	}
	first, errFirst := tx.Strings(groups[0].Key, schema.ValContains)
	second, errSecond := tx.Strings(groups[1].Key, schema.ValContains)
	return errors.Join(errFirst, errSecond,
		tx.SetStrings(groups[1].Key, schema.ValContains, nil),
		tx.SetStrings(groups[0].Key, schema.ValContains, slices.Concat(first, second)))
}

func TestHealthOfFailedStarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		one := w.list[0]
		w.group("g", "r1")
		w.must(one.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetDWord(key, "RestartThreshold", 100))
		}))
		one.untilJudged()
		one.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			if c.Kind == resmon.Online {
				return fakemon.Behaviour{Fail: true, Delay: time.Second}
			}
			return fakemon.Behaviour{}
		})
		one.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		one.untilJudged(`resource "r1" of group "g" keeps failing: attempt 2 to start it is under way`)
		one.mon.Script(nil)
		one.untilJudged()
	})
}

func TestHealthWithoutQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.list[2].untilJudged()
		w.list[0].die()
		w.list[1].die()
		w.list[2].untilJudged("no quorum on NODE3: it cannot reach NODE1, NODE2")
	})
}
