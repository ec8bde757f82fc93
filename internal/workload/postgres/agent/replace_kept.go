package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"clusd/internal/host/atomicfile"
	"clusd/internal/workload/postgres/rule"
)

// This file returns to the directories that a replacement has kept, and deletes them.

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

// findWayBack returns the kept directory that has every commit of an earlier record. Its path is ""
// if this node has none. with are the programs of that record's version.
func findWayBack(ctx context.Context, data directory, before *rule.Record, with programs) (directory, rule.Member) {
	for _, kept := range data.allKept() {
		m, err := kept.marker()
		if err != nil || m.Epoch != before.Epoch {
			continue
		}
		control, err := readControlFile(kept.owner, with, kept.path)
		if err != nil {
			continue
		}
		end, err := readWALEnd(ctx, kept, control, 0)
		if err == nil && before.HasAllAlone(m.Member, end.Point) {
			return kept, m.Member
		}
	}
	return directory{}, rule.Member{}
}

// takeBack names a kept directory as the new data. It changes no file, so an interruption cannot
// cost that directory. The member enters its new epoch like one whose promotion was forced.
func (s *supervisor) takeBack(ctx context.Context) (newData, error) {
	before := s.decoded.Before
	if before == nil {
		return newData{}, errors.New("the replaced data has been discarded")
	}
	with, err := findPrograms(s.dir.owner, s.config.bin, before.Major)
	if err != nil {
		return newData{}, err
	}
	kept, member := findWayBack(ctx, s.dir, before, with)
	if kept.path == "" {
		return newData{}, errors.New("the node lacks a complete directory of the replaced data")
	}
	if err = checkUnused(kept); err != nil {
		return newData{}, err
	}
	return newData{
		Data:   rule.Data{Member: member, System: before.System, Major: before.Major, Epoch: newID()},
		detail: fmt.Sprintf("it has returned to %s, of PostgreSQL %d", kept.path, before.Major),
	}, nil
}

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

// disposeOfStaged gives up what an interrupted restore, upgrade or copy has left beside a member. It
// runs before the loop starts, and leaves the deletion to runErrands.
func (s *supervisor) disposeOfStaged() {
	if s.self.ID == "" {
		return
	}
	if err := os.Rename(s.dir.path+stagedEnding, s.dir.path+disposableEnding+newID()); ignoreMissing(err) != nil {
		s.log("failed to remove an incomplete copy: %v", err)
	}
}

func (d directory) discardDisposable() error {
	for _, scratch := range d.siblings(disposableEnding) {
		if err := scratch.discard(); err != nil {
			return err
		}
	}
	return nil
}
