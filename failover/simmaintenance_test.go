package failover

import (
	"fmt"
	"slices"
	"time"
)

// maintenanceSpan limits how long most simulated maintenance modes last.
const maintenanceSpan = 40 * time.Minute

// toggleMaintenance turns the maintenance mode of a resource, a group or the cluster on or off.
func (w *world) toggleMaintenance() {
	group, resource := pick(w.r, sortedKeys(w.s.Config.Groups)...), pick(w.r, sortedKeys(w.s.Config.Resources)...)
	r := pick(w.r,
		Request{Kind: RequestSetMaintenance, Object: resource}, Request{Kind: RequestSetMaintenance, Object: resource},
		Request{Kind: RequestGroupMaintenance, Object: group}, Request{Kind: RequestClusterMaintenance})
	off := r
	r.Value = MaintenanceOwn
	w.ask(&r)
	w.after(w.upTo(maintenanceSpan/4), func() { w.startByHand(resource) })
	if w.chance(90) { // otherwise it lasts until all faults have ended
		w.after(w.upTo(maintenanceSpan), func() { w.ask(&off) })
	}
}

// endMaintenance turns every maintenance mode off.
func (w *world) endMaintenance() {
	w.ask(&Request{Kind: RequestClusterMaintenance})
	for _, g := range sortedKeys(w.s.Config.Groups) {
		w.ask(&Request{Kind: RequestGroupMaintenance, Object: g})
	}
	for _, r := range sortedKeys(w.s.Config.Resources) {
		w.ask(&Request{Kind: RequestSetMaintenance, Object: r})
	}
}

// startByHand makes an administrator start a stopped resource in maintenance mode on any node. The
// cluster must find that copy before it starts its own.
func (w *world) startByHand(r string) {
	l, n := w.s.Live.Resources[r], pick(w.r, w.sortedNodes()...)
	if inMaintenance(w.s, r) && w.s.Config.Resources[r].Identity != "" && l.At == nil && !l.Requested && n.connected && !w.calm {
		n.foreign[r] = true
	}
}

// inMaintenance reports, from the configuration alone, whether a resource is in maintenance mode.
func inMaintenance(s *State, r string) bool {
	c := s.Config.Resources[r]
	return c.Maintenance == MaintenanceOwn || s.Config.Groups[c.Group].Maintenance || s.Config.Cluster.Maintenance
}

func groupInMaintenance(s *State, g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool { return inMaintenance(s, r) })
}

// noteMaintenance updates the checker's bookkeeping from the event, before it sees the actions.
func (c *checker) noteMaintenance(before snapshot, e Event, s *State) {
	for r, cfg := range s.Config.Resources {
		if !inMaintenance(s, r) || e.Kind == EventRequest && touches(e.Request, cfg.Group, s) {
			delete(c.frozen, r)
		}
		if before.modes[r] != s.Live.Resources[r].Maintenance {
			c.restarts[r] = nil
		}
		lost := e.Kind == EventNodeDown && e.Expired && before.owners[cfg.Group] == e.Node && before.up[e.Node] == e.Incarnation
		if lost && cfg.Identity != "" && inMaintenance(s, r) {
			c.strays[simCopy{r, e.Node}] = e.Incarnation
		}
	}
}

// touches reports whether a request may start members of a group.
func touches(r *Request, g string, s *State) bool {
	switch r.Kind { //nolint:exhaustive // the others start nothing in maintenance mode
	case RequestOnlineGroup, RequestMoveGroup, RequestMoveGroupTo:
		return r.Object == g
	case RequestEvictNode:
		return true
	case RequestOnlineResource, RequestOfflineResource, RequestRestartResource:
		return slices.Contains(s.members(g), r.Object)
	}
	return false
}

// leftAlone verifies that only clients start resources in maintenance mode, and move their groups.
// A resource counts as frozen once it is online in a group at rest.
func (c *checker) leftAlone(before snapshot, s *State, actions []Action) error {
	byClient := func(kind MoveKind) bool { return kind == MoveClient || kind == MoveEvict }
	for _, a := range actions {
		switch {
		case a.Kind == ActionOnline && c.frozen[a.Resource]:
			return fmt.Errorf("%s starts in maintenance mode, and no client asked for it", a.Resource)
		case a.Kind != ActionMoved:
		case before.pinned[a.Group] && groupInMaintenance(s, a.Group) && before.moves[a.Group] == "" && !byClient(a.Move.Kind) && a.Move.Kind != MoveColdStart:
			return fmt.Errorf("%s moves in maintenance mode: %s", a.Group, a.Move.Kind)
		}
	}
	for g, l := range s.Live.Groups {
		if l.Move != nil && before.moves[g] == "" && before.pinned[g] && groupInMaintenance(s, g) && !byClient(l.Move.Kind) {
			return fmt.Errorf("%s begins to move in maintenance mode: %s", g, l.Move.Kind)
		}
		evicted := s.up(l.Owner) && s.Live.Nodes[l.Owner].Vacate != nil && s.Live.Nodes[l.Owner].Vacate.Kind == MoveEvict
		for _, r := range s.members(g) {
			atRest := l.Move == nil && !s.busy(g) && !s.Live.Cluster.Unfinished && s.Live.Resources[r].State == ResourceOnline
			c.frozen[r] = !evicted && (c.frozen[r] || atRest && inMaintenance(s, r))
		}
	}
	return nil
}
