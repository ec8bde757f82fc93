package agent

import (
	"cmp"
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
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/backup"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

// This file recovers the files of a backup to the target, in a server that admits nobody.

//go:embed restore.sh
var restoreScript string

// errLimitsRaised asks for another attempt with the same backup.
var errLimitsRaised = errors.New("the original's limits were raised after the backup")

// holeError says that a sound replay has ended before the archive does. No backup that has begun
// earlier gets further.
type holeError struct {
	error
	after string // the last segment that was replayed
}

// replay runs the server. libraries is its shared_preload_libraries.
func (r *restoration) replay(ctx context.Context, libraries string) error {
	work := r.tool.Work
	script := fmt.Sprintf("from_repository() { %s \"$@\"; }\nwaldump=%s controldata=%s work=%s scratch=%t\n%s",
		backup.ShellWords(r.tool.Command(r.tool.StanzaFlag(), "archive-get")...), backup.ShellWords(r.programs.Path("pg_waldump")),
		backup.ShellWords(r.programs.Path("pg_controldata")), backup.ShellWords(work.Path()), r.scratch, restoreScript)
	err := errors.Join(work.RemoveAll("replayed", "missed", "failed", "failure", "again", "control"),
		work.Write("restore", script), work.Write("hba", "local all all reject\n"))
	if err != nil {
		return finalError{err}
	}
	settings := append(r.replaySettings(), "recovery_target_timeline="+r.timeline(ctx))
	target := r.targetSettings()
	run := func() replayEnd {
		return r.runServer(ctx, slices.Concat(settings, target, []string{"shared_preload_libraries=" + libraries}))
	}
	end := run()
	if libraries != "" && end.failed() && !strings.Contains(end.log, "database system was") {
		r.s.log("the replay goes on without the libraries %s: %v", libraries, end.cause())
		libraries = ""
		end = run()
	}
	// PostgreSQL knows that it has reached a time only when it meets a later commit.
	if end.short() && r.endsAtTarget(end) {
		if err = work.Write("again", ""); err != nil {
			return finalError{err}
		}
		target = nil
		end = run()
	}
	if err = r.judge(end); err != nil {
		return err
	}
	return r.checkTail(ctx, end)
}

// targetSettings returns the settings that stop the replay.
func (r *restoration) targetSettings() []string {
	switch {
	case r.lastWhole != nil && *r.lastWhole < r.backup.EndLSN:
		return []string{"recovery_target=immediate"}
	case r.lastWhole != nil:
		return []string{"recovery_target_lsn=" + r.lastWhole.String(), "recovery_target_inclusive=on"}
	case r.target.LSN != 0:
		return []string{"recovery_target_lsn=" + r.target.LSN.String(), "recovery_target_inclusive=off"}
	case !r.target.Time.IsZero():
		return []string{"recovery_target_time=" + r.target.Time.UTC().Format("2006-01-02 15:04:05.000000+00"), "recovery_target_inclusive=on"}
	}
	return nil
}

// libraries returns those that the original and the clone preload. An extension may have WAL
// records of its own.
func (r *restoration) libraries() string {
	const name = "shared_preload_libraries"
	var list []string
	printed, _ := r.dir.Owner().Query(r.programs.Path("postgres"), "-C", name, "-D", r.dir.Path(), "-c", "log_min_messages=fatal") // "" is none
	for _, s := range append([]postgres.Setting{{Name: name, Value: printed}}, r.config.parameters...) {
		for library := range strings.SplitSeq(s.Value, ",") {
			library = strings.TrimSpace(library)
			if s.Name == name && library != "" && !slices.Contains(list, library) {
				list = append(list, library)
			}
		}
	}
	return strings.Join(list, ",")
}

// timeline returns the recovery_target_timeline. PostgreSQL's own search ends at the first number
// without a history file, which a promotion that has failed may leave.
func (r *restoration) timeline(ctx context.Context) string {
	newest := pgwal.TimelineOfFile(r.lastWAL)
	if newest <= pgwal.TimelineOfFile(r.backup.FirstWAL)+1 {
		return "latest"
	}
	ctx, cancel := context.WithTimeout(ctx, backrest.VisitTime)
	defer cancel()
	name := fmt.Sprintf("%08X.history", newest)
	if _, err := r.tool.Ask(ctx, r.tool.StanzaFlag(), "archive-get", name, filepath.Join(r.tool.Work.Path(), "history")); err != nil {
		return "latest" // it may still reach the target
	}
	return fmt.Sprint(newest)
}

// plainSettings let a server run in the restored files on any node, without the original's
// configuration.
func (r *restoration) plainSettings() []string {
	segment := max(pgdata.ParseNumber(r.control["Bytes per WAL segment"])>>20, 1) // in MiB
	return []string{
		"config_file=" + os.DevNull, "hba_file=" + filepath.Join(r.tool.Work.Path(), "hba"), "ident_file=" + os.DevNull,
		fmt.Sprintf("min_wal_size=%dMB", 2*segment), fmt.Sprintf("max_wal_size=%dMB", max(1024, 4*segment)),
		"huge_pages=off", "dynamic_shared_memory_type=mmap", "max_wal_senders=0", "max_worker_processes=0",
		"wal_log_hints=on", "log_destination=stderr", "log_checkpoints=off", "lc_messages=C", "log_timezone=UTC", "timezone=UTC",
	}
}

func (r *restoration) replaySettings() []string {
	work := r.tool.Work.Path()
	prepared, locks := replayLimits(r.control)
	return append(r.plainSettings(),
		"listen_addresses=", "unix_socket_directories="+work, "hot_standby=off", "autovacuum=off", "max_logical_replication_workers=0",
		"restart_after_crash=off", "recovery_target_action=promote", "restore_command=/bin/sh "+filepath.Join(work, "restore")+" %f %p",
		"track_commit_timestamp=on", // without it, the promotion deletes the original's timestamps
		fmt.Sprint("max_prepared_transactions=", prepared), fmt.Sprint("max_locks_per_transaction=", locks))
}

// replayLimits returns max_prepared_transactions and max_locks_per_transaction for a replay. Without
// hot_standby, it needs room only for the prepared transactions and their locks.
func replayLimits(original pgwal.ControlFile) (prepared, locks uint64) {
	const leastPrepared, leastLocks = 1000, 64
	own := pgdata.ParseNumber(original["max_prepared_xacts setting"])
	if own == 0 {
		return leastPrepared, leastLocks
	}
	prepared = max(own, leastPrepared)
	holders := own + pgdata.ParseNumber(original["max_connections setting"]) + pgdata.ParseNumber(original["max_worker_processes setting"]) +
		pgdata.ParseNumber(original["max_wal_senders setting"])
	return prepared, max(leastLocks, holders*pgdata.ParseNumber(original["max_locks_per_xact setting"])/prepared+1)
}

// launchServer starts PostgreSQL with its log in the work directory. If memory runs out, the kernel
// should end this server first.
func (r *restoration) launchServer(mode, settings []string, input string) (*pgdata.Process, error) {
	const wrapper = `exec 2>"$0"; echo 1000 >/proc/self/oom_score_adj; exec "$@" >/dev/null`
	args := slices.Concat([]string{"-c", wrapper, filepath.Join(r.tool.Work.Path(), "log"), r.programs.Path("postgres")}, mode)
	args = append(args, "-D", r.dir.Path())
	for _, setting := range settings {
		args = append(args, "-c", setting)
	}
	if input != "" {
		args = append(args, "postgres")
	}
	return r.s.launch("/bin/sh", args, input)
}

// runServer runs the server until it has promoted itself or failed.
func (r *restoration) runServer(ctx context.Context, settings []string) replayEnd {
	p, err := r.launchServer(nil, settings, "")
	if err != nil {
		return replayEnd{err: finalError{err}}
	}
	err = r.watch(ctx, p, func() string {
		if lock, _ := r.dir.Read("postmaster.pid"); strings.Contains(lock, "\nready") {
			p.Signal(syscall.SIGINT)
		}
		return fmt.Sprintf("replaying the WAL at %s, which ends at %s", cmp.Or(r.lastListed("replayed"), r.backup.FirstWAL), r.lastWAL)
	})
	end := r.readEnd(err)
	if line := lastCommitLine.FindStringSubmatch(end.log); line != nil {
		r.lastCommit, _ = postgres.ParseRestoreTime(line[1]) // then it is unknown
	}
	return end
}

// lastListed returns the highest name of a segment in a list of the script, or "".
func (r *restoration) lastListed(list string) string {
	text, _ := r.tool.Work.Read(list) // it is missing while it is empty
	return slices.Max(append(strings.Fields(text), ""))
}

var (
	lastCommitLine  = regexp.MustCompile(`last completed transaction was at log time (.*)`)
	recoveryFailure = regexp.MustCompile(`(?:FATAL|PANIC): +(.*)(?:\n.* DETAIL: +(.*))?`)
)

// replayEnd is how a server has ended.
type replayEnd struct {
	err      error
	log      string
	replayed string // the last segment that it has fetched
	missed   string // a later segment that it has not found, or ""
	failure  string // why the script could not give it a file
}

func (r *restoration) readEnd(err error) replayEnd {
	work := r.tool.Work
	end := replayEnd{err: err, replayed: r.lastListed("replayed")}
	end.log, _ = work.Read("log") // without it, a failure is only explained less well
	if said, unread := work.Read("failure"); unread == nil {
		end.failure = cmp.Or(backrest.Cause(said, r.source), "the repository cannot be read")
	}
	missed, _ := work.Read("missed") // it is missing while it is empty
	for name := range strings.FieldsSeq(missed) {
		if placeOfSegment(name) > placeOfSegment(end.replayed) {
			end.missed = name
		}
	}
	return end
}

// placeOfSegment returns the name of a segment without its timeline.
func placeOfSegment(name string) string { return name[min(len(name), 8):] }

// failed reports whether the server has failed by itself.
func (e replayEnd) failed() bool { return e.err != nil && !errors.As(e.err, new(finalError)) }

// short reports whether the WAL has ended before the target time.
func (e replayEnd) short() bool {
	return e.failed() && strings.Contains(e.log, "recovery ended before configured recovery target")
}

func (e replayEnd) cause() error {
	if fatal := recoveryFailure.FindStringSubmatch(e.log); fatal != nil && e.failed() {
		return errors.New(strings.TrimSuffix(fatal[1]+": "+fatal[2], ": "))
	}
	return e.err
}

// hole says why the replay has not read the whole archive, or returns "". PostgreSQL takes a missing
// segment or a damaged record for the end. Only after a sound segment does it ask for the next.
func (r *restoration) hole(end replayEnd) string {
	switch {
	case end.failure != "":
		return end.failure
	case end.replayed == "":
		return r.backup.FirstWAL + " is missing"
	case end.missed == "":
		return end.replayed + " is damaged"
	case end.replayed < r.lastWAL:
		return "the segment after " + end.replayed + " is missing"
	}
	return ""
}

// endsAtTarget reports whether the target is the last moment that the archive has.
func (r *restoration) endsAtTarget(end replayEnd) bool {
	target := r.target.Time.Truncate(time.Microsecond)
	if target.IsZero() || !consistent(end.log) {
		return false
	}
	return target.Equal(r.lastCommit) || r.hole(end) == "" && !target.After(r.earliest)
}

func consistent(log string) bool { return strings.Contains(log, "consistent recovery state reached") }

// judge returns nil if the server has replayed all up to the target, and has shut down cleanly.
func (r *restoration) judge(end replayEnd) error {
	hole := r.hole(end)
	switch {
	case end.err != nil && !end.failed():
		return end.err
	case end.short() && hole == "":
		return finalError{r.explainShort()}
	case end.short(), end.err == nil && r.target.IsEnd() && hole != "":
		return r.explainHole(end, hole)
	case end.err != nil:
		return r.explainFailure(end)
	}
	if text, err := r.tool.Work.Read("control"); err == nil {
		if last, damaged := pgwal.ParseControlFile(text); damaged == nil {
			r.control = last
		}
	}
	control, err := pgwal.ReadControlFile(r.dir.Owner(), r.programs, r.dir.Path())
	if err == nil && !control.StoppedAsPrimary() {
		err = errors.New("the server has stopped before the end of its recovery")
	}
	return err
}

// explainShort describes a target that lies after the end of a complete archive.
func (r *restoration) explainShort() error {
	if r.target.LSN != 0 {
		return fmt.Errorf("the archive ends before %s, in the segment %s: give an earlier LSN, or none", r.target.LSN, r.lastWAL)
	}
	last, what := r.earliest, "that backup"
	if !r.lastCommit.IsZero() {
		what = "the commit at " + r.lastCommit.Format(time.RFC3339Nano)
	}
	if r.lastCommit.After(last) {
		last = r.lastCommit
	}
	if r.successor != "" {
		return fmt.Errorf("the archive ends with %s: give the time %s or an earlier one; %s", what, last.Format(time.RFC3339Nano), r.successor)
	}
	return fmt.Errorf("the archive ends with %s: give the time %s, an earlier one, or none", what, last.Format(time.RFC3339Nano))
}

func (r *restoration) explainHole(end replayEnd, hole string) error {
	if !consistent(end.log) || r.lastCommit.Before(r.backup.Ended) { // an older backup finds a time that works
		return fmt.Errorf("the archive has a hole, because %s", hole)
	}
	return holeError{fmt.Errorf("the archive has a hole, because %s: give the time %s, an earlier one, or one after a later backup",
		hole, r.lastCommit.Format(time.RFC3339Nano)), end.replayed}
}

func (r *restoration) explainFailure(end replayEnd) error {
	if last, err := pgwal.ReadControlFile(r.dir.Owner(), r.programs, r.dir.Path()); err == nil {
		prepared, locks := replayLimits(last)
		hadPrepared, hadLocks := replayLimits(r.control)
		if prepared >= hadPrepared && prepared*locks > hadPrepared*hadLocks {
			r.control = last
			return errLimitsRaised
		}
	}
	if end.failure != "" || end.missed != "" && !consistent(end.log) {
		return fmt.Errorf("the archive has a hole, because %s", cmp.Or(end.failure, end.missed+" is missing"))
	}
	return end.cause()
}
