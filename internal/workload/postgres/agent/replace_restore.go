package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/api/reason"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file restores a database from its own repository, and says when it needs that.

func (s *supervisor) restoreInPlace(ctx context.Context, order rule.Replacement) (newData, error) {
	staged := s.dir.Beside(pgdata.StagedEnding)
	if err := staged.Renew(); err != nil {
		return newData{}, err
	}
	target := postgres.RestoreTarget{Time: order.Time, LSN: order.LSN}
	result, err := s.restore(ctx, staged, restoreOrder{
		source: s.config.backup.Repository, target: target, state: order.State, inPlace: true, wanted: s.whileOrdered(ctx, order),
	})
	if err != nil {
		return newData{}, err
	}
	if target.IsEnd() && order.State == "" && !order.Force {
		if err = s.checkNotOlder(staged, result); err != nil {
			return newData{}, err
		}
	}
	if s.self.ID != "" {
		if err = s.dir.ShareOwnFiles(staged); err != nil {
			return newData{}, err
		}
	}
	made := newData{backedUp: result.epochs, detail: "it was restored from the backup " + result.backup.Label}
	if !result.lastCommit.IsZero() {
		made.detail += ", up to the commit at " + result.lastCommit.UTC().Format(time.RFC3339Nano)
	}
	for _, failure := range result.failures.clauses() {
		made.detail += "; skipped: " + failure
	}
	made.Data, err = s.enroll(staged)
	return made, err
}

// checkNotOlder refuses a restore to the end of the archive if a node may have later commits.
func (s *supervisor) checkNotOlder(staged pgdata.Directory, result restored) error {
	if s.record == nil || s.self.ID == "" && !slices.ContainsFunc(s.view.Peers, s.mayHaveData) {
		return nil
	}
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, staged.Path())
	if err != nil {
		return err
	}
	need := s.record.Floor
	size := postgres.LSN(pgdata.ParseNumber(control["Bytes per WAL segment"]))
	if s.record.Final != 0 && size != 0 {
		need = s.record.Final - s.record.Final%size // an archiving primary ends its segment before its last checkpoint
	}
	switch {
	case result.backup.Stanza != postgres.StanzaOf(s.record.Epoch):
		return errors.New("the newest backup is not of the present data: give a time or a state, or force the restore")
	case control.Checkpoint().LSN < need:
		return errors.New("the archive may lack commits that the present data has: repair the archive, give a time, or force the restore")
	}
	return nil
}

// mayHaveData reports whether another node has not shown that its directory is empty.
func (s *supervisor) mayHaveData(p types.PeerView) bool {
	return p.Node != s.config.node && task.ReportOf(p, s.config.clone).State != postgres.Empty
}

// noteLoss sets the finding of a database that has no data on any node. now is the statement of
// this instance.
func (s *supervisor) noteLoss(now statement) {
	s.findings.Set(postgres.EarlierData, s.earlierData(), "start or repair that node; if its data is lost, return with clusctl postgres undo "+reason.ShellQuote(s.config.clone))
	hadData := s.record == nil && s.view.HadData || s.record != nil && s.record.Term > 0
	if !hadData || s.decoded.Replacement != nil || now.report.State != postgres.Empty || slices.ContainsFunc(s.view.Peers, s.mayHaveData) {
		s.findings.Set(postgres.NeedsRestore, "", "")
		return
	}
	detail, advice := "no node has its data", s.lossAdvice()
	if slices.ContainsFunc(s.view.Peers, func(p types.PeerView) bool { return task.ReportOf(p, s.config.clone).Earlier }) {
		detail = "no node has its present data, but earlier data is kept"
		advice = "choose a state from clusctl postgres history " + reason.ShellQuote(s.config.clone)
	}
	if last := s.decoded.Outcome; last != nil && last.Fault != "" {
		detail += ", and " + last.Fault
	}
	s.findings.Set(postgres.NeedsRestore, detail, advice)
}

// earlierData returns the detail of the finding postgres.EarlierData, or "".
func (s *supervisor) earlierData() string {
	r := s.record
	replaced := r != nil && r.Before != nil && r.Replacement == nil
	if !replaced || len(r.Standbys) > 0 {
		return ""
	}
	if p := s.peer(r.Primary.Node); p.Up && task.ReportOf(p, s.config.clone).State != postgres.Broken {
		return ""
	}
	for _, d := range (shelf{s.dir, s.config, *r}).directories() {
		if m, err := d.Marker(); err == nil && m.Epoch == r.Before.Epoch {
			return fmt.Sprintf("only %s has the present data, but %s is still here", s.peer(r.Primary.Node).Name, r.State(postgres.StateID(m.Epoch)).Describe())
		}
	}
	return ""
}

func (s *supervisor) lossAdvice() string {
	name := reason.ShellQuote(s.config.clone)
	if s.config.backup.Repository.Location != "" {
		return "run clusctl postgres restore " + name + " --in-place"
	}
	return fmt.Sprintf("it has no backups: bring a data directory back, or begin without the data with clusctl postgres recreate %s", name)
}
