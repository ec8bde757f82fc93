package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/control"
	validation "clusd/internal/api/report"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// toolYears maps a version of Windows to the newest Windows Server that is not newer than it.
var toolYears = map[string]int{"": 0, "10": 2019, "11": 2022, "2016": 2016, "2019": 2019, "2022": 2022, "2025": 2025}

func (a *app) windowsCheckCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Say whether the cluster is ready for Windows' tools, and how to get there",
		Long: fmt.Sprintf(`Check on all nodes what Windows' tools need: the management protocols, SMB, ports, names and
their suffix, accounts, clocks, and the version of Windows that the cluster reports.
Nothing is changed. -o wide adds the details, and -o html prints a report for a browser.
The exit code is %d if a check fails or, with --strict, has a warning.`, exit.Unhealthy),
		Args: noArgs,
	}
	strict := cmd.Flags().Bool("strict", false, "let warnings set the exit code too")
	tools := cmd.Flags().String("tools", "", "the client's Windows: 10, 11, 2016, 2019, 2022 or 2025")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		year, known := toolYears[*tools]
		if !known {
			return exit.Usagef("--tools: %q is none of 10, 11, 2016, 2019, 2022 and 2025", *tools)
		}
		return a.showReport(cmd, *strict, "the cluster is not ready for Windows' tools", func(c *client.Client) (*validation.Report, error) {
			return checkWindows(c, year)
		})
	}
	return cmd
}

// checkWindows returns the cluster's readiness for the tools of the Windows Server of a year, which
// may be 0.
func checkWindows(c *client.Client, year int) (r *validation.Report, err error) {
	switch err = ops.Call(c, control.CheckWindows, validation.WindowsRequest{Tools: year, Time: time.Now()}, &r); {
	case errors.Is(err, client.Status(win32.ErrBusy)):
		return nil, errors.New("a validation or another check is running: try again in half a minute")
	case errors.Is(err, ops.ErrNoBulk):
		return nil, errors.New("this node cannot check the set-up for Windows: connect to a node with a current version of clusd")
	case err != nil:
		return nil, fmt.Errorf("check the set-up for Windows: %w", err)
	}
	return r, nil
}
