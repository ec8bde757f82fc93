package rule

import "slices"

// This file decides whether a directory may be overwritten.

// The limits keep a record small.
const (
	maxResumed = 16
	maxFormer  = 64
	maxExposed = 64
)

// Resumption says where a primary has succeeded itself. It had written the timeline, so WAL beyond
// LSN is WAL that it has lost. First and Last are the same timeline, unless entries were merged.
type Resumption struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	LSN   LSN    `json:"lsn"`
}

// Former is a former primary, and the least WAL that it must have. With less, its data files may
// be ahead of its WAL, which neither a replay nor a rewind would notice.
type Former struct {
	Member
	LSN LSN `json:"lsn"`
}

// Fate says what becomes of a member that is not the primary.
type Fate int

// The fates.
const (
	Follow  Fate = iota // the primary has all its acknowledged commits, so it may be rewound or copied
	Replace             // likewise, but only a copy makes it sound
	Keep                // it may have acknowledged commits that the primary lacks
)

// Fate judges a member of the record's epoch by the end of its WAL, before it follows the primary.
func (r Record) Fate(m Member, end Point) Fate {
	switch {
	case slices.ContainsFunc(r.Former, func(f Former) bool { return f.Member == m && end.LSN < f.LSN }):
		return Replace
	case slices.ContainsFunc(r.Resumed, func(at Resumption) bool {
		return at.First <= end.Timeline && end.Timeline <= at.Last && end.LSN > at.LSN
	}):
		return Keep
	}
	return Follow
}

// WithExposed returns the record in which an ID may no longer acknowledge commits. If it could
// until now, the standbys may lack some.
func (r Record) WithExposed(id string) Record {
	if slices.ContainsFunc(r.Standbys, func(m Member) bool { return m.ID == id }) {
		r.Standbys = nil
	}
	r.Exposed = newest(append(slices.Clone(r.Exposed), id), maxExposed)
	r.Serial++
	return r
}

// withResumption merges the two oldest entries of a full list. That keeps more directories, and
// never fewer.
func withResumption(list []Resumption, at Point) []Resumption {
	list = slices.Compact(append(slices.Clone(list), Resumption{at.Timeline, at.Timeline, at.LSN}))
	if len(list) > maxResumed {
		a, b := list[0], list[1]
		list[1] = Resumption{min(a.First, b.First), max(a.Last, b.Last), min(a.LSN, b.LSN)}
	}
	return newest(list, maxResumed)
}

func withFormer(list []Former, f Former) []Former {
	if f.ID == "" { // a forced promotion has no predecessor
		return list
	}
	list = slices.DeleteFunc(slices.Clone(list), func(old Former) bool { return old.Node == f.Node })
	return newest(append(list, f), maxFormer)
}

func newest[T any](list []T, count int) []T { return list[max(len(list)-count, 0):] }
