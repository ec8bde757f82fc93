package rule

import (
	"cmp"
	"slices"
	"time"

	"clusd/internal/api/postgres"
)

// This file has what a record knows of the epochs that have ended.

// The limits keep a record small.
const (
	maxPast    = 10
	maxHolders = 5
)

// Past is an epoch that has ended, and whose data has not been discarded.
type Past struct {
	Epoch string                 `json:"epoch"`
	Ended time.Time              `json:"ended,omitzero"`
	By    postgres.ReplaceAction `json:"by"`
	// A directory has every acknowledged commit of the epoch if its ID is one of Holders, and its
	// WAL reaches End. See HasAllAlone.
	Holders []string `json:"holders"`
	End     LSN      `json:"end,omitempty"`
}

// Discard is an administrator's decision to give up the data of all epochs that had ended by then.
type Discard struct {
	Token string    `json:"token"` // of the request
	At    time.Time `json:"at"`
}

// asPast describes the epoch of a record.
func (r Record) asPast() Past {
	p := Past{Epoch: r.Epoch, Holders: []string{r.Primary.ID}, End: max(r.Floor, r.Final)}
	for _, m := range r.Standbys {
		if r.Final != 0 && len(p.Holders) < maxHolders {
			p.Holders = append(p.Holders, m.ID)
		}
	}
	return p
}

// pastAfter returns Past for the next epoch.
func (r Record) pastAfter(by postgres.ReplaceAction, at time.Time) []Past {
	list := r.past()
	if r.NamesData() {
		own := r.asPast()
		own.By, own.Ended = by, at
		list = append(list, own)
	}
	return newest(list, maxPast)
}

// past returns a copy of Past, also for a record that release 0.5.0 has written.
func (r Record) past() []Past {
	if len(r.Past) == 0 && r.Before != nil {
		return []Past{r.Before.asPast()}
	}
	return slices.Clone(r.Past)
}

// HasEnded reports whether this cluster has ended an epoch, and has not discarded its data.
func (r Record) HasEnded(epoch string) bool {
	return slices.ContainsFunc(r.past(), func(p Past) bool { return p.Epoch == epoch })
}

// IsComplete reports whether the WAL of a directory shows that it has every acknowledged commit of
// an epoch that has ended.
func (r Record) IsComplete(epoch string, m Member, end Point) bool {
	if r.Before != nil && r.Before.Epoch == epoch && r.Before.HasAllAlone(m, end) {
		return true
	}
	return slices.ContainsFunc(r.past(), func(p Past) bool {
		return p.Epoch == epoch && slices.Contains(p.Holders, m.ID) && end.LSN >= p.End
	})
}

// MayExpire reports whether an administrator has given up the backups of an earlier epoch. last is
// when the newest of them began.
func (r Record) MayExpire(epoch string, last time.Time) bool {
	return r.Discarded != nil && last.Before(r.Discarded.At) && !r.HasEnded(epoch)
}

// State describes a state of the database, without what is left of it.
func (r Record) State(id string) postgres.DataState {
	if r.NamesData() && id == postgres.StateID(r.Epoch) {
		return postgres.DataState{ID: id, Present: true, Major: r.Major}
	}
	for _, p := range r.past() {
		if postgres.StateID(p.Epoch) == id {
			return postgres.DataState{ID: id, Ended: p.Ended, EndedBy: p.By}
		}
	}
	return postgres.DataState{ID: id}
}

// History puts directories and backups into their states. backups has the oldest first.
func (r Record) History(directories []postgres.KeptDirectory, backups []postgres.Backup) []postgres.DataState {
	states := []postgres.DataState{}
	used := map[string]time.Time{} // the last sign of life of each state
	find := func(id string, at time.Time) *postgres.DataState {
		if _, known := used[id]; !known {
			states = append(states, r.State(id))
		}
		if !at.Before(used[id]) {
			used[id] = at
		}
		return &states[slices.IndexFunc(states, func(s postgres.DataState) bool { return s.ID == id })]
	}
	for _, p := range r.past() {
		find(postgres.StateID(p.Epoch), p.Ended)
	}
	for _, d := range directories {
		s := find(d.State, d.Written)
		s.Directories, s.Major = append(s.Directories, d), cmp.Or(s.Major, d.Major)
	}
	for _, b := range backups {
		s := find(postgres.StateID(postgres.EpochOf(b.Stanza)), b.Ended)
		s.Backups, s.Major = s.Backups+1, cmp.Or(s.Major, b.Major)
		if s.Earliest.IsZero() && b.Unusable == "" {
			s.Earliest = b.Ended
		}
	}
	if r.NamesData() {
		find(postgres.StateID(r.Epoch), time.Time{})
	}
	slices.SortStableFunc(states, func(a, b postgres.DataState) int {
		switch {
		case a.Present:
			return 1
		case b.Present:
			return -1
		}
		return cmp.Or(a.Ended, used[a.ID]).Compare(cmp.Or(b.Ended, used[b.ID]))
	})
	return states
}
