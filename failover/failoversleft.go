package failover

import (
	"slices"
	"time"
)

// NoFailoverLeft reports whether failovers have used up the FailoverThreshold of a group.
func (x *Inspector) NoFailoverLeft(g string) bool {
	return x.s.Config.NoFailoverLeft(g, x.s.Live.Groups[g], x.s.Now)
}

// NoFailoverLeft is Inspector.NoFailoverLeft for a caller that has only the record of the group.
func (c *Config) NoFailoverLeft(g string, l *GroupLive, now time.Duration) bool {
	used := c.Groups[g].failovers(l, now)
	return len(used) > 0 && usedUp(used, c.failoverThreshold(g))
}

// failovers returns the times of the group's failovers within FailoverPeriod.
func (c *GroupConfig) failovers(l *GroupLive, now time.Duration) []time.Duration {
	return recent(l.Failovers, now, time.Duration(c.FailoverPeriod)*time.Hour, false)
}

// resetFailovers forgets the failovers of a group if a request starts one of the given members.
// The witness does not count, because the cluster sends such requests for it.
func (s *State) resetFailovers(g string, members ...string) {
	starts := func(r string) bool {
		return s.Live.Resources[r].State != ResourceOnline && r != s.Config.Cluster.QuorumResource
	}
	if s.Live.Groups[g].Failovers != nil && slices.ContainsFunc(members, starts) {
		s.editGroup(g).Failovers = nil
	}
}

// resetFailoversOfRunning forgets the failovers of a running group that a client brings online. A
// script that repeats the request defeats FailoverThreshold, so the history names each reset.
func (s *State) resetFailoversOfRunning(g string) {
	if len(s.failovers(g)) == 0 || !s.satisfied(g) {
		return
	}
	s.editGroup(g).Failovers = nil
	s.note(g, "failovers reset", s.reason("a request to bring a running group online resets the count of its failovers", ""))
}
