// Package incidents records when applications were down. The leader's Tracker turns the planner's
// observations into hidden records of the cluster database, which outlast every restart. Any node
// reads them with List and Summaries. DESIGN.md says how the times are found.
package incidents

import (
	"maps"
	"slices"
	"time"

	"clusd/internal/api/application"
)

const day = 24 * time.Hour

// record is what is stored for an application that has served.
type record struct {
	Name    string    `json:"name"`
	Since   time.Time `json:"since"` // when it first served
	State   State     `json:"state"`
	Changed time.Time `json:"changed"` // when State last changed
	Node    string    `json:"node"`    // where it last served
	// Served says, by node, when the application last stopped serving there.
	Served map[string]time.Time `json:"served,omitempty"`
	// MoveSeconds is the length of the last planned interruption from which it has recovered.
	MoveSeconds float64 `json:"moveSeconds,omitempty"`

	// Current is the incident that has not settled. It lasts if and only if State is Down.
	Current *application.Incident `json:"current,omitempty"`
	Days    downtime              `json:"days,omitempty"` // of the interruptions that have ended
}

// maxServed limits record.Served to the size of a cluster. Evicted nodes would otherwise pile up.
const maxServed = 64

// noteServed records that the application has served on its node until a time.
func (r *record) noteServed(until time.Time) {
	served := map[string]time.Time{}
	maps.Copy(served, r.Served)
	served[r.Node] = until
	if len(served) > maxServed {
		delete(served, slices.MinFunc(slices.Sorted(maps.Keys(served)), func(a, b string) int { return served[a].Compare(served[b]) }))
	}
	r.Served = served
}

// downtime holds seconds by date in UTC.
type downtime map[string]float64

func windowStart(now time.Time) time.Time {
	return now.Truncate(day).Add(-(application.WindowDays - 1) * day)
}

// with returns a copy that has one more interruption, and no day outside of the window.
func (d downtime) with(began, ended time.Time) downtime {
	first := windowStart(ended)
	sum := downtime{}
	for date, seconds := range d {
		if date >= first.UTC().Format(time.DateOnly) {
			sum[date] = seconds
		}
	}
	for at := later(began, first); at.Before(ended); {
		next := earlier(at.Truncate(day).Add(day), ended)
		sum[at.UTC().Format(time.DateOnly)] += next.Sub(at).Seconds()
		at = next
	}
	return sum
}

func (r *record) availability(now time.Time) *application.Availability {
	downSince := now
	if r.State == Down {
		downSince = r.Changed
	}
	days := r.Days.with(downSince, now)
	a := &application.Availability{Since: later(r.Since, windowStart(now)).UTC(), Ratio: 1, Days: []application.Day{}}
	for _, date := range slices.Sorted(maps.Keys(days)) {
		a.Days = append(a.Days, application.Day{Date: date, DownSeconds: days[date]})
		a.DownSeconds += days[date]
	}
	if observed := now.Sub(a.Since).Seconds(); observed > 0 {
		a.Ratio = max(0, 1-a.DownSeconds/observed)
	}
	return a
}

// current returns the incident that has not settled, as it is at a time, or nil.
func (r *record) current(now time.Time) *application.Incident {
	if r.Current == nil {
		return nil
	}
	i := *r.Current
	if i.Lasts() {
		i.DownSeconds += max(0, now.Sub(r.Changed).Seconds())
	}
	i.Text = r.describe(&i)
	return &i
}

// describe says that an application now runs on a node only if it still does. r is nil if the
// application is gone.
func (r *record) describe(i *application.Incident) string {
	if r != nil && r.State == Serving && r.Node == i.To {
		return i.Describe(time.UTC)
	}
	return i.DescribePast(time.UTC)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
