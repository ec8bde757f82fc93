package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
)

// slowPackagesShown is the length of the list that ends the output of follow.
const slowPackagesShown = 10

// packageTime is the duration of a package's tests.
type packageTime struct {
	Name    string
	Seconds float64
}

// follow reads the events of go test -json for a number of packages. It prints each package as soon as
// it ends, whereas go test keeps their order. It reports whether no test has failed.
func follow(in io.Reader, out io.Writer, packages int) (bool, error) {
	r := newReport(out, nil)
	r.anySkip = true
	var times []packageTime
	lines := &lineWriter{handle: func(line []byte) {
		var e event
		if json.Unmarshal(line, &e) == nil && e.Test == "" && slices.Contains([]string{"pass", "fail", "skip"}, e.Action) {
			times = append(times, packageTime{e.Package, e.Elapsed})
			if e.Action == "pass" {
				fmt.Fprintf(out, "%3d/%d ok    %s %.1fs\n", len(times), packages, e.Package, e.Elapsed)
			}
		}
		r.addLine(line)
	}}
	_, err := io.Copy(lines, in)
	lines.flush()
	slices.SortStableFunc(times, func(a, b packageTime) int { return cmp.Compare(b.Seconds, a.Seconds) })
	fmt.Fprintln(out, "\nThe slowest packages:")
	for _, p := range times[:min(len(times), slowPackagesShown)] {
		fmt.Fprintf(out, "%7.1fs  %s\n", p.Seconds, p.Name)
	}
	for _, failure := range r.Failures {
		fmt.Fprintln(out, "FAILED", failure)
	}
	fmt.Fprintf(out, "%d tests passed, %d failed, %d skipped\n", r.Passed, len(r.Failures), r.Skipped)
	return len(r.Failures) == 0, err
}
