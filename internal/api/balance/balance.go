// Package balance defines the plan that evens out the running groups over the nodes.
package balance

import "clusd/internal/api/migration"

// Plan lists the moves of a rebalance, in the order in which they must be made.
type Plan struct {
	Moves []Move `json:"moves"`
	Nodes []Node `json:"nodes"` // those that are up and not paused
	// Held counts, by reason, the running groups that may not move to any node.
	Held map[string]int `json:"held"`
}

// Move is one move of a plan. It refers to groups and nodes by name.
type Move struct {
	Group string   `json:"group"`
	From  string   `json:"from"`
	To    string   `json:"to"`
	With  []string `json:"with,omitempty"` // the groups that the cluster takes along

	// As in forecast.Group, for the running guests of all these groups.
	Migration migration.Kind `json:"migration,omitempty"`
	Guests    string         `json:"guests,omitempty"`
}

// Groups returns all groups that the move interrupts.
func (m *Move) Groups() []string { return append([]string{m.Group}, m.With...) }

// Node has the number of running groups on a node, before and after the moves.
type Node struct {
	Name   string `json:"name"`
	Before int    `json:"before"`
	After  int    `json:"after"`
}
