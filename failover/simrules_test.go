package failover

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// addRules gives half of the runs up to three affinity rules that overlap and may contradict each
// other.
func addRules(seed uint64, c *Config) {
	r := rand.New(rand.NewPCG(seed, 9))
	if c.Cluster.RuleMoves = r.IntN(2) == 0; !c.Cluster.RuleMoves {
		return
	}
	for i := range 1 + r.IntN(3) {
		groups := sortedKeys(c.Groups)
		r.Shuffle(len(groups), func(a, b int) { groups[a], groups[b] = groups[b], groups[a] })
		c.Rules[fmt.Sprint("R", i)] = &RuleConfig{
			Type: uint32(1 + r.IntN(4)), Groups: groups[:min(len(groups), 2+r.IntN(2))], Enabled: r.IntN(8) > 0, Soft: r.IntN(4) == 0,
		}
	}
}

// violates reports whether two groups of a rule would violate it on two nodes.
func violates(s *State, r *RuleConfig, a, b uint32) bool {
	x, y := s.Config.Nodes[a].FaultDomain, s.Config.Nodes[b].FaultDomain
	domain := a == b || x != "" && x == y
	return r.Enabled && map[uint32]bool{
		RuleSameNode: a != b, RuleDifferentNode: a == b, RuleSameFaultDomain: !domain, RuleDifferentFaultDomain: domain,
	}[r.Type]
}

// ruleFoe returns a group that runs where an enforced rule keeps g off node n, or "".
func (c *checker) ruleFoe(g string, n uint32, s *State) string {
	for _, r := range s.Config.Rules {
		if !s.Config.Cluster.RuleMoves || r.Soft || r.Type < RuleDifferentFaultDomain || !slices.Contains(r.Groups, g) {
			continue
		}
		for _, other := range r.Groups {
			for _, member := range s.members(other) {
				for at := range c.places[member] {
					if other != g && violates(s, r, n, at.Node) {
						return other
					}
				}
			}
		}
	}
	return ""
}

// ruleMoves verifies that a rule interrupts a group only if the rule is hard and the group may move.
func (c *checker) ruleMoves(before snapshot, s *State) error {
	for g, l := range s.Live.Groups {
		if l.Move == nil || l.Move.Kind != MoveAffinity || before.moves[g] == MoveAffinity {
			continue
		}
		hard := false
		for _, r := range s.Config.Rules {
			hard = hard || r.Enabled && !r.Soft && slices.Contains(r.Groups, g)
		}
		if !hard || !s.Config.Cluster.RuleMoves || s.Config.Groups[g].LockedFromMoving || groupInMaintenance(s, g) {
			return fmt.Errorf("%s moves for an affinity rule that may not move it", g)
		}
	}
	return nil
}

// rulesKept verifies a group at rest. Its record names the rules that it violates, and if it
// violates a hard rule, there is no node on which it would violate none.
func (c *checker) rulesKept(s *State, g string) error {
	l := s.Live.Groups[g]
	violated := func(n uint32, counts func(r *RuleConfig, other string) bool) (names []string) {
		for _, name := range sortedKeys(s.Config.Rules) {
			r := s.Config.Rules[name]
			if slices.Contains(r.Groups, g) && slices.ContainsFunc(r.Groups, func(other string) bool {
				return other != g && counts(r, other) && violates(s, r, n, s.Live.Groups[other].Owner)
			}) {
				names = append(names, name)
			}
		}
		return names
	}
	if !s.Config.Cluster.RuleMoves {
		return nil
	}
	if want := violated(l.Owner, func(*RuleConfig, string) bool { return true }); !slices.Equal(l.Breaks, want) {
		return fmt.Errorf("%s violates %v, and its record says %v", g, want, l.Breaks)
	}
	serious := violated(l.Owner, func(r *RuleConfig, other string) bool {
		return !r.Soft && !s.Live.Groups[other].Anywhere && s.anyOnline(other)
	})
	if len(serious) == 0 || l.State != GroupOnline || !s.movable(g) || !s.available(l.Owner) || len(s.Config.Groups[g].AntiAffinity) > 0 {
		return nil
	}
	for _, n := range s.index.nodes {
		failed := slices.Contains(l.Tried, n) || slices.Contains(l.Earlier, n)
		if c.free(s, g, n) && !failed && !s.quarantined(n) && len(violated(n, func(r *RuleConfig, _ string) bool { return !r.Soft })) == 0 {
			return fmt.Errorf("%s violates %v on n%d, and would violate no hard rule on n%d", g, serious, l.Owner, n)
		}
	}
	return nil
}

// withoutRules is a mutant that hides the affinity rules from Step.
func withoutRules(s *State) func() {
	s.derive()
	s.index.rules = nil
	return func() { s.index = newIndex(&s.Config) }
}
