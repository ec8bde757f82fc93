package agent

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file prepares a planned move while clients still work. The planner stops nothing until the
// primary has answered; see "Prepared moves" in failover/DESIGN.md.

const (
	// slotTime is how long a move waits for its target to synchronize the failover slots. A consumer
	// may have to confirm three times, and most do so every 10 s.
	slotTime = 45 * time.Second
	// forcedSlotTime replaces slotTime for a move that cannot be refused.
	forcedSlotTime = 5 * time.Second
	// flushTime limits all checkpoints. Together with slotTime, it is within the planner's limit.
	flushTime = 70 * time.Second
	// restartpointTime limits the share of the standbys, and lagTime the wait for their replay.
	restartpointTime = 30 * time.Second
	lagTime          = 5 * time.Second
	// A checkpoint is repeated at most maxRepeats times, until it takes less than shortCheckpoint.
	maxRepeats      = 4
	shortCheckpoint = 250 * time.Millisecond

	// noAnswer says that the primary prepares moves. No move has this number.
	noAnswer = "0"
)

// preparation is the work for one move. It runs beside the loop.
type preparation struct {
	move    types.MoveView
	cancel  context.CancelFunc
	done    chan struct{}
	refusal string // set before done is closed
}

func (s *supervisor) answerAttribute() string {
	return types.PreparedPrefix + strings.ToLower(s.config.clone)
}

// prepareMove starts or ends the preparation that the view asks for, and publishes its outcome.
func (s *supervisor) prepareMove(ctx context.Context) {
	l, move := &s.leader, s.view.Move
	if l.preparation != nil && (move == nil || *move != l.preparation.move) {
		s.endPreparation()
	}
	if l.preparation == nil && move != nil {
		l.preparation = s.beginPreparation(*move)
	}
	if p := l.preparation; p != nil {
		select {
		case <-p.done:
			s.publishAnswer(ctx, strings.TrimSpace(strconv.FormatUint(p.move.Number, 10)+" "+s.clause(p.refusal)))
			return
		default:
		}
	}
	if s.peer(s.config.node).Attributes[s.answerAttribute()] == "" {
		s.publishAnswer(ctx, noAnswer)
	}
}

// stopPreparing lets moves go on at once, because the primary serves no client.
func (s *supervisor) stopPreparing(ctx context.Context) {
	s.endPreparation()
	s.publishAnswer(ctx, "")
}

func (s *supervisor) publishAnswer(ctx context.Context, answer string) {
	next := map[string]string{s.answerAttribute(): answer}
	_ = candidacy.Publish(ctx, s.env.RecordKeeper(), s.id, s.peer(s.config.node).Attributes, next) // the next tick repeats it
}

func (s *supervisor) beginPreparation(move types.MoveView) *preparation {
	ctx, cancel := context.WithCancel(s.lifetime)
	p := &preparation{move: move, cancel: cancel, done: make(chan struct{})}
	m := mover{s: s, forced: move.Forced, target: s.peer(move.To), hasSlots: s.programs.Major >= syncMajor}
	for _, standby := range s.record.Standbys {
		if peer := s.peer(standby.Node); peer.Up && peer.Node != move.To {
			m.others = append(m.others, peer)
		}
	}
	s.log("preparing the move to %s", m.target.Name)
	go func() {
		if m.target.Up { // otherwise the planner is about to replace it
			p.refusal = m.prepare(ctx)
		}
		close(p.done)
		s.wake()
	}()
	return p
}

func (s *supervisor) endPreparation() {
	if p := s.leader.preparation; p != nil {
		p.cancel()
		<-p.done
		s.leader.preparation = nil
	}
}

// mover is what the goroutine of a preparation knows.
type mover struct {
	s        *supervisor
	target   types.PeerView
	others   []types.PeerView // the other synchronous standbys
	forced   bool
	hasSlots bool // the version has failover slots
}

// prepare returns why the move must not take place, or "". A checkpoint that fails is no reason.
func (m mover) prepare(ctx context.Context) (refusal string) {
	deadline := time.Now().Add(slotTime)
	if m.forced {
		deadline = time.Now().Add(forcedSlotTime)
	}
	refusal = m.awaitSlots(ctx, deadline)
	if refusal != "" && !m.forced {
		return refusal
	}
	began := time.Now()
	if err := m.flush(ctx); err != nil && ctx.Err() == nil {
		m.s.log("the checkpoint before the move has failed: %v", err)
	}
	if m.forced {
		return ""
	}
	return m.awaitSlots(ctx, deadline.Add(time.Since(began))) // a slot may be new
}

// awaitSlots waits until the target has a copy of each failover slot. At the deadline, it says what
// is missing. A primary that cannot list its slots must be able to move.
func (m mover) awaitSlots(ctx context.Context, deadline time.Time) (refusal string) {
	if !m.hasSlots {
		return ""
	}
	local, target := m.s.localSession(), m.s.sessionOn(m.target)
	defer local.Close()
	defer target.Close()
	for ; ctx.Err() == nil; task.Pause(ctx, task.SlowTick) {
		row, err := local.Row(ctx, 1, "select array("+usableSlots+")")
		if err != nil || row[0] == "{}" {
			return ""
		}
		row, err = target.Row(ctx, 1, fmt.Sprintf(
			"select array_to_string(array(select unnest('%s'::name[]) except %s and synced order by 1), ', ')", row[0], usableSlots))
		switch {
		case err == nil && row[0] == "":
			return ""
		case time.Now().Before(deadline):
		case err != nil:
			return fmt.Sprintf("%s does not say whether it has the failover slots (%v)", m.target.Name, err)
		default:
			return fmt.Sprintf("%s has no copy of the failover slot %s, which would be lost (let its consumer run, or drop the slot)", m.target.Name, row[0])
		}
		// A slot advances at such a record, which the server otherwise writes every 15 s. The reload
		// wakes the process that copies slots, which sleeps for up to 30 s.
		_, _ = local.Rows(ctx, "select pg_log_standby_snapshot()")
		_, _ = target.Rows(ctx, "select pg_reload_conf()")
	}
	return ""
}

// flush writes the dirty buffers of all members. It repeats the primary's checkpoint, because
// clients dirty more buffers during each.
func (m mover) flush(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, flushTime)
	defer cancel()
	wg.Go(func() { m.endAutovacuum(ctx) })
	local := m.s.localSession()
	defer local.Close()
	rows, err := local.Run(ctx, "checkpoint; select pg_current_wal_flush_lsn()")
	if err != nil {
		return err
	}
	for _, peer := range m.others { // the move does not wait for them
		wg.Go(func() { _ = m.restartpoint(ctx, peer, rows[0][0]) })
	}
	if err = m.restartpoint(ctx, m.target, rows[0][0]); err != nil && ctx.Err() == nil {
		m.s.log("the restartpoint on %s has failed: %v", m.target.Name, err)
	}
	last := flushTime
	for range maxRepeats {
		began := time.Now()
		_, err = local.Run(ctx, "checkpoint")
		took := time.Since(began)
		if err != nil || took < shortCheckpoint || took >= last {
			break
		}
		last = took
	}
	return err
}

// restartpoint writes the dirty buffers of a standby. PostgreSQL does that only if the standby has
// replayed a new checkpoint, which ends before the given position.
func (m mover) restartpoint(ctx context.Context, peer types.PeerView, position string) error {
	ctx, cancel := context.WithTimeout(ctx, restartpointTime)
	defer cancel()
	standby := m.s.sessionOn(peer)
	defer standby.Close()
	for began := time.Now(); time.Since(began) < lagTime; task.Pause(ctx, types.Pause(time.Since(began))) {
		row, err := standby.Row(ctx, 1, "select pg_last_wal_replay_lsn()")
		if err != nil {
			return err
		}
		if postgres.ParseLSN(row[0]) >= postgres.ParseLSN(position) {
			break
		}
	}
	_, err := standby.Run(ctx, "checkpoint")
	return err
}

// endAutovacuum ends the workers of autovacuum until ctx ends. They can dirty buffers faster than a
// checkpoint writes them, and the shutdown would end them anyway.
func (m mover) endAutovacuum(ctx context.Context) {
	local := m.s.localSession()
	defer local.Close()
	for ; ctx.Err() == nil; task.Pause(ctx, task.SlowTick) {
		_, _ = local.Rows(ctx, "select pg_terminate_backend(pid) from pg_stat_activity where backend_type = 'autovacuum worker'") // it only saves time
	}
}
