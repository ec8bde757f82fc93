// Package suitecmd is the command line of the conformance suite. It serves both the program
// clusd-conformance and the command `clusd conformance`.
package suitecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"clusd/conformance/suite"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
)

// exitNoReport is the exit code if the file of the report cannot be created.
const exitNoReport = 6

// conformance holds the flags.
type conformance struct {
	target         suite.Target
	opts           suite.Options
	match          string
	admin          string
	reader, nobody string
	format, out    string
	spare, command string
	adapter        string
	guest          string
	upgrade        string
	quorum         string
	network, dhcp  string
	cluster        string
	address        string
	deviations     string
	kerberos       bool
	readOnly       bool

	inClusd bool
}

// reportFormats maps the values of --format to report writers.
var reportFormats = map[string]func(*suite.Report, io.Writer) error{
	"text": (*suite.Report).WriteText, "junit": (*suite.Report).WriteJUnit,
	"markdown": (*suite.Report).WriteMarkdown, "html": (*suite.Report).WriteHTML,
}

// New returns the command. Its errors have the codes of package exit. If inClusd is set, clusd's own
// file of deviations is the default for a server that is clusd. second may be nil.
func New(name string, inClusd bool, second suite.SecondDialer) *cobra.Command {
	c := &conformance{inClusd: inClusd, opts: suite.Options{DialSecond: second}}
	cmd := &cobra.Command{
		Use:   name + " --target HOST --user USER%PASSWORD",
		Short: "Test a clusd or Windows server for conformance to MS-CMRP",
		Long: `Test a clusd or Windows server for conformance to MS-CMRP.

The cases create groups, resources, resource types, group sets and registry keys
whose names start with "` + suite.Prefix + `". They change nothing else, unless a flag
allows it. They undo their changes, even after Ctrl-C. Write accounts as
USER%PASSWORD or DOMAIN\USER%PASSWORD.

The report counts what passed, failed, is refused as by Windows, is not
implemented and was not checked.
The exit code is 1 if a case fails, unless the file of deviations excuses it.

With --read-only it runs no cases and changes nothing. It compares the shapes of
the server's answers with clusd's, and its report has no names or values of the
site. The exit code is then 1 if an answer differs.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return exit.Usagef("unknown command or argument %q for %s; see %s --help", args[0], name, cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&c.target.Host, "target", "", "a node of the cluster, with the port of its endpoint mapper if that is not 135")
	f.StringVar(&c.admin, "user", "", "account with all rights, or with read access for --read-only; the password may come from CLUSD_PASSWORD")
	f.BoolVar(&c.readOnly, "read-only", false, "only read, and compare the shapes of the answers with clusd's")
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
	f.BoolVar(&c.kerberos, "kerberos", false, "log on with Kerberos: with your tickets, or with accounts written as USER@REALM%PASSWORD")
	f.BoolVar(&c.target.Disruptive, "disruptive", false, "also run the cases that pause nodes and change settings; each --*-command implies it")
	f.StringVar(&c.address, "address", "", "unused IPv4 address on a network of the cluster, such as 192.0.2.50/24")
	f.StringVar(&c.target.Guest, "guest", "", "online Virtual Machine resource that the tests may turn off and move")
	f.StringVar(&c.guest, "guest-command", "", "shell command that watches the guest; it gets one more argument: mark, kept, booted, slow, fast, tie or untie")
	f.StringVar(&c.target.Disk, "disk", "", "Physical Disk resource that the tests may stop and move")
	f.StringVar(&c.target.Witness, "witness", "", "unused share for a File Share Witness; needs --disruptive")
	f.StringVar(&c.quorum, "quorum-command", "", "shell command that controls the target's quorum; it gets one more argument: lose, restart or regain")
	f.StringVar(&c.target.WitnessDisk, "witness-disk", "", "Physical Disk resource without data that the tests may make the witness; needs --disruptive")
	f.StringVar(&c.network, "network-command", "", "shell command that disturbs a network; it gets one more argument: part, halve, add or heal")
	f.StringVar(&c.cluster, "cluster-command", "", "shell command that controls the cluster service; it gets one more argument: restart or wipe")
	f.StringVar(&c.dhcp, "dhcp-command", "", "shell command that watches the DHCP server; it gets one more argument: mark, renewed or released")
	f.StringVar(&c.deviations, "deviations", "", "CSV file of the failures to excuse, with the columns case, message and reason")
	if inClusd {
		f.Lookup("deviations").Usage += " (default: clusd's own, if the server is clusd)"
	}
	f.DurationVar(&c.target.Patience, "timeout", 0, "how long to wait for an answer or a change of state (default 30s)")
	f.BoolVar(&c.opts.Force, "force", false, "remove the leftovers of a killed run; no other run may be in progress")
	f.IntVar(&c.opts.Workers, "workers", 0, "number of cases to run in parallel (default 8)")
	return cmd
}

func (c *conformance) run(cmd *cobra.Command) error {
	if err := c.parse(cmd); err != nil {
		return exit.With(exit.Usage, err)
	}
	if err := c.logOn(); err != nil {
		return err
	}
	if c.readOnly {
		return c.compareShapes(cmd)
	}
	info, err := suite.Look(cmd.Context(), c.target)
	if err != nil {
		return fmt.Errorf("%s: %w", c.target.Host, err)
	}
	say := cmd.ErrOrStderr()
	if c.opts.Dialects = info.Dialects; c.inClusd && c.deviations == "" && c.targetIsClusd(cmd.Context()) {
		fmt.Fprintln(say, "The server is clusd, so clusd's file of deviations applies.")
		if c.opts.Deviations, err = suite.ParseDeviations([]byte(suite.ClusdDeviations)); err != nil {
			return err
		}
	}
	fmt.Fprintf(say, "Creates objects called %s... on the cluster of %s, and removes them.\n", suite.Prefix, c.target.Host)
	c.opts.Progress = progress(say)
	defer context.AfterFunc(cmd.Context(), func() {
		fmt.Fprintln(say, "Ending: waiting for the running cases to undo their changes.")
	})()
	report, err := suite.Run(cmd.Context(), c.target, c.opts)
	return c.conclude(cmd.OutOrStdout(), reportFormats[c.format], report, err)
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
	if all, known := report.Failures(); all > known {
		wrong = errors.Join(wrong, fmt.Errorf("%d cases failed (%d known deviations)", all, known))
	}
	return errors.Join(c.output(to, func(w io.Writer) error { return write(report, w) }), wrong)
}

// output writes a report to the file of --out, or else to stdout.
func (c *conformance) output(stdout io.Writer, write func(io.Writer) error) error {
	if c.out == "" {
		return write(stdout)
	}
	file, err := os.Create(c.out)
	if err != nil {
		return exit.Errorf(exitNoReport, "write the report: %w", err)
	}
	return errors.Join(write(file), file.Close())
}

// progress returns a callback that prints each failure at once, and the progress every 10%.
func progress(w io.Writer) func(done, of int, r *suite.Result) {
	return func(done, of int, r *suite.Result) {
		if len(r.Faults) > 0 && r.Known == "" {
			fmt.Fprintf(w, "failed: %s (%s): %s\n", r.Case.ID(), r.Dialect, printable.String(strings.Join(r.Faults, "; ")))
		}
		if done*10/of != (done-1)*10/of {
			fmt.Fprintf(w, "%d%% done\n", done*10/of*10)
		}
	}
}
