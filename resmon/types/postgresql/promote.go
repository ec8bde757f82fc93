package postgresql

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

const (
	// A primary that crashes maxCrashes times within crashWindow leaves the role to others.
	maxCrashes  = 3
	crashWindow = time.Minute
)

var errRevoked = errors.New("the primary role has ended")

// takeOver answers the role's Online. The last primary is proved stopped. If this instance is not
// promoted, it withdraws its score, so that the planner counts no failure.
func (s *supervisor) takeOver(ctx context.Context) error {
	err := s.claim(ctx)
	if err == nil {
		err = s.promote(ctx)
	}
	if err == nil && s.voice.last.score == "" { // it was named
		err = s.publish(ctx, statement{report: s.voice.last.report, score: primaryScore})
	}
	if err == nil {
		return nil
	}
	if !errors.As(err, new(objection)) && ctx.Err() == nil {
		s.abstain("its promotion has failed: " + err.Error())
	}
	s.log("the instance is not promoted: %v", err)
	if failed := s.resign(s.lifetime); failed != nil {
		return errors.Join(err, failed)
	}
	return errors.Join(err, ignoreMissing(os.Remove(s.run.grant())), s.publish(s.lifetime, s.object(s.voice.last.report, err.Error())))
}

// claim stores the record that makes this member the primary.
func (s *supervisor) claim(ctx context.Context) error {
	if err := s.look(ctx); err != nil {
		return err
	}
	if err := s.noteEnd(ctx); err != nil {
		return err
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
	err = objection(noRecord)
	if s.record != nil {
		err = s.qualify(ctx)
	}
	if err == nil {
		return s.store(ctx, s.record.Promoted(s.self.Member))
	}
	if s.view.Named != s.config.node || ctx.Err() != nil {
		return err
	}
	s.log("an administrator has forced the promotion, although %v", err)
	forced := postgres.Record{System: s.self.System, Major: s.programs.major, Epoch: newID()}
	if s.record != nil {
		forced.Term = s.record.Term
	}
	return s.store(ctx, forced.Promoted(s.self.Member))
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
	if s.server == nil || s.server.raised { // only a primary can lower the limits
		if err := s.stop(ctx); err != nil {
			return err
		}
		if err := s.start(true); err != nil {
			return err
		}
	}
	v := s.server
	v.promoted = true
	for began := time.Now(); ; pause(ctx, types.Pause(time.Since(began))) {
		s.beat()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !s.run.granted():
			return errRevoked
		case !v.running():
			return v.words.explain("the server has stopped", v.how)
		}
		p, err := s.ask(ctx)
		if err == nil && !p.standby {
			s.log("the server is the primary")
			return s.beginTerm(ctx)
		}
		if err = s.signalPromotion(); err != nil {
			return err
		}
	}
}

// beginTerm notes where the new timeline has begun.
func (s *supervisor) beginTerm(ctx context.Context) error {
	row, err := s.local.row(ctx, 1, "select pg_current_wal_flush_lsn()")
	if err != nil {
		return err
	}
	s.leader.began, s.voice.abstainUntil = parseLSN(row[0]), time.Time{}
	err = s.dir.write(standbyFile, "")
	return errors.Join(err, s.dir.remove("promote"), s.resumeArchiving())
}

// signalPromotion does what pg_ctl promote does. A postmaster handles the signal once it has
// written its lock file.
func (s *supervisor) signalPromotion() error {
	if s.dir.runningServer() == 0 {
		return nil
	}
	err := s.dir.write("promote", "")
	s.server.Signal(unix.SIGUSR1)
	return err
}

// noteCrash counts the crash of a primary. One that has hung is not tried again at once.
func (s *supervisor) noteCrash(hung bool) {
	l := &s.leader
	for len(l.crashes) > 0 && time.Since(l.crashes[0]) > crashWindow {
		l.crashes = l.crashes[1:]
	}
	if l.crashes = append(l.crashes, time.Now()); hung || len(l.crashes) >= maxCrashes {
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
	if err == nil {
		err = s.requalify(ctx, false)
	}
	if err == nil {
		err = s.store(ctx, s.record.Promoted(s.self.Member))
	}
	if err == nil {
		err = s.promote(ctx)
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

// demote answers the role's Offline. The next step starts the server as a standby.
func (s *supervisor) demote(ctx context.Context) error {
	promoted := s.server != nil && s.server.promoted
	if promoted {
		if err := s.stop(ctx); err != nil {
			return err
		}
		if err := s.storeFinal(ctx); err != nil {
			s.log("the next primary must ask all standbys: %v", err)
		}
	}
	s.leader.leads = false
	return ignoreMissing(os.Remove(s.run.grant()))
}

// storeFinal records where the WAL of a primary ends that has shut down cleanly.
func (s *supervisor) storeFinal(ctx context.Context) error {
	control, err := readControlFile(s.dir.owner, s.programs, s.dir.path)
	if err != nil {
		return err
	}
	if !control.stoppedAsPrimary() {
		return errors.New("the server has written no shutdown checkpoint")
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	if err = s.look(ctx); err != nil || !s.isRecordedPrimary() {
		return err
	}
	next := *s.record
	next.Final = control.checkpoint().lsn + 1
	return s.store(ctx, next)
}

// resign kills a server that may be promoted. It leaves the grant to the role, which would
// otherwise count as failed.
func (s *supervisor) resign(ctx context.Context) error {
	if s.server != nil && s.server.promoted {
		if err := s.kill(ctx); err != nil {
			return err
		}
	}
	s.leader.leads = false
	return nil
}
