package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"clusd/internal/text/printable"
)

// paragraph writes text after the prefix first. On a terminal it breaks the text at spaces and
// starts each further line with rest. Otherwise it writes one line, which suits grep.
func (s *screen) paragraph(first, rest, text string) {
	line, empty := first, true
	for word := range strings.SplitSeq(printable.String(text), " ") {
		switch {
		case empty:
			line += word
		case s.width > 0 && runewidth.StringWidth(line)+1+runewidth.StringWidth(word) > s.width:
			fmt.Fprintln(s, line)
			line = rest + word
		default:
			line += " " + word
		}
		empty = false
	}
	fmt.Fprintln(s, line)
}

// sentence writes a paragraph with a hanging indent.
func (s *screen) sentence(format string, args ...any) {
	s.paragraph("", "  ", fmt.Sprintf(format, args...))
}

// quote writes lines that a resource has printed.
func (s *screen) quote(indent string, lines []string) {
	for _, line := range lines {
		s.paragraph(indent+"| ", indent+"|   ", line)
	}
}

// stderrWidth returns the width of the terminal on standard error, or 0.
func stderrWidth() int {
	width, _, err := term.GetSize(int(os.Stderr.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// plural returns a number with its noun, such as "1 problem" or "2 problems".
func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
