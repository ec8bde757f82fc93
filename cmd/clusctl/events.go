package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// recentEvents is how many past events are printed by default.
const recentEvents = 50

func (a *app) eventsCommand() *cobra.Command {
	var only []string
	var follow bool
	var count int
	cmd := &cobra.Command{
		Use:   "events [--follow]",
		Short: "Print recent cluster events, or follow them as they happen",
		Long: `Print the recent events that the cluster has recorded, oldest first: moves, failures, the events
of nodes and other decisions. With --follow, print all events as they happen, until Ctrl-C. If the
connected node is lost, clusctl switches to another one and warns that events may be missing.`,
		Args: noArgs,
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "wait for events")
	f.StringSliceVar(&only, "only", nil, "classes of objects: "+strings.Join(client.EventNouns(), ", "))
	f.IntVar(&count, "count", 0, fmt.Sprintf("maximum number of events (default: %d, or no limit with --follow)", recentEvents))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if count < 0 {
			return exit.Usagef("--count must not be negative")
		}
		for _, word := range only {
			if !slices.Contains(client.EventNouns(), word) {
				return exit.Usagef("--only: %q is not a class of events; allowed: %s", word, strings.Join(client.EventNouns(), ", "))
			}
		}
		e := &follower{app: a, out: a.screen(cmd), errs: cmd.ErrOrStderr(), only: only, left: count, endless: count == 0}
		if !follow {
			return e.recent(cmd.Context(), cmp.Or(count, recentEvents))
		}
		if err := a.run(cmd.Context(), func(*client.Client) error { return nil }); err != nil {
			return err // only the first connection fails at once; later ones are retried
		}
		return a.repeat(cmd.Context(), time.Second, func(err error) { fmt.Fprintln(e.errs, "clusctl:", err) }, e.follow)
	}
	return cmd
}

// follower writes events.
type follower struct {
	*app
	out     *screen
	errs    io.Writer
	only    []string
	left    int // events to write
	endless bool
	began   bool
}

// recent prints the last entries of the history as events, oldest first.
func (f *follower) recent(ctx context.Context, count int) error {
	var h history
	err := f.run(ctx, func(c *client.Client) (err error) {
		h, err = readHistory(c, "", historySize)
		return err
	})
	if err != nil {
		return err
	}
	h = slices.DeleteFunc(h, func(d pastDecision) bool { return len(f.only) > 0 && !slices.Contains(f.only, d.event().Object) })
	for i := min(len(h), count) - 1; i >= 0; i-- {
		if err := f.write(h[i].at.Local(), h[i].event()); err != nil {
			return err
		}
	}
	return nil
}

// event converts a decision to an event of its group, its node or the cluster.
func (d *pastDecision) event() *client.PortEvent {
	e := &client.PortEvent{Object: client.Clusters.Noun, What: d.what, Detail: d.action.Reason.Cause}
	switch {
	case d.group != "":
		e.Object, e.Name, e.ID = client.Groups.Noun, d.group, d.action.Group
	case d.node != "":
		e.Object, e.Name = client.Nodes.Noun, d.node
	}
	e.What = cmp.Or(d.action.Text, e.What)
	return e
}

// follow prints the events from one node. It is done after the requested number of events, or if
// the node does not support notifications.
func (f *follower) follow(c *client.Client) (done bool, err error) {
	port, err := c.OpenPort(f.only)
	if err != nil {
		return !client.Unready(err), err
	}
	if f.began {
		fmt.Fprintf(f.errs, "clusctl: reconnected to %s; some events may be missing\n", c.Node())
	}
	fmt.Fprintf(f.errs, "clusctl: listening at %s\n", c.Node())
	f.began = true
	for f.endless || f.left > 0 {
		list, err := port.Next()
		if err != nil {
			return false, err
		}
		for i := range list {
			if f.endless || f.left > 0 {
				f.left--
				if err := f.write(time.Now(), &list[i]); err != nil {
					return true, err
				}
			}
		}
	}
	return true, nil
}

// write prints one event in the selected output format.
func (f *follower) write(at time.Time, e *client.PortEvent) error {
	timed := struct {
		Time time.Time `json:"time"`
		client.PortEvent
	}{at, *e}
	switch f.format {
	case "json":
		return encodeJSON(f.out, "", timed)
	case "yaml":
		fmt.Fprintln(f.out, "---")
		return encode(f.out, "yaml", timed)
	case "name":
		fmt.Fprintln(f.out, printable.String(e.Name))
		return nil
	}
	line := fmt.Sprintf("%s  %-9s  %-24s  %s", at.Format("15:04:05.000"), e.Object, printable.String(e.Name), printable.String(e.What))
	if e.Detail != "" {
		detail := printable.String(e.Detail)
		if f.out.colours && e.What == "state" {
			detail = coloured(detail)
		}
		line += ": " + detail
	}
	if f.format == "wide" && e.ID != "" {
		line += "  (" + e.ID + ")"
	}
	_, err := fmt.Fprintln(f.out, line)
	return err
}
