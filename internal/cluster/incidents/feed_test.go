package incidents

import (
	"strconv"
	"testing"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
	"clusd/internal/testkit/testnode"
)

// A reader continues at its position, unless the ring has dropped that or has not reached it.
func TestFollow(t *testing.T) {
	const next = Capacity + 5
	db := testnode.OpenDB(t)
	testnode.Update(t, db, func(tx *registry.Tx) error {
		for n := uint64(next - Capacity); n < next; n++ {
			if err := write(tx, settledRecord(n), application.Incident{ID: strconv.FormatUint(n, 10)}); err != nil {
				return err
			}
		}
		return write(tx, headRecord, head{Next: next})
	})
	for from, first := range map[uint64]uint64{0: next - Capacity, next - 2: next - 2, next: next, next + 9: next} {
		var feed Feed
		testnode.Update(t, db, func(tx *registry.Tx) (err error) {
			feed, err = Follow(tx, from, start)
			return err
		})
		if feed.First != first || uint64(len(feed.Settled)) != next-first {
			t.Fatalf("from %d: %d incidents from %d on", from, len(feed.Settled), feed.First)
		}
		for n, i := range feed.Settled {
			if want := strconv.FormatUint(first+uint64(n), 10); i.ID != want {
				t.Fatalf("from %d: incident %s in place of %s", from, i.ID, want)
			}
		}
	}
}
