package failover

import "slices"

// freeGroup is a group whose choice of nodes does not depend on other groups.
type freeGroup struct {
	id       string
	home, at int // its present node and its planned one
	suits    func(node int) bool
}

// flow assigns free groups to nodes as a minimum-cost flow. It minimizes first the sum of the
// squared loads, and then the number of groups that are away from home. Nodes are numbered from 0.
type flow struct {
	load  []int    // includes the groups that are not free
	edges [][]edge // by source and target
	stale []bool   // by source: its groups have changed since its edges were refreshed
}

// edge holds the groups that might go from one node to another.
type edge struct {
	// queues has the groups that would save a move, change nothing, and add a move. A group is
	// checked only at the head of its queue, so most pairs of a group and a node are never checked.
	queues [3][]*freeGroup
	best   *freeGroup // nil if no group can go
	cost   int        // the moves that best adds
}

func newFlow(nodes int) *flow {
	f := &flow{load: make([]int, nodes), stale: make([]bool, nodes)}
	for range nodes {
		f.edges = append(f.edges, make([]edge, nodes))
	}
	return f
}

// put plans a group on a node. It does not change the load.
func (f *flow) put(g *freeGroup, at int) {
	f.stale[g.at], f.stale[at] = true, true
	g.at = at
	for to := range f.edges[at] {
		if to != at {
			queue := &f.edges[at][to].queues[1+costIf(to != g.home)-costIf(at != g.home)]
			*queue = append(*queue, g)
		}
	}
}

// refresh finds the cheapest group of an edge.
func (e *edge) refresh(from, to int) {
	for i := range e.queues {
		for queue := &e.queues[i]; len(*queue) > 0; *queue = (*queue)[1:] {
			if g := (*queue)[0]; g.at == from && (g == e.best || to == g.home || g.suits(to)) {
				e.best, e.cost = g, i-1
				return
			}
		}
	}
	e.best = nil
}

// improve passes one unit of load along the chain of moves that gains most. It returns false if no
// chain gains anything.
func (f *flow) improve() bool {
	weight := 2 * len(f.load) // a more even load outweighs the moves of any chain
	costs, previous := f.cheapestChains(weight)
	end, best := -1, 0
	for n, cost := range costs {
		if total := cost + weight*f.load[n]; total < best {
			end, best = n, total
		}
	}
	if end < 0 {
		return false
	}
	n := end
	for ; previous[n] >= 0; n = previous[n] {
		f.put(f.edges[previous[n]][n].best, n)
	}
	f.load[n]--
	f.load[end]++
	return true
}

// cheapestChains returns the cost of bringing one more group to each node, and the node that the
// group comes from, or -1. It uses the Bellman-Ford algorithm. There is no negative cycle, because
// groups only ever move along cheapest chains.
func (f *flow) cheapestChains(weight int) (costs, previous []int) {
	for from, load := range f.load {
		costs, previous = append(costs, -weight*(load-1)), append(previous, -1)
		for to := 0; f.stale[from] && to < len(f.load); to++ {
			f.edges[from][to].refresh(from, to)
		}
	}
	clear(f.stale)
	for due := slices.Repeat([]bool{true}, len(costs)); slices.Contains(due, true); {
		for from, edges := range f.edges {
			for to := 0; due[from] && to < len(edges); to++ {
				if e := &edges[to]; e.best != nil && costs[from]+e.cost < costs[to] {
					costs[to], previous[to], due[to] = costs[from]+e.cost, from, true
				}
			}
			due[from] = false
		}
	}
	return costs, previous
}
