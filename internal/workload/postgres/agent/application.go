package agent

import (
	"context"
	"fmt"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/task"
)

const (
	// applicationTime limits one attempt to make an application's database.
	applicationTime = 5 * time.Minute
	// applicationPause follows an attempt that has failed.
	applicationPause = 2 * time.Second
)

// application is a database and its owner. It is zero if none is wanted.
type application struct{ database, owner, password string }

// runApplication provides for the application after each change and after each promotion, because
// its statements wait for no standby.
func (s *supervisor) runApplication(ctx context.Context) {
	var done application
	var run string
	changes := s.changes.Subscribe()
	var limit time.Duration
	for ; ctx.Err() == nil; changes.Wait(ctx, limit) {
		limit = task.UntilChange
		now := s.situation.Load()
		if now == nil || now.Report.State != postgres.Primary || now.config.application.database == "" {
			s.findings.Set(postgres.ApplicationMissing, "", "")
			continue
		}
		a := now.config.application
		if a == done && run == now.Report.Run {
			continue
		}
		if s.suspended.Load() || s.env.InMaintenance() {
			limit = task.SlowTick // the end of maintenance mode wakes no task
			continue
		}
		err := a.provide(ctx, s.localSession())
		detail := ""
		if done, run = a, now.Report.Run; err != nil {
			run, detail = "", fmt.Sprintf("the database %q or its owner cannot be set up: %v", a.database, err)
		}
		s.findings.Set(postgres.ApplicationMissing, detail, "remove the cause, and clusd tries again")
		s.attempted.Store(&a)
		if s.wake(); err != nil {
			limit = applicationPause
		}
	}
}

// awaitsApplication reports whether this primary has yet to provide for the application.
func (s *supervisor) awaitsApplication() bool {
	wanted, attempted := s.config.application, s.attempted.Load()
	return wanted.database != "" && s.isRecordedPrimary() && (attempted == nil || *attempted != wanted)
}

// provide makes the owner and the database, and sets the password. A comment on postgres.Role says
// that they were made, so that those which an administrator drops do not come back empty.
func (a application) provide(ctx context.Context, c *pgclient.Session) error {
	ctx, cancel := context.WithTimeout(ctx, applicationTime)
	defer cancel()
	defer c.Close()
	c.Target += " client_encoding=UTF8"
	mark := "has made the application " + postgres.Digest([]string{a.database}, []string{a.owner})
	row, err := c.Row(ctx, 3, fmt.Sprintf(`set synchronous_commit = local; select shobj_description('%s'::regrole, 'pg_authid'),
		exists (select from pg_roles where rolname = convert_from(decode('%x', 'hex'), 'UTF8')),
		exists (select from pg_database where datname = convert_from(decode('%x', 'hex'), 'UTF8'))`, postgres.Role, a.owner, a.database))
	if err != nil {
		return err
	}
	hash, err := passwordHash(a.password)
	if err != nil {
		return err
	}
	first, hasOwner, hasDatabase, owner := row[0] != mark, row[1] == "t", row[2] == "t", quoteName(a.owner)
	for _, step := range []struct {
		needed bool
		sql    string
	}{
		{first && !hasOwner, "create role " + owner + " login"},
		{(first || hasOwner) && a.password != "", "alter role " + owner + " password '" + hash + "'"},
		{first && !hasDatabase, "create database " + quoteName(a.database) + " owner " + owner},
		{first, "comment on role " + postgres.Role + " is '" + mark + "'"},
	} {
		if step.needed && err == nil {
			_, err = c.Run(ctx, step.sql)
		}
	}
	return err
}
