package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/output"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

const (
	followInterval = 500 * time.Millisecond
	// maxOutputPages limits the pages of one node in one pass. It is more than a node keeps for a
	// resource, so it ends only a pass that cannot catch up with the programs.
	maxOutputPages = 64
)

func (a *app) resourceLogsCommand() *cobra.Command {
	r := &outputReader{next: map[string]client.OutputCursor{}, problems: map[string]string{}}
	var follow bool
	cmd := &cobra.Command{
		Use:   "logs NAME",
		Short: "Print what a resource's programs, scripts and agents have written",
		Long: `Print what a resource's programs, scripts and agents have written, on all nodes that are up, merged
by time. Each line starts with the time, the node, and the program or action that wrote it. A node
keeps up to 2 MiB for each resource. Control characters are shown as escapes, such as \x1b.

The output may hold secrets, so this command requires full access. It works only with clusd.`,
		Example: `  clusctl resource logs web --tail 20 --follow
  clusctl resource logs web --node NODE2`,
		Args: takes("NAME"), ValidArgsFunction: a.complete(client.Resources),
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "print new lines until Ctrl-C, on whichever node the resource runs")
	f.IntVar(&r.tail, "tail", -1, "start with only this many lines; -1 is all")
	f.StringSliceVar(&r.nodes, "node", nil, "only these nodes")
	a.completeFlag(cmd, "node", client.Nodes)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case a.format != "table" && a.format != "json":
			return exit.Usagef("--output %s: resource logs prints text, or with json one object for each line", a.format)
		case r.tail < -1:
			return exit.Usagef("--tail %d: give a number of lines, or -1 for all", r.tail)
		}
		r.resource, r.json, r.out, r.errs = args[0], a.format == "json", cmd.OutOrStdout(), cmd.ErrOrStderr()
		if err := a.run(cmd.Context(), r.pass); err != nil || !follow {
			return err // only the first connection fails at once; later ones are retried
		}
		r.following = true
		report := func(err error) { fmt.Fprintln(r.errs, "clusctl:", err) }
		return a.repeat(cmd.Context(), followInterval, report, func(c *client.Client) (done bool, err error) {
			err = r.pass(c)
			return errors.Is(err, errWrite), err
		})
	}
	return cmd
}

var errWrite = errors.New("write the output")

// outputReader prints the output of one resource.
type outputReader struct {
	resource  string
	nodes     []string // empty for all
	tail      int      // -1 for all
	json      bool
	following bool // the first pass has ended
	out, errs io.Writer

	next     map[string]client.OutputCursor // where to continue, by node
	problems map[string]string              // the last warning, by node
}

// nodeLine is a line of output with the node that it comes from.
type nodeLine struct {
	Node string `json:"node"`
	client.OutputLine
}

// pass prints the new lines of all nodes. It warns about nodes that cannot be read. The first pass
// fails if no node can be read.
func (r *outputReader) pass(c *client.Client) error {
	nodes, err := r.selectNodes(c)
	if err != nil {
		return err
	}
	var lines []nodeLine
	var unread []error
	err = c.With(client.Resources, r.resource, func(resource *client.Object) error {
		for _, name := range nodes {
			failed := c.With(client.Nodes, name, func(node *client.Object) (e error) {
				lines, e = r.appendLines(lines, resource, node)
				return e
			})
			why := whyUnread(failed)
			if failed != nil && why == "" {
				return failed
			}
			if failed != nil {
				r.warn(name, "its output is not shown: "+why)
				unread = append(unread, failed)
			}
		}
		return nil
	})
	if err == nil && len(unread) == len(nodes) && len(unread) > 0 && !r.following {
		err = fmt.Errorf("no node can be read: %w", unread[0])
	}
	return errors.Join(err, r.print(lines)) // also after an error, because the cursors have moved
}

// selectNodes returns the nodes to read, spelled as the cluster spells them.
func (r *outputReader) selectNodes(c *client.Client) ([]string, error) {
	all, err := c.Names(client.Nodes)
	if err != nil || len(r.nodes) == 0 {
		return all, err
	}
	var selected []string
	for _, name := range r.nodes {
		if i := slices.IndexFunc(all, func(node string) bool { return strings.EqualFold(node, name) }); i >= 0 {
			name = all[i] // otherwise opening it reports the error
		}
		selected = append(selected, name)
	}
	return selected, nil
}

// whyUnread describes an error that concerns only one node. It returns "" for any other error.
func whyUnread(err error) string {
	var s client.Status
	switch {
	case !errors.As(err, &s):
	case s.Is(win32.ErrHostNodeNotAvailable):
		return "the node is down or does not answer"
	case s.Is(win32.ErrClusterIncompatibleVersions):
		return "until all nodes are upgraded, only the connected node can be read; choose it with --host"
	}
	return ""
}

// appendLines appends the new lines of one node.
func (r *outputReader) appendLines(lines []nodeLine, resource, node *client.Object) ([]nodeLine, error) {
	for range maxOutputPages {
		from, started := r.next[node.Name]
		q := client.OutputQuery{From: from}
		if !started && r.tail >= 0 {
			q.Tail = &r.tail
		}
		page, err := resource.Output(node, q)
		if err != nil {
			return lines, err
		}
		if page.Problem == "" || page.Next != from { // otherwise a failed read would cancel --tail
			r.next[node.Name] = page.Next
		}
		r.warn(node.Name, page.Problem)
		for _, l := range page.Lines {
			lines = append(lines, nodeLine{node.Name, l})
		}
		if !page.More {
			break
		}
	}
	return lines, nil
}

// warn prints a problem of a node unless it is the same as the last one. "" means that there is none.
func (r *outputReader) warn(node, problem string) {
	if problem != "" && problem != r.problems[node] {
		fmt.Fprintln(r.errs, output.Escape("clusctl: "+node+": "+problem))
	}
	r.problems[node] = problem
}

// print writes lines in the order of their times.
func (r *outputReader) print(lines []nodeLine) error {
	slices.SortStableFunc(lines, func(a, b nodeLine) int { return a.Time.Compare(b.Time) })
	if !r.following && r.tail >= 0 {
		lines = lines[max(0, len(lines)-r.tail):]
	}
	w := bufio.NewWriter(r.out)
	for _, l := range lines {
		l.Node, l.Source, l.Text = output.Escape(l.Node), output.Escape(l.Source), output.Escape(l.Text)
		if !r.json {
			fmt.Fprintf(w, "%s %s %s: %s\n", l.Time.Local().Format("2006-01-02 15:04:05.000"), l.Node, l.Source, l.Text)
		} else if err := json.NewEncoder(w).Encode(l); err != nil {
			return fmt.Errorf("%w: %w", errWrite, err)
		}
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("%w: %w", errWrite, err)
	}
	return nil
}
