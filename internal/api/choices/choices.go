// Package choices has the lists from which a user chooses a unit, a guest or a blank disk. Each node
// lists what it has, and this package merges the lists. They are advice: the creation of a resource
// makes its own checks.
package choices

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

// Limits of one node's list.
const (
	MaxEntries   = 1000
	maxNameBytes = 255
)

// Entry is something that one node has.
type Entry struct {
	Name string `json:"name"`
	Size uint64 `json:"size,omitempty"` // of a disk, in bytes
}

// Answer is the output of control.ListChoices.
type Answer struct {
	Entries []Entry `json:"entries,omitempty"`
	Fault   string  `json:"fault,omitempty"` // a clause that says why the list is missing or incomplete
}

// Encode returns the Answer of a node that has found some entries, or only a part because of err.
func Encode(entries []Entry, err error) []byte {
	a := Answer{Entries: slices.SortedFunc(slices.Values(entries), compare)}
	a.Entries = slices.DeleteFunc(slices.Compact(a.Entries), func(e Entry) bool { return len(e.Name) > maxNameBytes })
	if len(a.Entries) > MaxEntries {
		a.Entries = a.Entries[:MaxEntries]
		a.Fault = "its list is too long, and ends at " + a.Entries[MaxEntries-1].Name
	}
	if err != nil {
		a.Fault = err.Error()
	}
	out, _ := json.Marshal(a) //nolint:errchkjson // all fields can be encoded
	return out
}

func compare(a, b Entry) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Size, b.Size))
}

// Report is the answer of a named node.
type Report struct {
	Node string
	Answer
}

// Choice is an entry with the nodes that have it.
type Choice struct {
	Entry
	Nodes   []string `json:"nodes"`
	Lacking []string `json:"lacking"` // the nodes whose complete list does not have it
}

// Missing is a node whose list is missing or incomplete.
type Missing struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// List has the choices of all nodes, sorted by name.
type List struct {
	Choices []Choice  `json:"choices"`
	Missing []Missing `json:"missing"`
}

// Merge combines the reports. Disks with one name and different sizes are different choices.
func Merge(reports []Report) List {
	list := List{Choices: []Choice{}, Missing: []Missing{}}
	holders := map[Entry][]string{}
	var complete []string
	for _, r := range reports {
		for _, e := range r.Entries {
			holders[e] = append(holders[e], r.Node)
		}
		if r.Fault == "" {
			complete = append(complete, r.Node)
		} else {
			list.Missing = append(list.Missing, Missing{Node: r.Node, Reason: r.Fault})
		}
	}
	for _, e := range slices.SortedFunc(maps.Keys(holders), compare) {
		c := Choice{Entry: e, Nodes: holders[e], Lacking: []string{}}
		for _, node := range complete {
			if !slices.Contains(c.Nodes, node) {
				c.Lacking = append(c.Lacking, node)
			}
		}
		list.Choices = append(list.Choices, c)
	}
	return list
}
