package client

import (
	"testing"

	"clusd/opnums/proplist"
)

// Leading zeros do not make a number octal.
func TestNumbers(t *testing.T) {
	for text, want := range map[string]string{"010": "10", "0": "0", "000": "0", "0089": "89", "0x10": "16", "0X0f": "15", "100": "100"} {
		for sign, syntax := range map[string]proplist.Syntax{"": proplist.SyntaxDWord, "+": proplist.SyntaxLong} {
			p := Property{Syntax: syntax}
			if err := p.SetText(sign + text); err != nil || p.Text() != want {
				t.Errorf("%s%s: got %s, %v, want %s", sign, text, p.Text(), err, want)
			}
		}
	}
}
