package store

import (
	"context"
	"errors"
	"fmt"
	"io"

	"clusd/internal/api/location"
)

type mode int

const (
	forRead mode = iota
	forExchange
	forFormat
)

// place is where a file or a device is.
type place interface {
	// with opens the file and calls fn. Every operation finds the file by its name: with a handle
	// that stayed open, a node could go on using a file that has been deleted or replaced.
	with(ctx context.Context, m mode, fn func(file) error) error

	flaws(context.Context) ([]location.Flaw, error)
}

// file is an open file or device.
type file interface {
	io.Seeker
	read(size int) ([]byte, error)      // from the start, and from no cache
	write(b []byte, offset int64) error // durably
}

// sectors is a medium whose sectors can be written one by one.
type sectors struct {
	place place
	size  int // of a sector
}

func (s *sectors) flaws(ctx context.Context) ([]location.Flaw, error) { return s.place.flaws(ctx) }

func (s *sectors) Read(ctx context.Context, size int) (image []byte, err error) {
	err = s.place.with(ctx, forRead, func(f file) (failed error) {
		image, failed = f.read(size)
		return failed
	})
	return image, err
}

func (s *sectors) Exchange(ctx context.Context, offset int, sector []byte, size int) (image []byte, err error) {
	err = s.place.with(ctx, forExchange, func(f file) error {
		end, failed := f.Seek(0, io.SeekEnd)
		if failed != nil {
			return failed
		}
		if failed = checkInside(offset, sector, end); failed != nil {
			return failed
		}
		if failed = f.write(sector, int64(offset)); failed != nil {
			return failed
		}
		image, failed = f.read(size)
		return failed
	})
	return image, err
}

func (s *sectors) Format(ctx context.Context, image []byte) error {
	if len(image) <= s.size || len(image)%s.size != 0 {
		return errors.New("the witness does not have the sector size of this store")
	}
	return s.place.with(ctx, forFormat, func(f file) error {
		if d, ok := f.(interface {
			checkUnused(context.Context, int) error
		}); ok {
			if err := d.checkUnused(ctx, len(image)); err != nil {
				return err
			}
		}
		if err := f.write(image[:s.size], 0); err != nil {
			return err
		}
		return f.write(image[s.size:], int64(s.size))
	})
}

// checkInside returns an error if a write would extend a medium.
func checkInside(offset int, sector []byte, end int64) error {
	if int64(offset+len(sector)) > end {
		return fmt.Errorf("the witness has been truncated to %d bytes", end)
	}
	return nil
}
