package failover

// ValueWaitForPowerOff is the private property of a group whose members all wait for an unfenced
// lost node, as disks do.
const ValueWaitForPowerOff = "WaitForPowerOff"

// takesOverUnfenced reports whether the disks of a group start although a lost node may still
// write to them. The group's own demand to wait overrides the setting of the cluster.
func (s *State) takesOverUnfenced(g string) bool {
	return s.Config.Cluster.UnfencedDiskTakeover && !s.waitsForPowerOff(g)
}

func (s *State) waitsForPowerOff(g string) bool {
	c := s.Config.Groups[g]
	return c != nil && c.WaitForPowerOff
}

// lostNodeRisk completes "the lost node ..." for a group that waits for it.
func (s *State) lostNodeRisk(g string) string {
	if s.waitsForPowerOff(g) {
		return "may still run it (see WaitForPowerOff)"
	}
	return "may still write to its disks (see UnfencedDiskTakeover)"
}
