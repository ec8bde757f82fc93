package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// testID names a test. Test is empty for a package as a whole.
type testID struct{ Package, Test string }

func (t testID) String() string { return strings.TrimSpace(t.Package + " " + t.Test) }

// event is a line of go test -json; see go doc cmd/test2json.
type event struct {
	testID
	Action  string
	Output  string
	Elapsed float64 // seconds
}

// tally counts tests and their subtests.
type tally struct {
	Passed, Skipped int
	Failures        []string
	Messages        []string // what the failed tests said first
}

// report collects the results of tests from their events.
type report struct {
	tally
	out     io.Writer
	allowed skipList
	anySkip bool // every test may skip

	ended          map[string]bool     // the names of the top-level tests that have a result
	output         map[testID][]string // of the tests and packages that have not ended
	failedPackages map[string]bool     // running packages in which a test has failed
}

func newReport(out io.Writer, allowed skipList) *report {
	return &report{out: out, allowed: allowed, ended: map[string]bool{}, output: map[testID][]string{}, failedPackages: map[string]bool{}}
}

// addLine records an event, and prints any other line.
func (r *report) addLine(line []byte) {
	var e event
	if json.Unmarshal(line, &e) != nil || e.Action == "" {
		fmt.Fprintf(r.out, "%s\n", line)
		return
	}
	r.add(e)
}

// addProgram records the events of one test program. Its exit decides the result of the package,
// because TestMain can fail after the program has printed PASS.
func (r *report) addProgram(pkg string, events []byte, exit error) {
	for line := range bytes.Lines(events) {
		var e event
		if json.Unmarshal(line, &e) == nil && (e.Test != "" || e.Action == "output") {
			r.add(e)
		}
	}
	end := event{testID: testID{Package: pkg}, Action: "pass"}
	if exit != nil {
		r.add(event{testID: end.testID, Action: "output", Output: exit.Error() + "\n"})
		end.Action = "fail"
	}
	r.add(end)
}

func (r *report) add(e event) {
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		r.output[e.testID] = append(r.output[e.testID], e.Output)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e)
		}
		delete(r.output, e.testID)
	}
}

func (r *report) endTest(e event) {
	if !strings.Contains(e.Test, "/") {
		r.ended[e.Test] = true
	}
	switch {
	case e.Action == "pass":
		r.Passed++
	case e.Action == "fail":
		r.failedPackages[e.Package] = true
		r.fail(e.testID, "")
	case r.anySkip || r.allowed.allows(e.testID):
		r.Skipped++
	default:
		r.fail(e.testID, ": skipped, but not in the list of skips")
	}
}

// endPackage prints the output of a failed package. After a crash or a timeout, some of its tests have
// not ended. They count as failed.
func (r *report) endPackage(e event) {
	for _, t := range slices.SortedFunc(maps.Keys(r.output), func(a, b testID) int { return cmp.Compare(a.Test, b.Test) }) {
		if t.Package == e.Package && t.Test != "" {
			if e.Action == "fail" {
				r.failedPackages[e.Package] = true
				r.fail(t, ": did not end")
			}
			delete(r.output, t)
		}
	}
	switch {
	case e.Action != "fail": // a package skips if it has no test files
	case r.failedPackages[e.Package]:
		r.printOutput(e.testID)
	default:
		r.fail(e.testID, "")
	}
	delete(r.failedPackages, e.Package)
}

// fail records a failure, and prints the output of its test.
func (r *report) fail(t testID, remark string) {
	r.Failures = append(r.Failures, t.String()+remark)
	fmt.Fprintf(r.out, "FAILED %s%s\n", t, remark)
	r.printOutput(t)
	r.Messages = append(r.Messages, firstMessages(t, r.output[t])...)
}

// The summary repeats this much of a failed test, because long output may reach a reader in part.
const (
	messagesShown = 4
	messageWidth  = 300
)

var messageStart = regexp.MustCompile(`^\s+\w+\.go:\d+: `)

// firstMessages returns the first line of each of a test's first messages.
func firstMessages(t testID, output []string) (messages []string) {
	for _, line := range output {
		if len(messages) < messagesShown && messageStart.MatchString(line) {
			messages = append(messages, fmt.Sprintf("%s: %.*s", t.Test, messageWidth, strings.TrimSpace(line)))
		}
	}
	return messages
}

func (r *report) printOutput(t testID) { fmt.Fprint(r.out, strings.Join(r.output[t], "")) }
