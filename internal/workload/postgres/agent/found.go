package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
)

// This file makes the first member of a database. Its record is stored before the directory becomes
// a member, and has Term 0. So an interrupted attempt can go on, and a second one cannot begin.

// createRole is one line, because single-user mode ends a statement at a line break.
const createRole = `do $$ begin if not exists (select from pg_roles where rolname = '` + postgres.Role + `') then create role ` +
	postgres.Role + `; end if; alter role ` + postgres.Role + " superuser replication login; end $$\n"

const noRecord = "the cluster has no record of which instance has the latest data"

// found is the step of an instance without a member, in a clone whose record names no primary. A
// database that has had data is never made a second time.
func (s *supervisor) found(ctx context.Context, held holding) (statement, error) {
	empty := postgres.Report{State: postgres.Empty}
	creating := "creating the database"
	if s.config.restores() {
		creating = "restoring the database"
	}
	switch {
	case s.decoded.Replacement != nil:
		return s.object(empty, s.replacementObjection()), nil
	case held == holdsRemains:
		return statement{}, cmp.Or(s.dir.CheckWALDisk(), fmt.Errorf("%s is incomplete, so it waits for a primary to copy", s.dir.Path()))
	case s.record == nil && s.view.HadData:
		return s.object(empty, "it lacks the data that the database has had"), nil
	case held == holdsAdoptable:
		return s.founded(ctx, "adopting the database", s.adopt)
	case s.config.adopts():
		return statement{}, fmt.Errorf("there is no database to adopt in %s", s.dir.Path())
	case s.record != nil:
		return s.founded(ctx, creating, s.create)
	case s.config.adopter != "":
		return s.object(empty, "it has no data, and waits for the database of "+s.peer(s.config.adopter).Name), nil
	}
	for _, p := range s.view.Peers {
		r := postgres.DecodeReport(p.Attributes[postgres.ReportAttribute(s.config.clone)])
		if p.Node != s.config.node && (r == nil || r.State != postgres.Empty) {
			return s.object(empty, "it has no data, and "+p.Name+" has not shown that it has none"), nil
		}
	}
	if s.view.Peers[0].Node != s.config.node {
		return s.object(empty, "it has no data yet"), nil
	}
	return s.founded(ctx, creating, s.create)
}

// founded runs a way to make the first member.
func (s *supervisor) founded(ctx context.Context, what string, way func(context.Context) error) (statement, error) {
	now := s.object(postgres.Report{State: postgres.Starting, Detail: what}, "it is "+what)
	return now, s.attempt(ctx, now, way)
}

// create makes a new database beside the data directory, which is empty.
func (s *supervisor) create(ctx context.Context) error {
	staged := s.dir.Beside(pgdata.StagedEnding)
	if m, err := staged.Marker(); err == nil && s.record != nil && m.Member == s.record.Primary {
		return s.dir.Install(false)
	}
	if err := staged.Renew(); err != nil {
		return err
	}
	if err := s.initialize(ctx, staged); err != nil {
		return err
	}
	m, err := s.newMarker(staged)
	if err == nil {
		err = staged.Mark(m)
	}
	if err == nil {
		err = s.storeFirst(ctx, m)
	}
	if err != nil {
		return err
	}
	return s.dir.Install(false)
}

// initialize fills an empty directory with a database that has postgres.Role.
func (s *supervisor) initialize(ctx context.Context, d pgdata.Directory) error {
	if s.config.restores() {
		return s.restoreFirst(ctx, d)
	}
	err := s.withNewWAL(s.config.storage.wal, func(args ...string) error {
		return s.runTool(ctx, s.programs.Path("initdb"), "", append(args, "--pgdata", d.Path(), "--username", postgres.Superuser,
			"--data-checksums", "--encoding=UTF8", "--locale=C.UTF-8", "--auth-local=peer", "--auth-host=scram-sha-256")...)
	})
	if err != nil {
		return err
	}
	return s.addRole(ctx, d)
}

// adopt makes an existing database the first member.
func (s *supervisor) adopt(ctx context.Context) error {
	if faults := adoptionFaults(s.dir, s.programs); faults != nil {
		return errors.New(faults[0])
	}
	if err := s.takeConfiguration(ctx); err != nil {
		return err
	}
	if err := s.addRole(ctx, s.dir); err != nil {
		return err
	}
	m, err := s.newMarker(s.dir)
	if err == nil {
		err = s.storeFirst(ctx, m)
	}
	if err != nil {
		return err
	}
	return s.dir.Mark(m)
}

// addRole creates postgres.Role in a database that no server runs.
func (s *supervisor) addRole(ctx context.Context, d pgdata.Directory) error {
	return s.runTool(ctx, s.programs.Path("postgres"), createRole, "--single", "-D", d.Path(), "-c", "exit_on_error=on",
		"-c", "synchronous_commit=local", "-c", "default_transaction_read_only=off", "postgres")
}

// newMarker returns a marker for the first member of a new epoch.
func (s *supervisor) newMarker(d pgdata.Directory) (pgdata.Marker, error) {
	control, err := pgwal.ReadControlFile(d.Owner(), s.programs, d.Path())
	return pgdata.Marker{Member: newMember(s.config.node), System: control.System(), Epoch: pgdata.NewID()}, err
}

func (s *supervisor) storeFirst(ctx context.Context, m pgdata.Marker) error {
	if s.record != nil && s.record.Term != 0 {
		return errors.New("another instance has become the primary")
	}
	return s.store(ctx, rule.Record{System: m.System, Major: s.programs.Major, Epoch: m.Epoch, Primary: m.Member})
}

var dataDirectoryLine = regexp.MustCompile(`(?m)^\s*data_directory\s*=?\s*'([^']*)'`)

// debianConfiguration returns the directory in which Debian keeps the configuration of a database,
// or "".
func debianConfiguration(d pgdata.Directory) string {
	files, _ := filepath.Glob(fmt.Sprintf("/etc/postgresql/%d/*/postgresql.conf", d.Major())) // the pattern is valid
	for _, file := range files {
		text, _ := pgdata.NewDirectory(filepath.Dir(file), d.Owner()).Read("postgresql.conf") // then it is not this one
		if line := dataDirectoryLine.FindStringSubmatch(text); line != nil && filepath.Clean(line[1]) == d.Path() {
			return filepath.Dir(file)
		}
	}
	return ""
}

// takeConfiguration puts the configuration into the data directory, where copies include it. It
// keeps Debian from starting a second server there.
func (s *supervisor) takeConfiguration(ctx context.Context) error {
	if from := pgdata.NewDirectory(debianConfiguration(s.dir), s.dir.Owner()); from.Path() != "" {
		args := []string{"--recursive", "--dereference"}
		for _, name := range []string{"pg_hba.conf", "pg_ident.conf", "conf.d", "postgresql.conf"} {
			if from.Has(name) {
				args = append(args, filepath.Join(from.Path(), name))
			}
		}
		if err := s.copyInto(ctx, s.dir, args...); err != nil {
			return err
		}
		if err := from.Write("start.conf", "# clusd runs this database, with the configuration in its data directory.\ndisabled\n"); err != nil {
			return err
		}
		if err := s.runTool(ctx, "/bin/chmod", "", "a+r", filepath.Join(from.Path(), "start.conf")); err != nil {
			return err
		}
	}
	err := s.dir.Edit("postgresql.conf", pgconf.Without(func(name string) bool {
		return slices.Contains([]string{"data_directory", "hba_file", "ident_file", "external_pid_file"}, name) || strings.HasPrefix(name, "recovery_target")
	}))
	return err
}

// adoptionFaults says why a directory that never was a member cannot be adopted.
func adoptionFaults(d pgdata.Directory, p pgdata.Programs) (faults []string) {
	control, err := pgwal.ReadControlFile(d.Owner(), p, d.Path())
	if err != nil {
		return []string{err.Error()}
	}
	add := func(fault bool, text string) {
		if fault {
			faults = append(faults, d.Path()+" "+text)
		}
	}
	if err = pgdata.CheckUnused(d); err != nil {
		faults = append(faults, err.Error())
	}
	tablespaces, _ := os.ReadDir(filepath.Join(d.Path(), "pg_tblspc")) // the server reports its lack
	add(p.Major < postgres.OldestMajor, fmt.Sprintf("is of PostgreSQL %d: upgrade it to version %d or later", p.Major, postgres.OldestMajor))
	add(control.OfStandby() || d.Has(standbyFile) || d.Has("recovery.signal") || d.Has("backup_label"),
		"is a standby or a backup: adopt the directory of the primary")
	add(d.LacksWAL(), "has no WAL in pg_wal: mount its disk")
	if paths := d.UnreadableFiles(); paths != nil {
		faults = append(faults, fmt.Sprintf("the account %s cannot read %s, so no standby could be copied: move it away", d.Owner().Name, paths[0]))
	}
	add(len(tablespaces) > 0, "has tablespaces, which a copy could not replace safely: move their tables into the default one")
	add(control["wal_level setting"] == "minimal", "has wal_level minimal: start it once with wal_level replica")
	add(debianConfiguration(d) == "" && (!d.Has("postgresql.conf") || !d.Has("pg_hba.conf")), "lacks postgresql.conf or pg_hba.conf: copy them into it")
	return faults
}
