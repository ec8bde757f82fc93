package guestlab

import (
	"errors"
	"strings"
	"testing"
)

func TestRecord(t *testing.T) {
	const boot = "\nB\n"
	for _, c := range []struct {
		name   string
		output []string // each is the letter of a copy, and what it sends
		boots  int
		want   error
	}{
		{"migration", []string{"a" + boot + "00000001\n", "b00000002\n"}, 1, nil},
		{"migration within a line", []string{"a" + boot + "00000001\n0000", "b0002\n00000003\n"}, 1, nil},
		{"migration before a line break", []string{"a" + boot + "00000001", "b\n00000002\n"}, 1, nil},
		{"boot after a kill", []string{"a" + boot + "00000001\n000", "b" + boot + "00000003\n"}, 2, nil},
		{"both copies resume", []string{"a" + boot + "00000001\n", "b00000002\n", "a00000002\n"}, 1, ErrTwoCopies},
		{"boot beside a copy", []string{"a" + boot + "00000001\n", "b" + boot, "a00000002\n"}, 2, ErrTwoCopies},
		{"old memory", []string{"a" + boot + "00000001\n00000002\n", "b00000002\n"}, 1, ErrRepeated},
		{"old memory after a boot", []string{"a" + boot + "00000001\n", "b" + boot + "00000002\n", "c00000002\n"}, 2, ErrRepeated},
		{"old disk", []string{"a" + boot + "00000001\n", "b" + boot + "00000001\n"}, 2, ErrRepeated},
		{"gap", []string{"a" + boot + "00000001\n", "b00000003\n"}, 1, ErrGarbled},
		{"disk error", []string{"a" + boot + "00000001\n", "bE\n"}, 1, ErrGarbled},
	} {
		var r record
		for _, text := range c.output {
			for _, value := range []byte(text[1:]) {
				r.add(output{node: strings.ToUpper(text[:1]), value: value})
			}
		}
		if !errors.Is(r.err, c.want) || r.boots != c.boots {
			t.Errorf("%s: %d boots and the error %v, want %d and %v", c.name, r.boots, r.err, c.boots, c.want)
		}
	}
}
