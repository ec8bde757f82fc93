package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// copy replaces the directory with a copy of the primary. The old one stays until the copy is
// complete.
func (s *supervisor) copy(ctx context.Context, from *source) error {
	if err := s.stop(ctx); err != nil {
		return err
	}
	staged := s.dir.Beside(pgdata.StagedEnding)
	if err := errors.Join(pgdata.CheckUnused(s.dir), s.saveUnarchived(ctx, from), staged.Renew()); err != nil {
		return err
	}
	defer s.discardStaged()
	if err := s.emptyRemains(); err != nil {
		return err
	}
	if err := s.checkRoom(ctx, from, staged); err != nil {
		return err
	}
	if !s.dir.LacksWAL() { // the new WAL should not lie inside the old, as it would with an adopted link
		if err := s.placeWAL(ctx, s.dir.WALHome()); err != nil {
			s.log("failed to move the old WAL aside: %v", err)
		}
	}
	m := pgdata.Marker{Member: newMember(s.config.node), System: s.record.System, Epoch: s.record.Epoch}
	if err := s.fetchSoundCopy(ctx, from); err != nil {
		return err
	}
	if err := staged.Mark(m); err != nil {
		return err
	}
	// Check the directory again, because an administrator may have changed it during the copy.
	held, err := s.identify()
	if err != nil {
		return err
	}
	if err = errors.Join(s.protectReceivedKeys(ctx, staged), s.dir.ShareOwnFiles(staged)); err != nil {
		s.log("failed to put the node's own files into the copy, so the old directory alone has some: %v", err)
	}
	old, err := s.dir.Marker()
	if err == nil {
		err = s.dir.Install(old.Epoch == m.Epoch && (held == holdsMember || !s.mayBeAhead(old)))
	}
	if err == nil {
		s.repair, s.failedStarts, s.nextStart = repairs{copied: true}, 0, time.Time{}
	}
	return err
}

// emptyRemains frees the room of a directory that is no member, as after a failed rewind, if a disk is
// nearly full. The primary has all its commits. The node's own files stay.
func (s *supervisor) emptyRemains() error {
	m, err := s.dir.Marker()
	if err != nil || m.ID != "" || m.Epoch != s.record.Epoch || !slices.ContainsFunc(s.dir.Disks(), pgdata.Disk.Tight) {
		return err
	}
	wal := s.dir.Below(pgdata.WALLink)
	names, err := wal.Names()
	if err != nil {
		return err
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !pgdata.SegmentName.MatchString(name) }) {
		if err = wal.Remove(name); err != nil {
			return err
		}
	}
	return s.dir.RemoveAll("base")
}

// mayBeAhead judges a member that has lost its WAL or its control file, and so has not met its fate.
// Its tables may still have commits that the primary has lost.
func (s *supervisor) mayBeAhead(m pgdata.Marker) bool {
	if m.ID == "" {
		return false
	}
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	if err != nil {
		return len(s.record.Resumed) > 0
	}
	return s.record.Fate(m.Member, postgres.Point{Timeline: control.Reached().Timeline, LSN: math.MaxUint64}) == rule.Keep
}

// protectReceivedKeys closes the source's own files to other accounts. A key that belongs to root
// may be open to its group, but the copy belongs to the server, which then refuses it.
func (s *supervisor) protectReceivedKeys(ctx context.Context, staged pgdata.Directory) error {
	names, err := staged.OwnFiles()
	if len(names) == 0 {
		return err
	}
	args := []string{"--recursive", "go="}
	for _, name := range names {
		args = append(args, staged.Below(name).Path())
	}
	return s.runTool(ctx, "/bin/chmod", "", args...)
}

// fetchSoundCopy fills the staged directory from the primary, or from a synchronous standby if the
// primary has damaged pages.
func (s *supervisor) fetchSoundCopy(ctx context.Context, from *source) error {
	primary, standbys := s.record.Primary, s.record.Standbys
	err := s.fetchCopy(ctx, from, from.peer, "--slot", slotOf(s.peer(s.config.node)))
	if damaged := s.slots.damaged.Load(); err == nil && damaged != nil && *damaged == primary {
		s.forgetDamage(nil)
	}
	if err == nil || !strings.Contains(err.Error(), "checksum error occurred") {
		return err
	}
	s.findings.Set(postgres.DataDamaged, "a copy has found pages with wrong checksums on "+from.peer.Name,
		fmt.Sprintf("make another node the primary, check the disk of %s, and move its data directory away", from.peer.Name))
	s.slots.damaged.Store(&primary)
	err = fmt.Errorf("the primary on %s has pages with wrong checksums, and no standby could be copied", from.peer.Name)
	for _, m := range standbys {
		peer := s.peer(m.Node)
		r := task.ReportOf(peer, s.config.clone)
		if !peer.Up || m.Node == s.config.node || r.State != postgres.Streaming || !r.Synchronous {
			continue
		}
		s.log("copying the database from %s, because %s has pages with wrong checksums", peer.Name, from.peer.Name)
		failed := s.fetchCopy(ctx, from, peer)
		if failed == nil || errors.Is(failed, errSourceGone) || ctx.Err() != nil {
			return failed
		}
		err = fmt.Errorf("%w; %w", err, failed)
	}
	return err
}

// forgetDamage ends the finding of fetchSoundCopy when the damaged directory has been replaced, or
// its node has left. Without a situation, it ends the finding in any case.
func (s *supervisor) forgetDamage(now *situation) {
	damaged := s.slots.damaged.Load()
	if damaged == nil {
		return
	}
	replaces := func(m rule.Member) bool { return m.Node == damaged.Node && m != *damaged }
	if now == nil || now.Record == nil || replaces(now.Record.Primary) || slices.ContainsFunc(now.Record.Standbys, replaces) ||
		!slices.ContainsFunc(now.View.Peers, func(p types.PeerView) bool { return p.Node == damaged.Node }) {
		s.slots.damaged.Store(nil)
		s.findings.Set(postgres.DataDamaged, "", "")
	}
}

func (s *supervisor) fetchCopy(ctx context.Context, from *source, peer types.PeerView, more ...string) error {
	staged := s.dir.Beside(pgdata.StagedEnding)
	if err := staged.Renew(); err != nil {
		return err
	}
	err := s.withNewWAL(cmp.Or(s.config.storage.wal, s.dir.WALHome()), func(args ...string) error {
		return s.runFrom(ctx, from, "pg_basebackup", append(append(args, more...), "--pgdata", staged.Path(), "--no-password", "--no-clean",
			"--dbname", s.connectionString(peer, copyPatience), "--checkpoint=fast", "--wal-method=stream", "--no-manifest")...)
	})
	if err != nil {
		return fmt.Errorf("copy from %s: %w", peer.Name, err)
	}
	return nil
}

func (s *supervisor) checkRoom(ctx context.Context, from *source, staged pgdata.Directory) error {
	rows, err := s.onSource(ctx, from, `select sum(pg_database_size(oid)), (select count(*) from pg_tablespace where spcname !~ '^pg_') from pg_database`)
	if err != nil {
		return err
	}
	if pgdata.ParseNumber(rows[0][1]) != 0 {
		return errors.New("the database has tablespaces, which a copy could not replace safely: move their tables into the default one")
	}
	size := pgdata.ParseNumber(rows[0][0])
	need := size + size/10 + 2*from.segment
	room, err := staged.Room()
	walRoom, noHome := pgdata.NewDirectory(s.dir.WALHome(), s.dir.Owner()).Room()
	if err == nil && (room < need || noHome == nil && walRoom < pgdata.AmpleRoom) { // the primary has all that is in there
		if err = s.dir.Beside(pgdata.OldEnding).Discard(); err == nil {
			room, err = staged.Room()
		}
	}
	if err == nil && room < need {
		err = fmt.Errorf("a copy needs %d MiB in %s, but %d MiB are free: make room", need>>20, filepath.Dir(s.dir.Path()), room>>20)
	}
	return err
}
