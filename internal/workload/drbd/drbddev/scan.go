package drbddev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// This file reads whole backing devices. That takes hours, so it does not wait for the turn of a
// Backing. An error of such a read does not make DRBD detach the device.

const scanChunk = 1 << 20

// ErrNotZero reports that a device has a byte that is not zero.
var ErrNotZero = errors.New("the device has data")

// ReadError names the first block of a device that cannot be read.
type ReadError struct {
	Path   string
	Offset uint64
	Cause  error
}

func (e *ReadError) Error() string {
	return fmt.Sprintf("%s cannot be read at byte %d (block %d of 4 KiB): %v", e.Path, e.Offset, e.Offset/blockSize, e.Cause)
}

// CheckZero returns nil if the whole device reads as zeros.
func (b *Backing) CheckZero(ctx context.Context) error {
	return b.scan(ctx, 0, 0, func(data []byte, _ time.Duration) error {
		if !isZero(data) {
			return ErrNotZero
		}
		return nil
	})
}

// ReadData reads the data of an attached device from an offset on. With gently, it leaves the device
// to its users for half of the time.
func (b *Backing) ReadData(ctx context.Context, from uint64, gently bool) error {
	return b.scan(ctx, from, b.DataSize(), func(_ []byte, took time.Duration) error {
		if gently {
			time.Sleep(min(took, time.Second))
		}
		return nil
	})
}

// scan passes each chunk to visit, with the time that its read took. An end of 0 means the device's.
func (b *Backing) scan(ctx context.Context, from, end uint64, visit func([]byte, time.Duration) error) error {
	d, err := openRaw(b.Path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer d.release()
	if end == 0 {
		end = d.size
	}
	return withBuffer(scanChunk, func(buffer []byte) error {
		for offset := from; offset < end; offset += scanChunk {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			chunk, begun := buffer[:min(scanChunk, end-offset)], time.Now()
			if failed := d.readChunk(chunk, offset); failed != nil {
				return failed
			}
			if failed := visit(chunk, time.Since(begun)); failed != nil {
				return failed
			}
		}
		return nil
	})
}

// readChunk repeats a failed read block by block, to name the place.
func (d *rawDevice) readChunk(chunk []byte, offset uint64) error {
	if _, err := d.ReadAt(chunk, int64(offset)); err == nil {
		return nil
	}
	for at := 0; at < len(chunk); at += blockSize {
		place := offset + uint64(at)
		_, err := d.ReadAt(chunk[at:min(at+blockSize, len(chunk))], int64(place))
		if wrapped, ok := errors.AsType[*os.PathError](err); ok {
			err = wrapped.Err
		}
		if err != nil {
			return &ReadError{Path: d.Name(), Offset: place, Cause: err}
		}
	}
	return nil
}
