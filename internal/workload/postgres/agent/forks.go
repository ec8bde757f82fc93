package agent

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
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
func restoreForks(data directory) error {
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

// cannotSend reports whether the primary is known to lack the file for a position that it has passed.
func (s *supervisor) cannotSend(ctx context.Context, from *source, at postgres.LSN) bool {
	if at == 0 || from.segment == 0 {
		return false
	}
	rows, err := s.onSource(ctx, from, fmt.Sprintf("select (pg_stat_file('pg_wal/%s', true)).size is null and pg_current_wal_flush_lsn() > pg_lsn(%d)",
		from.history.sentFile(at, from.segment), at))
	return err == nil && rows[0][0] == "t"
}
