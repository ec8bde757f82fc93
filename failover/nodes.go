package failover

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// quarantineWindow is the time in which QuarantineThreshold losses of a node count.
const quarantineWindow = time.Hour

// outageWindow is the time within which the losses of all nodes count as one outage.
const outageWindow = 30 * time.Second

// onNodeUp records a new incarnation of a node.
func (s *State) onNodeUp(n uint32, incarnation uint64) {
	old := s.Live.Nodes[n]
	if old != nil && incarnation <= old.Incarnation {
		return
	}
	if old != nil && old.Up {
		s.onNodeDown(Event{Node: n, Incarnation: old.Incarnation, Text: CauseRestarted})
	}
	if s.Live.Nodes == nil {
		s.onConfig(&s.Config)
	}
	if s.Live.Nodes[n] == nil {
		s.Live.Nodes[n] = &NodeLive{}
	}
	if s.Live.Cluster.Started == 0 {
		s.editCluster().Started = max(s.Now, 1)
	}
	if d := s.Live.Cluster.Shutdown; d != nil && d.Done {
		// The cluster is restarted before its last node has exited.
		s.editCluster().Shutdown = nil
	}
	s.all = true
	l := s.editNode(n)
	l.Up, l.Incarnation, l.Suspect, l.Vacate = true, incarnation, false, nil
	l.Since, l.Unchecked, l.DownSince, l.DownCause = s.Now, s.Config.Cluster.Strays, 0, ""
	if !l.Unchecked { // such a node joins only when nothing runs on it
		s.forgetEarlier(Place{n, incarnation})
	}
	if s.Config.Nodes[n] == nil {
		return
	}
	s.noteNode(n, NodeCameUp, "it holds a lease")
	s.forgetSetbacksOn(n)
	for _, g := range s.index.groups {
		switch {
		case s.Live.Groups[g].Owner != n || !s.stopped(g):
		case s.awaitsThaw(g):
			s.extendThaw(g)
		default:
			s.transfer(g, n, &Move{Kind: MoveNodeLoss, Reason: s.reason("the group has not moved meanwhile, so it stays on this node", "")})
		}
	}
	s.offerFailback(n)
}

// onNodeDown applies the proof that nothing of an incarnation runs any more. e.Writes and e.Expired
// state the exceptions.
func (s *State) onNodeDown(e Event) {
	n, incarnation := e.Node, e.Incarnation
	l := s.Live.Nodes[n]
	if l == nil || l.Incarnation > incarnation {
		incarnation = min(incarnation, incarnationOf(l))
	}
	e.Incarnation = incarnation
	frozen := s.frozenGroups(e)
	for _, r := range slices.Sorted(maps.Keys(s.Live.Resources)) {
		s.loseResource(r, e)
	}
	if l == nil || !l.Up || l.Incarnation != incarnation {
		return
	}
	s.all = true
	s.setScores(n, nil)
	s.setObjections(n, nil)
	s.setProspects(n, nil)
	s.setAnswers(n, nil)
	l = s.editNode(n)
	if v := l.Vacate; v != nil {
		s.reply(v.Request, CodeOK, s.reason("the node is down, so nothing runs on it", ""))
		l.Drain = DrainNone
	}
	l.Up, l.Suspect, l.Unchecked, l.Vacate, l.DrainTarget = false, false, false, nil, NodeNone
	s.noteDown(e)
	if !e.Clean && !e.Blameless {
		s.countLoss(n)
	}
	s.awaitRestart(frozen, e)
	if s.Config.Nodes[n] == nil {
		delete(s.Live.Nodes, n)
	}
}

// loseResource applies an EventNodeDown to one resource.
func (s *State) loseResource(r string, e Event) {
	n, incarnation := e.Node, e.Incarnation
	if at := s.Live.Resources[r].At; at != nil && at.Node == n && at.Incarnation <= incarnation {
		if slices.Contains(e.Writes, r) {
			s.blockDisk(n, r)
		}
		if e.Expired {
			s.awaitCleanStop(r, e.FencesItself)
		}
		s.lost(r)
	}
	if e.Expired {
		s.suspectHandStart(r, Place{n, incarnation})
	}
	s.dropStrays(r, func(x Stray) bool { return x.Node == n && x.Incarnation <= incarnation && x.Unconfirmed })
}

func incarnationOf(l *NodeLive) uint64 {
	if l == nil {
		return ^uint64(0)
	}
	return l.Incarnation
}

// lost records that a resource went down with its node.
func (s *State) lost(r string) {
	l := s.editResource(r)
	failed := l.State == ResourceFailed
	if g := s.Live.Groups[l.Group]; g == nil || g.Move == nil {
		l.Requested = false
	}
	s.markStopped(r)
	if failed {
		s.setState(r, ResourceFailed)
	}
}

// blockDisk keeps a disk and its group offline because a lost node may still write to it. Two
// writers would corrupt the disk. Every member of a group with WaitForPowerOff counts as a disk.
func (s *State) blockDisk(n uint32, disk string) {
	g := s.Live.Resources[disk].Group
	if s.Live.Groups[g] == nil || s.takesOverUnfenced(g) {
		return
	}
	s.setWriter(disk, n)
	l := s.awaitDisk(g)
	for _, r := range s.members(g) {
		if s.Live.Resources[r].Wish == WishOnline {
			// That request predates the loss, so it must not start the member.
			s.editResource(r).Wish = WishNone
			// But the group should start once it is unblocked.
			l.NoStart = l.NoStart && s.Config.Groups[g].Priority == 0
		}
	}
}

// ValueWriter names the registry value that keeps ResourceLive.Writer of a disk across a cold
// start.
const ValueWriter = "UnfencedWriter"

func (s *State) setWriter(disk string, n uint32) {
	s.editResource(disk).Writer = n
	if c := s.Config.Resources[disk]; c != nil && c.Writer != n {
		c.Writer = n
		s.out = append(s.out, Action{
			Kind: ActionPersist, Resource: disk, Name: ValueWriter, Value: n,
			Reason: s.reason("a cold start must know which lost node may still write to the disk", ""),
		})
	}
}

// unblockDisks releases those of disks that node n blocks, or that any node blocks if n is
// NodeNone. It then starts the groups that have no blocked disk left.
func (s *State) unblockDisks(n uint32, disks []string) {
	for _, r := range disks {
		if l := s.Live.Resources[r]; l.Writer != NodeNone && (n == NodeNone || n == l.Writer) {
			s.setWriter(r, NodeNone)
		}
	}
	for _, g := range s.candidates() {
		if l := s.Live.Groups[g]; l.Waits && !s.hasBlockedDisk(g) {
			l = s.editGroup(g)
			l.Waits, l.Start = false, &Start{Since: s.Now, Priority: true, Providers: true, Planned: true}
			l.Parked = s.misplaced(g) // its node may have been paused meanwhile
		}
	}
}

// hasBlockedDisk reports whether a lost node may still write to a disk of a group.
func (s *State) hasBlockedDisk(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool { return s.Live.Resources[r].Writer != NodeNone })
}

// countLoss records the loss of a node, and quarantines it after QuarantineThreshold losses within
// an hour. It may still join, but for QuarantineDuration it gets a group only if no other node can
// take it.
func (s *State) countLoss(n uint32) {
	l := s.editNode(n)
	l.Losses = append(recent(l.Losses, s.Now, quarantineWindow, false), s.Now)
	if s.forgiveOutage() || s.quarantineEnd(l.Losses) == 0 {
		return
	}
	l.Quarantine = s.quarantineEnd(l.Losses)
	s.noteNode(n, NodeQuarantined, "the node has reached QuarantineThreshold losses within an hour, so it is the last choice for QuarantineDuration")
}

// quarantineEnd returns the end of the quarantine that a node's losses have earned, or 0 for none.
func (s *State) quarantineEnd(losses []time.Duration) time.Duration {
	c := s.Config.Cluster
	if c.QuarantineThreshold == 0 || c.QuarantineDuration == 0 || c.QuarantineThreshold == Infinite || uint32(len(losses)) < c.QuarantineThreshold {
		return 0
	}
	return losses[len(losses)-1] + seconds(c.QuarantineDuration)
}

// forgiveOutage takes back the latest loss of each node if no node has outlived the losses within
// outageWindow, and reports whether it did. The planner learns of a total outage one node at a
// time, and the first nodes may be up again before the last one is declared down.
func (s *State) forgiveOutage() bool {
	var lost []uint32
	first, longestUp := s.Now, s.Now+1
	for _, n := range s.index.nodes {
		switch l := s.Live.Nodes[n]; {
		case l == nil:
		case len(l.Losses) > 0 && s.Now-l.Losses[len(l.Losses)-1] < outageWindow:
			lost, first = append(lost, n), min(first, l.Losses[len(l.Losses)-1])
		case l.Up:
			longestUp = min(longestUp, l.Since)
		}
	}
	if len(lost) < 2 || longestUp < first {
		return false
	}
	for _, n := range lost {
		l := s.editNode(n)
		earned := l.Quarantine != 0 && l.Quarantine == s.quarantineEnd(l.Losses)
		l.Losses = l.Losses[:len(l.Losses)-1]
		if earned {
			l.Quarantine = s.quarantineEnd(l.Losses)
			s.out = append(s.out, Action{
				Kind: ActionNote, Node: n, Text: "loss not counted", Reason: s.reason("all nodes were lost at once, which does not count towards quarantine", ""),
			})
		}
	}
	return true
}

// onResumed records a suspension that has ended. It counts as no failure and no loss.
func (s *State) onResumed(e Event) {
	if !s.current(Place{e.Node, e.Incarnation}) {
		return
	}
	l := s.editNode(e.Node)
	l.Resumed, l.SuspendedFor = max(s.Now, 1), e.Duration.Round(time.Millisecond)
	resources := "resources"
	if e.Count == 1 {
		resources = "resource"
	}
	s.out = append(s.out, Action{
		Kind: ActionNote, Node: e.Node, Text: fmt.Sprintf("%s suspended %d %s for %v", s.nodeName(e.Node), e.Count, resources, l.SuspendedFor),
		Reason: s.reason("the node suspended its resources while it had no lease", ""),
	})
}

// onLease applies the hint that a node has stopped or resumed renewing its run lease.
func (s *State) onLease(n uint32, incarnation uint64, ok bool) {
	if l := s.Live.Nodes[n]; l != nil && l.Up && l.Incarnation == incarnation && l.Suspect == ok {
		s.editNode(n).Suspect = !ok
		s.all = true
	}
}
