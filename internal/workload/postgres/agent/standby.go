package agent

import (
	"cmp"
	"context"
	"errors"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
)

const (
	// blindTime is how long a member may take to answer as a standby. It may be promoted without
	// having answered, because some WAL lets a standby answer no query.
	blindTime = 10 * time.Second
	// largeLag is the WAL, in bytes, whose replay would delay a promotion noticeably.
	largeLag = 32 << 20
)

// follow is the step of a member that does not lead.
func (s *supervisor) follow(ctx context.Context) (statement, error) {
	s.findings.Set(postgres.ForeignStream, "", "")
	if changed, err := s.meetFate(ctx); changed || err != nil {
		return s.object(postgres.Report{State: postgres.Starting}, "its server is restarting"), err
	}
	if err := s.aim(); err != nil {
		return statement{}, err
	}
	_, led := s.primaryPeer()
	s.makeRoom(ctx, !led)
	if !led && s.awaitsRewind() {
		return statement{}, errors.New("it must be rewound, so it waits for the last primary, " + s.peer(s.record.Primary.Node).Name)
	}
	var p pgclient.Probe
	failed := s.ensureServer()
	if failed == nil {
		if err := s.configure(false); err != nil {
			return statement{}, err
		}
		p, _ = s.ask(ctx) // checkHealth judges a server that stays silent
	}
	if p.ID != "" && (!p.Standby || p.Paused) {
		s.log("the server was promoted by hand, or its replay is paused, so it is restarted")
		return s.object(postgres.Report{State: postgres.Starting}, "its server is restarting"), s.leaveWrongState(ctx, p)
	}
	if p.Overridden {
		s.written = ""
	}
	if led && p.ID != "" && !p.Streaming && s.checkSpace() == nil {
		if killed, err := s.passTornRecord(ctx, p.Replayed); killed {
			return s.object(postgres.Report{State: postgres.Starting}, "its server is restarting"), err
		}
	}
	if p.Streaming && s.replication.upstream != "" {
		s.repair = repairs{}
	} else if now, acted, err := s.heal(ctx, p); acted {
		return now, err
	}
	if failed != nil {
		return statement{}, failed
	}
	return s.standbyStatement(ctx, p), nil
}

// leaveWrongState stops a server that does not replay. One that was promoted by hand may have
// acknowledged commits of its own, so its directory ceases to be a member and is kept.
func (s *supervisor) leaveWrongState(ctx context.Context, p pgclient.Probe) error {
	if !p.Standby && !s.isRecordedPrimary() {
		if err := s.dir.Mark(pgdata.Marker{System: s.self.System}); err != nil {
			return errors.Join(err, s.kill(ctx))
		}
	}
	return s.stop(ctx)
}

// aim points the server at the recorded primary. A member of another epoch follows no server.
func (s *supervisor) aim() error {
	s.replication = replication{}
	switch {
	case s.record == nil:
	case s.isRecordedPrimary() && s.self.Epoch != s.record.Epoch: // its forced promotion was cut short
		next := s.self
		next.Epoch = s.record.Epoch
		if err := s.dir.Mark(next); err != nil {
			return err
		}
		s.self = next
	case s.self.Epoch == s.record.Epoch && s.record.Primary.Node != s.config.node:
		if p := s.peer(s.record.Primary.Node); len(p.Addresses) > 0 {
			s.replication.upstream = s.connectionString(p, streamPatience) + " dbname=postgres application_name=" + s.self.ID
			s.replication.slot = slotOf(s.peer(s.config.node))
		}
	}
	return nil
}

func (s *supervisor) standbyStatement(ctx context.Context, p pgclient.Probe) statement {
	primary, led := s.primaryPeer()
	r := postgres.Report{State: postgres.Waiting, Synchronous: s.isRecordedStandby(), PendingRestart: p.PendingRestart}
	switch {
	case p.ID == "":
		r.State = postgres.Starting
		if s.failedStarts > 1 {
			r.State, r.Detail = postgres.Broken, s.lastEnd.Error()
		} else if r.Synchronous && led && time.Since(s.heard) > blindTime {
			r.Detail = "it confirms commits and can take over, but admits no query yet"
		}
	case p.Streaming && led:
		r.State, r.LagBytes = postgres.Streaming, uint64(max(p.Sent, p.Replayed)-p.Replayed)
	case led:
		r.State, r.Detail = postgres.CatchingUp, s.repair.obstacle
	case s.record == nil && p.Position != 0:
		r.Detail = "its WAL ends at " + p.Position.String()
	}
	full := s.checkSpace()
	if full != nil {
		r.State, r.Detail = postgres.Broken, full.Error()
	}
	switch {
	case s.record == nil:
		return s.object(r, noRecord)
	case full != nil:
		return s.object(r, full.Error())
	case !s.server.answered && time.Since(s.heard) < blindTime:
		return s.object(r, "its server is starting")
	case led && !r.Synchronous:
		return s.object(r, "it has not caught up with the primary, "+primary.Name)
	case !led:
		if why := cmp.Or(s.unchecked(), s.foresee(ctx)); why != "" {
			return s.object(r, why)
		}
	}
	short := s.dir.IsShort()
	switch {
	case !s.server.answered:
		return s.offer(r, lastScore)
	case short && s.isRecordedPrimary():
		return s.offer(r, shortPrimaryScore)
	case !s.isRecordedPrimary() && task.HasFinding(s.findings.List(), postgres.CollationChanged):
		return s.offer(r, lastScore)
	case short:
		return s.offer(r, shortStandbyScore)
	case s.isRecordedPrimary():
		return s.offer(r, primaryScore)
	case p.Blocked || max(p.Sent, p.Position) > p.Replayed+largeLag || task.HasFinding(s.findings.List(), postgres.MissingOnNode):
		return s.offer(r, lesserScore)
	}
	return s.offer(r, standbyScore)
}

// foresee returns the objection that a promotion would meet, or "".
func (s *supervisor) foresee(ctx context.Context) string {
	if !s.termEnded() && s.isRecordedStandby() { // no position counts yet
		return ""
	}
	s.notePosition(ctx)
	return s.objectionTo(rule.Judge(*s.record, s.self.Member, s.gatherPositions(ctx)))
}
