package incidents

import (
	"maps"
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
)

// Feed holds the incidents for a reader that must see each of them, whatever the clocks do.
type Feed struct {
	First     uint64                 // the number of Settled[0], or of the next incident that settles
	Settled   []application.Incident // in the order of their numbers
	Unsettled []application.Incident
}

// Follow returns the incidents that have not settled, and the settled ones from a number on.
func Follow(tx *registry.Tx, from uint64, now time.Time) (Feed, error) {
	var h head
	if err := read(tx, headRecord, &h); err != nil {
		return Feed{}, err
	}
	records, err := readRecords(tx)
	if err != nil {
		return Feed{}, err
	}
	oldest := h.Next - min(h.Next, Capacity)
	feed := Feed{First: min(max(from, oldest), h.Next)}
	for n := feed.First; n < h.Next; n++ {
		var i application.Incident
		if err := read(tx, settledRecord(n), &i); err != nil {
			return Feed{}, err
		}
		i.Text = records[i.Application].describe(&i)
		feed.Settled = append(feed.Settled, i)
	}
	for _, id := range slices.Sorted(maps.Keys(records)) {
		if i := records[id].current(now); i != nil {
			feed.Unsettled = append(feed.Unsettled, *i)
		}
	}
	return feed, nil
}
