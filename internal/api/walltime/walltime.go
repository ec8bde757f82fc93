// Package walltime decides what time it is when the wall clocks of a cluster's nodes differ.
package walltime

import (
	"fmt"
	"slices"
	"time"
)

// Tolerance is the largest difference between two clocks that agree. Kerberos allows the same.
const Tolerance = 5 * time.Minute

// Clock is the reading of one node's wall clock.
type Clock struct {
	Node uint32
	Time time.Time
	// Steady means that the clock has agreed with another one, and has not jumped since.
	Steady bool
}

// Near reports whether two clocks agree.
func Near(a, b time.Time) bool { return a.Sub(b).Abs() <= Tolerance }

// Postdated reports whether a record with the date made comes from a clock that was ahead.
func Postdated(made, now time.Time) bool { return made.Sub(now) > Tolerance }

// Agree returns the time on which most clocks agree. Without such a majority, the steady clocks
// decide. The first clock is the caller's: its time is the result unless it is outvoted. ok is false
// if nothing shows which clocks are right.
func Agree(clocks []Clock) (now time.Time, ok bool) {
	now, ok = majority(slices.Clone(clocks))
	if !ok {
		now, ok = majority(slices.DeleteFunc(slices.Clone(clocks), func(c Clock) bool { return !c.Steady }))
	}
	if own := clocks[0].Time; !ok || Near(own, now) {
		return own, ok
	}
	return now, true
}

// majority sorts the clocks. It returns their median, and whether more than half are near it.
func majority(clocks []Clock) (time.Time, bool) {
	if len(clocks) == 0 {
		return time.Time{}, false
	}
	slices.SortFunc(clocks, func(a, b Clock) int { return a.Time.Compare(b.Time) })
	median := clocks[len(clocks)/2].Time
	return median, CountNear(clocks, median) > len(clocks)/2
}

// CountNear returns the number of clocks that agree with a time.
func CountNear(clocks []Clock, t time.Time) (n int) {
	for _, c := range clocks {
		if Near(c.Time, t) {
			n++
		}
	}
	return n
}

// Offset describes how far t is from now, as in "3 days ahead".
func Offset(t, now time.Time) string {
	const day = 24 * time.Hour
	d, direction := t.Sub(now).Abs(), "ahead"
	if t.Before(now) {
		direction = "behind"
	}
	unit, name := time.Minute, "minutes"
	switch {
	case d >= 2*365*day:
		unit, name = 365*day, "years"
	case d >= 3*day:
		unit, name = day, "days"
	case d >= 3*time.Hour:
		unit, name = time.Hour, "hours"
	}
	return fmt.Sprintf("%d %s %s", d.Round(unit)/unit, name, direction)
}
