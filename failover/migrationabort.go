package failover

import (
	"strings"
	"time"

	"clusd/internal/api/migration"
	"clusd/internal/api/reason"
)

// This file handles migrations that fail or are cancelled. The guest stays on its source or returns
// there, and no failure is counted.

// MigrationResult says how a migration or a save has ended. It is replaced, never modified.
type MigrationResult struct {
	At   time.Duration  `json:"at"`
	Kind migration.Kind `json:"kind,omitempty"` // unset if it ended before it had its turn
	From uint32         `json:"from"`
	To   uint32         `json:"to,omitempty"` // NodeNone for a save

	Failure   string `json:"failure,omitempty"` // "" if it succeeded
	Cancelled bool   `json:"cancelled,omitempty"`
	Reboots   bool   `json:"reboots,omitempty"` // a guest has lost its memory, or is shut down instead
}

// recordMigration stores the result of a migration, and adds it to the history.
func (s *State) recordMigration(g string, result MigrationResult, rule string) {
	if s.Live.Groups[g] == nil {
		return
	}
	result.At = s.Now
	s.editGroup(g).Migrated = &result
	what := strings.TrimSpace(string(result.Kind) + " migration to " + s.nodeName(result.To))
	if result.To == NodeNone {
		what = "save"
	}
	why := Reason{Cause: or(result.Failure, s.cause), Rule: rule}
	switch {
	case result.Cancelled:
		what += " cancelled"
	case result.Failure != "":
		what += " failed"
	default:
		s.note(g, what+" completed", why)
		return
	}
	s.decide(g, what, why)
	s.note(g, what, why)
}

// abortMigration gives a migration up. Its move ends too, unless the source is shutting down.
func (s *State) abortMigration(g, cause string) {
	s.stopMigration(g, MigrationResult{Failure: cause, Cancelled: s.Live.Groups[g] != nil && !s.Live.Groups[g].migrates()})
}

// stopMigration is abortMigration with the result to record.
func (s *State) stopMigration(g string, result MigrationResult) {
	l := s.Live.Groups[g]
	if l == nil || !l.Migration.in(migration.Waiting, migration.Checking, migration.Sending, migration.Moving) {
		return
	}
	own := l.migrates()
	m := s.setPhase(g, migration.Aborting)
	result.Kind, result.From, result.To, result.Reboots = m.Kind, m.From, m.To, m.Lost
	if own && l.Move.Kind == MoveLeave {
		l.Move.Migrates, l.Move.Migration, result.Reboots = false, migration.None, true
		s.recordMigration(g, result, "the node is shutting down, so the guest stops and boots")
		return
	}
	s.recordMigration(g, result, "the guest stays on "+s.nodeName(m.From))
	if !own {
		return
	}
	s.keepOnSource(g, result.Failure)
	if l.Move != nil {
		s.stay(g, Reason{Cause: result.Failure, Rule: "a failed migration never becomes a reboot", Considered: s.rebootAdvice(g)})
	}
}

// keepOnSource keeps the cause of a failed migration from moving the group again.
func (s *State) keepOnSource(g, cause string) {
	l := s.editGroup(g)
	l.ReturnTo = NodeNone
	if m := l.Migration; m.Cause == MoveDrain {
		l.StaysOn = m.From
	} else if m.Cause == MoveEvict {
		s.abandonEviction(m.From, g, cause)
	}
}

// retryMigrations lets a new drain of a node move the groups that an earlier one has left there.
func (s *State) retryMigrations(n uint32) {
	for _, g := range s.index.groups {
		if s.Live.Groups[g].StaysOn == n {
			s.editGroup(g).StaysOn = NodeNone
		}
	}
}

// failedLately reports whether a guest runs whose migration has failed within refusalTime. A rescue
// or an affinity rule would otherwise repeat it without a pause.
func (s *State) failedLately(g string) bool {
	m := s.Live.Groups[g].Migrated
	return m != nil && m.Failure != "" && s.Now < m.At+refusalTime && s.runningGuests(g) != nil
}

// rebootAdvice says how a group can move although its guests cannot migrate.
func (s *State) rebootAdvice(g string) string {
	return "to move with a reboot: clusctl group move " + reason.ShellQuote(s.groupName(g)) + " --migration none"
}

// abandonEviction keeps a node in the cluster, because a guest could not leave it.
func (s *State) abandonEviction(n uint32, g, cause string) {
	if !s.up(n) {
		return
	}
	v := s.Live.Nodes[n].Vacate
	if v == nil || v.Kind != MoveEvict {
		return
	}
	s.answer(v.Request, advise(reason.Why.Group(s.groupName(g)), CodeInvalidState,
		"node %q was not evicted, because group %q could not migrate (%s): move that group first", s.nodeName(n), s.groupName(g), cause))
	s.editNode(n).Vacate = nil
	s.all = true
	s.endMoves(n, MoveEvict, "the eviction was abandoned")
}

// planAborting cancels the sends of a group, and decides what follows when all have ended.
func (s *State) planAborting(g string) {
	for _, r := range s.ticketHolders(g, TicketAsked, TicketAdmitted, TicketSending) {
		s.detachTicket(r)
	}
	switch {
	case s.ticketHolders(g, TicketSending) != nil:
	case s.liveTarget(g) != NodeNone && s.stuck(g) == "" && s.Live.Groups[g].Deleting == "" && s.Live.Cluster.Shutdown == nil:
		s.followGuest(g)
	default:
		s.setPhase(g, migration.Returning)
	}
}

// followGuest completes a live migration that has ended before its abort could take effect. The
// guest's memory is only on the target now.
func (s *State) followGuest(g string) {
	m := s.setPhase(g, migration.Moving)
	l := s.editGroup(g)
	l.Migrated = nil
	s.permit(s.members(g)...)
	why := s.reason("the guest was handed over before the migration could be aborted, so the group follows it", "")
	l.Move = &Move{Kind: m.Cause, From: l.Owner, To: s.liveTarget(g), Keep: true, Since: s.Now, Reason: why, Migrates: true}
}

// planResuming returns a group whose saved guests cannot start on the target.
func (s *State) planResuming(g string) {
	if cause := s.cannotResume(g); cause != "" && s.canReturn(g) {
		s.returnToSource(g, cause)
	}
}

// cannotResume returns why a sent guest will not start on its new owner, or "".
func (s *State) cannotResume(g string) string {
	l := s.Live.Groups[g]
	guests := s.ticketHolders(g, TicketSent)
	for _, r := range guests {
		for _, p := range s.allProviders(r) {
			if s.Live.Resources[p].State == ResourceFailed && s.hopeless(r) {
				return s.failureCause(p)
			}
		}
	}
	switch {
	case guests == nil:
		return ""
	case l.Migration.Refusal != "":
		return l.Migration.Refusal
	case !s.up(l.Owner):
		return s.nodeName(l.Owner) + " went down"
	case l.Move != nil:
		return l.Move.Reason.Cause
	case s.Now >= l.Migration.Until && !s.busy(g) && s.awaitsResume(g):
		return "the guest has not started in time"
	}
	return ""
}

// mayReturnTo reports whether a group has left a node by a migration that has not ended. A node that
// shuts down takes no group back.
func (s *State) mayReturnTo(g string, n uint32) bool {
	m := s.Live.Groups[g].Migration
	if m == nil || m.From != n || !s.up(n) {
		return false
	}
	v := s.Live.Nodes[n].Vacate
	return v == nil || v.Kind != MoveLeave && !v.emptied()
}

// canReturn reports whether a group with saved guests can go back to its source. It does not interrupt
// a guest that runs on the target.
func (s *State) canReturn(g string) bool {
	l := s.Live.Groups[g]
	m := l.Migration
	return m.Kind == migration.Quick && s.mayReturnTo(g, m.From) && s.hostable(g, m.From) && s.stuck(g) == "" &&
		l.Deleting == "" && s.Live.Cluster.Shutdown == nil && s.ticketHolders(g, TicketResuming) == nil && s.runningGuests(g) == nil
}

// awaitsOtherGuests reports whether a guest whose restore has failed keeps its last attempt until it is
// known whether the group returns.
func (s *State) awaitsOtherGuests(r string) bool {
	l := s.Live.Resources[r]
	return l.Ticket.at(TicketSent) && l.Ticket.Retried && s.migrationOf(r).in(migration.Resuming) && s.ticketHolders(l.Group, TicketResuming) != nil
}

// returnToSource moves a group with saved guests back. That replaces any other move.
func (s *State) returnToSource(g, cause string) {
	l := s.Live.Groups[g]
	m := s.setPhase(g, migration.Returning)
	const rule = "the saved guest cannot start on the target, so it returns to its source"
	s.recordMigration(g, MigrationResult{Kind: m.Kind, From: m.From, To: m.To, Failure: cause, Reboots: m.Lost}, rule)
	s.keepOnSource(g, cause)
	l.Move = &Move{Kind: MoveReturn, From: l.Owner, To: m.From, Since: s.Now, Reason: Reason{Cause: cause, Rule: rule}, Migrates: true}
	s.permit(s.members(g)...)
}

// cancelMigration is cancelGroup for a group that migrates.
func (s *State) cancelMigration(g string) answer {
	l := s.Live.Groups[g]
	name := s.groupName(g)
	if a, refused := refusal(
		check{
			!l.migrates() || !l.Migration.in(migration.Waiting, migration.Checking, migration.Sending),
			plain(CodeInvalidState, "the migration of group %q is about to end, so it cannot be cancelled", name),
		},
		check{
			l.migrates() && l.Move.Kind == MoveLeave,
			plain(CodeInvalidState, "the node of group %q is shutting down, so its migration cannot be cancelled", name),
		},
	); refused {
		return a
	}
	s.stopMigration(g, MigrationResult{Failure: s.cause, Cancelled: true})
	if s.ticketHolders(g, TicketSending) != nil {
		return plain(CodeIOPending, "the migration is being cancelled")
	}
	return plain(CodeOK, "the migration is cancelled")
}

// failedMigrationsOn names the groups that a drain leaves on a node because their migration has failed,
// with the causes.
func (s *State) failedMigrationsOn(n uint32) (list []string) {
	for _, g := range s.index.groups {
		l := s.Live.Groups[g]
		if m := l.Migrated; l.Owner == n && l.StaysOn == n && m != nil && m.Failure != "" {
			list = append(list, s.groupName(g)+" did not migrate: "+m.Failure)
		}
	}
	return list
}
