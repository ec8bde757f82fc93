package progress

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"clusd/failover/query"
	"clusd/internal/api/health"
	"clusd/internal/api/names"
	"clusd/opnums/win32"
)

// Position is the state of a group or resource on its node.
type Position struct {
	State, Node string
	Sequence    uint32 // changes with the state; 0 if the source does not know it
}

// Work is what the cluster still intends to do for the group of an object.
type Work struct {
	Busy    bool
	Retries []time.Duration // the time until each failed resource is tried again; 0 for never
	Since   time.Time       // the object's last change of state; zero if the source does not know it

	Unserved *query.Unserved // nil unless the object is online and does not serve
}

// Source reads the facts about one group or resource.
type Source interface {
	Position() (Position, error)
	Work() (Work, error)
}

// Move is where a group is to go. The zero Move accepts any node.
type Move struct {
	From string // if set, the group must have left this node
	To   string // if set, the group must be on this node
}

// Arrived reports whether a group on a node has made the move. A group that fails on its target may
// move on, or back.
func (m Move) Arrived(node string) bool {
	if m.To != "" {
		return names.Equal(node, m.To)
	}
	return m.From == "" || !names.Equal(node, m.From)
}

const (
	// maxRetryWait limits how long a wait lasts for the retry of a failed resource. A retry after an
	// hour is no part of the operation.
	maxRetryWait = 5 * time.Minute
	// clockJitter is how much the server's conversion of Work.Since to wall time may vary.
	clockJitter = 100 * time.Millisecond
)

// Observer follows a start, stop, restart or move over several calls of Observe.
type Observer struct {
	Goal     health.Goal
	Move     Move
	Deadline time.Time // a failure is not final if the cluster retries before this time
	// Recovery, if set, limits how long the wait goes on after the first failure. A wait without a
	// deadline needs that, because a restart policy may have no end.
	Recovery time.Duration
	Confirm  time.Duration // see health.Progress

	failedAt     time.Time
	last         Position
	since        time.Time
	confirmation Confirmation
}

// Observe judges the present state of the object.
func (o *Observer) Observe(source Source, now time.Time) (Report, error) {
	at, err := source.Position()
	r := Report{State: at.State, Node: at.Node, Busy: !health.Steady(at.State)}
	if at != o.last {
		o.last, o.confirmation = at, Confirmation{}
	}
	if err != nil || r.Busy {
		return r, err
	}
	if o.Goal == health.GoalOffline && at.State == "Offline" {
		r.Result = health.Reached
		return r, nil
	}
	work, err := source.Work()
	if err != nil {
		return r, err
	}
	r.Busy = work.Busy
	if again, err := source.Position(); err != nil || again != at { // work belongs to another state
		return r, err
	}
	if work.Since.Sub(o.since).Abs() > clockJitter { // it has restarted between two observations
		o.since, o.confirmation = work.Since, Confirmation{}
	}
	o.judge(&r, work, now)
	return r, nil
}

func (o *Observer) judge(r *Report, work Work, now time.Time) {
	limit := min(o.Deadline.Sub(now), maxRetryWait)
	if o.Recovery > 0 && r.State == "Failed" {
		o.failedAt = cmp.Or(o.failedAt, now)
		left := o.Recovery - now.Sub(o.failedAt)
		if left <= 0 {
			r.Result = health.Failed
			return
		}
		limit = min(limit, left)
	}
	retries := slices.ContainsFunc(work.Retries, func(d time.Duration) bool { return 0 < d && d <= limit })
	seen := health.Progress{Goal: o.Goal, State: r.State, Confirm: o.Confirm, Busy: r.State != "Online" && (work.Busy || retries)}
	if work.Busy && o.Goal == health.GoalSettled { // it stays online until its dependents have stopped
		seen.State = "Pending"
	}
	runs := r.State == "Online" || r.State == "PartialOnline"
	if u := work.Unserved; u != nil && o.Goal != health.GoalOffline && runs {
		r.Cause, r.Unserved = u.Why, true
		if u.Stays != "" {
			r.Cause += "; it keeps running and waits, because " + u.Stays
		}
		seen.State, seen.Busy = "Pending", false
		if u.Overdue {
			seen.State = "Failed"
		}
	}
	r.Result = o.confirmation.Judge(seen, now)
	r.Confirming = o.confirmation.Final() != r.Result
	if o.confirmation.Final() == health.Reached && o.Final() == health.Failed {
		r.Cause = "the move was cancelled, or the group did not stay on its target"
	}
	if r.Result != health.Pending {
		r.Result = o.Final()
	}
}

// Final returns what the last observation would mean if it lasted.
func (o *Observer) Final() health.Result {
	result := o.confirmation.Final()
	if result == health.Reached && !o.Move.Arrived(o.last.Node) {
		return health.Failed
	}
	return result
}

// WhenIdle sends a request about a group or resource. The cluster refuses most requests with
// ERROR_INVALID_STATE while the group starts, stops or moves. WhenIdle repeats the request while
// busy confirms that. pause waits between two attempts, and reports whether there is time for one.
func WhenIdle(request func() error, busy, pause func() (bool, error)) error {
	const maxIdleTries = 3 // the group may have become idle just after a refusal
	for idle := 1; ; idle++ {
		refusal := request()
		if !errors.Is(refusal, win32.ErrInvalidState) {
			return refusal
		}
		switch working, err := busy(); {
		case err != nil:
			return err
		case working:
			idle = 0
		case idle == maxIdleTries:
			return refusal
		}
		switch again, err := pause(); {
		case err != nil:
			return err
		case !again:
			return refusal
		}
	}
}
