package main

import (
	"bytes"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/opnums/client"
)

// shows makes a command one that shows what fetch finds: once, or with --watch whenever it has
// changed.
func (a *app) shows(cmd *cobra.Command, fetch func(c *client.Client, args []string) (view, error)) *cobra.Command {
	var interval time.Duration
	cmd.Flags().DurationVarP(&interval, "watch", "w", 0, "show it again whenever it has changed, looking every so often")
	cmd.Flags().Lookup("watch").NoOptDefVal = "2s"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if interval < 0 {
			return exit.Usagef("--watch: %s is not allowed; allowed: a time such as 2s", interval)
		}
		if interval > 0 {
			return a.watch(cmd, interval, args, fetch)
		}
		var v view
		err := a.run(cmd.Context(), func(c *client.Client) (err error) {
			v, err = fetch(c, args)
			return err
		})
		if err != nil {
			return err
		}
		return v.print(a.screen(cmd), a.format)
	}
	return cmd
}

// watch shows something until the user ends it. A cluster that cannot be reached is said, and asked
// again.
func (a *app) watch(cmd *cobra.Command, interval time.Duration, args []string, fetch func(c *client.Client, args []string) (view, error)) error {
	s := a.screen(cmd)
	first, last := true, ""
	say := func(err error) {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl:", err)
		last = "" // what comes next is shown, so that the error is not the last word
	}
	return a.repeat(cmd.Context(), interval, say, func(c *client.Client) (done bool, err error) {
		v, err := fetch(c, args)
		if err != nil {
			return false, err
		}
		var b bytes.Buffer
		if err := v.print(&screen{&b, s.width, s.colours}, a.format); err != nil && exit.Code(err) != exit.Unhealthy {
			return false, err
		}
		if text := b.String(); text != last {
			s.replace(first, text)
			first, last = false, text
		}
		return false, nil
	})
}

// replace shows a text instead of the last one; where there is no terminal, after it.
func (s *screen) replace(first bool, text string) {
	switch {
	case s.width > 0:
		fmt.Fprint(s, "\x1b[H\x1b[2J")
	case !first:
		fmt.Fprintln(s)
	}
	fmt.Fprint(s, text)
}

// document is a view of a value, with a text for people.
type document struct {
	value any
	name  string // for -o name
	text  func(s *screen, wide bool)
}

func (d *document) print(s *screen, format string) error {
	switch format {
	case "json", "yaml":
		return encode(s, format, d.value)
	case "name":
		fmt.Fprintln(s, d.name)
		return nil
	}
	d.text(s, format == "wide")
	return nil
}
