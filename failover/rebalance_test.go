package failover

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/balance"
)

// estate is a cluster whose groups G0, G1 and so on have one resource each, named rG0, rG1 and so on.
type estate struct {
	*State
	config Config
}

func newEstate(nodes int) *estate {
	e := &estate{State: &State{}, config: (&Config{Cluster: DefaultCluster()}).clone()}
	e.config.Cluster.RuleMoves, e.config.Cluster.GroupWaitDelay = true, 0
	for n := range uint32(nodes) {
		e.config.Nodes[n+1] = &NodeConfig{}
	}
	e.configure()
	for n := range uint32(nodes) {
		e.run(Event{Kind: EventNodeUp, Node: n + 1, Incarnation: 1})
	}
	return e
}

func (e *estate) add(owner uint32) (*GroupConfig, *ResourceConfig) {
	g, r := DefaultGroup(), DefaultResource()
	g.Name, g.DefaultOwner = fmt.Sprint("G", len(e.config.Groups)), owner
	r.Group, r.Online = g.Name, true
	e.config.Groups[g.Name], e.config.Resources["r"+g.Name] = &g, &r
	return &g, &r
}

func (e *estate) configure() { e.run(Event{Kind: EventConfig, Config: &e.config}) }

// run applies an event and lets all actions succeed. It returns the reply and the number of moves.
func (e *estate) run(event Event) (reply Action, moves int) {
	event.At = e.Now + time.Second
	actions := e.play(nil, []Event{event})
	for _, a := range actions {
		if moves += costIf(a.Kind == ActionMoved); a.Kind == ActionReply {
			reply = a
		}
	}
	return reply, moves
}

func (e *estate) node(name string) uint32 {
	return e.index.nodes[slices.IndexFunc(e.index.nodes, func(n uint32) bool { return e.nodeName(n) == name })]
}

func (e *estate) move(m balance.Move) (reply Action, moves int) {
	return e.run(Event{Kind: EventRequest, Request: &Request{ID: "1", Kind: RequestRebalanceGroup, Object: m.Group, Node: e.node(m.To), Value: e.node(m.From)}})
}

func (e *estate) rebalance() *balance.Plan { return Rebalance(e.State, func() bool { return false }) }

// carryOut checks that the planner makes exactly the moves of a plan, and that none are left then.
func (e *estate) carryOut(plan *balance.Plan) error {
	for _, m := range plan.Moves {
		if reply, moves := e.move(m); reply.Code != CodeOK || moves != len(m.Groups()) {
			return fmt.Errorf("%v: %s, and %d groups moved", m, reply.Reason.Rule, moves)
		}
		for _, g := range m.Groups() {
			if l := e.Live.Groups[g]; l.Owner != e.node(m.To) || l.State != GroupOnline {
				return fmt.Errorf("%v: %s has state %d on node %d", m, g, l.State, l.Owner)
			}
		}
	}
	if _, moves := e.run(Event{Kind: EventTick}); moves > 0 {
		return fmt.Errorf("the planner moved %d groups after %v", moves, plan.Moves)
	}
	if again := e.rebalance(); len(again.Moves) > 0 {
		return fmt.Errorf("%v is left after %v", again.Moves, plan.Moves)
	}
	return nil
}

// randomEstate returns four nodes with unrelated groups, and for each group the nodes that it may
// end on, its owner first.
func randomEstate(r *rand.Rand) (e *estate, allowed [][]uint32) {
	e = newEstate(4)
	paused, remote := r.Uint32N(12), r.Uint32N(12)
	for range 2 + r.IntN(7) {
		owner := 1 + min(r.Uint32N(4), r.Uint32N(4))
		g, resource := e.add(owner)
		resource.PossibleOwners, g.LockedFromMoving = []uint32{owner}, r.IntN(10) == 0
		if r.IntN(5) == 0 {
			g.PreferredOwners, g.AutoFailback = []uint32{1 + r.Uint32N(4)}, true
		}
		nodes, stays := []uint32{owner}, g.LockedFromMoving || owner == paused || owner == remote || slices.Contains(g.PreferredOwners, owner)
		for n := uint32(1); n <= 4; n++ {
			if n == owner || r.IntN(3) == 0 {
				continue
			}
			if resource.PossibleOwners = append(resource.PossibleOwners, n); !stays && n != paused && n != remote {
				nodes = append(nodes, n)
			}
		}
		allowed = append(allowed, nodes)
	}
	e.configure()
	for n, c := range e.config.Nodes {
		c.Paused, c.Site, c.FaultDomain = n == paused, fmt.Sprint(n == remote), fmt.Sprint(n%2)
	}
	e.configure()
	return e, allowed
}

// bruteForce returns the lowest score of all assignments: 100 times the sum of the squared loads,
// plus the moves.
func bruteForce(allowed [][]uint32, load [5]int) (best int) {
	if len(allowed) == 0 {
		for _, n := range load {
			best += 100 * n * n
		}
		return best
	}
	best = 1 << 30
	for i, n := range allowed[0] {
		next := load
		next[n]++
		best = min(best, min(i, 1)+bruteForce(allowed[1:], next))
	}
	return best
}

func TestRebalanceIsOptimal(t *testing.T) {
	for seed := range uint64(500) {
		e, allowed := randomEstate(rand.New(rand.NewPCG(seed, 0)))
		plan := e.rebalance()
		if err := e.carryOut(plan); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		var load [5]int
		for i, nodes := range allowed {
			owner := e.Live.Groups[fmt.Sprint("G", i)].Owner
			if load[owner]++; !slices.Contains(nodes, owner) {
				t.Fatalf("seed %d: G%d is on node %d, not on one of %v", seed, i, owner, nodes)
			}
		}
		if got, want := bruteForce(nil, load)+len(plan.Moves), bruteForce(allowed, [5]int{}); got != want {
			t.Fatalf("seed %d: %v scores %d, but %d is possible", seed, plan, got, want)
		}
	}
}

// relate adds a few random rules, classes and followers.
func (e *estate) relate(r *rand.Rand) {
	e.config.Cluster.EnforcedAntiAffinity = r.IntN(4) == 0
	for i := range 1 + r.IntN(4) {
		pair := r.Perm(len(e.config.Groups))[:2]
		a, b := e.config.Groups[fmt.Sprint("G", slices.Min(pair))], e.config.Groups[fmt.Sprint("G", slices.Max(pair))]
		switch kind := r.Uint32N(6); kind {
		case 0:
			a.AntiAffinity, b.AntiAffinity = []string{"class"}, []string{"class"}
		case 5:
			b.Follows = []string{a.Name}
		default:
			e.config.Rules[fmt.Sprint(i)] = &RuleConfig{Type: kind, Groups: []string{a.Name, b.Name}, Enabled: true, Soft: r.IntN(4) == 0}
		}
	}
	e.configure()
}

func TestRebalanceKeepsRelations(t *testing.T) {
	convoys := 0
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 1))
		e, _ := randomEstate(r)
		e.relate(r)
		if slices.ContainsFunc(e.index.groups, func(g string) bool {
			return !e.satisfied(g) || slices.Max(e.violations(g, e.whereabouts(g))[:2]) > 0
		}) {
			continue // any move may make room for a repair, which carryOut would count
		}
		before, plan := e.Clone(), e.rebalance()
		if err := e.carryOut(plan); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		for g, l := range e.Live.Groups {
			if slices.ContainsFunc(l.Breaks, func(name string) bool { return !slices.Contains(before.Live.Groups[g].Breaks, name) }) {
				t.Errorf("seed %d: %s violates %v after %v", seed, g, l.Breaks, plan.Moves)
			}
		}
		convoys += costIf(slices.ContainsFunc(plan.Moves, func(m balance.Move) bool { return m.With != nil }))
	}
	if convoys == 0 {
		t.Error("no plan took a group along")
	}
}

func TestRebalanceRefusesOutdatedMove(t *testing.T) {
	for want, meanwhile := range map[string]*Request{
		"in maintenance mode":        {Kind: RequestGroupMaintenance, Object: "G1", Value: 1},
		"locked":                     {Kind: RequestSetLocked, Object: "rG1", Value: 1},
		"not online":                 {Kind: RequestOfflineGroup, Object: "G1"},
		"no longer on node 1":        {Kind: RequestMoveGroupTo, Object: "G1", Node: 3},
		"not free to move to node 2": {Kind: RequestPauseNode, Node: 2},
		"is on that node":            {Kind: RequestRebalanceGroup, Object: "G1", Node: 2, Value: 1},
	} {
		e := newEstate(3)
		e.add(1)
		e.add(1)
		e.configure()
		plan := e.rebalance()
		e.run(Event{Kind: EventRequest, Request: meanwhile})
		if reply, moves := e.move(plan.Moves[0]); moves > 0 || !strings.Contains(reply.Reason.Rule, want) {
			t.Errorf("%d moves and the reply %q, want none and %q", moves, reply.Reason.Rule, want)
		}
	}
}

func TestNewGroupsSpread(t *testing.T) {
	e := newEstate(16)
	for i := range 200 {
		_, r := e.add(Infinite)
		r.Online = i%2 == 0
	}
	e.configure()
	load := map[uint32]int{}
	for _, l := range e.Live.Groups {
		load[l.Owner]++
	}
	if counts := slices.Sorted(maps.Values(load)); counts[0] != 12 || slices.Max(counts) != 13 {
		t.Errorf("groups by node: %v", load)
	}
}

// BenchmarkRebalance plans for 8,000 groups that run on half of 64 nodes.
func BenchmarkRebalance(b *testing.B) {
	for _, kind := range []string{"free", "apart", "together"} {
		b.Run(kind, func(b *testing.B) {
			e := newEstate(64)
			for i := range uint32(8000) {
				owner := 1 + i/2%32
				g, _ := e.add(owner)
				e.Live.Groups[g.Name] = &GroupLive{Owner: owner, State: GroupOnline}
				e.Live.Resources["r"+g.Name] = &ResourceLive{Group: g.Name, State: ResourceOnline, At: &Place{owner, 1}}
				switch kind {
				case "apart":
					g.AntiAffinity = []string{fmt.Sprint(i / 4)}
				case "together":
					e.config.Rules[fmt.Sprint(i/2)] = &RuleConfig{Type: RuleSameNode, Enabled: true, Groups: []string{g.Name, fmt.Sprint("G", i^1)}}
				}
			}
			e.Config = e.config
			for b.Loop() {
				b.ReportMetric(float64(len(e.rebalance().Moves)), "moves")
			}
		})
	}
}
