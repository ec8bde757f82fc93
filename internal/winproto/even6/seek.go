package even6

import (
	"cmp"
	"encoding/xml"
	"math"
	"slices"
	"strings"

	"clusd/opnums/win32"
)

// The flags of a seek ([MS-EVEN6] 3.1.4.14).
const (
	seekFirst    = 1
	seekLast     = 2
	seekCurrent  = 3
	seekBookmark = 4
	seekOrigins  = 7 // the bits of these; unknown ones are ignored
	seekStrict   = 0x10000
)

// querySeek implements [MS-EVEN6] 3.1.4.14.
func querySeek(c *call, in *querySeekIn, _ *infoOut) error {
	q, err := objectOf[*query](c, in.Query)
	if err != nil {
		return err
	}
	if err = c.rpc.TakeTurn(); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	events, err := c.read(q, q.start(), math.MaxInt)
	if err != nil {
		return err
	}
	origin, err := q.origin(events, in)
	if err != nil {
		return err
	}
	target := origin + int(min(max(in.Offset, -math.MaxInt32/2), math.MaxInt32/2))
	switch {
	case in.Flags&seekStrict != 0 && (target < 0 || target >= len(events)):
		return errNotFound
	case len(events) == 0:
	case target == len(events): // a client resumes after the last event, and must not get it again
		q.cursor = q.after(events[target-1].Record)
	default:
		q.cursor = events[min(max(target, 0), len(events)-1)].Record
	}
	return nil
}

// origin returns the index in events from which a seek counts. It may lie just outside them.
func (q *query) origin(events []Event, in *querySeekIn) (int, error) {
	switch origin := in.Flags & seekOrigins; {
	case origin == seekFirst && in.Offset >= 0:
		return 0, nil
	case origin == seekLast && in.Offset <= 0:
		return len(events) - 1, nil
	case origin == seekCurrent:
		at, _ := q.search(events, q.cursor)
		return at, nil
	case origin != seekBookmark:
		return 0, win32.ErrInvalidParameter
	}
	record, err := q.bookmarked(in.Bookmark)
	if err != nil {
		return 0, err
	}
	switch at, found := q.search(events, record); {
	case found:
		return at, nil
	case in.Flags&seekStrict != 0:
		return 0, errNotFound
	default:
		return at - 1, nil // the nearest event that the client has passed
	}
}

// search returns the index of a record, or else of the next one in the query's direction.
func (q *query) search(events []Event, record uint64) (at int, found bool) {
	return slices.BinarySearchFunc(events, record, func(e Event, want uint64) int {
		if q.backward {
			return cmp.Compare(want, e.Record)
		}
		return cmp.Compare(e.Record, want)
	})
}

// bookmarked returns the current record of a BookmarkList ([MS-EVEN6] 2.2.14). The channels share
// one sequence of numbers, so that record is the position in all of them.
func (f *filter) bookmarked(text string) (uint64, error) {
	var list struct {
		XMLName   xml.Name `xml:"BookmarkList"`
		Bookmarks []struct {
			Channel   string  `xml:"Channel,attr"`
			Record    *uint64 `xml:"RecordId,attr"`
			IsCurrent bool    `xml:"IsCurrent,attr"`
		} `xml:"Bookmark"`
	}
	if len(text) > maxQueryBytes || unmarshalXML(strings.TrimPrefix(text, "\ufeff"), &list) != nil {
		return 0, win32.ErrInvalidParameter
	}
	for _, b := range list.Bookmarks {
		if (b.IsCurrent || len(list.Bookmarks) == 1) && b.Record != nil && f.pathIndex(b.Channel) >= 0 {
			return *b.Record, nil
		}
	}
	return 0, win32.ErrInvalidParameter
}
