package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// aloneTime is how long commits wait for the last standby before the primary commits alone.
const aloneTime = time.Second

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

	passwords [2]string // those that the database has
}

// lead is the step of the instance that has the role.
func (s *supervisor) lead(ctx context.Context) (statement, error) {
	if s.server == nil || !s.server.promoted {
		if err := s.recoverInPlace(ctx); err != nil {
			return statement{}, err
		}
	}
	p, err := s.ask(ctx)
	if err == nil {
		err = errors.Join(s.setPasswords(ctx), s.updateSlots(ctx, p), s.keepStandbys(ctx, p))
	}
	r := postgres.Report{State: postgres.Primary, Alone: len(s.record.Standbys) == 0 || s.config.strict && s.leader.deserted, PendingRestart: p.pendingRestart}
	if err = cmp.Or(err, s.checkReload(p)); err != nil {
		r.Detail = err.Error()
	}
	if p.id == "" && time.Since(s.heard) > silentTime { // it keeps the role until hangTime
		r.State, r.Detail = postgres.Broken, "the server does not answer"
	}
	return statement{report: r, score: primaryScore}, nil
}

// checkReload reports a server that has not taken the told standbys for a while.
func (s *supervisor) checkReload(p probe) error {
	if l := &s.leader; p.standbyNames == standbyNames(s.replication.told, s.config.strict) || l.reloaded.IsZero() {
		l.reloaded = time.Now()
	} else if time.Since(l.reloaded) > callTime {
		return errNoReload
	}
	return nil
}

// setPasswords applies the secrets. It waits for no standby, which may need the new password.
func (s *supervisor) setPasswords(ctx context.Context) error {
	for i, role := range [][2]string{{postgres.Role, s.config.replicationPassword}, {postgres.Superuser, s.config.password}} {
		if role[1] == "" || role[1] == s.leader.passwords[i] {
			continue
		}
		hash, err := passwordHash(role[1])
		if err == nil {
			_, err = s.local.rows(ctx, fmt.Sprintf("set local synchronous_commit = local; alter role %s password '%s'", role[0], hash))
		}
		if err != nil {
			return fmt.Errorf("set the password of %s: %w", role[0], err)
		}
		s.leader.passwords[i] = role[1]
	}
	return nil
}

// standbys returns the standbys that should be recorded, and the positions of all that are
// connected. The slot tells the node of each.
//
// A standby that has diverged can connect for an earlier timeline, and then reports its own WAL as
// flushed. It asks for this timeline only if it has not diverged, so only then is it wanted.
func (s *supervisor) standbys(ctx context.Context) (wanted []postgres.Member, flushed map[postgres.Member]postgres.LSN, err error) {
	rows, err := s.local.rows(ctx, `select slot_name, application_name, state, flush_lsn, sent_lsn
		from pg_stat_replication join pg_replication_slots on active_pid = pid where usename = '`+postgres.Role+`'`)
	flushed = map[postgres.Member]postgres.LSN{}
	for _, row := range rows {
		at := slices.IndexFunc(s.view.Peers, func(p types.PeerView) bool { return p.Up && slotOf(p) == row[0] })
		if at < 0 || !memberID.MatchString(row[1]) {
			continue
		}
		m := postgres.Member{Node: s.view.Peers[at].Node, ID: row[1]}
		follows := row[2] == "streaming" && parseLSN(row[4]) >= s.leader.began
		if flushed[m] = parseLSN(row[3]); follows || slices.Contains(s.replication.told, m) {
			wanted = append(wanted, m)
		}
	}
	return postgres.Sorted(wanted), flushed, err
}

// keepStandbys takes the steps that postgres.Next names, until it has to wait.
func (s *supervisor) keepStandbys(ctx context.Context, p probe) error {
	l := &s.leader
	if err := s.settle(ctx, p); err != nil {
		return err
	}
	for {
		wanted, flushed, err := s.standbys(ctx)
		if err != nil {
			return err
		}
		if l.deserted = len(wanted) == 0; !l.deserted {
			l.accompanied = time.Now()
		} else if time.Since(l.accompanied) < aloneTime {
			return nil
		}
		q := postgres.Quorum{Told: s.replication.told, Barrier: l.barrier, Flushed: flushed, Unsure: l.unsure}
		switch step := postgres.Next(s.record.Standbys, q, wanted, s.config.strict); step.Action {
		case postgres.Rest:
			return nil
		case postgres.Store:
			err = s.storeStandbys(ctx, step.Members)
		case postgres.Tell:
			s.replication.told = step.Members
			err = s.tell()
		case postgres.Confirm:
			if err = s.confirm(); l.barrier == 0 {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
}

// settle restores what postgres.Next takes for granted: the server was told what the supervisor
// believes.
func (s *supervisor) settle(ctx context.Context, p probe) error {
	if p.overridden { // the server may have committed alone
		s.log("another file overrides a setting of replication, so it is corrected")
		if err := s.storeStandbys(ctx, nil); err != nil {
			return err
		}
		s.leader.wasAlone, s.written = true, ""
		return s.tell()
	}
	s.leader.wasAlone = s.leader.wasAlone || len(s.replication.told) == 0
	return s.configure(false)
}

func (s *supervisor) storeStandbys(ctx context.Context, members []postgres.Member) error {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	err := s.store(ctx, s.record.WithStandbys(members))
	if s.leader.unsure = err != nil; err == nil {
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
