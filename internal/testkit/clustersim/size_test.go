//go:build long

package clustersim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/timing"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/admin"
)

// largeWorld is a world with many further groups, each of one resource. Its methods take the lock.
type largeWorld struct {
	*world
	resources []string // their IDs
}

// runLarge forms a cluster with further groups, and calls f when it is whole. The clone has the
// given number of instances.
func runLarge(t *testing.T, nodes, instances, groups int, f func(w *largeWorld) error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &largeWorld{world: newWorld(t, sequence.Sequence{Shape: sequence.Shape{Nodes: nodes, Timing: timing.Standard}})}
		w.instances = instances
		if nodes*groups > 100_000 { // the files would not fit in memory
			if err := os.Remove(w.dir); err != nil {
				t.Fatal(err)
			}
			w.dir = t.TempDir()
		}
		for _, step := range []func() error{w.form, func() error { return w.addGroups(groups) }, w.awaitWhole, func() error { return f(w) }} {
			if err := step(); err != nil {
				w.fail(Heals, "%v", err)
				break
			}
		}
		r := w.end()
		for _, v := range r.Violations {
			t.Errorf("at %.3f s it is not true that %s: %s\nthe log is in %s", v.At.Seconds(), v.Check, v.Text, r.Evidence)
		}
	})
}

// addGroups writes online groups to the registry, as an import does, and waits until they run.
func (w *largeWorld) addGroups(count int) error {
	const perCommand = 1000
	w.t.Logf("%d nodes are whole", w.Nodes)
	for range count {
		w.resources = append(w.resources, schema.NewID())
	}
	for from := 0; from < count; from += perCommand {
		write := func(tx *registry.Tx) (err error) {
			for i := from; i < min(count, from+perCommand); i++ {
				err = errors.Join(err, w.writeGroup(tx, i))
			}
			return err
		}
		if err := w.asAdministrator(func(s *admin.Session, _ *process) error { return s.Update(write) }); err != nil {
			return fmt.Errorf("create groups: %w", err)
		}
	}
	return w.awaitRunning(w.nodes())
}

func (w *largeWorld) writeGroup(tx *registry.Tx, i int) error {
	kind := typeBulk
	if i%101 == 0 {
		kind = typeDisk // every node probes it before its first start
	}
	group, _, err := tx.CreateKey(registry.Root, schema.KeyGroups+`\`+schema.NewID(), nil)
	resource, _, failed := tx.CreateKey(registry.Root, schema.KeyResources+`\`+w.resources[i], nil)
	return errors.Join(err, failed,
		tx.SetString(group, schema.ValName, fmt.Sprint("service-", i)),
		tx.SetStrings(group, schema.ValContains, w.resources[i:i+1]),
		tx.SetDWord(group, failover.ValueDefaultOwner, uint32(1+i%w.Nodes)),
		tx.SetString(resource, schema.ValName, fmt.Sprint("program-", i)),
		tx.SetString(resource, schema.ValType, kind),
		tx.SetDWord(resource, schema.ValPersistentState, schema.PersistentOnline))
}

// await polls a condition under the lock.
func (w *largeWorld) await(check func() error) (err error) {
	for limit := time.Now().Add(w.healTime()); ; time.Sleep(250 * time.Millisecond) {
		if w.locked(func() { err = check() }); err == nil || time.Now().After(limit) {
			return err
		}
	}
}

// awaitRunning waits until one of the sides runs all further groups.
func (w *largeWorld) awaitRunning(sides ...[]*machine) error {
	return w.await(func() error {
		most := 0
		for _, side := range sides {
			count := 0
			for _, id := range w.resources {
				if m := w.lastRan[id]; slices.Contains(side, m) && m.programs[id] != nil && !m.programs[id].frozen {
					count++
				}
			}
			most = max(most, count)
		}
		if most < len(w.resources) {
			return fmt.Errorf("only %d of %d groups run", most, len(w.resources))
		}
		return nil
	})
}

// Do carries out an action of sequence.MassFaults, and waits for its effect.
func (w *largeWorld) Do(a sequence.Action) error {
	if err := w.world.Do(a); err != nil {
		return err
	}
	switch named := len(a.Nodes); {
	case a.Verb == sequence.Start || a.Verb == sequence.Heal:
		return w.awaitRunning(w.nodes())
	case named < w.Nodes:
		return w.awaitRunning(w.nodes()[:named], w.nodes()[named:])
	}
	return nil
}

// suffer runs a sequence, and waits until the cluster is whole.
func (w *largeWorld) suffer(s sequence.Sequence) (err error) {
	log := func(format string, args ...any) {
		w.logAction(format, args...)
		w.t.Logf("%.40s", fmt.Sprintf(format, args...))
	}
	began := time.Now()
	if err = sequence.Run(s, w, log); err != nil {
		return err
	}
	err = w.awaitWhole()
	busiest := 0
	w.locked(func() {
		for _, m := range w.nodes() {
			busiest = max(busiest, len(m.programs))
			// The files from before a crash are large.
			err = errors.Join(err, os.RemoveAll(filepath.Join(w.dir, m.name, fmt.Sprint(m.disk.generation-1))))
		}
	})
	w.t.Logf("%8.3f the busiest node runs %d resources", time.Since(began).Seconds(), busiest)
	// Half of the nodes have run everything, and the small estate has up to 8 resources on a node.
	if most := 3*len(w.resources)/w.Nodes + 8; busiest > most {
		w.t.Errorf("a node runs more than %d resources", most)
	}
	return err
}

// sufferAll runs sequence.MassFaults under the load of clients.
func (w *largeWorld) sufferAll() error {
	defer w.startClients()()
	for _, s := range sequence.MassFaults(w.Shape) {
		if err := w.suffer(s); err != nil {
			return err
		}
	}
	return nil
}

// TestSize runs $NODES nodes with $GROUP_COUNT groups.
func TestSize(t *testing.T) {
	nodes, groups := int(fromEnvironment(t, "NODES", 16)), int(fromEnvironment(t, "GROUP_COUNT", 1000))
	if nodes < 3 || nodes > sequence.MaxNodes {
		t.Fatalf("NODES must be from 3 to %d", sequence.MaxNodes)
	}
	mustSurvive(t, nodes, groups)
}

// Each node runs thousands of groups, so the loss of one makes a very large plan.
func TestCrowdedNodes(t *testing.T) { mustSurvive(t, 4, 8000) }

func mustSurvive(t *testing.T, nodes, groups int) {
	t.Helper()
	runLarge(t, nodes, nodes, groups, func(w *largeWorld) error {
		t.Logf("%d nodes run %d groups", nodes, groups)
		if err := w.sufferAll(); err != nil {
			return err
		}
		w.checkWrites()
		w.checkReplicas()
		if t.Logf("%d acknowledged writes", w.result.Writes); w.result.Writes == 0 {
			return errors.New("no write was acknowledged")
		}
		return nil
	})
}
