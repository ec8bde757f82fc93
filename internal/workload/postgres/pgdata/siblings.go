package pgdata

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"clusd/internal/host/atomicfile"
)

// The directories beside a data directory have its name and one of these endings.
const (
	StagedEnding   = "~copy"     // a copy or a new database that is not complete
	OldEnding      = "~old"      // what the last copy replaced; the primary has all its commits
	keptEnding     = "~kept-"    // and a time: may hold the only copy of something, so only an administrator deletes it
	DivergedEnding = "~diverged" // the WAL that the last rewind dropped
	OwnEnding      = "~own"      // the node's own files during a rewind
)

// Install replaces the directory with the staged one. Its files move aside, and are kept for good
// unless they are superseded.
func (d Directory) Install(superseded bool) error {
	names, err := d.Names()
	switch {
	case err != nil:
	case len(names) == 0:
		err = IgnoreMissing(syscall.Rmdir(d.path))
	case superseded:
		if err = d.Beside(OldEnding).Discard(); err == nil {
			err = os.Rename(d.path, d.path+OldEnding)
		}
	default:
		err = os.Rename(d.path, d.path+keptEnding+time.Now().UTC().Format("20060102T150405.000"))
	}
	if err == nil {
		err = os.Rename(d.path+StagedEnding, d.path)
	}
	if err != nil {
		return fmt.Errorf("replace %s: %w", d.path, err)
	}
	return atomicfile.SyncDir(filepath.Dir(d.path))
}

// NewestKept returns the newest directory that is kept for good, or "".
func (d Directory) NewestKept() string {
	all := d.AllKept()
	if all == nil {
		return ""
	}
	return all[len(all)-1].path
}

// DisposableEnding and a random text name a directory that holds nothing of value.
const DisposableEnding = "~scratch-"

// siblings returns the directories whose names add an ending and more to that of d, sorted.
func (d Directory) siblings(ending string) (list []Directory) {
	parent := Directory{filepath.Dir(d.path), d.owner}
	names, _ := parent.Names() // then there are none
	for _, name := range names {
		if strings.HasPrefix(name, filepath.Base(d.path)+ending) {
			list = append(list, parent.Below(name))
		}
	}
	return list
}

// AllKept returns the directories that are kept for good, the oldest first.
func (d Directory) AllKept() []Directory { return d.siblings(keptEnding) }

// DiscardKept deletes the kept directories. Each loses its name first, so that no remains pass for
// whole data.
func (d Directory) DiscardKept() error {
	for _, kept := range d.AllKept() {
		if err := CheckUnused(kept); err != nil {
			return err
		}
		if err := os.Rename(kept.path, d.path+DisposableEnding+NewID()); err != nil {
			return err
		}
	}
	if err := atomicfile.SyncDir(filepath.Dir(d.path)); err != nil {
		return IgnoreMissing(err)
	}
	return d.DiscardDisposable()
}

// DiscardDisposable deletes the directories that have DisposableEnding.
func (d Directory) DiscardDisposable() error {
	for _, scratch := range d.siblings(DisposableEnding) {
		if err := scratch.Discard(); err != nil {
			return err
		}
	}
	return nil
}
