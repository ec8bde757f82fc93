package agent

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
	stagedEnding   = "~copy"     // a copy or a new database that is not complete
	oldEnding      = "~old"      // what the last copy replaced; the primary has all its commits
	keptEnding     = "~kept-"    // and a time: may hold the only copy of something, so only an administrator deletes it
	divergedEnding = "~diverged" // the WAL that the last rewind dropped
	ownEnding      = "~own"      // the node's own files during a rewind
)

// install replaces the directory with the staged one. Its files move aside, and are kept for good
// unless they are superseded.
func (d directory) install(superseded bool) error {
	names, err := d.names()
	switch {
	case err != nil:
	case len(names) == 0:
		err = ignoreMissing(syscall.Rmdir(d.path))
	case superseded:
		if err = d.beside(oldEnding).discard(); err == nil {
			err = os.Rename(d.path, d.path+oldEnding)
		}
	default:
		err = os.Rename(d.path, d.path+keptEnding+time.Now().UTC().Format("20060102T150405.000"))
	}
	if err == nil {
		err = os.Rename(d.path+stagedEnding, d.path)
	}
	if err != nil {
		return fmt.Errorf("replace %s: %w", d.path, err)
	}
	return atomicfile.SyncDir(filepath.Dir(d.path))
}

// kept returns the newest directory that is kept for good, or "".
func (d directory) kept() string {
	all := d.allKept()
	if all == nil {
		return ""
	}
	return all[len(all)-1].path
}

// disposableEnding and a random text name a directory that holds nothing of value.
const disposableEnding = "~scratch-"

// siblings returns the directories whose names add an ending and more to that of d, sorted.
func (d directory) siblings(ending string) (list []directory) {
	parent := directory{filepath.Dir(d.path), d.owner}
	names, _ := parent.names() // then there are none
	for _, name := range names {
		if strings.HasPrefix(name, filepath.Base(d.path)+ending) {
			list = append(list, parent.below(name))
		}
	}
	return list
}

// allKept returns the directories that are kept for good, the oldest first.
func (d directory) allKept() []directory { return d.siblings(keptEnding) }

// discardKept deletes the kept directories. Each loses its name first, so that no remains pass for
// whole data.
func (d directory) discardKept() error {
	for _, kept := range d.allKept() {
		if err := checkUnused(kept); err != nil {
			return err
		}
		if err := os.Rename(kept.path, d.path+disposableEnding+newID()); err != nil {
			return err
		}
	}
	if err := atomicfile.SyncDir(filepath.Dir(d.path)); err != nil {
		return ignoreMissing(err)
	}
	return d.discardDisposable()
}

func (d directory) discardDisposable() error {
	for _, scratch := range d.siblings(disposableEnding) {
		if err := scratch.discard(); err != nil {
			return err
		}
	}
	return nil
}
