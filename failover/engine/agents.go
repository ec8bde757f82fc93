package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/attribute"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon/types"
)

// agentView implements types.Cluster, which answers the crm_* commands of agents.
type agentView struct{ e *Engine }

// agentCall names the commands that agents cause.
const agentCall = "agent"

var errNoLease = errors.New("this node is not part of a cluster with quorum")

// passing reports whether an operation on the database may succeed when it is repeated.
func passing(err error) bool {
	return slices.ContainsFunc([]error{
		clusdb.ErrNotReady, clusdb.ErrOutcomeUnknown, registry.ErrNotLeader, registry.ErrConflict, registry.ErrRevoked, context.DeadlineExceeded,
	}, func(target error) bool { return errors.Is(err, target) })
}

// whileLeased repeats fn after passing errors. Agents take a failed read for a missing attribute,
// so neither an election nor a reload must fail one. It returns errNoLease once this node has no
// run lease.
func (v agentView) whileLeased(ctx context.Context, fn func(context.Context) error) error {
	for {
		incarnation, left := v.e.db.RunLeaseLeft()
		switch {
		case v.runsOnFormerLease() && ctx.Err() == nil:
			wait(ctx, retryPause)
			continue
		case incarnation == 0 || left == 0:
			return errNoLease
		}
		limited, cancel := context.WithTimeout(ctx, left)
		err := fn(limited)
		if cancel(); !passing(err) || ctx.Err() != nil {
			return err
		}
		wait(ctx, retryPause)
	}
}

// runsOnFormerLease reports whether this process has had no lease since a reload, while the lease
// of the previous process may still last.
func (v agentView) runsOnFormerLease() bool {
	incarnation, until := v.e.db.RunLease()
	return incarnation != 0 && until == 0 && time.Since(v.e.reloadedAt) < v.e.db.Constants().Length
}

// read runs fn on a linearizable snapshot, or on the local replica if the node has no run lease.
func (v agentView) read(ctx context.Context, fn func(tx *registry.Tx, leased bool) error) error {
	err := v.whileLeased(ctx, func(ctx context.Context) error {
		return v.e.db.View(ctx, func(tx *registry.Tx) error { return fn(tx, true) })
	})
	if errors.Is(err, errNoLease) {
		return v.e.db.Local(func(tx *registry.Tx) error { return fn(tx, false) })
	}
	return err
}

// nodeNamed returns the ID of a node. An empty name is this node.
func (v agentView) nodeNamed(tx *registry.Tx, name string) (uint32, error) {
	if name == "" {
		return v.e.node, nil
	}
	nodes, err := schema.Nodes(tx)
	if at := slices.IndexFunc(nodes, func(n schema.Node) bool { return registry.SameName(n.Name, name) }); at >= 0 {
		return nodes[at].ID, nil
	}
	return 0, cmp.Or(err, fmt.Errorf("%w: %s", types.ErrNoNode, name))
}

// ownerOf returns the node of an attribute, or 0 for the cluster.
func (v agentView) ownerOf(tx *registry.Tx, a types.Attribute) (uint32, error) {
	switch a.Lifetime {
	case types.ClusterWide:
		return 0, nil
	case types.Reboot, types.Forever:
		return v.nodeNamed(tx, a.Node)
	}
	return 0, fmt.Errorf("unknown lifetime %q", a.Lifetime)
}

func (v agentView) Attribute(ctx context.Context, _ string, a types.Attribute) (value string, err error) {
	err = v.read(ctx, func(tx *registry.Tx, _ bool) error {
		node, failed := v.ownerOf(tx, a)
		if failed != nil {
			return failed
		}
		reboot, all, failed := NodeAttributes(tx, node)
		if a.Lifetime == types.Reboot {
			all = reboot
		}
		var found bool
		if value, found = all[strings.ToLower(a.Name)]; !found {
			return cmp.Or(failed, types.ErrNoAttribute)
		}
		return failed
	})
	return value, err
}

func (v agentView) SetAttribute(ctx context.Context, _ string, a types.Attribute, value *string) error {
	name := strings.ToLower(a.Name)
	if err := attribute.Validate(name, value); err != nil {
		return err
	}
	lifetime := attribute.Forever
	if a.Lifetime == types.Reboot {
		lifetime = attribute.Reboot
	}
	err := v.whileLeased(ctx, func(ctx context.Context) error {
		// Promotions depend on attributes, so they may use the reserve of a full disk.
		failed := v.e.db.Commit(ctx, registry.Who{Call: agentCall}, func(tx *registry.Tx) error {
			node, unknown := v.ownerOf(tx, a)
			if unknown != nil {
				return unknown
			}
			if refused := WriteAttributes(tx, node, lifetime, map[string]*string{name: value}); !errors.Is(refused, ErrNodeDown) {
				return refused
			}
			return nil // it would have ended with the incarnation
		})
		if failed != nil {
			return failed
		}
		return v.e.db.Settled(ctx)
	})
	// An incarnation can get its lease back, so a write is dropped only once it has been revoked.
	if incarnation, _ := v.e.db.RunLease(); !errors.Is(err, errNoLease) || a.Lifetime != types.Reboot || incarnation != 0 {
		return err
	}
	return v.e.db.Local(func(tx *registry.Tx) error {
		if node, failed := v.ownerOf(tx, a); node != v.e.node {
			return cmp.Or(failed, errNoLease)
		}
		return nil
	})
}

func (v agentView) Ban(ctx context.Context, resource, clone, node string) error {
	var instance clonestore.Instance
	var caller types.Provider
	err := v.read(ctx, func(tx *registry.Tx, leased bool) error {
		id, nodeErr := v.nodeNamed(tx, node)
		c, cloneErr := clonestore.Find(tx, clone)
		if failed := cmp.Or(nodeErr, cloneErr); failed != nil || c == nil {
			return cmp.Or(failed, fmt.Errorf("%w: %s", types.ErrNoClone, clone))
		}
		instance, _ = c.On(id)
		if caller, _, cloneErr = Provider(tx, resource); !leased {
			return errNoLease
		}
		return cloneErr
	})
	if err != nil || instance.Resource == "" {
		return err
	}
	who := registry.Who{User: "the agent of " + caller.Name, Call: agentCall}
	code, err := v.e.Do(ctx, who, failover.Request{Kind: failover.RequestOfflineResource, Object: instance.Resource})
	if err == nil && code != failover.CodeOK && code != failover.CodeIOPending && code != failover.CodeResourceFailed {
		err = fmt.Errorf("the instance cannot be taken offline now (code %d)", code)
	}
	return err
}

func (v agentView) State(ctx context.Context, _ string) (state *types.ClusterState, err error) {
	err = v.read(ctx, func(tx *registry.Tx, leased bool) error {
		state = &types.ClusterState{Quorate: leased}
		names, failed := v.describeNodes(tx, state)
		list, listErr := clonestore.List(tx)
		errs := []error{failed, listErr}
		for _, c := range list {
			described, cloneErr := DescribeClone(tx, c, names)
			state.Clones, errs = append(state.Clones, described), append(errs, cloneErr)
		}
		state.Attributes, failed = lastingAttributes(tx, 0)
		return errors.Join(append(errs, failed)...)
	})
	return state, err
}

// describeNodes adds the nodes to a state, and returns their names by ID.
func (v agentView) describeNodes(tx *registry.Tx, state *types.ClusterState) (map[uint32]string, error) {
	nodes, err := schema.Nodes(tx)
	names, errs := map[uint32]string{}, []error{err}
	for _, n := range nodes {
		incarnation, stateErr := incarnationOfNode(tx, n.ID)
		node := types.NodeState{ID: n.ID, Name: strings.ToLower(n.Name), Online: incarnation != 0, Paused: n.Paused}
		if n.ID == v.e.node {
			state.Node, node.Online = node.Name, state.Quorate
		}
		node.Reboot, node.Forever, err = NodeAttributes(tx, n.ID)
		names[n.ID], state.Nodes, errs = node.Name, append(state.Nodes, node), append(errs, stateErr, err)
	}
	return names, errors.Join(errs...)
}

// DescribeClone returns the state of a clone's instances. names holds the names of the nodes by ID.
func DescribeClone(tx *registry.Tx, c *clonestore.Clone, names map[uint32]string) (types.CloneState, error) {
	state := types.CloneState{Name: c.Name, Type: c.Type, PromotedMax: int(c.PromotedMax), Notify: c.Notify, Online: c.Online}
	clone, err := ViewClone(tx, c.Name)
	errs := []error{err}
	live := func(id string) *failover.ResourceLive {
		l, failed := peek[failover.ResourceLive](tx, resourceRecord(id))
		errs = append(errs, failed)
		return cmp.Or(l, &failover.ResourceLive{})
	}
	started := func(l *failover.ResourceLive) bool { return l.At != nil && l.State != failover.ResourceOnlinePending }
	roles := map[string]*failover.ResourceLive{} // by instance
	for _, id := range clone.Roles {
		if l := live(id); l.Clone != nil {
			roles[l.Clone.Instance] = l
		}
	}
	for _, i := range c.Instances {
		l, role := live(i.Resource), cmp.Or(roles[i.Resource], &failover.ResourceLive{})
		state.Instances = append(state.Instances, types.InstanceState{
			Node: names[i.Node], Active: started(l), Promoted: started(role), Maintenance: l.Maintenance != 0,
			Failed: l.State == failover.ResourceFailed || role.State == failover.ResourceFailed,
		})
	}
	return state, errors.Join(errs...)
}
