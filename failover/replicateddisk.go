package failover

// This file has the rules for a group that uses a replicated disk.

// Mount says that a resource writes through one device of DRBD. The planner only remembers it for
// each run. The engine judges it when the node is lost.
type Mount struct {
	Device string `json:"device"`
	// AnyKind means that the resource names no file system, so it may mount one of several devices.
	AnyKind bool `json:"anyKind,omitempty"`
}

// lacksCopy reports whether a group should run the role of a replicated disk of which a node has no
// copy.
func (s *State) lacksCopy(g string, n uint32) bool {
	r := s.roleOf(g)
	if r == "" {
		return false
	}
	name := s.Config.Resources[r].Clone
	c := s.Config.Clones[name]
	return c != nil && c.Disk && s.instanceOn(name, n) == ""
}

// decidingRole returns the role that says whether a group can run on a node, or "". That is its first
// one, unless the node is unfit for a further disk. A named role decides alone, so that an
// administrator can promote the disks in turn.
func (s *State) decidingRole(g string, n uint32) string {
	role := s.roleOf(g)
	if role == "" || s.named(role, n) {
		return role
	}
	for _, r := range s.members(g) {
		switch c := s.Config.Clones[s.Config.Resources[r].Clone]; {
		case r == role || c == nil || !c.Disk || !s.isWantedRole(r):
		case s.named(r, n):
			return r
		case s.unfit(role, n) == "" && s.unfit(r, n) != "":
			role = r
		}
	}
	return role
}

// confined reports whether a resource must not start on a node because its group has no data there.
// The cluster's own resources are exempt.
func (s *State) confined(r string, n uint32) bool {
	c := s.Config.Resources[r]
	return !c.Core && r != s.Config.Cluster.QuorumResource && s.lacksCopy(c.Group, n)
}

// forgiveDependents is called when a resource has stopped. If it is the role of a disk whose
// instance gave up, the failures of its dependents were not their own. They start with it again.
func (s *State) forgiveDependents(r string) {
	run := s.Live.Resources[r].Clone
	if run == nil || run.Instance == "" {
		return
	}
	c, instance := s.Config.Clones[run.Clone], s.Live.Resources[run.Instance]
	gaveUp := run.Withdrawn || instance != nil && instance.State == ResourceFailed
	if c == nil || !c.Disk || !gaveUp {
		return
	}
	for _, d := range s.above(r, s.sole) {
		if s.Config.Resources[d].RestartAction != 0 && !s.unmanaged(d) && !s.Live.Resources[d].Refused {
			s.resetFailures(d)
		}
	}
}
