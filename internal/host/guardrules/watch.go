package guardrules

// clusd watches the guardian while the lease ends, and kills the resources itself if the guardian
// hangs. The first check comes an eighth of the budget after ActAt, the next ones at that interval,
// and each must be answered within half of the budget. A guardian that hangs before it has acted is
// therefore found with at least a quarter of the budget left.

// NextCheck returns when clusd next asks whether the guardian is alive.
func (l Lease) NextCheck(now int64) int64 { return max(l.ActAt(), now) + l.Budget/8 }

// Patience returns how long clusd waits for the answer.
func (l Lease) Patience() int64 { return l.Budget / 2 }

// NeedsGuardian reports whether a resource could run past its time if the guardian hung now.
// answered says that the guardian has answered a check since this lease began to end. Until then it
// may have resumed a suspended resource without saying so.
func (l Lease) NeedsGuardian(r Resource, now int64, answered bool) bool {
	switch {
	case !l.Ending(now):
		return false
	case r.State == Suspended:
		return !answered
	case r.State == Stopping:
		return now >= r.Limit-l.Budget
	}
	return true
}
