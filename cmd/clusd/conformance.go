package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/exit"
	"clusd/conformance/suite"
)

// conformance holds the flags of clusd conformance.
type conformance struct {
	target         suite.Target
	opts           suite.Options
	match          string
	admin          string
	reader, nobody string
	format, out    string
	spare, command string
	adapter        string
	upgrade        string
}

// reportFormats maps the values of --format to report writers.
var reportFormats = map[string]func(*suite.Report, io.Writer) error{
	"text": (*suite.Report).WriteText, "junit": (*suite.Report).WriteJUnit,
	"markdown": (*suite.Report).WriteMarkdown, "html": (*suite.Report).WriteHTML,
}

func conformanceCommand() *cobra.Command {
	c := &conformance{}
	cmd := &cobra.Command{
		Use:   "conformance --target HOST --user USER%PASSWORD",
		Short: "Test a clusd or Windows server for conformance to MS-CMRP",
		Long: `Test a clusd or Windows server for conformance to MS-CMRP.

The cases create groups, resources, resource types, group sets and registry keys
whose names start with "` + suite.Prefix + `", and briefly pause the target node.
They undo their changes, even after Ctrl-C. Write accounts as USER%PASSWORD or
DOMAIN\USER%PASSWORD. Cases that need something the target lacks are skipped and
counted. Known deviations of clusd are listed with their reasons. The exit code
is 1 if any other case fails.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&c.target.Host, "target", "", "a node of the cluster, with the port of its endpoint mapper if that is not 135")
	f.StringVar(&c.admin, "user", "", "account with all rights; the password may come from CLUSD_PASSWORD")
	f.StringVar(&c.reader, "reader", "", "account with read-only access")
	f.StringVar(&c.nobody, "nobody", "", "account without rights on the cluster")
	f.StringVar(&c.target.Program, "program", "", `command line of a program that runs until it is ended, such as "/bin/sleep 1000000"`)
	f.StringVar(&c.match, "run", "", "run only the cases that match this regular expression")
	f.StringVar(&c.format, "format", "text", "report format: text, junit, markdown or html")
	f.StringVar(&c.out, "out", "", "file for the report (default: standard output)")
	f.StringVar(&c.spare, "spare", "", "expendable node, which the tests stop, evict and join again")
	f.StringVar(&c.command, "spare-command", "", "shell command that controls the spare node; it gets one more argument: stop, start or join")
	f.StringVar(&c.target.Script, "script", "", "path of a script for Generic Script resources whose offline action never returns")
	f.StringVar(&c.adapter, "adapter-command", "", "shell command that controls a node's adapter on a separate network; it gets one more argument: add, cut or remove")
	f.StringVar(&c.upgrade, "upgrade", "", `third-party resource type and its program on the target node, such as "Acme Box=/usr/lib/clusd/types/box"`)
	f.BoolVar(&c.opts.Force, "force", false, "remove the leftovers of a killed run; no other run may be in progress")
	f.IntVar(&c.opts.Workers, "workers", 0, "number of cases to run in parallel (default 8)")
	return cmd
}

// account reads DOMAIN\USER%PASSWORD.
func account(s string) suite.Account {
	user, password, given := strings.Cut(s, "%")
	if !given {
		password = os.Getenv("CLUSD_PASSWORD")
	}
	domain, name, ok := strings.Cut(user, `\`)
	if !ok {
		domain, name = "", user
	}
	return suite.Account{User: name, Domain: domain, Password: password}
}

func (c *conformance) run(cmd *cobra.Command) (err error) {
	write := reportFormats[c.format]
	switch {
	case c.target.Host == "" || c.admin == "":
		return exit.Errorf(exit.Usage, "--target and --user must be given; see %s --help", cmd.CommandPath())
	case (c.spare == "") != (c.command == ""):
		return exit.Errorf(exit.Usage, "--spare and --spare-command must be given together")
	case write == nil:
		return exit.Errorf(exit.Usage, "--format: %q is not allowed; allowed: text, junit, markdown, html", c.format)
	}
	if c.opts.Match, err = regexp.Compile(c.match); err != nil {
		return exit.Errorf(exit.Usage, "--run: %w", err)
	}
	c.target.Admin = account(c.admin)
	for given, to := range map[string]**suite.Account{c.reader: &c.target.Reader, c.nobody: &c.target.Nobody} {
		if given != "" {
			a := account(given)
			*to = &a
		}
	}
	say := cmd.ErrOrStderr()
	if c.spare != "" {
		c.target.Spare = &suite.Spare{Node: c.spare, Do: shell(c.command, c.spare, say)}
	}
	if c.adapter != "" {
		c.target.Adapter = shell(c.adapter, "an adapter", say)
	}
	c.target.Upgrade.Type, c.target.Upgrade.Program, _ = strings.Cut(c.upgrade, "=")
	fmt.Fprintf(say, "Creates objects called %s... on the cluster of %s, and removes them.\n", suite.Prefix, c.target.Host)
	c.opts.Progress = progress(say)
	defer context.AfterFunc(cmd.Context(), func() {
		fmt.Fprintln(say, "Ending: waiting for the running cases to undo their changes.")
	})()
	report, err := suite.Run(cmd.Context(), c.target, c.opts)
	return c.conclude(cmd.OutOrStdout(), write, report, err)
}

// conclude writes the report, even if the run ended early or left objects behind, and returns the
// errors of the run.
func (c *conformance) conclude(to io.Writer, write func(*suite.Report, io.Writer) error, report *suite.Report, wrong error) error {
	switch {
	case errors.Is(wrong, suite.ErrClaimed):
		wrong = fmt.Errorf("%s: %w; if that run has ended, --force removes what it left", c.target.Host, wrong)
	case errors.Is(wrong, suite.ErrLeft):
		wrong = fmt.Errorf("%s: %w; a run with --force cleans up", c.target.Host, wrong)
	case wrong != nil:
		wrong = fmt.Errorf("%s: %w", c.target.Host, wrong)
	}
	if report == nil {
		return wrong
	}
	if n := len(report.Failed()); n > 0 {
		wrong = errors.Join(wrong, fmt.Errorf("%d cases failed", n))
	}
	if c.out == "" {
		return errors.Join(write(report, to), wrong)
	}
	file, err := os.Create(c.out)
	if err != nil {
		return errors.Join(exit.Errorf(exit.Access, "write the report: %w", err), wrong)
	}
	return errors.Join(write(report, file), file.Close(), wrong)
}

// shell returns a function that runs command with a verb as its last argument.
func shell(command, thing string, say io.Writer) func(ctx context.Context, verb string) error {
	return func(ctx context.Context, verb string) error {
		fmt.Fprintf(say, "%s %s\n", verb, thing)
		// The command ignores Ctrl-C, because the node must still be restored after an interrupt.
		do := exec.CommandContext(ctx, "/bin/sh", "-c", "trap '' INT; "+command+" "+verb)
		do.Stdout, do.Stderr = say, say
		return do.Run()
	}
}

// progress returns a callback that prints each failure at once, and the progress every 10%.
func progress(w io.Writer) func(done, of int, r *suite.Result) {
	return func(done, of int, r *suite.Result) {
		if len(r.Faults) > 0 && r.Known == "" {
			fmt.Fprintf(w, "failed: %s (%s)\n", r.Case.ID(), r.Dialect)
		}
		if done*10/of != (done-1)*10/of {
			fmt.Fprintf(w, "%d of %d cases\n", done, of)
		}
	}
}
