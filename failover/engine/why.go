package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/query"
	"clusd/internal/api/restypes"
)

// This file answers the question why a group is in its state.

// groupRecords holds what the database has about one group.
type groupRecords struct {
	config  *failover.Config
	plan    *plan
	id      string
	group   *failover.GroupLive
	members map[string]*failover.ResourceLive
}

// readGroupRecords reads the records of a group. The error wraps ErrQuestion if the group has not
// been planned.
func readGroupRecords(tx *registry.Tx, id string) (*groupRecords, error) {
	g, err := peek[failover.GroupLive](tx, groupRecord(id))
	if err != nil || g == nil {
		return nil, errors.Join(err, fmt.Errorf("%w: no group %q", ErrQuestion, id))
	}
	r := &groupRecords{id: id, group: g, members: map[string]*failover.ResourceLive{}}
	if r.plan, err = peek[plan](tx, planRecord); err != nil {
		return nil, err
	}
	r.plan = cmp.Or(r.plan, &plan{})
	if r.config, err = groupConfig(tx, id); err != nil {
		return nil, err
	}
	for member := range r.config.Resources {
		l, err := peek[failover.ResourceLive](tx, resourceRecord(member))
		if err != nil {
			return nil, err
		}
		r.members[member] = cmp.Or(l, &failover.ResourceLive{State: failover.ResourceOffline})
	}
	return r, nil
}

// groupConfig reads the configuration of the cluster, the nodes, and one group with its members and
// their types. Its cost does not depend on the number of groups, because clients that wait for a
// group ask repeatedly.
func groupConfig(tx *registry.Tx, group string) (*failover.Config, error) {
	l := &loader{objects: map[objectID]*read{}}
	var errs []error
	add := func(class schema.Class, id string) *read {
		o, err := l.reread(tx, class, id)
		if errs = append(errs, err); o == nil {
			return &read{}
		}
		l.objects[idOf(class, id)] = o
		return o
	}
	nodes, err := schema.Nodes(tx)
	for _, n := range nodes {
		add(schema.ClassNode, strconv.FormatUint(uint64(n.ID), 10))
	}
	for _, member := range add(schema.ClassGroup, group).members {
		if r := add(schema.ClassResource, member).resource; r != nil && r.Type != "" {
			add(schema.ClassResourceType, r.Type)
		}
	}
	if err = errors.Join(append(errs, err)...); err != nil {
		return nil, err
	}
	c := l.assemble(l.objects)
	c.Cluster, err = clusterConfig(tx, nil)
	return c, err
}

// why explains the current state of a group and its resources. It adds those that may be running
// to running.
func (e *Engine) why(tx *registry.Tx, group string, a *Answer, running runningResources) error {
	r, err := readGroupRecords(tx, group)
	if err != nil {
		return err
	}
	now, err := tx.ClusterTime()
	if err != nil {
		return err
	}
	if a.Detail, err = r.detail(tx); err != nil {
		return err
	}
	runs := r.group.State == failover.GroupOnline || r.group.State == failover.GroupPartialOnline
	a.Detail.NoFailoverLeft = runs && r.config.Groups[group] != nil && r.config.NoFailoverLeft(group, r.group, now)
	a.Owner, a.State, a.Why, a.Waits = r.group.Owner, r.group.State, r.group.Why, r.group.WaitsFor()
	a.Resources, a.Failed = map[string]failover.Decision{}, map[string]Failure{}
	for _, id := range slices.Sorted(maps.Keys(r.members)) {
		l := r.members[id]
		node, err := awaited(tx, r.config, id, l)
		writer, errWriter := explainWriter(tx, r.config, id, l.Writer)
		if err = errors.Join(err, errWriter, running.add(tx, id, l)); err != nil {
			return err
		}
		a.Waits = cmp.Or(e.noHostReason(r.config.Resources[id]), writer, node, l.Waits, a.Waits, r.wrongOwner(id))
		if l.Why != nil {
			a.Resources[id] = *l.Why
		}
		if l.State == failover.ResourceFailed {
			a.Failed[id] = Failure{Code: l.Code, Text: l.Failure, Again: untilRetry(l, now)}
		}
	}
	return nil
}

// wrongOwner says so if a resource stays offline because it may not run on the node of its group,
// as after a drain. Otherwise it returns "".
func (r *groupRecords) wrongOwner(id string) string {
	c, g := r.config.Resources[id], r.group
	stays := (g.State == failover.GroupOffline || g.State == failover.GroupPartialOnline) && r.members[id].State == failover.ResourceOffline
	if !stays || !c.Online || c.Clone != "" || g.Owner == failover.NodeNone || c.PossibleOwners == nil || slices.Contains(c.PossibleOwners, g.Owner) {
		return ""
	}
	return fmt.Sprintf("%s is not a possible owner of %s, or lacks its type", nodeName(r.config, g.Owner), c.Name)
}

// untilRetry returns the time until a failed resource is tried again, or 0 if that is not known.
func untilRetry(l *failover.ResourceLive, now time.Duration) time.Duration {
	if l.AwaitsNetwork {
		return 0
	}
	return max(0, l.RestartAt-now)
}

// detail describes the group and its members, with wall times.
func (r *groupRecords) detail(tx *registry.Tx) (*query.Detail, error) {
	clock := &wallClock{tx: tx, entries: r.plan.History}
	d := &query.Detail{Since: clock.at(r.group.Since), BrokenRules: r.group.Breaks}
	d.Cutoff = cmp.Or(r.group.Outage.Text(), r.group.Cutoff.Text())
	if u := r.group.Unserved; u != nil {
		d.Unserved = &query.Unserved{Why: u.Why, Overdue: u.Overdue, Stays: u.Stays}
	}
	if g := r.config.Groups[r.id]; g != nil {
		d.Name = g.Name
		if g.Maintenance {
			d.Maintenance = query.InGroup
		}
	}
	if r.config.Cluster.Maintenance {
		d.Maintenance = query.InCluster
	}
	for _, decision := range r.group.Why {
		d.Decisions = append(d.Decisions, clock.at(decision.At))
	}
	for id, l := range r.members {
		m := query.Member{ID: id, Name: r.config.Resources[id].Name, State: l.State, Since: clock.at(l.Since), Blocked: l.Blocked}
		m.Maintenance, m.Recovery, m.Limit = maintenanceScope(l.Maintenance), l.Recovery, l.Limit
		m.Saved = Saved(l)
		if v := l.PresentVerdict(); !v.Serves() {
			m.Unserved = &query.Unserved{Why: v.Describe(m.Name), Overdue: v.State == failover.VerdictOverdue}
		}
		if l.Why != nil {
			m.Decided = clock.at(l.Why.At)
		}
		if l.Failure != "" {
			m.Failure = &query.LastFailure{Cause: l.Failure, Time: clock.at(l.FailedAt), Node: l.FailedOn}
		}
		var err error
		if m.Stop, err = stopOf(tx, id, l); err != nil {
			return nil, err
		}
		d.Members = append(d.Members, m)
	}
	slices.SortFunc(d.Members, func(a, b query.Member) int { return cmp.Compare(a.Name, b.Name) })
	var err error
	d.Busy, err = r.busy(tx)
	return d, errors.Join(err, clock.err)
}

// maintenanceScope returns whose maintenance mode the bits of a resource stand for, or "".
func maintenanceScope(bits uint32) string {
	switch {
	case bits&failover.MaintenanceCluster != 0:
		return query.InCluster
	case bits&failover.MaintenanceGroup != 0:
		return query.InGroup
	case bits != 0:
		return query.InResource
	}
	return ""
}

// busy reports whether the cluster is still working on the group; see query.Detail. A group with a
// member that cannot be stopped is not busy, because that may last forever.
func (r *groupRecords) busy(tx *registry.Tx) (bool, error) {
	owner, err := peek[failover.NodeLive](tx, nodeRecord(r.group.Owner))
	if err != nil {
		return false, err
	}
	busy := r.group.Move != nil || r.group.Migration != nil || r.group.Start != nil || r.group.Unmet != nil && r.group.Unmet.Soon || r.plan.Cluster.Unfinished ||
		owner != nil && owner.Up && (owner.Suspect || owner.Unchecked)
	for id, l := range r.members {
		if l.Blocked != "" {
			return false, nil
		}
		node, err := awaited(tx, r.config, id, l)
		if err != nil {
			return false, err
		}
		needsRepair := slices.ContainsFunc(l.Strays, func(x failover.Stray) bool { return x.Until == 0 })
		if l.State == failover.ResourceOnlinePending || l.State == failover.ResourceOfflinePending {
			busy = busy || r.config.Resources[id].Role || r.config.Resources[id].Clone != "" // it waits for a notice
		}
		busy = busy || l.Op != nil || l.Bounce || node != "" && !needsRepair
	}
	return busy, nil
}

// doubt explains which lost node keeps a disk offline, or returns "".
func doubt(c *failover.Config, disk string, writer uint32) string {
	r, n := c.Resources[disk], c.Nodes[writer]
	if writer == failover.NodeNone || r == nil {
		return ""
	}
	risk := "may still write to " + r.Name
	if !restypes.Find(r.Type).WritesDisk {
		risk = "may still run " + r.Name
	}
	if n == nil { // if it rejoins, it gets a new id
		return "a node that was evicted was not fenced, and " + risk + ": make sure that it is off, then bring the group online"
	}
	return n.Name + " was lost without being fenced, and " + risk + ": start it, or make sure that it is off, then bring the group online"
}

// noHostReason returns why no node can run a resource, or "" if one can.
func (e *Engine) noHostReason(r *failover.ResourceConfig) string {
	if r == nil || r.PossibleOwners == nil || len(r.PossibleOwners) > 0 {
		return ""
	}
	info, err := e.mon.FindType(r.Type)
	why := cmp.Or(info.Unavailable, "none is a possible owner")
	if err != nil {
		why = err.Error()
	}
	return "no node can run " + r.Name + ": " + why
}
