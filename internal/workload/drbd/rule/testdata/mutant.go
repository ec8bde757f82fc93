package rule

import (
	"os"
	"strconv"
)

// mutants_test.go adds this file to the package.

// mutant is the number of the mistake that is switched on, or 0.
var mutant, _ = strconv.Atoi(os.Getenv("RULE_MUTANT"))

// markOnly is a simpler rule: the record only marks the copy that is behind.
func markOnly(r Record, f Facts) Step {
	d := newDecision(r, f)
	switch fit := unmarked(r, f); {
	case f.Disk == DiskDetached:
		return Step{Action: Attach}
	case f.Frozen && !fit:
		return Step{Action: Abandon}
	case f.Frozen:
		d.peer.Standing = Behind
		return d.swap(Thaw)
	case fit && f.Wanted && !f.Primary && f.Linked() && !f.PeerPrimary:
		return d.swap(Promote)
	case fit && f.Wanted && !f.Primary:
		d.peer.Standing = Behind
		return d.standingAlone(func() Step { return d.swap(PromoteAlone) })
	case f.Link == StandAlone:
		return Step{Action: Connect}
	case d.own.Standing == Behind && f.InSync():
		d.own.Standing = Unknown
		return d.swap(Wait)
	}
	return Step{}
}

func unmarked(r Record, f Facts) bool {
	return r.Copies[f.Self].Standing != Behind && f.Disk == DiskUpToDate
}
