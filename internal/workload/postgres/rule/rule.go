// Package rule decides which member of a database may be promoted or overwritten, so that no commit
// is lost. It does no I/O. ../DESIGN.md has the proof.
package rule

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
)

// The rule shares these types with the reports of instances.
type (
	// LSN is a position in the write-ahead log (WAL).
	LSN = postgres.LSN
	// Point is the end of a complete record of the WAL.
	Point = postgres.Point
)

// Member is one data directory. A directory gets a new ID when it is created, copied or rewound.
type Member struct {
	Node string `json:"node"` // in lower case
	ID   string `json:"id"`
}

// Record says who has the acknowledged commits. Each is on Primary. Unless Standbys is empty, each
// is also on at least one of those. Every write of a record is conditional on the previous one.
type Record struct {
	System string `json:"system"` // PostgreSQL's system identifier
	Major  int    `json:"major"`
	// Epoch changes when a promotion is forced, or the data is replaced. A directory of another epoch
	// may hold the only copy of acknowledged commits, and its timelines may have the same numbers as
	// the new ones.
	Epoch string `json:"epoch"`
	Term  uint64 `json:"term"` // counts the promotions
	// Serial counts the changes in a term. So no record returns, and a write that was given up
	// cannot find its condition true again.
	Serial uint64 `json:"serial,omitempty"`

	Primary  Member   `json:"primary"`
	Standbys []Member `json:"standbys,omitempty"` // sorted by node
	// Final is set once Primary has shut down cleanly. Every commit ends before it, and a server
	// that has reached it has the shutdown checkpoint.
	Final LSN `json:"final,omitempty"`

	// Release 0.3.0 drops the following fields when it writes a record. That only weakens the checks.

	// Floor is a position that Primary has flushed, and so has one of Standbys if there are any.
	Floor LSN `json:"floor,omitempty"`
	// Began says that Primary has begun a timeline, so nobody can have more of its newest one.
	Began   bool         `json:"began,omitempty"`
	Resumed []Resumption `json:"resumed,omitempty"` // the oldest first
	Former  []Former     `json:"former,omitempty"`  // at most one for each node
	// Exposed are the IDs that another replica has used. Such a member needs a new ID.
	Exposed []string `json:"exposed,omitempty"`

	// Release 0.4.0 drops the following fields too.

	// Earlier are the epochs that this one has succeeded, the oldest first. Their backups belong to
	// this database, also if an upgrade has changed System.
	Earlier []string `json:"earlier,omitempty"`

	Replacement *Replacement `json:"replacement,omitempty"`
	Outcome     *Outcome     `json:"outcome,omitempty"`
	// Before says who had the data that was replaced last, until that is discarded.
	Before *Record `json:"before,omitempty"`

	// Release 0.5.0 drops the following fields too. That keeps more backups, and makes an undo ask
	// for force.

	Since     time.Time `json:"since,omitzero"`      // when a replacement or a forced promotion has begun the epoch
	Past      []Past    `json:"past,omitempty"`      // the epochs that have ended since the last discard, the oldest first
	Discarded *Discard  `json:"discarded,omitempty"` // the last one
	// Returned says that an undo has named the data, and its subscriptions have yet to be disabled.
	Returned bool `json:"returned,omitempty"`
}

// Promoted returns the record that must be stored before a member is promoted. end is that of the
// member's WAL.
func (r Record) Promoted(m Member, end Point) Record {
	switch {
	case m != r.Primary:
		r.Former, r.Began = withFormer(r.Former, Former{r.Primary, end.LSN}), false
	case r.began():
		r.Resumed, r.Began = withResumption(r.Resumed, end), true
	}
	r.Primary, r.Standbys, r.Final, r.Floor = m, nil, 0, end.LSN
	r.Term++
	return r
}

// began is Began, also for a record of release 0.3.0.
func (r Record) began() bool { return r.Began || len(r.Standbys) > 0 }

// Heir returns another member that the rule would promote at once. ok is false if there is none.
func (r Record) Heir(candidate Member, positions map[Member]Point) (heir Member, ok bool) {
	for _, m := range append(slices.Clone(r.Standbys), r.Primary) {
		if m != candidate && Judge(r, m, positions).Promote && (m != r.Primary || r.Final != 0) {
			return m, true
		}
	}
	return Member{}, false
}

// HandedOver returns the record after a promotion that has failed before it accepted a commit.
// The heir may reuse the number of a timeline that the failed member has begun, so that member is
// replaced if it has.
func (r Record) HandedOver(heir Member, end LSN, forked bool) Record {
	if forked {
		r.Former = withFormer(r.Former, Former{r.Primary, math.MaxUint64})
	}
	r.Primary, r.Floor, r.Began = heir, end, false
	r.Term++
	return r
}

// WithStandbys returns the record that the action Store writes.
func (r Record) WithStandbys(members []Member) Record {
	r.Standbys = members
	r.Serial++
	return r
}

// WithFloor returns the record of a running primary whose WAL has grown. floor is a position that
// one of the told standbys has flushed, or the primary if it has told none.
func (r Record) WithFloor(floor LSN) Record {
	r.Floor, r.Began = max(r.Floor, floor), true
	r.Serial++
	return r
}

// Verdict says whether a member may be promoted.
type Verdict struct {
	Promote bool
	// Lost says that WAL is gone, as after a rollback to a snapshot. Source has it, if that is set.
	Lost bool
	// If Source is set, the member may be promoted once it has received Source's WAL up to
	// Position.
	Source   Member
	Position LSN
	// Otherwise the member waits for these. It may be among them, if it does not know its position.
	Awaited []Member
}

// Judge decides whether a member may be promoted. positions has the end of the WAL of each member
// that knows it. They must have been read after the last primary was proved stopped.
func Judge(r Record, self Member, positions map[Member]Point) Verdict {
	own, known := positions[self]
	reach := func(source Member, position LSN) Verdict {
		if own.LSN >= position {
			return Verdict{Promote: true}
		}
		return Verdict{Source: source, Position: position}
	}
	switch {
	case self == r.Primary:
		return judgePrimary(r, positions)
	case !slices.Contains(r.Standbys, self):
		return Verdict{Awaited: append([]Member{r.Primary}, r.Standbys...)}
	case known && r.Final != 0 && own.LSN >= r.Final:
		return Verdict{Promote: true}
	case known && r.Final != 0 && positions[r.Primary].LSN >= r.Final:
		return reach(r.Primary, r.Final)
	}
	if silent := r.Silent(positions); silent != nil {
		return Verdict{Awaited: silent}
	}
	best := self
	for _, m := range r.Standbys {
		if positions[m].LSN > positions[best].LSN {
			best = m
		}
	}
	if positions[best].LSN < r.Floor {
		return Verdict{Lost: true}
	}
	return reach(best, positions[best].LSN)
}

// Silent returns the standbys whose positions are unknown.
func (r Record) Silent(positions map[Member]Point) (silent []Member) {
	for _, m := range r.Standbys {
		if _, known := positions[m]; !known {
			silent = append(silent, m)
		}
	}
	return silent
}

// judgePrimary lets the last primary succeed itself, unless anything shows that it once had more.
func judgePrimary(r Record, positions map[Member]Point) Verdict {
	own, known := positions[r.Primary]
	if !known {
		return Verdict{Awaited: []Member{r.Primary}}
	}
	for _, m := range Sorted(slices.Collect(maps.Keys(positions))) {
		p := positions[m]
		followed := r.began() && own.Timeline != 0 && p.Timeline >= own.Timeline && r.Fate(m, p) != Replace
		if p.LSN > own.LSN && (followed || slices.Contains(r.Standbys, m)) {
			return Verdict{Lost: true, Source: m}
		}
	}
	lost := own.LSN < max(r.Floor, r.Final)
	return Verdict{Promote: !lost, Lost: lost}
}

// Quorum is what a primary knows of its own synchronous replication.
type Quorum struct {
	// Told are the standbys in synchronous_standby_names, of which any one acknowledges a commit.
	Told []Member
	// Barrier is the primary's position at a moment after Told had taken effect, or 0 if there has
	// been no such moment. So Told alone has acknowledged every later commit.
	Barrier LSN
	// Flushed has the positions of the standbys that are connected.
	Flushed map[Member]LSN
	// Unsure says that a Store has failed and none has succeeded since. It may still take effect.
	Unsure bool
}

// Action is a kind of Step.
type Action int

// The actions of a primary.
const (
	Rest    Action = iota // nothing is to do now
	Store                 // store Record.WithStandbys(Members)
	Tell                  // make Members the Told, and forget the Barrier
	Confirm               // wait until Told has taken effect, and then read the Barrier
)

// Step is the next thing that a primary does.
type Step struct {
	Action  Action
	Members []Member
}

// Next returns the step that brings the standbys of the record nearer to wanted. Any step may be
// the last one: the promise of Record holds after each. All lists are sorted by node. Telling a
// strict server no members makes its commits wait. The WAL of each wanted member must be known to
// be a prefix of the primary's.
func Next(recorded []Member, q Quorum, wanted []Member, strict bool) Step {
	grown := union(recorded, wanted)
	switch {
	case q.Unsure:
		return Step{Store, recorded} // the new Serial voids the write that is in doubt
	case len(wanted) == 0 && strict:
		return Step{}
	case len(wanted) == 0 && len(recorded) > 0:
		return Step{Action: Store}
	case len(recorded) > 0 && len(grown) > len(recorded):
		return Step{Store, grown}
	case !slices.Equal(q.Told, wanted):
		return Step{Tell, wanted}
	case slices.Equal(recorded, wanted):
		return Step{}
	case q.Barrier == 0:
		return Step{Action: Confirm}
	case slices.ContainsFunc(wanted, func(m Member) bool { return q.Flushed[m] >= q.Barrier }):
		return Step{Store, wanted}
	}
	return Step{}
}

func union(a, b []Member) []Member { return slices.Compact(Sorted(slices.Concat(a, b))) }

// Sorted sorts members by node, and returns them.
func Sorted(members []Member) []Member {
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Node+"\x00"+a.ID, b.Node+"\x00"+b.ID) })
	return members
}
