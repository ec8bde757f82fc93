//go:build system || long

package databases

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// This file finds two primaries in the answers of the servers.

// nodeSet has the bit 1<<index for each node in it.
type nodeSet int

func single(index int) nodeSet { return 1 << index }

func component(bits int) nodeSet { return nodeSet(bits) }

func (s nodeSet) String() (names string) {
	for i := 0; single(i) <= s; i++ {
		if s&single(i) != 0 {
			names += fmt.Sprint("+NODE", i+1)
		}
	}
	return names[min(1, len(names)):]
}

// tenure is a time in which a node was certainly the primary, or some nodes were a primary
// component. It lasts from the end of their first answer to the beginning of the last question.
type tenure struct {
	nodes    nodeSet
	from, to time.Time
}

// shortestAbsence is less than it takes to pass the role to another node and back.
const shortestAbsence = time.Second

// overlaps checks answers of the form "this node is a primary". It returns an error for each two
// tenures that share a moment but no node. members converts the value of an answer.
func overlaps(answers []event, members func(value int) nodeSet) []error {
	return overlapsWithin(answers, members, shortestAbsence)
}

// overlapsWithin takes answers that are at most gap apart for one tenure.
func overlapsWithin(answers []event, members func(value int) nodeSet, gap time.Duration) (found []error) {
	var all []*tenure
	latest := map[int]*tenure{}
	for _, e := range answers {
		if t := latest[e.value]; t == nil || e.end.Sub(t.to) > gap {
			latest[e.value] = &tenure{nodes: members(e.value), from: e.end}
			all = append(all, latest[e.value])
		}
		latest[e.value].to = e.begin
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

// onePrimary checks answers from a period in which no node became the primary twice. No node may
// answer so to a question that was asked after its successor had answered.
func onePrimary(answers []event) error {
	return errors.Join(overlapsWithin(answers, single, time.Hour)...)
}

func TestOverlaps(t *testing.T) {
	answers := func(every time.Duration, values ...int) (list []event) {
		for i, n := range values {
			begin := time.Unix(0, 0).Add(time.Duration(i) * every)
			list = append(list, event{n, begin, begin.Add(time.Millisecond)})
		}
		return list
	}
	for name, c := range map[string]struct {
		found []error
		want  int
	}{
		"takeover":               {overlaps(answers(watchPause, 1, 1, 0, 0), single), 0},
		"old primary answers":    {overlaps(answers(watchPause, 1, 0, 1), single), 1},
		"role returns":           {overlaps(answers(shortestAbsence, 1, 0, 1), single), 0},
		"component shrinks":      {overlaps(answers(watchPause, 0b111, 0b011, 0b111, 0b011), component), 0},
		"two primary components": {overlaps(answers(watchPause, 0b100, 0b011, 0b100), component), 1},
	} {
		if len(c.found) != c.want {
			t.Errorf("%s: found %v, want %d", name, c.found, c.want)
		}
	}
	if onePrimary(answers(shortestAbsence, 1, 0, 1)) == nil {
		t.Error("an old primary has answered after its successor")
	}
}
