package failover

import (
	"slices"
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
	result.Kind, result.From, result.To = m.Kind, m.From, m.To
	if own && l.Move.Kind == MoveLeave {
		l.Move.Migrates, l.Move.Migration, result.Reboots = false, migration.None, true
		s.recordMigration(g, result, "the node is shutting down, so the guest stops and boots")
		return
	}
	s.recordMigration(g, result, "the guest stays on "+s.nodeName(m.From))
	if !own {
		return
	}
	l.MoveRefused = max(s.Now, 1)
	if l.Move.Kind == MoveEvict {
		s.abandonEviction(m.From, g, result.Failure)
	}
	if l.Move != nil {
		s.stay(g, Reason{Cause: result.Failure, Rule: "a failed migration never becomes a reboot", Considered: s.rebootAdvice(g)})
	}
}

// rebootAdvice says how a group can move although its guests cannot migrate.
func (s *State) rebootAdvice(g string) string {
	return "to move with a reboot: clusctl group move " + reason.ShellQuote(s.groupName(g)) + " --migration none"
}

// abandonEviction keeps a node in the cluster, because a guest could not leave it.
func (s *State) abandonEviction(n uint32, g, cause string) {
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
	for _, r := range s.ticketHolders(g, TicketAsked, TicketAdmitted) {
		s.voidTicket(r)
	}
	sending := s.ticketHolders(g, TicketSending)
	for _, r := range sending {
		if !s.Live.Resources[r].Ticket.Cancelled {
			s.editTicket(r).Cancelled = true
		}
	}
	l := s.Live.Groups[g]
	switch {
	case sending != nil:
	case s.liveTarget(g) != NodeNone && s.stuck(g) == "" && l.Deleting == "" && s.Live.Cluster.Shutdown == nil:
		s.followGuest(g)
	case s.liveTarget(g) != NodeNone:
		s.dropMigration(g)
	case l.Move != nil:
		s.dropMigration(g)
		s.beginMigration(g, l.Move)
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
	why := s.reason("the guest was handed over before the migration could be aborted, so the group follows it", "")
	l.Move = &Move{Kind: m.Cause, From: l.Owner, To: s.liveTarget(g), Keep: true, Since: s.Now, Reason: why, Migrates: true}
}

// planResuming returns a group whose saved guests cannot start on the target.
func (s *State) planResuming(g string) {
	l := s.Live.Groups[g]
	guests := s.ticketHolders(g, TicketSent)
	for _, r := range guests {
		for _, p := range s.allProviders(r) {
			if s.Live.Resources[p].State == ResourceFailed && s.hopeless(r) {
				s.returnToSource(g, s.failureCause(p))
			}
		}
	}
	switch {
	case !l.Migration.in(migration.Resuming):
	case l.Move != nil:
		s.returnToSource(g, l.Move.Reason.Cause)
	case s.Now >= l.Migration.Until && !s.busy(g) && slices.ContainsFunc(guests, s.wantedInGroup):
		s.returnToSource(g, "the guest has not started in time")
	}
	if l.Migration.in(migration.Resuming) && l.Move != nil {
		s.dropMigration(g)
	}
}

// returnToSource moves a group with saved guests back, if their source can still run them. It does
// not interrupt a guest that already runs on the target.
func (s *State) returnToSource(g, cause string) {
	l := s.Live.Groups[g]
	if l == nil || !l.Migration.in(migration.Resuming) || l.Migration.Kind != migration.Quick || !s.up(l.Migration.From) {
		return
	}
	from := l.Migration.From
	if v := s.Live.Nodes[from].Vacate; v != nil && v.Kind != MoveDrain || !s.hostable(g, from) || s.resumes(g) || s.runningGuests(g) != nil {
		return
	}
	if l.Move != nil {
		s.stay(g, Reason{Cause: cause, Rule: "the saved guest returns to its source instead"})
	}
	m := s.setPhase(g, migration.Returning)
	const rule = "the saved guest cannot start on the target, so it returns to its source"
	s.recordMigration(g, MigrationResult{Kind: m.Kind, From: from, To: m.To, Failure: cause}, rule)
	l.MoveRefused = max(s.Now, 1)
	l.Move = &Move{Kind: MoveReturn, From: l.Owner, To: from, Since: s.Now, Reason: Reason{Cause: cause, Rule: rule}, Migrates: true}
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

// failedMigrationsOn names the groups that stay on a node because their migration has failed since a
// time, with the causes.
func (s *State) failedMigrationsOn(n uint32, since time.Duration) (list []string) {
	for _, g := range s.index.groups {
		l := s.Live.Groups[g]
		if m := l.Migrated; l.Owner == n && m != nil && m.At >= since && m.Failure != "" {
			list = append(list, s.groupName(g)+" did not migrate: "+m.Failure)
		}
	}
	return list
}
