package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/recording"
	"clusd/internal/frontend/ops"
	"clusd/internal/host/atomicfile"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) windowsReportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "report [FILE]", Short: "Collect what a try with Windows' tools has shown into one file", Args: upTo("FILE"),
		Long: `Write one JSON file with the result of clusctl windows check, each node's clusd windows-report, and the
calls of the latest recording (see clusctl windows record). Say what the file reveals. It has no
password, key or secret value. A node that is down or too old is named, and left out.

FILE defaults to windows-report-TIME.json in the current directory. - is standard output.`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var r *recording.Report
		if err := a.run(cmd.Context(), func(c *client.Client) (err error) { r, err = collectWindowsReport(c); return err }); err != nil {
			return err
		}
		path := "windows-report-" + r.Created.Format("20060102-150405") + ".json"
		if len(args) > 0 {
			path = args[0]
		}
		summary, err := cmd.OutOrStdout(), error(nil)
		if path == "-" {
			path, summary, err = "the report", cmd.ErrOrStderr(), r.Write(cmd.OutOrStdout())
		} else {
			err = saveWindowsReport(path, r)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		for _, problem := range r.Problems {
			fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: the report is incomplete:", printable.String(problem))
		}
		describeWindowsReport(summary, path, r)
		return nil
	}
	return a.plain(cmd)
}

// collectWindowsReport runs the check last, so that the report lacks the calls that the check makes.
func collectWindowsReport(c *client.Client) (*recording.Report, error) {
	cluster, _, err := c.ClusterName()
	if err != nil {
		return nil, err
	}
	r := recording.NewReport(cluster, time.Now())
	if err = ops.CollectRecording(c, r); err != nil {
		return nil, err
	}
	if r.Readiness, err = checkWindows(c, 0); client.Lost(err) {
		return nil, err
	}
	if err != nil {
		r.Problems = append(r.Problems, "no readiness check: "+err.Error())
	}
	return r, nil
}

// saveWindowsReport writes a file that only its owner can read. It does not replace a device, a pipe
// or a link, but writes to it.
func saveWindowsReport(path string, r *recording.Report) error {
	var data bytes.Buffer
	if err := r.Write(&data); err != nil {
		return err
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return os.WriteFile(path, data.Bytes(), 0o600)
	}
	return atomicfile.Write(path, data.Bytes(), 0o600)
}

func describeWindowsReport(out io.Writer, path string, r *recording.Report) {
	fmt.Fprintf(out, "Wrote %s. Recorded calls: %d.\n", printable.String(path), len(r.Calls))
	if r.Recording.Started.IsZero() {
		fmt.Fprintln(out, "To include calls, run clusctl windows record start, and try the tool again.")
	}
	fmt.Fprintf(out, "\nRead it before you send it. It reveals:\n  - %s\n", strings.Join(r.Reveals, "\n  - "))
	fmt.Fprintf(out, "It leaves out:\n  - %s\n", strings.Join(r.Omits, "\n  - "))
}
