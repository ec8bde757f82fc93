package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
)

// This file keeps a trial on a second cluster out of the original's repository. Such a database has
// the original's identity, like one that is restored after a disaster. The only difference is that
// its original still runs. So a primary keeps writing a sign of life to its repository.

const (
	presenceFile     = "clusd.alive"
	presenceInterval = 30 * time.Second
	// silenceTime is how old the last sign must be before its writer counts as gone. It covers a
	// failover.
	silenceTime = 75 * time.Second
)

// presence is the content of presenceFile.
type presence struct {
	Epoch string    `json:"epoch"`
	Time  time.Time `json:"time"`
}

var errOriginalMayRun = errors.New("another cluster has just written to it, so this one waits to see whether that still runs")

// runPresence writes the sign of life. It has a goroutine of its own, because a backup may take
// hours.
func (s *Service) runPresence(ctx context.Context) {
	changes := s.changes.Subscribe()
	var due time.Time
	var limit time.Duration
	for ; ctx.Err() == nil; changes.Wait(ctx, limit) {
		now, d := s.duty()
		if !d.primary || !d.setUp {
			due, limit = time.Time{}, task.UntilChange
			continue
		}
		if !time.Now().Before(due) && !s.instance.Suspended() {
			due = time.Now().Add(presenceInterval)
			s.writePresence(ctx, now)
		}
		limit = max(time.Until(due), task.SlowTick)
	}
}

func (s *Service) writePresence(ctx context.Context, now *situation) {
	if seen := s.seen.Load(); seen == nil || seen.place != now.config.Repository.Place() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, backrest.VisitTime)
	defer cancel()
	text, _ := json.Marshal(presence{now.Record.Epoch, time.Now().UTC()})     //nolint:errchkjson // all fields can be encoded
	_ = s.toolOf(now, s.archiveWork()).Write(ctx, presenceFile, string(text)) // the archive reports a repository that takes nothing
}

// checkOriginalIsGone refuses a repository to which the same database writes from another cluster.
func checkOriginalIsGone(ctx context.Context, b backrest.Tool, r *rule.Record) error {
	text, err := b.Read(ctx, presenceFile)
	if err != nil {
		return err
	}
	return judgePresence(text, r, time.Now())
}

func judgePresence(text string, r *rule.Record, now time.Time) error {
	var last presence
	known := json.Unmarshal([]byte(text), &last) == nil // an earlier release writes none
	switch {
	case !known || last.Epoch == r.Epoch || r.HasEnded(last.Epoch):
		return nil
	case !r.Since.IsZero() && last.Time.After(r.Since):
		return fmt.Errorf("its original has written to it since the restore: give this database a repository of its own, "+
			"or delete the file %s there if the original is gone", presenceFile)
	case now.Sub(last.Time) < silenceTime:
		return errOriginalMayRun
	}
	return nil
}
