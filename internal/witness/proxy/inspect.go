package proxy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"clusd/internal/witness"
)

// Peek returns the header of the witness that a store holds. It returns the zero header if the
// store is reachable and has none.
func Peek(ctx context.Context, s witness.Store) (witness.Header, error) {
	image, err := s.Read(ctx, int(s.SectorSize()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return witness.Header{}, err
	}
	h, _ := witness.ParseHeader(image) // zero on error
	return h, nil
}

// MeasureRead returns the latency of a read, and the result of Peek. It changes nothing.
func MeasureRead(ctx context.Context, s witness.Store) (latency time.Duration, h witness.Header, err error) {
	latency, err = measure(func() (err error) { h, err = Peek(ctx, s); return err })
	return latency, h, err
}

// WriteTest is the result of MeasureWrite.
type WriteTest struct {
	Latency time.Duration
	Stamp   uint64   // of the last write
	Stamps  []uint64 // of the last read, by slot
}

// MeasureWrite writes a slot of a witness that has just been formatted and is no member yet.
func MeasureWrite(ctx context.Context, s witness.Store, t Target) (WriteTest, error) {
	c, err := witness.NewClient(s, t.Header, t.Key, t.Slot)
	if err != nil {
		return WriteTest{}, err
	}
	latency, err := measure(func() error {
		_, askErr := c.Ask(ctx, witness.Request{Kind: witness.Probe})
		return askErr
	})
	if lacksWitness(err) {
		err = fmt.Errorf("%w, although it has just been formatted; %s", err, MayBeUnshared)
	}
	return WriteTest{latency, c.Stamp(), c.Stamps()}, err
}

// measure returns the median time of three calls. An earlier call sets up the connection.
func measure(op func() error) (time.Duration, error) {
	var times [4]time.Duration
	for i := range times {
		began := time.Now()
		if err := op(); err != nil {
			return 0, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times[1:])
	return times[2], nil
}
