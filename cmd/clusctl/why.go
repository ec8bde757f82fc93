package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/printable"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

// names maps the IDs in an answer to object names.
type names struct {
	groups, resources, nodes map[string]string
	now                      map[string]wire.GroupEnumEntry // current groups by ID
}

func namesOf(c *client.Client) (*names, error) {
	n := &names{map[string]string{}, map[string]string{}, map[string]string{}, map[string]wire.GroupEnumEntry{}}
	groups, err := c.GroupList()
	if err != nil {
		return nil, err
	}
	for i := range groups {
		n.groups[groups[i].ID], n.now[groups[i].ID] = groups[i].Name, groups[i]
	}
	resources, err := c.ResourceList()
	if err != nil {
		return nil, err
	}
	for i := range resources {
		n.resources[resources[i].ID] = resources[i].Name
	}
	nodes, err := listNodes(c)
	if err != nil {
		return nil, err
	}
	for _, row := range nodes.rows {
		n.nodes[row[2]] = row[0]
	}
	return n, nil
}

func (n *names) node(id uint32) string {
	if id == 0 {
		return "no node"
	}
	s := strconv.FormatUint(uint64(id), 10)
	return nameOr(n.nodes, s)
}

func nameOr(m map[string]string, id string) string {
	if s, ok := m[id]; ok {
		return s
	}
	return id
}

func (a *app) whyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:               "why GROUP",
		Short:             "Explain a group's placement and state",
		Args:              takes("GROUP"),
		ValidArgsFunction: a.complete(client.Groups),
	}
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		n, err := namesOf(c)
		if err != nil {
			return nil, err
		}
		id, err := idOf(c, client.Groups, args[0])
		if err != nil {
			return nil, err
		}
		answer, err := c.Ask(&client.Question{Kind: "why", Group: id})
		if err != nil {
			return nil, err
		}
		return &document{answer, args[0], func(s *screen, _ bool) {
			fmt.Fprintf(s, "Group %q is %s on %s.\n", printable.String(nameOr(n.groups, id)), client.Groups.StateName(answer.State), n.node(answer.Owner))
			for _, r := range slices.Sorted(maps.Keys(answer.Failed)) {
				fmt.Fprintf(s, "Resource %q failed: %s.\n", printable.String(nameOr(n.resources, r)), printable.String(answer.Failed[r].String()))
			}
			if answer.Waits != "" {
				fmt.Fprintf(s, "It does not start yet: %s.\n", printable.String(answer.Waits))
			}
			if r := answer.Unsuspendable[id]; r != "" {
				fmt.Fprintf(s, "It is killed if its node loses the lease, because resource %q cannot be suspended.\n", printable.String(r))
			}
			t := &table{columns: []column{{"WHAT", "", false}, {"WHY", "", false}}}
			for _, d := range answer.Why {
				t.add(d.What, d.Reason.String())
			}
			for _, r := range slices.Sorted(maps.Keys(answer.Resources)) {
				d := answer.Resources[r]
				t.add(nameOr(n.resources, r)+": "+d.What, d.Reason.String())
			}
			t.text(s, true)
		}}, nil
	})
}

func idOf(c *client.Client, class *client.Class, name string) (id string, err error) {
	err = c.With(class, name, func(o *client.Object) error {
		id, err = o.ID()
		return err
	})
	return id, err
}

func (a *app) historyCommand() *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:               "history [GROUP]",
		Short:             "List the cluster's decisions and their reasons, newest first",
		Long:              "List the cluster's decisions and their reasons, newest first. Times are in this machine's time zone, and include the offset in JSON and YAML. clusctl log uses UTC.",
		Args:              upTo("GROUP"),
		ValidArgsFunction: a.complete(client.Groups),
	}
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of entries")
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		n, err := namesOf(c)
		if err != nil {
			return nil, err
		}
		q := &client.Question{Kind: "history", Limit: limit}
		if len(args) > 0 {
			if q.Group, err = idOf(c, client.Groups, args[0]); err != nil {
				return nil, err
			}
		}
		answer, err := c.Ask(q)
		if err != nil {
			return nil, err
		}
		t := &table{columns: []column{{"TIME", "time", false}, {"WHAT", "what", false}, {"WHY", "why", false}}, empty: "Nothing was decided yet."}
		layout := "2006-01-02 15:04:05.000"
		if a.format == "json" || a.format == "yaml" {
			layout = "2006-01-02T15:04:05.000Z07:00"
		}
		for i := range answer.History {
			h := &answer.History[i]
			t.add(h.Time.Local().Format(layout), n.what(&h.Action), h.Action.Reason.String())
		}
		return t, nil
	})
}

// what describes an action.
func (n *names) what(x *client.Action) string {
	s := x.Kind
	if x.Resource != "" {
		s += " " + nameOr(n.resources, x.Resource)
	} else if x.Group != "" {
		s += " " + nameOr(n.groups, x.Group)
	}
	if x.Move != nil {
		s += fmt.Sprintf(" from %s to %s", n.node(x.Move.From), n.node(x.Move.To))
	}
	if x.Text != "" {
		s += ": " + x.Text
	}
	return s
}
