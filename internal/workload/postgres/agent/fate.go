package agent

import (
	"context"
	"errors"
	"math"
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
)

// meetFate applies rule.Record.Fate once in each term, before the member follows the primary
// or is repaired. changed says that the directory has a new marker.
func (s *supervisor) meetFate(ctx context.Context) (changed bool, err error) {
	r, k := s.record, s.known()
	if r == nil || r.Epoch != s.self.Epoch || s.isRecordedPrimary() || s.isRecordedStandby() {
		return false, nil
	}
	fate := rule.Follow
	if !k.cleared {
		if fate, err = s.readFate(ctx); err != nil {
			return false, err
		}
	}
	next := pgdata.Marker{System: s.self.System, Epoch: s.self.Epoch}
	switch {
	case fate == rule.Keep:
		const cause = "its directory may have commits that the primary has lost, so it is kept aside"
		s.log(cause)
		s.findings.Set(postgres.CommitsMissing, cause, "save the missing rows from the kept directory, and delete it")
		next.Epoch = ""
	case fate == rule.Replace:
		s.log("the directory has lost WAL, or its promotion has failed halfway, so it is replaced")
	case slices.Contains(r.Exposed, s.self.ID):
		s.log("another replica uses the name %s, so the server restarts with a new one", s.self.ID)
		next.Member = newMember(s.config.node)
	default:
		return false, nil
	}
	if err = s.stop(ctx); err == nil {
		err = s.dir.Mark(next)
	}
	s.self = pgdata.Marker{}
	s.wake()
	return true, err
}

func (s *supervisor) readFate(ctx context.Context) (rule.Fate, error) {
	end, err := s.readWAL(ctx)
	if err == nil {
		fate := s.record.Fate(s.self.Member, end.Point)
		s.known().cleared = fate == rule.Follow
		return fate, nil
	}
	if !errors.Is(err, pgwal.ErrNoWAL) {
		return rule.Follow, err
	}
	// A new copy lacks its WAL until it streams. Any other such directory does not start, and nobody
	// knows how far it had got.
	if s.failedStarts < 2 || s.dir.Has("backup_label") {
		return rule.Follow, nil
	}
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	return s.record.Fate(s.self.Member, postgres.Point{Timeline: control.Reached().Timeline, LSN: math.MaxUint64}), err
}
