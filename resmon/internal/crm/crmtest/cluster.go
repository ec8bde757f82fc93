// Package crmtest has a types.Cluster in memory, for tests.
package crmtest

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"clusd/resmon/types"
)

// Cluster has the nodes n1, n2 and n3, and is seen from n1. Its clone st has an instance on each.
type Cluster struct {
	Primary string // the node with the promoted instance; n3 if empty

	mu     sync.Mutex // guards what follows
	values map[types.Attribute]string
	err    error
	banned []string
}

var nodes = []string{"n1", "n2", "n3"}

// Fail makes all calls return err, or succeed again if that is nil.
func (c *Cluster) Fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
}

// Banned returns the arguments of the calls of Ban, as CLONE@NODE.
func (c *Cluster) Banned() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.banned)
}

// State implements types.Cluster.
func (c *Cluster) State(context.Context, string) (*types.ClusterState, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	of := func(lifetime types.Lifetime, node string) map[string]string {
		values := map[string]string{}
		for a, value := range maps.All(c.values) {
			if a.Lifetime == lifetime && a.Node == node {
				values[a.Name] = value
			}
		}
		return values
	}
	s := &types.ClusterState{Node: nodes[0], Quorate: true, Attributes: of(types.ClusterWide, "")}
	clone := types.CloneState{Name: "st", Type: "ocf:heartbeat:Stateful", PromotedMax: 1, Online: true}
	for i, n := range nodes {
		s.Nodes = append(s.Nodes, types.NodeState{ID: uint32(i + 1), Name: n, Online: true, Reboot: of(types.Reboot, n), Forever: of(types.Forever, n)})
		clone.Instances = append(clone.Instances, types.InstanceState{Node: n, Active: true, Promoted: n == cmp.Or(c.Primary, "n3")})
	}
	s.Clones = append(s.Clones, clone)
	return s, c.err
}

// key returns the canonical form of an attribute. c.mu is held.
func (c *Cluster) key(a types.Attribute) (types.Attribute, error) {
	a.Name, a.Node = strings.ToLower(a.Name), cmp.Or(strings.ToLower(a.Node), nodes[0])
	if a.Lifetime == types.ClusterWide {
		a.Node = ""
	} else if !slices.Contains(nodes, a.Node) {
		return a, types.ErrNoNode
	}
	return a, c.err
}

// Attribute implements types.Cluster.
func (c *Cluster) Attribute(_ context.Context, _ string, a types.Attribute) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, err := c.key(a)
	value, ok := c.values[a]
	if err == nil && !ok {
		err = types.ErrNoAttribute
	}
	return value, err
}

// SetAttribute implements types.Cluster.
func (c *Cluster) SetAttribute(_ context.Context, _ string, a types.Attribute, value *string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, err := c.key(a)
	switch {
	case err != nil:
	case value == nil:
		delete(c.values, a)
	case c.values == nil:
		c.values = map[types.Attribute]string{a: *value}
	default:
		c.values[a] = *value
	}
	return err
}

// Ban implements types.Cluster.
func (c *Cluster) Ban(_ context.Context, _, clone, node string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.banned = append(c.banned, clone+"@"+node)
	return c.err
}
