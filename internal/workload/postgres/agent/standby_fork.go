package agent

import (
	"context"
	"encoding/binary"
	"io"
	"maps"
	"os"
	"slices"
	"syscall"

	"clusd/internal/api/postgres"
)

// This file helps a standby across a fork that lies before an incomplete record.
//
// A primary whose disk fills stops at the end of a segment, usually inside a record. The next
// timeline begins before that record. A standby that has the first part asks the new primary for the
// rest, at a position that an idle primary never reaches.

// passTornRecord gives such a standby the first file of the new timeline, as a promotion would make
// it: the WAL up to the fork, and then zeros. No existing file changes. It reports whether it has
// killed the server, which reads the file only after a restart.
func (s *supervisor) passTornRecord(ctx context.Context, fork postgres.LSN) (killed bool, err error) {
	w, err := listWAL(s.dir)
	if err != nil {
		return false, nil //nolint:nilerr // heal judges a directory without WAL
	}
	from, to := w.tornAt(fork)
	if from == "" {
		return false, nil
	}
	if end, unread := s.readWAL(ctx); unread != nil || end.LSN != fork { // it has diverged
		return false, nil //nolint:nilerr // likewise
	}
	s.log("its WAL ends with an incomplete record, so the server restarts on the new timeline")
	if err = s.kill(ctx); err != nil || w.dir.has(to) {
		return true, err
	}
	return true, w.dir.stream(to, "pgsql_tmp.fork", func(f *os.File) error {
		length := uint64(fork) % w.size
		if failed := copySegment(f, w.dir, from, length); failed != nil {
			return failed
		}
		_, failed := io.CopyN(f, zeros{}, int64(w.size-length))
		return failed
	})
}

// tornAt returns the file of an old timeline that goes on from a fork to its last page, and the
// missing file that replaces it. It returns "" if there is no such pair.
func (w *walListing) tornAt(fork postgres.LSN) (from, to string) {
	index := uint64(fork) / w.size
	to = w.name(index)
	for _, timeline := range slices.Sorted(maps.Keys(w.history.ends)) {
		name := segmentFile(timeline, index, w.size)
		if w.history.ends[timeline] == fork && !inSorted(w.files, to) && w.reachesLastPage(name) {
			from = name
		}
	}
	return from, to
}

func (w *walListing) reachesLastPage(name string) bool {
	const page = 8 << 10
	root, err := w.dir.open()
	if err != nil {
		return false
	}
	defer root.Close() //nolint:errcheck // a directory
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // nothing is written
	var header [16]byte
	_, err = f.ReadAt(header[:], int64(w.size-page))
	return err == nil && binary.NativeEndian.Uint64(header[8:]) == (w.index(name)+1)*w.size-page
}

// zeros is an endless reader of zero bytes.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
