package failover

import (
	"fmt"
	"strings"

	"clusd/internal/api/migration"
)

// guestEvent reads a line of a script that concerns a guest:
//
//	offer vm live,quick   its node says how it could migrate; "none" for no way, "nosave" forbids a save
//	offer vm freeze       it can be frozen
//	admit vm, refuse vm   the verdict of the target
//	sent vm, kept vm      the end of its send; "ok vm" is a stop without a handover
//	unspent vm            a restore that fails before the guest runs
func (x *script) guestEvent(w []string) (Event, error) {
	l := x.s.Live.Resources[w[1]]
	switch {
	case l == nil || l.At == nil:
		return Event{}, fmt.Errorf("%s does not run", w[1])
	case w[0] == "offer":
		offer := &migration.Offer{Live: strings.Contains(w[2], "live"), Quick: strings.Contains(w[2], "quick"), MemoryMiB: 512}
		if !offer.Live {
			offer.NoLive = "its disk is not shared"
		}
		if !offer.Quick {
			offer.NoQuick = "it has no disk to save to"
		}
		offer.Freeze = strings.Contains(w[2], "freeze")
		if strings.Contains(w[2], "nosave") {
			offer.NoSave = "its disk is no file"
		}
		return Event{Kind: EventOffer, Node: l.At.Node, Incarnation: l.At.Incarnation, Resource: w[1], Number: l.Run, Offer: offer}, nil
	case l.Ticket == nil:
		return Event{}, fmt.Errorf("%s has no ticket", w[1])
	case w[0] == "admit" || w[0] == "refuse":
		to := l.Ticket.To
		return Event{
			Kind: EventAdmission, Node: to.Node, Incarnation: to.Incarnation, Resource: w[1], Ticket: l.Ticket.ID, OK: w[0] == "admit",
			Text: "the CPUs differ",
		}, nil
	}
	e, err := x.resourceEvent([]string{"ok", w[1]})
	switch w[0] {
	case "sent":
		e.Sent = true
	case "kept":
		e.Outcome, e.Text = OutcomeKept, "the connection broke"
	default:
		e.Outcome, e.Retry, e.Text = OutcomeFailed, RetryUnspent, "the restore failed"
	}
	return e, err
}

// ticketText describes a ticket in the summary of a script. t may be nil.
func ticketText(t *Ticket) string {
	switch {
	case t == nil:
		return ""
	case t.Cancelled && t.Stage == TicketSending:
		return "(cancelled)"
	}
	return "(" + string(t.Stage) + ")"
}
