// Package tick aligns periodic work, so that an idle machine wakes once for several tasks.
package tick

import "time"

// New returns a ticker that fires at multiples of the period by the wall clock, and so together
// with all others of that period.
func New(period time.Duration) *time.Ticker {
	t, now := time.NewTicker(period), time.Now()
	time.AfterFunc(now.Truncate(period).Add(period).Sub(now), func() { t.Reset(period) })
	return t
}
