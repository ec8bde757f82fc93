package health

import (
	"slices"
	"testing"
	"time"

	"clusd/internal/api/migration"
)

func TestGuests(t *testing.T) {
	failed := migration.Result{From: "N1", To: "N2", Failure: "vm: no space"}
	last := func(change func(*Group, *migration.Result)) func(*Group) {
		return func(g *Group) {
			g.Guests.Last = new(failed)
			change(g, g.Guests.Last)
		}
	}
	pending := func(g *Group) { g.State, g.Lacking, g.Pending = "Pending", true, time.Hour }
	for name, c := range map[string]struct {
		change func(*Group)
		want   []Kind
		well   bool
	}{
		"a stuck move": {pending, []Kind{GroupOffline}, false},
		"a long migration": {last(func(g *Group, _ *migration.Result) {
			pending(g)
			g.Guests.Migration = &migration.Progress{Phase: migration.Sending}
		}), []Kind{Migrating}, true},
		"a success":            {last(func(_ *Group, r *migration.Result) { r.Failure = "" }), nil, true},
		"a cancellation":       {last(func(_ *Group, r *migration.Result) { r.Cancelled = true }), nil, true},
		"a failure":            {last(func(*Group, *migration.Result) {}), []Kind{MigrationFailed}, true},
		"a failed save":        {last(func(_ *Group, r *migration.Result) { r.To = "" }), []Kind{MigrationFailed}, true},
		"moved after failure":  {last(func(g *Group, _ *migration.Result) { g.Owner = "N2" }), nil, true},
		"stopped after it":     {last(func(g *Group, _ *migration.Result) { g.State = "Offline" }), nil, true},
		"an old failure":       {last(func(g *Group, _ *migration.Result) { g.MigratedAgo = time.Hour }), nil, true},
		"a lost memory":        {last(func(g *Group, r *migration.Result) { g.Owner, r.Reboots = "N2", true }), []Kind{MemoryLost}, false},
		"a memory lost before": {last(func(g *Group, r *migration.Result) { g.MigratedAgo, r.Reboots = 10*time.Minute, true }), nil, true},
		"a saved guest":        {func(g *Group) { g.State, g.Saved = "Offline", []string{"vm"} }, []Kind{GuestSaved}, true},
	} {
		s := healthy()
		c.change(&s.Groups[0])
		r := Assess(*s)
		var got []Kind
		for _, p := range slices.Concat(r.Problems, r.Notes) {
			got = append(got, p.Kind)
		}
		if !slices.Equal(got, c.want) || r.Well != c.well {
			t.Errorf("%s: %q, well: %t", name, got, r.Well)
		}
	}
}
