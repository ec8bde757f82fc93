//go:build system || long

package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// replica is a primitive on a node.
type replica struct{ resource, node string }

func (r replica) String() string { return r.resource + " on " + r.node }

// placement holds what runs. The value is true for a primary.
type placement map[replica]bool

func (p placement) replicas() []replica {
	return slices.SortedFunc(maps.Keys(p), func(a, b replica) int { return cmp.Compare(a.String(), b.String()) })
}

func (p placement) String() string {
	var words []string
	for _, r := range p.replicas() {
		words = append(words, r.String()+map[bool]string{true: " (primary)"}[p[r]])
	}
	return strings.Join(words, ", ")
}

// only returns the replicas that pass a test.
func (p placement) only(keep func(replica) bool) placement {
	kept := maps.Clone(p)
	maps.DeleteFunc(kept, func(r replica, _ bool) bool { return !keep(r) })
	return kept
}

// census counts the running copies and the primaries of a primitive.
func (p placement) census(resource string) (count struct{ running, primaries int }) {
	for r, primary := range p {
		if r.resource == resource {
			count.running++
			if primary {
				count.primaries++
			}
		}
	}
	return count
}

// The operations, in the order in which one replica can undergo them.
const (
	demote  = "demote"
	stop    = "stop"
	start   = "start"
	promote = "promote"
)

var operations = []string{demote, stop, start, promote}

// action is an operation, or a notification of one, on a replica.
type action struct {
	replica
	operation string
	notice    string // "pre" or "post" for a notification
}

func (a action) String() string {
	return strings.TrimPrefix(fmt.Sprintf("%s-%s of %s", a.notice, a.operation, a.replica), "-")
}

// lists holds the nodes of a change that an agent is told, by the names in listNames.
type lists map[string]string

var listNames = []string{"active", "promoted", demote, stop, start, promote}

// transition is what a cluster does after an event.
type transition struct {
	actions []action         // those of one replica are in order
	lists   map[action]lists // for the actions of clones with notifications
	// before reports whether the first action has ended when the second begins.
	before func(first, second action) bool
}

func (t *transition) has(a action) bool { return slices.Contains(t.actions, a) }

// operations returns the actions that are no notifications.
func (t *transition) operations() []action {
	return slices.DeleteFunc(slices.Clone(t.actions), func(a action) bool { return a.notice != "" })
}

// after returns the placement that the transition leads to.
func (t *transition) after(p placement) placement {
	p = maps.Clone(p)
	for _, a := range t.operations() {
		if p[a.replica] = a.operation == promote; a.operation == stop {
			delete(p, a.replica)
		}
	}
	return p
}

type eventKind string

const (
	coldStart  eventKind = "start"
	nodeLoss   eventKind = "loss"
	failure    eventKind = "failure"
	drain      eventKind = "drain"
	shutdown   eventKind = "shutdown"
	switchover eventKind = "switchover"
)

// event happens to a node, or to a replica if it is a failure.
type event struct {
	kind eventKind
	replica
}

func (e event) String() string { return fmt.Sprint(e.kind, " ", e.resource, " ", e.node) }

func (e event) is(k eventKind, node string) bool { return e.kind == k && e.node == node }
