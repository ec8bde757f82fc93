package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/resmon/types"
)

// trialTime limits one trial start.
const trialTime = 30 * time.Second

// trial finds out whether a server could run with some settings. It starts a postmaster in a
// directory that has only the control file. That loads the libraries, the certificate and the access
// rules, and gets its shared memory. Then it ends, because it finds no WAL.
type trial struct {
	dir          pgdata.Directory
	run          pgdata.RunDirectory
	programs     pgdata.Programs
	environ      []string
	tls          tlsConfig
	instances    int
	afterFailure bool   // the real server has failed to start
	control      string // the content of the control file

	// If the real server runs, these reach it and hold its settings.
	session *pgclient.Session
	current pgconf.Choices

	err error // a trial has had no outcome, so that no result counts
}

// try returns why a server cannot run with some choices, or "".
func (t *trial) try(ctx context.Context, c pgconf.Choices) string {
	if reason := cmp.Or(t.checkValues(c), t.checkLogDirectory(c), t.loadLibraries(ctx, c)); reason != "" {
		return reason
	}
	return t.start(ctx, c, pgconf.AccessFile)
}

// checkValues finds the values with which a server starts, but cannot do its work.
func (t *trial) checkValues(c pgconf.Choices) string {
	for _, s := range c.From(pgconf.FromFiles, pgconf.FromParameters, pgconf.FromAlter) {
		if err := postgres.CheckEffect(postgres.Setting{Name: s.Name, Value: c.Value(s.Name)}, t.instances); err != nil {
			return err.Error()
		}
	}
	slots, _ := t.dir.Beside("/pg_replslot").Names() // the server reports its lack
	if limit := pgdata.ParseNumber(c.Value("max_replication_slots")); limit > 0 && limit < uint64(len(slots)) {
		return "the server has more replication slots than that"
	}
	if t.tls.required() && c[pgconf.FromParameters+"ssl"]+c[pgconf.FromAlter+"ssl"] != "" && !c.Enables("ssl") {
		return tlsIsRequired
	}
	return ""
}

// checkLogDirectory stands in for the logging collector, which would put the trial into the log.
func (t *trial) checkLogDirectory(c pgconf.Choices) string {
	if !c.Enables("logging_collector") {
		return ""
	}
	path := pgconf.Absolute(t.dir.Path(), cmp.Or(c.Value("log_directory"), "log"))
	needed := path
	if _, err := os.Stat(path); err != nil { // the server creates one level
		needed = filepath.Dir(path)
	}
	if _, err := t.dir.Owner().Query("/usr/bin/test", "-w", needed+"/."); err != nil {
		return fmt.Sprintf("the account %s cannot write to %s", t.dir.Owner().Name, path)
	}
	return ""
}

// sessionLibraries are the settings that only a logon can try.
var sessionLibraries = []string{"local_preload_libraries", "session_preload_libraries"}

// loadLibraries logs on to the running server with the libraries that each session would load.
func (t *trial) loadLibraries(ctx context.Context, c pgconf.Choices) string {
	if t.session == nil || !slices.ContainsFunc(sessionLibraries, func(name string) bool { return c.Value(name) != "" }) {
		return ""
	}
	err := t.logOn(ctx, c)
	if err == nil {
		return ""
	}
	// The classes 53 and 57 are those of a server that is full, starts or stops.
	if answer := pgclient.RefusalIn(err); answer != nil &&
		!strings.HasPrefix(answer.Code, "53") && !strings.HasPrefix(answer.Code, "57") && t.logOn(ctx, nil) == nil {
		return answer.Message
	}
	t.err = cmp.Or(t.err, err)
	return ""
}

func (t *trial) logOn(ctx context.Context, c pgconf.Choices) error {
	with := *t.session
	with.AsClient = true
	for _, name := range sessionLibraries {
		with.Target += fmt.Sprintf(" %s='%s'", name, strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(c.Value(name)))
	}
	defer with.Close()
	return with.Connect(ctx)
}

// start runs the postmaster. rules is the path of its pg_hba.conf.
func (t *trial) start(ctx context.Context, c pgconf.Choices, rules string) (reason string) {
	if t.err != nil {
		return ""
	}
	scratch, err := os.MkdirTemp(t.run.Path(), "trial")
	if err == nil {
		if err = t.furnish(scratch, c); err == nil {
			reason, err = t.runPostmaster(ctx, scratch, t.overrides(scratch, c, rules))
		}
		err = errors.Join(err, os.RemoveAll(scratch))
	}
	t.err = err
	return reason
}

// furnish fills a directory of root, and then gives it to PostgreSQL's account.
func (t *trial) furnish(scratch string, c pgconf.Choices) error {
	issued, err := issueCertificate(pgdata.NewID(), nil, time.Now())
	if err != nil {
		return err
	}
	settings := slices.Concat(c.From(pgconf.FromFiles), pgconf.Defaults, c.From(pgconf.FromParameters),
		t.tls.settings(t.dir, c, filepath.Join(scratch, certificateFile)), c.From(pgconf.FromAlter))
	settings = slices.Insert(settings, 0,
		postgres.Setting{Name: "ssl_cert_file", Value: "server.crt"}, postgres.Setting{Name: "ssl_key_file", Value: "server.key"})
	for i, s := range settings {
		if strings.HasPrefix(s.Name, "ssl_") && (strings.HasSuffix(s.Name, "_file") || strings.HasSuffix(s.Name, "_dir")) && s.Value != "" {
			settings[i].Value = pgconf.Absolute(t.dir.Path(), s.Value)
		}
	}
	give := func(path string) error { return os.Chown(path, int(t.dir.Owner().Uid), int(t.dir.Owner().Gid)) }
	for _, name := range []string{"global", "pg_notify", "pg_dynshmem", "pg_stat", "pg_stat_tmp"} {
		path := filepath.Join(scratch, name)
		err = cmp.Or(err, os.Mkdir(path, 0o700), give(path))
	}
	for name, text := range map[string]string{
		"PG_VERSION": fmt.Sprintln(t.programs.Major), "global/pg_control": t.control, certificateFile: issued.withKey,
		pgconf.MainFile: pgconf.Text(settings), pgconf.AlteredFile: "", pgconf.AccessFile: c[pgconf.RulesKey] + "\nlocal all all reject\n",
	} {
		path := filepath.Join(scratch, name)
		err = cmp.Or(err, os.WriteFile(path, []byte(text), 0o600), give(path))
	}
	return cmp.Or(err, give(scratch))
}

// overrides returns the arguments that keep a trial apart from the real server.
func (t *trial) overrides(scratch string, c pgconf.Choices, rules string) []string {
	args := []string{
		"-D", scratch, "-k", scratch, "--listen_addresses=", "--hba_file=" + pgconf.Absolute(scratch, rules), "--ident_file=" + os.DevNull,
		"--logging_collector=off", "--log_destination=stderr", "--log_min_messages=warning", "--log_line_prefix=",
		"--log_error_verbosity=default", "--lc_messages=C", "--restart_after_crash=off",
	}
	same := func(name string) bool { return c.Value(name) == t.current.Value(name) }
	switch {
	case t.session == nil:
	case same("shared_buffers") && same("huge_pages") && same("huge_page_size"): // spare the node's memory
		args = append(args, "--shared_buffers=1MB", "--huge_pages=off")
	case hugePagesInUse():
		args = append(args, "--huge_pages=off")
	}
	return args
}

// hugePagesInUse reports whether the real server may hold the pages that its next start would get.
func hugePagesInUse() bool {
	pools, _ := filepath.Glob("/sys/kernel/mm/hugepages/*") // the pattern is valid
	return slices.ContainsFunc(pools, func(pool string) bool {
		all, _ := os.ReadFile(pool + "/nr_hugepages") // a pool that cannot be read counts as unused
		free, _ := os.ReadFile(pool + "/free_hugepages")
		return string(all) != string(free)
	})
}

func (t *trial) runPostmaster(ctx context.Context, scratch string, args []string) (reason string, err error) {
	ctx, cancel := context.WithTimeout(ctx, trialTime)
	defer cancel()
	var out strings.Builder
	cmd := exec.CommandContext(ctx, t.programs.Path("postgres"), args...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = "/", &out, time.Second
	cmd.Env = types.Override(t.environ, "LC_ALL=C", "HOME="+t.dir.Owner().Home)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &t.dir.Owner().Credential}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // it then frees its shared memory
	if err = cmd.Start(); err != nil {
		return "", err
	}
	// If memory runs out, the kernel should end the trial. It may have ended already.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("1000"), 0)
	how := cmd.Wait()
	switch {
	case strings.Contains(out.String(), "LOG:  startup process (PID"):
		return "", nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("a trial start has not ended: %w", context.Cause(ctx))
	}
	return cmp.Or(trialFailure(strings.ReplaceAll(out.String(), scratch+"/", "")), fmt.Sprint("the server ends with ", how)), nil
}

var (
	trialMessage = regexp.MustCompile(`(?m)(LOG: |FATAL: |PANIC: |^postgres:) (.*?)(?: in file "postgresql.conf" line \d+)?$` +
		`(?:\n(?:HINT|DETAIL): .*)*(?:\nCONTEXT:  (line \d+))?`)
	// These follow the message that names the cause.
	trialSummary = regexp.MustCompile(`contains errors$|^could not load .*pg_hba.conf$`)
)

// trialFailure finds the cause in the output of a postmaster.
func trialFailure(out string) (cause string) {
	for _, m := range trialMessage.FindAllStringSubmatch(out, -1) {
		switch {
		case trialSummary.MatchString(m[2]):
			return cmp.Or(cause, m[2])
		case m[1] != "LOG: ":
			return m[2]
		}
		cause = strings.TrimPrefix(m[3]+": "+m[2], ": ")
	}
	return ""
}
