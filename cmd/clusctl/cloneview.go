package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/clones"
	"clusd/internal/api/restypes"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// cloneResult is a clone in JSON and YAML, with its properties as text.
type cloneResult struct {
	clones.Clone
	Properties map[string]string `json:"properties"`
}

func storedProperties(c *clones.Clone) (list []client.Property) {
	for _, p := range c.Stored {
		list = append(list, client.Property{Name: p.Name, Private: p.Private, Syntax: p.Syntax, Data: p.Data})
	}
	return list
}

func newCloneResult(c *clones.Clone) cloneResult {
	result := cloneResult{*c, map[string]string{}}
	result.Stored = nil
	for _, p := range storedProperties(c) {
		result.Properties[p.Name] = p.Text()
	}
	for _, p := range c.Concealed {
		result.Properties[cmp.Or(p.Name, "*")] = "(" + string(p.Reason) + ")"
	}
	return result
}

func listOr(list []string, separator, none string) string {
	return cmp.Or(strings.Join(list, separator), none)
}

func listClones(c *client.Client, _ []string) (view, error) {
	list, err := ops.Clones(c)
	t := &table{empty: "There are no clones.", columns: []column{
		{"NAME", "name", false}, {"TYPE", "type", false}, {"STATE", "state", false}, {"RUNNING", "running", false}, {"PRIMARY", "promoted", false},
	}}
	rows := []cloneResult{}
	for i := range list {
		clone := &list[i]
		t.add(clone.Name, clone.Type, clone.State, fmt.Sprintf("%d of %d", onlineInstances(clone), len(clone.Instances)), strings.Join(clone.Promoted, ","))
		rows = append(rows, newCloneResult(clone))
	}
	addCopiesColumn(t, list)
	return typedTable{t, rows}, err
}

func onlineInstances(c *clones.Clone) (n int) {
	for i := range c.Instances {
		if c.Instances[i].State == clones.Online {
			n++
		}
	}
	return n
}

func cloneSummary(c *clones.Clone) string {
	text := fmt.Sprintf("clone %q is %s, with %d of %d instances online", c.Name, c.State, onlineInstances(c), len(c.Instances))
	if c.Promotable {
		text += "; primary: " + listOr(c.Promoted, ", ", "none")
	}
	return text
}

// cloneTrouble returns a line for each member that has failed, does not start or is broken, each
// after a line break.
func cloneTrouble(c *clones.Clone) (text string) {
	for _, line := range c.Troubles() {
		text += "\n" + printable.String(line)
	}
	return text
}

func showClone(c *client.Client, args []string) (view, error) {
	clone, err := ops.Clone(c, args[0])
	if err != nil {
		return nil, err
	}
	return &document{newCloneResult(clone), clone.Name, func(s *screen, wide bool) {
		s.sentence("Clone %q of type %s is %s.", clone.Name, clone.Type, clone.State)
		writeInstances(s, clone, wide)
	}}, nil
}

// writeInstances writes all that follows the first sentence about a clone.
func writeInstances(s *screen, clone *clones.Clone, wide bool) {
	if clone.Promotable && len(clone.Promoted) == 0 && onlineInstances(clone) > 0 {
		s.sentence("It has no primary.")
	}
	fmt.Fprintln(s)
	instanceTable(clone).text(s, wide)
	if trouble := cloneTrouble(clone) + databaseNotes(clone) + copyNotes(clone); trouble != "" {
		fmt.Fprintln(s, trouble)
	}
	if note := lineageNote(clone); note != "" && !restypes.Find(clone.Type).KeepsRecord { // its table says who can take over
		fmt.Fprintf(s, "\n%s\n", printable.String(note))
	}
	if stored := newCloneResult(clone).Properties; wide && len(stored) > 0 {
		fmt.Fprintf(s, "\nProperties: %s\n", printable.String(assignments(stored)))
	}
}

func instanceTable(c *clones.Clone) *table {
	disk := restypes.Find(c.Type).ReplicatesDisk
	plain := !c.Promotable || disk // it has no use for roles and scores
	database := restypes.Find(c.Type).ReplicatesDatabase
	t := &table{columns: []column{
		{"NODE", "node", false},
		{"INSTANCE", "resource", false},
		{"STATE", "state", false},
		{"ROLE", "role", plain},
		{"SCORE", "score", plain || database},
		{"ATTRIBUTES", "attributes", true},
	}}
	for i := range c.Instances {
		instance, role, score := &c.Instances[i], "", ""
		if instance.Promoted {
			role = "primary"
		} else if c.Promotable && instance.State == clones.Online {
			role = "replica"
		}
		if instance.Score != nil {
			score = strings.Replace(strconv.Itoa(int(*instance.Score)), "1000000", "INFINITY", 1)
		}
		t.add(instance.Node, instance.Resource, instance.State, role, score, assignments(instance.Attributes))
	}
	if database {
		addDatabaseColumns(t, c)
	}
	if disk {
		addCopyColumns(t, c)
	}
	return t
}

// assignments returns NAME=VALUE for each entry, sorted.
func assignments(values map[string]string) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		list = append(list, name+"="+values[name])
	}
	return strings.Join(list, " ")
}

// whyClone explains a clone, for a name that no group or resource has. It returns notFound if no
// clone has the name either.
func whyClone(c *client.Client, name string, notFound error) (view, error) {
	if _, err := ops.Clone(c, name); err != nil {
		return nil, notFound
	}
	return showClone(c, []string{name})
}
