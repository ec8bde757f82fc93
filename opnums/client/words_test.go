package client

import (
	"bytes"
	"testing"

	"clusd/opnums/proplist"
)

// Every word that is shown for a number can be set again.
func TestWord(t *testing.T) {
	for _, c := range []struct{ name, number, word string }{
		{"Priority", "2000", "medium"},
		{"Priority", "2001", ""},
		{"RestartAction", "2", "failover"},
		{"RetryPeriodOnFailure", "4294967295", "never"},
		{"PendingTimeout", "4294967295", "unlimited"},
		{"FailoverThreshold", "4294967295", "default"},
		{"Own", "4294967295", ""},
	} {
		p, again := Property{Name: c.name, Syntax: proplist.SyntaxDWord}, Property{Name: c.name, Syntax: proplist.SyntaxDWord}
		if err := p.SetText(c.number); err != nil || p.Word() != c.word {
			t.Errorf("%s=%s: %q, %v", c.name, c.number, p.Word(), err)
		}
		if c.word == "" || c.word == "default" { // the server knows the default
			continue
		}
		if err := again.SetText(c.word); err != nil || !bytes.Equal(again.Data, p.Data) {
			t.Errorf("%s=%s: %x, %v", c.name, c.word, again.Data, err)
		}
	}
}
