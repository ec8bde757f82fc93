package proxy

import (
	"context"
	"errors"
	"time"

	"clusd/internal/witness"
)

// ReadArea reads from a disk, between the witness's requests.
func (l *Link) ReadArea(ctx context.Context, offset int64, size int) ([]byte, error) {
	return l.onDisk(ctx, func(ctx context.Context, d witness.Disk) ([]byte, error) { return d.ReadArea(ctx, offset, size) })
}

// WriteArea writes to a disk, between the witness's requests.
func (l *Link) WriteArea(ctx context.Context, offset int64, data []byte) error {
	_, err := l.onDisk(ctx, func(ctx context.Context, d witness.Disk) ([]byte, error) { return nil, d.WriteArea(ctx, offset, data) })
	return err
}

// onDisk runs op on the link's goroutine. It uses the disk only while that answers as this witness,
// because the areas may otherwise belong to another one.
func (l *Link) onDisk(ctx context.Context, op func(context.Context, witness.Disk) ([]byte, error)) (data []byte, err error) {
	done := make(chan struct{})
	work := func() {
		defer close(done)
		d, ok := l.medium.Store.(witness.Disk)
		if !ok || !l.Answers() {
			err = errors.New("the disk does not answer")
			return
		}
		l.medium.timeout = max(l.o.Lease(), time.Second)
		data, err = l.medium.timed(ctx, func(ctx context.Context) ([]byte, error) { return op(ctx, d) })
	}
	select {
	case l.work <- work:
		<-done
		return data, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
