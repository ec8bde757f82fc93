package agent

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// This file reads what PostgreSQL says about its WAL.

// parseLSN parses a position such as 0/16B3748. It returns 0 for other texts, such as a NULL.
func parseLSN(text string) postgres.LSN {
	first, second, _ := strings.Cut(text, "/")
	high, highErr := strconv.ParseUint(first, 16, 32)
	low, lowErr := strconv.ParseUint(second, 16, 32)
	if highErr != nil || lowErr != nil {
		return 0
	}
	return postgres.LSN(high<<32 | low)
}

// recordEnd returns a flushed position if it is the end of a record, and otherwise 0. PostgreSQL
// flushes and sends up to the end of a record or of a page. The start of a page is left out too.
func recordEnd(flushed postgres.LSN) postgres.LSN {
	const smallestPage = 1 << 10
	if flushed%smallestPage <= firstPageHeader {
		return 0
	}
	return flushed
}

// segmentStart returns the position at which a file of WAL begins. ok is false for other files.
func segmentStart(name string, size uint64) (start postgres.LSN, ok bool) {
	parts := pgdata.SegmentName.FindStringSubmatch(name)
	if parts == nil {
		return 0, false
	}
	return parseLSN(parts[1]+"/0") + parseLSN("0/"+parts[2])*postgres.LSN(size), true
}

// segmentFile returns the name of the file of a segment.
func segmentFile(timeline, index, size uint64) string {
	perGroup := (1 << 32) / size
	return fmt.Sprintf("%08X%08X%08X", timeline, index/perGroup, index%perGroup)
}

// point is a position on a timeline.
type point struct {
	timeline uint64
	lsn      postgres.LSN
}

// history is the timeline of a primary, and the positions at which it left the earlier ones.
type history struct {
	timeline uint64
	ends     map[uint64]postgres.LSN
}

func parseHistory(timeline uint64, file string) history {
	h := history{timeline, map[uint64]postgres.LSN{}}
	for line := range strings.Lines(file) {
		if fields := strings.Fields(line); len(fields) >= 2 && pgdata.ParseNumber(fields[0]) != 0 {
			h.ends[pgdata.ParseNumber(fields[0])] = parseLSN(fields[1])
		}
	}
	return h
}

// excludes reports whether a server that has reached a point has WAL that the primary lacks.
func (h history) excludes(p point) bool {
	return p.timeline != 0 && p.timeline != h.timeline && p.lsn > h.ends[p.timeline]
}

// controlFile is the output of pg_controldata, by label.
type controlFile map[string]string

func parseControlFile(text string) (controlFile, error) {
	c := controlFile{}
	for line := range strings.Lines(text) {
		label, value, _ := strings.Cut(line, ":")
		c[label] = strings.TrimSpace(value)
	}
	if _, warned := c["WARNING"]; warned || pgdata.ParseNumber(c.system()) == 0 || c.checkpoint().lsn == 0 {
		return nil, errors.New("its control file is damaged, or of another version")
	}
	return c, nil
}

func readControlFile(a *pgdata.Account, p pgdata.Programs, dir string) (controlFile, error) {
	text, err := a.Query(p.Path("pg_controldata"), "-D", dir)
	if err != nil {
		return nil, err
	}
	c, err := parseControlFile(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", dir, err)
	}
	return c, nil
}

func (c controlFile) system() string { return c["Database system identifier"] }

// stoppedAsPrimary reports whether the checkpoint is the last record of a primary.
func (c controlFile) stoppedAsPrimary() bool { return c["Database cluster state"] == "shut down" }

func (c controlFile) ofStandby() bool {
	state := c["Database cluster state"]
	return state == "shut down in recovery" || state == "in archive recovery"
}

func (c controlFile) checkpoint() point {
	return point{pgdata.ParseNumber(c["Latest checkpoint's TimeLineID"]), parseLSN(c["Latest checkpoint location"])}
}

// reached returns a point that the data files may reflect. The server may have got further.
func (c controlFile) reached() point {
	p := point{pgdata.ParseNumber(c["Min recovery ending loc's timeline"]), parseLSN(c["Minimum recovery ending location"])}
	if start := c.checkpoint(); p.lsn <= start.lsn {
		return point{start.timeline, start.lsn + 1}
	}
	return p
}

// primaryLimits returns the settings that must be as high on a standby as they were on its primary.
func (c controlFile) primaryLimits() []postgres.Setting {
	return []postgres.Setting{
		{Name: "max_connections", Value: c["max_connections setting"]},
		{Name: "max_locks_per_transaction", Value: c["max_locks_per_xact setting"]},
		{Name: "max_prepared_transactions", Value: c["max_prepared_xacts setting"]},
		{Name: "max_wal_senders", Value: c["max_wal_senders setting"]},
		{Name: "max_worker_processes", Value: c["max_worker_processes setting"]},
	}
}
