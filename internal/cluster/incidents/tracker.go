package incidents

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
)

const (
	// settleTime is how long an application must serve before its next failure is a new incident.
	settleTime = 10 * time.Second
	// shortestPlanned is the least length of a planned interruption that is kept as an incident.
	// Shorter ones count only against availability.
	shortestPlanned = 5 * time.Second

	maxWhyRunes = 400
	maxWrites   = 500 // of each kind in one command
)

// State says whether an application serves.
type State string

// The states.
const (
	Serving State = "serving"
	Down    State = "down" // it should serve, and does not
	Idle    State = "idle" // it should not serve, or has yet to start
	Gone    State = "gone" // it no longer exists
)

// Observation is the state of an application from a time on.
type Observation struct {
	ID, Name string
	State    State
	At       time.Time
	Node     string // where it serves

	// FirstSight means that the planner has found the state when it was loaded.
	FirstSight bool

	// The following describe the state Down.
	Cause      application.Cause
	Why        string
	AfterLease bool // a lease has ended before, which a lack of quorum would explain
	Unheard    bool // its node is lost, and this leader has never heard from it
}

// Tracker holds the records during one term of a leader. It reads no clock, and is not safe for
// concurrent use.
type Tracker struct {
	term      Term
	vacancy   vacancy
	firstSeen time.Time // when the planner of this term began

	started map[string]bool // the applications that have begun to serve in this term, after its vacancy

	head    head
	records map[string]*record // by the ID of the application

	changed   map[string]bool        // the records that are not stored yet
	settled   []application.Incident // likewise
	unsettled map[string]bool        // the records with an incident that has ended
	headStale bool
}

// Load returns the tracker of a term. now is the time of the planner's first observation.
func Load(tx *registry.Tx, term Term, now Clock) (*Tracker, error) {
	records, err := readRecords(tx)
	if err != nil {
		return nil, err
	}
	var stored head
	if err = read(tx, headRecord, &stored); err != nil {
		return nil, err
	}
	return newTracker(stored, records, term, now), nil
}

func newTracker(stored head, records map[string]*record, term Term, now Clock) *Tracker {
	t := &Tracker{
		term: term, vacancy: findVacancy(stored, term, now), firstSeen: now.Wall, head: stored, records: records,
		started: map[string]bool{}, changed: map[string]bool{}, unsettled: map[string]bool{}, headStale: len(records) > 0,
	}
	for id, r := range records {
		if r.Current != nil && !r.Current.Lasts() {
			t.unsettled[id] = true
		}
	}
	return t
}

// Known returns the IDs of the applications that have served.
func (t *Tracker) Known() []string { return slices.Sorted(maps.Keys(t.records)) }

// Observe applies an observation.
func (t *Tracker) Observe(o Observation) {
	o.At = o.At.UTC().Truncate(time.Millisecond)
	r := t.records[o.ID]
	if r == nil && o.State != Serving {
		return
	}
	if r == nil {
		r = &record{Since: o.At, Changed: o.At}
		t.records[o.ID] = r
	}
	if o.State != Gone && r.Name != o.Name {
		r.Name = o.Name
		t.changed[o.ID] = true
	}
	switch o.State {
	case Serving:
		t.serve(r, o)
	case Down:
		t.interrupt(r, o)
	case Idle:
		t.endInterruption(r, o, application.TakenOffline)
	case Gone:
		t.endInterruption(r, o, application.Removed)
		t.settle(o.ID)
		delete(t.records, o.ID)
		delete(t.started, o.ID)
	}
}

func (t *Tracker) serve(r *record, o Observation) {
	if r.State != Serving && !o.FirstSight {
		t.started[o.ID] = true
	}
	if r.Node != o.Node {
		if r.State == Serving {
			r.noteServed(o.At)
		}
		r.Node = o.Node
		t.changed[o.ID] = true
	}
	t.endInterruption(r, o, application.Recovered)
}

// endInterruption gives a record a state other than Down.
func (t *Tracker) endInterruption(r *record, o Observation, outcome application.Outcome) {
	if r.State == o.State {
		return
	}
	at := later(o.At, r.Changed) // the clocks of two leaders may differ
	if r.State == Serving {
		r.noteServed(at)
	}
	if i := r.Current; r.State == Down {
		r.Days = r.Days.with(r.Changed, at)
		i.DownSeconds += at.Sub(r.Changed).Seconds()
		i.Ended, i.Outcome = at, outcome
		i.To = o.Node
		if i.Cause == application.Planned && outcome == application.Recovered && !o.FirstSight { // not across a stop of all nodes
			r.MoveSeconds = i.DownSeconds
		}
		t.unsettled[o.ID] = true
	}
	r.State, r.Changed = o.State, at
	t.changed[o.ID] = true
	if r.Current != nil && (r.Current.Cause == application.Planned || o.State != Serving) {
		t.settle(o.ID)
	}
}

func (t *Tracker) interrupt(r *record, o Observation) {
	why := t.reasonOf(o)
	why.why = fmt.Sprintf("%.*s", maxWhyRunes, why.why)
	if r.State == Down && Explains(o.Cause, r.Current.Cause) {
		if r.Current.Cause == application.Planned {
			why.why = r.Current.Why + ", and then " + why.why
		}
		r.Current.Cause, r.Current.Why = why.cause, why.why
		t.changed[o.ID] = true
	}
	if r.State != Serving {
		return
	}
	began := later(why.earliest, r.Changed).UTC().Truncate(time.Millisecond)
	if why.cause == application.Planned || began.Sub(r.Changed) >= settleTime { // otherwise its start has failed
		r.noteServed(began)
	}
	if i := r.Current; i != nil && (why.cause == application.Planned || began.Sub(i.Ended) >= settleTime) {
		t.settle(o.ID)
	}
	if r.Current == nil {
		r.Current = &application.Incident{
			ID: fmt.Sprintf("%s@%d", o.ID, began.UnixMilli()), Application: o.ID, Name: o.Name,
			Began: began, Cause: why.cause, Why: why.why, From: r.Node,
		}
		if why.latest.Sub(began) > exactness {
			r.Current.BeganBy = why.latest.UTC().Truncate(time.Millisecond)
		}
	}
	r.Current.Interruptions++
	r.Current.Ended, r.Current.Outcome = time.Time{}, ""
	r.Current.To = ""
	r.State, r.Changed = Down, began
	t.changed[o.ID] = true
	delete(t.unsettled, o.ID)
}

// Explains reports whether a later cause of an interruption replaces the first one. Any fault replaces
// a plan, and the failure of a resource replaces the failing check that has announced it.
func Explains(later, first application.Cause) bool {
	if first == application.Planned {
		return later != application.Planned
	}
	return first == application.CannotServe && later == application.ResourceFailed
}

// settle moves the incident of a record, which must have ended, to the ring.
func (t *Tracker) settle(id string) {
	r := t.records[id]
	if i := r.Current; i != nil && (i.Cause != application.Planned || i.DownSeconds >= shortestPlanned.Seconds()) {
		i.Settled = true
		t.settled = append(t.settled, *i)
	}
	r.Current = nil
	t.changed[id] = true
	delete(t.unsettled, id)
}

// Settle settles the incidents that have ended long enough ago. It reports whether others wait.
func (t *Tracker) Settle(now time.Time) (waiting bool) {
	for _, id := range slices.Sorted(maps.Keys(t.unsettled)) {
		if now.Sub(t.records[id].Current.Ended).Abs() >= settleTime {
			t.settle(id)
		}
	}
	return len(t.unsettled) > 0
}

// Unstored reports whether Write has something to write.
func (t *Tracker) Unstored() bool { return t.headStale || len(t.changed)+len(t.settled) > 0 }

// Write adds some of the changes to a transaction. Call stored if that was committed, before any
// other method. Otherwise a later Write repeats the changes, which does no harm.
func (t *Tracker) Write(tx *registry.Tx, now Clock) (stored func(), err error) {
	settled := t.settled[:min(len(t.settled), maxWrites)]
	next := head{Next: t.head.Next + uint64(len(settled)), Wall: now.Wall, ClusterTime: now.ClusterTime, Epoch: t.term.Epoch}
	for n := range settled {
		if err = write(tx, settledRecord(t.head.Next+uint64(n)), &settled[n]); err != nil {
			return nil, err
		}
	}
	ids := t.dueRecords(settled)
	for _, id := range ids {
		if err = t.writeRecord(tx, id); err != nil {
			return nil, err
		}
	}
	return func() {
		t.head, t.headStale = next, false
		t.settled = t.settled[len(settled):]
		for _, id := range ids {
			delete(t.changed, id)
		}
	}, write(tx, headRecord, next)
}

// dueRecords returns the records for one command. A record gives up an incident in the command that
// adds it to the ring, so that no reader misses it or finds it twice.
func (t *Tracker) dueRecords(settled []application.Incident) []string {
	if len(settled) == len(t.settled) && len(t.changed) <= maxWrites {
		return slices.Sorted(maps.Keys(t.changed))
	}
	if len(settled) == 0 {
		return slices.Sorted(maps.Keys(t.changed))[:maxWrites]
	}
	due := map[string]bool{}
	for i := range settled {
		due[settled[i].Application] = true
	}
	return slices.Sorted(maps.Keys(due))
}

func (t *Tracker) writeRecord(tx *registry.Tx, id string) error {
	if t.records[id] == nil {
		return tx.SetHidden(applicationsAt+id, nil)
	}
	return write(tx, applicationsAt+id, t.records[id])
}
