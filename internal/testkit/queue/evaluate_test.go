package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestEvaluate(t *testing.T) {
	const passA = "@=== RUN   TestA\nchatter\n@--- PASS: TestA (0.00s)\n"
	for name, tt := range map[string]struct {
		log           string // @ marks the lines of the package testing
		exits         bool   // with an error
		want          string
		shown, hidden string
	}{
		"tests pass": {
			log:  "@=== RUN   TestA\nchatter\n@=== RUN   TestA/sub\n@--- PASS: TestA/sub (0.00s)\n@--- PASS: TestA (0.00s)\n@PASS\n",
			want: "2 0 []", hidden: "chatter",
		},
		"a test fails": {
			log: passA + "@=== RUN   TestB\n    b_test.go:7: wrong\n@--- FAIL: TestB (0.00s)\n@FAIL\nlog of the node\n", exits: true,
			want: "1 0 [p TestB]", shown: "log of the node", hidden: "chatter",
		},
		"a test fails in a program that succeeds": {log: "@=== RUN   TestA\n@--- FAIL: TestA (0.00s)\n@FAIL\n", want: "0 0 [p TestA]"},
		"TestMain fails at its end":               {log: passA + "@PASS\nleftovers\n", exits: true, want: "1 0 [p]", shown: "leftovers"},
		"a timeout":                               {log: "@=== RUN   TestA\nstacks\n", exits: true, want: "0 0 [p TestA: did not end]", shown: "stacks"},
		"a test does not run":                     {log: "@PASS\n", want: "0 0 [p TestA: did not run]"},
		"a test exits with 0":                     {log: "@=== RUN   TestA\n", want: "0 0 [p TestA: did not run]"},
		"a listed skip":                           {log: passA + "@=== RUN   TestKernel\n@--- SKIP: TestKernel (0.00s)\n@PASS\n", want: "1 1 []"},
		"a skip that is not listed": {
			log:  passA + "@=== RUN   TestKernelToo\nthe reason\n@--- SKIP: TestKernelToo (0.00s)\n@PASS\n",
			want: "1 0 [p TestKernelToo: skipped, but not in the list of skips]", shown: "the reason",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := machine{allowed: parseSkips("# a comment\n\np  TestKernel # no device mapper\n")}
			j := &job{tests: &testRun{pkg: testPackage{importPath: "p"}, names: []string{"TestA"}, program: "p.test"}}
			var exit error
			if tt.exits {
				exit = errors.New("exit status 1")
			}
			var out strings.Builder
			got := m.evaluate(j, []byte(strings.ReplaceAll(tt.log, "@", "\x16")), exit, &out)
			if text := fmt.Sprint(got.Passed, got.Skipped, got.Failures); text != tt.want {
				t.Errorf("got %s, want %s", text, tt.want)
			}
			if !strings.Contains(out.String(), tt.shown) || tt.hidden != "" && strings.Contains(out.String(), tt.hidden) {
				t.Errorf("want %q and no %q in:\n%s", tt.shown, tt.hidden, &out)
			}
		})
	}
}

func TestSummary(t *testing.T) {
	bad := result{tally: tally{Passed: 2, Failures: []string{"p TestA"}, Messages: []string{"TestA: a_test.go:7: wrong"}}}
	for want, outcomes := range map[string][]*outcome{
		"tests:\n  TestA: a_test.go:7: wrong\n\nFailures:\n  j: p TestA\n\n2 passed, 1 failed, 0 skipped\n": {{job: &job{name: "j"}, state: failed, result: bad}},
		"the run was interrupted\n\n0 passed, 1 failed, 0 skipped\n":                                        {{job: &job{name: "j"}, state: notRun}},
		"same inputs:\n  j: p TestA\n\n0 passed, 0 failed, 0 skipped\n":                                     {{job: &job{name: "j"}, state: passed, earlier: bad.Failures}},
	} {
		var out strings.Builder
		if ok := (summary{outcomes: outcomes}).print(&out); ok != strings.Contains(want, " 0 failed") || !strings.HasSuffix(out.String(), want) {
			t.Errorf("result %t, want the end %q in:\n%s", ok, want, &out)
		}
	}
}
