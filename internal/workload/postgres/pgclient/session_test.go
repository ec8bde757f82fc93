package pgclient

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"clusd/internal/api/postgres"
)

func TestSessionOverridesUsersSettings(t *testing.T) {
	for _, c := range []struct {
		session    Session
		name, want string
	}{
		{Session{}, "search_path", "pg_catalog"},
		{Session{}, "default_transaction_read_only", "off"},
		{Session{AsClient: true}, "default_transaction_read_only", ""},
		{Session{Major: 16}, "event_triggers", ""}, // that version would refuse it
		{Session{Major: 17}, "event_triggers", "off"},
		{Session{Target: "lock_timeout=5s"}, "lock_timeout", "5s"},
	} {
		config, err := c.session.connectionConfig()
		if err != nil || config.RuntimeParams[c.name] != c.want || config.User != postgres.Role {
			t.Errorf("%+v: got %+v, %v", c, config, err)
		}
	}
}

// One code stands for a missing right and for a file that the server cannot read.
func TestSourceOfRefusal(t *testing.T) {
	for _, c := range []struct {
		code, file   string
		role, server bool
	}{
		{"28P01", "auth.c", true, false},
		{"42501", "aclchk.c", true, false},
		{"42501", "md.c", false, true},
		{"57P03", "postmaster.c", false, true},
		{"53300", "proc.c", false, false},
	} {
		refused := RefusalIn(fmt.Errorf("connect: %w", &pgconn.PgError{Code: c.code, File: c.file}))
		if IsAboutRole(refused) != c.role || IsAboutServer(refused) != c.server {
			t.Errorf("%+v is judged otherwise", c)
		}
	}
}
