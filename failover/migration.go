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
	Refusal string   `json:"refusal,omitempty"` // the reason of the first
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

// setPhase replaces the migration of a group with a copy in a phase, and returns that for
// modification.
func (s *State) setPhase(g string, phase migration.Phase) *Migration {
	l := s.editGroup(g)
	l.Migration = clonePointer(l.Migration)
	l.Migration.Phase, l.Migration.Until = phase, 0
	if phase == migration.Checking {
		l.Migration.Until = s.Now + checkTime
	}
	if phase == migration.Resuming || phase == migration.Returning {
		l.Migration.Until = s.Now + resumeTime
	}
	return l.Migration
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

// beginMigration makes a move that has just begun a migration, if it should be one. A migration that
// has begun to send is settled first.
func (s *State) beginMigration(g string, m *Move) {
	l := s.Live.Groups[g]
	m.Migrates = false
	if l.Migration != nil && (s.ticketHolders(g, TicketSending) != nil || s.liveTarget(g) != NodeNone) {
		return
	}
	if l.Migration.in(migration.Resuming) && !m.Kind.planned() && s.ticketHolders(g, TicketSent) != nil {
		return // planResuming returns the guests
	}
	s.dropMigration(g)
	if s.shouldMigrate(g, m) {
		m.Migrates = true
		l.Migration = &Migration{Phase: migration.Waiting, From: l.Owner, To: m.To, Cause: m.Kind, Since: s.Now}
	}
}

// dropMigration ends the migration of a group. Saved memory stays valid.
func (s *State) dropMigration(g string) {
	if s.Live.Groups[g].Migration == nil {
		return
	}
	for _, r := range s.ticketHolders(g, TicketAsked, TicketAdmitted) {
		s.voidTicket(r)
	}
	l := s.editGroup(g)
	l.Migration = nil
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
	case migration.Moving: // finishMove follows
	case migration.Resuming:
		s.planResuming(g)
	case migration.Aborting:
		s.planAborting(g)
	case migration.Returning: // endMigration follows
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
	case s.unfitTarget(g, l.Move.To) != "":
		s.tryOtherTarget(g, s.unfitTarget(g, l.Move.To))
	case s.migrationsOn(l.Owner) < s.maxMigrations() && s.migrationsOn(l.Move.To) < s.maxMigrations():
		m := s.setPhase(g, migration.Checking)
		m.Kind, m.To = kind, l.Move.To
		target := Place{m.To, s.Live.Nodes[m.To].Incarnation}
		for _, r := range guests {
			s.issueTicket(r, Ticket{Kind: kind, Stage: TicketAsked, To: target})
		}
		s.decide(g, string(kind)+" migration to "+s.nodeName(m.To), s.reason("the move is planned, so the guest keeps its memory", why))
	}
}

// maxMigrations returns how many migrations may involve one node at a time.
func (s *State) maxMigrations() uint32 { return max(s.Config.Cluster.MaxMigrations, 1) }

// migrationsOn counts the migrations from or to a node that have had their turn.
func (s *State) migrationsOn(n uint32) (count uint32) {
	for _, g := range s.candidates() {
		if m := s.Live.Groups[g].Migration; m != nil && m.Phase != migration.Waiting && (m.From == n || m.To == n) {
			count++
		}
	}
	return count
}

// unfitTarget returns why a node cannot receive the guests of a group now, or "".
func (s *State) unfitTarget(g string, n uint32) string {
	if s.Config.Nodes[n] == nil {
		return "the target has left the cluster"
	}
	if why := s.excluded(choice{group: g, not: s.Live.Groups[g].Owner, run: true, crowded: true}, n); why != "" {
		return s.nodeName(n) + " cannot take the group (" + why + ")"
	}
	if s.Live.Nodes[n].Suspect {
		return s.nodeName(n) + " is not renewing its lease"
	}
	return ""
}

// lostTarget returns why the target of the tickets that were not sent yet is unusable, or "".
func (s *State) lostTarget(g string) string {
	for _, r := range s.ticketHolders(g, TicketAsked, TicketAdmitted, TicketSending) {
		if to := s.Live.Resources[r].Ticket.To; !s.current(to) {
			return s.nodeName(to.Node) + " went down"
		}
	}
	return s.unfitTarget(g, s.Live.Groups[g].Migration.To)
}

// tryOtherTarget handles a target that cannot take the guests, before any member has stopped.
func (s *State) tryOtherTarget(g, why string) {
	l := s.Live.Groups[g]
	for _, r := range s.ticketHolders(g, TicketAsked, TicketAdmitted) {
		s.voidTicket(r)
	}
	m := s.setPhase(g, migration.Waiting)
	m.Refused, m.Refusal = append(slices.Clip(m.Refused), l.Move.To), or(m.Refusal, why)
	c := s.choiceOf(g, l.Move)
	c.run = true
	c.against = func(n uint32) string {
		if slices.Contains(m.Refused, n) {
			return "cannot receive the guest"
		}
		return ""
	}
	to, considered := s.choose(c)
	if to == NodeNone || l.Move.Named || l.Move.Kind == MoveFailback {
		s.abortMigration(g, m.Refusal)
		return
	}
	s.note(g, "migration to "+s.nodeName(l.Move.To)+" is not possible", Reason{Cause: why, Rule: "the group tries " + s.nodeName(to)})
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
		s.tryOtherTarget(l.Group, why)
	case group.Migration.in(migration.Sending):
		s.abortMigration(l.Group, why)
	}
}

// planChecking begins to send when the target has admitted all guests.
func (s *State) planChecking(g string) {
	m := s.Live.Groups[g].Migration
	switch {
	case s.ticketHolders(g, TicketAsked, TicketAdmitted) == nil: // the guests have stopped by themselves
		s.dropMigration(g)
	case s.lostTarget(g) != "":
		s.tryOtherTarget(g, s.lostTarget(g))
	case s.ticketHolders(g, TicketAsked) == nil:
		s.setPhase(g, migration.Sending)
	case s.Now >= m.Until:
		s.tryOtherTarget(g, s.nodeName(m.To)+" has not answered in time")
	}
}

// planSending lets the rest of the group stop when no guest is left to send.
func (s *State) planSending(g string) {
	switch {
	case s.ticketHolders(g, TicketAsked, TicketAdmitted, TicketSending) != nil:
		if why := s.lostTarget(g); why != "" { // this includes a member that cannot be stopped
			s.abortMigration(g, why)
		}
	case s.ticketHolders(g, TicketSent) != nil:
		s.setPhase(g, migration.Moving)
	default:
		s.dropMigration(g)
	}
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
		if t := s.Live.Resources[r].Ticket; t.Kind == migration.Live && s.current(t.To) && s.up(t.To.Node) {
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
		s.setPhase(g, migration.Resuming).To = l.Owner
	}
	l.Start = nil
	for _, r := range guests {
		if !s.wanted(r) && !s.takenOffline(r) && !l.Waits { // it ran against its persistent state
			s.editResource(r).Wish = WishOnline
		}
	}
}

// resumes reports whether a guest of a group is being resumed, or must be resumed before the group
// can move again. A stop would lose its memory.
func (s *State) resumes(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool {
		t := s.Live.Resources[r].Ticket
		return t.at(TicketResuming) || t.at(TicketSent) && t.Kind == migration.Live
	})
}

// endMigration ends a migration whose group has settled on its owner.
func (s *State) endMigration(g string) {
	l := s.Live.Groups[g]
	m := l.Migration
	if !m.in(migration.Resuming, migration.Returning) || l.Move != nil || s.busy(g) || s.rest {
		return
	}
	waits := s.up(l.Owner) && (s.Live.Nodes[l.Owner].Suspect || slices.ContainsFunc(s.ticketHolders(g, TicketSent), s.wantedInGroup))
	if waits && s.Now < m.Until {
		return
	}
	arrived := m.in(migration.Resuming) && s.ticketHolders(g, TicketSent) == nil
	if arrived && (l.Migrated == nil || l.Migrated.At < m.Since || !l.Migrated.Reboots) {
		s.recordMigration(g, MigrationResult{Kind: m.Kind, From: m.From, To: m.To}, "the guest has kept its memory")
	}
	s.dropMigration(g)
}

func (s *State) wantedInGroup(r string) bool { return s.wants(s.Live.Resources[r].Group)[r] }
