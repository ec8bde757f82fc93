package agent

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

const (
	// A primary that crashes maxCrashes times within crashWindow leaves the role to others.
	maxCrashes  = 3
	crashWindow = time.Minute
	// replayTime is how long a promotion may make no progress before the server is restarted without
	// sessions.
	replayTime = 10 * time.Second
)

var (
	errRevoked      = errors.New("the primary role has ended")
	errReplayStalls = errors.New("the promotion makes no progress")
)

// takeOver answers the role's Online. The last primary is proved stopped. If this instance is not
// promoted, it withdraws its score, so that the planner counts no failure.
func (s *supervisor) takeOver(ctx context.Context) error {
	err := s.claim(ctx)
	if err == nil && s.voice.last.score == "" { // it was named
		err = s.publish(ctx, statement{report: s.voice.last.report, score: primaryScore})
	}
	if err == nil {
		s.share() // a call for the primary may come before the next tick
		return nil
	}
	if !errors.As(err, new(objection)) && ctx.Err() == nil {
		s.abstain("its promotion has failed: " + err.Error())
	}
	s.log("the instance is not promoted: %v", err)
	if failed := s.resign(s.lifetime); failed != nil {
		return errors.Join(err, failed)
	}
	return errors.Join(err, pgdata.IgnoreMissing(os.Remove(s.run.Grant())), s.publish(s.lifetime, s.object(s.voice.last.report, err.Error())))
}

// claim promotes this member if the rule or an administrator allows it.
func (s *supervisor) claim(ctx context.Context) error {
	if err := s.look(ctx); err != nil {
		return err
	}
	if err := s.noteEnd(ctx); err != nil {
		return err
	}
	if why := s.replacementObjection(); why != "" {
		return objection(why)
	}
	for _, p := range s.view.Peers {
		if p.Role && p.Node != s.config.node {
			return objection(p.Name + " has a primary role too")
		}
	}
	held, err := s.identifyRunning(ctx)
	if err != nil {
		return err
	}
	if held != holdsMember {
		return objection("it has no data to serve")
	}
	if err = s.ensureServer(); err != nil {
		return err
	}
	var all map[rule.Member]postgres.Point
	switch {
	case s.record == nil:
		err = objection(noRecord)
	case s.isRecordedPrimary():
		all, err = s.requalify(ctx, s.voice.last.score == lastScore || s.view.Named == s.config.node)
	default:
		all, err = s.qualify(ctx)
	}
	if err == nil {
		return s.succeed(ctx, all)
	}
	if s.view.Named != s.config.node || ctx.Err() != nil {
		return err
	}
	if why := s.replacementObjection(); why != "" { // it may have come since
		return objection(why)
	}
	s.log("an administrator has forced the promotion, although %v", err)
	chosen := rule.Data{Member: s.self.Member, System: s.self.System, Major: s.programs.Major, Since: recordTime(), Epoch: pgdata.NewID()}
	if err = s.store(ctx, s.decoded.Forced(chosen)); err != nil {
		return err
	}
	return s.promote(ctx)
}

// succeed records and promotes a member that the rule allows with some positions.
func (s *supervisor) succeed(ctx context.Context, all map[rule.Member]postgres.Point) error {
	if why := s.replacementObjection(); why != "" {
		return objection(why)
	}
	if err := s.checkDisks(ctx); err != nil {
		return err
	}
	before := *s.record
	if err := s.store(ctx, before.Promoted(s.self.Member, all[s.self.Member])); err != nil {
		return err
	}
	err := s.promote(ctx)
	if err == nil {
		return nil
	}
	if failed := s.handOver(before, all); failed != nil {
		s.log("no other member can take over after the failed promotion: %v", failed)
	}
	return err
}

// handOver makes another member the recorded primary, if the failed promotion has accepted no
// commit. Otherwise the sound standbys would wait for this member.
func (s *supervisor) handOver(before rule.Record, all map[rule.Member]postgres.Point) error {
	ctx, cancel := context.WithTimeout(s.lifetime, answerTime+callTime)
	defer cancel()
	if err := ignoreDying(s.kill(ctx)); err != nil {
		return err
	}
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	if err != nil {
		return err
	}
	own := all[s.self.Member]
	end, err := pgwal.ReadEnd(ctx, s.dir, control, 0)
	if err != nil {
		return err
	}
	forked := end.Newest != own.Timeline
	if forked && !control.OfStandby() || end.Transaction > own.LSN {
		return errors.New("the server may have accepted commits")
	}
	// No commit has been acknowledged since, so the positions of the failed term count too.
	if _, err = s.readPosition(ctx); err == nil {
		err = s.publish(ctx, s.voice.last)
	}
	for began := time.Now(); err == nil && time.Since(began) < pgclient.AskTime; task.Pause(ctx, task.QuickTick) {
		if err = s.look(ctx); err != nil || !s.isRecordedPrimary() {
			break
		}
		maps.Copy(all, s.publishedPositions())
		if heir, ok := before.Heir(s.self.Member, all); ok {
			s.log("the promotion has accepted no commit, so %s may take over", s.peer(heir.Node).Name)
			return s.store(ctx, s.record.HandedOver(heir, all[heir].LSN, forked || s.dying))
		}
	}
	return cmp.Or(err, errors.New("none is known to have all commits"))
}

// promote promotes the server. The record names it, and has no standbys.
func (s *supervisor) promote(ctx context.Context) error {
	s.leader = leadership{leads: true, wasAlone: true, crashes: s.leader.crashes}
	if err := s.aim(); err != nil {
		return err
	}
	if err := s.configure(false); err != nil {
		return err
	}
	blind := !s.forbidsBlindStart()
	if s.server != nil && (!s.server.raised || !blind) { // only a primary can lower the limits
		if err := s.awaitPromotion(ctx); !errors.Is(err, errReplayStalls) {
			return err
		}
		s.log("%v, so the server is restarted without sessions", errReplayStalls)
		if err := s.kill(ctx); err != nil {
			return err
		}
	}
	if err := s.stop(ctx); err != nil {
		return err
	}
	if err := s.start(blind); err != nil {
		return err
	}
	return s.awaitPromotion(ctx)
}

func (s *supervisor) awaitPromotion(ctx context.Context) error {
	v := s.server
	v.promoted = true
	for began, progressed := time.Now(), time.Now(); ; task.Pause(ctx, types.Pause(time.Since(began))) {
		s.beat()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !s.run.Granted():
			return errRevoked
		case v.end() != nil:
			return v.end()
		}
		replayed := v.replayed
		switch p := s.unblockReplay(ctx); {
		case p.ID != "" && !p.Standby:
			s.log("the server is the primary")
			return s.beginTerm(ctx)
		case v.replayed != replayed || !v.answered || s.suspended.Load():
			progressed = time.Now()
		case time.Since(progressed) > replayTime:
			return errReplayStalls
		}
		if err := s.signalPromotion(); err != nil {
			return err
		}
		s.endSlotSync(ctx)
	}
}

// beginTerm notes where the new timeline has begun.
func (s *supervisor) beginTerm(ctx context.Context) error {
	row, err := s.local.Row(ctx, 1, "select pg_current_wal_flush_lsn()")
	if err != nil {
		return err
	}
	began := postgres.ParseLSN(row[0])
	if began <= s.record.Floor {
		return errors.New("the server has not replayed all of its WAL")
	}
	s.leader.began, s.voice.abstainUntil = began, time.Time{}
	// The record that ends the recovery is flushed, and lies beyond the old floor.
	next := s.record.WithFloor(s.record.Floor + 1)
	if next.Returned {
		err = disableSubscriptions(ctx, s.local)
		next.Returned = err != nil
	}
	err = errors.Join(err, s.dir.Write(standbyFile, ""), s.store(ctx, next))
	return errors.Join(err, s.dir.Remove("promote"))
}

// signalPromotion does what pg_ctl promote does. A postmaster handles the signal once it has
// written its lock file.
func (s *supervisor) signalPromotion() error {
	if s.dir.RunningServer() == 0 {
		return nil
	}
	s.server.sendReload(s.dir)
	err := s.dir.Write("promote", "")
	s.server.Signal(unix.SIGUSR1)
	return err
}

// noteCrash counts the crash of a primary. One that has hung leaves the role to its standbys.
func (s *supervisor) noteCrash(hung bool) {
	l := &s.leader
	for len(l.crashes) > 0 && time.Since(l.crashes[0]) > crashWindow {
		l.crashes = l.crashes[1:]
	}
	if l.crashes = append(l.crashes, time.Now()); hung && s.record != nil && len(s.record.Standbys) > 0 || len(l.crashes) >= maxCrashes {
		s.abstain(s.lastEnd.Error())
	}
}

// recoverInPlace restarts a primary that has crashed, while the role stays online.
func (s *supervisor) recoverInPlace(ctx context.Context) error {
	if s.voice.abstains() {
		return errors.New(s.voice.abstention)
	}
	err := s.publish(ctx, s.offer(postgres.Report{State: postgres.Starting, Detail: "recovering from a crash"}, primaryScore))
	if err == nil {
		err = s.ensureServer()
	}
	var all map[rule.Member]postgres.Point
	if err == nil {
		all, err = s.requalify(ctx, false)
	}
	if err == nil {
		err = s.succeed(ctx, all)
	}
	if err == nil {
		return nil
	}
	if ctx.Err() == nil {
		s.abstain("its restart has failed: " + err.Error())
	}
	if s.server != nil && s.server.promoted {
		err = errors.Join(err, s.kill(s.lifetime))
	}
	return err
}
