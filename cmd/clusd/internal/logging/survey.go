package logging

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/cluster/survey"
)

// Source returns the source from which a node that starts now answers questions about its logs.
func (l *Loggers) Source(db *clusdb.DB, node, version string) *survey.Source {
	all := &AuditQuery{HistoryFilter: registry.HistoryFilter{Asked: true}, Limit: registry.HistorySlots}
	return &survey.Source{
		Node: node, Version: version, Started: time.Now(), Log: l.Recent.all, AuditFiles: l.auditEntries,
		History: func(ctx context.Context) ([]AuditEntry, error) { return readHistory(ctx, db, all) },
	}
}

// auditEntries returns the entries of each audit file, newest first. A line is parsed on demand.
func (l *Loggers) auditEntries() (files []iter.Seq[AuditEntry], _ error) {
	for _, file := range []*auditFile{l.refused, l.changes, l.accounts} {
		lines, err := file.all()
		if err != nil {
			return nil, err
		}
		files = append(files, func(yield func(AuditEntry) bool) {
			for _, line := range slices.Backward(lines) {
				parsed := parseAuditLines([]json.RawMessage{[]byte(line)}, &AuditQuery{})
				if len(parsed) > 0 && !yield(parsed[0]) {
					return
				}
			}
		})
	}
	return files, nil
}
