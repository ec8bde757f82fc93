package engine

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/attribute"
	"clusd/internal/cluster/clonestore"
)

// randomEdit makes one change of the kind that a client can make in the registry, valid or not.
func randomEdit(r *rand.Rand, tx *registry.Tx) error {
	name := func(prefix string, n int) string {
		if r.IntN(8) == 0 {
			prefix = strings.ToUpper(prefix)
		}
		return fmt.Sprint(prefix, r.IntN(n))
	}
	names := func(prefix string, n, most int) (list []string) {
		for range r.IntN(most + 1) {
			list = append(list, name(prefix, n))
		}
		return list
	}
	set := func(path string, write func(registry.KeyID) error) error {
		key, _, err := tx.CreateKey(registry.Root, path, nil)
		if err != nil {
			return err
		}
		return write(key)
	}
	number := func(path, value string, n uint32) error {
		return set(path, func(key registry.KeyID) error { return tx.SetDWord(key, value, r.Uint32N(n)) })
	}
	text := func(path, value, s string) error {
		return set(path, func(key registry.KeyID) error { return tx.SetString(key, value, s) })
	}
	list := func(path, value string, l []string) error {
		return set(path, func(key registry.KeyID) error { return tx.SetStrings(key, value, l) })
	}
	const groups, resources, parameters = 6, 10, `\` + schema.KeyParameters
	group, resource := schema.KeyGroups+`\`+name("g", groups), schema.KeyResources+`\`+name("r", resources)
	kind := []string{"Generic Application", "Generic Script"}[r.IntN(2)]
	edits := []func() error{
		func() error { return list(group, schema.ValContains, names("r", resources, 3)) },
		func() error { return list(group, schema.ValContains, names("r", resources, 3)) },
		func() error { return number(group, schema.ValPersistentState, 2) },
		func() error { return number(group, "Priority", 3) },
		func() error { return number(group+parameters, failover.ValueCleanStopTime, 3) },
		func() error { return list(group, schema.ValDependsOn, names("g", groups, 1)) },
		func() error { return tx.DeleteTree(registry.Root, group) },
		func() error { return text(resource, schema.ValType, kind) },
		func() error { return number(resource, schema.ValPersistentState, 3) },
		func() error { return text(resource, schema.ValDependencies, "(["+name("r", resources)+"])") },
		func() error { return number(resource+parameters, "ScriptFilepath", 3) },
		func() error { return tx.DeleteTree(registry.Root, resource) },
		func() error { return schema.Touch(tx, schema.ClassGroupSet) },
	}
	groupSet, rule := schema.KeyGroupSets+`\`+name("s", 2), schema.KeyAffinityRules+`\`+name("a", 2)
	if r.IntN(2) == 0 { // what groups share
		edits = []func() error{
			func() error { return number(schema.KeyResourceTypes+`\`+kind, schema.ValPendingTimeout, 3) },
			func() error { return number(schema.KeyResourceTypes+`\`+kind+parameters, "ScriptFilepath", 3) },
			func() error { return list(schema.KeyResourceTypes+`\`+kind, schema.ValPossibleNodes, names("", 3, 2)) },
			func() error { return tx.DeleteTree(registry.Root, schema.KeyResourceTypes+`\`+kind) },
			func() error { return list(groupSet, schema.ValGroups, names("g", groups, 3)) },
			func() error { return list(groupSet, schema.ValDependsOn, names("s", 2, 1)) },
			func() error { return tx.DeleteTree(registry.Root, groupSet) },
			func() error { return text(group, schema.ValDependsOnSet, name("s", 2)) },
			func() error {
				return list(group, schema.ValFollows, append(names("g", groups, 1), names("r", resources, 1)...))
			},
			func() error { return list(group, "AntiAffinityClassNames", names("c", 2, 2)) },
			func() error { return list(rule, schema.ValGroups, names("g", groups, 3)) },
			func() error { return number(rule, schema.ValRuleType, 5) },
			func() error { return tx.DeleteTree(registry.Root, rule) },
			func() error { return text(schema.KeyNodes+`\1`, propFaultDomain, name("d", 2)) },
			func() error { return number(schema.KeyNodes+`\1`, schema.ValPaused, 2) },
			func() error { return text(schema.KeyQuorum, schema.ValQuorumResource, name("r", resources)) },
			func() error { return tx.SetDWord(registry.Root, "ClusterGroupWaitDelay", r.Uint32N(3)) },
		}
	}
	if clone := clonestore.KeyClones + `\` + name("c", 2); r.IntN(4) == 0 {
		edits = []func() error{
			func() error { return number(clone, "PromotedMax", 3) },
			func() error { return text(clone, schema.ValType, kind) },
			func() error { return list(clone, schema.ValNeedsClones, names("c", 2, 1)) },
			func() error { return list(clone, attribute.NeedsProperty, names("defined a", 1, 1)) },
			func() error { return text(resource, clonestore.ValClone, name("c", 2)) },
			func() error { return tx.DeleteTree(registry.Root, clone) },
			// These change the time in which the loss of a primary is detected.
			func() error { return number(schema.KeyResourceTypes+`\`+kind, schema.ValLooksAlive, 9000) },
			func() error { return tx.SetDWord(registry.Root, "SameSubnetThreshold", 20+r.Uint32N(20)) },
		}
	}
	return edits[r.IntN(len(edits))]()
}

// After random changes, the events of a loader that follows the watch give the same state and the
// same actions as whole configurations from a new loader. The watch lags behind the snapshots.
func TestLoaderFollowsChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		m.stop() // no planner writes to the registry
		for seed := range uint64(6) {
			r := rand.New(rand.NewPCG(seed, 1))
			watcher := m.db.WatchCommitted(0)
			t.Cleanup(watcher.Close)
			l := loader{}
			l.reset()
			var got, want failover.State
			behind := 0 // changes that the watch has not delivered
			for round := range 150 {
				for range 1 + r.IntN(2) {
					w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
						return errors.Join(randomEdit(r, tx), randomEdit(r, tx), tx.SetVolatile("round", fmt.Append(nil, tx.Index())))
					}))
					behind++
				}
				for ; behind > 0 && r.IntN(4) > 0; behind-- {
					c, err := watcher.Next(t.Context())
					w.must(err)
					for i := range c.Ops {
						l.note(c.Index, &c.Ops[i])
					}
				}
				var e failover.Event
				whole := failover.Event{Kind: failover.EventConfig}
				w.must(m.db.Local(func(tx *registry.Tx) (err error) {
					if e, err = l.update(tx, watcher.Index()); err == nil {
						whole.Config, err = (&loader{}).config(tx)
					}
					return err
				}))
				var actions []failover.Action
				if e.Config != nil {
					actions = failover.Step(&got, e)
				}
				if wanted := failover.Step(&want, whole); !reflect.DeepEqual(actions, wanted) {
					t.Fatalf("seed %d, round %d: actions %s, want %s", seed, round, describe(actions), describe(wanted))
				}
				forgetUnused(&got)
				forgetUnused(&want)
				if a, b := describe(got), describe(want); a != b {
					t.Fatalf("seed %d, round %d, after a change of %v:\n%s, want\n%s", seed, round, e.Only, a, b)
				}
				if round > 0 && e.Config != nil && !e.Partial() {
					t.Fatalf("seed %d, round %d: the whole configuration was read", seed, round)
				}
			}
		}
	})
}

// forgetUnused removes what only a partial event leaves in a state: empty records of clones, and
// attributes that no condition reads.
func forgetUnused(s *failover.State) {
	maps.DeleteFunc(s.Live.Clones, func(_ string, l *failover.CloneLive) bool { return reflect.DeepEqual(l, &failover.CloneLive{}) })
	maps.DeleteFunc(s.Config.Attributes, func(name string, _ map[uint32]string) bool { return !slices.Contains(s.AttributeNames(), name) })
}

// A client changes a new group again before the plan that places it is committed. That plan starts
// nothing, so the planner commits it and keeps its state.
func TestSetUpWithoutReload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		w.group("g0", "a")
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g0"})
		w.all(m, m.id, 1)
		traced := func() string { // a new planner begins a new trace file with its state
			data, err := os.ReadFile(filepath.Join(m.home(), traceNew))
			w.must(err)
			first, _, _ := strings.Cut(string(data), "\n")
			return first
		}
		before := traced()
		var once sync.Once
		w.set(func(p point) error {
			if p == beforeCommit {
				once.Do(func() { w.group("g", "r") })
			}
			return nil
		})
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, _, err := tx.CreateKey(registry.Root, schema.KeyGroups+`\g`, nil)
			return errors.Join(err, tx.SetDWord(key, failover.ValueDefaultOwner, m.id))
		}))
		m.until(failover.GroupOffline, m.id)
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, m.id)
		if traced() != before {
			t.Error("the planner has loaded its state again")
		}
	})
}
