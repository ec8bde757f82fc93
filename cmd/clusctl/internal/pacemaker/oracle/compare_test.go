//go:build system || long

package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// difference is a way in which clusd departs from Pacemaker.
type difference struct {
	resource, text string
	grave          bool // something else runs, or in another order; otherwise the node or the restarts differ
}

// comparison holds both answers to one event.
type comparison struct {
	*cib
	event
	manifest         *manifest
	from             placement
	pacemaker, clusd *transition
	differences      []difference
}

func (c *comparison) differ(resource string, grave bool, format string, args ...any) {
	c.differences = append(c.differences, difference{resource, fmt.Sprintf(format, args...), grave})
}

// result returns where a transition ends. Nothing is left on a node that is lost, and the replicas
// that clusd keeps running on a drained node do not count.
func (c *comparison) result(t *transition) placement {
	p := t.after(c.from)
	return p.only(func(r replica) bool { return !c.is(nodeLoss, r.node) && (!c.keptByDrain(r) || p[r]) })
}

func (c *comparison) keptByDrain(r replica) bool {
	return c.is(drain, r.node) && c.itemOf(r.resource).kind != plain
}

func (c *comparison) compare(t *testing.T) {
	t.Helper()
	theirs, ours := c.result(c.pacemaker), c.result(c.clusd)
	c.compareCounts(theirs, ours)
	c.compareOrder()
	if maps.Equal(theirs, ours) {
		c.compareOperations()
		c.compareNotices()
		return
	}
	if stays := ours.only(func(r replica) bool { return c.is(drain, r.node) }); len(stays) > 0 {
		c.compareLeftovers(theirs, stays)
		return
	}
	// Another placement is right if Pacemaker would leave it as it is.
	lasting := c.event
	if lasting.kind == failure {
		lasting = event{}
	}
	next := c.schedule(t, ours, lasting)
	if len(next.operations()) == 0 {
		return
	}
	// What it stops although nothing wants to move violates a mandatory constraint.
	sticky := *c.cib
	sticky.stickiness = "INFINITY"
	forced := sticky.schedule(t, ours, lasting)
	for _, a := range next.operations() {
		grave := a.operation == stop && forced.has(a) || next.after(ours).census(a.resource) != ours.census(a.resource)
		c.differ(a.resource, grave, "Pacemaker would go on with the %s", a)
	}
}

// compareCounts checks that clusd runs as much as Pacemaker. Another placement may allow more.
func (c *comparison) compareCounts(theirs, ours placement) {
	for _, x := range c.items {
		for _, r := range x.members {
			if want, got := theirs.census(r), ours.census(r); got.running < want.running || got.primaries < want.primaries {
				c.differ(r, true, "%s ends with %+v instead of %+v", r, got, want)
			}
		}
	}
}

// compareLeftovers checks a drain that has failed. clusd leaves running what Pacemaker stops for
// lack of another node.
func (c *comparison) compareLeftovers(theirs, stays placement) {
	for r, primary := range stays {
		if count := theirs.census(r.resource); count.primaries > 0 || !primary && count.running > 0 {
			c.differ(r.resource, true, "%s stays, although another node can run it", r)
		}
	}
}

// compareOperations checks that clusd interrupts what Pacemaker interrupts, and nothing else.
func (c *comparison) compareOperations() {
	for _, a := range c.pacemaker.operations() {
		if !c.clusd.has(a) && (a.operation != stop || !c.keptByDrain(a.replica)) {
			c.differ(a.resource, false, "the %s is missing", a)
		}
	}
	ours := c.clusd.operations()
	for i, a := range ours {
		if !c.pacemaker.has(a) || slices.Contains(ours[:i], a) {
			c.differ(a.resource, false, "the %s is needless", a)
		}
	}
}

// compareOrder checks each pair of actions that both carry out, and that Pacemaker orders.
func (c *comparison) compareOrder() {
	for _, first := range c.pacemaker.actions {
		for _, second := range c.pacemaker.actions {
			if c.clusd.has(first) && c.clusd.has(second) && c.bound(first, second) && c.pacemaker.before(first, second) && !c.clusd.before(first, second) {
				c.differ(second.resource, true, "the %s does not wait for the %s", second, first)
			}
		}
	}
}

// bound reports whether clusd promises Pacemaker's order of two actions.
func (c *comparison) bound(first, second action) bool {
	switch {
	case first.resource == second.resource:
		return first.node == second.node && first.notice+second.notice == "" || !c.split(first.resource)
	case first.notice != "" || second.notice != "": // only the clone itself waits for its notifications
		return false
	}
	// Pacemaker waits for all instances of a clone, and clusd for the one on the same node.
	return first.node == second.node || !c.local(first) && !c.local(second)
}

// split reports whether the change of a clone may be carried out as several changes. An instance
// that waits for its node's instance of another clone, or for what needs it, does not delay the others.
func (c *comparison) split(clone string) bool {
	for _, k := range c.manifest.Clones {
		if k.Name == clone && len(k.NeedsClones) > 0 || c.kind != coldStart && slices.Contains(k.NeedsClones, clone) {
			return true
		}
	}
	for _, g := range c.manifest.Groups {
		if c.kind == shutdown && slices.Contains(g.NeedsClones, clone) || c.kind == coldStart && len(g.Resources) == 0 && strings.HasPrefix(g.Name, clone+"-") {
			return true
		}
	}
	return false
}

// local reports whether an action starts or stops an instance of a clone.
func (c *comparison) local(a action) bool {
	return c.itemOf(a.resource).kind != plain && (a.operation == start || a.operation == stop)
}

// compareNotices checks who is notified of what, and the lists.
func (c *comparison) compareNotices() {
	if c.kind == drain { // the instances keep running, so the change is another one
		return
	}
	for _, a := range c.pacemaker.actions {
		switch want, got := c.pacemaker.lists[a], c.clusd.lists[a]; {
		case c.split(a.resource):
		case a.notice != "" && !c.clusd.has(a):
			c.differ(a.resource, false, "the %s is missing", a)
		case c.clusd.has(a) && !maps.Equal(want, got):
			c.differ(a.resource, false, "the %s has %v instead of %v", a, got, want)
		}
	}
	for _, a := range c.clusd.actions {
		if a.notice != "" && !c.pacemaker.has(a) && !c.split(a.resource) {
			c.differ(a.resource, false, "the %s is needless", a)
		}
	}
}
