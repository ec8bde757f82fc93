//go:build system || long

package main

import (
	"fmt"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"clusd/internal/api/health"
	"clusd/internal/testkit/advice"
)

func scriptClusctl(ts *testscript.TestScript) advice.Clusctl {
	return func(args ...string) (string, error) {
		err := ts.Exec("clusctl", args...)
		if err != nil {
			err = fmt.Errorf("%w: %s", err, ts.ReadFile("stderr"))
		}
		return ts.ReadFile("stdout"), err
	}
}

// follow runs the command that a finding names, and waits for the end of the finding.
func follow(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: follow KIND [ANSWER...]")
	}
	ts.Check(scriptClusctl(ts).Follow(ts.Value(testKey{}).(testing.TB).Context(), health.Kind(args[0]), args[1:]...))
}

// obey runs the command that the last refusal has named.
func obey(ts *testscript.TestScript, neg bool, args []string) {
	if neg {
		ts.Fatalf("usage: obey [ANSWER...]")
	}
	ts.Check(scriptClusctl(ts).Obey(ts.ReadFile("stderr"), args...))
}
