package eventhook

import (
	"encoding/json"
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
	"clusd/internal/cluster/incidents"
)

// ledgerRecord is the hidden record of the ledger. A restore treats it like the incidents.
const ledgerRecord = registry.HiddenIncidents + "announced"

// ledger is what the receivers know about incidents. It is committed together with the events that
// tell them. Earlier releases leave it alone, while they rewrite the record of the problems.
type ledger struct {
	Next uint64          `json:"next"` // the settled incidents before this number need no further event
	Told map[string]told `json:"told"` // by the ID of an incident
	Open announced       `json:"open"` // the events with incidents whose end is still to come
}

// told is the state in which an event has shown an incident.
type told struct {
	Key           string `json:"key,omitempty"` // that of the event, if the incident lasted
	Interruptions int    `json:"interruptions"`
}

// readLedger returns the ledger with the incidents from its position on. A new ledger passes over
// the incidents that have ended before since.
func readLedger(tx *registry.Tx, stored []byte, since, now time.Time) (*ledger, incidents.Feed, error) {
	l := &ledger{}
	isNew := json.Unmarshal(stored, l) != nil || l.Told == nil || l.Open == nil
	if isNew {
		l = &ledger{Told: map[string]told{}, Open: announced{}}
	}
	feed, err := incidents.Follow(tx, l.Next, now)
	if isNew {
		for _, i := range incidentsIn(feed) {
			if !i.Lasts() && i.Ended.Before(since) {
				l.Told[i.ID] = told{Interruptions: i.Interruptions}
			}
		}
	}
	return l, feed, err
}

// incidentsIn returns all incidents of a feed. Those of one application are in the order of time.
func incidentsIn(feed incidents.Feed) (list []*application.Incident) {
	all := slices.Concat(feed.Settled, feed.Unsettled)
	for i := range all {
		list = append(list, &all[i])
	}
	return list
}

// isNews reports whether the receivers lack an incident, or its latest interruption. A planned one
// is news only while it lasts.
func (l *ledger) isNews(i *application.Incident) bool {
	t := l.Told[i.ID]
	return t.Key == "" && i.Interruptions > t.Interruptions && (i.Cause != application.Planned || i.Lasts())
}

// tell records that an event with a key shows some incidents.
func (l *ledger) tell(key string, list []*application.Incident) {
	for _, i := range list {
		t := told{Interruptions: i.Interruptions}
		if i.Lasts() {
			t.Key = key
		}
		l.Told[i.ID] = t
	}
}

// advance forgets the incidents that need no further event.
func (l *ledger) advance(feed incidents.Feed) {
	for len(feed.Settled) > 0 && !l.isNews(&feed.Settled[0]) && l.Told[feed.Settled[0].ID].Key == "" {
		feed.Settled = feed.Settled[1:]
		feed.First++
	}
	l.Next = feed.First
	kept := map[string]told{}
	for _, i := range incidentsIn(feed) {
		if t, known := l.Told[i.ID]; known {
			kept[i.ID] = t
		}
	}
	l.Told = kept
}
