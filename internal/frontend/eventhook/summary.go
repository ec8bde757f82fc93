package eventhook

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/application"
)

// This file puts many incidents into one line.

const (
	maxIncidents   = 20  // in one event
	maxNamed       = 3   // applications or nodes in one phrase
	maxNameRunes   = 60  // of an application in a line
	maxReasonRunes = 100 // of the reason that begins a line
)

func anyLasts(list []*application.Incident) bool {
	return slices.ContainsFunc(list, (*application.Incident).Lasts)
}

// attach adds the first incidents of a list to an event. Those that last come first.
func (e *Event) attach(list []*application.Incident) {
	latest := map[string]*application.Incident{} // by application
	for _, i := range list {
		latest[i.Application] = i
	}
	for _, lasts := range []bool{true, false} {
		for _, i := range list {
			if i.Lasts() != lasts || len(e.Incidents) == maxIncidents {
				continue
			}
			shown := *i
			if i != latest[i.Application] {
				shown.Text = i.DescribePast(time.UTC)
			}
			e.Incidents = append(e.Incidents, shown)
		}
	}
	e.MoreIncidents = len(list) - len(e.Incidents)
}

// outage sums up the incidents of one application.
type outage struct {
	last *application.Incident
	sum  application.Incident // has what Length needs
}

func outagesOf(list []*application.Incident) (outages []*outage) {
	byID := map[string]*outage{}
	for _, i := range list {
		o := byID[i.Application]
		if o == nil {
			o = &outage{}
			byID[i.Application] = o
			outages = append(outages, o)
		}
		o.last = i
		o.sum.DownSeconds += i.DownSeconds
		o.sum.Interruptions += i.Interruptions
		if !i.BeganBy.IsZero() {
			o.sum.BeganBy = i.BeganBy
		}
	}
	return outages
}

// sharedReason returns the start of a line with the reason of all incidents, or "" if they differ.
func sharedReason(list []*application.Incident) string {
	why := list[0].Why
	if slices.ContainsFunc(list, func(i *application.Incident) bool { return i.Why != why }) {
		return ""
	}
	return shorten(why, maxReasonRunes) + "; "
}

// summary says which applications are down, and where the others run.
func summary(list []*application.Incident) string {
	byOutcome := make(map[application.Outcome][]*outage)
	for _, o := range outagesOf(list) {
		byOutcome[o.last.Outcome] = append(byOutcome[o.last.Outcome], o)
	}
	var parts []string
	if down := byOutcome[""]; down != nil {
		parts = append(parts, subjectOf(down, "is", "are")+" down")
	}
	if back := byOutcome[application.Recovered]; back != nil {
		parts = append(parts, recovery(back))
	}
	if offline := byOutcome[application.TakenOffline]; offline != nil {
		parts = append(parts, subjectOf(offline, "was", "were")+" taken offline")
	}
	if removed := byOutcome[application.Removed]; removed != nil {
		parts = append(parts, subjectOf(removed, "was", "were")+" removed")
	}
	return strings.Join(parts, "; ")
}

// subjectOf names or counts some applications, and adds the verb that fits their number.
func subjectOf(list []*outage, singular, plural string) string {
	if len(list) > maxNamed {
		return fmt.Sprintf("%d applications %s", len(list), plural)
	}
	var words []string
	for _, o := range list {
		words = append(words, shorten(o.last.Name, maxNameRunes))
	}
	if len(words) == 1 {
		return words[0] + " " + singular
	}
	return enumerate(words) + " " + plural
}

func recovery(list []*outage) string {
	subject := subjectOf(list, "was", "were")
	if len(list) == 1 {
		return fmt.Sprintf("%s down for %s, and now runs on %s", subject, list[0].sum.Length(), list[0].last.To)
	}
	longest := application.Incident{}
	counts := map[string]int{} // by node
	for _, o := range list {
		longest.DownSeconds = max(longest.DownSeconds, o.sum.DownSeconds)
		counts[o.last.To]++
	}
	nodes := slices.Sorted(maps.Keys(counts))
	places := fmt.Sprintf("%d nodes", len(nodes))
	if len(nodes) > 1 {
		for n, node := range nodes {
			nodes[n] = fmt.Sprintf("%s (%d)", node, counts[node])
		}
	}
	if len(nodes) <= maxNamed {
		places = enumerate(nodes)
	}
	return fmt.Sprintf("%s down for up to %s, and now run on %s", subject, longest.Length(), places)
}

// enumerate joins one or more words, as in "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// shorten cuts a text to a number of runes, and marks the cut.
func shorten(text string, limit int) string {
	if runes := []rune(text); len(runes) > limit {
		return string(runes[:limit-1]) + "…"
	}
	return text
}
