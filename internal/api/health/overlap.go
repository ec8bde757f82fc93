package health

import (
	"fmt"
	"time"
)

// StoppedLate is the kind of finding for a resource whose stop on a lost node has outlasted the
// takeover.
const StoppedLate Kind = "stopped-late"

// OverlapWindow is how long an Overlap is reported.
const OverlapWindow = 10 * time.Minute

// Overlap is the time for which a resource may have run on a lost node too.
type Overlap struct {
	Node string
	For  time.Duration
}

func (a *assessment) judgeOverlaps() {
	for i := range a.Groups {
		for j := range a.Groups[i].Resources {
			if r := &a.Groups[i].Resources[j]; r.Overlap != nil {
				a.add(StoppedLate, r.object(), fmt.Sprintf("resource %q may have run twice for %v", r.Name, r.Overlap.For),
					"its stop on "+r.Overlap.Node+" ended after the takeover", "check the application's data")
			}
		}
	}
}
