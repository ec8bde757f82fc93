package agent

import (
	"context"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backup"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file connects the supervisor to archiving and backups.

// backedUp is a supervisor as the tasks of archiving and backups see it. It has nothing that belongs
// to the loop.
type backedUp struct{ s *supervisor }

func backupsOf(s *supervisor) *backup.Service {
	return backup.New(backup.Config{Dir: s.dir, Run: s.run, Findings: &s.findings, Changes: &s.changes}, backedUp{s})
}

func (b backedUp) Snapshot() (*task.Snapshot, *backup.Settings) {
	now := b.s.situation.Load()
	return &now.Snapshot, &now.config.backup
}

func (b backedUp) Settings() *backup.Settings                   { return &b.s.latest.Load().backup }
func (b backedUp) Suspended() bool                              { return b.s.suspended.Load() }
func (b backedUp) InMaintenance() bool                          { return b.s.env.InMaintenance() }
func (b backedUp) Wake()                                        { b.s.wake() }
func (b backedUp) Log(line string)                              { b.s.output(line) }
func (b backedUp) LocalSession() *pgclient.Session              { return b.s.localSession() }
func (b backedUp) SessionOn(p types.PeerView) *pgclient.Session { return b.s.sessionOn(p) }
func (b backedUp) Scope() types.Scope                           { return b.s.env.Scope() }

func (b backedUp) Launch(path string, args []string) (*pgdata.Process, error) {
	return b.s.launch(path, args, "")
}

func (b backedUp) SetAttribute(ctx context.Context, name string, value *string) error {
	return b.s.env.RecordKeeper().SetAttributes(ctx, b.s.id, map[string]*string{name: value})
}

// archiveSettings returns the settings of archiving and of a full disk. No copy of the directory
// contains them.
func (s *supervisor) archiveSettings() []postgres.Setting {
	var run string
	if s.server != nil {
		run = s.server.id
	}
	return append(s.backups.PlannedSettings(s.parameters, run), s.spaceSettings()...)
}

// saveUnarchived runs before a rewind or a copy.
func (s *supervisor) saveUnarchived(ctx context.Context, from *source) error {
	if s.self.Epoch != s.record.Epoch { // the directory is kept
		return nil
	}
	primary := backup.Primary{Attributes: from.peer.Attributes, Term: from.term, History: from.history, Oldest: from.oldest}
	return s.backups.SaveUnarchived(ctx, s.record.Epoch, primary, s.beat)
}
