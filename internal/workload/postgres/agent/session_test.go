package agent

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"clusd/internal/api/postgres"
)

func TestSessionOverridesUsersSettings(t *testing.T) {
	for _, c := range []struct {
		session    session
		name, want string
	}{
		{session{}, "search_path", "pg_catalog"},
		{session{}, "default_transaction_read_only", "off"},
		{session{asClient: true}, "default_transaction_read_only", ""},
		{session{major: 16}, "event_triggers", ""}, // that version would refuse it
		{session{major: 17}, "event_triggers", "off"},
		{session{target: "lock_timeout=5s"}, "lock_timeout", "5s"},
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
		refused := refusalIn(fmt.Errorf("connect: %w", &pgconn.PgError{Code: c.code, File: c.file}))
		if isAboutRole(refused) != c.role || isAboutServer(refused) != c.server {
			t.Errorf("%+v is judged otherwise", c)
		}
	}
}
