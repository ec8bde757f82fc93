package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
)

const (
	// aloneTime is how long commits wait for the last standby before the primary commits alone.
	aloneTime = time.Second
	// floorInterval is the least time between two writes of the record's floor.
	floorInterval = 2 * time.Second
)

// leadership is the state of a primary since its promotion.
type leadership struct {
	leads    bool // the role is online here
	resigned bool // the role is still online here, but the instance cannot lead
	crashes  []time.Time

	began        postgres.LSN // a position after the start of its timeline
	barrier      postgres.LSN
	confirmation *confirmation
	wasAlone     bool      // PostgreSQL may still commit alone
	unsure       bool      // a write of the record may still arrive
	deserted     bool      // no standby is wanted
	reloaded     time.Time // when the server last had the told standbys
	accompanied  time.Time // when a standby was last wanted
	prompted     string    // the synchronous_standby_names that promptStandbys has last seen

	preparation *preparation // nil unless a move is planned
	consumers   consumerWait
	slotsListed bool // listSlots has succeeded

	streams []stream
	floored time.Time // when the floor was last raised

	// The passwords that the database has, and the hash of the first.
	replicationPassword, password, hash string
}

// lead is the step of the instance that has the role.
func (s *supervisor) lead(ctx context.Context) (statement, error) {
	if s.server == nil || !s.server.promoted {
		s.stopPreparing(ctx)
		if err := s.recoverInPlace(ctx); err != nil {
			return statement{}, err
		}
	}
	s.prepareMove(ctx)
	p, err := s.ask(ctx)
	if err == nil {
		s.promptStandbys(ctx, p)
		err = errors.Join(s.keepLogons(ctx, p), s.updateSlots(ctx, p), s.keepStandbys(ctx, p), s.raiseFloor(ctx), s.listSlots(ctx))
	} else {
		err = errors.Join(err, s.configure(false)) // that may be the cure
	}
	if isLockTimeout(err) {
		s.watchLocks(ctx)
	}
	r := postgres.Report{State: postgres.Primary, Alone: s.alone(), PendingRestart: p.PendingRestart}
	if err = cmp.Or(err, s.checkReload(p)); err != nil {
		r.Detail = err.Error()
	}
	if f := s.fault.Load(); f != nil && s.env.InMaintenance() {
		r.State, r.Detail = postgres.Broken, f.cause.Error()
	} else if p.ID == "" && time.Since(s.heard) > hangTime {
		r.State = postgres.Broken // it cannot be supervised
	}
	if !s.env.InMaintenance() && s.portBlocked(ctx) {
		s.abstain(fmt.Sprintf("its port %d is blocked", s.config.port))
	}
	if s.awaitConsumers(ctx) && !s.voice.abstains() {
		return statement{report: r, score: primaryScore}, nil
	}
	return s.offer(r, primaryScore), nil
}

// alone reports whether no standby can take over. With strict durability that tells users that
// commits wait, and they do not once a standby is told, although the record lists it only later.
func (s *supervisor) alone() bool {
	if s.config.strict {
		return s.leader.deserted || len(s.replication.told) == 0
	}
	return len(s.record.Standbys) == 0
}

// promptStandbys writes one record of WAL when the server has taken other standbys. PostgreSQL
// releases waiting commits only when a standby replies, and a standby without new WAL replies only
// to a keepalive.
func (s *supervisor) promptStandbys(ctx context.Context, p pgclient.Probe) {
	changed := p.StandbyNames != s.leader.prompted
	s.leader.prompted = p.StandbyNames
	if changed && len(s.replication.told) > 0 {
		_, _ = s.local.Rows(ctx, "set local synchronous_commit = local; select txid_current()") // a keepalive follows anyway
	}
}

// raiseFloor records how far the WAL has got, so that a rollback shows without another member.
func (s *supervisor) raiseFloor(ctx context.Context) error {
	l := &s.leader
	if time.Since(l.floored) < floorInterval || l.unsure {
		return nil
	}
	var floor postgres.LSN
	for _, st := range l.streams {
		if !st.foreign() && slices.Contains(s.replication.told, rule.Member{Node: st.peer.Node, ID: st.name}) {
			floor = max(floor, pgwal.RecordEnd(st.flushed))
		}
	}
	if len(s.replication.told) == 0 {
		row, err := s.local.Row(ctx, 1, "select pg_current_wal_flush_lsn()")
		if err != nil {
			return err
		}
		floor = pgwal.RecordEnd(postgres.ParseLSN(row[0]))
	}
	if floor <= s.record.Floor {
		return nil
	}
	l.floored = time.Now()
	return s.storeInTerm(ctx, s.record.WithFloor(floor))
}

// checkReload reports a server that has not taken the told standbys for a while.
func (s *supervisor) checkReload(p pgclient.Probe) error {
	if l := &s.leader; p.StandbyNames == standbyNames(s.replication.told, s.config.strict) || l.reloaded.IsZero() {
		l.reloaded = time.Now()
	} else if time.Since(l.reloaded) > callTime {
		return errNoReload
	}
	return nil
}

// keepStandbys takes the steps that rule.Next names, until it has to wait.
func (s *supervisor) keepStandbys(ctx context.Context, p pgclient.Probe) error {
	l := &s.leader
	if err := s.settle(ctx, p); err != nil {
		return err
	}
	for {
		err := s.readStreams(ctx)
		if err == nil {
			err = s.policeStreams(ctx)
		}
		if err != nil {
			return err
		}
		wanted, flushed := s.standbys()
		if l.deserted = len(wanted) == 0; !l.deserted {
			l.accompanied = time.Now()
		} else if time.Since(l.accompanied) < aloneTime {
			return nil
		}
		q := rule.Quorum{Told: s.replication.told, Barrier: l.barrier, Flushed: flushed, Unsure: l.unsure}
		switch step := rule.Next(s.record.Standbys, q, wanted, s.config.strict); step.Action {
		case rule.Rest:
			return nil
		case rule.Store:
			err = s.storeStandbys(ctx, step.Members)
		case rule.Tell:
			s.replication.told = step.Members
			err = s.tell()
		case rule.Confirm:
			if err = s.confirm(); l.barrier == 0 {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
}

// settle restores what rule.Next takes for granted: the server was told what the supervisor
// believes.
func (s *supervisor) settle(ctx context.Context, p pgclient.Probe) error {
	if p.Overridden { // the server may have committed alone
		s.log("another file overrides a setting of replication, so it is corrected")
		if err := s.storeStandbys(ctx, nil); err != nil {
			return err
		}
		s.leader.wasAlone, s.written = true, ""
		s.waitFlag.cleared = true
		return s.tell()
	}
	s.leader.wasAlone = s.leader.wasAlone || len(s.replication.told) == 0
	return s.configure(false)
}

// storeInTerm is store for a running primary, which must not wait long.
func (s *supervisor) storeInTerm(ctx context.Context, next rule.Record) error {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	err := s.store(ctx, next)
	s.leader.unsure = err != nil
	return err
}

func (s *supervisor) storeStandbys(ctx context.Context, members []rule.Member) error {
	err := s.storeInTerm(ctx, s.record.WithStandbys(members))
	if err == nil {
		var nodes []string
		for _, m := range members {
			nodes = append(nodes, s.peer(m.Node).Name)
		}
		s.log("the synchronous standbys are now: [%s]", strings.Join(nodes, ", "))
	}
	return err
}

// tell passes the told standbys to the server.
func (s *supervisor) tell() error {
	s.endConfirmation()
	s.leader.barrier, s.leader.wasAlone = 0, s.leader.wasAlone || len(s.replication.told) == 0
	return s.configure(false)
}
