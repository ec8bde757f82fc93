package progress

import (
	"testing"

	"clusd/internal/api/migration"
)

func TestGuestFailure(t *testing.T) {
	list := func(s migration.Status) []migration.Group {
		return []migration.Group{{ID: "g", Name: "Web", Status: s}}
	}
	old := &migration.Result{ID: "1", To: "N2", Failure: "vm: old"}
	failed := &migration.Result{ID: "2", To: "N2", Failure: "vm: new"}
	watch := WatchGuests(list(migration.Status{Last: old}))
	for name, c := range map[string]struct {
		status  migration.Status
		decided bool
		want    string
	}{
		"an earlier failure":    {migration.Status{Last: old}, true, ""},
		"a success":             {migration.Status{Last: &migration.Result{ID: "2", To: "N2"}}, true, ""},
		"a failure":             {migration.Status{Last: failed}, true, `group "Web" did not migrate: vm: new`},
		"other groups move yet": {migration.Status{Last: failed}, false, ""},
		"an unfinished abort":   {migration.Status{Last: failed, Migration: &migration.Progress{Phase: migration.Aborting}}, true, ""},
		"a failed save":         {migration.Status{Last: &migration.Result{ID: "2", Failure: "vm: full"}}, false, `group "Web" was not saved: vm: full`},
		"a shutdown instead":    {migration.Status{Last: &migration.Result{ID: "2", Failure: "vm: full", Reboots: true}}, false, ""},
	} {
		got := ""
		if f := watch.Failure(list(c.status), c.decided); f != nil {
			got = f.Error()
		}
		if got != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
