package eventhook

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/health"
	"clusd/internal/api/output"
)

const (
	checksToBegin = 3  // that find a problem, before it is announced
	checksToEnd   = 12 // in a row that do not find it, before its end is announced
	maxOfKind     = 10 // announced problems; one more stands for the rest
)

// announced holds the event that began each problem that has not ended, by Event.Key.
type announced map[string]Event

func (open announced) has(key string) bool {
	_, isOpen := open[key]
	return isOpen
}

// apply records the beginning or the end of a problem. It returns the event with Was set.
func (open announced) apply(e Event) Event {
	if was := open[e.Key].Severity; was != e.Severity {
		e.Was = was
	}
	if e.isEnd() {
		delete(open, e.Key)
		return e
	}
	kept := e
	kept.Was = ""
	kept.Incidents, kept.MoreIncidents = nil, 0
	open[e.Key] = kept
	return e
}

// debouncer turns the results of periodic checks into few events. It holds the counts for each
// Event.Key. A new leader begins with an empty one, which only delays events.
type debouncer map[string]struct{ found, missed int }

// step counts one check, and returns the events that are due. It does not change open.
func (d debouncer) step(open announced, problems []health.Problem) (due []Event) {
	present := limited(open, problems)
	for key := range open {
		counts := d[key]
		counts.found = checksToBegin
		d[key] = counts
	}
	for key := range present {
		counts := d[key]
		counts.found++
		d[key] = counts
	}
	for _, key := range slices.Sorted(maps.Keys(d)) {
		e, isPresent := present[key]
		began, isOpen := open[key]
		counts := d[key]
		if counts.missed++; isPresent {
			counts.missed = 0
		}
		d[key] = counts
		worse := e.Severity == "error" && began.Severity != "error"
		switch {
		case isPresent && counts.found >= checksToBegin && (!isOpen || worse):
			due = append(due, e)
		case counts.missed >= checksToEnd:
			delete(d, key)
			if isOpen {
				due = append(due, endOf(began))
			}
		}
	}
	return due
}

// limited returns the event that would begin each problem, within maxOfKind.
func limited(open announced, problems []health.Problem) map[string]Event {
	ofKind := make(map[health.Kind]int)
	for _, e := range open {
		ofKind[e.Problem]++
	}
	present := map[string]Event{}
	for i := range problems {
		e := beginningOf(&problems[i])
		if _, isOpen := open[e.Key]; !isOpen {
			if ofKind[e.Problem]++; ofKind[e.Problem] > maxOfKind {
				e = Event{
					Kind: e.Kind, Severity: e.Severity, Problem: e.Problem, Key: string(e.Problem),
					Text: "more problems of the kind " + string(e.Problem), Reason: "see clusctl status",
				}
			}
		}
		present[e.Key] = e
	}
	return present
}

func beginningOf(p *health.Problem) Event {
	text, _ := output.Split(p.Text) // the output of a resource may hold secrets
	detail, _ := output.Split(p.Detail)
	e := Event{
		Kind: kindProblem, Severity: "warning", Problem: p.Kind, Key: p.Identity(), Text: fmt.Sprintf("%.300s", text),
		Reason: fmt.Sprintf("%.2000s", strings.Trim(detail+"; "+p.Advice.String(), "; ")),
	}
	if p.Severity == health.Critical {
		e.Severity = "error"
	}
	switch p.Object.Class { //nolint:exhaustive // an event has no field for the others
	case health.ClassNode:
		e.Node = p.Object.Name
	case health.ClassGroup:
		e.Group = p.Object.Name
	case health.ClassResource:
		e.Resource = p.Object.Name
	case health.ClassInterface:
		e.Interface = p.Object.Name
	}
	return e
}

func endOf(e Event) Event {
	e.Kind = kindProblemEnded
	e.Reason = ""
	e.Severity = "info"
	e.Text = "ended: " + e.Text
	return e
}
