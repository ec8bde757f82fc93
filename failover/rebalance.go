package failover

import (
	"cmp"
	"slices"

	"clusd/internal/api/balance"
)

// Rebalance returns the moves that even out the running groups over the nodes. It does not modify
// the state. It returns nil as soon as cancelled returns true. DESIGN.md says in which sense the
// plan is the best.
func Rebalance(s *State, cancelled func() bool) *balance.Plan {
	b := &balancer{s: s.Clone(), cancelled: cancelled}
	b.s.derive()
	plan := &balance.Plan{Moves: []balance.Move{}, Nodes: []balance.Node{}, Held: b.survey()}
	before := slices.Clone(b.flow.load)
	for moved := true; moved; {
		moved = b.flow.improve() || b.sweep()
		if cancelled() {
			return nil
		}
	}
	moves := b.withoutDetours()
	for _, g := range b.free {
		if g.at != g.home {
			moves = append(moves, shift{[]string{g.id}, b.nodes[g.home], b.nodes[g.at]})
		}
	}
	for _, m := range moves {
		move := balance.Move{Group: s.groupName(m.groups[0]), From: s.nodeName(m.from), To: s.nodeName(m.to)}
		for _, g := range m.groups[1:] {
			move.With = append(move.With, s.groupName(g))
		}
		move.Migration, move.Guests = b.s.guestsOfConvoy(m.groups)
		plan.Moves = append(plan.Moves, move)
	}
	for i, n := range b.nodes {
		plan.Nodes = append(plan.Nodes, balance.Node{Name: s.nodeName(n), Before: before[i], After: b.flow.load[i]})
	}
	return plan
}

// balancer is the state of one Rebalance.
type balancer struct {
	s         *State // a copy, in which the related groups are on their planned nodes
	cancelled func() bool
	nodes     []uint32 // those that take part; flow refers to them by position
	flow      *flow
	free      []*freeGroup
	related   []string
	shifts    []shift // of related groups, in order
}

// shift is the move of a convoy.
type shift struct {
	groups   []string
	from, to uint32
}

// survey counts the load and finds the groups that may move. It returns Plan.Held.
func (b *balancer) survey() map[string]int {
	s, held := b.s, map[string]int{}
	b.nodes = slices.DeleteFunc(slices.Clone(s.index.nodes), func(n uint32) bool { return !s.active(n) || !s.available(n) })
	b.flow = newFlow(len(b.nodes))
	for _, g := range slices.Backward(s.index.groups) { // the lowest priority moves first
		if !s.inUse(g) {
			continue
		}
		at := slices.Index(b.nodes, s.whereabouts(g))
		if at >= 0 {
			b.flow.load[at]++
		}
		switch why := s.heldInPlace(g); {
		case why != "":
			held[why]++
		case b.lacksProvider(g):
			held["dependent on a group or set that is not ready"]++
		case s.related(g):
			b.related = append(b.related, g)
		default:
			suits := s.noWorseThanOwner(g)
			free := &freeGroup{id: g, home: at, suits: func(n int) bool { return suits(b.nodes[n]) }}
			b.free = append(b.free, free)
			b.flow.put(free, at)
		}
	}
	return held
}

// sweep tries each related group once on each node, and reports whether any has moved.
func (b *balancer) sweep() (moved bool) {
	owned := map[uint32][]string{}
	for _, g := range b.related {
		owner := b.s.Live.Groups[g].Owner
		owned[owner] = append(owned[owner], g)
	}
	untried := make([][][]string, len(b.nodes)) // by source and target
	for from, n := range b.nodes {
		untried[from] = slices.Repeat([][]string{owned[n]}, len(b.nodes))
	}
	sizes := map[string]int{} // of the convoys seen so far
	for !b.cancelled() {
		from, to, gap := b.widestGap(untried)
		if gap < 2 {
			break
		}
		for found := false; !found && len(untried[from][to]) > 0; {
			g := untried[from][to][0]
			untried[from][to] = untried[from][to][1:]
			if b.s.Live.Groups[g].Owner != b.nodes[from] || sizes[g] >= gap {
				continue
			}
			groups := b.s.convoy(g, b.nodes[to])
			sizes[g] = cmp.Or(len(groups), sizes[g])
			if groups != nil && len(groups) < gap && !slices.ContainsFunc(groups, b.lacksProvider) {
				b.shift(groups, from, to)
				found, moved = true, true
			}
		}
	}
	return moved
}

// lacksProvider reports whether a group would have to wait for a provider after a move.
func (b *balancer) lacksProvider(g string) bool { return b.s.missingProvider(g) != "" }

// widestGap returns the two nodes with untried groups whose loads differ most.
func (b *balancer) widestGap(untried [][][]string) (from, to, gap int) {
	for i, more := range b.flow.load {
		for j, less := range b.flow.load {
			if more-less > gap && len(untried[i][j]) > 0 {
				from, to, gap = i, j, more-less
			}
		}
	}
	return from, to, gap
}

func (b *balancer) shift(groups []string, from, to int) {
	b.s.supposeOwner(b.nodes[to], groups...)
	b.flow.load[from] -= len(groups)
	b.flow.load[to] += len(groups)
	b.shifts = append(b.shifts, shift{groups, b.nodes[from], b.nodes[to]})
}

// withoutDetours returns shifts that take each related group straight to its last node. If the
// rules allow that in no order, it returns the shifts as they were found.
func (b *balancer) withoutDetours() (direct []shift) {
	s, last := b.s, map[string]uint32{}
	for _, m := range slices.Backward(b.shifts) {
		for _, g := range m.groups {
			last[g] = cmp.Or(last[g], m.to)
		}
		s.supposeOwner(m.from, m.groups...)
	}
	for count := -1; count < len(direct); {
		count = len(direct)
		for _, m := range b.shifts {
			g := m.groups[0]
			from, to := s.Live.Groups[g].Owner, last[g]
			if from == to {
				continue
			}
			if groups := s.convoy(g, to); groups != nil && !slices.ContainsFunc(groups, func(x string) bool { return last[x] != to }) {
				s.supposeOwner(to, groups...)
				direct = append(direct, shift{groups, from, to})
			}
		}
	}
	for g, n := range last {
		if s.Live.Groups[g].Owner != n {
			return b.shifts
		}
	}
	return direct
}
