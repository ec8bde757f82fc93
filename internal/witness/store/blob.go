package store

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"sync"
	"time"

	"clusd/internal/api/location"
)

// maxBackoff limits the pause after a lost race for the blob.
const maxBackoff = 50 * time.Millisecond

// maxRefusals limits the refused writes of one Exchange that had the same ETag. S3 may refuse a
// current ETag a few times, while writes overlap.
const maxRefusals = 10

// blob is a medium that can only be replaced as a whole, on the condition that it has not changed.
type blob struct {
	service *service
	name    string
	last    object // the last known state, or nothing; it only saves a GET before a conditional PUT
}

func (b *blob) Read(ctx context.Context, size int) (image []byte, err error) {
	b.last, err = b.service.do(ctx, http.MethodGet, b.name, version{}, nil)
	return b.last.data[:min(size, len(b.last.data))], err
}

// Exchange needs no read after its write. At the moment when the conditional write takes effect,
// the blob has exactly the written content. Exchange tries again only after a refusal, and never
// after an unknown outcome.
func (b *blob) Exchange(ctx context.Context, offset int, sector []byte, size int) ([]byte, error) {
	refusals := map[string]int{} // by ETag
	for lost := 0; ; lost++ {
		if len(b.last.data) < offset+len(sector) {
			if _, err := b.Read(ctx, 0); err != nil {
				return nil, err
			}
		}
		old := b.last
		b.last = object{}
		if err := checkInside(offset, sector, int64(len(old.data))); err != nil {
			return nil, err
		}
		image := bytes.Clone(old.data)
		copy(image[offset:], sector)
		written, err := b.service.do(ctx, http.MethodPut, b.name, old.version, image)
		if err == nil {
			b.last = object{version: written.version, data: image}
			return image[:min(size, len(image))], nil
		}
		if !errors.Is(err, errChanged) {
			return nil, err
		}
		if refusals[old.etag]++; refusals[old.etag] == maxRefusals {
			return nil, fmt.Errorf("%w: if it was upgraded, remove the witness and set it again", errNeverMatches)
		}
		if lost > 0 { // the first refusal may only mean that last was old
			time.Sleep(mathrand.N(min(maxBackoff, time.Duration(lost)*5*time.Millisecond)))
		}
	}
}

func (b *blob) Format(ctx context.Context, image []byte) error {
	b.last = object{}
	var v version
	err := b.testConditions(ctx, v.bare)
	if errors.Is(err, errNeverMatches) && b.service.location.Kind == location.S3 {
		v.bare = true
		err = b.testConditions(ctx, v.bare)
	}
	if err != nil {
		return err
	}
	_, err = b.service.do(ctx, http.MethodPut, b.name, v, image)
	return err
}

// The size of the test of conditional writes. On SeaweedFS each loser of a race takes a second.
const (
	testRounds = 2
	testRacers = 3
)

// testConditions returns an error unless the server honors If-Match. Some servers ignore it, and
// some check it without a lock. The test uses a temporary blob. It cannot prove a server right.
func (b *blob) testConditions(ctx context.Context, bare bool) error {
	name := b.name + ".test-" + rand.Text()
	first, err := b.service.create(ctx, name, bare, []byte("first"))
	if err != nil {
		return err
	}
	current := first
	for round := 0; round < testRounds && err == nil; round++ {
		current, err = b.race(ctx, name, current, round)
	}
	if err == nil {
		err = b.expectRefusal(ctx, name, first.version, "has changed")
	}
	// Without the permission to delete, the blob stays and the last step is left out.
	if _, failed := b.service.do(ctx, http.MethodDelete, name, version{}, nil); failed == nil && err == nil {
		if err = b.expectRefusal(ctx, name, current.version, "has been deleted"); err != nil {
			_, _ = b.service.do(ctx, http.MethodDelete, name, version{}, nil)
		}
	}
	return err
}

var errNeverMatches = unfit("it refuses conditional writes although their ETag is current")

func unfit(format string, args ...any) error {
	return fmt.Errorf("the server is unfit for a witness, because "+format, args...)
}

// race sends several writes with one condition at once, and returns the state after them.
func (b *blob) race(ctx context.Context, name string, old object, round int) (object, error) {
	content := func(i int) []byte { return fmt.Appendf(nil, "round %d, writer %d", round, i) }
	var results [testRacers]error
	var wg sync.WaitGroup
	for i := range results {
		wg.Go(func() { _, results[i] = b.service.do(ctx, http.MethodPut, name, old.version, content(i)) })
	}
	wg.Wait()
	var winners []int
	for i, err := range results {
		if err == nil {
			winners = append(winners, i)
		} else if !errors.Is(err, errChanged) {
			return object{}, fmt.Errorf("test conditional writes: %w", err)
		}
	}
	if len(winners) == 0 { // S3 may refuse all writes that overlap
		if _, err := b.service.do(ctx, http.MethodPut, name, old.version, content(0)); errors.Is(err, errChanged) {
			return object{}, errNeverMatches
		} else if err != nil {
			return object{}, fmt.Errorf("test conditional writes: %w", err)
		}
		winners = []int{0}
	}
	if len(winners) > 1 {
		return object{}, unfit("it accepted %d conditional writes of which only one may succeed", len(winners))
	}
	now, err := b.service.do(ctx, http.MethodGet, name, version{}, nil)
	if err == nil && !bytes.Equal(now.data, content(winners[0])) {
		err = unfit("a read did not return the last write")
	}
	if err == nil && now.bare != old.bare {
		err = unfit("it needs ETags without quotes, and does not keep the metadata that records this")
	}
	return now, err
}

func (b *blob) expectRefusal(ctx context.Context, name string, v version, state string) error {
	_, err := b.service.do(ctx, http.MethodPut, name, v, []byte("late"))
	switch {
	case err == nil:
		return unfit("it accepted a conditional write to a blob that %s", state)
	case errors.Is(err, errChanged), errors.Is(err, errMissing):
		return nil
	}
	return fmt.Errorf("test conditional writes: %w", err)
}
