package rule

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/postgres"
)

// This file has the records by which a database begins a new epoch: a forced promotion, a restore,
// a major upgrade, and the way back.

// The limits keep a record small.
const (
	maxEarlier        = 32
	maxStandbysBefore = 8
)

// Replacement is an administrator's order to replace all data. No member is promoted while a record
// has one.
type Replacement struct {
	ID     string                 `json:"id"`
	Action postgres.ReplaceAction `json:"action"`
	Node   string                 `json:"node"` // that makes the new data, in lower case
	Time   time.Time              `json:"time,omitzero"`
	LSN    LSN                    `json:"lsn,omitempty"`
	State  string                 `json:"state,omitempty"`  // whose backups a restore takes, or "" for those of the target
	Member string                 `json:"member,omitempty"` // the ID of the directory to which an undo returns
	Major  int                    `json:"major,omitempty"`
	// Force accepts that a restore to the end of the archive lacks commits of the present data, or
	// that the directory of an undo is not known to be complete.
	Force bool `json:"force,omitempty"`
}

// Outcome says how the last Replacement has ended.
type Outcome struct {
	ID     string                 `json:"id"`
	Action postgres.ReplaceAction `json:"action,omitempty"` // "" if release 0.5.0 has written it
	Fault  string                 `json:"fault,omitempty"`  // a clause; the data is as it was
	Detail string                 `json:"detail,omitempty"` // a clause that describes the new data
	// CancelledBy is the token of the request that has cancelled it.
	CancelledBy string `json:"cancelledBy,omitempty"`
}

// Data describes the one directory with which an epoch begins.
type Data struct {
	Member Member
	System string
	Major  int
	Epoch  string
	Since  time.Time
}

// DecodeRecord parses a stored record. "" is the zero record.
func DecodeRecord(text string) (r Record, err error) {
	if text == "" {
		return r, nil
	}
	if err = json.Unmarshal([]byte(text), &r); err != nil {
		return r, fmt.Errorf("decode the record of the database: %w", err)
	}
	return r, nil
}

// Encode returns the stored form of a record.
func (r Record) Encode() string {
	text, _ := json.Marshal(r) //nolint:errchkjson // ParseRestoreTime limits the year of the only time that a user gives
	return string(text)
}

// NamesData reports whether the record says who has the data. A record that was lost and has then
// got a Replacement does not.
func (r Record) NamesData() bool { return r.System != "" }

// Ordered returns the record with a replacement.
func (r Record) Ordered(order Replacement) Record {
	r.Replacement = &order
	r.Serial++
	return r
}

// Abandoned returns the record after its replacement has failed. The present data stays.
func (r Record) Abandoned(fault string) Record {
	r.Outcome = &Outcome{ID: r.Replacement.ID, Action: r.Replacement.Action, Fault: fault}
	r.Replacement = nil
	r.Serial++
	return r
}

// Cancelled is Abandoned for the request of an administrator.
func (r Record) Cancelled(token string) Record {
	next := r.Abandoned("it was cancelled")
	next.Outcome.CancelledBy = token
	return next
}

// Replaced returns the record after its replacement has made new data. backedUp are the epochs of
// the repository from which that was restored.
func (r Record) Replaced(d Data, backedUp []string, detail string) Record {
	next := r.nextEpoch(d, r.Replacement.Action, backedUp)
	next.Primary = d.Member
	next.Term++ // Term 0 would allow the node to create the database
	next.Outcome = &Outcome{ID: r.Replacement.ID, Action: r.Replacement.Action, Detail: detail}
	next.Returned = r.Replacement.Action == postgres.Undo
	next.Before = r.wayBack()
	return next
}

// WithoutWayBack returns the record after the replaced data has been given up.
func (r Record) WithoutWayBack(d Discard) Record {
	r.Before, r.Past, r.Discarded = nil, nil, &d
	r.Serial++
	return r
}

// Forced returns the record that must be stored before an administrator's choice is promoted.
func (r Record) Forced(d Data) Record {
	next := r.nextEpoch(d, postgres.ForcedPromotion, nil)
	next.Outcome, next.Before = r.Outcome, r.Before
	return next.Promoted(d.Member, Point{})
}

func (r Record) nextEpoch(d Data, by postgres.ReplaceAction, backedUp []string) Record {
	var earlier []string
	for _, epoch := range slices.Concat(backedUp, r.Earlier, []string{r.Epoch}) {
		if epoch != "" {
			earlier = slices.DeleteFunc(earlier, func(known string) bool { return known == epoch })
			earlier = append(earlier, epoch)
		}
	}
	return Record{
		System: d.System, Major: d.Major, Epoch: d.Epoch, Term: r.Term, Earlier: newest(earlier, maxEarlier),
		Since: d.Since, Past: r.pastAfter(by, d.Since), Discarded: r.Discarded,
	}
}

// wayBack returns as much of a record as HasAllAlone needs, or nil. Without Final, only the primary is
// known to have all commits by itself.
func (r Record) wayBack() *Record {
	if !r.NamesData() {
		return nil
	}
	before := &Record{System: r.System, Major: r.Major, Epoch: r.Epoch, Primary: r.Primary, Final: r.Final, Floor: r.Floor}
	if r.Final != 0 {
		before.Standbys = newest(r.Standbys, maxStandbysBefore)
	}
	return before
}

// AwaitsFirstPromotion reports whether a replacement has named new data that was never promoted.
func (r Record) AwaitsFirstPromotion() bool {
	return r.Outcome != nil && r.NamesData() && r.Floor == 0 && !r.Began && len(r.Standbys) == 0
}

// HasAllAlone reports whether a member's WAL shows, without any other member, that it has every
// acknowledged commit. The term has ended.
func (r Record) HasAllAlone(m Member, end Point) bool {
	if m == r.Primary {
		return end.LSN >= max(r.Floor, r.Final)
	}
	return r.Final != 0 && end.LSN >= r.Final && slices.Contains(r.Standbys, m)
}

// Supersedes reports whether a directory holds data that an upgrade, or its undoing, has replaced.
// Its server could not follow the primary, and other programs may be needed to read it.
func (r Record) Supersedes(system, epoch string) bool {
	return system != r.System && slices.Contains(r.Earlier, epoch)
}
