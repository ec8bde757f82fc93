package failover

import (
	"fmt"
	"reflect"
	"testing"

	"clusd/internal/api/migration"
)

// guestOnN1 begins a tale in which the guest vm of the group G runs on n1, and can migrate.
const guestOnN1 = "+cluster migrations/node n1 n2/group G/resource vm G online guest; up n1; up n2; settle; offer vm live,quick;"

// A guest that migrates is no outage. One that stops for an ordinary move is.
func TestMigrationIsNoOutage(t *testing.T) {
	for text, want := range map[string]bool{
		"move-group G; admit vm":                 false,
		"move-group G; admit vm; cancel-group G": false,
		"move-group G; admit vm; sent vm":        false,
		"move-group G migration=quick; admit vm": false,
		"move-group G migration=none":            true,
	} {
		x, _ := tale(t, guestOnN1+text)
		inspector := NewInspector(&x.s.Config)
		inspector.Look(x.s.Live, x.s.Now)
		if lacking := inspector.Standing("G").Lacking; lacking != want {
			t.Errorf("%s: Lacking is %t", text, lacking)
		}
	}
}

// A report changes nothing unless it is about the present ticket or run, and from the right
// incarnation.
func TestStaleGuestReports(t *testing.T) {
	const again = "move-group G; cancel-group G; settle; move-group G"
	first, _ := tale(t, guestOnN1+"move-group G")
	earlierTicket := func(e *Event) { e.Ticket = first.s.Live.Resources["vm"].Ticket.ID }
	earlierNumber := func(e *Event) { e.Number-- }
	for _, test := range []struct {
		text, report string
		earlier      func(*Event)
	}{
		{again, "admit vm", earlierTicket},
		{again, "refuse vm", earlierTicket},
		{again + "; admit vm", "refuse vm", earlierTicket},
		{again + "; admit vm", "sent vm", earlierNumber},
		{again + "; admit vm", "kept vm", earlierNumber},
		{again, "offer vm none", earlierNumber},
	} {
		for name, change := range map[string]func(*Event){
			"nothing":         func(*Event) {},
			"the subject":     test.earlier,
			"the node":        func(e *Event) { e.Node = 3 - e.Node },
			"the incarnation": func(e *Event) { e.Incarnation-- },
		} {
			x, _ := tale(t, guestOnN1+test.text)
			before, e := x.s.Clone().Live.Resources["vm"], x.mustEvent(t, test.report)
			change(&e)
			Step(x.s, e)
			if after := x.s.Live.Resources["vm"]; reflect.DeepEqual(before, after) == (name == "nothing") {
				t.Errorf("%s; %s, with %s changed: from %+v to %+v", test.text, test.report, name, before.Ticket, after.Ticket)
			}
		}
	}
}

// A late verdict on the present ticket neither takes it back a stage, nor undoes a handover.
func TestLateVerdict(t *testing.T) {
	for text, want := range map[string]TicketStage{
		"admit vm; admit vm":           TicketSending,
		"admit vm; sent vm; admit vm":  TicketResuming,
		"admit vm; sent vm; refuse vm": TicketResuming,
	} {
		x, _ := tale(t, guestOnN1+"move-group G;"+text)
		if ticket := x.s.Live.Resources["vm"].Ticket; !ticket.at(want) || ticket.Cancelled || x.s.Live.Groups["G"].Migrated != nil {
			t.Errorf("%s: %+v, and the result %+v", text, ticket, x.s.Live.Groups["G"].Migrated)
		}
	}
}

// BenchmarkDrainGuests plans the whole drain of a node whose 200 guests migrate one at a time.
func BenchmarkDrainGuests(b *testing.B) {
	c := cloneConfig(2, 0, false)
	c.Cluster.Migrations, c.Clones = true, nil
	clear(c.Groups)
	clear(c.Resources)
	for i := range 200 {
		r := addCloneResource(c, fmt.Sprint("vm", i), fmt.Sprint("g", i), false)
		r.Clone, r.Guest, c.Groups[r.Group].PreferredOwners = "", true, []uint32{1}
	}
	f := newRun(&State{})
	f.Step(Event{Kind: EventConfig, Config: c})
	for n := range uint32(2) {
		f.Step(Event{Kind: EventNodeUp, Node: n + 1, Incarnation: 1})
	}
	f.Settle(always)
	for _, l := range f.State.Live.Resources {
		l.Offer = &migration.Offer{Live: true}
	}
	for b.Loop() {
		run := newRun(f.State.Clone())
		run.Step(Event{Kind: EventRequest, Request: &Request{Kind: RequestPauseNode, Node: 1, Drain: true}})
		if run.Settle(always); run.State.Live.Nodes[1].Drain != DrainCompleted || run.State.Live.Groups["g0"].Migrated == nil {
			b.Fatal("the guests have not migrated")
		}
	}
}
