package httpapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb/schema"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

const (
	maxNewResources = 100 // in one request
	undoTimeout     = 30 * time.Second
)

// newResource is the schema NewResource.
type newResource struct {
	Name, Type, Group string
	Common, Private   values
	Dependencies      [][]string
}

// newGroup is the schema NewGroup.
type newGroup struct {
	Name            string
	Common          values
	PreferredOwners []string
	Resources       []newResource
	Online          bool
}

// undo deletes an object whose setup has failed with cause, even if the client has disconnected.
func (c *call) undo(cause error, remove func(*admin.Session) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.ctx), undoTimeout)
	defer cancel()
	if err := remove(c.s.cfg.Cluster.Session(ctx, c.caller)); err != nil {
		return about(cause, "the incomplete object could not be deleted (%v) after this error", err)
	}
	return cause
}

func createGroup(c *call) (any, error) {
	var in newGroup
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if c.mention(in.Name); len(in.Resources) > maxNewResources {
		return nil, invalid("a new group can have at most %d resources: add the others one by one", maxNewResources)
	}
	o, err := c.CreateGroup(in.Name, schema.GroupTypeUnknown)
	if err != nil {
		return nil, about(err, "group %.256q", in.Name)
	}
	group := admin.Named{Object: o, Name: in.Name}
	if err = c.setUpGroup(group, &in); err != nil {
		return nil, c.undo(err, func(s *admin.Session) error { return s.DeleteGroup(o, true) })
	}
	if in.Online {
		// The group exists now, whatever happens. Its state and its why tell the outcome.
		if err = c.OnlineGroup(o, admin.Action{}); err != nil && !errors.Is(err, win32.ErrIOPending) {
			c.mention(fmt.Sprint("not online: ", err))
		}
	}
	return showGroup(c, group)
}

func (c *call) setUpGroup(group admin.Named, in *newGroup) error {
	if err := c.setValues(group, property.Common, in.Common); err != nil {
		return err
	}
	if err := c.setPreferredOwners(group, in.PreferredOwners); err != nil {
		return err
	}
	resources := make([]admin.Named, len(in.Resources))
	for i := range in.Resources {
		r := &in.Resources[i]
		if r.Group != "" && r.Group != in.Name {
			return invalid("resource %.256q names another group", r.Name)
		}
		var err error
		if resources[i], err = c.addResource(group, r); err != nil {
			return err
		}
	}
	for i, r := range resources { // now that all providers exist
		if err := c.setUpResource(r, &in.Resources[i]); err != nil {
			return err
		}
	}
	return nil
}

func createResource(c *call) (any, error) {
	var in newResource
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Group == "" {
		return nil, invalid("the body needs the field group")
	}
	group, err := c.find(schema.ClassGroup, in.Group)
	if err != nil {
		return nil, err
	}
	r, err := c.addResource(group, &in)
	if err != nil {
		return nil, err
	}
	if err = c.setUpResource(r, &in); err != nil {
		return nil, c.undo(err, func(s *admin.Session) error { return s.DeleteResource(r.Object) })
	}
	return showResource(c, r)
}

func (c *call) addResource(group admin.Named, in *newResource) (admin.Named, error) {
	c.mention(in.Name)
	kind, err := c.Find(schema.ClassResourceType, in.Type)
	if err != nil {
		return admin.Named{}, about(err, "resource %.256q: type %.256q", in.Name, in.Type)
	}
	o, err := c.CreateResource(group.Object, in.Name, kind.ID, 0)
	return admin.Named{Object: o, Name: in.Name, Type: kind.ID}, about(err, "resource %.256q", in.Name)
}

func (c *call) setUpResource(r admin.Named, in *newResource) error {
	err := c.setValues(r, property.Private, in.Private)
	if err == nil && len(in.Dependencies) > 0 {
		err = c.setDependencies(r, in.Dependencies)
	}
	if err == nil {
		err = c.setValues(r, property.Common, in.Common)
	}
	return about(err, "resource %q", r.Name)
}

func (c *call) setDependencies(r admin.Named, sets [][]string) error {
	expression := make(admin.Expression, len(sets))
	for i, set := range sets {
		if len(set) == 0 {
			return invalid("dependencies has an empty list")
		}
		for _, name := range set { // an expression cannot hold every name, but every ID
			provider, err := c.Find(schema.ClassResource, name)
			if err != nil {
				return about(err, "dependency on %.256q", name)
			}
			expression[i] = append(expression[i], provider.ID)
		}
	}
	return about(c.SetDependencies(r.Object, expression.String()), "dependencies")
}

// findNodes returns the nodes with the given names or IDs.
func (c *call) findNodes(names []string) ([]admin.Named, error) {
	var nodes []admin.Named
	for _, name := range names {
		node, err := c.find(schema.ClassNode, name)
		if err != nil {
			return nil, err
		}
		if slices.Contains(nodes, node) {
			return nil, invalid("node %s is listed twice", node.Name)
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// setPreferredOwners does nothing if names is nil.
func (c *call) setPreferredOwners(group admin.Named, names []string) error {
	nodes, err := c.findNodes(names)
	if err != nil || names == nil {
		return err
	}
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return c.SetPreferredOwners(group.Object, ids)
}

// setPossibleOwners adds before it removes, because a resource without owners may run anywhere.
func (c *call) setPossibleOwners(r admin.Named, names []string) error {
	if len(names) == 0 {
		return invalid("possibleOwners needs at least one node")
	}
	wanted, err := c.findNodes(names)
	if err != nil {
		return err
	}
	_, current, err := c.Links(r.Object)
	if err != nil {
		return err
	}
	for _, n := range wanted {
		if i := slices.Index(current, n.Name); i >= 0 {
			current = slices.Delete(current, i, i+1)
		} else if err = c.AddPossibleOwner(r.Object, n.Object); err != nil {
			return about(err, "add the possible owner %s", n.Name)
		}
	}
	for _, name := range current {
		n, failed := c.Find(schema.ClassNode, name)
		if failed == nil {
			failed = c.RemovePossibleOwner(r.Object, n.Object)
		}
		if failed != nil {
			return about(failed, "remove the possible owner %s", name)
		}
	}
	return nil
}

// rename does nothing if name is nil.
func (c *call) rename(o admin.Named, name *string) error {
	if name == nil || *name == o.Name {
		return nil
	}
	c.mention(*name)
	return about(c.Rename(o.Object, *name), "name %.256q", *name)
}

// edit runs change and then renames the object, all in one transaction. It returns the object with
// its new name.
func (c *call) edit(o admin.Named, name *string, change func() error) (admin.Named, error) {
	mentioned := len(c.names)
	err := c.Atomically(func() error {
		c.names = c.names[:mentioned] // a conflict repeats the function
		if err := change(); err != nil {
			return err
		}
		return c.rename(o, name)
	})
	if name != nil {
		o.Name = *name
	}
	return o, err
}

func updateGroup(c *call, group admin.Named) (any, error) {
	var in struct {
		Name            *string
		PreferredOwners []string
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	edited, err := c.edit(group, in.Name, func() error { return c.setPreferredOwners(group, in.PreferredOwners) })
	if err != nil {
		return nil, err
	}
	return showGroup(c, edited)
}

func updateResource(c *call, r admin.Named) (any, error) {
	var in struct {
		Name           *string
		Dependencies   [][]string
		PossibleOwners []string
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	edited, err := c.edit(r, in.Name, func() error {
		if in.Dependencies != nil {
			if err := c.setDependencies(r, in.Dependencies); err != nil {
				return err
			}
		}
		if in.PossibleOwners == nil {
			return nil
		}
		return c.setPossibleOwners(r, in.PossibleOwners)
	})
	if err != nil {
		return nil, err
	}
	return showResource(c, edited)
}

// showStored answers a change that is stored with the object as it is now. If that cannot be read, the
// answer has no body: an error would tell the client that nothing has changed.
func showStored(c *call, o admin.Named, show objectHandler) (any, error) {
	body, err := withTag(show)(c, o)
	if err != nil {
		c.s.log.Warn().Err(err).Str("method", c.route.name).Str("object", o.ID).Msg("failed to read an object after its change")
		return nil, nil
	}
	return body, nil
}

func showGroup(c *call, o admin.Named) (any, error) {
	return showStored(c, o, shows((*state.Reader).Group))
}

func showResource(c *call, o admin.Named) (any, error) {
	return showStored(c, o, shows((*state.Reader).Resource))
}

func deleteGroup(c *call, group admin.Named) (any, error) {
	force, err := c.flag("force")
	if err != nil {
		return nil, err
	}
	return nil, c.DeleteGroup(group.Object, force)
}

func deleteResource(c *call, r admin.Named) (any, error) { return nil, c.DeleteResource(r.Object) }
