package pgwal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"clusd/internal/workload/postgres/pgdata"
)

// CopySegment copies the first bytes of a segment. It fails if the file was recycled meanwhile.
func CopySegment(to io.Writer, from pgdata.Directory, name string, length uint64) error {
	root, err := from.Open()
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // a directory
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = io.CopyN(to, f, int64(length))
	_, recycled := root.Stat(name)
	return errors.Join(err, recycled, f.Close())
}

// StoreSegment creates a segment atomically and durably. It leaves room for the server.
func StoreSegment(d pgdata.Directory, name string, size uint64, fill func(io.Writer) error) error {
	if room, err := d.Room(); err == nil && room < size+4*pgdata.PromotionRoom {
		return fmt.Errorf("the disk of %s is nearly full", d.Path())
	}
	return d.Stream(name, "pgsql_tmp.segment", func(f *os.File) error {
		if err := fill(f); err != nil {
			return err
		}
		if length, _ := f.Seek(0, io.SeekCurrent); uint64(length) != size {
			return fmt.Errorf("it has only %d bytes", length)
		}
		return nil
	})
}
