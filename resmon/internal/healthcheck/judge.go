package healthcheck

import "time"

// The timing of a check. A service that hangs fails within Interval + 3 Timeout + 2 Retry, 37 s.
const (
	Interval = 5 * time.Second  // between two attempts
	Retry    = time.Second      // the same, while a failure is not yet judged
	Timeout  = 10 * time.Second // for one attempt

	// A failure is lasting once it has both this many attempts and this duration. The count keeps
	// one stall of the machine from being enough.
	lastingAttempts = 3
	lastingTime     = 20 * time.Second
)

// Verdict is what follows from a failed attempt.
type Verdict int

// The verdicts.
const (
	Wait   Verdict = iota // it may be a slow answer or a slow start
	Report                // the resource stays online, with a finding
	Fail                  // the resource has failed
)

// Judge decides what the failed attempts of one check on one node mean.
//
// Only a check that has passed can fail the resource, because any other may be wrong. A pass also
// counts for the next start, so that a service moves if a restart does not help. It counts no
// further, so a check causes at most two failures until it passes again.
type Judge struct {
	trusted  bool      // a lasting failure fails the resource
	started  time.Time // the last start by the cluster
	passed   time.Time // the last pass since then, or zero
	repair   bool      // that start followed a failure of this check
	since    time.Time // when the failed attempts in a row began
	attempts int       // their number
}

// Start notes that the cluster has started the service.
func (j *Judge) Start(now time.Time) {
	j.started = now
	j.passed = time.Time{}
	j.attempts = 0
}

// Forget drops what earlier attempts have shown, because the check or the service may be another.
func (j *Judge) Forget() { *j = Judge{started: j.started} }

// Interrupt ends a row of failed attempts, because the service was not checked for a while.
func (j *Judge) Interrupt() { j.attempts = 0 }

// Pass notes an attempt that has passed.
func (j *Judge) Pass(now time.Time) {
	j.trusted = true
	j.passed = now
	j.repair = false
	j.attempts = 0
}

// Miss notes an attempt that failed between began and now. restarted is the last start of the
// service from outside the cluster, or zero. startTime is how long a start may take.
func (j *Judge) Miss(began, now, restarted time.Time, startTime time.Duration) Verdict {
	if j.attempts == 0 || restarted.After(j.since) {
		j.since, j.attempts = began, 0
	}
	j.attempts++
	start := j.started
	if restarted.After(start) {
		start = restarted
	}
	starting := j.passed.Before(start) && now.Sub(start) < startTime
	switch {
	case j.attempts < lastingAttempts || now.Sub(j.since) < lastingTime:
		return Wait
	case starting && j.repair: // the outage goes on
		return Report
	case starting:
		return Wait
	case !j.trusted:
		return Report
	}
	j.trusted, j.repair = !j.passed.IsZero(), true
	return Fail
}
