package failover

import (
	"errors"
	"testing"

	"clusd/internal/api/migration"
)

// migrationMutant is a planner without one rule, and the error that shows it.
type migrationMutant struct {
	want  error
	build func() func(*State, *Event)
}

// stateless returns a mutant that changes only the events, or the resources that they concern.
func stateless(want error, f func(l *ResourceLive, e *Event)) migrationMutant {
	return migrationMutant{want, func() func(*State, *Event) {
		return func(s *State, e *Event) {
			for _, r := range sortedKeys(s.Live.Resources) {
				if r == e.Resource || e.Resource == "" {
					f(s.Live.Resources[r], e)
				}
			}
		}
	}}
}

// keepsTicket returns a mutant that gives a stopped guest its last saved memory back. With spent,
// that is a ticket which an Online has had. Otherwise it is one that was voided before.
func keepsTicket(spent bool) migrationMutant {
	return migrationMutant{errOldMemory, func() func(*State, *Event) {
		last := map[string]Ticket{}
		return func(s *State, _ *Event) {
			for r, l := range s.Live.Resources {
				if t := l.Ticket; (t.at(TicketSent) || t.at(TicketResuming)) && t.Kind == migration.Quick {
					last[r] = *t
				} else if old, known := last[r]; known && t == nil && l.At == nil && old.at(TicketResuming) == spent {
					old.Stage, old.To = TicketSent, Place{}
					l.Ticket = &old
				}
			}
		}
	}}
}

// keepsThaw is a mutant that gives a stopped guest its last right to a thaw back.
func keepsThaw() func(*State, *Event) {
	last := map[string]*Frozen{}
	return func(s *State, _ *Event) {
		for r, l := range s.Live.Resources {
			g := s.Live.Groups[l.Group]
			if l.Frozen != nil {
				last[r] = l.Frozen
			} else if l.At == nil && g != nil && last[r].thawsOn(g.Owner) {
				l.Frozen = last[r]
			}
		}
	}
}

// TestMigrationMutants shows that the simulation notices the loss of each clause of the rule.
func TestMigrationMutants(t *testing.T) {
	t.Parallel()
	for name, mutant := range map[string]migrationMutant{
		"the target resumes before the source is gone": stateless(errTwoCopies, func(l *ResourceLive, e *Event) {
			if e.Outcome == OutcomeKept && l.Ticket != nil {
				e.Outcome, e.Sent = OutcomeStopped, true
			}
		}),
		"each stop hands the memory over": stateless(errOldMemory, func(_ *ResourceLive, e *Event) { e.Sent = true }),
		"a lost source has handed the memory over": stateless(errOldMemory, func(l *ResourceLive, e *Event) {
			if e.Kind == EventNodeDown && l.Ticket.at(TicketSending) && l.Ticket.From.Node == e.Node {
				l.Ticket.Stage = TicketSent
			}
		}),
		"a failed resume has run no code": stateless(errOldMemory, func(l *ResourceLive, e *Event) {
			if l.Ticket.at(TicketResuming) {
				e.Retry = RetryUnspent
			}
		}),
		"a copy that was found has run no code": stateless(errOldMemory, func(_ *ResourceLive, e *Event) {
			e.Text, e.Unconfirmed, e.Obstacle = "", true, nil
		}),
		"a ticket is used twice":      keepsTicket(true),
		"a void ticket is used later": keepsTicket(false),
		"a void thaw is used later":   {errOldMemory, keepsThaw},
		"a frozen guest has no copy": stateless(errOldMemory, func(l *ResourceLive, e *Event) {
			if l.AwaitsThaw() {
				e.Text, e.Unconfirmed, e.Obstacle = "", true, nil
			}
		}),
		"a failed send is a failed stop": stateless(errReboot, func(_ *ResourceLive, e *Event) {
			if e.Outcome == OutcomeKept {
				e.Outcome = OutcomeFailed
			}
		}),
		"migrations have no limit": {errParallel, func() func(*State, *Event) {
			return func(s *State, _ *Event) { s.Config.Cluster.MaxMigrations = Infinite }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 500) {
				w := newGuestWorld(seed)
				if w.mutant = mutant.build(); errors.Is(w.run(), mutant.want) {
					return
				}
			}
			t.Error("500 seeds went well without the rule")
		})
	}
}
