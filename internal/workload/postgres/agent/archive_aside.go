package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// This file archives WAL out of turn: segments that the primary lacks, and those that its archiver
// has set aside. They wait outside the data directory, so a failing archive holds up no repair.

const (
	asidePause = 5 * time.Second
	asideTime  = 5 * time.Minute // for one file
)

// asideDirectory is named after the epoch, because the timelines of two epochs may collide.
func (s *supervisor) asideDirectory(epoch string) directory {
	return s.dir.beside(archiveEnding + "/" + epoch)
}

// saveUnarchived runs before a rewind or a copy, while no server runs. It sets aside the unarchived
// segments that the primary lacks.
func (s *supervisor) saveUnarchived(ctx context.Context, from *source) error {
	state, primary := s.dir.beside(archiveEnding), decodeLedger(from.peer.Attributes[ledgerAttribute(s.config.clone)])
	text, _ := state.read(ledgerFile) // then the primary's ledger decides
	own := decodeLedger(text).withReceipt(state)
	if own.Epoch != s.record.Epoch || s.self.Epoch != s.record.Epoch { // nothing is archived, or the directory is kept
		return nil
	}
	w, err := listWAL(s.dir)
	if err != nil {
		s.log("failed to look for unarchived WAL: %v", err)
		return nil
	}
	l := own.merged(primary)
	w.history = from.history
	s.setAside(ctx, w, l.Epoch, func(name string) bool {
		s.beat()
		if l.Term < from.term { // the primary is still searching
			return name >= l.Archived && w.index(name)*w.size < uint64(from.oldest)
		}
		return l.Hole != own.Hole && l.Hole.has(name) && name >= own.Archived
	})
	return ctx.Err()
}

// setAside copies the complete segments of the history that are wanted, and returns those for which
// that fails. It only logs the cause, because the primary reports the hole.
func (s *supervisor) setAside(ctx context.Context, w *walListing, epoch string, wanted func(name string) bool) (left []string) {
	s.backups.settingAside.Lock()
	defer s.backups.settingAside.Unlock()
	aside, newest := s.asideDirectory(epoch), w.newest()
	for _, name := range w.files {
		if ctx.Err() != nil || name > newest || name != w.name(w.index(name)) || !wanted(name) || aside.has(name) {
			continue
		}
		if err := storeSegment(aside, name, w.size, func(to io.Writer) error { return copySegment(to, w.dir, name, w.size) }); err != nil {
			s.log("failed to keep the unarchived WAL %s: %v", name, err)
			left = append(left, name)
		}
	}
	return left
}

// moveAside takes a segment out of the WAL. Within one file system, that needs no room.
func (s *supervisor) moveAside(w *walListing, epoch, name string) error {
	s.backups.settingAside.Lock()
	defer s.backups.settingAside.Unlock()
	aside := s.asideDirectory(epoch)
	if err := ensureDirectories(s.dir.beside(archiveEnding), aside); err != nil {
		return err
	}
	err := w.dir.move(name, aside)
	if errors.Is(err, syscall.EXDEV) { // the original is deleted like any old segment
		return storeSegment(aside, name, w.size, func(to io.Writer) error { return copySegment(to, w.dir, name, w.size) })
	}
	if err != nil {
		return err
	}
	return errors.Join(w.statuses().remove(name+".ready"), w.statuses().remove(name+".done"))
}

func copySegment(to io.Writer, from directory, name string, length uint64) error {
	root, err := from.open()
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // a directory
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = io.CopyN(to, f, int64(length))
	_, recycled := root.Stat(name)
	return errors.Join(err, recycled, f.Close())
}

// runAside archives the files that were set aside.
func (s *supervisor) runAside(ctx context.Context) {
	for ; ctx.Err() == nil; pause(ctx, asidePause) {
		var fault string
		now, l := s.situation.Load(), s.backups.ledger.Load()
		if runsMember(now) && l != nil && (l.Place != "" || s.backups.ownCommand.Load()) && !s.suspended.Load() {
			fault = s.archiveAside(ctx, s.asideDirectory(now.self.Epoch))
		}
		s.backups.asideFault.Store(&fault)
	}
}

// archiveAside tries each file, and describes the first failure.
func (s *supervisor) archiveAside(ctx context.Context, aside directory) (fault string) {
	names, _ := aside.names() // the archivist reports a broken directory
	for _, name := range names {
		if timelineOfFile(name) == 0 || ctx.Err() != nil {
			continue
		}
		err := s.archiveFile(ctx, aside, name)
		if err == nil {
			err = aside.remove(name)
		}
		if err != nil && fault == "" {
			fault = fmt.Sprintf("the archive does not take %s, which a former primary may have archived", filepath.Join(aside.path, name))
		}
	}
	return fault
}

// archiveFile runs the archive_command for a file, as the archiver would.
func (s *supervisor) archiveFile(ctx context.Context, from directory, name string) error {
	ctx, cancel := context.WithTimeout(ctx, asideTime)
	defer cancel()
	relative, _ := filepath.Rel(s.dir.path, from.path) // as %p is; both paths are absolute
	p, err := s.launch("/usr/bin/env", []string{
		"--chdir", s.dir.path, "/bin/sh",
		filepath.Join(s.archiveWork().path, scriptFile), filepath.Join(relative, name), name, "kept",
	}, "")
	if err != nil {
		return err
	}
	defer p.Signal(syscall.SIGKILL)
	return p.wait(ctx)
}
