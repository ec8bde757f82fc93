package failover

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Stray is a copy of a resource that may run on a node although the plan does not have it there.
// The resource starts nowhere while it has one.
type Stray struct {
	Node        uint32 `json:"node"`
	Incarnation uint64 `json:"incarnation,omitempty"` // the reporter; 0 after a cold start
	Reason      string `json:"reason,omitempty"`      // why it is not proved stopped
	// Unconfirmed means that the probe failed or hangs, so nothing shows that the copy exists.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Stopping means that the node's first stop of the copy is slow, but has not failed.
	Stopping bool `json:"stopping,omitempty"`
	// StopTime, in milliseconds, and Until are set if a lost node is stopping the copy cleanly. The
	// node has killed it by Until.
	StopTime uint32        `json:"stopTime,omitempty"`
	Until    time.Duration `json:"until,omitempty"`
	Outside  bool          `json:"outside,omitempty"` // the time is for outside work, and no CleanStopTime
}

// ValueMayRunOn and a node id form the name of the registry value that keeps a stray for the next
// cold start: the milliseconds to wait for that node, Infinite for no limit, or 0.
const ValueMayRunOn = "MayRunOn"

// reportTimeout limits how long starts wait for the report of a node that has just come up.
const reportTimeout = 5 * time.Second

// onStray records that a node cannot prove a resource stopped.
func (s *State) onStray(e Event) {
	l := s.Live.Resources[e.Resource]
	if l == nil || !s.current(Place{e.Node, e.Incarnation}) {
		return
	}
	old, known := l.strayOn(e.Node)
	now := Stray{Node: e.Node, Incarnation: e.Incarnation, Reason: e.Text, Unconfirmed: e.Unconfirmed, Stopping: e.Stopping}
	if known && !old.Unconfirmed {
		now.Unconfirmed = false // a failed probe does not refute an earlier finding
	}
	if now == old {
		return
	}
	s.setStray(e.Resource, now)
	if !now.Unconfirmed {
		s.onCopyFound(e.Resource, e.Node)
	}
	if old.Incarnation != now.Incarnation {
		s.note(l.Group, s.resourceName(e.Resource)+": not proved stopped on "+s.nodeName(e.Node),
			s.reason("a copy may still run there, so the resource starts nowhere", ""))
	}
}

// onAbsent records the proof that no copy of a resource runs on a node.
func (s *State) onAbsent(e Event) {
	l, at := s.Live.Resources[e.Resource], Place{e.Node, e.Incarnation}
	if l == nil || !s.current(at) {
		return
	}
	if e.Text != "" {
		s.onCopyFound(e.Resource, e.Node)
	}
	if p := l.Probe; p != nil && p.Number == e.Number && slices.Contains(p.Pending, at) {
		p = s.editResource(e.Resource).Probe
		p.Pending = slices.DeleteFunc(p.Pending, func(q Place) bool { return q == at })
	}
	if s.dropStrays(e.Resource, func(x Stray) bool { return x.Node == e.Node }) || e.Text != "" {
		s.note(l.Group, s.resourceName(e.Resource)+": proved stopped on "+s.nodeName(e.Node),
			s.reason("no copy runs there any more", ""))
	}
}

// onChecked records that a new incarnation has reported all its strays. Everything else that
// earlier incarnations of the node ran is proved stopped.
func (s *State) onChecked(at Place) {
	if !s.current(at) || !s.Live.Nodes[at.Node].Unchecked {
		return
	}
	s.editNode(at.Node).Unchecked = false
	s.all = true
	s.forgetEarlier(at)
}

// forgetEarlier releases the resources that earlier incarnations of a node have blocked.
func (s *State) forgetEarlier(at Place) {
	resources := sortedKeys(s.Live.Resources)
	for _, r := range resources {
		s.dropStrays(r, func(x Stray) bool { return x.Node == at.Node && x.Incarnation < at.Incarnation })
	}
	s.unblockDisks(at.Node, resources)
}

// awaitsReport reports whether starts wait for a node that has not listed its strays yet.
func (s *State) awaitsReport() bool {
	return slices.ContainsFunc(s.index.nodes, func(n uint32) bool {
		l := s.Live.Nodes[n]
		return l != nil && l.Unchecked && s.Now < l.Since+reportTimeout
	})
}

// confirmStopped applies a client's request to bring resources online: the client asserts that no
// node which is down still runs them. A clean stop is not cut short, because it ends by itself.
func (s *State) confirmStopped(resources []string) {
	for _, r := range resources {
		s.dropStrays(r, func(x Stray) bool { return x.Until == 0 && !s.up(x.Node) })
		for i, x := range s.Live.Resources[r].Strays {
			if x.Reason != "" && !s.up(x.Node) {
				s.editResource(r).Strays[i].Reason = "" // only the clean stop remains
			}
		}
	}
	s.unblockDisks(NodeNone, resources)
}

// Blocks reports whether the stray keeps a resource from starting. A failed probe on a node that is
// not a possible owner does not.
func (x Stray) Blocks(c *ResourceConfig) bool {
	return !x.Unconfirmed || c.PossibleOwners == nil || slices.Contains(c.PossibleOwners, x.Node)
}

// refusal returns why a stray or an unanswered probe keeps a resource from starting, or "".
func (s *State) refusal(r string) string {
	for _, x := range s.Live.Resources[r].Strays {
		if x.Until == 0 && x.Blocks(s.Config.Resources[r]) && !s.probeAwaits(r, x) {
			return "not started, because it may run on " + s.nodeName(x.Node)
		}
	}
	if s.probeOverdue(r) {
		return "not started, because " + s.nodeName(s.unanswered(r)[0].Node) + " does not answer the probe"
	}
	return ""
}

// probeAwaits reports whether a stray is still being stopped for a probe. The start waits for that
// probe, so it need not be refused yet.
func (s *State) probeAwaits(r string, x Stray) bool {
	waits := s.Config.Cluster.Strays && !s.Live.Resources[r].Ticket.received() && !s.probeOverdue(r)
	return x.Stopping && waits && slices.Contains(s.unanswered(r), Place{x.Node, x.Incarnation})
}

// refuse shows a resource as Failed that may not start, so that clients do not wait for it. No
// restart or failover follows: the resource could not start on another node either.
func (s *State) refuse(r string) {
	if s.Live.Resources[r].State == ResourceFailed {
		return
	}
	s.setFailed(r, CodeInvalidState, s.refusal(r))
	l := s.editResource(r)
	l.Refused, l.RestartAt = true, 0
}

// parkWaiting has a group look for another node if its owner is paused or ruled out while a member
// waits for a report, a probe or a stray.
func (s *State) parkWaiting(g string, want map[string]bool) {
	waits := func(r string) bool {
		l := s.Live.Resources[r]
		return want[r] && l.At == nil && (l.Probe != nil || len(l.Strays) > 0 || l.State == ResourceOnlinePending && s.awaitsReport())
	}
	if l := s.Live.Groups[g]; !l.Parked && s.up(l.Owner) && slices.ContainsFunc(s.members(g), waits) && s.misplaced(g) {
		s.editGroup(g).Parked = true
	}
}

// endRefusals lets the members of a group start again whose copies are proved stopped.
func (s *State) endRefusals(g string) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if !l.Refused || l.State == ResourceFailed && s.refusal(r) != "" {
			continue
		}
		s.editResource(r).Refused = false
		if l.State == ResourceFailed {
			s.setState(r, ResourceOffline)
		}
	}
}

// current reports whether a place is the running incarnation of its node.
func (s *State) current(at Place) bool {
	l := s.Live.Nodes[at.Node]
	return l != nil && l.Up && l.Incarnation == at.Incarnation
}

func (l *ResourceLive) strayOn(n uint32) (Stray, bool) {
	if i := slices.IndexFunc(l.Strays, func(x Stray) bool { return x.Node == n }); i >= 0 {
		return l.Strays[i], true
	}
	return Stray{}, false
}

// setStray adds a stray, or replaces the one on the same node.
func (s *State) setStray(r string, x Stray) {
	l := s.editResource(r)
	l.Strays = append(slices.DeleteFunc(l.Strays, func(y Stray) bool { return y.Node == x.Node }), x)
	slices.SortFunc(l.Strays, func(a, b Stray) int { return cmp.Compare(a.Node, b.Node) })
}

// dropStrays removes the strays for which gone is true, and reports whether there were any.
func (s *State) dropStrays(r string, gone func(Stray) bool) bool {
	if !slices.ContainsFunc(s.Live.Resources[r].Strays, gone) {
		return false
	}
	l := s.editResource(r)
	l.Strays = slices.DeleteFunc(l.Strays, gone)
	return true
}

// restoreStrays creates the strays that the registry has kept across a cold start.
func (s *State) restoreStrays(r string) {
	kept := s.Config.Resources[r].MayRunOn
	for _, n := range slices.Sorted(maps.Keys(kept)) {
		if kept[n] == Infinite {
			s.setStray(r, Stray{Node: n, Reason: "it could not be stopped before the cluster restarted"})
		} else {
			s.setStray(r, s.stopping(Place{Node: n}, min(kept[n], MaxStopTime)))
		}
	}
}

// persistStrays stores in the registry which nodes a cold start must wait for, for each resource
// that the step has changed.
func (s *State) persistStrays() {
	var stale []string
	for r := range s.Changed.Resources {
		if c := s.Config.Resources[r]; c != nil && !maps.Equal(c.MayRunOn, s.mayRunOn(r)) {
			stale = append(stale, r)
		}
	}
	slices.Sort(stale)
	for _, r := range stale {
		c, now := s.Config.Resources[r], s.mayRunOn(r)
		nodes := slices.AppendSeq(slices.Collect(maps.Keys(now)), maps.Keys(c.MayRunOn))
		slices.Sort(nodes)
		for _, n := range slices.Compact(nodes) {
			if now[n] != c.MayRunOn[n] {
				s.out = append(s.out, Action{
					Kind: ActionPersist, Resource: r, Name: ValueMayRunOn + itoa(n), Value: now[n],
					Reason: s.reason("a cold start must know where a resource may still run", ""),
				})
			}
		}
		c.MayRunOn = now
	}
}

// mayRunOn returns what ResourceConfig.MayRunOn should hold for a resource.
func (s *State) mayRunOn(r string) (waits map[uint32]uint32) {
	add := func(n, wait uint32) {
		if waits == nil {
			waits = map[uint32]uint32{}
		}
		waits[n] = max(waits[n], wait)
	}
	l := s.Live.Resources[r]
	if l == nil {
		return nil
	}
	if wait := max(l.StopWait, l.OutsideWait); l.At != nil && wait != 0 {
		add(l.At.Node, wait)
	}
	for _, x := range l.Strays {
		if !x.Unconfirmed {
			add(x.Node, cmp.Or(x.StopTime, Infinite))
		}
	}
	return waits
}
