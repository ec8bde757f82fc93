package failover

import (
	"slices"
	"time"
)

// A resource that keeps trying is started again and again once its restarts and failovers are used
// up. Those attempts form a series, which ends when the resource has run for a while.

// ValueKeepTrying is the property of a resource that selects that policy.
const ValueKeepTrying = "KeepTrying"

// Values of ValueKeepTrying.
const (
	KeepTryingNever  uint32 = 0
	KeepTryingAlways uint32 = 1
	KeepTryingAuto   uint32 = 2 // if the service itself asks to be restarted
)

const (
	// The pause before an attempt doubles from firstPause to longestPause. A pause and a start
	// together should take less than a minute.
	firstPause   = time.Second
	longestPause = 30 * time.Second
	// seriesGap is how long after an attempt a failure still belongs to its series.
	seriesGap = 5 * time.Minute
)

// Attempt is the latest attempt of a resource that keeps trying.
type Attempt struct {
	At    time.Duration `json:"at"`    // when it was due
	Pause time.Duration `json:"pause"` // the wait before it
}

// keepsTrying reports whether the policy applies to a failed resource. The members of a clone with
// a record have one of their own.
func (s *State) keepsTrying(f *failure) bool {
	wanted := f.cfg.KeepTrying == KeepTryingAlways || f.cfg.KeepTrying == KeepTryingAuto && f.live.RestartWish
	return wanted && f.cfg.RestartAction != 0 && !s.keepsRecord(f.cfg.Clone)
}

// continuesSeries reports whether a failure is that of an attempt. A start that fails always is,
// however long it took.
func (s *State) continuesSeries(f *failure) bool {
	last := f.live.Attempt
	return f.keepsTrying && last.Pause != 0 && (f.live.Retried || s.Now < last.At+seriesGap)
}

// tryAgain schedules the next attempt.
func (s *State) tryAgain(f *failure, _ Reason) {
	s.explainStall(f)
	pause := firstPause
	if f.inSeries {
		pause = min(2*f.live.Attempt.Pause, longestPause)
	}
	due := s.Now + max(pause, millis(f.cfg.RestartDelay))
	f.live.Attempt = Attempt{At: due, Pause: pause}
	f.live.RestartAt, f.live.Retried = due, true
}

// staysForSeries reports whether a group stays on its owner during a series. It goes only to a node
// on which it has not failed, so it neither hops for ever nor keeps interrupting its other members.
func (s *State) staysForSeries(f *failure, to uint32) bool {
	owner := f.group.Owner
	if !f.inSeries || s.pausedFor(f.r, owner) || !s.possible(f.r, owner) {
		return false
	}
	untried := func(n uint32) bool {
		return s.hostable(f.g, n) && !slices.Contains(f.group.Tried, n) && !slices.Contains(f.group.Earlier, n)
	}
	if to != NodeNone {
		return !untried(to)
	}
	return !slices.ContainsFunc(s.index.nodes, untried)
}

// noteRestartWish records whether a service asks to be restarted. Only a start that has succeeded
// ends the wish, because a node that cannot read the service's unit does not know it.
func (s *State) noteRestartWish(e Event) {
	known := s.Live.Resources[e.Resource].RestartWish
	if e.RestartWish != known && (e.RestartWish || e.Outcome == OutcomeOnline) {
		s.editResource(e.Resource).RestartWish = e.RestartWish
	}
}
