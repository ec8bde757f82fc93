package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
)

// This file deals with libraries that sort text in another order than the one that an index was
// built with. Such an index misses rows, and a unique one accepts duplicates.

const (
	// collationInterval is the time between two searches, each of which connects to every database.
	collationInterval = 10 * time.Minute
	// collationRetry applies while there is a finding, so that its cure shows soon.
	collationRetry = 30 * time.Second
)

// usedCollations yields the OIDs of the collations of all indexes.
const usedCollations = `select unnest(indcollation::oid[]) from pg_index`

// changedCollationQuery finds a collation of an index whose recorded version is not the library's.
const changedCollationQuery = `with used as materialized (select oid, collversion from pg_collation where oid in (` + usedCollations + `))
	select from used where collversion <> pg_collation_actual_version(oid)`

// changedDefaultQuery does so for the default of a database, whose version PostgreSQL 15 began to
// record.
const changedDefaultQuery = ` union all select from pg_database
	where datname = current_database() and datcollversion <> pg_database_collation_actual_version(oid)`

// collationWatch is the state of the search for such indexes.
type collationWatch struct {
	run string // of the server that was searched last
	due time.Time
}

// inDatabase returns a session with one database of the local server.
func (s *supervisor) inDatabase(name string) *pgclient.Session {
	c := s.localSession()
	c.Target += " dbname='" + connectionQuoter.Replace(name) + "'"
	return c
}

// queryDatabase runs a query in a session of its own.
func (s *supervisor) queryDatabase(ctx context.Context, name, query string) ([][]string, error) {
	c := s.inDatabase(name)
	defer c.Close()
	rows, err := c.Run(ctx, query)
	if err != nil {
		return nil, fmt.Errorf("look into the database %q: %w", name, err)
	}
	return rows, nil
}

// inspectCollations leaves templates out, because a session in one holds up CREATE DATABASE.
func (s *supervisor) inspectCollations(ctx context.Context, w *collationWatch, c *pgclient.Session, now *situation) error {
	if w.run == now.Report.Run && time.Now().Before(w.due) {
		return nil
	}
	w.run, w.due = now.Report.Run, time.Now().Add(collationRetry)
	databases, err := c.Rows(ctx, "select datname from pg_database where datallowconn and not datistemplate and datconnlimit <> -2 order by 1")
	if err != nil {
		return err
	}
	query := changedCollationQuery
	if now.Programs.Major >= 15 {
		query += changedDefaultQuery
	}
	var changed []string
	for _, database := range databases {
		limited, cancel := context.WithTimeout(ctx, 2*pgclient.AskTime)
		rows, failed := s.queryDatabase(limited, database[0], query)
		cancel()
		if err = cmp.Or(err, failed); rows != nil {
			changed = append(changed, strconv.Quote(database[0]))
		}
	}
	if changed == nil && err != nil {
		return err
	}
	if changed == nil {
		w.due = time.Now().Add(collationInterval)
	}
	var r remarks
	r.add(changed, "its library sorts text in another order than the indexes of %s, which can miss rows and accept duplicates there",
		"give all nodes the same libc and ICU; if that is a new one, run REINDEX DATABASE and refresh the versions of the collations")
	s.remark(postgres.CollationChanged, r)
	return nil
}

// icuQuery yields the version of ICU's general rules, and of one language's.
const icuQuery = `select 'ICU ' || string_agg(pg_collation_actual_version(oid), ' ' order by collname) from pg_collation ` +
	`where collname in ('und-x-icu', 'sv-x-icu')`

var icuVersion = regexp.MustCompile(`"(ICU [0-9. ]+)"`)

// sortsByICU yields the indexes of a database whose order depends on ICU.
const sortsByICU = `select indexrelid::regclass from pg_index join pg_class r on r.oid = indexrelid where relkind = 'i' and exists (` +
	`select from pg_collation k where k.oid = any (indcollation::oid[]) and (collprovider = 'i' or collprovider = 'd' and ` + defaultIsICU + `))`

const defaultIsICU = `(select to_jsonb(d) @> '{"datlocprovider": "i"}' from pg_database d where datname = current_database())`

// rebuildScript is one line, because single-user mode ends a statement at a line break.
const rebuildScript = `do $$ declare i regclass; c regcollation; begin ` +
	`for i in ` + sortsByICU + ` loop execute format('reindex index %s', i); commit; end loop; ` +
	`for c in select oid from pg_collation where collprovider = 'i' and collversion <> pg_collation_actual_version(oid) ` +
	`loop execute format('alter collation %s refresh version', c); end loop; ` +
	`if ` + defaultIsICU + ` then execute format('alter database %I refresh collation version', current_database()); end if; end $$`

// single runs one line of SQL in the new data while no server does, and returns the output.
func (u *upgrader) single(database, line string) (string, error) {
	if err := errors.Join(pgdata.EnsureDirectories(u.work), u.work.Write("input", line+"\n")); err != nil {
		return "", err
	}
	args := []string{"-c", `cd "$0" && exec "$@" <input >output 2>&1`, u.work.Path(), u.next.Path("postgres"), "--single", "-D", u.to.Path()}
	for _, setting := range []string{
		"exit_on_error=on", "archive_mode=off", "default_transaction_read_only=off", "statement_timeout=0", "search_path=pg_catalog",
		"synchronous_commit=local", "logging_collector=off", "log_destination=stderr",
	} {
		args = append(args, "-c", setting)
	}
	err := u.run("/bin/sh", append(args, "--", database)...)
	output, _ := u.work.Read("output") // it is missing only after an error
	if all := loggedError.FindAllStringSubmatch(output, -1); err != nil && all != nil {
		err = errors.New(all[0][1])
	}
	return output, err
}

// changesICU reports whether the new version sorts by other rules. old is the result of icuQuery.
func (u *upgrader) changesICU(old string) (bool, error) {
	if old == "" {
		return false, nil
	}
	output, err := u.single("template1", icuQuery)
	found := icuVersion.FindStringSubmatch(output)
	return found != nil && found[1] != old, err // without ICU, pg_upgrade refuses what needs it
}

// rebuildIndexes runs before any client can use the new data. A failure leaves the old data in
// service.
func (u *upgrader) rebuildIndexes() error {
	for _, database := range u.resorted {
		if _, err := u.single(database, rebuildScript); err != nil {
			return fmt.Errorf("rebuild the indexes of the database %q for the new version of ICU: %w", database, err)
		}
	}
	return nil
}
