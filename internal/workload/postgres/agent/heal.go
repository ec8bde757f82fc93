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
	"clusd/internal/workload/postgres/pgwal"
	"clusd/resmon/types"
)

// This file decides when a directory is rewound or copied. rewind.go and copy.go do it.

const (
	// stallTime is how long a standby whose WAL is gone may take to go on with what it has.
	stallTime = 3 * time.Second
	// startingTime is how long a primary may refuse this node before the cause is shown.
	startingTime = 10 * time.Second
	// muteTime is how long a server may neither stream nor replay while a primary runs.
	muteTime = 10 * time.Minute
	// hopelessStarts is the number of failed starts after which a directory is replaced.
	hopelessStarts = 4
)

// repairs is the state of the healing since the server last streamed.
type repairs struct {
	replayed   postgres.LSN // how far the server had got at since
	since      time.Time
	obstacle   string      // why the primary cannot be asked
	refused    time.Time   // since when
	checkpoint pgwal.Point // how far a server that does not answer had got at since
	readAt     time.Time   // when its WAL may be read again
	copied     bool        // a server that does not start after a copy has another fault

	failure  error // of the last attempt
	failures int
	retryAt  time.Time
}

// source is a running, recorded primary.
type source struct {
	peer     types.PeerView
	term     uint64
	history  pgwal.History
	oldest   postgres.LSN // the start of its WAL
	segment  uint64       // bytes in a file of WAL
	streams  bool         // it sends WAL to this node
	database string       // postgres, or template1 if users have dropped that
}

const sourceQuery = `select current_setting('cluster_name'), ('x' || t)::bit(32)::bigint,
	pg_read_file('pg_wal/' || t || '.history', 0, 1 << 24, true),
	(select t || min(substr(name, 9)) from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$'),
	(select setting from pg_settings where name = 'wal_segment_size'),
	(select active from pg_replication_slots where slot_name = '%s'), current_database()
	from left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) t`

const waitingForPrimary = "waiting for the primary"

var errNoPrimary = errors.New("there is no primary")

// findSource returns the primary. Its query fails on a standby.
func (s *supervisor) findSource(ctx context.Context) (*source, error) {
	peer, ok := s.primaryPeer()
	if !ok {
		return nil, errNoPrimary
	}
	c := s.sessionOn(peer)
	defer c.Close()
	row, err := c.Row(ctx, 7, fmt.Sprintf(sourceQuery, slotOf(s.peer(s.config.node))))
	if err == nil && row[0] != s.record.Primary.ID {
		err = errors.New("another server answers there")
	} else if err == nil && row[5] == "" {
		err = errors.New("it has no replication slot for this node")
	}
	if err != nil {
		return nil, fmt.Errorf("it cannot use the primary on %s: %w", peer.Name, err)
	}
	from := &source{peer: peer, term: s.record.Term, history: pgwal.ParseHistory(pgdata.ParseNumber(row[1]), row[2]), segment: pgdata.ParseNumber(row[4])}
	from.oldest, _ = pgwal.SegmentStart(row[3], from.segment)
	from.streams, from.database = row[5] == "t", row[6]
	return from, nil
}

// noteSource sets the obstacle after findSource. A primary that is just starting refuses logons.
func (r *repairs) noteSource(err error) {
	switch {
	case err == nil || errors.Is(err, errNoPrimary):
		r.obstacle, r.refused = "", time.Time{}
	case r.refused.IsZero():
		r.obstacle, r.refused = waitingForPrimary, time.Now()
	case time.Since(r.refused) > startingTime:
		r.obstacle = err.Error()
	}
}

// obstructed reports whether the primary has refused for longer than its start takes.
func (r *repairs) obstructed() bool { return r.obstacle != "" && time.Since(r.refused) > startingTime }

// heal repairs a member that cannot follow the primary. acted is false if it only has to wait.
func (s *supervisor) heal(ctx context.Context, p pgclient.Probe) (now statement, acted bool, err error) {
	r := &s.repair
	if r.since.IsZero() || p.Replayed != r.replayed {
		r.replayed, r.since = p.Replayed, time.Now()
	}
	if p.ID == "" && s.server != nil && time.Since(s.heard) < time.Second { // it is about to answer
		return now, false, nil
	}
	from, err := s.findSource(ctx)
	if r.noteSource(err); err != nil {
		r.since = time.Now() // the server is not to blame for this time
		return now, false, nil
	}
	at, why := s.reached(ctx, p), ""
	if from.streams && p.ID == "" || at != r.checkpoint {
		r.checkpoint, r.since = at, time.Now()
	}
	end := pgwal.Point{LSN: p.Position}
	if p.ID == "" && !from.history.Excludes(at) {
		end = s.muteEnd(ctx, from)
		at = end
	}
	switch stalled := time.Since(r.since); {
	case s.self.Epoch != s.record.Epoch:
		why = "a promotion was forced, or the data was replaced"
	case from.history.Excludes(at):
		now = s.object(postgres.Report{State: postgres.Rewinding}, "it is being rewound")
		return now, true, s.attempt(ctx, now, func(ctx context.Context) error { return s.rewind(ctx, from, at) })
	case from.streams && s.failedStarts == 0: // it may admit no query, but it is sound
		return now, false, nil
	case stalled > stallTime && end.LSN != 0 && end.LSN < from.oldest, stalled > muteTime && p.Position != 0 && p.Replayed < from.oldest,
		stalled > startingTime && s.cannotSend(ctx, from, end.LSN):
		why = "the primary has removed WAL that it needs"
	case !r.copied && (s.failedStarts >= hopelessStarts || s.server != nil && p.ID == "" && stalled > muteTime) && !s.misconfigured():
		why = "its server does not start"
	default:
		return now, false, nil
	}
	now, err = s.replace(ctx, from, why)
	return now, true, err
}

// muteEnd returns where the replay of a server that admits no query will end. Reading the WAL may
// take long, so most calls return a zero point.
func (s *supervisor) muteEnd(ctx context.Context, from *source) pgwal.Point {
	began := time.Now()
	if from.streams || s.server == nil || time.Since(s.heard) < stallTime || began.Before(s.repair.readAt) {
		return pgwal.Point{}
	}
	if start := missingStart(s.dir, from.segment); start != 0 {
		return pgwal.Point{LSN: start}
	}
	end, err := s.readWAL(ctx)
	if s.repair.readAt = time.Now().Add(max(stallTime, 10*time.Since(began))); err != nil {
		return pgwal.Point{}
	}
	return pgwal.Point{Timeline: end.Timeline, LSN: end.LSN}
}

// missingStart returns where the replay after a rewind begins, if the directory lacks that WAL.
func missingStart(d pgdata.Directory, segment uint64) postgres.LSN {
	label, _ := d.Read("backup_label") // without it, there is no such position
	position, _, _ := strings.Cut(strings.TrimPrefix(label, "START WAL LOCATION: "), " ")
	start := postgres.ParseLSN(position)
	names, err := d.Below(pgdata.WALLink).Names()
	if err != nil || slices.ContainsFunc(names, func(name string) bool {
		first, ok := pgwal.SegmentStart(name, segment)
		return ok && first <= start && start < first+postgres.LSN(segment)
	}) {
		return 0
	}
	return start
}

// reached returns how far the data files have got, or a zero point if that is unknown.
func (s *supervisor) reached(ctx context.Context, p pgclient.Probe) pgwal.Point {
	if p.ID == "" {
		control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
		if err != nil {
			return pgwal.Point{}
		}
		return control.Reached()
	}
	// The timeline is read after the position. Otherwise the server might cross a fork in between.
	c := s.localSession()
	c.Target += " replication=true"
	defer c.Close()
	row, err := c.Row(ctx, 2, "IDENTIFY_SYSTEM")
	if err == nil {
		return pgwal.Point{Timeline: pgdata.ParseNumber(row[1]), LSN: p.Replayed}
	}
	// A server that has diverged never receives the repair of postgres.Role.
	if end, unread := s.readWAL(ctx); unread == nil && end.LSN == p.Replayed {
		return pgwal.Point{Timeline: end.Timeline, LSN: end.LSN}
	}
	return pgwal.Point{}
}

// obtain is the step of an instance that needs a copy.
func (s *supervisor) obtain(ctx context.Context, held holding) (statement, error) {
	if err := s.dir.CheckWALDisk(); err != nil {
		return statement{}, err
	}
	why := "its directory is incomplete"
	earlier := shelf{s.dir, s.config, s.decoded}.hasEarlierEpoch()
	switch {
	case held == holdsNothing:
		why = "it has no data"
	case s.dir.LacksWAL():
		why = "its WAL is gone"
	case earlier:
		why = "its directory has earlier data"
	}
	from, err := s.findSource(ctx)
	if s.repair.noteSource(err); err == nil {
		return s.replace(ctx, from, why)
	}
	r := postgres.Report{State: postgres.Empty, Detail: cmp.Or(s.repair.obstacle, waitingForPrimary)}
	if held != holdsNothing {
		r.Detail = why + "; " + r.Detail
	}
	lack := "it has no data to serve"
	if earlier {
		lack = "it has only earlier data"
	}
	return s.object(r, lack+", and the last primary was "+s.peer(s.record.Primary.Node).Name), nil
}

func (s *supervisor) replace(ctx context.Context, from *source, why string) (statement, error) {
	now := s.object(postgres.Report{State: postgres.Copying}, "it is being copied")
	return now, s.attempt(ctx, now, func(ctx context.Context) error {
		s.log("copying the database from %s, because %s", from.peer.Name, why)
		return s.copy(ctx, from)
	})
}
