package failover

import (
	"slices"
	"strings"
)

// In maintenance mode the cluster leaves a resource to the administrator. It does not check, start
// or restart the resource, and does not move its group. Clients' requests are still carried out,
// and a node without a lease still stops everything. DESIGN.md gives the rules.

// ValueMaintenance names the registry value that keeps the maintenance mode of a resource, a group
// or the cluster across a cold start.
const ValueMaintenance = "MaintenanceMode"

// Bits of ResourceLive.Maintenance. Each keeps the resource from being checked, restarted or moved.
// The bits below them hold the mode of a disk (diskmaintenance.go), which suspends its checks and
// the failback of its group.
const (
	MaintenanceOwn     uint32 = 0x100 // a client asked for it; also the value in requests and in the registry
	MaintenanceGroup   uint32 = 0x200 // its group is in maintenance mode
	MaintenanceCluster uint32 = 0x400 // the cluster is in maintenance mode

	maintenanceInherited = MaintenanceGroup | MaintenanceCluster
	maintenanceAny       = MaintenanceOwn | maintenanceInherited
)

// setMaintenance sets the mode of one resource. The mode is nonvolatile ([MS-CMRP] 3.1.1.1.1.2).
func (s *State) setMaintenance(id string, r *Request) answer {
	wanted := r.Value &^ maintenanceInherited
	if diskMode := wanted != 0 && wanted&MaintenanceOwn == 0; diskMode {
		if a, refused := s.refuseDiskMaintenance(id, wanted); refused {
			return a
		}
	}
	s.storeMaintenance(id, combineMaintenance(s.Live.Resources[id].Maintenance, wanted))
	s.permitRemount(id)
	return plain(CodeOK, "maintenance mode is set")
}

// storeMaintenance replaces the own mode of a resource.
func (s *State) storeMaintenance(id string, mode uint32) {
	if c := s.Config.Resources[id]; c.Maintenance != mode {
		c.Maintenance = mode
		s.recordMaintenance(Action{Resource: id, Value: mode}, c.Group, s.resourceName(id)+": ")
	}
	s.applyMaintenance(id, mode)
}

func (s *State) setGroupMaintenance(g string, r *Request) answer {
	if c, on := s.Config.Groups[g], r.Value != 0; c.Maintenance != on {
		c.Maintenance = on
		s.recordMaintenance(Action{Group: g, Value: bit(on) * MaintenanceOwn}, g, "")
	}
	return plain(CodeOK, "maintenance mode is set")
}

func (s *State) setClusterMaintenance(r *Request) answer {
	if on := r.Value != 0; s.Config.Cluster.Maintenance != on {
		s.Config.Cluster.Maintenance, s.all = on, true
		s.recordMaintenance(Action{Value: bit(on) * MaintenanceOwn}, "", "cluster ")
	}
	return plain(CodeOK, "maintenance mode is set")
}

// recordMaintenance stores a changed mode in the registry, and adds it to the history of a group.
func (s *State) recordMaintenance(persist Action, g, subject string) {
	persist.Kind, persist.Name = ActionPersist, ValueMaintenance
	persist.Reason = s.reason("maintenance mode must survive a restart of the cluster", "")
	s.out = append(s.out, persist)
	switch {
	case persist.Value == 0:
		s.note(g, subject+"maintenance mode off", s.reason("checks and recovery resume, unless another maintenance mode applies", ""))
	case persist.Value&MaintenanceUnmounts != 0:
		s.note(g, subject+"maintenance mode on", s.reason("the disk is not mounted, and its dependents stay offline", ""))
	case persist.Value&MaintenanceOwn == 0:
		s.note(g, subject+"maintenance mode on", s.reason("the disk is not checked", ""))
	default:
		s.note(g, subject+"maintenance mode on", s.reason("nothing is checked, restarted or moved automatically", ""))
	}
}

// inheritedMaintenance returns the bits that the members of a group have from it and the cluster.
func (s *State) inheritedMaintenance(g string) uint32 {
	c := s.Config.Groups[g]
	return bit(c != nil && c.Maintenance)*MaintenanceGroup | bit(s.Config.Cluster.Maintenance)*MaintenanceCluster
}

// unmanaged reports whether a resource is in maintenance mode. It does not rely on the inherited
// bits of the record, which a full step updates only later.
func (s *State) unmanaged(r string) bool {
	l := s.Live.Resources[r]
	return l.Maintenance&MaintenanceOwn != 0 || s.inheritedMaintenance(l.Group) != 0
}

// leftAlone reports whether a resource is in maintenance mode, and no client has asked for it.
func (s *State) leftAlone(r string) bool { return !s.Live.Resources[r].Requested && s.unmanaged(r) }

// pinned reports whether maintenance mode keeps a group on its owner.
func (s *State) pinned(g string) bool {
	return s.inheritedMaintenance(g) != 0 || slices.ContainsFunc(s.members(g), s.unmanaged)
}

// syncMaintenance passes the modes of a group and the cluster on to the members.
func (s *State) syncMaintenance(g string) {
	for _, r := range s.members(g) {
		s.applyMaintenance(r, s.Live.Resources[r].Maintenance&^maintenanceInherited)
	}
}

// applyMaintenance updates the record of a resource from its own mode and the inherited ones.
func (s *State) applyMaintenance(r string, own uint32) {
	l := s.Live.Resources[r]
	before, now := l.Maintenance, own|s.inheritedMaintenance(l.Group)
	if before == now {
		return
	}
	s.editResource(r).Maintenance = now
	switch was, is := before&maintenanceAny != 0, now&maintenanceAny != 0; {
	case is && !was:
		s.enterMaintenance(r)
	case was && !is:
		s.leaveMaintenance(r)
	}
}

// enterMaintenance cancels the restart that a resource waits for. A start or move in progress is
// completed, because stopping halfway would cause an outage.
func (s *State) enterMaintenance(r string) {
	l := s.editResource(r)
	g := s.Live.Groups[l.Group]
	l.Requested = l.Requested || g.Move != nil || g.Migration != nil || g.Start != nil && g.Start.Status != StatusAntiAffinity || s.unsettled(r)
	if l.State == ResourceFailed && l.RestartAt != 0 && !l.Requested {
		s.decideRecovery(r, RetryHere)
	}
}

// leaveMaintenance returns a resource to the cluster's control, with no failures counted.
func (s *State) leaveMaintenance(r string) {
	l := s.editResource(r)
	l.Requested = false
	s.resetFailures(r)
	s.requireProbe(r)
	g, group := l.Group, s.editGroup(l.Group)
	if !s.up(group.Owner) || group.Move != nil || s.satisfied(g) {
		return
	}
	group.Parked = s.misplaced(g)
	if s.stopped(g) && group.Start == nil { // in the usual order
		group.Start = &Start{Since: s.Now, Priority: true, Providers: true, Planned: true}
	}
}

// staleProbe is a value of ResourceLive.Probed that matches no identity.
const staleProbe = "stale"

// requireProbe has all possible owners probed before the next start of a resource, because an
// administrator may have started it by hand.
func (s *State) requireProbe(r string) {
	if s.Config.Resources[r].Identity != "" {
		l := s.editResource(r)
		l.Probed, l.Probe = staleProbe, nil
	}
}

// permit lets resources in maintenance mode stop and start for a client's request.
func (s *State) permit(resources ...string) {
	for _, r := range resources {
		if s.unmanaged(r) {
			s.editResource(r).Requested = true
			s.requireProbe(r)
		}
	}
}

// permitRestart lets a running dependent follow the restart of a provider.
func (s *State) permitRestart(d string) {
	if s.Live.Resources[d].At != nil {
		s.permit(append(s.allProviders(d), d)...)
	}
}

// endPermits leaves the members of a group alone again once their requests are carried out.
func (s *State) endPermits(g string, want, stop map[string]bool) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.Requested && s.Live.Groups[g].Move == nil && (s.online(r) && !stop[r] || l.At == nil && !want[r]) {
			s.editResource(r).Requested = false
		}
	}
}

// holdFailed leaves a resource Failed that has failed in maintenance mode.
func (s *State) holdFailed(f *failure, _ Reason) {
	f.live.Maintenance |= s.inheritedMaintenance(f.g) // so that the end of the mode is noticed
	f.live.Requested, f.live.Recovery = false, "it is in maintenance mode"
}

// handStartReason is the Stray.Reason for a resource whose owner was lost in maintenance mode.
const handStartReason = "the node was lost during maintenance mode, and a copy that was started by hand may still run there"

// suspectHandStart blocks a resource in maintenance mode whose owner has lost its lease without
// proof that it stopped. The guardian may not know a copy that an administrator has started.
func (s *State) suspectHandStart(r string, at Place) {
	l, c := s.Live.Resources[r], s.Config.Resources[r]
	g := s.Live.Groups[l.Group]
	if !s.Config.Cluster.Strays || c == nil || c.Identity == "" || g == nil || g.Owner != at.Node || !s.current(at) ||
		!s.unmanaged(r) && !s.instanceUnmanaged(r, at.Node) {
		return
	}
	x, _ := l.strayOn(at.Node) // keeps the wait for a clean stop
	x.Node, x.Incarnation, x.Reason, x.Unconfirmed = at.Node, at.Incarnation, handStartReason, false
	s.setStray(r, x)
}

// pinnedOn describes the groups that maintenance mode keeps on a node, or returns "".
func (s *State) pinnedOn(n uint32) string {
	const maxNames = 5
	var names []string
	for _, g := range s.index.groups {
		if s.Live.Groups[g].Owner != n || !s.pinned(g) {
			continue
		}
		if len(names) == maxNames {
			names = append(names, "and more")
			break
		}
		names = append(names, s.groupName(g))
	}
	if names == nil {
		return ""
	}
	return "in maintenance mode: " + strings.Join(names, ", ")
}
