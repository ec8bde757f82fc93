package backup

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

const (
	// settleTime to twice as long passes between the start of a node and its first backup, and
	// between a failure and the next attempt. A node has groups to start first, and the random part
	// keeps the nodes of a cluster from making their backups at the same time.
	settleTime = 5 * time.Minute
	// attemptTimeout limits the wait for the database in one attempt.
	attemptTimeout = 10 * time.Minute
	// stopGrace is how long a stopping node waits for a backup to give up.
	stopGrace = 100 * time.Millisecond
)

// Database is what a schedule needs of a clusdb.DB.
type Database interface {
	ClusterID() string
	Conditions() *condition.Registry
	Now() time.Time
	WaitReady(ctx context.Context) error
	Backup(ctx context.Context, o clusdb.BackupOptions) (*clusdb.Backup, error)
}

// Stats describes the scheduled backups of a node.
type Stats struct {
	Every    time.Duration // 0: the schedule is off
	Last     time.Time     // of the newest archive; zero if there is none
	Size     int64         // of that archive, in bytes
	Failures int           // since the schedule started
}

// Schedule makes a backup at regular intervals, and removes the oldest ones. Each node has its own,
// so no leader is involved.
type Schedule struct {
	db     Database
	series series
	log    zerolog.Logger
	cancel context.CancelFunc
	done   chan struct{}

	mu    sync.Mutex // guards stats; never held during I/O
	stats Stats
}

// Start starts the schedule of a node. It returns without touching the disk.
func Start(ctx context.Context, c *config.Config, db Database, log zerolog.Logger) *Schedule {
	s := &Schedule{
		db: db, series: newSeries(c.ScheduledDir(), c.Dir, c.NodeName, db.ClusterID(), c.BackupKeep),
		log: log, done: make(chan struct{}), stats: Stats{Every: c.BackupEvery},
	}
	ctx, s.cancel = context.WithCancel(ctx)
	go func() {
		defer close(s.done)
		if c.BackupEvery > 0 {
			s.run(ctx, c.BackupEvery)
		}
	}()
	return s
}

// Stop ends the schedule. It abandons a backup that does not end within stopGrace, because its disk
// may hang. Such a backup removes no archive.
func (s *Schedule) Stop() {
	s.cancel()
	select {
	case <-s.done:
	case <-time.After(stopGrace):
	}
}

// Stats returns the current state of the schedule.
func (s *Schedule) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

func (s *Schedule) record(change func(*Stats)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.stats)
}

func (s *Schedule) run(ctx context.Context, every time.Duration) {
	settle := func() time.Duration { return min(every, settleTime+rand.N(settleTime)) }
	var due time.Time
	now := s.db.Now()
	// If the directory cannot be read, the first attempt reports why.
	if all, _ := s.series.list(now); len(all) > 0 && !all[len(all)-1].time.After(now) {
		last := all[len(all)-1]
		s.record(func(st *Stats) { st.Last, st.Size = last.time, last.size })
		due = last.time.Add(every)
	}
	if s.db.WaitReady(ctx) != nil {
		return // the node is stopping
	}
	timer := time.NewTimer(max(min(due.Sub(s.db.Now()), every), settle()))
	defer timer.Stop()
	task := s.db.Conditions().Register(condition.Spec{
		Kind: health.BackupFailing, Text: "scheduled backups fail", Advice: "check backup.dir", Within: every + 2*settleTime + attemptTimeout,
	})
	defer task.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		wait := every
		err := s.attempt(ctx)
		if !errors.Is(err, clusdb.ErrNotReady) { // an election is no fault, unless the backup gets overdue
			task.Report(err)
		}
		if err != nil && ctx.Err() == nil {
			wait = settle()
			s.record(func(st *Stats) { st.Failures++ })
			s.log.Warn().Err(err).Stringer("retry_in", wait.Round(time.Second)).Msg("the scheduled backup failed")
		}
		timer.Reset(wait)
	}
}

// attempt makes one backup. It needs quorum: otherwise the outdated copies of a node that is cut
// off would displace its good archives.
func (s *Schedule) attempt(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	b, err := s.db.Backup(limited, clusdb.BackupOptions{})
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	name, err := s.series.add(b)
	if err != nil {
		return err
	}
	s.record(func(st *Stats) { st.Last, st.Size = b.Manifest.Time, int64(len(b.Data)) })
	s.log.Info().Str("file", filepath.Join(s.series.dir, name)).Int("bytes", len(b.Data)).Msg("made a scheduled backup")
	if err = ctx.Err(); err != nil {
		return err
	}
	err = s.series.prune(name, s.db.Now())
	s.db.Conditions().Report(condition.Spec{Text: "old scheduled backups cannot be removed", Advice: "check backup.dir"}, err)
	if err != nil {
		s.log.Warn().Err(err).Msg("failed to remove old scheduled backups")
	}
	return nil
}
