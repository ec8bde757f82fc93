package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/task"
)

// clientCheck does what a client of one server does.
type clientCheck struct {
	supervisor *supervisor
	server     *server
	position   string // the end of the WAL at the last check
	waiter     string // a transaction that waited for a standby then
	waits      int    // the checks that have seen it

	mu         sync.Mutex // guards what follows
	seen       obstacles
	idle       bool // the last check has passed, the WAL stood still, and no writer waited
	progressed time.Time
}

// obstacles are troubles that no restart cures. Each is a clause, or "".
type obstacles struct{ busy, refusal string }

const clientQuery = `select pg_is_in_recovery(),
	case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end,
	count(*) filter (where backend_type = 'client backend' and pid <> pg_backend_pid()) >=
		current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int -
		coalesce(current_setting('reserved_connections', true)::int, 0),
	current_setting('transaction_read_only'),
	(select max(greatest(age(datfrozenxid), mxid_age(datminmxid))) from pg_database) >= 2147483647 - 3000000,
	min(backend_xid::text::bigint) filter (where wait_event = 'SyncRep'), current_setting('synchronous_standby_names'),
	bool_or(backend_type = 'client backend' and state = 'active' and wait_event <> 'SyncRep' and
		(wait_event_type in ('LWLock', 'IO', 'IPC') and backend_xid is not null or wait_event = 'XidGen'))
	from pg_stat_activity`

// commitStatement is a commit that no table and no logical subscriber sees.
const commitStatement = "set local synchronous_commit = local; alter role " + postgres.Role + " connection limit -1"

const noConnection = "all its connections are in use"

// run opens a new session. It returns errLocked, or an error that a restart or another node could cure.
func (c *clientCheck) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, hangTime)
	defer cancel()
	var seen obstacles
	session := c.supervisor.localSession()
	session.Patience, session.AsClient = hangTime, true
	defer session.Close()
	err := session.Connect(ctx)
	if refused := pgclient.RefusalIn(err); refused != nil && !strings.HasPrefix(refused.Code, "57") {
		session.AsClient = false // a setting of the database may keep clients out
		if err = session.Connect(ctx); err == nil && !strings.HasPrefix(refused.Code, "53") && !pgclient.IsAboutRole(refused) {
			seen.refusal = "it refuses new sessions: " + refused.Message
		}
	}
	idle, loggedOn := false, err == nil
	if loggedOn {
		idle, err = c.examine(ctx, session, &seen)
	}
	switch refused := pgclient.RefusalIn(err); {
	case err == nil:
	case errors.As(err, new(*pgproto3.ExceededMaxBodyLenErr)): // the postmaster says this in an old protocol
		seen.busy, err = "it cannot start a process for a new session", nil
	case ctx.Err() != nil:
		err = errSilent
	case refused == nil:
		err = fmt.Errorf("the server accepts no session: %w", err)
	case strings.HasPrefix(refused.Code, "53"):
		seen.busy, err = refused.Message, nil
	case pgclient.IsAboutServer(refused):
		err = errors.New("the server refuses new sessions: " + refused.Message)
	case refused.Code == lockNotAvailable && !loggedOn:
		err = errLocked
	default: // it concerns the role of clusd, which the loop repairs, or a lock that admits clients
		err = nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen, c.idle = seen, idle
	return err
}

// examine finds out whether commits succeed, and whether the server is idle. It commits only if
// writers wait while the WAL stands still, so an idle database gets no WAL to archive.
func (c *clientCheck) examine(ctx context.Context, session *pgclient.Session, seen *obstacles) (idle bool, err error) {
	rows, err := session.Run(ctx, clientQuery)
	if err != nil {
		return false, err
	}
	row := rows[0]
	standby, position, full, readOnly, wrapped := row[0] == "t", row[1], row[2] == "t", row[3] == "on", row[4] == "t"
	waiter, alone, writersWait := row[5], row[6] == "", row[7] == "t"
	still := position == c.position
	if !still && c.position != "" {
		c.mu.Lock()
		c.progressed = time.Now()
		c.mu.Unlock()
	}
	if c.waits++; waiter == "" || waiter != c.waiter {
		c.waits = 0
	}
	c.position, c.waiter = position, waiter
	if full {
		seen.busy = noConnection
	}
	report := c.supervisor.situation.Load().Report
	switch {
	case standby:
	case readOnly:
		seen.refusal = "default_transaction_read_only is on"
	case wrapped:
		seen.refusal = "it has run out of transaction IDs, and needs a VACUUM"
	case c.waits > 0 && alone:
		return false, errors.New("commits wait for a standby, although the server was told to commit alone")
	case c.waits > 1 && (!report.Strict || !report.Alone):
		seen.refusal = "its commits wait for a standby that does not confirm them"
	case still && writersWait:
		_, err = session.Run(ctx, commitStatement)
	}
	return still && waiter == "" && !writersWait, err
}

func (c *clientCheck) foundIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idle
}

// progresses reports whether the WAL has grown lately.
func (c *clientCheck) progresses() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.progressed) < reportTime
}

func (c *clientCheck) report(f *task.Findings, slowDisk bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.Set(postgres.NoCommits, c.seen.refusal, "")
	switch {
	case slowDisk:
		f.Set(postgres.Busy, "its disk is very slow", "")
	case c.seen.busy == noConnection:
		f.Set(postgres.Busy, noConnection, "end idle sessions, or raise max_connections")
	default:
		f.Set(postgres.Busy, c.seen.busy, "")
	}
}
