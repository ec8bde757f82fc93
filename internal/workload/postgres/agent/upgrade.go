package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
)

// This file runs pg_upgrade. It copies the files, so the old directory stays whole for the way back.

// upgradePlan has the facts of the present database with which the new one must be initialized.
type upgradePlan struct {
	token                    string // of the request that has checked it
	superuser                string // the first role
	encoding, collate, ctype string
	// resorted are the databases whose indexes must be rebuilt if they use ICU, because the new
	// version has another.
	resorted []string
}

// upgrader runs pg_upgrade once, for the check or for the upgrade itself.
type upgrader struct {
	upgradePlan
	old, next pgdata.Programs
	from, to  pgdata.Directory
	work      pgdata.Directory // has the sockets, which only PostgreSQL's account can reach
	// run runs a program to its end.
	run func(path string, args ...string) error
}

// upgrade makes the new data from the directory of the last primary.
func (s *supervisor) upgrade(ctx context.Context, order rule.Replacement) (newData, error) {
	plan := s.errands.plan.Load()
	if plan == nil || plan.token != order.ID || !s.isRecordedPrimary() {
		return newData{}, errors.New("the primary has changed since the check: try again")
	}
	if err := s.checkShutDown(ctx); err != nil {
		return newData{}, err
	}
	next, err := pgdata.FindPrograms(s.dir.Owner(), s.config.bin, order.Major)
	if err != nil {
		return newData{}, err
	}
	u := &upgrader{
		upgradePlan: *plan, old: s.programs, next: next,
		from: s.dir, to: s.dir.Beside(pgdata.StagedEnding), work: pgdata.NewDirectory(s.run.Path("upgrade"), s.dir.Owner()),
		run: func(path string, args ...string) error {
			p, failed := s.launch(path, args, "")
			if failed != nil {
				return failed
			}
			return s.await(ctx, p, s.whileOrdered(ctx, order))
		},
	}
	defer os.RemoveAll(u.work.Path()) //nolint:errcheck // it ends with the instance at the latest
	if err = s.withNewWAL(s.dir.WALHome(), u.initialize); err != nil {
		return newData{}, err
	}
	// A server that was killed after its last checkpoint leaves its lock, on which pg_upgrade fails.
	if err = errors.Join(s.dir.Remove("postmaster.pid"), s.dir.Remove(standbyFile)); err != nil {
		return newData{}, err
	}
	err = u.execute("--jobs=2")
	unmarked := s.dir.Write(standbyFile, "")
	if err = errors.Join(err, unmarked); err != nil {
		return newData{}, err
	}
	if err = u.rebuildIndexes(); err != nil {
		return newData{}, err
	}
	// pg_upgrade syncs before its last start of the new server, without which that cannot be a standby.
	if err = u.run(next.Path("initdb"), "--sync-only", "--pgdata", u.to.Path()); err != nil {
		return newData{}, err
	}
	made := newData{detail: fmt.Sprintf("it was upgraded from PostgreSQL %d to %d", u.old.Major, next.Major)}
	s.programs = next
	made.Data, err = s.enroll(u.to)
	return made, err
}

// checkShutDown refuses a directory that may lack a commit, or that pg_upgrade would have to recover.
func (s *supervisor) checkShutDown(ctx context.Context) error {
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	if err != nil {
		return err
	}
	end, err := s.readWAL(ctx)
	if err != nil {
		return err
	}
	if s.record.Final == 0 || !control.StoppedAsPrimary() || !s.record.HasAllAlone(s.self.Member, end.Point) {
		return errors.New("the primary has not shut down cleanly: try again")
	}
	return nil
}

// initialize makes an empty database of the new version with the configuration of the old one.
func (u *upgrader) initialize(args ...string) error {
	control, err := pgwal.ReadControlFile(u.from.Owner(), u.old, u.from.Path())
	if err != nil {
		return err
	}
	if err = u.to.Renew(); err != nil {
		return err
	}
	args = append(args, "--pgdata", u.to.Path(), "--username="+u.superuser, "--auth=reject", "--no-sync", "--encoding="+u.encoding,
		"--locale=C", "--lc-collate="+u.collate, "--lc-ctype="+u.ctype, fmt.Sprint("--wal-segsize=", pgdata.ParseNumber(control["Bytes per WAL segment"])>>20))
	switch {
	case control["Data page checksum version"] != "0":
		args = append(args, "--data-checksums")
	case u.next.Major >= 18:
		args = append(args, "--no-data-checksums")
	}
	if err = u.run(u.next.Path("initdb"), args...); err != nil {
		return err
	}
	return u.takeConfiguration()
}

func (u *upgrader) takeConfiguration() error {
	for _, name := range []string{pgconf.MainFile, pgconf.AlteredFile, pgconf.AccessFile, "pg_ident.conf", pgconf.OwnFile, backrest.OriginFile} {
		if !u.from.Has(name) {
			continue
		}
		text, err := pgconf.ReadAsOwner(u.from, u.from.Below(name).Path())
		if err != nil {
			return err
		}
		if err = u.to.Write(name, text); err != nil {
			return err
		}
	}
	if err := u.from.ShareOwnFiles(u.to); err != nil {
		return err
	}
	out, err := u.to.Owner().CombinedOutput(u.next.Path("postgres"), "-C", "port", "-D", u.to.Path())
	if err != nil {
		return fmt.Errorf("PostgreSQL %d refuses the settings: %s", u.next.Major, refusedSettings(out, err))
	}
	return nil
}

var settingComplaint = regexp.MustCompile(`(?m)(?:LOG|FATAL): +(.*?)(?: in file "[^"]*/([^"/]*)" line \d+)?$`)

// refusedSettings returns the first complaint of a server that has not accepted its files.
func refusedSettings(out string, failure error) string {
	complaint := settingComplaint.FindStringSubmatch(out)
	switch {
	case complaint == nil:
		return failure.Error()
	case complaint[2] == pgconf.OwnFile:
		return complaint[1] + " in the property " + postgres.PropParameters
	}
	return strings.TrimSuffix(complaint[1]+" in "+complaint[2], " in ")
}

// execute runs pg_upgrade. The servers that it starts admit only PostgreSQL's account, and archive
// nothing. The old one removes no WAL, which it may still have to archive or send.
func (u *upgrader) execute(more ...string) error {
	if err := u.work.Renew(); err != nil {
		return err
	}
	if err := u.work.Write("hba", "local all all trust\n"); err != nil {
		return err
	}
	options := "-c hba_file=" + u.work.Below("hba").Path() + " -c ssl=off -c archive_mode=off -c logging_collector=off -c log_destination=stderr" +
		" -c default_transaction_read_only=off -c statement_timeout=0 -c lock_timeout=0 -c idle_in_transaction_session_timeout=0"
	args := []string{
		"-c", `cd "$0" && exec "$@" >output 2>&1`, u.work.Path(), u.next.Path("pg_upgrade"), "--username=" + u.superuser, "--socketdir=" + u.work.Path(),
		"--old-bindir=" + u.old.Dir, "--old-datadir=" + u.from.Path(), "--old-options=" + options + " -c wal_keep_size=1TB -c wal_log_hints=on",
		"--new-bindir=" + u.next.Dir, "--new-datadir=" + u.to.Path(), "--new-options=" + options,
	}
	err := u.run("/bin/sh", append(args, more...)...)
	if err == nil {
		return u.to.RemoveAll("pg_upgrade_output.d")
	}
	output, _ := u.work.Read("output") // it only improves the message
	if cause := upgradeFailure(output, u.readReport); cause != "" {
		return errors.New("pg_upgrade: " + cause)
	}
	return err
}

// readReport reads a file that pg_upgrade has named. It is deleted afterwards.
func (u *upgrader) readReport(path string) string {
	if name, inside := strings.CutPrefix(path, u.to.Path()+"/"); inside {
		text, _ := u.to.Read(name) // it only improves the message
		return text
	}
	text, _ := u.work.Read(filepath.Base(path)) // likewise
	return text
}

var (
	passedUpgradeStep = regexp.MustCompile(`(?s)^.*(\bok\n|-{10}\n)`)
	listedProblems    = regexp.MustCompile(`(?s)\s*A\s+list\s+of\s[^:]*:\s*(\S[^\n]*\.txt).*`)
	consultedLog      = regexp.MustCompile(`(?s)\s*Consult the last few lines of "([^"]*)".*`)
	loggedError       = regexp.MustCompile(`(?m)(?:FATAL|ERROR): +(.*)`)
)

// maxUpgradeFailure limits the bytes of a cause, which may list any number of objects.
const maxUpgradeFailure = 1000

// upgradeFailure shortens the output of pg_upgrade to a clause, with what its files add.
func upgradeFailure(output string, read func(path string) string) string {
	if !strings.Contains(output, "Failure, exiting") {
		return ""
	}
	text := strings.NewReplacer("Failure, exiting", "", "*failure*", ":", " fatal\n", ":").Replace(passedUpgradeStep.ReplaceAllString(output, ""))
	if file := listedProblems.FindStringSubmatch(text); file != nil {
		text = strings.TrimSuffix(text, file[0]) + " " + read(file[1])
	} else if file = consultedLog.FindStringSubmatch(text); file != nil {
		text = strings.TrimSuffix(text, file[0])
		if all := loggedError.FindAllStringSubmatch(read(file[1]), -1); all != nil {
			text += " " + all[len(all)-1][1]
		}
	}
	text = strings.ReplaceAll(strings.Join(strings.Fields(text), " "), " :", ":")
	return strings.ToValidUTF8(text[:min(len(text), maxUpgradeFailure)], "")
}

// liveArguments make pg_upgrade check a server that runs. The new server needs another port, although
// it listens only on a socket.
func liveArguments(port int) []string {
	return []string{"--check", "--old-port=" + strconv.Itoa(port), "--new-port=" + strconv.Itoa(port^1)}
}
