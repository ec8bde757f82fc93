package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/printable"
)

var formats = []string{"table", "wide", "json", "yaml", "name"}

// plain lets a command refuse --output when there is only one form of what it prints, which may
// have a name.
func (a *app) plain(cmd *cobra.Command, name ...string) *cobra.Command {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if a.format != "table" && !slices.Contains(name, a.format) {
			return exit.Usagef("%s has one form of output only: leave out --output", cmd.CommandPath())
		}
		return nil
	}
	return cmd
}

func checkFormat(f string) error {
	if !slices.Contains(formats, f) {
		return exit.Usagef("--output %q: allowed: %s", f, strings.Join(formats, ", "))
	}
	return nil
}

// screen is where output goes.
type screen struct {
	io.Writer
	width   int  // columns that fit; 0: no limit, it is no terminal
	colours bool // it shows them
}

func (a *app) screen(cmd *cobra.Command) *screen {
	s := &screen{Writer: cmd.OutOrStdout()}
	f, ok := s.Writer.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return s
	}
	if width, _, err := term.GetSize(int(f.Fd())); err == nil {
		s.width = width
	}
	s.colours = a.getenv("NO_COLOR") == "" && a.getenv("TERM") != "dumb"
	return s
}

// view is something to show in any format.
type view interface {
	print(s *screen, format string) error
}

// column is a column of a table. Its key is its name in JSON and YAML; "state" is coloured.
type column struct {
	title, key string
	wide       bool // only shown by -o wide
}

// table is a list of things as rows of text. The first column is the name.
type table struct {
	columns []column
	rows    [][]string
	empty   string // what to say when there are no rows, for people
}

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

// print writes it in the format that the user asked for.
func (t *table) print(s *screen, format string) error {
	switch format {
	case "name":
		for _, r := range t.rows {
			fmt.Fprintln(s, r[0])
		}
		return nil
	case "json", "yaml":
		return encode(s, format, t.objects())
	}
	if len(t.rows) == 0 && t.empty != "" {
		fmt.Fprintln(s, t.empty)
		return nil
	}
	t.text(s, format == "wide")
	return nil
}

func (t *table) objects() []map[string]string {
	list := make([]map[string]string, len(t.rows))
	for i, r := range t.rows {
		list[i] = map[string]string{}
		for j, c := range t.columns {
			list[i][c.key] = r[j]
		}
	}
	return list
}

func encode(w io.Writer, format string, v any) error {
	if format == "yaml" {
		b, err := yaml.Marshal(v)
		if err == nil {
			_, err = w.Write(b)
		}
		return err
	}
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

const gap = 2 // blanks between columns

// text writes columns under their titles, as wide as their widest cell, or as the screen allows.
func (t *table) text(s *screen, wide bool) {
	var shown []int
	for i, c := range t.columns {
		if !c.wide || wide {
			shown = append(shown, i)
		}
	}
	widths := t.widths(shown, s.width)
	titles := make([]string, len(t.columns))
	for i, c := range t.columns {
		titles[i] = c.title
	}
	for n, r := range append([][]string{titles}, t.rows...) {
		var b strings.Builder
		blanks := 0 // owed before the next cell
		for k, i := range shown {
			cell := runewidth.Truncate(printable.String(r[i]), widths[k], "…")
			if cell == "" {
				blanks += widths[k] + gap
				continue
			}
			b.WriteString(strings.Repeat(" ", blanks))
			blanks = widths[k] + gap - runewidth.StringWidth(cell)
			if s.colours && n > 0 && t.columns[i].key == "state" {
				cell = coloured(cell)
			}
			b.WriteString(cell)
		}
		fmt.Fprintln(s, b.String())
	}
}

// widths are those of the columns shown. When they are too many for the screen, the widest is made
// narrower until they fit.
func (t *table) widths(shown []int, most int) []int {
	const least = 8
	widths := make([]int, len(shown))
	sum := -gap
	for k, i := range shown {
		widths[k] = runewidth.StringWidth(t.columns[i].title)
		for _, r := range t.rows {
			widths[k] = max(widths[k], runewidth.StringWidth(printable.String(r[i])))
		}
		sum += widths[k] + gap
	}
	for most > 0 && sum > most {
		widest := slices.Index(widths, slices.Max(widths))
		if widths[widest] <= least {
			break
		}
		widths[widest]--
		sum--
	}
	return widths
}

// Colours of states, as SGR parameters.
const (
	green  = "32"
	yellow = "33"
	red    = "31"
	bold   = "1"
)

func coloured(state string) string {
	colour := yellow
	switch state {
	case "Online", "Up", "yes":
		colour = green
	case "Failed", "Down", "Unreachable", "Partitioned", "no":
		colour = red
	case "Offline":
		return state
	}
	return paint(colour, state)
}

func paint(colour, s string) string { return "\x1b[" + colour + "m" + s + "\x1b[m" }
