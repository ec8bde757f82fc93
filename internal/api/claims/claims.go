// Package claims is the rule for things that only one resource may have, such as an address, a
// name, a disk or a service. Of derives the claims of a resource from its type and properties, and
// Conflict compares two claims. Both work on text alone, and inspect no machine.
package claims

import (
	"iter"
	"slices"
	"strings"
)

// Reach says where two claims with one key mean the same thing.
type Reach uint8

// The values of Reach.
const (
	Network Reach = iota // on all nodes, as an address does
	Storage              // on the nodes that can take it over from each other, as a disk does
	Node                 // on one node, as a service does
)

// Tenure says when a claim counts.
type Tenure uint8

// The values of Tenure.
const (
	// Configured claims always count.
	Configured Tenure = iota
	// Implied claims come from a default or a dependency, which the client's next call may change.
	// They count only while the resource starts or runs.
	Implied
	// Leased claims count only while the resource runs. Its next start may get another address.
	Leased
	// Reported claims are the further addresses that a node reports. They count only against new
	// properties, because a node also reports some addresses that agents have added.
	Reported
	// Observed claims are the real names that systemd has given for aliases. They count against
	// new properties and probes. They refuse no start, because stored resources may work together.
	Observed
)

// Claim is a thing that a resource or a node has.
type Claim struct {
	Key  string `json:"key"`  // equal for all spellings of the thing
	Text string `json:"text"` // for messages: "the address 192.0.2.80"
	// Realm tells things with one key apart, as the zone does for a name. "" matches every realm.
	Realm  string `json:"realm,omitempty"`
	Reach  Reach  `json:"reach,omitempty"`
	Tenure Tenure `json:"tenure,omitempty"`

	Shared  bool `json:"shared,omitempty"`  // it tolerates other shared claims
	InGroup bool `json:"inGroup,omitempty"` // it tolerates the resources of its own group
	Fluid   bool `json:"fluid,omitempty"`   // a running resource gives it up without a restart
}

// Same reports whether two claims ask for the same.
func (c Claim) Same(other Claim) bool {
	c.Text = other.Text
	return c == other
}

// Holder is a resource or a node with its claims.
type Holder struct {
	ID, Name string
	IsNode   bool
	Group    string   // an ID; "" if it is unknown
	Clone    string   // the clone of an instance
	Owners   []string // IDs of the possible owners; empty means all nodes
	Claims   []Claim
}

// String returns the holder as messages name it.
func (h *Holder) String() string {
	switch {
	case h.IsNode:
		return "node " + h.Name
	case h.Clone != "":
		return `clone "` + h.Clone + `"`
	}
	return `resource "` + h.Name + `"`
}

// Stake is one claim of a holder.
type Stake struct {
	*Holder
	Claim
}

// Where says what is known of the nodes of two holders.
type Where uint8

// The values of Where.
const (
	Anywhere Where = iota // each may run on any of its possible owners
	Together              // they are on one node
	Apart                 // they are on different nodes
)

// Conflict reports whether two stakes exclude each other. It ignores their tenure.
func Conflict(a, b Stake, where Where) bool {
	switch {
	case a.Key != b.Key, a.ID == b.ID, a.Shared && b.Shared,
		a.Realm != "" && b.Realm != "" && a.Realm != b.Realm,
		a.Clone != "" && strings.EqualFold(a.Clone, b.Clone),
		a.InGroup && b.InGroup && a.Group != "" && strings.EqualFold(a.Group, b.Group):
		return false
	case a.Reach == Network, where == Together:
		return true
	}
	common, equal := commonOwners(a.Owners, b.Owners)
	if a.Reach == Node || b.Reach == Node { // they differ for a mount of the device below a replicated disk
		return where == Anywhere && (equal || common > 0)
	}
	return equal || common > 1 // otherwise each node may have its own disk of that name
}

// commonOwners returns how many listed nodes are possible owners of both, and whether both have the
// same possible owners.
func commonOwners(a, b []string) (common int, equal bool) {
	if len(a) == 0 || len(b) == 0 {
		return len(a) + len(b), len(a) == len(b)
	}
	for _, node := range a {
		if slices.Contains(b, node) {
			common++
		}
	}
	return common, common == len(a) && common == len(b)
}

// Table finds holders by the keys of their claims. The zero Table is empty.
type Table struct {
	byID  map[string]*Holder
	byKey map[string][]*Holder
}

// Get returns the holder with an ID, or nil.
func (t *Table) Get(id string) *Holder { return t.byID[id] }

// Put adds a holder, or replaces the one with its ID. The holder must not change afterwards.
func (t *Table) Put(h *Holder) {
	t.Remove(h.ID)
	if len(h.Claims) == 0 {
		return
	}
	if t.byID == nil {
		t.byID, t.byKey = map[string]*Holder{}, map[string][]*Holder{}
	}
	t.byID[h.ID] = h
	for _, c := range h.Claims {
		if list := t.byKey[c.Key]; len(list) == 0 || list[len(list)-1] != h {
			t.byKey[c.Key] = append(list, h)
		}
	}
}

// Remove removes the holder with an ID, if there is one.
func (t *Table) Remove(id string) {
	h := t.byID[id]
	if h == nil {
		return
	}
	delete(t.byID, id)
	for _, c := range h.Claims {
		t.byKey[c.Key] = slices.DeleteFunc(t.byKey[c.Key], func(other *Holder) bool { return other == h })
		if len(t.byKey[c.Key]) == 0 {
			delete(t.byKey, c.Key)
		}
	}
}

// Holders yields all holders in no particular order.
func (t *Table) Holders() iter.Seq[*Holder] {
	return func(yield func(*Holder) bool) {
		for _, h := range t.byID {
			if !yield(h) {
				return
			}
		}
	}
}

// Stakes yields the stakes with a key, in the order in which their holders were added.
func (t *Table) Stakes(key string) iter.Seq[Stake] {
	return func(yield func(Stake) bool) {
		for _, h := range t.byKey[key] {
			for _, c := range h.Claims {
				if c.Key == key && !yield(Stake{h, c}) {
					return
				}
			}
		}
	}
}
