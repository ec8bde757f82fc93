package failover

import (
	"slices"

	"clusd/internal/api/migration"
)

// This file decides whether and when a node can receive the guests of a group.

// hasSlot reports whether MaximumParallelMigrations allows another migration from or to a node.
func (s *State) hasSlot(n uint32) bool {
	var count uint32
	for g := range s.agenda.migrations {
		if l := s.Live.Groups[g]; l.hasTurn() && (l.Migration.From == n || l.Migration.To == n) {
			count++
		}
	}
	return count < max(s.Config.Cluster.MaxMigrations, 1)
}

// hasTurn reports whether a group has a migration that no longer waits. l may be nil.
func (l *GroupLive) hasTurn() bool {
	return l != nil && l.Migration != nil && l.Migration.Phase != migration.Waiting
}

// cannotLeave returns why the guests of a group could start on no target, or "".
func (s *State) cannotLeave(g string) string {
	if stuck := s.stuck(g); stuck != "" {
		return stuck + " cannot be stopped"
	}
	if !s.Config.Cluster.Migrations {
		return "a node runs an earlier release"
	}
	for _, r := range s.members(g) {
		if s.Live.Resources[r].At != nil && s.refusal(r) != "" {
			return "a copy of " + s.resourceName(r) + " may run on another node"
		}
	}
	return ""
}

// unfitTarget returns why a node cannot receive the guests of a moving group now, or "".
func (s *State) unfitTarget(g string, n uint32) string {
	if s.Config.Nodes[n] == nil {
		return "the target has left the cluster"
	}
	l := s.Live.Groups[g]
	why := s.excluded(choice{group: g, not: l.Owner, run: true, ignoreAffinity: l.Move.Flags&MoveIgnoreAffinity != 0}, n)
	switch {
	case why != "":
	case s.Live.Nodes[n].Suspect:
		why = "not renewing its lease"
	case slices.ContainsFunc(s.members(g), func(r string) bool { return s.Config.Resources[r].Guest && s.online(r) && !s.fits(r, n) }):
		why = "not a possible owner" // of a guest that runs against its persistent state
	default:
		return ""
	}
	return s.nodeName(n) + " cannot take the group (" + why + ")"
}

// lostTarget returns why a migration should not wait for its target, or "". A late lease or an
// instance without a score may be a matter of seconds.
func (s *State) lostTarget(g string) string {
	for _, r := range s.ticketHolders(g, TicketAsked, TicketAdmitted, TicketSending) {
		if to := s.Live.Resources[r].Ticket.To; !s.current(to) {
			return s.nodeName(to.Node) + " went down"
		}
	}
	n := s.Live.Groups[g].Move.To
	if s.active(n) && s.available(n) && s.couldHost(g, n) && (s.Live.Nodes[n].Suspect || s.groupUnfit(g, n) != "") {
		return ""
	}
	return s.unfitTarget(g, n)
}

// refuseTarget is tryOtherTarget for a target that must not be asked again.
func (s *State) refuseTarget(g, why string) {
	m := s.editMigration(g)
	m.Refused = append(slices.Clip(m.Refused), m.To)
	s.tryOtherTarget(g, why)
}

// tryOtherTarget handles a target that cannot take the guests, before any member has stopped.
func (s *State) tryOtherTarget(g, why string) {
	l := s.Live.Groups[g]
	for _, r := range s.ticketHolders(g, TicketAsked, TicketAdmitted) {
		s.voidTicket(r)
	}
	m := s.editMigration(g)
	m.Refusal = or(m.Refusal, why)
	c := s.choiceOf(g, l.Move)
	c.run = true
	c.against = func(n uint32) string {
		if slices.Contains(m.Refused, n) || s.unfitTarget(g, n) != "" {
			return "cannot receive the guest"
		}
		return ""
	}
	to, considered := s.choose(c)
	if to == NodeNone || l.Move.Named || l.Move.Kind == MoveFailback || l.Move.Kind == MoveReturn {
		s.abortMigration(g, m.Refusal)
		return
	}
	s.note(g, "migration to "+s.nodeName(l.Move.To)+" is not possible", Reason{Cause: why, Rule: "the group tries " + s.nodeName(to)})
	m = s.setPhase(g, migration.Waiting)
	l.Move.To, l.Move.Reason.Considered, m.To = to, considered, to
}

// onAdmission applies a target's verdict on a ticket. It may withdraw an earlier admission.
func (s *State) onAdmission(e Event) {
	l := s.Live.Resources[e.Resource]
	if l == nil || l.Ticket == nil || l.Ticket.ID != e.Ticket || l.Ticket.To != (Place{e.Node, e.Incarnation}) {
		return
	}
	group, why := s.Live.Groups[l.Group], s.resourceName(e.Resource)+": "+e.Text
	switch {
	case e.OK && l.Ticket.at(TicketAsked):
		s.editTicket(e.Resource).Stage = TicketAdmitted
	case e.OK || group == nil || !group.migrates():
	case group.Migration.in(migration.Checking):
		s.refuseTarget(l.Group, why)
	case group.Migration.in(migration.Sending):
		s.abortMigration(l.Group, why)
	}
}
