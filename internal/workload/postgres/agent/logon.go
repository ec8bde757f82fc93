package agent

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/secure/precis"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
)

// This file keeps what clusd needs to log on, whatever users do to it in SQL.

// rescue is the state of the cures for logons that fail.
type rescue struct {
	superuser string    // the last other one that was seen
	switched  time.Time // to that superuser
	locks     lockWatch
}

// chooseRole switches the loop's session to another superuser while postgres.Role is unusable, and
// back afterwards. p and err are the result of a probe.
func (s *supervisor) chooseRole(p pgclient.Probe, err error) error {
	r, refused := &s.rescue, pgclient.RefusalIn(err)
	r.superuser = cmp.Or(p.Superuser, r.superuser, postgres.Superuser)
	locked := refused != nil && pgclient.IsAboutRole(refused) && time.Since(r.switched) > pgclient.AskTime
	switch {
	case s.rescuer != "" && (p.SoundRole || locked):
		s.rescuer = ""
	case locked:
		s.rescuer, r.switched = r.superuser, time.Now()
	default:
		return nil
	}
	s.local.Close()
	s.local.User = s.rescuer
	return s.configure(false)
}

const restoreRole = `do $$ declare d name; begin
	if to_regrole('%[1]s') is null then create role %[1]s; end if;
	alter role %[1]s superuser replication login valid until 'infinity' password '%[2]s';
	alter role %[1]s reset all;
	for d in select datname from pg_db_role_setting join pg_database on oid = setdatabase where setrole = to_regrole('%[1]s') loop
		execute format('alter role %[1]s in database %%I reset all', d);
	end loop;
end $$`

// keepLogons applies the secrets, and restores postgres.Role and the database postgres.
func (s *supervisor) keepLogons(ctx context.Context, p pgclient.Probe) error {
	l := &s.leader
	row, err := s.local.Row(ctx, 2, `select (select rolpassword from pg_authid where rolname = '`+postgres.Role+`'),
		(select datallowconn from pg_database where datname = 'postgres')`)
	if err != nil {
		return err
	}
	if changed := !p.SoundRole || row[0] != l.hash; changed || l.replicationPassword != s.config.replicationPassword {
		hash, failed := s.setPassword(ctx, restoreRole, postgres.Role, s.config.replicationPassword)
		if failed != nil {
			return failed
		}
		if changed && l.hash != "" {
			s.log("the role %s was changed in SQL, so it is restored", postgres.Role)
		}
		l.hash, l.replicationPassword = hash, s.config.replicationPassword
	}
	switch row[1] {
	case "":
		err = s.commitLocally(ctx, "create database postgres template template0")
	case "f":
		err = s.commitLocally(ctx, "alter database postgres allow_connections true")
	}
	if err != nil {
		return fmt.Errorf("restore the database postgres: %w", err)
	}
	if s.config.password != "" && s.config.password != l.password {
		if _, err = s.setPassword(ctx, "alter role %s password '%s'", postgres.Superuser, s.config.password); err == nil {
			l.password = s.config.password
		}
	}
	return err
}

// setPassword runs a statement whose format takes a role and the hash of its password.
func (s *supervisor) setPassword(ctx context.Context, format, role, password string) (hash string, err error) {
	if hash, err = passwordHash(password); err == nil {
		err = s.commitLocally(ctx, fmt.Sprintf(format, role, hash))
	}
	if err != nil {
		return "", fmt.Errorf("set the password of %s: %w", role, err)
	}
	return hash, nil
}

// commitLocally waits for no standby, which may need the change to log on.
func (s *supervisor) commitLocally(ctx context.Context, sql string) error {
	if _, err := s.local.Rows(ctx, "set synchronous_commit = local"); err != nil {
		return err
	}
	_, err := s.local.Rows(ctx, sql)
	_, reset := s.local.Rows(ctx, "reset synchronous_commit") // the probe looks at its source
	return cmp.Or(err, reset)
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
