package postgresql

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/text/secure/precis"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

const (
	// askTime limits a connection, and a query that does no work.
	askTime = 2 * time.Second
	// A source waits this long for a standby, or for a copy, that takes no data.
	streamPatience = 10 * time.Second
	copyPatience   = time.Minute
)

// session is a connection of postgres.Role that opens when it is needed.
type session struct {
	target   string // a connection string
	password string
	conn     *pgconn.PgConn
}

func (s *supervisor) localSession() *session {
	return &session{target: fmt.Sprintf("host=%s port=%d sslmode=disable", s.run.sockets(), s.latest.Load().port)}
}

// sessionOn returns a session with the server on another node, at its own address.
func (s *supervisor) sessionOn(p types.PeerView) *session {
	return &session{target: s.target(p) + " require_auth=scram-sha-256", password: s.config.replicationPassword}
}

func (s *supervisor) target(p types.PeerView) string {
	return fmt.Sprintf("host=%s port=%d", p.Addresses[0], s.config.port)
}

// connectionString is for the programs of PostgreSQL. They notice a dead source within 10 s. The
// source gives up on them after patience: while it waits to send, it cannot release their slot, and
// its checkpoints may wait for that.
func (s *supervisor) connectionString(p types.PeerView, patience time.Duration) string {
	return fmt.Sprintf("%s user=%s passfile=%s connect_timeout=2 keepalives_idle=4 keepalives_interval=2 keepalives_count=3 options=-ctcp_user_timeout=%d",
		s.target(p), postgres.Role, s.run.passwordFile(), patience.Milliseconds())
}

func (c *session) connect(ctx context.Context) error {
	if c.conn != nil && !c.conn.IsClosed() {
		return nil
	}
	config, err := pgconn.ParseConfig(c.target + " dbname=postgres user=" + postgres.Role)
	if err != nil {
		return err
	}
	config.Password, config.ConnectTimeout = c.password, askTime
	for name, value := range map[string]string{
		"application_name": "clusd", "search_path": "pg_catalog", "default_transaction_read_only": "off",
		"default_transaction_isolation": "read committed", "statement_timeout": "0", "idle_session_timeout": "0",
		"log_statement": "none",
	} {
		config.RuntimeParams[name] = value
	}
	c.conn, err = pgconn.ConnectConfig(ctx, config)
	return err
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

// probe is what a server says of itself.
type probe struct {
	id                 string
	standby, streaming bool
	replayed           postgres.LSN
	// position is the end of a standby's WAL. It is 0 until the server has read all that it has.
	position       postgres.LSN
	sent           postgres.LSN // the end of the WAL of the server from which it streams
	paused         bool
	pendingRestart bool
	standbyNames   string
	slots          bool // it has slots that clusd has created
	overridden     bool // another file overrides a setting of replication
}

// The server asks for a stream, or waits for more, only when it has read its own WAL to the end.
// The positions are read after that is known, because the columns are evaluated in order.
const probeQuery = `select current_setting('cluster_name'), pg_is_in_recovery(),
	pg_last_wal_receive_lsn() is not null or
		exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RecoveryRetrieveRetryInterval'),
	pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn(),
	(select latest_end_lsn from pg_stat_wal_receiver where status = 'streaming' and last_msg_receipt_time is not null),
	case when pg_is_in_recovery() then pg_is_wal_replay_paused() end,
	bool_or(pending_restart),
	bool_or(name in ('synchronous_standby_names', 'synchronous_commit', 'primary_conninfo', 'primary_slot_name')
		and source = 'configuration file' and sourcefile not like '%/` + settingsFile + `'),
	exists (select from pg_replication_slots where slot_name ~ '^clusd_\d+$'), current_setting('synchronous_standby_names')
	from pg_settings`

func (c *session) probe(ctx context.Context) (probe, error) {
	row, err := c.row(ctx, 11, probeQuery)
	if err != nil {
		return probe{}, err
	}
	p := probe{
		id: row[0], standby: row[1] == "t", replayed: parseLSN(row[3]), streaming: row[5] != "", sent: parseLSN(row[5]),
		paused: row[6] == "t", pendingRestart: row[7] == "t", overridden: row[8] == "t", slots: row[9] == "t", standbyNames: row[10],
	}
	if p.standby && row[2] == "t" {
		p.position = max(p.replayed, parseLSN(row[4]))
	}
	return p, nil
}

// passwordHash returns a password as PostgreSQL stores it (RFC 5803), so that no log can show it.
func passwordHash(password string) (string, error) {
	if prepared, err := precis.OpaqueString.String(password); err == nil {
		password = prepared
	}
	const iterations = 4096
	salt := make([]byte, 16)
	rand.Read(salt)
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return "", err
	}
	key := func(name string) []byte {
		h := hmac.New(sha256.New, salted)
		h.Write([]byte(name))
		return h.Sum(nil)
	}
	stored, encode := sha256.Sum256(key("Client Key")), base64.StdEncoding.EncodeToString
	return strings.Join([]string{
		"SCRAM-SHA-256", strconv.Itoa(iterations) + ":" + encode(salt), encode(stored[:]) + ":" + encode(key("Server Key")),
	}, "$"), nil
}
