package healthcheck

import "time"

const (
	// firstRetry is the shortest pause between two attempts after a start. Most services answer
	// within a few of those.
	firstRetry = 50 * time.Millisecond
	// stallTime is how much longer than its timeout an attempt takes only if the machine has stalled.
	stallTime = 500 * time.Millisecond
)

// Verdict is what follows from a failed attempt.
type Verdict int

// The verdicts.
const (
	Wait     Verdict = iota // nothing: it may be one slow answer, or a new check
	Starting                // the service has yet to pass, and still has time
	Failing                 // it has stopped passing, and still has time
	Overdue                 // it has not passed in its time, and keeps running
	Fail                    // the resource has failed
)

// Judge decides what the failed attempts of one check mean for one run of a resource.
//
// Only a check that has passed in this run fails the resource. Any other may be wrong, or its cause
// may lie elsewhere. The planner decides about those, because it knows what the other nodes have seen.
type Judge struct {
	Timing

	started time.Time // the last start by the cluster
	passed  time.Time // the last pass since then, or zero
	changed bool      // the check was set or changed since then

	down   time.Time // when the failed attempts in a row began, or zero
	misses int       // their number

	// These two count only the attempts since the last restart from outside.
	since    time.Time
	attempts int
}

// Start notes that the cluster has started the service.
func (j *Judge) Start(now time.Time) { *j = Judge{Timing: j.Timing, started: now} }

// Forget drops what earlier attempts have shown, because the check is another.
func (j *Judge) Forget() { *j = Judge{Timing: j.Timing, started: j.started, changed: true} }

// Interrupt ends a row of failed attempts, because the service was not checked for a while.
func (j *Judge) Interrupt() { j.down, j.misses, j.attempts = time.Time{}, 0, 0 }

// Pass notes an attempt that has passed.
func (j *Judge) Pass(now time.Time) {
	j.passed = now
	j.Interrupt()
}

// Down returns when the first of the failed attempts in a row began.
func (j *Judge) Down() time.Time { return j.down }

// InDoubt reports whether exactly one attempt has failed since a pass. If the next one gets no prompt
// answer, the service was not just slow for a moment.
func (j *Judge) InDoubt() bool { return j.misses == 1 && !j.passed.IsZero() }

// Limit returns the time for the next attempt. That ends when FailTime does.
func (j *Judge) Limit(now time.Time) time.Duration {
	if left := j.FailTime - now.Sub(j.since); j.attempts > 0 && !j.passed.IsZero() && left > 0 {
		return min(j.Timeout(), max(left, j.Retry()))
	}
	return j.Timeout()
}

// Pause returns the time until the next attempt after a failed one.
func (j *Judge) Pause(v Verdict, now time.Time) time.Duration {
	switch v {
	case Starting:
		return min(j.Retry(), max(firstRetry, now.Sub(j.started)/2))
	case Wait, Failing:
		return j.Retry()
	case Overdue, Fail:
	}
	return j.Interval()
}

// Miss notes an attempt that failed between began and now. restarted is the last start of the
// service from outside the cluster, or zero.
func (j *Judge) Miss(began, now, restarted time.Time) Verdict {
	if j.misses == 0 {
		j.down = began
	}
	if j.attempts == 0 || restarted.After(j.since) {
		j.since, j.attempts = began, 0
	}
	if j.attempts == 0 && j.FailTime != 0 && now.Sub(began) > j.Timeout()+stallTime {
		j.since = now // the service has not had its time either
	}
	j.misses++
	j.attempts++
	start := j.started
	if restarted.After(start) {
		start = restarted
	}
	starting := j.passed.Before(start) && now.Sub(start) < j.StartTime
	over := !starting && j.isLasting(j.attempts, now.Sub(j.since))
	switch {
	case j.passed.IsZero() && over:
		return Overdue
	case j.passed.IsZero() && !j.changed:
		return Starting
	case over:
		return Fail
	case j.passed.IsZero() || j.misses == 1:
		return Wait
	}
	return Failing
}
