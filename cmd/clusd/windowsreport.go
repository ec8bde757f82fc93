package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/winproto/refusal"
)

func windowsReportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "windows-report --config FILE",
		Short: "List the requests that this node refused because clusd lacks them",
		Long: `List the RPC interfaces, methods, control codes, flags, types, properties, WMI
classes, queries and WS-Management actions that clients asked this node for and
that clusd does not implement. That includes values that the protocol has it
ignore. Each has a count and, where the client told it, the client's version.
clusctl windows report collects this list from all nodes.
It holds no passwords, user names, addresses or quoted values.
The list survives restarts, and the node need not be running.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	since := cmd.Flags().Duration("since", 0, "show only requests that were refused within this time, such as 2h")
	format := cmd.Flags().StringP("output", "o", "text", "output format: text or json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *format != "text" && *format != "json" {
			return exit.Errorf(exit.Usage, "--output: %q is neither text nor json", *format)
		}
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		log, err := refusal.Load(c.RefusalsFile())
		if err != nil {
			return exit.Errorf(exit.Access, "%w", err)
		}
		r := node.WindowsReport(c, log)
		r.Refused = slices.DeleteFunc(r.Refused, func(e refusal.Request) bool { return *since > 0 && time.Since(e.Last) > *since })
		if *format == "json" {
			return json.NewEncoder(cmd.OutOrStdout()).Encode(r)
		}
		return printWindowsReport(cmd.OutOrStdout(), r)
	}
	return cmd
}

func printWindowsReport(out io.Writer, r refusal.Report) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s\nwindows.management: %t, rpc.version2: %t\n\n", r.Version, r.Management, r.Version2)
	if len(r.Refused) == 0 {
		fmt.Fprintln(w, "No client has asked for anything that clusd lacks.")
		return w.Flush()
	}
	fmt.Fprintln(w, "KIND\tCOUNT\tLAST\tCLIENT\tREQUEST")
	for _, e := range r.Refused {
		clients := cmp.Or(strings.Join(e.Clients, ", "), "unknown")
		if e.Interface != "" {
			e.What += " (" + e.Interface + ")"
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\n", e.Kind, e.Count, e.Last.Format(time.RFC3339), clients, e.What)
	}
	return w.Flush()
}
