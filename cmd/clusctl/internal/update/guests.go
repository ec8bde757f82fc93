package update

import (
	"context"
	"fmt"
	"slices"

	"clusd/internal/api/migration"
	"clusd/internal/api/progress"
	"clusd/internal/api/reason"
	"clusd/opnums/client"
)

// migratingError is the reason for a wait while a guest migrates.
type migratingError struct{ group migration.Group }

func (e migratingError) Error() string {
	return fmt.Sprintf("group %q: %s", e.group.Name, e.group.Migration)
}

// checkMigrating returns a migratingError for a migration in progress. It prefers one that has its
// turn.
func (s *Status) checkMigrating() (err error) {
	for _, g := range s.Migrations {
		if g.Migration.Advances() && (err == nil || g.Migration.Phase != migration.Waiting) {
			err = migratingError{g}
		}
	}
	return err
}

// watchGuests makes checkGuests ignore the migrations that have ended by now.
func (u *Update) watchGuests(ctx context.Context) error {
	return u.await(ctx, "check the cluster", u.Timeout, func() error {
		s, err := u.Cluster.Status(ctx)
		if err == nil {
			u.guests = progress.WatchGuests(s.Migrations)
		}
		return err
	})
}

// checkGuests returns a fatalError if a migration from or to a node has failed since watchGuests. It
// lets a drain end first. n must not be newer than s.
func (u *Update) checkGuests(s *Status, node string, n Node) error {
	own := slices.DeleteFunc(slices.Clone(s.Migrations), func(g migration.Group) bool {
		return g.Last == nil || g.Last.To == "" || g.Last.From != node && g.Last.To != node
	})
	switch f := u.guests.Failure(own, n.Drain != drainRunning); {
	case f == nil:
		return nil
	case f.Last.From == node && !f.Last.Reboots:
		return fatalf("%w; to move it with a reboot: clusctl group move %s --migration none", f, reason.ShellQuote(f.Name))
	default:
		return fatalError{f}
	}
}

// warnOfReboots names, once each, the guests that a drain would reboot.
func (u *Update) warnOfReboots(f *client.Forecast) {
	if f.Summary == nil {
		return
	}
	for _, line := range f.Summary.Reboots() {
		u.warn(line)
	}
}
