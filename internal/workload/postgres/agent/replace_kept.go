package agent

import (
	"context"
	"errors"
	"fmt"
	"os"

	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
)

// This file returns to the directories that a replacement has kept, and deletes them.

// findWayBack returns the kept directory that has every commit of an earlier record. Its path is ""
// if this node has none. with are the programs of that record's version.
func findWayBack(ctx context.Context, data pgdata.Directory, before *rule.Record, with pgdata.Programs) (pgdata.Directory, rule.Member) {
	for _, kept := range data.AllKept() {
		m, err := kept.Marker()
		if err != nil || m.Epoch != before.Epoch {
			continue
		}
		control, err := pgwal.ReadControlFile(kept.Owner(), with, kept.Path())
		if err != nil {
			continue
		}
		end, err := pgwal.ReadEnd(ctx, kept, control, 0)
		if err == nil && before.HasAllAlone(m.Member, end.Point) {
			return kept, m.Member
		}
	}
	return pgdata.Directory{}, rule.Member{}
}

// takeBack names a kept directory as the new data. It changes no file, so an interruption cannot
// cost that directory. The member enters its new epoch like one whose promotion was forced.
func (s *supervisor) takeBack(ctx context.Context) (newData, error) {
	before := s.decoded.Before
	if before == nil {
		return newData{}, errors.New("the replaced data has been discarded")
	}
	with, err := pgdata.FindPrograms(s.dir.Owner(), s.config.bin, before.Major)
	if err != nil {
		return newData{}, err
	}
	kept, member := findWayBack(ctx, s.dir, before, with)
	if kept.Path() == "" {
		return newData{}, errors.New("the node lacks a complete directory of the replaced data")
	}
	if err = pgdata.CheckUnused(kept); err != nil {
		return newData{}, err
	}
	return newData{
		Data:   rule.Data{Member: member, System: before.System, Major: before.Major, Epoch: pgdata.NewID()},
		detail: fmt.Sprintf("it has returned to %s, of PostgreSQL %d", kept.Path(), before.Major),
	}, nil
}

// disposeOfStaged gives up what an interrupted restore, upgrade or copy has left beside a member. It
// runs before the loop starts, and leaves the deletion to runErrands.
func (s *supervisor) disposeOfStaged() {
	if s.self.ID == "" {
		return
	}
	if err := os.Rename(s.dir.Path()+pgdata.StagedEnding, s.dir.Path()+pgdata.DisposableEnding+pgdata.NewID()); pgdata.IgnoreMissing(err) != nil {
		s.log("failed to remove an incomplete copy: %v", err)
	}
}
