package tool

import (
	"strings"
	"testing"
)

func TestPrintedCause(t *testing.T) {
	for output, want := range map[string]string{
		"checking\nmount: no such device":                                                                "mount: no such device",
		"error: Failed to start\nerror: no such network":                                                 "error: no such network",
		"pulling\nError: exited: a warning\nmore\nno such file":                                          "Error: exited: a warning ... no such file",
		"error: Failed to define\nerror: line 3: tag mismatch\n<graphics passwd='secret'></b>\n-------^": "error: line 3: tag mismatch",
		"error: line 1: no start tag\nsecret\n^":                                                         "error: line 1: no start tag",
	} {
		if got := printedCause(output); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func FuzzPrintedCause(f *testing.F) {
	f.Add("error: a\nb\n-^")
	f.Fuzz(func(t *testing.T, output string) {
		if got := printedCause(output); strings.Contains(got, "\n") {
			t.Errorf("%q has several lines", got)
		}
	})
}
