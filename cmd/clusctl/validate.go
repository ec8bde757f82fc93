package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/control"
	validation "clusd/internal/api/report"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func (a *app) validateCommand() *cobra.Command {
	var strict bool
	cmd := &cobra.Command{
		Use:   "validate",
		Short: "Check the nodes, networks, disks and programs that failover depends on",
		Long: fmt.Sprintf(`Check all nodes: versions, clocks, network paths and their MTU, ports, name resolution, the
database's disk, fencing, quorum, Kerberos, the programs of the resources, and backups.
Nothing is stopped or moved. -o wide adds the measurements, and -o html prints a report for a browser.
The exit code is %d if a check fails or, with --strict, has a warning.`, exit.Unhealthy),
		Args: noArgs,
	}
	cmd.Flags().BoolVar(&strict, "strict", false, "let warnings set the exit code too")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.showReport(cmd, strict, "validation failed", func(c *client.Client) (*validation.Report, error) {
			r := new(validation.Report)
			return r, runValidation(c, r)
		})
	}
	return cmd
}

// showReport prints the report that get returns. The error has the text failure if a check has failed
// or, with strict, has a warning.
func (a *app) showReport(cmd *cobra.Command, strict bool, failure string, get func(*client.Client) (*validation.Report, error)) error {
	format := a.format
	if format == "html" { // only reports have this format
		a.format = "table"
	}
	var r *validation.Report
	err := a.run(cmd.Context(), func(c *client.Client) (failed error) {
		r, failed = get(c)
		return failed
	})
	if err != nil {
		return err
	}
	if err = printValidation(a.screen(cmd), format, r); err != nil {
		return err
	}
	if r.Status == validation.Error || strict && r.Status == validation.Warning {
		return exit.Errorf(exit.Unhealthy, "%s", failure)
	}
	return nil
}

func runValidation(c *client.Client, r *validation.Report) error {
	switch err := ops.Call(c, control.Validate, control.None{}, &r); {
	case errors.Is(err, client.Status(win32.ErrBusy)):
		return errors.New("another validation is running: try again in half a minute")
	case errors.Is(err, ops.ErrNoBulk):
		return errors.New("this node cannot validate the cluster: connect to a node with a current version of clusd")
	case err != nil:
		return fmt.Errorf("validate the cluster: %w", err)
	}
	return nil
}

func printValidation(s *screen, format string, r *validation.Report) error {
	switch format {
	case "json", "yaml":
		return encode(s, format, r)
	case "html":
		var page bytes.Buffer
		if err := r.WriteHTML(&page); err != nil {
			return err
		}
		return s.raw(page.String())
	}
	t := &table{columns: []column{{"CHECK", "check", false}, {"RESULT", "result", false}, {"SUMMARY", "summary", false}}}
	for _, c := range r.Checks {
		if format != "name" || c.Status.Rank() > validation.Pass.Rank() {
			t.add(c.ID, string(c.Status), c.Summary)
		}
	}
	if err := t.print(s, format); err != nil || format == "name" {
		return err
	}
	for _, c := range r.Checks {
		printFindings(s, c, format == "wide")
	}
	fmt.Fprintln(s)
	s.sentence("%s", r.Verdict())
	return nil
}

// printFindings prints the problems of a check, and with wide its measurements. Consecutive
// findings share their advice.
func printFindings(s *screen, c validation.Check, wide bool) {
	for i, f := range c.Findings {
		if f.Status == validation.Pass && !wide {
			return
		}
		if i == 0 {
			fmt.Fprintln(s)
			s.sentence("%s", c.Title)
		}
		indent := strings.Repeat(" ", len("  warning  "))
		s.paragraph(fmt.Sprintf("  %-7s  ", printable.String(string(f.Status))), indent, f.Message)
		if f.Advice != "" && (i+1 == len(c.Findings) || c.Findings[i+1].Advice != f.Advice) {
			s.paragraph(indent+"-> ", indent+"   ", f.Advice)
		}
	}
}
