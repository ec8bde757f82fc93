package postgresql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// This file decides when a directory is rewound or copied. repair.go does it.

const (
	// stallTime is how long a standby whose WAL is gone may take to find it in an archive.
	stallTime = 3 * time.Second
	// muteTime is how long a server may start without answering while a primary runs.
	muteTime = 10 * time.Minute
	// hopelessStarts is the number of failed starts after which a directory is replaced.
	hopelessStarts = 4
)

// repairs is the state of the healing since the server last streamed.
type repairs struct {
	replayed postgres.LSN // how far the server had got at since
	since    time.Time
	obstacle string // why the primary cannot be asked
	copied   bool   // a server that does not start after a copy has another fault

	failure  error // of the last attempt
	failures int
	retryAt  time.Time
}

// source is a running, recorded primary.
type source struct {
	peer    types.PeerView
	term    uint64
	history history
	oldest  postgres.LSN // the start of its WAL
	segment uint64       // bytes in a file of WAL
}

const sourceQuery = `select current_setting('cluster_name'), ('x' || t)::bit(32)::bigint,
	pg_read_file('pg_wal/' || t || '.history', 0, 1 << 24, true),
	(select t || min(substr(name, 9)) from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$'),
	(select setting from pg_settings where name = 'wal_segment_size')
	from left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) t`

var errNoPrimary = errors.New("there is no primary")

// findSource returns the primary. Its query fails on a standby.
func (s *supervisor) findSource(ctx context.Context) (*source, error) {
	peer, ok := s.primaryPeer()
	if !ok {
		return nil, errNoPrimary
	}
	c := s.sessionOn(peer)
	defer c.close()
	row, err := c.row(ctx, 5, sourceQuery)
	if err == nil && row[0] != s.record.Primary.ID {
		err = errors.New("another server answers there")
	}
	if err != nil {
		return nil, fmt.Errorf("it cannot use the primary on %s: %w", peer.Name, err)
	}
	from := &source{peer: peer, term: s.record.Term, history: parseHistory(number(row[1]), row[2]), segment: number(row[4])}
	from.oldest, _ = segmentStart(row[3], from.segment)
	return from, nil
}

// heal repairs a member that cannot follow the primary. acted is false if it only has to wait.
func (s *supervisor) heal(ctx context.Context, p probe) (now statement, acted bool, err error) {
	r := &s.repair
	if r.since.IsZero() || p.replayed != r.replayed {
		r.replayed, r.since = p.replayed, time.Now()
	}
	if p.id == "" && s.server != nil && time.Since(s.heard) < time.Second { // it is about to answer
		return now, false, nil
	}
	from, err := s.findSource(ctx)
	if r.obstacle = ""; err != nil {
		if !errors.Is(err, errNoPrimary) && time.Since(r.since) > stallTime {
			r.obstacle = err.Error()
		}
		return now, false, nil
	}
	why := ""
	switch at := s.reached(ctx, p); {
	case s.self.Epoch != s.record.Epoch:
		why = "a promotion was forced"
	case from.history.excludes(at):
		now = s.object(postgres.Report{State: postgres.Rewinding}, "it is being rewound")
		return now, true, s.attempt(ctx, now, func(ctx context.Context) error { return s.rewind(ctx, from, at) })
	case p.position != 0 && p.replayed < from.oldest && time.Since(r.since) > stallTime:
		why = "the primary has removed WAL that it needs"
	case !r.copied && (s.failedStarts >= hopelessStarts || s.server != nil && time.Since(s.heard) > muteTime):
		why = "its server does not start"
	default:
		return now, false, nil
	}
	now, err = s.replace(ctx, from, why)
	return now, true, err
}

// reached returns how far the data files have got, or a zero point if that is unknown.
func (s *supervisor) reached(ctx context.Context, p probe) point {
	if p.id == "" {
		control, err := readControlFile(s.dir.owner, s.programs, s.dir.path)
		if err != nil {
			return point{}
		}
		return control.reached()
	}
	// The timeline is read after the position. Otherwise the server might cross a fork in between.
	c := s.localSession()
	c.target += " replication=true"
	defer c.close()
	row, err := c.row(ctx, 2, "IDENTIFY_SYSTEM")
	if err != nil {
		return point{}
	}
	return point{number(row[1]), p.replayed}
}

// obtain is the step of an instance that needs a copy.
func (s *supervisor) obtain(ctx context.Context, held holding) (statement, error) {
	from, err := s.findSource(ctx)
	if err == nil && held == holdsNothing {
		return s.replace(ctx, from, "it has no data")
	}
	if err == nil {
		return s.replace(ctx, from, "its directory is incomplete")
	}
	return s.object(postgres.Report{State: postgres.Empty, Detail: err.Error()}, "it has no data to serve, and the last primary was "+s.peer(s.record.Primary.Node).Name), nil
}

func (s *supervisor) replace(ctx context.Context, from *source, why string) (statement, error) {
	now := s.object(postgres.Report{State: postgres.Copying}, "it is being copied")
	return now, s.attempt(ctx, now, func(ctx context.Context) error {
		s.log("copying the database from %s, because %s", from.peer.Name, why)
		return s.copy(ctx, from)
	})
}
