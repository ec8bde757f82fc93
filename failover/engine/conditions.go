package engine

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/query"
	"clusd/internal/api/attribute"
)

// This file gives the planner the conditions of clones, and the node attributes that conditions
// read. A configuration comes with the values for its conditions, so none is judged without them.

// addAttributes gives the groups of instances the conditions of their clones, and reads the values.
func (l *loader) addAttributes(tx *registry.Tx, c *failover.Config) (err error) {
	for _, id := range slices.Sorted(maps.Keys(c.Resources)) {
		if r := c.Resources[id]; !r.Role && len(l.cloneConditions[r.Clone]) > 0 {
			g := c.Groups[r.Group]
			g.NeedsAttributes = slices.Concat(g.NeedsAttributes, l.cloneConditions[r.Clone])
		}
	}
	c.Attributes, err = readAttributes(tx, c.AttributeNames())
	return err
}

// readAttributes returns the effective values of some attributes on all nodes. It has an entry for
// each name.
func readAttributes(tx *registry.Tx, names []string) (failover.Attributes, error) {
	if len(names) == 0 {
		return nil, nil
	}
	all := failover.Attributes{}
	for _, name := range names {
		all[name] = map[uint32]string{}
	}
	nodes, err := schema.Nodes(tx)
	for _, n := range nodes {
		var has attribute.Node
		var failed error
		if has.Reboot, has.Forever, failed = NodeAttributes(tx, n.ID); failed != nil {
			return nil, failed
		}
		for name, value := range has.Effective() {
			if all[name] != nil {
				all[name][n.ID] = value
			}
		}
	}
	return all, err
}

// withAttributes adds an event to a list if an attribute has changed that a condition reads. The event
// precedes the nodes that come up, so that none has outdated attributes. It follows the losses before
// them, so that a group does not seem to leave a lost node for its attributes.
func (p *planner) withAttributes(list []input) ([]input, error) {
	if !p.attributesStale {
		return list, nil
	}
	p.attributesStale = false
	var now failover.Attributes
	err := p.e.db.Local(func(tx *registry.Tx) (err error) {
		now, err = readAttributes(tx, p.state.AttributeNames())
		return err
	})
	maps.DeleteFunc(now, func(name string, values map[uint32]string) bool {
		return maps.Equal(values, p.state.Config.Attributes[name])
	})
	if len(now) == 0 {
		return list, err
	}
	return beforeJoins(list, failover.Event{Kind: failover.EventAttributes, Attributes: now}), err
}

// beforeJoins inserts an event before the first node that comes up, or else at the end.
func beforeJoins(list []input, e failover.Event) []input {
	at := slices.IndexFunc(list, func(in input) bool { return in.event.Kind == failover.EventNodeUp })
	if at < 0 {
		at = len(list)
	}
	return slices.Insert(list, at, input{event: e})
}

// isAttributeSetting reports whether a setting of a whatif question is a node attribute.
func isAttributeSetting(s query.Setting) bool { return s.Object == query.NodeAttribute }

// supposeAttributes returns the event that gives attributes the values of a whatif question.
func supposeAttributes(c *failover.Config, set []query.Setting) (failover.Event, error) {
	e := failover.Event{Kind: failover.EventAttributes, Attributes: failover.Attributes{}}
	for _, s := range set {
		id, err := strconv.ParseUint(s.ID, 10, 32)
		name, n := strings.ToLower(s.Name), uint32(id)
		if err != nil || c.Nodes[n] == nil || attribute.Validate(name, new(string(s.Data))) != nil {
			return e, fmt.Errorf("%w: node %q cannot have the attribute %q", ErrQuestion, s.ID, s.Name)
		}
		if e.Attributes[name] == nil {
			e.Attributes[name] = map[uint32]string{}
			maps.Copy(e.Attributes[name], c.Attributes[name])
		}
		if delete(e.Attributes[name], n); len(s.Data) > 0 {
			e.Attributes[name][n] = string(s.Data)
		}
	}
	return e, nil
}
