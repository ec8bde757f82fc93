package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/internal/api/forecast"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// This file asks before a change. An answer covers only the state in which the question was asked.

// askedState is what an answer depends on.
type askedState struct {
	forecast *forecast.Forecast // nil if the server makes none
	nodes    map[string]string  // their states, by name
}

func (s *askedState) readNodes(c *client.Client) error {
	rows, err := ops.Rows(c, client.Nodes)
	s.nodes = map[string]string{}
	for _, row := range rows {
		s.nodes[row[0]] = row[1]
	}
	return err
}

// changeSince returns a clause about the first difference from an earlier state, or "".
func (s *askedState) changeSince(before *askedState) string {
	for _, name := range slices.Sorted(maps.Keys(s.nodes)) {
		if s.nodes[name] != before.nodes[name] {
			return fmt.Sprintf("node %q is now %s", name, s.nodes[name])
		}
	}
	if before.forecast != nil && s.forecast != nil && !s.forecast.SameEffects(before.forecast) {
		return "the change would now have other effects"
	}
	return ""
}

// ask shows the forecast of a change, and asks whether to make it. It does nothing with --yes, or
// without a question.
func (a *app) ask(cmd *cobra.Command, question string, send func(*client.Client) error) error {
	if question == "" || isSet(cmd, "yes") {
		return nil
	}
	var shown askedState
	err := a.run(cmd.Context(), func(c *client.Client) (failed error) {
		if failed = shown.readNodes(c); failed != nil {
			return failed
		}
		if shown.forecast, failed = predict(cmd, c, send); failed != nil {
			return failed
		}
		return forecastView{Forecast: shown.forecast, notes: io.Discard}.print(&screen{Writer: cmd.ErrOrStderr(), width: stderrWidth()}, "table")
	})
	if err != nil && term.IsTerminal(stdin()) { // a script learns first that it lacks --yes
		return err
	}
	if err = confirm(cmd.Context(), question); err != nil {
		return err
	}
	return a.run(cmd.Context(), func(c *client.Client) error { return checkUnchanged(c, &shown, send) })
}

// checkUnchanged refuses a change whose answer is out of date.
func checkUnchanged(c *client.Client, shown *askedState, send func(*client.Client) error) (err error) {
	var now askedState
	if shown.forecast != nil {
		if now.forecast, err = ops.DryRun(c, send); err != nil {
			return err
		}
	}
	if err = now.readNodes(c); err != nil {
		return err
	}
	if change := now.changeSince(shown); change != "" {
		return exit.Errorf(exit.Failure, "not done, because %s: run the command again", printable.String(change))
	}
	return nil
}

// confirm asks the user before an operation that interrupts service. It fails without a terminal.
func confirm(ctx context.Context, question string) error {
	if !term.IsTerminal(stdin()) {
		return exit.Usagef("%s Pass --yes, because there is no terminal to ask on", question)
	}
	fmt.Fprint(os.Stderr, question, " [y/N] ")
	answer, err := readTerminal(ctx, func() (string, error) { return bufio.NewReader(os.Stdin).ReadString('\n') })
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	if s := strings.ToLower(strings.TrimSpace(answer)); s != "y" && s != "yes" {
		return exit.Usagef("not done")
	}
	return nil
}
