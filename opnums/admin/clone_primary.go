package admin

import (
	"cmp"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/win32"
)

// This file has what an administrator decides about the choice of a clone's primary.

// requireLineages refuses a feature that an older node would ignore.
func (e *cloneEdit) requireLineages(feature string) error {
	if !e.db.AllKnow(registry.SecretsVersion) {
		return refusef(win32.ErrClusterUpgradeIncompatible, "%s needs a newer version of clusd on every node: finish the upgrade first", feature)
	}
	return nil
}

// setPromoteByScore stores the setting, if the change has it.
func (e *cloneEdit) setPromoteByScore(tx *registry.Tx, c *clonestore.Clone) error {
	if e.PromoteByScore == nil {
		return nil
	}
	if c.PromotedMax != 1 && *e.PromoteByScore != c.PromotesByScore() {
		return refusef(win32.ErrInvalidParameter, "promoteByScore applies only to a clone with one primary, which %q is not: leave it out", c.Name)
	}
	if err := e.requireLineages("promoteByScore"); err != nil {
		return err
	}
	return c.SetPromoteByScore(tx, *e.PromoteByScore)
}

// namePrimary carries out clones.Promote. The planner checks the state of the instance.
func (e *cloneEdit) namePrimary() error {
	r, err := e.promotion()
	if err != nil || e.Change.DryRun {
		return err
	}
	return e.do(r)
}

// promotion validates clones.Promote, and returns the request for the engine.
func (e *cloneEdit) promotion() (failover.Request, error) {
	r := failover.Request{Kind: failover.RequestNamePrimary, Object: strings.ToLower(e.Change.Name)}
	err := e.View(func(tx *registry.Tx) error {
		c, err := e.find(tx)
		if err != nil {
			return err
		}
		if c.PromotedMax == 0 {
			return refusef(win32.ErrInvalidParameter, "clone %q is not promotable", c.Name)
		}
		nodes, err := schema.Nodes(tx)
		if err != nil {
			return err
		}
		ids, err := nodeIDs(nodes, []string{e.Node})
		if err != nil {
			return err
		}
		if r.Node = ids[0]; !c.Wants(r.Node) {
			return refusef(win32.ErrClusterNodeNotFound, "clone %q has no instance on a node %q", c.Name, e.Node)
		}
		described, err := e.describeClones(tx, c.Name)
		if err != nil {
			return err
		}
		named := nodes[slices.IndexFunc(nodes, func(n schema.Node) bool { return n.ID == r.Node })]
		return cmp.Or(described[0].CheckNamedCopy(named.Name), e.requireLineages("naming a primary"))
	})
	return r, err
}

// addLineage adds to the description of a clone which instances may be promoted.
func addLineage(out *clones.Clone, c *clonestore.Clone, live *failover.CloneLive, names map[uint32]schema.Node) {
	out.PromoteByScore = new(c.PromotesByScore())
	if live.Succession == nil || live.Succession.Of != c.Set {
		return
	}
	for _, i := range c.Instances {
		instance := out.InstanceOn(names[i.Node].Name)
		if instance == nil {
			continue
		}
		if !c.PromotesByScore() {
			instance.Behind = !live.Succession.Allows(i.Resource)
		}
		if i.Resource == live.Succession.Primary {
			out.LastPrimary = instance.Node
		}
	}
}
