package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/forecast"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// changer sends the requests of a command. With dry, it only prints what the command would do, after
// the checks that work with a server that has no dry runs.
type changer func(c *client.Client, out io.Writer, dry bool) error

// described returns a changer that prints a line, if any, in a dry run.
func described(line string, send func(*client.Client) error) changer {
	return func(c *client.Client, out io.Writer, dry bool) error {
		if !dry {
			return send(c)
		}
		if line != "" {
			fmt.Fprintln(out, printable.String(line))
		}
		return nil
	}
}

// dryRun adds the flag --dry-run.
func dryRun(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("dry-run", false, "print what would be done, without doing it")
}

// yesFlag lists --yes among the own flags of a command that asks. The others inherit it.
func yesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
}

// isSet reports whether a command has a Boolean flag, and it is true.
func isSet(cmd *cobra.Command, flag string) bool {
	set, err := cmd.Flags().GetBool(flag)
	return set && err == nil
}

// change runs a command that changes the cluster, or its dry run. It asks the question, if any.
func (a *app) change(cmd *cobra.Command, question string, do changer) error {
	if proceed, err := a.preview(cmd, question, do, nil); !proceed {
		return err
	}
	return a.run(cmd.Context(), func(c *client.Client) error { return do(c, cmd.OutOrStdout(), false) })
}

// presenter returns the output of a dry run whose JSON is not the forecast alone. f is nil if the
// server has made no forecast.
type presenter func(c *client.Client, f *forecast.Forecast) (view, error)

// preview prints the dry run of a change, or asks the question below its forecast. It reports
// whether the change is to be made. present may be nil.
func (a *app) preview(cmd *cobra.Command, question string, do changer, present presenter) (proceed bool, err error) {
	send := func(c *client.Client) error { return do(c, io.Discard, false) }
	if !isSet(cmd, "dry-run") {
		err = a.ask(cmd, question, send)
		return err == nil, err
	}
	return false, a.run(cmd.Context(), func(c *client.Client) error {
		var description strings.Builder
		if failed := do(c, &description, true); failed != nil {
			return failed
		}
		f, failed := predict(cmd, c, send)
		var result view = forecastView{Forecast: f, notes: cmd.ErrOrStderr()}
		if failed == nil && present != nil {
			result, failed = present(c, f)
		}
		if failed != nil {
			return failed
		}
		fmt.Fprint(a.prose(cmd), &description)
		return result.print(a.screen(cmd), a.format)
	})
}

// prose returns where sentences go. Standard output stays readable for a program that asked for that.
func (a *app) prose(cmd *cobra.Command) io.Writer {
	if isText(a.format) {
		return cmd.OutOrStdout()
	}
	return cmd.ErrOrStderr()
}

func isText(format string) bool { return format == "table" || format == "wide" }

// predict returns the forecast of a change, or its refusal. If the server makes no forecast, predict
// says so and returns nil.
func predict(cmd *cobra.Command, c *client.Client, send func(*client.Client) error) (*forecast.Forecast, error) {
	f, err := ops.DryRun(c, send)
	if errors.Is(err, ops.ErrNoDryRun) {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(err.Error()))
		err = nil
	}
	return f, err
}
