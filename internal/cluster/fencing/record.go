// Package fencing switches lost nodes off, so that their disks can fail over. Every node runs a
// Service. The nodes agree on who acts through one Record for each target. DESIGN.md has the proof.
package fencing

import (
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// This file holds the rules, as pure functions. The caller applies each in one transaction.

// Record is the state of the fencing of one node.
type Record struct {
	Incarnation uint64 `json:"incarnation"` // of the node; the other fields are about it

	// Open lists the attempts that may still send an "off". While there are any, the node cannot
	// come Up.
	Open      []Attempt `json:"open,omitempty"`
	Requested bool      `json:"requested,omitempty"` // an administrator's request waits for a node to take it

	Device   string `json:"device,omitempty"`   // the device that has confirmed the power-off
	Failure  string `json:"failure,omitempty"`  // the latest failure
	Failures int    `json:"failures,omitempty"` // attempts that ended without a confirmation
	FailedOn uint32 `json:"failedOn,omitempty"` // the node that made the last of those
}

// Attempt is one node's pass through the devices of the target.
type Attempt struct {
	ID    uint64         `json:"id"`
	By    failover.Place `json:"by"`
	Limit time.Duration  `json:"limit"` // no agent runs later than this after the attempt was proposed
}

// nodeStates are the committed states of all nodes.
type nodeStates []registry.NodeState

func (s nodeStates) of(node uint32) (registry.NodeState, bool) {
	if i := slices.IndexFunc(s, func(n registry.NodeState) bool { return n.Node == node }); i >= 0 {
		return s[i], true
	}
	return registry.NodeState{}, false
}

func (s nodeStates) up(p failover.Place) bool {
	n, _ := s.of(p.Node)
	return n.Up && n.Incarnation == p.Incarnation
}

// follow drops what the record says about an earlier incarnation of the target.
func (r *Record) follow(target registry.NodeState) {
	if r.Incarnation != target.Incarnation {
		*r = Record{Incarnation: target.Incarnation, Open: r.Open}
	}
}

func (r *Record) index(id uint64) int {
	return slices.IndexFunc(r.Open, func(a Attempt) bool { return a.ID == id })
}

// running reports whether a node that is Up has an open attempt.
func (r *Record) running(nodes nodeStates) bool {
	return slices.ContainsFunc(r.Open, func(a Attempt) bool { return nodes.up(a.By) })
}

// request records an administrator's request. A running attempt serves it.
func (r *Record) request(target registry.NodeState, nodes nodeStates) {
	if !r.running(nodes) {
		*r = Record{Incarnation: target.Incarnation, Open: r.Open, Requested: true}
	}
}

// begin opens an attempt, and reports whether its node may now send "off". Without a request, that
// requires that the target is Down and that something needs it to be off.
func (r *Record) begin(a Attempt, target registry.NodeState, nodes nodeStates, needed bool) bool {
	r.follow(target)
	switch {
	case a.By.Node == target.Node, !nodes.up(a.By), r.running(nodes), r.Device != "":
		return false
	case !r.Requested && (target.Up || !needed):
		return false
	}
	r.Open, r.Requested = append(r.Open, a), false
	return true
}

// confirm records that a device has found the target off during an attempt. It reports whether
// that releases the resources of r.Incarnation.
func (r *Record) confirm(id uint64, target registry.NodeState, device string) bool {
	if r.index(id) < 0 || target.Up || target.Incarnation != r.Incarnation {
		return false
	}
	r.Device, r.Failure = device, ""
	return true
}

// fail records a failure of an attempt that goes on.
func (r *Record) fail(id uint64, failure string) {
	if r.index(id) >= 0 {
		r.Failure = failure
	}
}

// end closes an attempt. It reports false if the attempt was closed before.
func (r *Record) end(id uint64) bool {
	i := r.index(id)
	if i < 0 {
		return false
	}
	if r.Device == "" {
		r.Failures, r.FailedOn = r.Failures+1, r.Open[i].By.Node
	}
	r.Open = slices.Delete(r.Open, i, i+1)
	return true
}

// abandon closes an attempt whose Limit has passed.
func (r *Record) abandon(id uint64) {
	if r.Device == "" && len(r.Open) == 1 {
		r.fail(id, "the node that ran the fence agent has not reported a result")
	}
	r.end(id)
}

// The pause after a failed attempt doubles from minPause to maxPause, because devices lock an
// account after many wrong passwords.
const (
	minPause = 2 * time.Second
	maxPause = 2 * time.Minute
)

// pause returns how long a node waits after the last failure before it tries. The node that has
// failed waits longer, because another one may have a better path to the device.
func (r *Record) pause(node uint32) time.Duration {
	if r.Failures == 0 || r.Requested {
		return 0
	}
	pause := min(minPause<<min(r.Failures-1, 10), maxPause)
	if node == r.FailedOn {
		pause += minPause
	}
	return pause
}
