package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backup"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

const (
	// quickTime is how long the ticks are quick after the state has changed.
	quickTime = 10 * time.Second
	// stuckTime is how long a supervisor may be held up, as by a dead disk, before its instance
	// fails.
	stuckTime = stopTime + time.Minute
)

// supervisor runs the server of an instance. The fields after the first group belong to its loop.
type supervisor struct {
	env        instanceEnv
	id         string // of the resource
	run        pgdata.RunDirectory
	dir        pgdata.Directory
	latest     atomic.Pointer[config]
	situation  atomic.Pointer[situation]
	findings   task.Findings
	fault      atomic.Pointer[fault] // set by the health check
	idle       atomic.Bool           // likewise
	changes    task.Notifier         // wakes the tasks
	suspended  atomic.Bool
	lastBeat   atomic.Pointer[time.Time]
	cancelTick atomic.Pointer[context.CancelFunc]
	requests   chan request
	woken      chan struct{}
	lifetime   context.Context
	cancel     context.CancelFunc
	ended      chan struct{}
	output     func(line string)

	config   *config
	programs pgdata.Programs
	searched string // the BinDirectory in which the programs were found
	view     *types.CloneView
	decoded  rule.Record   // the stored record, or a zero one
	record   *rule.Record  // the same, or nil if it names no data
	self     pgdata.Marker // zero unless the directory is a member on this node

	server       *server // nil unless one may run
	dying        bool    // see errDying
	local        *pgclient.Session
	heard        time.Time // of the last answer of the server
	lastEnd      error     // why the last server ended
	failedStarts int
	nextStart    time.Time

	replication replication
	configuration

	positions positions
	rescue    rescue
	leader    leadership
	repair    repairs
	voice     voice
	slots     slots
	backups   *backup.Service
	restores  restoreState
	replacing replacing
	errands   errands
}

// newSupervisor checks that this node can run the database.
func newSupervisor(ctx context.Context, env instanceEnv, id string, c *config) (*supervisor, error) {
	owner, err := pgdata.FindAccount(c.user)
	if err != nil {
		return nil, err
	}
	s := &supervisor{
		env: env, id: id, run: pgdata.RunDirectoryOf(id), dir: pgdata.NewDirectory(c.dir, owner), config: c, output: types.KeepOutput(env, "clusd"),
		requests: make(chan request, 1), woken: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	s.errands.queue = make(chan *errand, 1)
	s.backups = backupsOf(s)
	s.latest.Store(c)
	s.local = s.localSession()
	if err = errors.Join(s.dir.CheckMovable(), pgdata.CheckUnused(s.dir), checkPort(c.port)); err != nil {
		return nil, err
	}
	if err = s.look(ctx); err != nil {
		return nil, err
	}
	if err = s.choosePrograms(); err != nil {
		return nil, err
	}
	if _, err = s.identify(); err != nil {
		return nil, err
	}
	s.disposeOfStaged()
	// The score of an earlier run must not count for this one.
	return s, s.publish(ctx, s.object(postgres.Report{State: postgres.Starting}, "its server is starting"))
}

// begin starts the goroutines.
func (s *supervisor) begin() error {
	if err := s.run.Create(s.dir.Owner()); err != nil {
		return err
	}
	l, err := net.Listen("unix", s.run.Requests())
	if err != nil {
		return err
	}
	s.beat()
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	go func() {
		defer close(s.ended)
		var wg sync.WaitGroup
		wg.Go(func() { s.listen(s.lifetime, l) })
		wg.Go(func() { s.runErrands(s.lifetime) })
		for _, task := range s.tasks() {
			wg.Go(func() { task(s.lifetime) })
		}
		s.loop()
		s.endConfirmation()
		s.local.Close()
		wg.Wait()
	}()
	return nil
}

// end ends the goroutines, and leaves the server running.
func (s *supervisor) end(ctx context.Context) error {
	s.cancel()
	select {
	case <-s.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the supervisor of the server is held up: %w", context.Cause(ctx))
	}
}

func (s *supervisor) beat() { s.lastBeat.Store(new(time.Now())) }

// heldUp reports whether the loop has been silent for longer than any query takes.
func (s *supervisor) heldUp() bool { return time.Since(*s.lastBeat.Load()) > reportTime }

func (s *supervisor) alive() error {
	if time.Since(*s.lastBeat.Load()) > stuckTime {
		return fmt.Errorf("the supervisor of the server has been held up for %v: check the disk of %s", stuckTime, s.dir.Path())
	}
	return nil
}

func (s *supervisor) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// interrupt cancels the current tick, which may be waiting for a node that is lost.
func (s *supervisor) interrupt() {
	if cancel := s.cancelTick.Load(); cancel != nil {
		(*cancel)()
	}
}

func (s *supervisor) log(format string, args ...any) { s.output(fmt.Sprintf(format, args...)) }

func (s *supervisor) loop() {
	for s.lifetime.Err() == nil {
		ctx, cancel := context.WithCancel(s.lifetime)
		s.cancelTick.Store(&cancel)
		if len(s.requests) == 0 {
			s.tick(ctx)
		}
		cancel()
		s.beat()
		interval := task.SlowTick
		if s.voice.unsettled() {
			interval = task.QuickTick
		}
		select {
		case r := <-s.requests:
			r.done <- s.answer(r)
		case <-s.woken:
		case <-time.After(interval):
		case <-s.lifetime.Done():
		}
	}
}

// tick takes the next steps and publishes the result. A node that cannot read the record changes
// nothing: clusd is reloading, or the guardian is about to stop the server.
func (s *supervisor) tick(ctx context.Context) {
	if s.suspended.Load() || s.look(ctx) != nil {
		s.heard, s.leader.streams = time.Now(), nil
		return
	}
	now, err := s.step(ctx)
	if !s.env.InMaintenance() || !s.isRecordedPrimary() {
		s.notePosition(ctx)
	}
	if ctx.Err() != nil || s.suspended.Load() {
		return
	}
	if err != nil {
		now = s.object(postgres.Report{State: postgres.Broken, Detail: err.Error()}, err.Error())
	}
	s.noteLoss(now)
	_ = s.publish(ctx, now) // the next tick sees that the attributes differ
}

func (s *supervisor) step(ctx context.Context) (statement, error) {
	s.config = s.latest.Load()
	if s.env.InMaintenance() {
		return s.observe(ctx)
	}
	if err := s.noteEnd(ctx); err != nil {
		return statement{}, err
	}
	if err := s.watchReplacement(ctx); err != nil && !errors.Is(err, types.ErrRecordChanged) { // another node was quicker
		return statement{}, err
	}
	if f := s.fault.Load(); f != nil && (f.server == nil || f.server == s.server) {
		return s.endure(ctx, f), nil
	}
	held, err := s.identifyRunning(ctx)
	if err != nil {
		return statement{}, err
	}
	if s.leader.leads && (!s.run.Granted() || !s.isRecordedPrimary()) {
		if err = s.resign(ctx); err != nil {
			return statement{}, err
		}
		s.leader.resigned = true
	}
	s.leader.resigned = s.leader.resigned && s.run.Granted()
	switch {
	case s.leader.leads:
		return s.lead(ctx)
	case s.makesReplacement():
		return s.replaceData(ctx)
	case held == holdsMember:
		return s.follow(ctx)
	case s.record == nil || s.record.Term == 0 && s.record.Primary.Node == s.config.node:
		return s.found(ctx, held)
	}
	return s.obtain(ctx, held)
}

// observe is the step of an instance in maintenance mode. It starts and stops nothing, but a
// primary keeps its standbys, so that its commits do not wait for a lost one.
func (s *supervisor) observe(ctx context.Context) (statement, error) {
	s.heard = time.Now()
	if s.server != nil && s.server.Running() && s.server.promoted && s.isRecordedPrimary() {
		return s.lead(ctx)
	}
	now := s.voice.last
	if s.server == nil || !s.server.Running() {
		now.report = postgres.Report{State: postgres.Broken, Detail: "the server is not running, and maintenance mode prevents its start"}
	}
	return now, nil
}

// answer carries out a request of the role.
func (s *supervisor) answer(r request) error {
	s.config = s.latest.Load()
	if r.ctx.Err() != nil { // the role may have been granted again since
		return r.ctx.Err()
	}
	switch r.op {
	case opPromote:
		return s.takeOver(r.ctx)
	case opDemote:
		return s.demote(r.ctx)
	}
	return fmt.Errorf("unknown request %q", r.op)
}

// ask probes the local server.
func (s *supervisor) ask(ctx context.Context) (pgclient.Probe, error) {
	s.local.Major = s.programs.Major
	p, err := s.local.Probe(ctx)
	if v := s.server; err == nil && v != nil {
		s.heard, v.answered, v.replayed, s.failedStarts = time.Now(), true, p.Replayed, 0
		v.Log.NoteServing()
	}
	return p, errors.Join(err, s.chooseRole(p, err))
}
