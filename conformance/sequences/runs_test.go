package sequences

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// This file checks the times at which the applications ran.

// run is the lifetime of one process of an application, or of one promotion.
type run struct {
	node        string
	first, last time.Duration // its first and last beat, from the start of the sequence
}

func (r run) String() string {
	return fmt.Sprintf("on %s from %.3f to %.3f", r.node, r.first.Seconds(), r.last.Seconds())
}

// checkOneAtATime returns an error if a run began before an earlier one had ended. A suspended
// process counts as running if it beats again later, because its group must not have moved
// meanwhile. The runs are ordered by their first beats.
func checkOneAtATime(name string, runs []run) (err error) {
	var longest run
	for i, r := range runs {
		if i > 0 && r.first <= longest.last {
			both := (min(r.last, longest.last) - r.first).Round(time.Millisecond)
			err = errors.Join(err, fmt.Errorf("%s ran twice for %s: %s, and %s", name, both, longest, r))
		}
		if i == 0 || r.last > longest.last {
			longest = r
		}
	}
	return err
}

// checkUninterrupted returns an error if a run began during the sequence. A node that loses its
// lease kills its instance of the clone, so this also reveals every suspension.
func checkUninterrupted(name string, runs []run) error {
	for _, r := range runs {
		if r.first >= 0 {
			return fmt.Errorf("%s was interrupted by harmless faults: it ran %s", name, runs)
		}
	}
	return nil
}

// checkRunning returns an error unless the application has beaten on the node since the given time.
func checkRunning(name string, runs []run, node string, since time.Duration) error {
	for _, r := range runs {
		if r.node == node && r.last >= since {
			return nil
		}
	}
	return fmt.Errorf("%s does not run on %s: it ran %s", name, node, runs)
}

// expect fails the test unless err contains want. An empty want stands for no error.
func expect(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestCheckOneAtATime(t *testing.T) {
	const s = time.Second
	for want, runs := range map[string][]run{
		"":                    {{"A", -9 * s, -2 * s}, {"B", -s, 3 * s}, {"A", 4 * s, 5 * s}},
		"ran twice for 1s":    {{"A", 0, 2 * s}, {"B", s, 5 * s}},
		"ran twice for 0s":    {{"A", 0, 9 * s}, {"B", s, s}},
		"and on C from 3.000": {{"A", 0, 9 * s}, {"B", s, 2 * s}, {"C", 3 * s, 4 * s}},
	} {
		expect(t, checkOneAtATime("g1", runs), want)
	}
}

func TestCheckUninterrupted(t *testing.T) {
	expect(t, checkUninterrupted("g1", []run{{"A", -5, 9}, {"B", -4, 9}}), "")
	expect(t, checkUninterrupted("g1", []run{{"A", -5, 2}, {"A", 3, 9}}), "was interrupted")
}

func TestCheckRunning(t *testing.T) {
	runs := []run{{"A", 0, 2}, {"B", 3, 9}}
	expect(t, checkRunning("g1", runs, "B", 8), "")
	expect(t, checkRunning("g1", runs, "A", 8), "does not run on A")
	expect(t, checkRunning("g1", runs, "B", 10), "does not run on B")
}
