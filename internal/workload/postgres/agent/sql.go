package agent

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

// askTime limits a connection, and a query that does no work.
const askTime = 2 * time.Second

// session is a connection of postgres.Role that opens when it is needed.
type session struct {
	target   string // a connection string
	password string
	user     string        // "" for postgres.Role
	major    int           // of the server, or 0
	patience time.Duration // with a new connection; 0 for askTime
	asClient bool          // the settings of the database apply as they do to clients

	conn     *pgconn.PgConn
	detoured time.Time // when conn was opened, unless that went the usual way
}

// connect opens the connection. Users can take all ordinary connections, and can drop the database
// postgres. So it takes a detour if it must, but only for a while.
func (c *session) connect(ctx context.Context) error {
	if c.conn != nil && !c.conn.IsClosed() && (c.detoured.IsZero() || time.Since(c.detoured) < askTime) {
		return nil
	}
	c.close()
	config, err := c.connectionConfig()
	if err != nil {
		return err
	}
	for c.detoured = (time.Time{}); ; c.detoured = time.Now() {
		c.conn, err = pgconn.ConnectConfig(ctx, config)
		switch refused := refusalIn(err); {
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
func (c *session) connectionConfig() (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig("dbname=postgres " + c.target)
	if err != nil {
		return nil, err
	}
	config.User, config.Password, config.ConnectTimeout = cmp.Or(c.user, postgres.Role), c.password, cmp.Or(c.patience, askTime)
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
	if c.major >= 17 {
		set["transaction_timeout"], set["event_triggers"] = "0", "off" // a trigger on logons may write
	}
	if !c.asClient {
		set["default_transaction_read_only"], set["session_preload_libraries"], set["local_preload_libraries"] = "off", "", ""
	}
	maps.Copy(set, config.RuntimeParams) // those of the target
	config.RuntimeParams = set
	return config, nil
}

// refusalIn returns the error that the server has sent, or nil.
func refusalIn(err error) *pgconn.PgError {
	refused, _ := errors.AsType[*pgconn.PgError](err)
	return refused
}

// isAboutRole reports whether a role is missing, may not log on, or lacks a right. A file that the
// server may not read has the same code as a missing right, but another source reports it.
func isAboutRole(e *pgconn.PgError) bool {
	checksRights := slices.Contains([]string{"aclchk.c", "guc.c", "guc_funcs.c", "miscinit.c", "postinit.c"}, e.File)
	return strings.HasPrefix(e.Code, "28") || e.Code == "42501" && checksRights || e.Code == "42704"
}

// isAboutServer reports whether a server is shutting down, or its files are damaged.
func isAboutServer(e *pgconn.PgError) bool {
	return e.Code == "57P03" || strings.HasPrefix(e.Code, "58") || strings.HasPrefix(e.Code, "XX") || e.Code == "42501" && !isAboutRole(e)
}

func (c *session) close() {
	if c.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), askTime)
		defer cancel()
		_ = c.conn.Close(ctx) // the server may be gone
		c.conn = nil
	}
}

// run runs statements for as long as they take, and returns the rows of the last. NULL is "".
func (c *session) run(ctx context.Context, sql string) (rows [][]string, err error) {
	if err = c.connect(ctx); err != nil {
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

// rows is run for quick statements.
func (c *session) rows(ctx context.Context, sql string) ([][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*askTime)
	defer cancel()
	return c.run(ctx, sql)
}

// row is rows for a query with one row of some columns.
func (c *session) row(ctx context.Context, columns int, sql string) ([]string, error) {
	rows, err := c.rows(ctx, sql)
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 || len(rows[0]) < columns {
		return nil, errors.New("the server's answer has the wrong shape")
	}
	return rows[0], nil
}
