package healthcheck

import "time"

// The default timing of a check. A service that hangs fails within 37 s: one interval, three
// attempts that time out, and two pauses.
const (
	defaultInterval = 5 * time.Second
	defaultRetry    = time.Second
	// MaxTimeout is the longest time for one attempt.
	MaxTimeout = 10 * time.Second

	// A failure is lasting once it has both this many attempts and this duration. The count keeps
	// one stall of the machine from being enough.
	lastingAttempts = 3
	lastingTime     = 20 * time.Second
)

// MinFailTime is the least value of Timing.FailTime.
const MinFailTime = 2 * time.Second

// Timing holds the settings of a check.
type Timing struct {
	StartTime time.Duration // how long a start may take
	FailTime  time.Duration // how long the service may fail the check; 0 selects the default timing
}

// Interval returns the pause after an attempt that leaves nothing to be judged.
func (t Timing) Interval() time.Duration { return t.within(defaultInterval, t.FailTime/4) }

// Retry returns the pause after an attempt whose failure is not yet judged.
func (t Timing) Retry() time.Duration { return t.within(defaultRetry, t.FailTime/8) }

// Timeout returns the time for one attempt.
func (t Timing) Timeout() time.Duration { return t.within(MaxTimeout, t.FailTime) }

func (t Timing) within(usual, limit time.Duration) time.Duration {
	if t.FailTime == 0 {
		return usual
	}
	return min(usual, limit)
}

// isLasting reports whether failed attempts in a row amount to a failure.
func (t Timing) isLasting(attempts int, span time.Duration) bool {
	if t.FailTime == 0 {
		return attempts >= lastingAttempts && span >= lastingTime
	}
	return span >= t.FailTime
}
