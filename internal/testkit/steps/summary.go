package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// slowestShown is the number of tests whose times the summary lists.
const slowestShown = 20

// testTime is the duration of a top-level test.
type testTime struct {
	Name    string
	Seconds float64
}

// slowest sorts tests, and returns those that the summary lists.
func slowest(tests []testTime) []testTime {
	slices.SortStableFunc(tests, func(a, b testTime) int { return cmp.Compare(b.Seconds, a.Seconds) })
	return tests[:min(len(tests), slowestShown)]
}

// outcome is what a run knows about a step.
type outcome struct {
	name     string
	attempts attempts
	wanted   bool // the step is named, or none is
	ran      bool // the last attempt belongs to this run
	recorded bool // the last attempt is an earlier pass, which this run accepts
}

// result returns the attempt that counts for this run, or an unfinished one if there is none.
func (o outcome) result() result {
	if o.ran || o.recorded {
		return o.attempts.last()
	}
	return result{}
}

// failures returns the failures of this run and of earlier runs, each with the name of the step.
func (o outcome) failures() (current, earlier []string) {
	for i, a := range o.attempts {
		for _, failure := range a.Failures {
			if o.ran && i == len(o.attempts)-1 {
				current = append(current, o.name+": "+failure)
			} else {
				earlier = append(earlier, o.name+": "+failure)
			}
		}
	}
	if o.ran && !o.result().Finished {
		current = append(current, o.name+": interrupted")
	}
	return current, earlier
}

func (o outcome) String() string {
	state := "ok"
	switch {
	case o.recorded:
		state = "ok, earlier"
	case !o.ran:
		state = "not run"
	case !o.result().Finished:
		state = "INTERRUPTED"
	case !o.result().ok():
		state = "FAILED"
	}
	return fmt.Sprintf("%5.0f s  %-11s  %s", o.result().Took.Seconds(), state, o.name)
}

// summary has the outcome of each step of a plan.
type summary []outcome

// print writes the summary, and reports whether all wanted steps have passed.
func (s summary) print(out io.Writer) bool {
	var total result
	var steps, tests, earlier []string
	ok := true
	for _, o := range s {
		current, old := o.failures()
		earlier = append(earlier, old...)
		if !o.wanted {
			continue
		}
		r := o.result()
		ok = ok && r.ok()
		steps = append(steps, o.String())
		total.Took += r.Took
		total.Passed += r.Passed
		total.Skipped += r.Skipped
		total.Failures = append(total.Failures, current...)
		total.Messages = append(total.Messages, r.Messages...)
		total.Slowest = append(total.Slowest, r.Slowest...)
	}
	if !ok && len(total.Failures) == 0 {
		total.Failures = []string{"interrupted between two steps"}
	}
	for _, t := range slowest(total.Slowest) {
		tests = append(tests, fmt.Sprintf("%5.0f s  %s", t.Seconds, t.Name))
	}
	printList(out, "Slowest tests", "", tests)
	printList(out, "Steps", "", append(steps, fmt.Sprintf("%5.0f s  in all", total.Took.Seconds())))
	printList(out, "Failures of earlier runs on this source tree", "  ", earlier)
	printList(out, "First messages of the failed tests", "  ", total.Messages)
	printList(out, "Failures", "  ", total.Failures)
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", total.Passed, len(total.Failures), total.Skipped)
	return ok
}

func printList(out io.Writer, title, indent string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(out, "\n%s:\n%s%s\n", title, indent, strings.Join(lines, "\n"+indent))
	}
}
