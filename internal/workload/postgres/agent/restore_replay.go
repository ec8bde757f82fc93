package agent

import (
	"context"
	_ "embed" // for the script
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
)

//go:embed restore.sh
var restoreScript string

// replay recovers the restored files to the target, in a server that admits nobody.
func (r *restoration) replay(ctx context.Context, original controlFile) error {
	work := r.tool.work
	script := fmt.Sprintf("from_repository() { %s \"$@\"; }\nwaldump=%s work=%s\n%s",
		shellWords(r.tool.command(r.tool.stanzaFlag(), "archive-get")...), shellWords(r.s.programs.path("pg_waldump")),
		shellWords(work.path), restoreScript)
	if err := errors.Join(work.write("restore", script), work.write("hba", "local all all reject\n")); err != nil {
		return err
	}
	logged := []string{"-c", `exec "$@" 2>"$0"`, filepath.Join(work.path, "log"), r.s.programs.path("postgres")}
	p, err := r.s.launch("/bin/sh", append(logged, r.serverArguments(original)...), "")
	if err != nil {
		return err
	}
	err = r.s.await(ctx, p, func() error {
		if lock, _ := r.dir.read("postmaster.pid"); strings.Contains(lock, "\nready") {
			p.Signal(syscall.SIGINT)
		}
		return r.show(ctx, fmt.Sprintf("replaying the WAL at %s, which ends at %s", r.replayed(), r.lastWAL))
	})
	if said, unread := work.read("failure"); unread == nil {
		return errors.New(backRestCause(said, r.tool.repository))
	}
	return r.judge(err)
}

// serverArguments leave out the original's configuration. A recovery without hot_standby needs none
// of its limits but that of prepared transactions.
func (r *restoration) serverArguments(original controlFile) []string {
	work := r.tool.work.path
	args := []string{"-D", r.dir.path, "--config-file=" + os.DevNull}
	for _, setting := range []string{
		"listen_addresses=", "unix_socket_directories=" + work, "hba_file=" + work + "/hba", "ident_file=" + os.DevNull, "ssl=off",
		"hot_standby=off", "archive_mode=off", "autovacuum=off", "max_worker_processes=0", "max_logical_replication_workers=0",
		"wal_log_hints=on", "restart_after_crash=off", "recovery_target_action=promote",
		fmt.Sprint("max_prepared_transactions=", max(number(original["max_prepared_xacts setting"]), 1000)),
		"restore_command=/bin/sh " + filepath.Join(work, "restore") + " %f %p",
		"logging_collector=off", "log_destination=stderr", "lc_messages=C",
		"log_min_messages=warning", "log_checkpoints=off", "timezone=UTC",
	} {
		args = append(args, "-c", setting)
	}
	if !r.target.IsZero() {
		args = append(args, "-c", "recovery_target_time="+r.target.Format("2006-01-02 15:04:05.000000+00"))
	}
	// An extension may have WAL records of its own.
	return append(args, arguments(slices.DeleteFunc(slices.Clone(r.s.config.parameters), func(p postgres.Setting) bool {
		return p.Name != "shared_preload_libraries"
	}))...)
}

// replayed returns the last segment that the server has fetched.
func (r *restoration) replayed() string {
	text, _ := r.tool.work.read("replayed") // it is missing at first
	return slices.Max(append(strings.Fields(text), r.backup.FirstWAL))
}

var (
	lastCommitLine  = regexp.MustCompile(`last completed transaction was at log time (.*)`)
	recoveryFailure = regexp.MustCompile(`(FATAL|PANIC): +(.*)`)
)

// judge explains the end of the server. PostgreSQL takes a hole in the archive for its end.
func (r *restoration) judge(failed error) error {
	log, _ := r.tool.work.read("log") // it only improves the message
	reached := "the backup " + r.backup.Label
	if line := lastCommitLine.FindStringSubmatch(log); line != nil {
		reached = "the commit at " + line[1]
		r.lastCommit, _ = postgres.ParseRestoreTime(line[1]) // then it is unknown
	}
	short := strings.Contains(log, "recovery ended before configured recovery target")
	switch fatal := recoveryFailure.FindStringSubmatch(log); {
	case (short || failed == nil && r.target.IsZero()) && r.replayed() < r.lastWAL:
		return fmt.Errorf("the archive has a hole after %s: give a time before %s, or after a later backup", r.replayed(), reached)
	case short:
		return fmt.Errorf("the archive ends with %s, before %s: give an earlier time, or none to restore all",
			reached, r.target.Format(time.RFC3339))
	case failed != nil && fatal != nil:
		return errors.New(fatal[2])
	case failed != nil:
		return failed
	}
	control, err := readControlFile(r.dir.owner, r.s.programs, r.dir.path)
	if err == nil && !control.stoppedAsPrimary() {
		err = errors.New("the server has stopped before the end of its recovery")
	}
	return err
}
