//go:build system || long

package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"clusd/conformance/internal/rig"
	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
)

// The pace of the clients.
const (
	dialTimeout = 100 * time.Millisecond // short, so that a client finds a new primary as soon as it serves
	hasty       = 500 * time.Millisecond // the wait of one writer for a commit
	patient     = 15 * time.Second       // that of the other, which also gets the answers that come late
	writePause  = 40 * time.Millisecond
	watchPause  = 100 * time.Millisecond
)

// client connects to the servers from the clients' network, which no partition affects.
type client struct {
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
	network  *nodes.Network
	password string
	database string // the default is postgres

	running      sync.WaitGroup
	last         atomic.Int64 // the last row that was sent
	acknowledged seen.History // of rows
	primaries    seen.History // of the indexes of nodes whose server has said that it is writable
}

func (c *client) connect(ctx context.Context, host string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig("port=5432 user=postgres sslmode=disable host=" + host + " dbname=" + cmp.Or(c.database, "postgres"))
	if err != nil {
		return nil, err
	}
	config.Password, config.DefaultQueryExecMode = c.password, pgx.QueryExecModeExec
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return c.dial(ctx, network, address)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return pgx.ConnectConfig(ctx, config)
}

func hangUp(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	_ = conn.Close(ctx) // the server may be gone
}

// query runs a statement in a new session. With results, it scans the first row into them.
func (c *client) query(host, sql string, results ...any) error {
	ctx, cancel := context.WithTimeout(context.Background(), patient)
	defer cancel()
	conn, err := c.connect(ctx, host)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	if len(results) == 0 {
		_, err = conn.Exec(ctx, sql)
	} else {
		err = conn.QueryRow(ctx, sql).Scan(results...)
	}
	if err != nil {
		return fmt.Errorf("%s at %s: %w", sql, host, err)
	}
	return nil
}

// expect returns an error unless a query yields the given text.
func (c *client) expect(host, sql, want string) error {
	var got string
	err := c.query(host, "SELECT ("+sql+")::text", &got)
	if err == nil && got != want {
		err = fmt.Errorf("%s at %s yields %s, want %s", sql, host, got, want)
	}
	return err
}

// repeat calls step in the background until ctx ends. It connects again after each error.
func (c *client) repeat(ctx context.Context, host string, pause, timeout time.Duration, step func(context.Context, *pgx.Conn) error) {
	once := func(conn *pgx.Conn) error {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return step(limited, conn)
	}
	c.running.Go(func() {
		for ; ctx.Err() == nil; nodes.Sleep(ctx, pause) {
			conn, err := c.connect(ctx, host)
			if err != nil {
				continue
			}
			for once(conn) == nil {
				nodes.Sleep(ctx, pause)
			}
			hangUp(conn)
		}
	})
}

// write inserts rows through a host, and records those that are acknowledged.
func (c *client) write(ctx context.Context, host string, pause, timeout time.Duration) {
	c.repeat(ctx, host, pause, timeout, func(ctx context.Context, conn *pgx.Conn) error {
		row, begin := int(c.last.Add(1)), time.Now()
		_, err := conn.Exec(ctx, fmt.Sprintf("INSERT INTO numbers VALUES (%d)", row))
		if err == nil {
			c.acknowledged.Add(row, begin)
		}
		return err
	})
}

// watch records when the server of a node is writable.
func (c *client) watch(ctx context.Context, m *rig.Member) {
	c.repeat(ctx, m.Address(), watchPause, time.Second, func(ctx context.Context, conn *pgx.Conn) error {
		var standby bool
		begin := time.Now()
		err := conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&standby)
		if err == nil && !standby {
			c.primaries.Add(m.Index, begin)
		}
		return err
	})
}

const createTable = "CREATE TABLE IF NOT EXISTS numbers (n int PRIMARY KEY)"

// awaitCommit returns the first acknowledged row that was sent after a time.
func (c *client) awaitCommit(after time.Time) (first seen.Event, err error) {
	err = nodes.Poll(context.Background(), patience(), func() error {
		rows := c.acknowledged.Since(after)
		if len(rows) == 0 {
			return errors.New("no commit is acknowledged")
		}
		first = rows[0]
		return nil
	})
	return first, err
}

// missing returns the acknowledged rows that a server lacks.
func (c *client) missing(host string, rows []seen.Event) ([]seen.Event, error) {
	var have []int
	if err := c.query(host, "SELECT coalesce(array_agg(n ORDER BY n), '{}') FROM numbers", &have); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(rows), func(row seen.Event) bool {
		_, found := slices.BinarySearch(have, row.Value)
		return found
	}), nil
}

func lossOf(host string, lost []seen.Event) error {
	if len(lost) == 0 {
		return nil
	}
	first, last := lost[0], lost[len(lost)-1]
	return fmt.Errorf("%s lacks %d acknowledged rows, from %d at %s to %d at %s", host, len(lost),
		first.Value, first.End.Format(rig.ClockFormat), last.Value, last.End.Format(rig.ClockFormat))
}

// checkPrimaries returns an error if two servers were writable at once.
func (c *client) checkPrimaries(since time.Time) error {
	// The role cannot pass to another node and back in this time.
	const shortestAbsence = 4 * watchPause
	return errors.Join(seen.OverlapsWithin(c.primaries.Since(since), seen.Single, shortestAbsence)...)
}
