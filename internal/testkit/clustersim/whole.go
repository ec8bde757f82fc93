package clustersim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb/quorum"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/admin"
)

// All functions of this file take the lock when they need it.

// healTime limits how long the cluster may need to become whole after the last fault has ended.
func (w *world) healTime() time.Duration { return 30*time.Second + 10*w.Lease() }

// awaitWhole waits until the cluster is whole twice in a row, half a lease apart. Otherwise it
// returns what is missing.
func (w *world) awaitWhole() error {
	limit, before := time.Now().Add(w.healTime()), errNotServing
	for ; ; time.Sleep(w.Lease() / 2) {
		err := w.allServe()
		if err == nil {
			err = errors.Join(w.asAdministrator(w.nameAfterEviction), w.asAdministrator(w.whole))
		}
		if err == nil && before == nil || err != nil && time.Now().After(limit) {
			return err
		}
		before = err
	}
}

// nameAfterEviction names a primary if all instances that had the data were evicted. No other
// sequence may need an administrator.
func (w *world) nameAfterEviction(s *admin.Session, _ *process) error {
	if !slices.ContainsFunc(w.Steps, func(step sequence.Step) bool { return step.Verb == sequence.Evict }) {
		return nil
	}
	list, err := s.Clones()
	if err != nil || len(list) == 0 || slices.ContainsFunc(list[0].Instances, func(i clones.Instance) bool { return !i.Behind }) {
		return err
	}
	return s.ChangeClone(clones.Change{Verb: clones.Promote, Name: cloneName, Node: w.machines[0].name})
}

func (w *world) allServe() error {
	serving := w.serving()
	for _, m := range w.nodes() {
		if !slices.ContainsFunc(serving, func(p *process) bool { return p.m == m }) {
			return fmt.Errorf("%w: %s has no lease", errNotServing, m.name)
		}
	}
	return nil
}

// whole returns nil if the cluster says that everything runs, and it really does.
func (w *world) whole(s *admin.Session, _ *process) error {
	places := map[string]string{} // the nodes of all resources, by name
	resources, err := s.List(schema.ClassResource)
	for _, r := range resources {
		r.Level = admin.LevelRead
		state, failed := s.ResourceState(r.Object)
		if failed == nil && state.State != failover.ResourceOnline {
			failed = fmt.Errorf("resource %s has state %d on %s", r.Name, state.State, state.Node)
		}
		err, places[r.Name] = cmp.Or(err, failed), state.Node
	}
	for _, m := range w.cloneNodes() {
		if name := clones.InstanceName(cloneName, m.name); places[name] != m.name {
			err = errors.Join(err, fmt.Errorf("%s has no instance of the clone", m.name))
		}
	}
	w.locked(func() { err = errors.Join(err, w.reallyRun(places)) })
	return errors.Join(err, w.votesRestored())
}

// reallyRun compares the programs with what the cluster says. The caller holds the lock.
func (w *world) reallyRun(places map[string]string) error {
	runs := map[string]bool{}
	for _, m := range w.nodes() {
		if len(m.copies) > 0 {
			return fmt.Errorf("the copy of a guest is left on %s", m.name)
		}
		for _, p := range m.programs {
			if places[p.Name] != m.name || p.instance != nil && m.programs[p.instance.ID] != p.instance {
				return fmt.Errorf("%s is left on %s", p.Name, m.name)
			}
			runs[p.Name] = !p.frozen
		}
	}
	for name, node := range places {
		if !runs[name] {
			return fmt.Errorf("%s does not run on %s", name, node)
		}
	}
	return nil
}

// votesRestored returns nil if the cluster has the largest odd number of votes that it can have.
func (w *world) votesRestored() error {
	leader := w.leader()
	if leader == nil {
		return errors.New("there is no leader")
	}
	want := w.Nodes
	if w.Witness != sequence.NoWitness {
		want++
	}
	want -= 1 - want%2
	q, err := leader.db.Quorum()
	if votes := len(slices.DeleteFunc(q.Votes, func(v quorum.Vote) bool { return !v.Votes })); err == nil && votes != want {
		err = fmt.Errorf("the cluster has %d votes instead of %d", votes, want)
	}
	return err
}

// checkReplicas waits until all replicas have the same content at the same index.
func (w *world) checkReplicas() {
	var states []string
	for limit := time.Now().Add(w.healTime()); time.Now().Before(limit); time.Sleep(w.Lease() / 4) {
		states = nil
		for _, p := range w.running() {
			sum, index, err := p.db.Hash(context.Background())
			states = append(states, fmt.Sprintf("%.4x at entry %d (%v)", sum, index, err))
		}
		if len(states) == len(w.machines) && len(slices.Compact(slices.Clone(states))) == 1 {
			return
		}
	}
	w.fail(EqualReplicas, "the replicas have %q", states)
}
