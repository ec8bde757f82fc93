package pgclient

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// AskTime limits a connection, and a query that does no work.
const AskTime = 2 * time.Second

// Session is a connection of postgres.Role that opens when it is needed.
type Session struct {
	Target   string // a connection string
	Password string
	User     string        // "" for postgres.Role
	Major    int           // of the server, or 0
	Patience time.Duration // with a new connection; 0 for AskTime
	AsClient bool          // the settings of the database apply as they do to clients

	conn     *pgconn.PgConn
	detoured time.Time // when conn was opened, unless that went the usual way
}

// Connect opens the connection. Users can take all ordinary connections, and can drop the database
// postgres. So it takes a detour if it must, but only for a while.
func (c *Session) Connect(ctx context.Context) error {
	if c.conn != nil && !c.conn.IsClosed() && (c.detoured.IsZero() || time.Since(c.detoured) < AskTime) {
		return nil
	}
	c.Close()
	config, err := c.connectionConfig()
	if err != nil {
		return err
	}
	for c.detoured = (time.Time{}); ; c.detoured = time.Now() {
		c.conn, err = pgconn.ConnectConfig(ctx, config)
		switch refused := RefusalIn(err); {
		case refused == nil:
			return err
		case refused.Code == "53300" && config.RuntimeParams["replication"] == "":
			config.RuntimeParams["replication"] = "database" // it runs SQL, and counts as a sender of WAL
		case (refused.Code == "3D000" || refused.Code == "55000") && config.Database == "postgres":
			config.Database = "template1"
		default:
			return err
		}
	}
}

// connectionConfig overrides the settings with which users could disturb the session.
func (c *Session) connectionConfig() (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig("dbname=postgres " + c.Target)
	if err != nil {
		return nil, err
	}
	config.User, config.Password, config.ConnectTimeout = cmp.Or(c.User, postgres.Role), c.Password, cmp.Or(c.Patience, AskTime)
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		f := pgproto3.NewFrontend(r, w)
		f.SetMaxBodyLen(2 * pgdata.MaxFileSize)
		return f
	}
	set := map[string]string{
		"application_name": "clusd", "search_path": "pg_catalog", "role": "none",
		"default_transaction_isolation": "read committed", "statement_timeout": "0", "idle_session_timeout": "0",
		"lock_timeout": "1s", "log_statement": "none", "standard_conforming_strings": "on", "jit": "off",
	}
	if c.Major >= 17 {
		set["transaction_timeout"], set["event_triggers"] = "0", "off" // a trigger on logons may write
	}
	if !c.AsClient {
		set["default_transaction_read_only"], set["session_preload_libraries"], set["local_preload_libraries"] = "off", "", ""
	}
	maps.Copy(set, config.RuntimeParams) // those of the target
	config.RuntimeParams = set
	return config, nil
}

// RefusalIn returns the error that the server has sent, or nil.
func RefusalIn(err error) *pgconn.PgError {
	refused, _ := errors.AsType[*pgconn.PgError](err)
	return refused
}

// IsAboutRole reports whether a role is missing, may not log on, or lacks a right. A file that the
// server may not read has the same code as a missing right, but another source reports it.
func IsAboutRole(e *pgconn.PgError) bool {
	checksRights := slices.Contains([]string{"aclchk.c", "guc.c", "guc_funcs.c", "miscinit.c", "postinit.c"}, e.File)
	return strings.HasPrefix(e.Code, "28") || e.Code == "42501" && checksRights || e.Code == "42704"
}

// IsAboutServer reports whether a server is shutting down, or its files are damaged.
func IsAboutServer(e *pgconn.PgError) bool {
	return e.Code == "57P03" || strings.HasPrefix(e.Code, "58") || strings.HasPrefix(e.Code, "XX") || e.Code == "42501" && !IsAboutRole(e)
}

// Close ends the connection. The next query opens another.
func (c *Session) Close() {
	if c.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), AskTime)
		defer cancel()
		_ = c.conn.Close(ctx) // the server may be gone
		c.conn = nil
	}
}

// Run runs statements for as long as they take, and returns the rows of the last. NULL is "".
func (c *Session) Run(ctx context.Context, sql string) (rows [][]string, err error) {
	if err = c.Connect(ctx); err != nil {
		return nil, err
	}
	results, err := c.conn.Exec(ctx, sql).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, err
	}
	for _, raw := range results[len(results)-1].Rows {
		row := make([]string, len(raw))
		for i := range raw {
			row[i] = string(raw[i])
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// Rows is run for quick statements.
func (c *Session) Rows(ctx context.Context, sql string) ([][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*AskTime)
	defer cancel()
	return c.Run(ctx, sql)
}

// Row is rows for a query with one row of some columns.
func (c *Session) Row(ctx context.Context, columns int, sql string) ([]string, error) {
	rows, err := c.Rows(ctx, sql)
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 || len(rows[0]) < columns {
		return nil, errors.New("the server's answer has the wrong shape")
	}
	return rows[0], nil
}
