package failover

import (
	"slices"
	"time"

	"clusd/internal/api/migration"
)

// This file takes a planned move of a group with guests through the phases of a migration. No rule
// here decides which memory a start may use. ticket.go does.

const (
	// checkTime limits how long a target may take to admit a guest.
	checkTime = 2 * time.Minute
	// resumeTime limits how long a sent guest waits for a start that is not under way.
	resumeTime = 2 * time.Minute
)

// Migration is the part of a move that keeps the memory of guests. It outlasts the move until they
// run again. It is replaced, never modified.
type Migration struct {
	Kind  migration.Kind  `json:"kind,omitempty"` // unset while it waits
	Phase migration.Phase `json:"phase"`
	From  uint32          `json:"from"`
	To    uint32          `json:"to"`
	Cause MoveKind        `json:"cause"`
	Since time.Duration   `json:"since"`
	Until time.Duration   `json:"until,omitempty"` // the end of the phase, if it has one

	Refused []uint32 `json:"refused,omitempty"` // the targets that have not admitted a guest
	// Refusal says why the first target was given up. While Resuming, it says why a restore has failed.
	Refusal string `json:"refusal,omitempty"`
	Lost    bool   `json:"lost,omitempty"` // a guest has lost its memory
}

// in reports whether a migration is in one of the phases. m may be nil.
func (m *Migration) in(phases ...migration.Phase) bool {
	return m != nil && slices.Contains(phases, m.Phase)
}

// awaitsMigration reports whether a group has a migration that has not stopped any member yet.
func (l *GroupLive) awaitsMigration() bool {
	return l.migrates() && l.Migration.in(migration.Waiting, migration.Checking)
}

// migrates reports whether the present move of a group is its migration.
func (l *GroupLive) migrates() bool { return l.Move != nil && l.Move.Migrates && l.Migration != nil }

// awaitsEarlierMigration reports whether the move of a group waits until an earlier migration has
// settled. That move is a recovery, or the fallback of a node's shutdown.
func (l *GroupLive) awaitsEarlierMigration() bool {
	return l.Migration != nil && l.Move != nil && !l.Move.Migrates
}

// setPhase is editMigration for a new phase.
func (s *State) setPhase(g string, phase migration.Phase) *Migration {
	m := s.editMigration(g)
	m.Phase, m.Until = phase, 0
	if phase == migration.Checking {
		m.Until = s.Now + checkTime
	}
	if phase == migration.Resuming || phase == migration.Returning {
		m.Until = s.Now + resumeTime
	}
	s.agenda.migrations[g] = true
	return m
}

// editMigration replaces the migration of a group with a copy, and returns that for modification.
func (s *State) editMigration(g string) *Migration {
	l := s.editGroup(g)
	l.Migration = clonePointer(l.Migration)
	return l.Migration
}

// migrationOf returns the migration of a resource's group, or nil.
func (s *State) migrationOf(r string) *Migration {
	if l := s.Live.Resources[r]; l != nil && s.Live.Groups[l.Group] != nil {
		return s.Live.Groups[l.Group].Migration
	}
	return nil
}

// migrating reports whether a group has a migration, or a guest that is being saved or restored. No
// planned move begins meanwhile, because it would cost the guest its memory.
func (s *State) migrating(g string) bool {
	return s.Live.Groups[g].Migration != nil || slices.ContainsFunc(s.members(g), func(r string) bool {
		t := s.Live.Resources[r].Ticket
		return t != nil && !t.at(TicketSent) && s.stuck(g) == ""
	})
}

// ticketHolders returns the members of a group whose ticket belongs to a move, and is in one of the
// stages.
func (s *State) ticketHolders(g string, stages ...TicketStage) (list []string) {
	for _, r := range s.members(g) {
		if t := s.Live.Resources[r].Ticket; t.moves() && slices.Contains(stages, t.Stage) {
			list = append(list, r)
		}
	}
	return list
}

// beginMigration makes the move of a group a migration, if it should be one. planMigration calls it
// again if an earlier migration must be settled first.
func (s *State) beginMigration(g string, m *Move) {
	l := s.Live.Groups[g]
	m.Migrates = false
	if l.Migration != nil && s.ticketHolders(g, TicketSending, TicketSent, TicketResuming) != nil {
		return
	}
	s.dropMigration(g)
	if s.shouldMigrate(g, m) {
		m.Migrates = true
		s.editGroup(g).Migration = &Migration{Phase: migration.Waiting, From: l.Owner, To: m.To, Cause: m.Kind, Since: s.Now}
	}
}

// dropMigration ends the migration of a group, if it has one. Saved memory stays valid.
func (s *State) dropMigration(g string) {
	l := s.Live.Groups[g]
	if l.Migration == nil {
		return
	}
	for _, r := range s.members(g) {
		if s.Live.Resources[r].Ticket.received() {
			s.detachTicket(r)
		}
	}
	result := MigrationResult{Kind: l.Migration.Kind, From: l.Migration.From, To: l.Migration.To}
	switch waiting := s.ticketHolders(g, TicketSent, TicketResuming); {
	case !l.Migration.in(migration.Resuming) || l.Migration.Lost:
	case waiting == nil:
		s.recordMigration(g, result, "the guest has kept its memory")
	default:
		result.Failure = s.resourceName(waiting[0]) + ": it has not started on " + s.nodeName(result.To)
		s.recordMigration(g, result, "the guest stays saved until it can start")
	}
	for _, r := range s.members(g) {
		s.detachTicket(r)
	}
	s.editGroup(g).Migration = nil
	if l.Move != nil {
		l.Move.Migrates = false
	}
}

// planMigration advances the migration of a group.
func (s *State) planMigration(g string) {
	s.reviewTickets(g)
	l := s.Live.Groups[g]
	if l.Migration.in(migration.Waiting, migration.Checking, migration.Sending, migration.Moving) && !l.migrates() {
		s.abortMigration(g, "the move was called off")
	}
	if l.Migration == nil {
		return
	}
	switch l.Migration.Phase {
	case migration.Waiting:
		s.planWaiting(g)
	case migration.Checking:
		s.planChecking(g)
	case migration.Sending:
		s.planSending(g)
	case migration.Moving:
		s.planMoving(g)
	case migration.Resuming:
		s.planResuming(g)
	case migration.Aborting:
		s.planAborting(g)
	case migration.Returning:
		if l.migrates() && s.stuck(g) != "" { // the way back could take for ever
			s.dropMigration(g)
		}
	}
	if l.awaitsEarlierMigration() && l.Migration.in(migration.Resuming, migration.Returning) && s.ticketHolders(g, TicketResuming) == nil {
		s.dropMigration(g)
		s.beginMigration(g, l.Move)
	}
}

// planWaiting asks the target to admit the guests, when it is the group's turn.
func (s *State) planWaiting(g string) {
	l := s.Live.Groups[g]
	kind, guests, why := s.migrationKind(g, l.Move.Migration)
	switch {
	case l.prepares():
	case kind == migration.None && l.Move.Migration != migration.Best && why != "":
		s.abortMigration(g, why)
	case kind == migration.None:
		s.dropMigration(g)
	case s.active(l.Move.To) && s.available(l.Move.To) && (!s.hasSlot(l.Owner) || !s.hasSlot(l.Move.To)):
	case s.cannotLeave(g) != "":
		s.abortMigration(g, s.cannotLeave(g))
	case s.lostTarget(g) != "":
		s.tryOtherTarget(g, s.lostTarget(g))
	default:
		m := s.setPhase(g, migration.Checking)
		m.Kind, m.To = kind, l.Move.To
		target := Place{m.To, s.Live.Nodes[m.To].Incarnation}
		for _, r := range guests {
			s.issueTicket(r, Ticket{Kind: kind, Stage: TicketAsked, To: target})
		}
		s.decide(g, string(kind)+" migration to "+s.nodeName(m.To), s.reason("the guest can keep its memory in this move", why))
	}
}

// planChecking begins to send when the target has admitted all guests.
func (s *State) planChecking(g string) {
	m := s.Live.Groups[g].Migration
	switch {
	case s.ticketHolders(g, TicketAsked, TicketAdmitted) == nil: // the guests have stopped by themselves
		s.dropMigration(g)
	case s.cannotLeave(g) != "":
		s.abortMigration(g, s.cannotLeave(g))
	case s.lostTarget(g) != "":
		s.tryOtherTarget(g, s.lostTarget(g))
	case s.ticketHolders(g, TicketAsked) == nil && s.unfitTarget(g, m.To) == "":
		s.setPhase(g, migration.Sending)
	case s.Now >= m.Until:
		s.refuseTarget(g, or(s.unfitTarget(g, m.To), s.nodeName(m.To)+" has not answered in time"))
	}
}

// planSending lets the rest of the group stop when no guest is left to send. A save needs no target
// yet, so only a live migration ends for a target that may recover.
func (s *State) planSending(g string) {
	m := s.Live.Groups[g].Migration
	switch {
	case s.ticketHolders(g, TicketAsked, TicketAdmitted, TicketSending) != nil:
		why := or(s.cannotLeave(g), s.lostTarget(g))
		if m.Kind == migration.Live {
			why = or(why, s.unfitTarget(g, m.To))
		}
		if why != "" {
			s.abortMigration(g, why)
		}
	case s.ticketHolders(g, TicketSent) != nil:
		s.setPhase(g, migration.Moving)
	default:
		s.dropMigration(g)
	}
}

// planMoving gives a move up that cannot finish. Otherwise finishMove follows.
func (s *State) planMoving(g string) {
	m := s.Live.Groups[g].Move
	switch {
	case s.stuck(g) != "":
		s.abortMigration(g, s.cannotLeave(g))
	case m.Named && s.liveTarget(g) == NodeNone && (!s.active(m.To) || !s.available(m.To)):
		s.abortMigration(g, s.unfitTarget(g, m.To))
	}
}

// runningWithGuests returns the guests of a group that may be running, and their providers.
func (s *State) runningWithGuests(g string) map[string]bool {
	runs := map[string]bool{}
	for _, r := range s.members(g) {
		if s.Config.Resources[r].Guest && s.Live.Resources[r].At != nil {
			for _, p := range append(s.allProviders(r), r) {
				runs[p] = s.Live.Resources[p].At != nil && !s.Live.Resources[p].Bounce
			}
		}
	}
	return runs
}

// runsWhileSending returns the members that go on running while guests are sent. These are the
// guests and their providers. In a quick migration, so are all members that need no guest.
func (s *State) runsWhileSending(g string) map[string]bool {
	runs := map[string]bool{}
	for _, r := range s.members(g) {
		runs[r] = s.Live.Resources[r].At != nil && s.Live.Groups[g].Migration.Kind == migration.Quick
	}
	for _, r := range s.ticketHolders(g, TicketAdmitted, TicketSending, TicketSent) {
		for _, d := range s.above(r, s.relies) {
			runs[d] = false
		}
	}
	for _, r := range s.ticketHolders(g, TicketAdmitted, TicketSending) {
		for _, p := range append(s.allProviders(r), r) {
			runs[p] = s.Live.Resources[p].At != nil
		}
	}
	for r := range runs {
		runs[r] = runs[r] && !s.Live.Resources[r].Bounce
	}
	return runs
}

// maySend reports whether an admitted guest may be sent now. The members that must stop before it
// have stopped.
func (s *State) maySend(r string) bool {
	g := s.Live.Resources[r].Group
	l := s.Live.Groups[g]
	if !l.migrates() || !l.Migration.in(migration.Sending) {
		return false
	}
	first := s.members(g)
	if l.Migration.Kind == migration.Quick {
		first = s.above(r, s.relies)
	}
	return !slices.ContainsFunc(first, func(d string) bool { return d != r && s.Live.Resources[d].At != nil })
}

// sendGuests orders the Offline of each guest that may be sent.
func (s *State) sendGuests(g string) {
	for _, r := range s.ticketHolders(g, TicketAdmitted) {
		if s.online(r) && s.maySend(r) {
			s.halt(r, false, "the guest hands its memory over for the move")
		}
	}
}

// liveTarget returns the node that holds the sent memory of a group's guest, or NodeNone.
func (s *State) liveTarget(g string) uint32 {
	for _, r := range s.ticketHolders(g, TicketSent) {
		if t := s.Live.Resources[r].Ticket; t.received() && s.current(t.To) && s.up(t.To.Node) {
			return t.To.Node
		}
	}
	return NodeNone
}

// migrationTarget returns the node on which the move of a group must end for the sake of its guests,
// or NodeNone. That node may be paused.
func (s *State) migrationTarget(g string) uint32 {
	l := s.Live.Groups[g]
	if l.migrates() && l.Migration.in(migration.Returning) && s.up(l.Migration.From) {
		return l.Migration.From
	}
	return s.liveTarget(g)
}

// arriveWithGuests lets a group that has a new owner resume its guests at once.
func (s *State) arriveWithGuests(g string, m *Move) {
	l := s.Live.Groups[g]
	guests := s.ticketHolders(g, TicketSent)
	if l.Migration == nil || guests == nil || !m.Migrates {
		s.dropMigration(g)
		return
	}
	if l.Migration.in(migration.Returning) {
		s.setPhase(g, migration.Returning)
	} else {
		resuming := s.setPhase(g, migration.Resuming)
		resuming.To, resuming.Refusal = l.Owner, ""
	}
	l.Start = nil
	for _, r := range guests {
		if !s.wanted(r) && !s.takenOffline(r) && !l.Waits { // it ran against its persistent state
			s.editResource(r).Wish = WishOnline
		}
	}
}

// endMigration ends a migration whose group has settled on its owner.
func (s *State) endMigration(g string) {
	l := s.Live.Groups[g]
	m := l.Migration
	if !m.in(migration.Resuming, migration.Returning) || l.Move != nil || s.rest {
		return
	}
	if s.busy(g) && s.stuck(g) == "" || s.ticketHolders(g, TicketResuming) != nil {
		return
	}
	if waits := s.up(l.Owner) && (s.Live.Nodes[l.Owner].Suspect || s.awaitsResume(g)); !waits || s.Now >= m.Until {
		s.dropMigration(g)
	}
}

// awaitsResume reports whether a group has a guest that was sent, and should run.
func (s *State) awaitsResume(g string) bool {
	return slices.ContainsFunc(s.ticketHolders(g, TicketSent), func(r string) bool { return s.wants(g)[r] })
}

// holdInstances keeps the instances of clones running on a node that leaves, while a guest that may
// need them migrates.
func (s *State) holdInstances(n uint32) {
	v := s.Live.Nodes[n].Vacate
	if v.Kind == MoveDrain || len(s.index.cloned) == 0 || s.full() {
		return
	}
	needed := slices.ContainsFunc(s.index.groups, func(g string) bool {
		l := s.Live.Groups[g]
		here := l.Owner == n || l.Migration != nil && l.Migration.To == n || s.mayReturnTo(g, n)
		isRole := func(r string) bool { return s.Config.Resources[r].Role }
		return here && s.migrating(g) && (s.hasNeeds(g) || slices.ContainsFunc(s.members(g), isRole))
	})
	if v.Guests != needed {
		s.editNode(n).Vacate.Guests = needed
		s.all = true
	}
}
