package failover

import (
	"fmt"

	"clusd/internal/api/migration"
)

// This file holds the safety rule of migrations: which start may use the memory that a stop has
// left behind. migration.md has the proof.

// Ticket is the right to use the memory of one stop of a guest once. It is replaced, never modified.
type Ticket struct {
	ID    string         `json:"id"`
	Kind  migration.Kind `json:"kind"` // Quick or Live
	Stage TicketStage    `json:"stage"`
	From  Place          `json:"from"`
	To    Place          `json:"to,omitzero"` // zero for a save without a move

	Action    uint64 `json:"action,omitempty"`    // the number of the Offline that sends
	Cancelled bool   `json:"cancelled,omitempty"` // the source should stop sending
	Retried   bool   `json:"retried,omitempty"`   // one Online has failed to use it
	Optional  bool   `json:"optional,omitempty"`  // a save that an ordinary stop may replace
}

// TicketStage says where the memory of a guest is.
type TicketStage string

// The stages of a ticket, in order.
const (
	TicketAsked    TicketStage = "asked"    // the target should check, and prepare to receive
	TicketAdmitted TicketStage = "admitted" // the Offline may follow
	TicketSending  TicketStage = "sending"  // the Offline is pending
	TicketSent     TicketStage = "sent"     // the guest runs nowhere, and its memory waits
	TicketResuming TicketStage = "resuming" // an Online has the ticket
)

// at reports whether a ticket is in a stage. t may be nil.
func (t *Ticket) at(stage TicketStage) bool { return t != nil && t.Stage == stage }

// unsent reports whether no action has had the ticket yet. t may be nil.
func (t *Ticket) unsent() bool { return t.at(TicketAsked) || t.at(TicketAdmitted) }

// moves reports whether a ticket belongs to a move, and not to a save. t may be nil.
func (t *Ticket) moves() bool { return t != nil && t.To.Node != NodeNone }

// received reports whether a paused copy of the guest waits on the target. t may be nil.
func (t *Ticket) received() bool { return t.at(TicketSent) && t.Kind == migration.Live }

// validAt reports whether an Online at a place may use the ticket. Saved memory is on the guest's
// disk, and a live copy only in the target's incarnation. t may be nil.
func (t *Ticket) validAt(place Place) bool {
	return t.at(TicketSent) && (t.Kind == migration.Quick || t.To == place)
}

// issueTicket gives a running guest a new ticket. Action numbers begin again after a cold start, but
// incarnations do not.
func (s *State) issueTicket(r string, t Ticket) {
	c := s.editCluster()
	c.Number++
	l := s.editResource(r)
	t.From = *l.At
	t.ID = fmt.Sprintf("%d-%d-%d", t.From.Node, t.From.Incarnation, c.Number)
	l.Ticket = &t
}

// editTicket replaces the ticket of a resource with a copy, and returns that for modification.
func (s *State) editTicket(r string) *Ticket {
	l := s.editResource(r)
	l.Ticket = clonePointer(l.Ticket)
	return l.Ticket
}

// voidTicket makes sure that no start uses the memory of a ticket.
func (s *State) voidTicket(r string) {
	if s.Live.Resources[r].Ticket != nil {
		s.editResource(r).Ticket = nil
	}
}

// ticketFor returns the ticket that goes with a new action, or nil. Any other start or stop voids
// the ticket. Only the clean-up after a start that has not used it keeps it.
func (s *State) ticketFor(r string, op *Op) *Ticket {
	switch t := s.Live.Resources[r].Ticket; {
	case op.Kind == ActionOnline && t.validAt(op.Place):
		t = s.editTicket(r)
		t.Stage = TicketResuming
		return t
	case op.Kind == ActionOffline && t.at(TicketAdmitted) && (!t.moves() || s.maySend(r)):
		t = s.editTicket(r)
		t.Stage, t.Action = TicketSending, op.Number
		return t
	case t.unsent():
		s.voidTicket(r)
	case t != nil && (op.Kind == ActionOnline || t.Stage != TicketSent):
		s.lostMemory(r, "it was interrupted")
	}
	return nil
}

// onTicketResult applies the end of an action that has a ticket. It reports whether the result needs
// no further handling.
func (s *State) onTicketResult(e Event) bool {
	l := s.Live.Resources[e.Resource]
	t := l.Ticket
	sends := t.at(TicketSending) && t.Action == e.Number
	switch {
	case e.Outcome == OutcomeProgress:
	case sends && e.Outcome == OutcomeStopped && e.Sent:
		s.editTicket(e.Resource).Stage = TicketSent
	case sends && e.Outcome == OutcomeKept:
		s.keptRunning(e.Resource, e.Text)
		return true
	case sends:
		s.lostMemory(e.Resource, "it stopped before its memory was handed over"+suffix(0, e.Text))
	case t.at(TicketResuming) && e.Outcome == OutcomeOnline:
		s.voidTicket(e.Resource)
	case t.at(TicketResuming):
		return s.notResumed(e)
	}
	return false
}

// keptRunning handles a guest that was not sent, and runs on at its source. That is no failure.
func (s *State) keptRunning(r, cause string) {
	l := s.dropOp(r)
	t := l.Ticket
	s.voidTicket(r)
	s.setState(r, ResourceOnline)
	l.Input = nil
	if t.moves() {
		s.abortMigration(l.Group, s.resourceName(r)+": "+or(cause, "it was not sent"))
	} else {
		s.notSaved(r, t, or(cause, "it was not saved"))
	}
}

// notResumed handles an Online that has failed with a ticket. Saved memory that is proved unused gets
// one more attempt. Otherwise the guest boots, and no failure is counted.
func (s *State) notResumed(e Event) bool {
	r := e.Resource
	l := s.Live.Resources[r]
	if t := l.Ticket; e.Outcome == OutcomeFailed && e.Retry == RetryUnspent && t.Kind == migration.Quick && !t.Retried {
		t = s.editTicket(r)
		t.Stage, t.Retried = TicketSent, true
		if s.migrationOf(r).in(migration.Resuming) {
			s.editMigration(l.Group).Refusal = s.resourceName(r) + ": " + or(e.Text, "it could not be restored")
		}
	} else {
		s.lostMemory(r, "it could not be resumed"+suffix(0, e.Text))
	}
	if e.Outcome != OutcomeFailed {
		return false
	}
	l = s.dropOp(r)
	l.Bounce, l.Force = true, true
	return true
}

// cancelSend tells the source of a guest to stop sending, and gives it a whole PendingTimeout for
// that. It reports false if the guest is not being sent, or if the source was told before.
func (s *State) cancelSend(r string) bool {
	if l := s.Live.Resources[r]; !l.Ticket.at(TicketSending) || l.Ticket.Cancelled || l.Op == nil {
		return false
	}
	s.editTicket(r).Cancelled = true
	s.extendDeadline(r)
	return true
}

// cancelOverdueSend cancels a send that has reported nothing for PendingTimeout, because a Terminate
// would destroy the guest. It reports whether it did.
func (s *State) cancelOverdueSend(r string) bool {
	if !s.cancelSend(r) {
		return false
	}
	if l := s.Live.Resources[r]; l.Ticket.moves() {
		s.abortMigration(l.Group, s.resourceName(r)+": it has made no progress within PendingTimeout")
	}
	return true
}

// lostMemory voids a ticket whose guest has stopped, so that its next start is a boot.
func (s *State) lostMemory(r, cause string) {
	l := s.Live.Resources[r]
	t := l.Ticket
	s.voidTicket(r)
	if t.moves() && s.migrationOf(r) != nil {
		s.editMigration(l.Group).Lost = true
	}
	result := MigrationResult{Kind: t.Kind, From: t.From.Node, To: t.To.Node, Failure: s.resourceName(r) + ": " + cause, Reboots: true}
	s.recordMigration(l.Group, result, "its memory is lost, so the guest boots at its next start")
}

// reviewTickets voids the tickets of a group that no start may use any more.
func (s *State) reviewTickets(g string) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		switch t := l.Ticket; {
		case t == nil:
		case t.at(TicketSending) && (l.Op == nil || l.Op.Number != t.Action), t.at(TicketResuming) && l.Op == nil:
			s.lostMemory(r, "it was interrupted")
		case t.at(TicketSent) && s.spoiled(r) != "":
			s.lostMemory(r, s.spoiled(r))
		case t.unsent() && (!s.online(r) || !t.moves() && s.wants(g)[r]): // the stop of a save was called off
			s.voidTicket(r)
		case t.moves() && s.Live.Groups[g].Migration == nil: // a leader of an earlier release has dropped it
			s.detachTicket(r)
		}
	}
}

// spoiled returns why the memory that a guest has handed over is gone or may be outdated, or "".
func (s *State) spoiled(r string) string {
	why := s.mayHaveRun(r)
	if t := s.Live.Resources[r].Ticket; why == "" && t.Kind == migration.Live && !s.current(t.To) {
		return s.nodeName(t.To.Node) + " went down after it had received the guest"
	}
	return why
}

// mayHaveRun returns why a stopped resource may have run outside of the plan, or "".
func (s *State) mayHaveRun(r string) string {
	for _, x := range s.Live.Resources[r].Strays {
		if !x.Unconfirmed {
			return "a copy of it may have run on " + s.nodeName(x.Node)
		}
	}
	if s.leftAlone(r) {
		return "it is in maintenance mode, in which an administrator may start it by hand"
	}
	return ""
}

// detachTicket handles a ticket that no migration will complete. Saved memory stays valid, as after a
// save without a move.
func (s *State) detachTicket(r string) {
	switch t := s.Live.Resources[r].Ticket; {
	case !t.moves():
	case t.unsent():
		s.voidTicket(r)
	case t.at(TicketSending):
		s.cancelSend(r)
	case t.Kind == migration.Quick:
		s.editTicket(r).To = Place{}
	case t.at(TicketSent):
		s.lostMemory(r, "it did not start on "+s.nodeName(t.To.Node))
	}
}

// onCopyFound voids the memory of a guest that has run outside of the plan.
func (s *State) onCopyFound(r string, node uint32) {
	if s.Live.Resources[r].Ticket.at(TicketSent) {
		s.lostMemory(r, "a copy of it was found on "+s.nodeName(node))
	}
	if l := s.Live.Resources[r]; l.AwaitsThaw() {
		s.voidThaw(l.Group, "a copy of "+s.resourceName(r)+" was found on "+s.nodeName(node))
	}
}

// endTicketOfRun voids the ticket of a run that has ended without handing its memory over.
func (s *State) endTicketOfRun(r string) {
	switch t := s.Live.Resources[r].Ticket; {
	case t.unsent():
		s.voidTicket(r)
	case t.at(TicketSending), t.at(TicketResuming):
		s.lostMemory(r, "its node went down")
	}
}
