package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
	"clusd/resmon/types"
)

// This file is the executor's part in clones: what the monitor learns about them, and notices.

// addClone describes the clone of an instance or a role. name is the clone that the resource's key
// names.
func addClone(tx *registry.Tx, r *resmon.Resource, name string, around *nodeInfo) error {
	instance, role := "", isRole(r.Type)
	if role {
		name = r.Properties.Text(types.PromotionOf)
		l, err := peek[failover.ResourceLive](tx, resourceRecord(r.ID))
		if err != nil {
			return err
		}
		if l != nil && l.Clone != nil && l.At != nil && l.At.Node == around.node { // its properties may have changed since
			name, instance = l.Clone.Clone, l.Clone.Instance
		}
	}
	if name == "" && !role {
		return nil
	}
	c, err := clonestore.Find(tx, name)
	if err != nil {
		return err
	}
	c = cmp.Or(c, &clonestore.Clone{Name: name})
	own, number := c.On(around.node)
	r.Clone = &types.Clone{Name: c.Name, Max: len(c.Instances), Number: max(number, 0), PromotedMax: int(c.PromotedMax), Notify: c.Notify}
	if role && instance == "" && c.PromotedMax > 0 {
		instance, err = unlessPromoted(tx, name, own.Resource)
	}
	if instance == "" || err != nil {
		return err
	}
	loaded, _, err := loadOwn(tx, instance, around)
	same := *r.Clone
	loaded.Clone, r.Clone.Instance = &same, &loaded
	return err
}

// unlessPromoted returns an instance, or "" if a role of the plan has promoted it. Probing another
// role against that instance would find the primary and demote it.
func unlessPromoted(tx *registry.Tx, clone, instance string) (string, error) {
	l, err := ViewClone(tx, clone)
	if err != nil {
		return "", err
	}
	for _, id := range l.Roles {
		role, err := peek[failover.ResourceLive](tx, resourceRecord(id))
		if err != nil || role != nil && role.Clone != nil && role.Clone.Instance == instance {
			return "", err
		}
	}
	return instance, nil
}

// otherNodesInstance reports whether a resource is the instance of a clone on another node. A probe
// of it would find this node's instance.
func (x *executor) otherNodesInstance(tx *registry.Tx, key registry.KeyID, id string) bool {
	name, _ := tx.String(key, clonestore.ValClone) // after an error the resource is probed
	c, _ := clonestore.Find(tx, name)
	return c != nil && slices.ContainsFunc(c.Instances, func(i clonestore.Instance) bool { return i.Resource == id && i.Node != x.e.node })
}

// encodeNotice returns a notice as the resource types receive it. when is "" for the input of an
// action.
func (x *executor) encodeNotice(clone, when string, n *failover.Notice) []byte {
	names := map[uint32]string{}
	var all []uint32
	err := x.e.read(func(tx *registry.Tx) error {
		nodes, failed := schema.Nodes(tx)
		for _, node := range nodes {
			names[node.ID] = strings.ToLower(node.Name)
		}
		c, findErr := clonestore.Find(tx, clone)
		for _, i := range cmp.Or(c, &clonestore.Clone{}).Instances {
			all = append(all, i.Node)
		}
		return cmp.Or(failed, findErr)
	})
	if err != nil {
		x.e.log.Error().Err(err).Str("clone", clone).Msg("failed to read the nodes of a notification")
	}
	named := func(nodes []uint32) (list []string) {
		for _, id := range nodes {
			if names[id] != "" {
				list = append(list, names[id])
			}
		}
		return list
	}
	inactive := slices.DeleteFunc(slices.Clone(all), func(node uint32) bool { return slices.Contains(n.Active, node) })
	out := types.Notice{
		When: when, Operation: string(n.Operation), Nodes: named(n.Nodes), Active: named(n.Active), Promoted: named(n.Promoted), Inactive: named(inactive),
		Repair: when == "" && n.Repair == x.e.node,
	}
	if c := n.Change; c != nil {
		out.Change = &types.Change{
			Instances: named(all), Active: named(c.Active), Promoted: named(c.Promoted),
			Demote: named(c.Demote), Stop: named(c.Stop), Start: named(c.Start), Promote: named(c.Promote),
		}
	}
	data, _ := json.Marshal(out) //nolint:errchkjson // it has only strings and a bool
	return data
}

// takeNotice passes the notice of a transition to this node's instance, once.
func (x *executor) takeNotice(ctx context.Context, clone string, t *failover.Transition) {
	if t == nil || x.out || t.Number <= x.last[clonesAt+clone] {
		return
	}
	at := slices.IndexFunc(t.Pending, func(to failover.Recipient) bool { return to.Place == x.place() && x.runs[to.Resource] != nil })
	if at < 0 {
		return
	}
	x.last[clonesAt+clone] = t.Number
	when := "pre"
	if t.Done {
		when = "post"
	}
	r := x.configuration(t.Pending[at].Resource)
	request := resmon.ControlRequest{Resource: r, Code: types.ControlNotify, In: x.encodeNotice(clone, when, &t.Notice)}
	done := failover.Event{Kind: failover.EventNotified, Incarnation: x.inc, Resource: r.ID, Number: t.Number}
	x.answering.Add(1)
	x.calls.Go(func() {
		const unhandled = 1 // ERROR_INVALID_FUNCTION: the type has no use for notices
		limited, cancel := context.WithTimeout(ctx, cmp.Or(r.PendingTimeout, types.DefaultPendingTimeout))
		defer cancel()
		if _, status, err := x.e.mon.Control(limited, request); err != nil || status > unhandled {
			x.e.log.Warn().Err(err).Str("resource", r.ID).Str("name", r.Name).Uint32("status", status).
				Str("notification", when+"-"+string(t.Operation)).Msg("an instance failed to handle a notification")
		}
		select {
		case x.notified <- done:
		case <-x.stopped:
		}
	})
}

// reportNotified tells the planner that an instance has handled a notice.
func (x *executor) reportNotified(e failover.Event) {
	if x.answering.Add(-1); e.Incarnation == x.inc {
		x.send(e)
	}
}
