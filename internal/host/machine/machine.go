// Package machine tells the machine that a node has run on from a machine with a copy of its disk.
package machine

import (
	"slices"
	"strings"
)

// Traits describe where a node runs. An empty trait is unknown, and never counts as changed.
type Traits struct {
	PermanentMACs []string `json:",omitempty"` // set by the maker or the hypervisor
	MACs          []string `json:",omitempty"` // in use; those of virtual adapters may be random
	UUID          string   `json:",omitempty"` // of the firmware
	ID            string   `json:",omitempty"` // /etc/machine-id
	Address       string   `json:",omitempty"` // host:port of the node
	Files         string   `json:",omitempty"` // FileID of the database directory
}

// Differs returns the evidence that t is another machine than was, or "" if it is the same one.
//
// Each trait also changes on one machine: administrators change addresses, move files and replace
// duplicate machine IDs, containers get random MAC addresses, and some clouds give a guest a new
// UUID at each start. So it takes two changes at once, or the loss of all permanent MAC addresses.
func (t Traits) Differs(was Traits) string {
	var changes []string
	otherAdapters := disjoint(t.PermanentMACs, was.PermanentMACs)
	if otherAdapters || disjoint(t.MACs, was.MACs) {
		changes = append(changes, "all MAC addresses have changed")
	}
	for _, trait := range []struct{ now, was, change string }{
		{t.UUID, was.UUID, "the firmware's UUID has changed"},
		{t.ID, was.ID, "the machine ID has changed"},
		{t.Address, was.Address, "the address was " + was.Address},
		{t.Files, was.Files, "the files were copied or moved"},
	} {
		if trait.now != "" && trait.was != "" && trait.now != trait.was {
			changes = append(changes, trait.change)
		}
	}
	if !otherAdapters && len(changes) < 2 {
		return ""
	}
	return strings.Join(changes, ", ")
}

// disjoint reports whether two known lists have nothing in common.
func disjoint(a, b []string) bool {
	return len(a) > 0 && len(b) > 0 && !slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
