package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/ops"
	"clusd/opnums/client"
)

// noun is a class of objects with its commands.
type noun struct {
	class *client.Class
	plain string // plural, for help texts
	list  func(c *client.Client) (*table, error)
	verbs []verb
}

// verb is a command that acts on a named object.
type verb struct {
	use, short string
	alias      string
	args       []string                                                 // after the object's name
	do         ops.Action                                               // for each object
	other      *other                                                   // optional flag that selects another action
	always     bool                                                     // waits even without --wait
	removes    bool                                                     // the name no longer exists afterwards
	ask        string                                                   // confirmation prompt, for verbs that interrupt service
	classes    []*client.Class                                          // classes of args, for completion and --dry-run
	forecast   func(c *client.Client, o *client.Object) (view, error)   // extra output of --dry-run
	until      func(state string) bool                                  // reports the states that end --wait
	then       ops.Action                                               // final check after --wait
	state      func(c *client.Client, o *client.Object) (string, error) // state that --wait polls; nil for the object's own
}

// other is a flag that replaces verb.do with another action.
type other struct {
	flag, help string
	do         ops.Action
}

func nouns() []noun {
	return []noun{
		{client.Groups, "groups", listGroups, groupVerbs()},
		{client.Resources, "resources", listResources, resourceVerbs()},
		{client.Nodes, "nodes", listNodes, nodeVerbs()},
		{client.Networks, "cluster networks", listNetworks, []verb{renameVerb()}},
		{client.Interfaces, "network interfaces", listInterfaces, nil},
		{client.Types, "resource types", listTypes, []verb{deleteVerb("Delete a resource type that has no resources")}},
	}
}

func (a *app) nounCommand(n noun) *cobra.Command {
	cmd := &cobra.Command{
		Use:     n.class.Noun,
		Aliases: []string{n.class.Noun + "s"},
		Short:   "List, show and change " + n.plain,
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List the " + n.plain, Args: noArgs}
	show := &cobra.Command{
		Use: "show NAME", Short: "Show all properties of one of the " + n.plain, Args: takes("NAME"), ValidArgsFunction: a.complete(n.class),
	}
	cmd.AddCommand(
		a.shows(list, func(c *client.Client, _ []string) (view, error) { return n.list(c) }),
		a.shows(show, func(c *client.Client, args []string) (view, error) {
			var t *table
			err := c.With(n.class, args[0], func(o *client.Object) (err error) {
				t, err = properties(o)
				return err
			})
			return t, err
		}),
		a.setCommand(n.class, "Set properties of one of the "+n.plain+", all or none"),
	)
	for _, v := range n.verbs {
		cmd.AddCommand(a.verbCommand(n, v))
	}
	cmd.AddCommand(a.ownCommands(n.class)...)
	return cmd
}

// ownCommands returns the commands that are specific to one class.
func (a *app) ownCommands(class *client.Class) []*cobra.Command {
	switch class {
	case client.Groups:
		return []*cobra.Command{a.createGroupCommand(), a.ownersCommand(class)}
	case client.Resources:
		return []*cobra.Command{a.createResourceCommand(), a.ownersCommand(class)}
	case client.Types:
		return []*cobra.Command{a.createTypeCommand(), a.ownersCommand(class)}
	}
	return nil
}

func listGroups(c *client.Client) (*table, error) {
	t := &table{columns: []column{{"NAME", "name", false}, {"STATE", "state", false}, {"OWNER", "owner", false}, {"ID", "id", true}}}
	list, err := c.GroupList()
	for i := range list {
		g := &list[i]
		t.add(g.Name, client.Groups.StateName(g.State), g.Owner, g.ID)
	}
	return t, err
}

func listResources(c *client.Client) (*table, error) {
	t := &table{columns: []column{
		{"NAME", "name", false}, {"STATE", "state", false}, {"GROUP", "group", false}, {"NODE", "node", false}, {"TYPE", "type", false}, {"ID", "id", true},
	}}
	list, err := c.Resources()
	for i := range list {
		r := &list[i]
		t.add(r.Name, client.Resources.StateName(r.State), r.Group, r.Node, r.Type, r.ID)
	}
	return t, err
}

func listNodes(c *client.Client) (*table, error) { return listStates(c, client.Nodes, nil) }

// listStates lists the objects of a class with their states, some properties and their IDs.
func listStates(c *client.Client, class *client.Class, props []column) (t *table, err error) {
	t = &table{columns: slices.Concat([]column{{"NAME", "name", false}, {"STATE", "state", false}}, props, []column{{"ID", "id", class != client.Nodes}})}
	var names []string
	for _, p := range props {
		names = append(names, p.key)
	}
	t.rows, err = ops.Rows(c, class, names...)
	return t, err
}

// The roles of networks ([MS-CMRP] 3.1.1.7).
var networkRoles = map[string]string{"0": "none", "1": "cluster", "2": "clients", "3": "cluster and clients"}

func listNetworks(c *client.Client) (*table, error) {
	t, err := listStates(c, client.Networks, []column{
		{"USE", "role", false}, {"ADDRESS", "address", false}, {"MASK", "addressMask", false}, {"METRIC", "metric", true},
	})
	if err != nil {
		return nil, err
	}
	const use = 2
	for _, row := range t.rows {
		if word, ok := networkRoles[row[use]]; ok {
			row[use] = word
		}
	}
	return t, nil
}

func listInterfaces(c *client.Client) (*table, error) {
	return listStates(c, client.Interfaces, []column{
		{"NODE", "node", false}, {"NETWORK", "network", false}, {"ADDRESS", "address", false}, {"ADAPTER", "adapter", true},
	})
}

func listTypes(c *client.Client) (*table, error) {
	t := &table{columns: []column{{"NAME", "name", false}, {"NODES", "nodes", false}, {"DISPLAYNAME", "displayName", true}, {"HANDLER", "handler", true}}}
	nodes, err := c.Names(client.Nodes)
	if err != nil {
		return nil, err
	}
	return t, c.Each(client.Types, func(o *client.Object) error {
		have, err := o.Properties()
		if err != nil {
			return err
		}
		owners, err := c.TypeOwners(o.Name)
		if err != nil {
			return err
		}
		on := strings.Join(owners, ",")
		switch len(owners) {
		case 0:
			on = "none"
		case len(nodes):
			on = "all"
		}
		t.add(o.Name, on, ops.ValueOf(have, "Name"), ops.ValueOf(have, "DllName"))
		return nil
	})
}

// properties returns the properties of an object as a table.
func properties(o *client.Object) (*table, error) {
	t := &table{columns: []column{{"PROPERTY", "property", false}, {"VALUE", "value", false}, {"TYPE", "type", true}, {"NOTE", "note", true}}}
	list, err := o.Properties()
	for i := range list {
		p := &list[i]
		var notes []string
		if p.Private {
			notes = append(notes, "private")
		}
		if p.ReadOnly {
			notes = append(notes, "read-only")
		}
		t.add(p.Name, p.Text(), p.Kind(), strings.Join(notes, ", "))
	}
	return t, err
}
