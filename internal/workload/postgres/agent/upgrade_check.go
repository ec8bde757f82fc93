package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
)

// This file checks an upgrade while the database serves.

const (
	// upgradeCheckTime limits a check. Its duration grows with the number of databases and objects.
	upgradeCheckTime = 30 * time.Minute
	// firstWithSlots is the first version from which pg_upgrade keeps logical slots and subscriptions.
	firstWithSlots = 17
)

const upgradeQuery = `select (select rolname from pg_authid where oid = 10), pg_encoding_to_char(encoding), datcollate, datctype,
	(select sum(pg_database_size(oid)) from pg_database), (select count(*) from pg_tablespace where spcname !~ '^pg_'),
	(select string_agg(slot_name, ', ') from pg_replication_slots where slot_type = 'logical' and not temporary),
	(select string_agg(subname, ', ') from pg_subscription)
	from pg_database where datname = 'template0'`

// checkUpgrade checks that this node could run the new version. The primary also runs the checks of
// pg_upgrade.
func (s *supervisor) checkUpgrade(ctx context.Context, req postgres.ReplaceRequest) (facts postgres.ReplaceFacts, err error) {
	ctx, cancel := context.WithTimeout(ctx, upgradeCheckTime)
	defer cancel()
	now := s.situation.Load()
	next, err := findUpgradePrograms(s.dir.Owner(), now.config, req.Major)
	if err != nil {
		return facts, err
	}
	c := s.localSession()
	defer c.Close()
	rows, err := c.Run(ctx, upgradeQuery)
	if err != nil {
		return facts, fmt.Errorf("ask its server: %w", err)
	}
	if len(rows) != 1 {
		return facts, errors.New("the database template0 is missing")
	}
	row := rows[0]
	size, tablespaces := pgdata.ParseNumber(row[4]), pgdata.ParseNumber(row[5])
	slots, subscriptions := row[6], row[7]
	if tablespaces != 0 {
		return facts, errors.New("the database has tablespaces: move their tables into the default one")
	}
	need := size + size/10 + 2*pgdata.PromotionRoom
	if room, unknown := s.dir.Room(); unknown == nil && room < need {
		return facts, fmt.Errorf("the new data needs %d MiB beside %s, but %d MiB are free: make room", need>>20, s.dir.Path(), room>>20)
	}
	facts.Present, facts.Missing = compareLibraries(now.Programs, next)
	if !now.Primary {
		return facts, nil
	}
	if slots != "" && now.Programs.Major < firstWithSlots {
		facts.Notes = append(facts.Notes, "the upgrade drops these logical slots: "+slots)
	}
	if subscriptions != "" && now.Programs.Major < firstWithSlots {
		facts.Notes = append(facts.Notes, "the upgrade disables these subscriptions, and forgets their positions: "+subscriptions)
	}
	if now.Programs.Major >= firstWithSlots {
		if err = s.checkIdleSlots(ctx, c, &facts); err != nil {
			return facts, err
		}
	}
	sorted, err := s.checkDatabases(ctx, c)
	if err != nil {
		return facts, err
	}
	icu, err := c.Row(ctx, 1, icuQuery)
	if err != nil {
		return facts, fmt.Errorf("ask for the version of ICU: %w", err)
	}
	plan := upgradePlan{token: req.Token, superuser: row[0], encoding: row[1], collate: row[2], ctype: row[3]}
	changesICU, err := s.checkLive(ctx, now, plan, next, icu[0])
	if err != nil {
		return facts, err
	}
	if changesICU && sorted != nil {
		plan.resorted = sorted
		facts.Notes = append(facts.Notes, "the new version has another ICU, so the stop also rebuilds the indexes that use it in: "+strings.Join(sorted, ", "))
	}
	s.errands.plan.Store(&plan)
	return facts, nil
}

// earlyTableQuery finds a table of a user that has the OID of a system object. Single-user mode gives
// such OIDs before the first start.
const earlyTableQuery = `select c.oid::regclass from pg_class c join pg_namespace n on n.oid = relnamespace
	where c.oid < 16384 and relkind in ('r', 'm') and nspname not in ('pg_catalog', 'information_schema') limit 1`

var connectionQuoter = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

// checkDatabases refuses a table that pg_upgrade would leave empty without a word. It returns the
// databases that sort by ICU.
func (s *supervisor) checkDatabases(ctx context.Context, c *pgclient.Session) (sorted []string, err error) {
	databases, err := c.Run(ctx, "select datname from pg_database where datallowconn order by 1")
	if err != nil {
		return nil, fmt.Errorf("list the databases: %w", err)
	}
	for _, database := range databases {
		rows, failed := s.queryDatabase(ctx, database[0], "select ("+earlyTableQuery+"), "+defaultIsICU+" or exists ("+sortsByICU+")")
		if failed != nil {
			return nil, failed
		}
		if table := rows[0][0]; table != "" {
			return nil, fmt.Errorf("pg_upgrade would empty the table %s of the database %q, which has the OID of a system object: copy its rows into a new table",
				table, database[0])
		}
		if rows[0][1] == "t" {
			sorted = append(sorted, database[0])
		}
	}
	return sorted, nil
}

// findUpgradePrograms returns the installation of the new version, if the backups can follow it.
func findUpgradePrograms(owner *pgdata.Account, c *config, major int) (pgdata.Programs, error) {
	next, err := pgdata.FindPrograms(owner, c.bin, major)
	if err != nil && c.bin != "" {
		return next, fmt.Errorf("%w, and list both directories in %s, as OLD:NEW", err, postgres.PropBinDirectory)
	}
	if err != nil {
		return next, err
	}
	if _, err = os.Stat(next.Path("pg_upgrade")); err != nil {
		return next, fmt.Errorf("%s lacks the program pg_upgrade: install it", next.Dir)
	}
	if c.backup.Repository.Location == "" {
		return next, nil
	}
	printed, _ := owner.Query("/usr/bin/env", "PATH="+os.Getenv("PATH"), "pgbackrest", "version") // "" is refused
	return next, backrest.CheckVersion(printed, major)
}

// compareLibraries says which libraries of the old version the new one has. Debian, the RPMs and a
// build from source all keep them in lib beside bin, or in its subdirectory postgresql.
func compareLibraries(old, next pgdata.Programs) (present, missing []string) {
	for _, dir := range []string{"../lib", "../lib/postgresql"} {
		names, _ := pgdata.NewDirectory(old.Path(dir), nil).Names() // one of the two is missing
		for _, name := range names {
			switch {
			case filepath.Ext(name) != ".so":
			case pgdata.NewDirectory(next.Path("../lib"), nil).Has(name), pgdata.NewDirectory(next.Path("../lib/postgresql"), nil).Has(name):
				present = append(present, name)
			default:
				missing = append(missing, name)
			}
		}
	}
	return present, missing
}

// checkLive runs pg_upgrade --check on the running primary and a scratch database. icu is the
// result of icuQuery.
func (s *supervisor) checkLive(ctx context.Context, now *situation, plan upgradePlan, next pgdata.Programs, icu string) (changesICU bool, err error) {
	u := &upgrader{
		upgradePlan: plan, old: now.Programs, next: next,
		from: s.dir, to: s.dir.Beside(pgdata.DisposableEnding + pgdata.NewID()), work: pgdata.NewDirectory(s.run.Path("upgrade-check"), s.dir.Owner()),
		run: func(path string, args ...string) error {
			p, failed := s.launch(path, args, "")
			if failed != nil {
				return failed
			}
			defer p.Signal(syscall.SIGKILL)
			return p.Wait(ctx)
		},
	}
	defer func() {
		if pid := u.to.RunningServer(); pid != 0 { // pg_upgrade was killed
			_ = syscall.Kill(int(pid), syscall.SIGQUIT) // it may just have ended
		}
		err = errors.Join(err, u.to.Discard(), os.RemoveAll(u.work.Path()))
	}()
	if err = u.initialize(); err != nil {
		return false, err
	}
	defer s.errands.checker.Store(nil)
	if err = s.admitChecker(ctx, plan.superuser); err != nil {
		return false, err
	}
	if err = u.execute(liveArguments(now.config.port)...); err != nil {
		return false, err
	}
	return u.changesICU(icu)
}

// admitChecker lets PostgreSQL's account log on as the first role, on which pg_upgrade insists.
func (s *supervisor) admitChecker(ctx context.Context, superuser string) (err error) {
	s.errands.checker.Store(&superuser)
	s.wake()
	c := s.localSession()
	c.User = superuser
	defer c.Close()
	for began := time.Now(); ctx.Err() == nil; task.Pause(ctx, task.QuickTick) {
		_, err = c.Rows(ctx, "select")
		if err == nil || time.Since(began) > callTime {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("pg_upgrade must log on as the role %s: %w", superuser, err)
	}
	return ctx.Err()
}
