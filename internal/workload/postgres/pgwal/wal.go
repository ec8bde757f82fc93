package pgwal

import (
	"errors"
	"fmt"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// This file reads what PostgreSQL says about its WAL.

// RecordEnd returns a flushed position if it is the end of a record, and otherwise 0. PostgreSQL
// flushes and sends up to the end of a record or of a page. The start of a page is left out too.
func RecordEnd(flushed postgres.LSN) postgres.LSN {
	const smallestPage = 1 << 10
	if flushed%smallestPage <= firstPageHeader {
		return 0
	}
	return flushed
}

// SegmentStart returns the position at which a file of WAL begins. ok is false for other files.
func SegmentStart(name string, size uint64) (start postgres.LSN, ok bool) {
	parts := pgdata.SegmentName.FindStringSubmatch(name)
	if parts == nil {
		return 0, false
	}
	return postgres.ParseLSN(parts[1]+"/0") + postgres.ParseLSN("0/"+parts[2])*postgres.LSN(size), true
}

// SegmentFile returns the name of the file of a segment.
func SegmentFile(timeline, index, size uint64) string {
	perGroup := (1 << 32) / size
	return fmt.Sprintf("%08X%08X%08X", timeline, index/perGroup, index%perGroup)
}

// Point is a position on a timeline.
type Point struct {
	Timeline uint64
	LSN      postgres.LSN
}

// History is the timeline of a primary, and the positions at which it left the earlier ones.
type History struct {
	Timeline uint64
	Ends     map[uint64]postgres.LSN
}

// ParseHistory parses the history file of a timeline.
func ParseHistory(timeline uint64, file string) History {
	h := History{timeline, map[uint64]postgres.LSN{}}
	for line := range strings.Lines(file) {
		if fields := strings.Fields(line); len(fields) >= 2 && pgdata.ParseNumber(fields[0]) != 0 {
			h.Ends[pgdata.ParseNumber(fields[0])] = postgres.ParseLSN(fields[1])
		}
	}
	return h
}

// Excludes reports whether a server that has reached a point has WAL that the primary lacks.
func (h History) Excludes(p Point) bool {
	return p.Timeline != 0 && p.Timeline != h.Timeline && p.LSN > h.Ends[p.Timeline]
}

// ControlFile is the output of pg_controldata, by label.
type ControlFile map[string]string

// ParseControlFile parses the output of pg_controldata. It refuses that of a damaged file.
func ParseControlFile(text string) (ControlFile, error) {
	c := ControlFile{}
	for line := range strings.Lines(text) {
		label, value, _ := strings.Cut(line, ":")
		c[label] = strings.TrimSpace(value)
	}
	if _, warned := c["WARNING"]; warned || pgdata.ParseNumber(c.System()) == 0 || c.Checkpoint().LSN == 0 {
		return nil, errors.New("its control file is damaged, or of another version")
	}
	return c, nil
}

// ReadControlFile runs pg_controldata on a directory.
func ReadControlFile(a *pgdata.Account, p pgdata.Programs, dir string) (ControlFile, error) {
	text, err := a.Query(p.Path("pg_controldata"), "-D", dir)
	if err != nil {
		return nil, err
	}
	c, err := ParseControlFile(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", dir, err)
	}
	return c, nil
}

// System returns the system identifier.
func (c ControlFile) System() string { return c["Database system identifier"] }

// StoppedAsPrimary reports whether the checkpoint is the last record of a primary.
func (c ControlFile) StoppedAsPrimary() bool { return c["Database cluster state"] == "shut down" }

// OfStandby reports whether the last server was in recovery.
func (c ControlFile) OfStandby() bool {
	state := c["Database cluster state"]
	return state == "shut down in recovery" || state == "in archive recovery"
}

// Checkpoint returns the start of the last checkpoint record.
func (c ControlFile) Checkpoint() Point {
	return Point{pgdata.ParseNumber(c["Latest checkpoint's TimeLineID"]), postgres.ParseLSN(c["Latest checkpoint location"])}
}

// Reached returns a point that the data files may reflect. The server may have got further.
func (c ControlFile) Reached() Point {
	p := Point{pgdata.ParseNumber(c["Min recovery ending loc's timeline"]), postgres.ParseLSN(c["Minimum recovery ending location"])}
	if start := c.Checkpoint(); p.LSN <= start.LSN {
		return Point{start.Timeline, start.LSN + 1}
	}
	return p
}

// PrimaryLimits returns the settings that must be as high on a standby as they were on its primary.
func (c ControlFile) PrimaryLimits() []postgres.Setting {
	return []postgres.Setting{
		{Name: "max_connections", Value: c["max_connections setting"]},
		{Name: "max_locks_per_transaction", Value: c["max_locks_per_xact setting"]},
		{Name: "max_prepared_transactions", Value: c["max_prepared_xacts setting"]},
		{Name: "max_wal_senders", Value: c["max_wal_senders setting"]},
		{Name: "max_worker_processes", Value: c["max_worker_processes setting"]},
	}
}
