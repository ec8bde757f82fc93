package main

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/api/progress"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// This file has the verbs that keep the memory of virtual machines, and their part of a wait.

// migrationFlag is the value of --migration.
type migrationFlag struct{ kind migration.Kind }

func (f *migrationFlag) String() string { return string(f.kind) }
func (f *migrationFlag) Type() string   { return "KIND" }

func (f *migrationFlag) Set(text string) (err error) {
	f.kind, err = migration.ParseKind(text)
	return err
}

func moveVerb() verb {
	var asked migrationFlag
	move := func(flags uint32) ops.Action {
		action := sync.OnceValue(func() ops.Action { return ops.MoveGroupWith(flags, ops.GuestInput(asked.kind)) }) // once the flags are read
		return ops.Repeatable(win32.ErrInvalidState, func(c *client.Client, o *client.Object, args []string) error { return action()(c, o, args) })
	}
	return verb{
		use: "move NAME [NODE]", short: "Move a group to the best other node, or to the one named", ask: "Move", classes: []*client.Class{client.Nodes},
		do: move(0), goal: health.GoalSettled, moves: true,
		other:  &other{flag: "queue", help: "if the move is not possible now, queue it until it is", do: move(client.MoveQueue)},
		anyway: &other{flag: "ignore-affinity", help: "move this group alone, even if that violates an affinity rule", do: move(ops.MoveIgnoreAffinity)},
		forced: &other{flag: "force", help: forceMoveHelp, do: move(ops.MoveIgnoreStatus)},
		addFlags: func(cmd *cobra.Command) {
			cmd.Flags().Var(&asked, "migration", "how virtual machines move: live, quick (save and restore) or none (reboot); by default the best possible kind")
			kinds := []string{string(migration.Live), string(migration.Quick), string(migration.None)}
			_ = cmd.RegisterFlagCompletionFunc("migration", cobra.FixedCompletions(kinds, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
		},
	}
}

func offlineVerb(short string) verb {
	kind := migration.Best
	stop := func(_ *client.Client, o *client.Object, _ []string) error {
		return o.OfflineWith(false, ops.GuestInput(kind))
	}
	setSave := func(text string) error {
		save, err := strconv.ParseBool(text)
		kind = migration.SaveKind(&save)
		return err
	}
	return verb{
		use: "offline NAME", alias: "stop", short: short, do: ops.Repeatable(win32.ErrInvalidState, stop), ask: "Take offline", goal: health.GoalOffline,
		ends: true,
		addFlags: func(cmd *cobra.Command) {
			cmd.Flags().BoolFunc("save", "save virtual machines, so that they continue at their next start; --save=false stops them, and discards saved memory", setSave)
		},
	}
}

// migrationsFrom selects the migrations that the drain of a node causes.
func migrationsFrom(node string) migration.Query { return migration.Query{From: node} }

// guestWatch is the part of a wait that follows migrations and saves.
type guestWatch struct {
	progress.Guests
	query migration.Query
	shown map[string]migration.Progress // by the ID of the group: as last printed
}

// watchGuests makes the wait follow the migrations that end from now on.
func (w *waiter) watchGuests(c *client.Client, q migration.Query) error {
	before, err := ops.Migrations(c, q)
	if w.guests = nil; before != nil {
		w.guests = &guestWatch{progress.WatchGuests(before), q, map[string]migration.Progress{}}
	}
	return err
}

// notingGuests calls watchGuests before each attempt of a request that may migrate or save guests.
func (w *waiter) notingGuests(request ops.Action) ops.Action {
	return func(c *client.Client, o *client.Object, args []string) error {
		var q migration.Query
		switch {
		case w.Goal == health.GoalOnline:
		case o.Class == client.Groups:
			q.Group = o.Name
		case o.Class == client.Resources:
			q.Resource = o.Name
		case w.verb.migrations != nil:
			q = w.verb.migrations(o.Name)
		}
		if q != (migration.Query{}) {
			if err := w.watchGuests(c, q); err != nil {
				return err
			}
		}
		return request(c, o, args)
	}
}

// pollGuests prints the progress of migrations. It returns the failure of one, or nil. r is the
// verdict on the states, which were read before.
func (w *waiter) pollGuests(c *client.Client, r progress.Report) (*progress.GuestFailure, error) {
	if w.guests == nil {
		return nil, nil
	}
	list, err := ops.Migrations(c, w.guests.query)
	for _, g := range list {
		if g.Migration.Advances() {
			w.renewDeadline()
		}
		if g.Migration != nil && w.guests.isNews(g.ID, *g.Migration) {
			w.report(printable.String(fmt.Sprintf("group %q: %s", g.Name, g.Migration)))
		}
	}
	return w.guests.Failure(list, r.Result != health.Pending || r.Confirming), err
}

// isNews reports whether a migration has another phase or target than was printed, or has come
// further by a step that is worth a line.
func (g *guestWatch) isNews(group string, now migration.Progress) bool {
	const step = 10 // percent
	was := g.shown[group]
	news := now.Phase != was.Phase || now.To != was.To || now.Percent >= was.Percent+step
	if news {
		g.shown[group] = now
	}
	return news
}

// renewDeadline restarts a time limit that the user has not chosen.
func (w *waiter) renewDeadline() {
	if w.renewal > 0 {
		w.Deadline = time.Now().Add(w.renewal)
		w.moves.Deadline = w.Deadline
	}
}

// guestFailure returns the error of a wait whose migration or save has failed.
func guestFailure(o *client.Object, r progress.Report, f *progress.GuestFailure) error {
	text, name := printable.String(f.Error()), reason.ShellQuote(f.Name)
	if o.Class == client.Nodes {
		text = fmt.Sprintf("node %q is %s, but %s", o.Name, r.State, text)
	}
	if last := f.Last; last.To != "" && !last.Reboots && !last.Cancelled {
		text += fmt.Sprintf("\nThe guest stays on %s. To move it with a reboot: clusctl group move %s --migration none", printable.String(last.From), name)
	}
	return exit.Errorf(exit.Failure, "%s\nSee also: clusctl why %s", text, name)
}

// addMigration completes an explanation with the migrations of its group.
func (x *explanation) addMigration(c *client.Client) error {
	list, err := ops.Migrations(c, migration.Query{Group: x.Group})
	if len(list) > 0 {
		x.Status = list[0].Status
	}
	return err
}

// writeGuests writes the migration in progress or else the last one, and names the saved guests.
func (x *explanation) writeGuests(s *screen) {
	switch {
	case x.Migration != nil:
		s.sentence("In progress since %s: %s.", humanTime(x.Migration.Since), x.Migration)
		return
	case x.Last != nil:
		s.sentence("At %s, the %s.", humanTime(x.Last.Time), x.Last)
	}
	for i := range x.Members {
		if m := &x.Members[i]; m.Saved {
			s.sentence("Resource %q is saved, and continues from its memory at its next start.", m.Name)
		}
	}
}
