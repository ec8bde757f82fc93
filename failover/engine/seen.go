package engine

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// The plan remembers the last stepped report of each node, so that none is stepped twice. A small
// cluster keeps these marks in the plan record, where nodes of every release find them. Each plan
// sends that record to all nodes, so a larger cluster has one record for each mark, and writes only
// those that change. A command writes a mark together with the effects of its report.

// maxSeenInPlan is the number of marks that the plan record holds.
const maxSeenInPlan = 8

// seen identifies a report of a node.
type seen struct {
	Incarnation uint64 `json:"incarnation"`
	Number      uint64 `json:"number"`
}

func (s seen) before(other seen) bool {
	return s.Incarnation < other.Incarnation || s.Incarnation == other.Incarnation && s.Number < other.Number
}

func seenRecord(node uint32) string { return seenAt + strconv.FormatUint(uint64(node), 10) }

// loadSeen adds a stored mark. Marks only rise, so the order of loading does not matter.
func (p *planner) loadSeen(node uint32, s seen) {
	if p.seen[node].before(s) {
		p.seen[node] = s
	}
}

func (p *planner) loadSeenRecord(name string, data []byte) error {
	var node uint32
	if _, err := fmt.Sscan(strings.TrimPrefix(name, seenAt), &node); err != nil {
		return fmt.Errorf("volatile record %s: %w", name, err)
	}
	var s seen
	err := decode(name, data, &s)
	p.loadSeen(node, s)
	return err
}

// repeated reports whether a report was already stepped, and otherwise marks it as stepped.
func (b *batch) repeated(e failover.Event, number uint64) bool {
	s := seen{e.Incarnation, number}
	if !b.seen[e.Node].before(s) {
		return true
	}
	b.seen[e.Node] = s
	return false
}

// storeSeen adds the marks to the command.
func (b *batch) storeSeen() error {
	if len(b.seen) <= maxSeenInPlan || !b.p.e.db.AllKnow(registry.LargeClusterVersion) {
		b.next.Seen = maps.Clone(b.seen)
		return nil
	}
	b.next.Seen, b.large = nil, true
	for node, s := range b.seen {
		if _, inPlan := b.p.plan.Seen[node]; !inPlan && s == b.p.seen[node] {
			continue
		}
		if err := b.json(seenRecord(node), s); err != nil {
			return err
		}
	}
	return nil
}
