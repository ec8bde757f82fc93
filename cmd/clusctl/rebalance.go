package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/balance"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) rebalanceCommand() *cobra.Command {
	var f verbFlags
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Even out the running groups over the nodes (clusd only)",
		Long: "Even out the running groups over the nodes with as few moves as possible. No group goes to a node that suits it less " +
			"by its owners, rules or site. Each move interrupts its group, unless its guest migrates live. Without --wait, all moves begin at once.",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.rebalance(cmd, &f) },
	}
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "print the moves, without making them")
	cmd.Flags().BoolVar(&f.wait, "wait", false, "make one move at a time, and stop when one fails")
	cmd.Flags().DurationVar(&f.limit, "wait-timeout", 5*time.Minute, "maximum time to wait for each group; implies --wait")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func (a *app) rebalance(cmd *cobra.Command, f *verbFlags) error {
	ctx := cmd.Context()
	f.wait = f.wait || cmd.Flags().Changed("wait-timeout")
	f.noteDefaultLimit(cmd)
	plan := new(balance.Plan)
	if err := callRebalance(ctx, a, control.PlanRebalance, control.None{}, &plan); err != nil {
		return err
	}
	if err := (rebalanceView{plan}).print(a.screen(cmd), a.format); err != nil || f.dry || len(plan.Moves) == 0 {
		return err
	}
	if !f.yes {
		question := "Interrupt and move these groups, all at once?"
		if f.wait {
			question = "Interrupt and move these groups, one at a time?"
		}
		if err := confirm(ctx, question); err != nil {
			return err
		}
	}
	for i := range plan.Moves {
		if err := a.makeMove(ctx, &plan.Moves[i], f); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "The rebalance has stopped at move %d of %d, of group %q.\n", i+1, len(plan.Moves), plan.Moves[i].Group)
			return err
		}
	}
	return nil
}

func callRebalance[Request, Reply any](ctx context.Context, a *app, code control.JSON[Request, Reply], request Request, out *Reply) error {
	return a.run(ctx, func(c *client.Client) error {
		err := ops.Call(c, code, request, out)
		if errors.Is(err, ops.ErrNoBulk) {
			return exit.Errorf(exit.Failure, "this server cannot rebalance, because it is not clusd or is an older version: use clusctl group move")
		}
		return err
	})
}

// makeMove begins a move. With --wait, it returns when all its groups run on the target.
func (a *app) makeMove(ctx context.Context, m *balance.Move, f *verbFlags) error {
	if !f.wait {
		return callRebalance(ctx, a, control.Rebalance, *m, new(int))
	}
	waiters := map[string]*waiter{}
	for _, name := range m.Groups() {
		w := newWaiter(&verb{goal: health.GoalSettled}, f.limit)
		w.Move.To, w.renewal, waiters[name] = m.To, f.renewal, w
		if err := a.run(ctx, func(c *client.Client) error { return w.watchGuests(c, migration.Query{Group: name}) }); err != nil {
			return err
		}
	}
	if err := callRebalance(ctx, a, control.Rebalance, *m, new(int)); err != nil {
		return err
	}
	for _, name := range m.Groups() {
		waiters[name].Deadline = time.Now().Add(f.limit)
		if err := a.wait(ctx, client.Groups, name, waiters[name]); err != nil {
			return err
		}
	}
	return nil
}

// rebalanceView prints a plan.
type rebalanceView struct{ *balance.Plan }

func (v rebalanceView) print(s *screen, format string) error {
	if format == "json" || format == "yaml" {
		return encode(s, format, v.Plan)
	}
	t := &table{
		columns: []column{{"GROUP", "name", false}, {"FROM", "from", false}, {"TO", "to", false}, {"WITH", "with", false}},
		empty:   "Nothing to move.",
	}
	for _, m := range v.Moves {
		t.add(m.Group, m.From, m.To, strings.Join(m.With, ", "))
	}
	if err := t.print(s, format); err != nil || format == "name" {
		return err
	}
	for _, m := range v.Moves {
		writeGuestMove(s, m.Group, m.Migration, m.Guests)
	}
	fmt.Fprintln(s, "\nRunning groups:")
	for _, n := range v.Nodes {
		fmt.Fprintf(s, "  %s: %d -> %d\n", printable.String(n.Name), n.Before, n.After)
	}
	if len(v.Held) > 0 {
		fmt.Fprintln(s, "Groups that may not move:")
	}
	for _, why := range slices.Sorted(maps.Keys(v.Held)) {
		fmt.Fprintf(s, "  %s: %d\n", printable.String(why), v.Held[why])
	}
	return nil
}
