package main

import (
	"bytes"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// shows makes cmd print the result of fetch: once, or with --watch whenever it changes.
func (a *app) shows(cmd *cobra.Command, fetch func(c *client.Client, args []string) (view, error)) *cobra.Command {
	var interval time.Duration
	cmd.Flags().DurationVarP(&interval, "watch", "w", 0, "poll at this interval and print the result whenever it changes")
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

// watch prints the result of fetch whenever it changes, until the user interrupts it. If the
// cluster is unreachable, watch reports that and retries.
func (a *app) watch(cmd *cobra.Command, interval time.Duration, args []string, fetch func(c *client.Client, args []string) (view, error)) error {
	s := a.screen(cmd)
	first, last := true, ""
	onError := func(err error) {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl:", err)
		last = "" // print the next result even if it is unchanged, to replace the error
	}
	return a.repeat(cmd.Context(), interval, onError, func(c *client.Client) (done bool, err error) {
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

// replace clears the terminal and prints text. Without a terminal it appends text.
func (s *screen) replace(first bool, text string) {
	switch {
	case s.width > 0:
		fmt.Fprint(s, "\x1b[H\x1b[2J")
	case !first:
		fmt.Fprintln(s)
	}
	fmt.Fprint(s, text)
}

// document is a view of a value that has its own text form.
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
		fmt.Fprintln(s, printable.String(d.name))
		return nil
	}
	d.text(s, format == "wide")
	return nil
}
