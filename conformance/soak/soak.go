// Package soak scales long-running tests. They run a few iterations by default, and the full number
// when $SOAK is set, as make soak does. If $SOAK is a duration such as 2m, each test runs as many
// iterations as fit into that time and logs the number.
package soak

import (
	"iter"
	"os"
	"testing"
	"time"
)

// Wanted reports whether $SOAK is set.
func Wanted() bool { return os.Getenv("SOAK") != "" }

// Count returns whole if $SOAK is set, and test otherwise.
func Count(test, whole int) int {
	if Wanted() {
		return whole
	}
	return test
}

// Time returns whole if $SOAK is set, and test otherwise. A duration in $SOAK caps whole.
func Time(test, whole time.Duration) time.Duration {
	if !Wanted() {
		return test
	}
	if limit, err := time.ParseDuration(os.Getenv("SOAK")); err == nil {
		return min(limit, whole)
	}
	return whole
}

// Rounds yields the numbers from 0 to Count(test, whole)-1, and stops early when the duration in
// $SOAK has passed. Call it outside synctest bubbles.
func Rounds(tb testing.TB, test, whole int) iter.Seq[int] {
	tb.Helper()
	return func(yield func(int) bool) {
		limit, err := time.ParseDuration(os.Getenv("SOAK"))
		began, n := time.Now(), Count(test, whole)
		for i := range n {
			if took := time.Since(began); err == nil && took > limit {
				tb.Logf("soak: %d of %d in %v", i, n, took.Round(time.Second))
				return
			}
			if !yield(i) {
				return
			}
		}
		if Wanted() {
			tb.Logf("soak: all %d in %v", n, time.Since(began).Round(time.Second))
		}
	}
}
