package failover

import (
	"fmt"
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
