// Package guardrules holds the guardian's decisions as pure functions. The guardian carries them out
// on processes, and the simulation of the whole cluster on a model. All instants and times are
// nanoseconds of the machine's CLOCK_BOOTTIME. resmon/DESIGN.md explains the rules.
package guardrules

import "time"

// DefaultBudget is the stop budget of a lease of 1 s.
const DefaultBudget = 250 * time.Millisecond

// Lease is what the guardian knows of the run lease.
type Lease struct {
	Incarnation uint64
	Until       int64 // 0: there is none, or the incarnation has ended
	Last        int64 // the end of the last lease; unlike Until it survives the end of the incarnation
	Budget      int64 // how long before Until the guardian acts
}

// ActAt returns when the guardian begins to suspend or stop resources.
func (l Lease) ActAt() int64 { return l.Until - l.Budget }

// Ending reports whether it is too late to start or resume a resource.
func (l Lease) Ending(now int64) bool { return now >= l.ActAt() }

// Update returns the lease after clusd has sent a new end, and false if that changes nothing. An
// end of 0 means that the incarnation has ended. A budget of 0 keeps the present one.
//
// When leases become much shorter, the new ones end before the last long one for a while. The long
// lease keeps its end but takes the shorter stop budget; with its own, stopping would begin before
// a new lease takes over. A longer budget applies only with a later lease, because the current one
// may have less time left than that budget.
func (l Lease) Update(incarnation uint64, until, budget, now int64) (_ Lease, changed bool) {
	shrinks := until == l.Until && budget != 0 && budget < l.Budget
	if incarnation == l.Incarnation && until <= l.Until && until != 0 && !shrinks {
		return l, false
	}
	next := Lease{Incarnation: incarnation, Until: until, Last: until, Budget: l.Budget}
	if until == 0 {
		next.Last = min(l.Last, now)
	}
	if budget != 0 {
		// Leases may have become shorter before clusd knows it. Its old budget would then stop
		// everything at once.
		next.Budget = min(budget, max(int64(DefaultBudget), (until-now)/2))
	}
	return next, true
}
