package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon/types"
)

// This file is the planner's part in clones: their configuration, the instances of nodes that join
// or leave, and the promotion scores.

// ViewClone reads the live state of a clone. It returns an empty record if there is none yet.
func ViewClone(tx *registry.Tx, name string) (*failover.CloneLive, error) {
	l, err := peek[failover.CloneLive](tx, clonesAt+cloneKey(name))
	return cmp.Or(l, &failover.CloneLive{}), err
}

// cloneKey returns the name by which package failover knows a clone.
func cloneKey(name string) string { return strings.ToLower(short(name)) }

func isRole(typeName string) bool { return registry.SameName(typeName, types.PromotionType) }

// noteClones prepares for the clones of a new configuration. supported is false while an older node
// may lead; the configuration then has none.
func (p *planner) noteClones(e failover.Event, supported bool) {
	if !supported {
		e.Config.Clones = nil
	}
	for _, c := range e.Config.Clones {
		c.NoLineage = !p.lineages && c.Lineage.Primary == ""
	}
	if !e.Partial() || e.Shared != nil && len(e.Shared.Clones) > 0 {
		p.hasClones = len(e.Config.Clones) > 0 || e.Partial() && keepsClones(p.state.Config.Clones, e.Shared.Clones)
		p.clonesStale = p.hasClones
		p.forgetScores()
	}
	if e.Shared != nil && len(e.Shared.Sets) > 0 { // the set of a clone may have lost an instance
		p.clonesStale = p.hasClones
	}
}

// keepsClones reports whether any clone is not among the replaced ones.
func keepsClones(clones map[string]*failover.CloneConfig, replaced []string) bool {
	for name := range clones {
		if !slices.Contains(replaced, name) {
			return true
		}
	}
	return false
}

// reconcileCall names the commands that create and delete the instances of nodes.
const reconcileCall = "clones"

// reconcileClones gives nodes that have joined their instances, and deletes those of evicted nodes.
// A clone that cannot be changed must not stop failover, so only passing errors are returned.
func (p *planner) reconcileClones(ctx context.Context) error {
	p.clonesStale = false
	var outdated []string
	err := p.e.db.Local(func(tx *registry.Tx) error {
		list, listErr := clonestore.List(tx)
		nodes, nodesErr := schema.Nodes(tx)
		for _, c := range list {
			if is, err := c.Outdated(tx, nodes); err != nil || is {
				outdated = append(outdated, c.Name)
			}
		}
		return errors.Join(listErr, nodesErr)
	})
	if err != nil {
		return err
	}
	var failed error
	for _, name := range outdated {
		err = p.e.db.Commit(ctx, registry.Who{Call: reconcileCall}, func(tx *registry.Tx) error { return p.reconcile(tx, name) })
		if passing(err) {
			return err
		}
		if err != nil {
			p.e.log.Error().Err(err).Str("clone", name).Msg("failed to update the instances of a clone")
			failed = fmt.Errorf("clone %q: %w", name, err)
		}
	}
	p.e.db.Conditions().Report(cloneTask, failed)
	return nil
}

func (p *planner) reconcile(tx *registry.Tx, name string) error {
	c, err := clonestore.Find(tx, name)
	if c == nil {
		return err
	}
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return err
	}
	names := map[string]bool{}
	for _, g := range p.state.Config.Groups {
		names[registry.FoldName(g.Name)] = true
	}
	for _, r := range p.state.Config.Resources {
		names[registry.FoldName(r.Name)] = true
	}
	return c.Reconcile(tx, nodes, func(name string) bool { return names[registry.FoldName(name)] })
}

// scoreEvents returns an event for each node whose scores differ from those last stepped. It reads
// them whenever a member of a clone reports, because the watch may be behind a direct report: an
// agent that sets a score and then returns expects the next decision to use it.
func (p *planner) scoreEvents(inputs []input) (list []input, err error) {
	cloned := func(in input) bool {
		r := p.state.Config.Resources[in.event.Resource]
		return r != nil && r.Clone != ""
	}
	if !p.hasClones || !p.scoresStale && !slices.ContainsFunc(inputs, cloned) {
		return nil, nil
	}
	p.scoresStale = false
	err = p.e.db.Local(func(tx *registry.Tx) error {
		states, failed := tx.NodeStates()
		for _, n := range states {
			if !n.Up {
				continue
			}
			scores, readErr := readScores(tx, n)
			if readErr != nil {
				return readErr
			}
			if old, known := p.scores[n.Incarnation]; !known || !old.equal(scores) {
				p.scores[n.Incarnation] = scores
				list = append(list, input{event: failover.Event{
					Kind: failover.EventScores, Node: n.Node, Incarnation: n.Incarnation,
					Scores: scores.values, Objections: scores.objections, Prospects: scores.prospects, Answers: scores.answers,
				}})
			}
		}
		return failed
	})
	return list, err
}

// forgetScores makes the planner step the scores of all nodes again.
func (p *planner) forgetScores() { p.scores, p.scoresStale = map[uint64]nodeScores{}, true }
