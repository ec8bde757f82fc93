package pgwal

import (
	"encoding/binary"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// This file deals with the segment in which a timeline ends. A sender of WAL reads it from the file
// of the next timeline. With archive_mode on, a second promotion within that segment renames this
// file to NAME.partial, and a standby that has missed both promotions could never follow.

// SentFile returns the file from which a primary sends the WAL at a position.
func (h History) SentFile(at postgres.LSN, size uint64) string {
	timelines, index := append(slices.Sorted(maps.Keys(h.Ends)), h.Timeline), uint64(at)/size
	for len(timelines) > 1 && h.Ends[timelines[0]] <= at {
		timelines = timelines[1:]
	}
	if len(timelines) > 1 && uint64(h.Ends[timelines[0]])/size == index {
		timelines = timelines[1:]
	}
	return SegmentFile(timelines[0], index, size)
}

// RestoreForks brings such files back on a new primary. It copies them, because PostgreSQL would
// recycle two links to one file as two segments.
func RestoreForks(data pgdata.Directory) error {
	w, err := List(data)
	if err != nil {
		return err
	}
	for _, partial := range w.Files {
		name, renamed := strings.CutSuffix(partial, ".partial")
		needs := func(fork postgres.LSN) bool { return w.History.SentFile(fork-1, w.Size) == name }
		if !renamed || InSorted(w.Files, name) || !slices.ContainsFunc(slices.Collect(maps.Values(w.History.Ends)), needs) {
			continue
		}
		if err = w.Mark(name, false); err != nil { // it is incomplete, so no archive may get it
			return err
		}
		if err = StoreSegment(w.Dir, name, w.Size, func(to io.Writer) error { return CopySegment(to, w.Dir, partial, w.Size) }); err != nil {
			return err
		}
	}
	return nil
}

// TornAt returns the file of an old timeline that goes on from a fork to its last page, and the
// missing file that replaces it. It returns "" if there is no such pair.
func (w *Listing) TornAt(fork postgres.LSN) (from, to string) {
	index := uint64(fork) / w.Size
	to = w.Name(index)
	for _, timeline := range slices.Sorted(maps.Keys(w.History.Ends)) {
		name := SegmentFile(timeline, index, w.Size)
		if w.History.Ends[timeline] == fork && !InSorted(w.Files, to) && w.reachesLastPage(name) {
			from = name
		}
	}
	return from, to
}

func (w *Listing) reachesLastPage(name string) bool {
	const page = 8 << 10
	root, err := w.Dir.Open()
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
	_, err = f.ReadAt(header[:], int64(w.Size-page))
	return err == nil && binary.NativeEndian.Uint64(header[8:]) == (w.Index(name)+1)*w.Size-page
}
