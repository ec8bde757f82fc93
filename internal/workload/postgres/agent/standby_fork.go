package agent

import (
	"context"
	"fmt"
	"io"
	"os"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgwal"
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
	w, err := pgwal.List(s.dir)
	if err != nil {
		return false, nil //nolint:nilerr // heal judges a directory without WAL
	}
	from, to := w.TornAt(fork)
	if from == "" {
		return false, nil
	}
	if end, unread := s.readWAL(ctx); unread != nil || end.LSN != fork { // it has diverged
		return false, nil //nolint:nilerr // likewise
	}
	s.log("its WAL ends with an incomplete record, so the server restarts on the new timeline")
	if err = s.kill(ctx); err != nil || w.Dir.Has(to) {
		return true, err
	}
	return true, w.Dir.Stream(to, "pgsql_tmp.fork", func(f *os.File) error {
		length := uint64(fork) % w.Size
		if failed := pgwal.CopySegment(f, w.Dir, from, length); failed != nil {
			return failed
		}
		_, failed := io.CopyN(f, zeros{}, int64(w.Size-length))
		return failed
	})
}

// zeros is an endless reader of zero bytes.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// cannotSend reports whether the primary is known to lack the file for a position that it has passed.
func (s *supervisor) cannotSend(ctx context.Context, from *source, at postgres.LSN) bool {
	if at == 0 || from.segment == 0 {
		return false
	}
	rows, err := s.onSource(ctx, from, fmt.Sprintf("select (pg_stat_file('pg_wal/%s', true)).size is null and pg_current_wal_flush_lsn() > pg_lsn(%d)",
		from.history.SentFile(at, from.segment), at))
	return err == nil && rows[0][0] == "t"
}
