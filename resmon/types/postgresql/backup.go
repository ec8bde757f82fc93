package postgresql

import (
	"context"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

var backupProperties []types.Property

// backupConfig is the part of the configuration that concerns backups.
type backupConfig struct{}

// backups is the state of archiving and backups.
type backups struct{}

func (c *config) parseBackup(types.Properties) error { return nil }

func (s *supervisor) runBackups(context.Context) {}

// archiveSettings returns the settings of archiving. No copy of the directory contains them.
func (s *supervisor) archiveSettings() []postgres.Setting { return nil }

// saveUnarchived runs before a rewind or a copy, while no server runs.
func (s *supervisor) saveUnarchived(context.Context, *source) error { return nil }

// resumeArchiving runs after each promotion, before the first checkpoint that clusd asks for.
func (s *supervisor) resumeArchiving() error { return nil }
