package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// emit returns a command that prints events of the package p. Each is "action test output".
func emit(t *testing.T, events ...string) string {
	t.Helper()
	command := "printf '%s\\n'"
	for i, text := range events {
		fields := strings.SplitN(text+"  ", " ", 3)
		line, err := json.Marshal(event{testID{"p", fields[1]}, fields[0], fields[2] + "\n", float64(i)})
		if err != nil {
			t.Fatal(err)
		}
		command += " '" + string(line) + "'"
	}
	return command
}

// printed runs the commands as the steps step1, step2 and so on, and returns the result and output.
func printed(commands ...string) (ok bool, text string) {
	var out strings.Builder
	r := runner{out: &out, allowed: parseSkips("# a comment\n\np  TestKernel # no device mapper\n")}
	for i, command := range commands {
		r.plan = append(r.plan, step{Name: fmt.Sprint("step", i+1), Run: command})
	}
	ok = r.run(context.Background(), nil)
	return ok, out.String()
}

func TestRun(t *testing.T) {
	for name, tt := range map[string]struct {
		commands      []string
		last          string
		shown, hidden []string
	}{
		"tests pass": {
			commands: []string{emit(t, "output TestA chatter", "pass TestA/sub", "pass TestA", "pass")},
			last:     "2 passed, 0 failed, 0 skipped", shown: []string{"ok    p"}, hidden: []string{"chatter"},
		},
		"a test fails": {
			commands: []string{emit(t, "output TestA wrong", "output TestB chatter", "pass TestB", "fail TestA", "output  log of the node", "fail") + "; exit 1"},
			last:     "1 passed, 1 failed, 0 skipped", shown: []string{"wrong", "log of the node", "  step1: p TestA\n"}, hidden: []string{"chatter"},
		},
		"a test fails in a command that succeeds": {
			commands: []string{emit(t, "fail TestA", "fail")},
			last:     "0 passed, 1 failed, 0 skipped",
		},
		"the summary repeats a message": {
			commands: []string{emit(t, "output TestA     a_test.go:7: wrong", "output TestA         log", "fail TestA", "fail")},
			last:     "0 passed, 1 failed, 0 skipped", shown: []string{"failed tests:\n  TestA: a_test.go:7: wrong\n\n"},
		},
		"a step after a failure": {
			commands: []string{"exit 3", "printf 'no line fee%s' d"},
			last:     "0 passed, 1 failed, 0 skipped", shown: []string{"FAILED       step1", "no line feed\n", "ok           step2", "exit status 3"},
		},
		"a timeout": {
			commands: []string{emit(t, "output TestA stacks", "fail") + "; exit 1"},
			last:     "0 passed, 1 failed, 0 skipped", shown: []string{"stacks", "p TestA: did not end"},
		},
		"a package does not compile": {
			commands: []string{emit(t, "build-output  undefined: x", "fail") + "; exit 1"},
			last:     "0 passed, 1 failed, 0 skipped", shown: []string{"undefined: x"},
		},
		"listed skips": {
			commands: []string{emit(t, "skip TestKernel/sub", "skip TestKernel", "pass", "skip")},
			last:     "0 passed, 0 failed, 2 skipped",
		},
		"a skip that is not listed": {
			commands: []string{emit(t, "output TestKernelToo the reason", "skip TestKernelToo", "pass")},
			last:     "0 passed, 1 failed, 0 skipped", shown: []string{"the reason", "not in the list"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			ok, text := printed(tt.commands...)
			if ok != strings.Contains(tt.last, " 0 failed") || !strings.HasSuffix(text, "\n"+tt.last+"\n") {
				t.Errorf("result %t, want the last line %q in:\n%s", ok, tt.last, text)
			}
			for _, want := range tt.shown {
				if !strings.Contains(text, want) {
					t.Errorf("no %q in:\n%s", want, text)
				}
			}
			for _, unwanted := range tt.hidden {
				if strings.Contains(text, unwanted) {
					t.Errorf("%q in:\n%s", unwanted, text)
				}
			}
		})
	}
}

func TestSlowestTests(t *testing.T) {
	var events []string
	for i := range slowestShown + 5 {
		events = append(events, fmt.Sprint("pass Test", i))
	}
	_, text := printed(emit(t, append(events, "pass Test0/sub")...))
	if !strings.Contains(text, "Slowest tests:\n   24 s  p Test24\n") || !strings.Contains(text, "    5 s  p Test5\n\nSteps:") {
		t.Errorf("want the tests 24 to 5 in:\n%s", text)
	}
}
