package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/clusterlog"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func (a *app) logCommand() *cobra.Command {
	var span time.Duration
	var dir string
	var nodes []string
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Print the cluster log of all nodes, in the form of Windows' cluster.log",
		Long: `Print the cluster log of all nodes that answer, merged by time, in the form of Windows' cluster.log:

  process.thread::YYYY/MM/DD-HH:MM:SS.mmm LEVEL [COMPONENT] text

Times are in UTC. With --dir, each node's log is written to its own file, as Get-ClusterLog does.
Otherwise the text of each line starts with the node's name. A node keeps the last 4 MiB since it
started; older lines are in its journal. Changes of state and owner, and failures, are logged by the
node that was the leader at that time. This command works only with clusd.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.showLogs(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), span, dir, nodes)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&span, "span", 0, "maximum age of the lines, such as 15m")
	f.StringVar(&dir, "dir", "", "write NODE_cluster.log for each node to this directory")
	f.StringSliceVar(&nodes, "node", nil, "only these nodes")
	a.completeFlag(cmd, "node", client.Nodes)
	return a.plain(cmd)
}

// showLogs prints the logs of the given nodes, or of all nodes, merged by time. With dir it writes
// one file for each node.
func (a *app) showLogs(ctx context.Context, out, errs io.Writer, span time.Duration, dir string, nodes []string) error {
	logs, err := a.gatherLogs(ctx, errs, span.Minutes(), nodes)
	if err != nil {
		return err
	}
	if dir != "" {
		return writeLogs(out, dir, logs, time.UTC)
	}
	var all []logLine
	for _, l := range logs {
		all = append(all, linesOf(l, true, time.UTC)...)
	}
	slices.SortStableFunc(all, func(a, b logLine) int { return a.at.Compare(b.at) })
	for _, l := range all {
		fmt.Fprintln(out, l.text)
	}
	return nil
}

// gatherLogs fetches the log from each host. It warns about nodes that do not answer or are not
// ready, and fails only if no node answers.
func (a *app) gatherLogs(ctx context.Context, errs io.Writer, minutes float64, nodes []string) ([]*client.NodeLog, error) {
	var hosts, names []string
	err := a.connected(ctx, true, func(c *client.Client) (err error) {
		hosts = c.Hosts()
		names, err = c.Names(client.Nodes)
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(nodes) > 0 {
		names = nodes
	}
	cfg, err := a.config(ctx)
	if err != nil {
		return nil, err
	}
	if cfg.Local != nil {
		return a.relayedLogs(ctx, errs, minutes, names)
	}
	missing := slices.Clone(names)
	reason := "it does not answer, or is not ready"
	var logs []*client.NodeLog
	for _, host := range hosts {
		if len(missing) == 0 {
			break
		}
		cfg.Nodes = []string{host}
		l, e := logOf(ctx, cfg, missing, minutes)
		if s := client.Status(0); errors.As(e, &s) && (s.Is(win32.ErrInvalidFunction) || client.Refused(e)) { // every other node would answer the same
			return nil, exit.Classify(ctx, e)
		}
		if client.Refused(e) {
			reason = "it does not answer, is not ready, or does not know the account (see clusd user on that node)"
		}
		err = errors.Join(err, e)
		if l != nil {
			logs = append(logs, l)
			missing = slices.DeleteFunc(missing, func(n string) bool { return strings.EqualFold(n, l.Node) })
		}
	}
	for _, n := range missing {
		fmt.Fprintf(errs, "clusctl: no log of %s: %s\n", printable.String(n), reason)
	}
	if len(logs) == 0 {
		return nil, exit.Classify(ctx, errors.Join(err, errors.New("no node answers")))
	}
	return logs, nil
}

// relayedLogs is gatherLogs for a client without an account. The local node asks the others.
func (a *app) relayedLogs(ctx context.Context, errs io.Writer, minutes float64, nodes []string) (logs []*client.NodeLog, err error) {
	err = a.run(ctx, func(c *client.Client) error {
		logs = nil
		for _, node := range nodes {
			switch l, e := c.LogOf(node, minutes); {
			case e == nil:
				logs = append(logs, l)
			case client.Lost(e), client.Refused(e):
				return e
			default:
				fmt.Fprintf(errs, "clusctl: no log of %s: it does not answer, is not a node, or runs an earlier version\n", printable.String(node))
			}
		}
		if len(logs) == 0 {
			return errors.New("no node answers")
		}
		return nil
	})
	return logs, err
}

// logOf fetches the log of the host in cfg. It returns nil if that host is not a wanted node.
func logOf(ctx context.Context, cfg client.Config, wanted []string, minutes float64) (*client.NodeLog, error) {
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	_, node, err := c.ClusterName()
	if err != nil || !slices.ContainsFunc(wanted, func(n string) bool { return strings.EqualFold(n, node) }) {
		return nil, err
	}
	l, err := c.Log(minutes)
	if err != nil {
		return nil, fmt.Errorf("log of %s: %w", node, err)
	}
	return l, nil
}

type logLine struct {
	at   time.Time
	text string
}

// linesOf formats a node's log in the form of cluster.log.
func linesOf(l *client.NodeLog, named bool, zone *time.Location) (list []logLine) {
	prefix := ""
	if named {
		prefix = l.Node + ": "
	}
	for _, fields := range l.Log {
		entry := clusterlog.Entry(fields)
		if at, ok := entry.Time(); ok {
			list = append(list, logLine{at, entry.Line(l.Process, zone, prefix)})
		}
	}
	return list
}

func writeLogs(out io.Writer, dir string, logs []*client.NodeLog, zone *time.Location) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	for _, l := range logs {
		var b strings.Builder
		for _, line := range linesOf(l, false, zone) {
			b.WriteString(line.text + "\r\n")
		}
		path := filepath.Join(dir, filepath.Base(l.Node)+"_cluster.log")
		if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
			return err
		}
		fmt.Fprintln(out, path)
	}
	return nil
}
