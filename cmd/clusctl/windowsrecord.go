package main

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/recording"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) windowsRecordCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "record", Short: "Record the calls of clients and their answers, without secrets", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	start := &cobra.Command{
		Use: "start", Short: "Start a recording on all nodes", Args: noArgs,
		Long: fmt.Sprintf(`Make all nodes record each call of ClusAPI, WMI, the registry, the event log and the other
interfaces with its answer. Passwords, keys and other secrets are left out. A node stops at the end of
the time, or at %d MiB. clusctl windows report collects the recording.

A new recording replaces the last one. If one runs already, it goes on until the new end.`, recording.MaxBytes>>20),
	}
	length := start.Flags().Duration("for", recording.DefaultDuration, "end the recording after this time, at most 24h")
	start.RunE = func(cmd *cobra.Command, _ []string) error {
		description := fmt.Sprintf("would record the calls of clients for %s, and delete a recording that has ended", *length)
		return a.switchRecording(cmd, description, func(c *client.Client) (recording.Status, error) { return ops.StartRecording(c, *length) })
	}
	stop := &cobra.Command{
		Use: "stop", Short: "End the recording, and keep it for a report", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.switchRecording(cmd, "would end the recording", ops.StopRecording)
		},
	}
	dryRun(start)
	dryRun(stop)
	status := &cobra.Command{Use: "status", Short: "Show whether the nodes record, and how much they have", Args: noArgs}
	cmd.AddCommand(a.plain(start), a.plain(stop), a.shows(status, showRecording))
	return cmd
}

// switchRecording starts or stops the recording, and prints the result. A dry run prints the
// description instead.
func (a *app) switchRecording(cmd *cobra.Command, description string, do func(*client.Client) (recording.Status, error)) error {
	var s recording.Status
	send := func(c *client.Client) (err error) {
		s, err = do(c)
		return err
	}
	if err := a.change(cmd, "", described(description, send)); err != nil || isSet(cmd, "dry-run") {
		return err
	}
	printRecording(cmd.OutOrStdout(), &s)
	return nil
}

func showRecording(c *client.Client, _ []string) (view, error) {
	s, err := ops.RecordingStatus(c)
	state := recording.Off
	if s.On {
		state = recording.On
	}
	return &document{s, string(state), func(out *screen, _ bool) { printRecording(out, &s) }}, err
}

func printRecording(out io.Writer, s *recording.Status) {
	switch until := s.Until.Local().Format(time.DateTime + " MST"); {
	case s.Started.IsZero():
		fmt.Fprintln(out, "Nothing has been recorded.")
		return
	case s.On:
		fmt.Fprintf(out, "The recording runs until %s. clusctl windows report collects it.\n\n", until)
	default:
		fmt.Fprintf(out, "The recording ended at %s. clusctl windows report collects it.\n\n", until)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tSTATE\tCALLS\tSIZE")
	for _, n := range s.Nodes {
		fmt.Fprintf(w, "%s\t%s\t%d\t%.1f MiB\n", printable.String(n.Node), printable.String(string(n.State)), n.Calls, float64(n.Bytes)/(1<<20))
	}
	_ = w.Flush() // a failed write to standard output cannot be reported
	for _, n := range s.Nodes {
		if n.Problem != "" {
			fmt.Fprintln(out, printable.String(n.Node+": "+n.Problem))
		}
	}
}
