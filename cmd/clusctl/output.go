package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/internal/text/usertext"
	"clusd/internal/text/yamltext"
)

var formats = []string{"table", "wide", "json", "yaml", "name"}

// plain makes a command with a single output format reject --output. name optionally names that
// format, which is then accepted.
func (a *app) plain(cmd *cobra.Command, name ...string) *cobra.Command {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if a.format != "table" && !slices.Contains(name, a.format) {
			return exit.Usagef("%s has only one output format: omit --output", cmd.CommandPath())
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

// screen is the destination of output.
type screen struct {
	io.Writer
	width   int  // in columns; 0 if it is not a terminal
	colours bool // whether to use colours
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

// raw writes text that has no escapes of its own. A file or a pipe gets it unchanged. On a terminal,
// control characters other than line breaks are replaced.
func (s *screen) raw(text string) error {
	if f, ok := s.Writer.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		text = printable.Lines(text)
	}
	_, err := io.WriteString(s, text)
	return err
}

// view is a result that can be printed in every output format.
type view interface {
	print(s *screen, format string) error
}

// column is a table column. key is its name in JSON and YAML. Cells are coloured if key is "state".
type column struct {
	title, key string
	wide       bool // only shown by -o wide
}

// table holds rows of text. The first column is the object's name.
type table struct {
	columns []column
	rows    [][]string
	empty   string // printed instead of an empty table
}

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

// print writes the table in the given format.
func (t *table) print(s *screen, format string) error {
	switch format {
	case "name":
		for _, r := range t.rows {
			fmt.Fprintln(s, printable.String(r[0]))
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

// encode writes v as "yaml" or "json". Both formats take their keys from the json tags.
func encode(w io.Writer, format string, v any) error {
	if format != "yaml" {
		return encodeJSON(w, "  ", v)
	}
	b, err := yamltext.Marshal(v)
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

// encodeJSON writes v as JSON that is safe to print on a terminal. Without indent it is one line.
func encodeJSON(w io.Writer, indent string, v any) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(usertext.EscapeUnsafe(b.Bytes()))
	return err
}

const gap = 2 // spaces between columns

// text writes the table with a header. Each column is as wide as its widest cell, as far as the
// screen allows.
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
		blanks := 0 // padding before the next cell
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

// widths returns the widths of the shown columns. It narrows the widest column until the table fits
// in limit.
func (t *table) widths(shown []int, limit int) []int {
	const minWidth = 8
	widths := make([]int, len(shown))
	sum := -gap
	for k, i := range shown {
		widths[k] = runewidth.StringWidth(t.columns[i].title)
		for _, r := range t.rows {
			widths[k] = max(widths[k], runewidth.StringWidth(printable.String(r[i])))
		}
		sum += widths[k] + gap
	}
	for limit > 0 && sum > limit {
		widest := slices.Index(widths, slices.Max(widths))
		if widths[widest] <= minWidth {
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
	case "Online", "Up", "yes", "healthy":
		colour = green
	case "Failed", "Down", "Unreachable", "Partitioned", "no", "down", "critical":
		colour = red
	case "Offline", "offline":
		return state
	}
	return paint(colour, state)
}

func paint(colour, s string) string { return "\x1b[" + colour + "m" + s + "\x1b[m" }
