package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// This file has what the loop does about a full disk. The cure has two stages:
//
//  1. A member that does not lead releases its reserve. That is enough for a promotion and a
//     checkpoint. The primary is read-only by default until the reserve is back. space_watch.go
//     frees the WAL when the cause ends.
//  2. Clients can use that room up too. The package backup then archives and deletes WAL without a
//     primary, which needs no room.

// The promotion scores of members that have released a reserve. They yield to all members with room.
const (
	shortPrimaryScore = "20"
	shortStandbyScore = "10"
)

// checkSpace refuses a disk on which a promotion would fail. After that failure, no other member
// could be promoted.
func (s *supervisor) checkSpace() error {
	for _, d := range s.dir.Disks() {
		if d.Full() {
			return fmt.Errorf("the disk of %s is full", d.Path)
		}
	}
	return nil
}

// makeRoom frees what a member with a full disk can spare. Its server is not promoted. If mayKill is
// set, the server may be gone afterwards. It reports whether a disk was short.
func (s *supervisor) makeRoom(ctx context.Context, mayKill bool) bool {
	if !s.dir.IsShort() {
		return false
	}
	err := s.dir.Beside(pgdata.OldEnding).Discard()
	if s.checkSpace() != nil {
		s.discardStaged()
	}
	if s.server == nil && !s.dying {
		err = errors.Join(err, s.dir.RemoveAll("base/pgsql_tmp")) // the server would, if it could start
	}
	if mayKill || s.server == nil {
		err = errors.Join(err, s.removeRecycledWAL(ctx))
	}
	for _, d := range s.dir.Disks() {
		if d.Full() && d.Reserved > 0 {
			s.log("the disk of %s is full, so its reserve is released", d.Path)
			err = errors.Join(err, d.Release())
		}
	}
	if err != nil {
		s.log("failed to make room: %v", err)
	}
	s.reportSpace(s.dir.Disks())
	return true
}

// removeRecycledWAL deletes the files that the server has prepared for future WAL. A promotion
// cannot use them. It kills the server first, which could begin to write one.
func (s *supervisor) removeRecycledWAL(ctx context.Context) error {
	w, err := pgwal.List(s.dir)
	if err != nil || len(w.Recycled()) == 0 || s.dir.Has("backup_label") {
		return err
	}
	if err = s.kill(ctx); err != nil {
		return err
	}
	if w, err = pgwal.List(s.dir); err != nil {
		return err
	}
	return w.Dir.RemoveAll(w.Recycled()...)
}

// reportSpace sets the finding about a full disk. Any goroutine may call it.
func (s *supervisor) reportSpace(disks []pgdata.Disk) {
	const cure = "repair the archive, drop what fills the disk, or enlarge it"
	var detail, advice string
	if at := slices.IndexFunc(disks, pgdata.Disk.Full); at >= 0 {
		detail, advice = "the disk of "+disks[at].Path+" is full", cure
	} else if at = slices.IndexFunc(disks, isReleased); at >= 0 {
		detail = "the disk of " + disks[at].Path + " is full except for its reserve, so a primary there is read-only"
		advice = cure + "; to drop a table, first run SET default_transaction_read_only = off"
	}
	s.findings.Set(postgres.DiskFull, detail, advice)
}

// spaceSettings returns the settings with which a server spares a released reserve, and frees the
// room of old WAL.
func (s *supervisor) spaceSettings() []postgres.Setting {
	disks := s.dir.Disks()
	if !slices.ContainsFunc(disks, func(d pgdata.Disk) bool { return d.Released || d.Room < d.Comfortable() }) {
		return nil
	}
	settings := []postgres.Setting{{Name: "wal_recycle", Value: "off"}}
	if !slices.ContainsFunc(disks, isReleased) {
		return settings
	}
	return append(settings, []postgres.Setting{
		{Name: "default_transaction_read_only", Value: "on"},
		{Name: "autovacuum", Value: "off"},
		{Name: "archive_timeout", Value: "0"}, // each checkpoint would cost a segment
	}...)
}

// prepareRoom runs before a promotion. It leaves a server running, unless that cannot start.
func (s *supervisor) prepareRoom(ctx context.Context) error {
	if !s.makeRoom(ctx, true) {
		return nil
	}
	if err := s.checkSpace(); err != nil && s.view.Named != s.config.node {
		return objection(err.Error())
	}
	if err := s.noteEnd(ctx); err != nil {
		return err
	}
	return s.ensureServer()
}

// standbyWithRoom returns the name of a node whose standby could take over and is not short of
// room, or "".
func standbyWithRoom(record *rule.Record, view *types.CloneView, clone string) string {
	for _, p := range view.Peers {
		recorded := slices.ContainsFunc(record.Standbys, func(m rule.Member) bool { return m.Node == p.Node })
		if recorded && p.Up && scoreOf(p, clone) > pgdata.ParseNumber(shortPrimaryScore) {
			return p.Name
		}
	}
	return ""
}

func scoreOf(p types.PeerView, clone string) uint64 {
	return pgdata.ParseNumber(p.Attributes[types.ScorePrefix+strings.ToLower(clone)])
}

func isReleased(d pgdata.Disk) bool { return d.Released }
