// Package printable makes text from a server safe to print.
package printable

import (
	"strings"

	"clusd/internal/text/usertext"
)

// String replaces the characters with which a name could send commands to the terminal, break the
// line or reorder it.
func String(s string) string {
	return strings.Map(func(r rune) rune {
		if usertext.Unsafe(r) {
			return '�'
		}
		return r
	}, s)
}

// Lines is like String, but keeps line breaks.
func Lines(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		lines[i] = String(strings.TrimSuffix(line, "\r"))
	}
	return strings.Join(lines, "\n")
}
