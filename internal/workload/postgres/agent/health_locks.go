package agent

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
)

// This file handles a lock on a catalog that keeps new sessions out. Open sessions still commit, and
// the standbys replay such a lock, so a failover is the wrong cure.

const (
	// lockNotAvailable is the code of a statement or a logon that has exceeded lock_timeout.
	lockNotAvailable = "55P03"
	// cureShown is how long the finding stays after clusd has ended a lock.
	cureShown = time.Minute
	// lockMemory is how long a lock that was seen explains a silent server. It outlasts one search.
	lockMemory = 10 * time.Second
)

// lockWatch is what the loop has found. Any goroutine may use it.
type lockWatch struct {
	last atomic.Pointer[catalogLock]
}

// catalogLock is an exclusive lock on a catalog, or a request for one, for which a reader waits.
type catalogLock struct {
	catalog, pid, holders string
	granted               bool
	overdue               bool // it has waited for reportTime, or was held by an idle session for hangTime
	seen                  time.Time
	ended                 bool // by clusd
}

// lockQuery finds such locks in the shared catalogs and in those of the database postgres. It reads
// no shared catalog, and so uses none of the usual views. No logon reads large objects.
const lockQuery = `with locks as (select * from pg_lock_status() where locktype = 'relation' and relation < 16384 and database in (0, %s))
	select relation::regclass, l.pid, granted,
		case when granted then state like 'idle in%%' and clock_timestamp() - state_change > '%d s'
			else clock_timestamp() - waitstart > '%d s' end,
		array_to_string(pg_blocking_pids(l.pid), ', ')
	from locks l left join pg_stat_get_activity(null) a on a.pid = l.pid
	where mode = 'AccessExclusiveLock' and relation::regclass::text !~ '^pg_largeobject' and exists
		(select from locks r where (r.database, r.relation) = (l.database, l.relation) and r.mode = 'AccessShareLock' and not r.granted)
	order by 4 desc nulls last, granted desc, waitstart limit 1`

func lockQueryFor(database string) string {
	return fmt.Sprintf(lockQuery, database, hangTime/time.Second, reportTime/time.Second)
}

// findLock returns the lock that keeps new sessions out, or nil.
//
// No session can log on while a shared catalog is locked, but that of the loop is open. A lock in the
// loop's own database can block its query. Then a session in another database can log on.
func (s *supervisor) findLock(ctx context.Context) *catalogLock {
	rows, err := s.local.Rows(ctx, lockQueryFor("(select datid from pg_stat_get_activity(pg_backend_pid()))"))
	if err != nil {
		other := s.localSession()
		other.Target += " dbname=template1"
		defer other.Close()
		rows, _ = other.Rows(ctx, lockQueryFor("(select oid from pg_database where datname = 'postgres')")) // then the server is silent
	}
	if len(rows) == 0 {
		return nil
	}
	row := rows[0]
	return &catalogLock{catalog: row[0], pid: row[1], granted: row[2] == "t", overdue: row[3] == "t", holders: row[4], seen: time.Now()}
}

// watchLocks looks for a lock that keeps new sessions out, and ends it if it is overdue. A holder that
// works is left alone. The functions of SQL that signal a session read a shared catalog.
func (s *supervisor) watchLocks(ctx context.Context) {
	lock := s.findLock(ctx)
	if lock == nil {
		return
	}
	if pid := pgdata.ParseNumber(lock.pid); lock.overdue && !s.env.InMaintenance() && s.dir.UsedBy(pid) {
		signal := unix.SIGINT
		if lock.granted {
			signal = unix.SIGTERM
		}
		lock.ended = unix.Kill(int(pid), signal) == nil
	}
	if lock.ended {
		detail, _ := lock.describe()
		s.log("%s", detail)
	}
	s.rescue.locks.last.Store(lock)
	s.rescue.locks.report(&s.findings)
}

func (l *catalogLock) describe() (detail, advice string) {
	switch {
	case l.ended && l.granted:
		return fmt.Sprintf("clusd has ended the idle process %s, whose lock on %s kept new sessions out", l.pid, l.catalog),
			"do not leave a transaction open that has locked a catalog"
	case l.ended:
		return fmt.Sprintf("clusd has cancelled the statement of process %s, which kept new sessions out while it waited to lock %s", l.pid, l.catalog),
			fmt.Sprintf("repeat it when the transaction of process %s has ended", l.holders)
	case l.pid == "":
		return fmt.Sprintf("new sessions wait, because a prepared transaction has locked %s", l.catalog), "commit it or roll it back in an open session"
	case l.granted:
		return fmt.Sprintf("new sessions wait, because process %s has locked %s", l.pid, l.catalog), "wait for the statement on the primary, or end its session"
	}
	return fmt.Sprintf("new sessions wait behind process %s, which waits to lock %s", l.pid, l.catalog),
		fmt.Sprintf("end the transaction of process %s", l.holders)
}

// explainsSilence reports whether a lock has kept new sessions out a moment ago.
func (w *lockWatch) explainsSilence() bool {
	lock := w.last.Load()
	return lock != nil && time.Since(lock.seen) < lockMemory
}

func (w *lockWatch) report(f *task.Findings) {
	var detail, advice string
	if lock := w.last.Load(); lock != nil && (w.explainsSilence() || lock.ended && time.Since(lock.seen) < cureShown) {
		detail, advice = lock.describe()
	}
	f.Set(postgres.CatalogLocked, detail, advice)
}

func isLockTimeout(err error) bool {
	refused := pgclient.RefusalIn(err)
	return refused != nil && refused.Code == lockNotAvailable
}
