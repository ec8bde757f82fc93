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
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file applies the rule before a promotion.

const (
	// catchUpTime is how long a promotion waits for WAL from another standby that does not arrive.
	// That standby can take the role instead.
	catchUpTime = 3 * time.Second
	// answerTime is how long a promotion waits for the position of a member whose node is up.
	answerTime = 10 * time.Second
)

// objection is the error of a promotion that the rule does not allow yet.
type objection string

func (o objection) Error() string { return string(o) }

// qualify returns the positions with which the rule allows a standby's promotion. If another member
// has more WAL, it streams that first, so that the planner's choice of a node stands.
//
// The rest of a primary that has shut down is worth a try even if the rule needs none of it. It
// saves a rewind, and the commits that have not waited for a standby.
func (s *supervisor) qualify(ctx context.Context) (map[rule.Member]postgres.Point, error) {
	if err := s.prepareRoom(ctx); err != nil {
		return nil, err
	}
	var reached postgres.LSN
	usePrimary := true
	for began, progressed := time.Now(), time.Now(); ; task.Pause(ctx, types.Pause(time.Since(began))) {
		_ = s.unblockReplay(ctx) // a standby receives nothing new while its replay waits
		own, err := s.readPosition(ctx)
		if err != nil {
			return nil, err
		}
		all := s.gatherPositions(ctx)
		if !usePrimary {
			delete(all, s.record.Primary)
		}
		v := rule.Judge(*s.record, s.self.Member, all)
		switch why := s.objectionTo(v); {
		case v.Promote && own.LSN < s.record.Final && s.expects(s.record.Primary.Node) && time.Since(began) < pgclient.AskTime:
		case v.Promote:
			return all, nil
		case v.Awaited != nil && s.isRecordedStandby() && s.expectsEnough(v.Awaited) && time.Since(began) < answerTime:
		case why != "":
			return nil, objection(why)
		case own.LSN > reached:
			reached, progressed = own.LSN, time.Now()
			s.replication = replication{upstream: s.connectionString(s.peer(v.Source.Node), streamPatience)}
			err = s.configure(false)
		case time.Since(progressed) < catchUpTime:
		case v.Source == s.record.Primary:
			usePrimary, reached = false, 0
		default:
			return nil, fmt.Errorf("it lacks WAL that %s has, and cannot receive it", s.peer(v.Source.Node).Name)
		}
		if err = cmp.Or(err, s.look(ctx)); err != nil {
			return nil, err
		}
	}
}

// expects reports whether the instance on a node may yet publish a position.
func (s *supervisor) expects(node string) bool {
	peer := s.peer(node)
	r := task.ReportOf(peer, s.config.clone)
	answered := r.Position != nil && r.Position.Term == s.record.Term
	return peer.Up && !answered && !slices.Contains([]postgres.State{postgres.Empty, postgres.Copying, postgres.Rewinding}, r.State)
}

// expectsEnough reports whether positions may yet arrive that allow a verdict. The position of a
// primary that has shut down cleanly replaces those of the awaited standbys.
func (s *supervisor) expectsEnough(awaited []rule.Member) bool {
	return s.record.Final != 0 && s.expects(s.record.Primary.Node) ||
		!slices.ContainsFunc(awaited, func(m rule.Member) bool { return !s.expects(m.Node) })
}

// requalify is qualify for the recorded primary. It first hears the members that could show that
// it has lost WAL. It leaves the role to the standbys if it may fail, unless it is the last resort.
func (s *supervisor) requalify(ctx context.Context, lastResort bool) (map[rule.Member]postgres.Point, error) {
	began := time.Now()
	if _, err := s.readPosition(ctx); err != nil {
		return nil, err
	}
	if err := s.publish(ctx, s.voice.last); err != nil {
		return nil, err
	}
	// With a lower score, the planner has already preferred this member to the standbys.
	heir := standbyWithRoom(s.record, s.view, s.config.clone)
	if heir != "" && !lastResort && s.voice.last.score == primaryScore && slices.ContainsFunc(s.dir.Disks(), pgdata.Disk.Tight) {
		return nil, fmt.Errorf("its disk is nearly full, and %s has room", heir)
	}
	if err := s.prepareRoom(ctx); err != nil {
		return nil, err
	}
	if len(s.record.Standbys) > 0 && !lastResort {
		if err := s.awaitReplay(ctx); err != nil {
			return nil, err
		}
	}
	for ; ; task.Pause(ctx, types.Pause(time.Since(began))) {
		if err := s.look(ctx); err != nil {
			return nil, err
		}
		all := s.gatherPositions(ctx)
		if v := rule.Judge(*s.record, s.self.Member, all); !v.Promote {
			return nil, objection(cmp.Or(s.objectionTo(v), "another member has become the primary"))
		}
		if time.Since(began) >= s.patienceWith(all) {
			return all, nil
		}
	}
}

// patienceWith returns how long the recorded primary waits for further positions.
func (s *supervisor) patienceWith(all map[rule.Member]postgres.Point) time.Duration {
	r := s.record
	switch {
	case r.Final != 0: // it has all that it ever had
		return 0
	case slices.ContainsFunc(r.Silent(all), func(m rule.Member) bool { return s.expects(m.Node) }):
		return answerTime
	case len(r.Standbys) == 0 && r.Began && slices.ContainsFunc(s.view.Peers, func(p types.PeerView) bool { return s.expects(p.Node) }):
		return pgclient.AskTime // they may have streamed without being recorded
	}
	return 0
}

// awaitReplay returns when the server has replayed its own WAL.
func (s *supervisor) awaitReplay(ctx context.Context) error {
	for began := time.Now(); time.Since(began) < blindTime && ctx.Err() == nil; task.Pause(ctx, types.Pause(time.Since(began))) {
		if err := s.noteEnd(ctx); err != nil {
			return err
		}
		if err := s.ensureServer(); err != nil {
			return err
		}
		if p := s.unblockReplay(ctx); p.Position != 0 {
			return nil
		}
	}
	return errors.New("its server is still recovering")
}

// unblockReplay probes a server that is about to be promoted, and ends the sessions of its clients
// if its replay waits for one of them.
func (s *supervisor) unblockReplay(ctx context.Context) pgclient.Probe {
	p, _ := s.ask(ctx) // a silent server is restarted
	if p.Standby && (p.Blocked || p.Paused) {
		_, _ = s.local.Rows(ctx, `select pg_terminate_backend(pid) from pg_stat_activity
			where backend_type = 'client backend' and pid <> pg_backend_pid(); select pg_wal_replay_resume()`) // likewise
	}
	return p
}

// objectionTo says why a verdict leads to no promotion, or returns "".
func (s *supervisor) objectionTo(v rule.Verdict) string {
	source := s.peer(v.Source.Node)
	switch {
	case v.Lost && v.Source.ID != "":
		return "it has lost WAL that " + source.Name + " has"
	case v.Lost:
		return "it lacks WAL that the database has had, as if its disk had been rolled back"
	case v.Awaited != nil:
		return s.awaitedText(v.Awaited)
	case !v.Promote && !source.Up:
		return s.awaitedText([]rule.Member{v.Source})
	}
	return ""
}

// unchecked says why a strict primary waits that has returned alone, or returns "". It could
// acknowledge no commit anyway, and its promotion would outrank the standbys if it had lost WAL.
func (s *supervisor) unchecked() string {
	r := s.record
	if !s.config.strict || !s.isRecordedPrimary() || r.Final != 0 || len(r.Standbys) == 0 ||
		slices.ContainsFunc(s.view.Peers, func(p types.PeerView) bool { return p.Up && p.Node != s.config.node }) {
		return ""
	}
	return "its Durability is strict, so it waits to compare its WAL with that of " + s.peer(r.Standbys[0].Node).Name
}

// awaitedText says for which nodes this instance waits.
func (s *supervisor) awaitedText(awaited []rule.Member) string {
	last := s.peer(s.record.Primary.Node).Name
	var others []string
	for _, m := range awaited {
		if m != s.self.Member && m != s.record.Primary {
			others = append(others, s.peer(m.Node).Name)
		}
	}
	switch {
	case others != nil:
		return fmt.Sprintf("it may lack commits, so it waits for %s or for the last primary, %s", strings.Join(others, " and "), last)
	case slices.Contains(awaited, s.self.Member):
		return "it cannot tell where its WAL ends"
	}
	return "it may lack commits, so it waits for the last primary, " + last
}
