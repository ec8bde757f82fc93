// Package savedscript keeps the version of a script that has started a resource, so that the
// resource can be checked and stopped after the script was removed or broken.
//
// The saved version may be blind: it may need a file that is gone too, and then report a stop that
// it has not done. So it is used only after its check has found the resource alive, with the script
// in its present state. See "Saved scripts" in resmon/DESIGN.md.
package savedscript

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/grace"
)

// Dir holds the saved scripts of a machine. It is in memory, so that no stop waits for a disk.
const Dir = "/run/clusd-saved"

// maxBytes limits the size of a script that is saved.
const maxBytes = 1 << 20

// checkTime limits each check that precedes a stop, because a check may hang.
const checkTime = 5 * time.Second

// Script is the script of one resource. Its state is in files, so that later resource hosts know
// it.
type Script struct {
	Path    string
	Library string // a directory of files that the script reads, or ""
	dir     string // of this resource
}

// New returns the script of a resource. Several nodes may share a machine, and so the directory
// top.
func New(top, node, resource, path string) Script {
	return Script{Path: path, dir: filepath.Join(top, resource+"-"+hash(node+"\x00"+path))}
}

func hash(text string) string {
	h := fnv.New64a()
	_, _ = h.Write([]byte(text)) // never fails
	return fmt.Sprintf("%x", h.Sum64())
}

// Version says how to run the present or the saved version of a script.
type Version struct {
	Saved   bool
	Path    string
	Args    []string // they precede the action
	Library string   // the directory of the saved library, or ""
}

// Action runs a version of the script. A check returns nil if the resource is alive.
type Action func(context.Context, Version) error

// Present returns the version that is installed.
func (s Script) Present() Version { return Version{Path: s.Path} }

// file returns the saved script. It keeps its name, which some scripts act on.
func (s Script) file() string { return filepath.Join(s.dir, "bin", filepath.Base(s.Path)) }

// trustFile holds the change that the script had when the saved version last found the resource.
func (s Script) trustFile() string { return filepath.Join(s.dir, "trusted") }

// libraryLink points to the saved library.
func (s Script) libraryLink() string { return filepath.Join(s.dir, "lib") }

// Save saves the present version, unless it is a compiled program or too large. Call it before the
// start. A failure leaves no saved version, which is no reason to refuse the start.
func (s Script) Save() {
	s.Discard()
	if s.save() != nil {
		s.Discard()
	}
}

func (s Script) save() error {
	text, err := read(s.Path)
	if err != nil {
		return err
	}
	if len(text) > maxBytes || interpreter(text) == nil {
		return nil
	}
	if err = os.MkdirAll(filepath.Dir(s.file()), 0o700); err != nil {
		return err
	}
	if err = s.saveLibrary(); err != nil {
		return err
	}
	return atomicfile.WriteVolatile(s.file(), text, 0o700)
}

// read returns the beginning of a file, which is longer than maxBytes if the file is.
func read(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) // a named pipe must not block
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	return io.ReadAll(io.LimitReader(f, maxBytes+1))
}

// Discard removes the saved version. Call it once nothing of the resource runs.
func (s Script) Discard() { _ = os.RemoveAll(s.dir) } // the next Save tries again

// Stopped follows a completed stop. A saved version that equals the present one has no further use.
// It would only stand in the way if the administrator now has to correct the check.
func (s Script) Stopped() {
	if s.Change() == "" {
		s.Discard()
	}
}

// Change says how the script differs from the saved version, as in "is missing". It is "" if the
// script is the same, or if nothing is saved.
func (s Script) Change() string {
	_, change := s.compare()
	return change
}

// compare returns the saved version, and the result of Change.
func (s Script) compare() (Version, string) {
	old, err := os.ReadFile(s.file())
	if err != nil || interpreter(old) == nil {
		return Version{}, ""
	}
	saved := command(old, s.file(), s.Path)
	saved.Library, _ = os.Readlink(s.libraryLink()) // there may be none
	now, err := read(s.Path)
	switch {
	case unix.Access(filepath.Dir(s.Path), unix.F_OK) != nil:
		return saved, "is missing with its directory"
	case errors.Is(err, os.ErrNotExist):
		return saved, "is missing"
	case err != nil:
		return saved, "cannot be read"
	case unix.Access(s.Path, unix.X_OK) != nil:
		return saved, "is not executable"
	case !bytes.Equal(old, now):
		return saved, "has changed"
	case saved.Library != s.libraryCopy():
		return saved, "has lost or changed its library"
	}
	return saved, ""
}

func (s Script) trust(change string) {
	_ = atomicfile.WriteVolatile(s.trustFile(), []byte(change), 0o600) // otherwise it must find the resource again
}

func (s Script) trusted(change string) bool {
	then, err := os.ReadFile(s.trustFile())
	return err == nil && string(then) == change
}

// Check runs the check of the present version. If that fails and the script has changed, it asks
// the saved version. change is set if only that finds the resource alive.
func (s Script) Check(ctx context.Context, check Action) (change string, err error) {
	err = check(ctx, s.Present())
	if err == nil || ctx.Err() != nil {
		return "", err
	}
	saved, change := s.compare()
	if change == "" {
		return "", err
	}
	again := check(ctx, saved)
	switch {
	case again == nil:
		s.trust(change)
		return change, nil
	case s.trusted(change):
		return "", again
	}
	return "", err
}

// Stop runs the stop of the present version, which an administrator may have repaired. The saved
// version takes its place if only that finds the resource, or if the present one fails.
func (s Script) Stop(ctx context.Context, check, stop Action) error {
	finds := func(v Version) bool {
		brief, cancel := context.WithTimeout(ctx, grace.Period(ctx, checkTime))
		defer cancel()
		return check(brief, v) == nil
	}
	saved, change := s.compare()
	if change != "" && finds(saved) {
		s.trust(change)
		if !finds(s.Present()) {
			return s.explain(change, stop(ctx, saved))
		}
	}
	err := stop(ctx, s.Present())
	if err == nil {
		s.Discard()
		return nil
	}
	if change == "" || !s.trusted(change) || ctx.Err() != nil {
		return err
	}
	return s.explain(change, stop(ctx, saved))
}

// explain marks an error of the saved version's stop.
func (s Script) explain(change string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s, so the version that started the resource ran from %s: %w", s.Path, change, s.dir, err)
}

// ChangeText is the text of the finding for a change that Check has returned.
func (s Script) ChangeText(change string) string {
	return s.Path + " " + change + ", and only the version that started the resource finds it alive"
}

// ChangeAdvice is the advice of that finding.
func (s Script) ChangeAdvice() string {
	return "repair the script before the next start; if the earlier version is wrong instead, remove " + s.dir
}

// RestoreAdvice is the advice for a script of which no version can check the resource.
const RestoreAdvice = "restore the script on that node before the resource stops, and make it executable"

// CannotRun reports whether an error says that the file of a program cannot be executed at all.
func CannotRun(err error) bool {
	start, ok := errors.AsType[*os.PathError](err)
	if !ok || start.Op != "fork/exec" {
		return false
	}
	return slices.Contains([]error{unix.ENOENT, unix.ENOTDIR, unix.EACCES, unix.ENOEXEC}, start.Err)
}
