package failover

import (
	"fmt"
	"strings"

	"clusd/internal/api/migration"
)

// This file adds the kind of each guest's move to a forecast.

// admissions returns the verdicts that the plan waits for, from targets that admit every guest for
// which they are ready.
func (f *Forecaster) admissions() (events []*Event) {
	for _, r := range sortedKeys(f.waiting) {
		if l := f.State.Live.Resources[r]; l != nil && l.Ticket.at(TicketAsked) {
			to := l.Ticket.To
			why := f.State.cannotStart(r, to.Node)
			events = append(events, &Event{
				Kind: EventAdmission, Node: to.Node, Incarnation: to.Incarnation, Resource: r, Ticket: l.Ticket.ID, OK: why == "", Text: why,
			})
		}
	}
	return events
}

// guestStarts returns, for each guest that runs without the events and would be started with them,
// how it gets to its last start.
func (c *twoRuns) guestStarts(actions []Action) map[string]migration.Kind {
	kinds := map[string]migration.Kind{}
	for i := range actions {
		a := &actions[i]
		config := c.without.Config.Resources[a.Resource]
		if a.Kind != ActionOnline || config == nil || !config.Guest || !c.without.online(a.Resource) || kinds[a.Resource] == migration.None {
			continue
		}
		kinds[a.Resource] = migration.None
		if a.Ticket != nil {
			kinds[a.Resource] = a.Ticket.Kind
		}
	}
	return kinds
}

// describeGuests returns the worst kind of move among the guests of a group, and a sentence about
// each guest. Both are empty if no guest would start again.
func (c *twoRuns) describeGuests(g string, kinds map[string]migration.Kind) (worst migration.Kind, text string) {
	s := c.without
	var sentences []string
	for _, r := range s.members(g) {
		kind, starts := kinds[r]
		if !starts {
			continue
		}
		if worst != migration.None && (worst == migration.Best || kind != migration.Live) {
			worst = kind
		}
		sentence := s.resourceName(r) + " " + s.describeGuestMove(r, kind)
		if best, obstacle := s.bestKind(r, migration.Best); best == kind && obstacle != "" {
			sentence += ": it " + obstacle
		}
		sentences = append(sentences, sentence)
	}
	return worst, strings.Join(sentences, "; ")
}

func (s *State) describeGuestMove(r string, kind migration.Kind) string {
	offer := s.Live.Resources[r].Offer
	switch {
	case kind == migration.Live:
		return "would migrate live"
	case kind == migration.Quick && offer != nil:
		return fmt.Sprintf("would migrate quick, and pause while up to %d MiB of memory are saved and restored", offer.MemoryMiB)
	case kind == migration.Quick:
		return "would migrate quick"
	}
	return "would reboot"
}
