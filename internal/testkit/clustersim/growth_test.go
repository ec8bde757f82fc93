//go:build long

package clustersim

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/testkit/sequence"
)

// work holds counts by their description.
type work map[string]int64

// measure counts the traffic and the log entries during f.
func (counts work) measure(w *largeWorld, name string, f func() error) error {
	leader := w.leader()
	add := func(sign int64) error {
		counts[name+": messages of the leader"] += sign * leader.m.sent.messages.Load()
		counts[name+": bytes of the leader"] += sign * leader.m.sent.bytes.Load()
		for _, m := range w.nodes() {
			counts[name+": messages of all nodes"] += sign * m.sent.messages.Load()
		}
		return leader.db.Local(func(tx *registry.Tx) error {
			counts[name+": log entries"] += sign * int64(tx.Index())
			return nil
		})
	}
	return errors.Join(add(-1), f(), add(1))
}

// countWork gives each node the same groups at every size. The clone keeps its size, because the
// record of a clone has an entry for each instance, and every node gets a copy.
func countWork(t *testing.T, nodes int) work {
	t.Helper()
	counts := work{}
	const instances, groupsPerNode = 3, 4
	runLarge(t, nodes, instances, groupsPerNode*nodes, func(w *largeWorld) error {
		idle := func() error { time.Sleep(20 * time.Second); return nil }
		write := func() (err error) {
			p := w.leader()
			for i := range uint32(20) {
				err = errors.Join(err, p.session(p.life).Update(func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, counterName, i) }))
			}
			return err
		}
		lose := func() error {
			follower := w.Find(sequence.Leader)%nodes + 1
			return errors.Join(w.world.Do(sequence.Action{Verb: sequence.PowerOff, Nodes: []int{follower}}), w.awaitRunning(w.nodes()))
		}
		return errors.Join(counts.measure(w, "20 idle seconds", idle), counts.measure(w, "20 writes", write), counts.measure(w, "a lost node", lose))
	})
	return counts
}

// With four times the nodes, linear work grows 4 times, and quadratic work 16 times.
func TestGrowthWithNodes(t *testing.T) {
	const maxGrowth = 8
	nodes := int(fromEnvironment(t, "NODES", sequence.MaxNodes))
	if nodes < 12 || nodes > sequence.MaxNodes {
		t.Fatalf("NODES must be from 12 to %d", sequence.MaxNodes)
	}
	small, medium, large := countWork(t, nodes/4), countWork(t, nodes/2), countWork(t, nodes)
	for _, name := range slices.Sorted(maps.Keys(large)) {
		t.Logf("%-42s %9d %9d %9d", name, small[name], medium[name], large[name])
		if large[name] > maxGrowth*small[name] {
			t.Errorf("%s: more than %d times as many with %d nodes as with %d", name, maxGrowth, nodes, nodes/4)
		}
	}
}
