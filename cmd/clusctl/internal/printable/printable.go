// Package printable makes text from a server safe to print.
package printable

import "strings"

// String replaces control characters, so that a name cannot send commands to the terminal.
func String(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f || r >= 0x80 && r < 0xa0 {
			return '�'
		}
		return r
	}, s)
}
