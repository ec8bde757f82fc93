package failover

// NoFailoverLeft reports whether failovers have used up the FailoverThreshold of a group.
func (x *Inspector) NoFailoverLeft(g string) bool {
	used := x.s.failovers(g)
	return len(used) > 0 && usedUp(used, x.s.failoverThreshold(g))
}
