package progress

import (
	"fmt"

	"clusd/internal/api/migration"
)

// Guests finds the migrations and saves that fail during a wait. The state of a group does not show
// them: it is Online after a failure too.
type Guests struct {
	before map[string]string // the ID of each group's last result
}

// WatchGuests takes the list from before the request, whose results do not belong to the wait.
func WatchGuests(before []migration.Group) Guests {
	w := Guests{before: map[string]string{}}
	for _, g := range before {
		if g.Last != nil {
			w.before[g.ID] = g.Last.ID
		}
	}
	return w
}

// GuestFailure is a group whose migration or save has failed or was cancelled.
type GuestFailure struct{ migration.Group }

func (f *GuestFailure) Error() string { return fmt.Sprintf("group %q %s", f.Name, f.Last.Verdict()) }

// Failure returns the first failure since the wait began, or nil. Read the list after the states
// that the wait judges, and pass whether those have an outcome. Until then only a save that has left
// its guest running counts, because the wait for its stop would never end.
func (w Guests) Failure(list []migration.Group, decided bool) *GuestFailure {
	for _, g := range list {
		// A migration that is being aborted may still complete.
		if g.Migration != nil || !g.Last.Failed() || g.Last.ID == w.before[g.ID] {
			continue
		}
		if decided || g.Last.To == "" && !g.Last.Reboots {
			return &GuestFailure{g}
		}
	}
	return nil
}
