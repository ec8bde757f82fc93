package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
)

// This file prepares a database that has been replayed for its first start.

// open runs statements in the database, with nothing of the original's configuration. Its
// subscriptions would take changes that the original needs, or go on from an outdated position.
func (r *restoration) open(ctx context.Context) error {
	prepared, err := r.dir.Below("pg_twophase").Names()
	if err != nil {
		return err
	}
	// The control file keeps these limits, and the first start must not have lower ones.
	limits := []string{"max_connections=5", "max_locks_per_transaction=10"}
	if len(prepared) > 0 {
		limits = nil
		for _, limit := range r.control.PrimaryLimits() {
			limits = append(limits, limit.Name+"="+limit.Value)
		}
	}
	settings := slices.Concat(r.plainSettings(), limits,
		[]string{"exit_on_error=on", "track_commit_timestamp=" + r.control["track_commit_timestamp setting"]})
	p, err := r.launchServer([]string{"--single"}, settings, createRole+"update pg_catalog.pg_subscription set subenabled = false\n")
	if err != nil {
		return err
	}
	err = r.watch(ctx, p, func() string { return "opening the database" })
	return r.readEnd(err).cause()
}

// lastSettings returns what the WAL says about the original's configuration at the target. Its files
// are as old as the backup.
func (r *restoration) lastSettings() []postgres.Setting {
	return append(r.control.PrimaryLimits(),
		postgres.Setting{Name: "wal_level", Value: r.control["wal_level setting"]},
		postgres.Setting{Name: "track_commit_timestamp", Value: r.control["track_commit_timestamp setting"]})
}

// detach gives the directory the original's last limits, but not its Parameters. Unless the restore
// is in place, it becomes a database of its own, which has not the original's archive.
func (r *restoration) detach() error {
	last := r.lastSettings()
	lasting := slices.DeleteFunc(slices.Clone(last), func(s postgres.Setting) bool {
		return slices.ContainsFunc(r.config.parameters, func(p postgres.Setting) bool { return p.Name == s.Name })
	})
	if !r.inPlace {
		lasting = append(lasting, postgres.Setting{Name: "archive_mode", Value: "off"}, postgres.Setting{Name: "archive_command"})
		if r.backup.Major >= 15 {
			lasting = append(lasting, postgres.Setting{Name: "archive_library"})
		}
		if err := r.dir.Write(backrest.OriginFile, pgdata.NewID()); err != nil {
			return err
		}
	}
	var lines strings.Builder
	fmt.Fprintf(&lines, "\n# Added by the restore of %q\n", r.backup.Label)
	for _, s := range lasting {
		lines.WriteString(pgconf.Line(s))
	}
	outdated := func(name string) bool {
		return !r.inPlace && strings.HasPrefix(name, "archive_") || slices.Contains(postgres.ArchiveReaders, name) || postgres.Reserved(name) ||
			slices.ContainsFunc(last, func(s postgres.Setting) bool { return s.Name == name })
	}
	return errors.Join(
		r.dir.Edit(pgconf.MainFile, func(text string) string { return pgconf.WithInclude(text + lines.String()) }),
		r.dir.Edit(pgconf.AlteredFile, pgconf.Without(outdated)),
		r.dir.Write(pgconf.OwnFile, pgconf.Text(last))) // the first start replaces it
}
