package agent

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

// sentFile returns the file from which a primary sends the WAL at a position.
func (h history) sentFile(at postgres.LSN, size uint64) string {
	timelines, index := append(slices.Sorted(maps.Keys(h.ends)), h.timeline), uint64(at)/size
	for len(timelines) > 1 && h.ends[timelines[0]] <= at {
		timelines = timelines[1:]
	}
	if len(timelines) > 1 && uint64(h.ends[timelines[0]])/size == index {
		timelines = timelines[1:]
	}
	return segmentFile(timelines[0], index, size)
}

// restoreForks brings such files back on a new primary. It copies them, because PostgreSQL would
// recycle two links to one file as two segments.
func restoreForks(data pgdata.Directory) error {
	w, err := listWAL(data)
	if err != nil {
		return err
	}
	for _, partial := range w.files {
		name, renamed := strings.CutSuffix(partial, ".partial")
		needs := func(fork postgres.LSN) bool { return w.history.sentFile(fork-1, w.size) == name }
		if !renamed || inSorted(w.files, name) || !slices.ContainsFunc(slices.Collect(maps.Values(w.history.ends)), needs) {
			continue
		}
		if err = w.mark(name, false); err != nil { // it is incomplete, so no archive may get it
			return err
		}
		if err = storeSegment(w.dir, name, w.size, func(to io.Writer) error { return copySegment(to, w.dir, partial, w.size) }); err != nil {
			return err
		}
	}
	return nil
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
	root, err := w.dir.Open()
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
