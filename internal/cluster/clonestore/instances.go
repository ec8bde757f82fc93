package clonestore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/cluster/secrets"
)

// Taken reports whether a group or resource has a name.
type Taken func(name string) bool

// Outdated reports whether Reconcile would change a clone.
func (c *Clone) Outdated(tx *registry.Tx, nodes []schema.Node) (bool, error) {
	missing, surplus, err := c.Difference(tx, nodes)
	return len(missing)+len(surplus) > 0, err
}

// Difference returns the nodes that lack an instance, and the instances that must go: those of
// evicted or unlisted nodes, and those whose resource or group a client has deleted.
func (c *Clone) Difference(tx *registry.Tx, nodes []schema.Node) (missing []schema.Node, surplus []Instance, err error) {
	kept := map[uint32]bool{}
	for _, i := range c.Instances {
		_, noResource := tx.OpenKey(registry.Root, schema.KeyResources+`\`+i.Resource)
		if noResource != nil && !absent(noResource) {
			return nil, nil, noResource
		}
		kept[i.Node] = noResource == nil && c.Wants(i.Node) && slices.ContainsFunc(nodes, func(n schema.Node) bool { return n.ID == i.Node })
		if !kept[i.Node] {
			surplus = append(surplus, i)
		}
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n schema.Node) bool { return kept[n.ID] || !c.Wants(n.ID) }), surplus, nil
}

func absent(err error) bool {
	return errors.Is(err, registry.ErrNotFound) || errors.Is(err, registry.ErrInvalidName)
}

// Reconcile gives each of a clone's nodes an instance, deletes all other instances, and stores the
// clone.
func (c *Clone) Reconcile(tx *registry.Tx, nodes []schema.Node, taken Taken) error {
	missing, surplus, err := c.Difference(tx, nodes)
	if err != nil {
		return err
	}
	for _, i := range surplus {
		if err = c.Remove(tx, i); err != nil {
			return fmt.Errorf("delete the instance of clone %s on node %d: %w", c.Name, i.Node, err)
		}
	}
	for _, n := range missing {
		if err = c.add(tx, n, taken); err != nil {
			return fmt.Errorf("create the instance of clone %s on %s: %w", c.Name, n.Name, err)
		}
	}
	slices.SortFunc(c.Instances, func(a, b Instance) int { return cmp.Compare(a.Node, b.Node) })
	return errors.Join(c.Write(tx), touch(tx))
}

func touch(tx *registry.Tx) error {
	return errors.Join(schema.Touch(tx, schema.ClassGroup), schema.Touch(tx, schema.ClassResource), schema.Touch(tx, schema.ClassGroupSet))
}

// freeName returns name, with a number if it is taken.
func freeName(name string, taken Taken) string {
	free := name
	for n := 2; taken(free); n++ {
		free = fmt.Sprintf("%s (%d)", name, n)
	}
	return free
}

// add creates the instance of a node with its group.
func (c *Clone) add(tx *registry.Tx, n schema.Node, taken Taken) error {
	name := freeName(clones.InstanceName(c.Name, n.Name), taken)
	i := Instance{Node: n.ID, Group: schema.NewID(), Resource: schema.NewID()}
	members, owners := []string{i.Resource}, []string{number(n.ID)}
	err := schema.CreateObject(tx, schema.KeyResources, i.Resource, schema.ValName, name, schema.ValType, c.Type,
		schema.ValPersistentState, bit(c.Online), schema.ValPossibleOwners, owners, ValClone, c.Name)
	if err = cmp.Or(err, c.copyTemplate(tx, i.Resource)); err != nil {
		return err
	}
	if c.PromotedMax > 1 {
		i.Role = schema.NewID()
		members = append(members, i.Role)
		if err = c.createRole(tx, i.Role, freeName(clones.RoleName(name), taken), schema.ValPossibleOwners, owners); err != nil {
			return err
		}
	}
	c.Instances = append(c.Instances, i)
	return errors.Join(c.createGroup(tx, i.Group, name, members), editList(tx, schema.KeyGroupSets+`\`+c.Set, schema.ValGroups, []string{i.Group}, nil))
}

func (c *Clone) createGroup(tx *registry.Tx, id, name string, members []string) error {
	return schema.CreateObject(tx, schema.KeyGroups, id, schema.ValName, name, schema.ValPersistentState, bit(c.Online),
		schema.ValGroupType, uint32(schema.GroupTypeUnknown), schema.ValContains, members)
}

// createRole creates a role. more holds further names and values.
func (c *Clone) createRole(tx *registry.Tx, id, name string, more ...any) error {
	values := append([]any{schema.ValName, name, schema.ValType, clones.RoleType, schema.ValPersistentState, bit(c.Online)}, more...)
	return errors.Join(
		schema.CreateObject(tx, schema.KeyResources, id, values...),
		schema.CreateObject(tx, "", schema.KeyResources+`\`+id+`\`+schema.KeyParameters, clones.RoleProperty, c.Name),
	)
}

// AddRole creates the primary role of a clone in a new group. Both have the default name.
func (c *Clone) AddRole(tx *registry.Tx) error {
	id, name := schema.NewID(), clones.RoleName(c.Name)
	return errors.Join(c.createRole(tx, id, name), c.createGroup(tx, schema.NewID(), name, []string{id}), touch(tx))
}

// AddSet creates the group set of a new clone. Groups that depend on the set start once one
// instance is online.
func (c *Clone) AddSet(tx *registry.Tx) error {
	const whenOnline = 2 // StartupSetting
	// A client may have deleted the key of an earlier clone of this name.
	if err := c.dropRecord(tx); err != nil {
		return err
	}
	c.Set = schema.NewID()
	return schema.CreateObject(tx, schema.KeyGroupSets, c.Set, schema.ValName, c.Name, "StartupSetting", uint32(whenOnline), "StartupCount", uint32(1))
}

// copyTemplate gives a new instance the properties of the clone.
func (c *Clone) copyTemplate(tx *registry.Tx, resource string) error {
	for _, below := range []string{"", `\` + schema.KeyParameters} {
		from, err := tx.OpenKey(registry.Root, KeyClones+`\`+c.Name+`\`+KeyTemplate+below)
		if absent(err) {
			continue
		}
		to, noResource := tx.OpenKey(registry.Root, schema.KeyResources+`\`+resource+below)
		if err = cmp.Or(err, noResource); err != nil {
			return err
		}
		for v, err := range tx.Values(from) {
			if err != nil {
				return err
			}
			if err = tx.SetValue(to, v.Name, v.Type, v.Data); err != nil {
				return err
			}
		}
		if below == "" {
			template := secrets.Owner{Key: from, ID: bulk.CloneOwner(c.Name), Type: c.Type}
			if err = template.CopyTo(tx, secrets.Owner{Key: to, ID: resource, Type: c.Type}); err != nil {
				return err
			}
		}
	}
	return nil
}

// Remove deletes an instance. Its group stays if clients have added other resources to it. The
// caller writes the clone.
func (c *Clone) Remove(tx *registry.Tx, i Instance) error {
	c.Instances = slices.DeleteFunc(c.Instances, func(other Instance) bool { return other == i })
	own := slices.DeleteFunc([]string{i.Resource, i.Role}, func(id string) bool { return id == "" })
	var errs []error
	for _, id := range own {
		errs = append(errs, tx.DeleteTree(registry.Root, schema.KeyResources+`\`+id), tx.DeleteTree(registry.Root, schema.ContentsKey(id)), secrets.Drop(tx, id))
	}
	path := schema.KeyGroups + `\` + i.Group
	errs = append(errs, editList(tx, path, schema.ValContains, nil, own), editList(tx, schema.KeyGroupSets+`\`+c.Set, schema.ValGroups, nil, []string{i.Group}))
	group, err := tx.OpenKey(registry.Root, path)
	if err == nil {
		var left []string
		if left, err = tx.Strings(group, schema.ValContains); err == nil && len(left) == 0 {
			err = tx.DeleteTree(registry.Root, path)
		}
	}
	return errors.Join(append(slices.DeleteFunc(append(errs, err), absent), touch(tx))...)
}

// editList adds IDs to a list and removes others. It does nothing if a client has deleted the key.
func editList(tx *registry.Tx, path, value string, add, remove []string) error {
	key, err := tx.OpenKey(registry.Root, path)
	if absent(err) {
		return nil
	}
	if err != nil {
		return err
	}
	list, err := tx.Strings(key, value)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(id string) bool {
		return slices.ContainsFunc(remove, func(gone string) bool { return registry.SameName(id, gone) })
	})
	return tx.SetStrings(key, value, append(list, add...))
}
