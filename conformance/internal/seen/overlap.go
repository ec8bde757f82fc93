package seen

import (
	"errors"
	"fmt"
	"time"
)

// This file finds two primaries in the answers of the servers.

// NodeSet has the bit 1<<index for each node in it.
type NodeSet int

// Single returns the set of the node with an index.
func Single(index int) NodeSet { return 1 << index }

// Component returns the set with the given bits.
func Component(bits int) NodeSet { return NodeSet(bits) }

func (s NodeSet) String() (names string) {
	for i := 0; Single(i) <= s; i++ {
		if s&Single(i) != 0 {
			names += fmt.Sprint("+NODE", i+1)
		}
	}
	return names[min(1, len(names)):]
}

// tenure is a time in which a node was certainly the primary, or some nodes were a primary
// component. It lasts from the end of their first answer to the beginning of the last question.
type tenure struct {
	nodes    NodeSet
	from, to time.Time
}

// shortestAbsence is less than it takes to pass the role to another node and back.
const shortestAbsence = time.Second

// Overlaps checks answers of the form "this node is a primary". It returns an error for each two
// tenures that share a moment but no node. members converts the value of an answer.
func Overlaps(answers []Event, members func(value int) NodeSet) []error {
	return OverlapsWithin(answers, members, shortestAbsence)
}

// OverlapsWithin takes answers that are at most gap apart for one tenure.
func OverlapsWithin(answers []Event, members func(value int) NodeSet, gap time.Duration) (found []error) {
	var all []*tenure
	latest := map[int]*tenure{}
	for _, e := range answers {
		if t := latest[e.Value]; t == nil || e.End.Sub(t.to) > gap {
			latest[e.Value] = &tenure{nodes: members(e.Value), from: e.End}
			all = append(all, latest[e.Value])
		}
		latest[e.Value].to = e.Begin
	}
	for i, a := range all {
		for _, b := range all[:i] {
			if a.nodes&b.nodes == 0 && a.to.After(b.from) && b.to.After(a.from) {
				found = append(found, twoPrimaries(*a, *b))
			}
		}
	}
	return found
}

func twoPrimaries(a, b tenure) error {
	const clock = "15:04:05.000"
	return fmt.Errorf("two primaries: %s from %s to %s, and %s from %s to %s",
		a.nodes, a.from.Format(clock), a.to.Format(clock), b.nodes, b.from.Format(clock), b.to.Format(clock))
}

// OnePrimary checks answers from a period in which no node became the primary twice. No node may
// answer so to a question that was asked after its successor had answered.
func OnePrimary(answers []Event) error {
	return errors.Join(OverlapsWithin(answers, Single, time.Hour)...)
}
