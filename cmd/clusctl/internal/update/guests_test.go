package update

import (
	"slices"
	"testing"
	"time"

	"clusd/internal/api/forecast"
	"clusd/internal/api/migration"
)

func web(status migration.Status) []migration.Group {
	return []migration.Group{{ID: "g", Name: "Web", Status: status}}
}

func TestFailedMigration(t *testing.T) {
	for message, last := range map[string]migration.Result{
		`group "Web" did not migrate: vm: no space; to move it with a reboot`: {ID: "1", From: "B", To: "C", Failure: "vm: no space"},
		`group "Web" has a guest that lost its memory: vm: broken`:            {ID: "1", From: "B", To: "C", Failure: "vm: broken", Reboots: true},
	} {
		scenario(t, message, func(f *fake) {
			f.edit = func(s *Status) {
				if f.nodes["B"].paused {
					s.Migrations = web(migration.Status{Last: &last})
				}
			}
			f.want(f.run(Options{}), message, "A", "")
			f.edit = func(s *Status) { s.Migrations = web(migration.Status{Last: &last}) } // it is no news now
			f.want(f.run(Options{Continue: true}), "", "ABC", "")
		})
	}
}

func TestLongMigration(t *testing.T) {
	for _, c := range []struct {
		name         string
		phase        migration.Phase
		awaits       bool
		message, ran string
	}{
		{"default limit", migration.Sending, true, "", "ABC"},
		{"chosen limit", migration.Sending, false, `timed out after 5m0s: group "Web": live migration to B: sending, 7%`, ""},
	} {
		scenario(t, c.name, func(f *fake) {
			end := time.Now().Add(20 * time.Minute)
			f.edit = func(s *Status) {
				if f.nodes["A"].paused && time.Now().Before(end) {
					s.Migrations = web(migration.Status{Migration: &migration.Progress{Kind: migration.Live, Phase: c.phase, From: "A", To: "B", Percent: 7}})
				}
			}
			f.command = func(node string) error {
				if time.Now().Before(end) {
					t.Errorf("the command runs for %s while a guest migrates", node)
				}
				return f.reboot(node, time.Second)
			}
			f.want(f.run(Options{AwaitGuests: c.awaits}), c.message, c.ran, "")
		})
	}
}

func TestPlanWarnsOfReboots(t *testing.T) {
	scenario(t, "once", func(f *fake) {
		f.forecast.Summary = &forecast.Forecast{Groups: []forecast.Group{
			{Name: "Web", Migration: migration.Live, Guests: "a would migrate live"}, {Name: "GPU", Migration: migration.None, Guests: "b would reboot"},
		}}
		var lines []string
		u := f.update(Options{})
		u.Progress = func(line string) { lines = append(lines, line) }
		if _, err := u.Plan(t.Context()); err != nil || !slices.Equal(lines, []string{`warning: group "GPU": b would reboot`}) {
			t.Errorf("%q, %v", lines, err)
		}
	})
}
