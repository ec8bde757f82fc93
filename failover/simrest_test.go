package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// rested verifies the state long after the last fault. All requests are answered, nothing is
// pending, and every wanted resource runs unless the rules gave it up.
func (c *checker) rested(s *State) error {
	for id := range c.open {
		return fmt.Errorf("request %s was never answered", id)
	}
	for _, g := range s.index.groups {
		l := s.Live.Groups[g]
		if !s.up(l.Owner) {
			return fmt.Errorf("%s has no owner that is up", g)
		}
		if l.Waits || s.hasBlockedDisk(g) {
			return fmt.Errorf("%s waits for a node, and all are back", g)
		}
		if l.Move != nil {
			return fmt.Errorf("%s still moves: %+v", g, l.Move)
		}
		if groupInMaintenance(s, g) {
			continue // checked again after the mode has ended
		}
		want := s.wants(g)
		for _, r := range s.members(g) {
			if err := c.restedResource(s, r, want[r]); err != nil {
				return err
			}
		}
		if err := cmp.Or(c.served(s, g), c.rulesKept(s, g)); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) restedResource(s *State, r string, want bool) error {
	l := s.Live.Resources[r]
	g := s.Live.Groups[s.Config.Resources[r].Group]
	switch {
	case l.Op != nil:
		return fmt.Errorf("%s: %s is still under way", r, l.Op.Kind)
	case !want:
		if l.At != nil {
			return fmt.Errorf("%s runs though nobody wants it", r)
		}
	case l.State == ResourceOnline:
	case l.State == ResourceFailed && l.RestartAt == 0 && c.remedies[r] == "stays Failed":
	case l.State == ResourceFailed && l.RestartAt > s.Now && l.RestartAt <= s.Now+time.Hour:
		// It is retried, at the latest after RetryPeriodOnFailure.
	case !s.mayStart(r, g.Owner) || !s.provided(r, nil): // served checks the reason
	case g.Start != nil && g.Start.Status == StatusAntiAffinity:
	default:
		return fmt.Errorf("%s is %s, and should be online (start %+v, op %+v)", r, resourceStateName(l.State), g.Start, l.Op)
	}
	return nil
}

// allOnline verifies the state after every group was brought online again without faults.
func (c *checker) allOnline(s *State) error {
	for _, g := range s.index.groups {
		owner := s.Live.Groups[g].Owner
		if s.Live.Groups[g].Deleting != "" || s.Config.Groups[g].Special {
			continue
		}
		for _, r := range s.members(g) {
			if s.Live.Resources[r].State != ResourceOnline && s.fits(r, owner) {
				return fmt.Errorf("%s: %s is %s in the end", g, r, resourceStateName(s.Live.Resources[r].State))
			}
		}
	}
	return nil
}

// promise records what the answer to a client guarantees.
func (c *checker) promise(r *Request, code uint32, s *State) {
	g := r.Object
	if m := s.Config.Resources[r.Object]; m != nil {
		g = m.Group
	}
	accepted := code == CodeOK || code == CodeIOPending
	switch r.Kind { //nolint:exhaustive // only the cases under test
	case RequestRestartResource:
		if accepted && !s.Config.Resources[r.Object].Online {
			delete(c.promised, r.Object) // it goes back to its persistent state
		}
	case RequestOnlineResource:
		c.promised[r.Object] = c.promised[r.Object] || accepted
		c.refused[g] = c.refused[g] || !accepted
	case RequestOnlineGroup:
		c.refused[g] = c.refused[g] || code == CodeSharingPaused
		for _, m := range s.members(g) {
			c.promised[m] = c.promised[m] || accepted
		}
	case RequestOfflineResource:
		if (accepted || code == CodeResourceFailed) && r.Flags&OfflineResourceKeepPersistent == 0 {
			all := s.above(r.Object, func(string, string, map[string]bool) bool { return true })
			// No dependent has another provider whose absence would bring this one back.
			c.kept[r.Object] = len(all) == len(s.above(r.Object, s.sole))
		}
		fallthrough
	case RequestOfflineGroup, RequestHoldGroup, RequestMoveGroup, RequestMoveGroupTo:
		if accepted || code == CodeResourceFailed {
			c.forget(s, g)
		}
		if code == CodeResourceFailed {
			c.remedies[r.Object] = "stays Failed"
		}
	case RequestCancelGroup, RequestFailResource, RequestSetLocked, RequestSetMaintenance, RequestPauseNode, RequestResumeNode, RequestCancelDrain,
		RequestEvictNode, RequestLeaveNode, RequestClearQuarantine, RequestShutdown, RequestGroupMaintenance, RequestClusterMaintenance: // promise nothing
	}
}

// forget ends the promises for a group. A new owner follows the persistent states, which a client
// may have set to Offline.
func (c *checker) forget(s *State, g string) {
	for _, r := range s.members(g) {
		delete(c.promised, r)
	}
}

// served verifies that each persistently Online or promised member is online, or that the checker's
// own data explains why not. If the reason is the node, no other node may be suitable.
func (c *checker) served(s *State, g string) error {
	l := s.Live.Groups[g]
	if l.Deleting != "" {
		return nil
	}
	stuck, decided := false, false // decided: by a client's Offline, or by the recovery rules
	for _, r := range s.members(g) {
		m := s.Live.Resources[r]
		offline := m.Wish == WishOffline || m.Wish == WishStayOffline
		decided = decided || offline
		if m.State == ResourceOnline || offline || !c.promised[r] && (l.idle() || !s.Config.Resources[r].Online) {
			continue
		}
		why := c.excuse(s, r)
		if why == "" && (l.Start == nil || l.Start.Status != StatusAntiAffinity) {
			return fmt.Errorf("%s is %s on n%d, and nothing says why", r, resourceStateName(m.State), l.Owner)
		}
		stuck = stuck || why == "" || why == onNode
		decided = decided || why == hasFailed
	}
	if !stuck || decided || c.refused[g] || !s.stopped(g) || !s.wantsOnline(g) {
		return nil
	}
	for _, n := range s.index.nodes {
		if n != l.Owner && c.free(s, g, n) {
			return fmt.Errorf("%s is held back on n%d, and could run on n%d", g, l.Owner, n)
		}
	}
	return nil
}

// Reasons why a resource is not online.
const (
	onNode    = "its node cannot run it"
	hasFailed = "it has failed"
	isForeign = "it cannot exist on its node"
)

// excuse returns why a resource is not online on its owner, or "" if the checker knows no reason.
func (c *checker) excuse(s *State, r string) string {
	l, cfg := s.Live.Resources[r], s.Config.Resources[r]
	owner := s.Live.Groups[cfg.Group].Owner
	switch {
	case l.State == ResourceFailed && l.RestartAt == 0 && c.remedies[r] == "stays Failed", l.State == ResourceFailed && l.RestartAt > s.Now && l.RestartAt <= s.Now+time.Hour,
		l.State == ResourceFailed && l.RestartAt != 0 && cfg.RestartAction != 2 && s.Config.Nodes[owner].Paused:
		return hasFailed
	}
	for _, set := range cfg.Providers {
		why := ""
		for _, p := range set {
			if s.Live.Resources[p].State == ResourceOnline {
				why = ""
				break
			}
			if why = c.excuse(s, p); why == "" {
				break
			}
		}
		if why != "" {
			return why
		}
	}
	if c.foreign[r] == owner && len(s.index.dependents[r]) > 0 {
		return isForeign
	}
	if cfg.PossibleOwners != nil && !slices.Contains(cfg.PossibleOwners, owner) || s.Config.Nodes[owner].Paused && r != s.Config.Cluster.QuorumResource {
		return onNode
	}
	return ""
}

// free reports whether a node could run all wanted members of a group.
func (c *checker) free(s *State, g string, n uint32) bool {
	return c.up[n] != 0 && !c.suspect[n] && !s.Config.Nodes[n].Paused && s.Live.Nodes[n].Vacate == nil && s.hostable(g, n) &&
		(!s.Config.Cluster.EnforcedAntiAffinity || c.foe(g, Place{n, c.up[n]}, s) == "")
}
