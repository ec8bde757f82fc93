package eventhook

import (
	"fmt"
	"maps"
	"slices"

	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/cluster/incidents"
)

// This file decides which event tells of an incident, and when. The event of a problem does so
// where it can. The other incidents get events of their own.

// applicationDown is Event.Problem in the events of incidents. With it, a leader of an earlier
// release sends them to the receivers of problems too.
const applicationDown health.Kind = "application-down"

// Waits, as numbers of checks.
const (
	checksToSettle   = 6   // for an incident to settle, or to become a problem
	checksToGather   = 12  // for a problem's announcement, for further ends, and for a loop's restart
	checksIfFrequent = 180 // for an application that has been in maxInSeries events lately
	checksIfLooping  = 720 // for an application that is known to keep failing
)

// maxInSeries is how many events an application causes before its incidents are collected.
const maxInSeries = 3

// narrator holds a leader's counts. A new leader begins with an empty one, which changes only when
// events are sent, and how many incidents one has.
type narrator struct {
	checks   int
	subjects map[string]health.Interruption // by the key of a problem that is present or open
	began    map[string]int                 // by incident or interruption: the check since which it has been news
	ended    map[string]int                 // by incident: the check since which its end has been news
	series   map[string]series              // by application
}

// series counts the events about an application that have followed each other closely.
type series struct{ events, lastCheck int }

func newNarrator() *narrator {
	return &narrator{subjects: map[string]health.Interruption{}, series: map[string]series{}}
}

// round is one check of a narrator.
type round struct {
	*narrator
	ledger    *ledger
	open      announced // the problems
	present   map[string]Event
	incidents []*application.Incident
	knownDown map[string]*application.Incident // by application: an incident whose end is not told
}

// step returns the events of one check, and applies them to open and l. due has the debouncer's
// events for the problems.
func (n *narrator) step(l *ledger, feed incidents.Feed, open announced, problems []health.Problem, due []Event) (events []Event) {
	n.checks++
	r := &round{narrator: n, ledger: l, open: open, present: limited(open, problems), incidents: incidentsIn(feed)}
	r.noteSubjects(problems)
	r.continueOutages()
	due = append(due, r.outgrown(due)...)
	// A lost node is the cause of the other problems, so it tells of the incidents.
	isNode := func(e Event) bool { return n.subjects[e.Key].Node != "" }
	for _, nodes := range []bool{true, false} {
		for _, e := range due {
			if isNode(e) == nodes {
				events = append(events, r.problemEvent(e))
			}
		}
	}
	events = append(events, r.ends()...)
	events = append(events, r.beginnings()...)
	l.advance(feed)
	r.forget()
	return events
}

func (r *round) noteSubjects(problems []health.Problem) {
	for key := range r.present {
		delete(r.subjects, key)
	}
	for i := range problems {
		p := &problems[i]
		key := p.Identity()
		if _, single := r.present[key]; !single {
			key = string(p.Kind) // one event stands for the rest
		}
		s := r.subjects[key]
		s.Node = p.Interruption.Node
		s.Applications = append(s.Applications, p.Interruption.Applications...)
		r.subjects[key] = s
	}
}

func (r *round) forget() {
	maps.DeleteFunc(r.subjects, func(key string, _ health.Interruption) bool { return !r.open.has(key) })
	maps.DeleteFunc(r.series, func(_ string, s series) bool { return r.checks-s.lastCheck > 2*checksIfFrequent })
	// A leader of an earlier release may have ended a problem.
	maps.DeleteFunc(r.ledger.Open, func(key string, e Event) bool { return e.Kind == kindProblem && !r.open.has(key) })
}

func (r *round) where(is func(*application.Incident) bool) (list []*application.Incident) {
	for _, i := range r.incidents {
		if is(i) {
			list = append(list, i)
		}
	}
	return list
}

// toldWith returns the incidents that an event with a key has shown as lasting.
func (r *round) toldWith(key string) []*application.Incident {
	return r.where(func(i *application.Incident) bool { return r.ledger.Told[i.ID].Key == key })
}

// continueOutages finds the applications that the receivers take to be down. If one of them fails
// again before its return is told, the two incidents share the event of their end.
func (r *round) continueOutages() {
	r.knownDown = map[string]*application.Incident{}
	for _, i := range r.incidents {
		if t, isTold := r.ledger.Told[i.ID]; isTold && t.Key == "" { // an event has shown its return
			delete(r.knownDown, i.Application)
		}
		earlier := r.knownDown[i.Application]
		if earlier != nil && r.ledger.isNews(i) && (i.Cause == earlier.Cause || i.Cause == application.ResourceFailed) {
			r.ledger.Told[i.ID] = r.ledger.Told[earlier.ID]
		}
		if r.ledger.Told[i.ID].Key != "" {
			r.knownDown[i.Application] = i
		}
	}
}

// tell adds incidents to an event, records that, and returns their summary. If another event has
// told of a later outage that lasts, this one shows it too, so that it reports no false return.
func (r *round) tell(e *Event, list []*application.Incident) string {
	r.ledger.tell(e.Key, list)
	shown := slices.Clone(list)
	for _, o := range outagesOf(list) {
		id := o.last.Application
		later := r.knownDown[id]
		switch {
		case o.last.Lasts():
			r.knownDown[id] = o.last
		case later != nil && later.Lasts():
			shown = append(shown, later)
		default:
			delete(r.knownDown, id)
		}
	}
	e.attach(shown)
	return summary(shown)
}

// isKnown reports whether a problem is only about outages that the receivers know.
func (r *round) isKnown(key string) bool {
	s := r.subjects[key]
	return s.Node == "" && s.Applications != nil &&
		!slices.ContainsFunc(s.Applications, func(id string) bool { return r.knownDown[id] == nil })
}

// outgrown returns the problems that were announced as repeats, and have outlasted their outage.
func (r *round) outgrown(due []Event) (again []Event) {
	for _, key := range slices.Sorted(maps.Keys(r.present)) {
		if r.open[key].Repeats && !r.isKnown(key) && !slices.ContainsFunc(due, func(e Event) bool { return e.Key == key }) {
			again = append(again, r.present[key])
		}
	}
	return again
}

// newsFor returns the untold incidents that a problem is about, and those with the same reason.
func (r *round) newsFor(key string) []*application.Incident {
	s := r.subjects[key]
	if s.Node == "" && s.Applications == nil {
		return nil
	}
	concerned := setOf(s.Applications)
	isAbout := func(i *application.Incident) bool {
		return concerned[i.Application] || i.From == s.Node && (i.Cause == application.NodeLost || i.Cause == application.LeaseLost)
	}
	news := r.where(r.ledger.isNews)
	reasons := map[string]bool{}
	for _, i := range news {
		if isAbout(i) && i.Cause != application.Planned {
			reasons[i.Why] = true
		}
	}
	return slices.DeleteFunc(news, func(i *application.Incident) bool { return !isAbout(i) && !reasons[i.Why] })
}

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, s := range list {
		set[s] = true
	}
	return set
}

// problemEvent completes the beginning or the end of a problem.
func (r *round) problemEvent(e Event) Event {
	var list []*application.Incident
	if e.Kind == kindProblemEnded {
		list = r.endedWith(&e)
		delete(r.ledger.Open, e.Key)
	} else {
		list = r.newsFor(e.Key)
		wasNews := r.open.has(e.Key) && !r.open[e.Key].Repeats
		e.Repeats = len(list) == 0 && !wasNews && r.isKnown(e.Key)
		if anyLasts(list) {
			e.Severity = "error"
		}
	}
	e = r.open.apply(e)
	if len(list) == 0 {
		return e
	}
	e.Text += "; " + r.tell(&e, list)
	if e.Kind == kindProblem {
		r.ledger.Open.apply(e)
	}
	return e
}

// endedWith returns the incidents for the end of a problem. It marks the end as a repeat if all its
// applications are still down, because another problem has then taken its place. An end that tells
// of a return is no repeat.
func (r *round) endedWith(e *Event) []*application.Incident {
	var held []*application.Incident
	if e.Problem == health.RepeatedFailures && !e.Repeats {
		held = r.newsFor(e.Key)
	}
	list := r.toldWith(e.Key)
	switch {
	case slices.ContainsFunc(list, func(i *application.Incident) bool { return !i.Lasts() }):
		e.Repeats = false
	case e.Node == "" && len(held) == 0 && len(list) > 0:
		e.Repeats = true
	}
	return r.where(func(i *application.Incident) bool {
		return r.ledger.Told[i.ID].Key == e.Key || slices.Contains(held, i)
	})
}

// waited returns for how many checks a key has waited, and notes the start of that in next.
func (r *round) waited(key string, last, next map[string]int) int {
	since, known := last[key]
	if !known {
		since = r.checks
	}
	next[key] = since
	return r.checks - since
}

// ends returns the events for the outages that have ended, unless the end of a problem is to tell
// that.
func (r *round) ends() (events []Event) {
	unsettled := map[string]bool{} // by application
	keys := map[string]bool{}
	for _, i := range r.incidents {
		unsettled[i.Application] = !i.Settled
		keys[r.ledger.Told[i.ID].Key] = true
	}
	for key, e := range r.ledger.Open { // the ring may have dropped its incidents
		if e.Kind == kindIncident {
			keys[key] = true
		}
	}
	delete(keys, "")
	ended := map[string]int{}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		_, isPresent := r.present[key]
		if r.open.has(key) && !isPresent {
			continue
		}
		list := r.toldWith(key)
		var waits []int
		for _, i := range list {
			if !unsettled[i.Application] {
				waits = append(waits, r.waited(i.ID, r.ended, ended))
			}
		}
		if len(waits) == len(list) || len(waits) > 0 && slices.Min(waits) >= checksToGather {
			events = append(events, r.endEvent(key, list))
		}
	}
	r.ended = ended
	return events
}

// endEvent tells that some or all of the incidents with a key have ended.
func (r *round) endEvent(key string, list []*application.Incident) Event {
	e := Event{Kind: kindIncidentEnded, Severity: "info", Problem: applicationDown, Key: key}
	e.Text = r.tell(&e, list)
	began := r.ledger.Open[key]
	if len(list) == 0 {
		e.Text = "ended: " + began.Text
	}
	if began.Kind == kindIncident && !anyLasts(list) {
		return r.ledger.Open.apply(e)
	}
	if began.Kind == kindProblem {
		delete(r.ledger.Open, key) // its text is outdated
	}
	e.Key = "" // it does not end the event with that key
	return e
}

// beginnings returns the events for the incidents of which no problem tells, one for each cause.
func (r *round) beginnings() (events []Event) {
	byCause := make(map[application.Cause][]*application.Incident)
	for _, i := range r.where(r.ledger.isNews) {
		if i.Cause != application.Planned {
			byCause[i.Cause] = append(byCause[i.Cause], i)
		}
	}
	began := map[string]int{}
	for _, cause := range slices.Sorted(maps.Keys(byCause)) {
		if list := byCause[cause]; r.areDue(list, began) {
			events = append(events, r.beginEvent(list))
			for _, i := range list {
				delete(began, i.ID)
			}
		}
	}
	r.began = began
	return events
}

// areDue reports whether some untold incidents have waited long enough. It notes their waits in
// began.
func (r *round) areDue(list []*application.Incident, began map[string]int) bool {
	awaited, looping := r.awaitedIncidents(), r.loopingApplications()
	var overdue, settled, unsettled, announcing bool
	for _, i := range list {
		waited := r.waited(i.ID, r.began, began)
		announcing = announcing || awaited[i.ID] && waited < checksToGather
		switch s := r.series[i.Application]; {
		case looping[i.Application] && i.Cause == application.ResourceFailed:
			staysDown := i.Lasts() && r.waited(interruptionOf(i), r.began, began) >= checksToGather
			overdue = overdue || staysDown || waited >= checksIfLooping
		case s.events >= maxInSeries && !i.Lasts():
			overdue = overdue || r.checks-s.lastCheck >= checksIfFrequent
		case i.Settled:
			settled = true
			overdue = overdue || waited >= checksToSettle
		default:
			unsettled = true
			overdue = overdue || waited >= checksToSettle
		}
	}
	return !announcing && (overdue || settled && !unsettled)
}

// interruptionOf identifies the latest interruption of an incident.
func interruptionOf(i *application.Incident) string {
	return fmt.Sprintf("%s %d", i.ID, i.Interruptions)
}

// awaitedIncidents returns the IDs of the incidents whose problem is about to be announced.
func (r *round) awaitedIncidents() map[string]bool {
	awaited := map[string]bool{}
	for key := range r.present {
		if r.open.has(key) {
			continue
		}
		for _, i := range r.newsFor(key) {
			awaited[i.ID] = true
		}
	}
	return awaited
}

// loopingApplications returns the IDs of the applications that the receivers know to keep failing.
func (r *round) loopingApplications() map[string]bool {
	var ids []string
	for key, e := range r.open {
		if e.Problem == health.RepeatedFailures && !e.Repeats {
			ids = append(ids, r.subjects[key].Applications...)
		}
	}
	return setOf(ids)
}

func (r *round) beginEvent(list []*application.Incident) Event {
	e := Event{Kind: kindIncident, Severity: "warning", Problem: applicationDown}
	if anyLasts(list) {
		e.Severity = "error"
		e.Key = string(applicationDown) + " " + interruptionOf(list[0])
	}
	e.Text = sharedReason(list) + r.tell(&e, list)
	if e.Key != "" {
		r.ledger.Open.apply(e)
	}
	for _, o := range outagesOf(list) {
		id := o.last.Application
		r.series[id] = series{r.series[id].events + 1, r.checks}
	}
	return e
}
