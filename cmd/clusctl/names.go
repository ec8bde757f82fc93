package main

import (
	"strconv"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

// names maps the IDs in an answer to object names.
type names struct {
	groups, resources, nodes map[string]string
	now                      map[string]wire.GroupEnumEntry // current groups by ID
}

// namesOf reads the names of all groups, resources and nodes.
func namesOf(c *client.Client) (n *names, err error) {
	n = &names{groups: map[string]string{}, now: map[string]wire.GroupEnumEntry{}}
	groups, err := c.GroupList()
	if err != nil {
		return nil, err
	}
	for i := range groups {
		n.groups[groups[i].ID], n.now[groups[i].ID] = groups[i].Name, groups[i]
	}
	if n.resources, err = resourceNames(c); err != nil {
		return nil, err
	}
	n.nodes, err = nodeNames(c)
	return n, err
}

// resourceNames returns the names of the resources by ID.
func resourceNames(c *client.Client) (map[string]string, error) {
	list, err := c.ResourceList()
	byID := map[string]string{}
	for i := range list {
		byID[list[i].ID] = list[i].Name
	}
	return byID, err
}

// nodeNames returns the names of the nodes by ID.
func nodeNames(c *client.Client) (map[string]string, error) {
	byID := map[string]string{}
	return byID, c.Each(client.Nodes, func(o *client.Object) error {
		id, err := o.ID()
		if err == nil {
			byID[id] = o.Name
		}
		return err
	})
}

// node returns the name of a node, or "no node" for 0.
func (n *names) node(id uint32) string {
	if id == 0 {
		return "no node"
	}
	s := strconv.FormatUint(uint64(id), 10)
	if name, ok := n.nodes[s]; ok {
		return name
	}
	return "node " + s
}

func nameOr(m map[string]string, id string) string {
	if s, ok := m[id]; ok {
		return s
	}
	return id
}

func idOf(c *client.Client, class *client.Class, name string) (id string, err error) {
	err = c.With(class, name, func(o *client.Object) error {
		id, err = o.ID()
		return err
	})
	return id, err
}

// subject is a group, or a resource with its group.
type subject struct {
	group, groupID string
	resourceID     string // "" for a group
}

// findSubject looks for a group of that name, and then for a resource. With onlyResource it skips
// the groups.
func findSubject(c *client.Client, name string, onlyResource bool) (s subject, err error) {
	var noGroup error
	if !onlyResource {
		s.group = name
		if s.groupID, noGroup = idOf(c, client.Groups, name); !client.Groups.Missing(noGroup) {
			return s, noGroup
		}
	}
	err = c.With(client.Resources, name, func(o *client.Object) error {
		now, e := o.ResourceState()
		if e == nil {
			s.group = now.GroupName
			s.resourceID, e = o.ID()
		}
		return e
	})
	if noGroup != nil && client.Resources.Missing(err) {
		return s, exit.Errorf(exit.NotFound, "there is no group or resource %q: list them with clusctl group list and clusctl resource list", name)
	}
	if err == nil {
		s.groupID, err = idOf(c, client.Groups, s.group)
	}
	return s, err
}
