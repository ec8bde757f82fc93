package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/attribute"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/win32"
	"clusd/resmon/types"
)

// Attributes returns the attributes of all nodes.
func (s *Session) Attributes() (list []attribute.Node, err error) {
	if err = s.requireRead(); err != nil {
		return nil, err
	}
	err = s.View(func(tx *registry.Tx) error {
		nodes, failed := schema.Nodes(tx)
		list = make([]attribute.Node, len(nodes))
		for i, n := range nodes {
			var unread error
			list[i].Name = n.Name
			list[i].Reboot, list[i].Forever, unread = engine.NodeAttributes(tx, n.ID)
			failed = cmp.Or(failed, unread)
		}
		return failed
	})
	return list, err
}

// AttributesOf returns the attributes of the node with a name or ID.
func (s *Session) AttributesOf(node string) (out attribute.Node, err error) {
	err = s.read(func(tx *registry.Tx) (failed error) {
		_, out, failed = NodeAttributes(tx, node)
		return failed
	})
	return out, err
}

// ChangeAttributes sets and deletes attributes of a node, all or none. Running groups follow the
// new values. The result warns of a change that risks data, or that has no effect.
func (s *Session) ChangeAttributes(change attribute.Change) (result attribute.Result, err error) {
	s.ask("%s", describeAttributes(&change))
	if err = s.requireAll(); err != nil {
		return result, err
	}
	if change.Values, err = foldedAttributes(&change); err != nil {
		return result, refusef(win32.ErrInvalidParameter, "node %q: %v", change.Node, err)
	}
	err = s.Update(func(tx *registry.Tx) (failed error) {
		if result.Warnings, failed = changeAttributes(tx, &change); failed != nil || !change.DryRun {
			return failed
		}
		return errDryRun
	})
	if errors.Is(err, errDryRun) {
		return result, nil
	}
	return result, err
}

func describeAttributes(c *attribute.Change) string {
	return fmt.Sprintf("change %s attributes of node %s: %s", c.Lifetime, c.Node, listOf(slices.Sorted(maps.Keys(c.Values)), func(name string) string {
		if c.Values[name] == nil {
			return "delete " + name
		}
		return fmt.Sprintf("%s=%.64s", name, *c.Values[name])
	}))
}

// foldedAttributes validates a change, and returns its values by their names in lower case. Any name
// can be deleted, because agents may use names that no condition can read.
func foldedAttributes(c *attribute.Change) (map[string]*string, error) {
	switch {
	case c.Lifetime != attribute.Reboot && c.Lifetime != attribute.Forever:
		return nil, fmt.Errorf("there is no lifetime %q: use %s or %s", c.Lifetime, attribute.Forever, attribute.Reboot)
	case len(c.Values) > attribute.MaxPerNode:
		return nil, fmt.Errorf("a node has at most %d attributes of one lifetime: give fewer", attribute.MaxPerNode)
	}
	folded := map[string]*string{}
	for _, name := range slices.Sorted(maps.Keys(c.Values)) {
		value := c.Values[name]
		err := attribute.Validate(name, value)
		if value != nil {
			err = cmp.Or(err, attribute.ValidateName(name))
		}
		if _, twice := folded[strings.ToLower(name)]; twice || err != nil {
			return nil, cmp.Or(err, fmt.Errorf("attribute %q is named twice: names ignore case", name))
		}
		folded[strings.ToLower(name)] = value
	}
	return folded, nil
}

// NodeAttributes returns the ID and the attributes of the node with a name or ID.
func NodeAttributes(tx *registry.Tx, node string) (id uint32, out attribute.Node, err error) {
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return 0, out, err
	}
	ids, err := nodeIDs(nodes, []string{node})
	if err != nil {
		return 0, out, err
	}
	out.Name = nodes[slices.IndexFunc(nodes, func(n schema.Node) bool { return n.ID == ids[0] })].Name
	out.Reboot, out.Forever, err = engine.NodeAttributes(tx, ids[0])
	return ids[0], out, err
}

func changeAttributes(tx *registry.Tx, c *attribute.Change) (warnings []string, err error) {
	id, before, err := NodeAttributes(tx, c.Node)
	if err != nil {
		return nil, err
	}
	if warnings, err = attributeWarnings(tx, &before, c); err != nil {
		return nil, err
	}
	switch err = engine.WriteAttributes(tx, id, c.Lifetime, c.Values); {
	case errors.Is(err, engine.ErrNodeDown):
		return nil, refusef(win32.ErrClusterNodeDown, "node %q is down, so it has no reboot attributes: start it, or use the lifetime forever", before.Name)
	case errors.Is(err, engine.ErrTooManyAttributes):
		return nil, refusef(win32.ErrNoSystemResources, "node %q would have more than %d %s attributes: delete some first", before.Name, attribute.MaxPerNode, c.Lifetime)
	}
	return warnings, err
}

// attributeWarnings returns what an administrator should know about a change.
func attributeWarnings(tx *registry.Tx, before *attribute.Node, c *attribute.Change) (warnings []string, err error) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	all, err := clonestore.List(tx)
	for _, clone := range all {
		if name := types.ScorePrefix + strings.ToLower(clone.Name); clone.PromotedMax > 0 && before.Changes(c, name) {
			warn("%s is the promotion score of clone %q on %s: if that promotes an instance that lacks writes, they are lost. The agent may overwrite the score",
				name, clone.Name, before.Name)
		}
		check, failed := clone.Check(tx)
		if err = cmp.Or(err, failed); check != nil && before.Changes(c, check.Attribute) {
			warn("connectivity check %q overwrites %s while it runs", clone.Name, check.Attribute)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Values)) {
		if value, hidden := before.Reboot[name]; hidden && c.Lifetime == attribute.Forever {
			warn("%s of %s stays %q, because a reboot attribute hides a forever one: change it with the lifetime reboot", name, before.Name, value)
		}
	}
	return warnings, err
}
