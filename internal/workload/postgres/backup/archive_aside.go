package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/task"
)

// This file archives WAL out of turn: segments that the primary lacks, and those that its archiver
// has set aside. They wait outside the data directory, so a failing archive holds up no repair.

const (
	asidePause = 5 * time.Second
	asideTime  = 5 * time.Minute // for one file
)

// asideDirectory is named after the epoch, because the timelines of two epochs may collide.
func (s *Service) asideDirectory(epoch string) pgdata.Directory {
	return s.dir.Beside(archiveEnding + "/" + epoch)
}

// Primary describes the primary from which a member is about to be rewound or copied.
type Primary struct {
	Attributes map[string]string // of its node
	Term       uint64
	History    pgwal.History
	Oldest     postgres.LSN // the start of its WAL
}

// SaveUnarchived runs before a rewind or a copy, while no server runs. It sets aside the unarchived
// segments that the primary lacks.
// epoch is that of the directory and of the record. beat is called for each segment.
func (s *Service) SaveUnarchived(ctx context.Context, epoch string, from Primary, beat func()) error {
	state, primary := s.dir.Beside(archiveEnding), decodeLedger(from.Attributes[ledgerAttribute(s.instance.Settings().Clone)])
	text, _ := state.Read(ledgerFile) // then the primary's ledger decides
	own := decodeLedger(text).withReceipt(state)
	if own.Epoch != epoch { // nothing is archived
		return nil
	}
	w, err := pgwal.List(s.dir)
	if err != nil {
		s.log("failed to look for unarchived WAL: %v", err)
		return nil
	}
	l := own.merged(primary)
	w.History = from.History
	s.setAside(ctx, w, l.Epoch, func(name string) bool {
		beat()
		if l.Term < from.Term { // the primary is still searching
			return name >= l.Archived && w.Index(name)*w.Size < uint64(from.Oldest)
		}
		return l.Hole != own.Hole && l.Hole.has(name) && name >= own.Archived
	})
	return ctx.Err()
}

// setAside copies the complete segments of the history that are wanted, and returns those for which
// that fails. It only logs the cause, because the primary reports the hole.
func (s *Service) setAside(ctx context.Context, w *pgwal.Listing, epoch string, wanted func(name string) bool) (left []string) {
	s.settingAside.Lock()
	defer s.settingAside.Unlock()
	aside, newest := s.asideDirectory(epoch), w.Newest()
	for _, name := range w.Files {
		if ctx.Err() != nil || name > newest || name != w.Name(w.Index(name)) || !wanted(name) || aside.Has(name) {
			continue
		}
		if err := pgwal.StoreSegment(aside, name, w.Size, func(to io.Writer) error { return pgwal.CopySegment(to, w.Dir, name, w.Size) }); err != nil {
			s.log("failed to keep the unarchived WAL %s: %v", name, err)
			left = append(left, name)
		}
	}
	return left
}

// moveAside takes a segment out of the WAL. Within one file system, that needs no room.
func (s *Service) moveAside(w *pgwal.Listing, epoch, name string) error {
	s.settingAside.Lock()
	defer s.settingAside.Unlock()
	aside := s.asideDirectory(epoch)
	if err := pgdata.EnsureDirectories(s.dir.Beside(archiveEnding), aside); err != nil {
		return err
	}
	err := w.Dir.Move(name, aside)
	if errors.Is(err, syscall.EXDEV) { // the original is deleted like any old segment
		return pgwal.StoreSegment(aside, name, w.Size, func(to io.Writer) error { return pgwal.CopySegment(to, w.Dir, name, w.Size) })
	}
	if err != nil {
		return err
	}
	return errors.Join(w.Statuses().Remove(name+".ready"), w.Statuses().Remove(name+".done"))
}

// runAside archives the files that were set aside.
func (s *Service) runAside(ctx context.Context) {
	for ; ctx.Err() == nil; task.Pause(ctx, asidePause) {
		var fault string
		now, l := s.situation(), s.ledger.Load()
		if now.RunsMember() && l != nil && (l.Place != "" || s.ownCommand.Load()) && !s.instance.Suspended() {
			fault = s.archiveAside(ctx, s.asideDirectory(now.Self.Epoch))
		}
		s.asideFault.Store(&fault)
	}
}

// archiveAside tries each file, and describes the first failure.
func (s *Service) archiveAside(ctx context.Context, aside pgdata.Directory) (fault string) {
	names, _ := aside.Names() // the archivist reports a broken directory
	for _, name := range names {
		if pgwal.TimelineOfFile(name) == 0 || ctx.Err() != nil {
			continue
		}
		err := s.archiveFile(ctx, aside, name)
		if err == nil {
			err = aside.Remove(name)
		}
		if err != nil && fault == "" {
			fault = fmt.Sprintf("the archive does not take %s, which a former primary may have archived", filepath.Join(aside.Path(), name))
		}
	}
	return fault
}

// archiveFile runs the archive_command for a file, as the archiver would.
func (s *Service) archiveFile(ctx context.Context, from pgdata.Directory, name string) error {
	ctx, cancel := context.WithTimeout(ctx, asideTime)
	defer cancel()
	relative, _ := filepath.Rel(s.dir.Path(), from.Path()) // as %p is; both paths are absolute
	p, err := s.instance.Launch("/usr/bin/env", []string{
		"--chdir", s.dir.Path(), "/bin/sh",
		filepath.Join(s.archiveWork().Path(), scriptFile), filepath.Join(relative, name), name, "kept",
	})
	if err != nil {
		return err
	}
	defer p.Signal(syscall.SIGKILL)
	return p.Wait(ctx)
}
