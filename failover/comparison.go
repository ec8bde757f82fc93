package failover

import "slices"

// Some agents choose their primary from what the other instances report. This file keeps a
// promotion back until those reports mean something. DESIGN.md has the proof.

// uncompared returns the node of a replica that keeps the instance on n from being promoted, or
// NodeNone. A commit may have reached only that replica, and an agent with ComparesReplicas cannot
// see it: the replica does not run, is about to stop, or has restarted and forgotten what it had
// received.
func (s *State) uncompared(name string, n uint32) uint32 {
	c := s.Config.Clones[name]
	if !c.ComparesReplicas || c.PromoteByScore || len(s.cloneLive(name).Roles) > 0 {
		return NodeNone
	}
	x := s.succession(name)
	if x.Primary == "" || x.Primary == c.Instances[n] || s.online(x.Primary) {
		return NodeNone
	}
	for _, other := range s.index.nodes {
		if r := c.Instances[other]; r != "" && r != x.Primary && (!x.Replicas[r].Current || !s.serves(r)) {
			return other
		}
	}
	return NodeNone
}

// uncomparedText says why uncompared rules a node out.
func (s *State) uncomparedText(name string, n uint32) string {
	if other := s.uncompared(name, n); other != n {
		return "it may lack commits that only the replica on " + s.nodeName(other) + " has received"
	}
	return "it has restarted, so its agent does not know what it has received"
}

// founding reports whether a clone with several primaries has none yet, and is promoting one. The
// others join the first, so their agents must find it promoted. Notices order promotions anyway.
func (s *State) founding(name string) bool {
	c, roles := s.Config.Clones[name], s.cloneLive(name).Roles
	if c == nil || c.Notify || c.PromotedMax < 2 {
		return false
	}
	promoting := func(r string) bool { return s.Live.Resources[r].State == ResourceOnlinePending }
	return slices.ContainsFunc(roles, promoting) && !slices.ContainsFunc(roles, s.online)
}
