package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/text/redact"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/resmon/types"
)

// visitTime limits one look at a repository.
const visitTime = 30 * time.Second

// backRest runs pgBackRest on one repository. It reads neither the node's configuration of
// pgBackRest nor its environment.
type backRest struct {
	work       pgdata.Directory // below /run, because the configuration has the keys
	repository postgres.Repository
	stanza     string
	options    []string // of the stanza, as NAME=VALUE
}

// stanzaOf names a series of backups. Each epoch has its own, so no two databases share one, nor two
// timelines of the same number.
func stanzaOf(epoch string) string { return "clusd-" + epoch }

func (b backRest) stanzaFlag() string { return "--stanza=" + b.stanza }

func (b backRest) configure() error {
	r := b.repository
	bucket, dir := r.Bucket()
	lines := []string{
		"[global]", "repo1-path=" + dir, "lock-path=" + b.work.Path(), "spool-path=" + b.work.Path(), "compress-type=zst",
		"log-level-file=off", "log-level-console=off", "log-level-stderr=error", "log-timestamp=n",
	}
	if bucket != "" {
		endpoint, err := url.Parse(r.Endpoint)
		if err != nil || r.AccessKey == "" || r.SecretKey == "" {
			return cmp.Or(err, fmt.Errorf("%s needs an access key and a secret key", r.Location))
		}
		lines = append(lines, "repo1-type=s3", "repo1-s3-uri-style=path", "repo1-s3-bucket="+bucket, "repo1-s3-region="+r.Region,
			"repo1-s3-endpoint="+endpoint.Hostname(), "repo1-storage-port="+cmp.Or(endpoint.Port(), "443"),
			"repo1-s3-key-type=shared", "repo1-s3-key="+r.AccessKey, "repo1-s3-key-secret="+r.SecretKey)
	}
	if r.Passphrase != "" {
		lines = append(lines, "repo1-cipher-type=aes-256-cbc", "repo1-cipher-pass="+r.Passphrase)
	}
	if r.CA != "" {
		lines = append(lines, "repo1-storage-ca-file="+filepath.Join(b.work.Path(), "ca.pem"))
	}
	if b.stanza != "" {
		lines = append(append(lines, "["+b.stanza+"]"), b.options...)
	}
	if strings.ContainsAny(strings.Join(lines, ""), "\r\n") {
		return errors.New("pgBackRest takes no path or key with a line break")
	}
	return errors.Join(b.work.Write("ca.pem", r.CA+"\n"), b.work.Write("pgbackrest.conf", strings.Join(lines, "\n")+"\n"))
}

// command returns the program and its arguments. The session of a backup idles while it copies.
func (b backRest) command(args ...string) []string {
	return append([]string{
		"/usr/bin/env", "-i", "PATH=" + os.Getenv("PATH"), "PGOPTIONS=-c statement_timeout=0 -c idle_session_timeout=0",
		"pgbackrest", "--config=" + filepath.Join(b.work.Path(), "pgbackrest.conf"),
	}, args...)
}

var (
	backRestDetails = regexp.MustCompile(`(?s)(\n\s*(HINT:|\*\*\*|\w+Error:|\[\w+Error\] on )).*`)
	backRestCodes   = regexp.MustCompile(`ERROR: \[\d+\]: |repo1: |\[\w+Error\] `)
)

// backRestCause shortens the output of a failure to a clause without secrets.
func backRestCause(said string, r postgres.Repository) string {
	said = redact.Filter{}.WithSecret(r.AccessKey).WithSecret(r.SecretKey).WithSecret(r.Passphrase).Apply(said)
	said = backRestCodes.ReplaceAllString(backRestDetails.ReplaceAllString(said, ""), "")
	return strings.TrimSuffix(strings.Join(strings.Fields(said), " "), ":")
}

// ask runs a short command of pgBackRest, and returns its output.
func (b backRest) ask(ctx context.Context, args ...string) (string, error) {
	return b.output(ctx, "", b.command(args...)...)
}

// output is execute for a program whose standard error matters only after a failure.
func (b backRest) output(ctx context.Context, input string, words ...string) (string, error) {
	out, _, err := b.execute(ctx, input, words...)
	return out, err
}

// execute runs a program as PostgreSQL's account. It returns when ctx ends, even if a hanging mount
// keeps the program from dying.
func (b backRest) execute(ctx context.Context, input string, words ...string) (stdout, stderr string, err error) {
	var out, said strings.Builder
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = "/", []string{}, strings.NewReader(input), &out, &said
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &b.work.Owner().Credential}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case err = <-ended:
	case <-ctx.Done():
	}
	switch {
	case ctx.Err() != nil:
		return "", "", fmt.Errorf("%s does not answer", cmp.Or(b.repository.Endpoint, b.repository.Location))
	case err != nil && said.Len() > 0:
		return "", said.String(), errors.New(backRestCause(said.String(), b.repository))
	}
	return out.String(), said.String(), err
}

// oldestBackRest has the first release 2.x of pgBackRest for each version of PostgreSQL. For later
// versions, pgBackRest's own refusal is shown.
var oldestBackRest = map[int]uint64{14: 41, 15: 41, 16: 48, 17: 53, 18: 56}

var backRestVersion = regexp.MustCompile(`^pgBackRest (\d+)\.(\d+)`)

func checkBackRestVersion(printed string, major int) error {
	version, need := backRestVersion.FindStringSubmatch(printed), oldestBackRest[min(max(major, postgres.OldestMajor), 18)]
	switch {
	case version == nil:
		return errors.New("pgBackRest is not installed: install the package pgbackrest")
	case cmp.Or(cmp.Compare(pgdata.ParseNumber(version[1]), 2), cmp.Compare(pgdata.ParseNumber(version[2]), need)) < 0:
		return fmt.Errorf("%s is too old for PostgreSQL %d: install 2.%d or later", version[0], max(major, postgres.OldestMajor), need)
	}
	return nil
}

// prepare checks the program and the place, and writes the configuration. pgBackRest would create a
// missing directory, which may be one that is not mounted.
func (b backRest) prepare(ctx context.Context, major int) error {
	printed, _ := b.work.Owner().Query("/usr/bin/env", "PATH="+os.Getenv("PATH"), "pgbackrest", "version") // "" is refused
	if err := checkBackRestVersion(printed, major); err != nil {
		return err
	}
	if bucket, dir := b.repository.Bucket(); bucket == "" {
		if _, err := b.output(ctx, "", "/usr/bin/test", "-d", dir); errors.As(err, new(*exec.ExitError)) {
			return fmt.Errorf("the account %s finds no directory %s: mount or create it", b.work.Owner().Name, dir)
		}
	}
	if err := pgdata.EnsureDirectories(b.work); err != nil {
		return err
	}
	return b.configure()
}

// transcript has what matters of the output of a long command.
type transcript struct {
	mu       sync.Mutex // guards what follows
	failure  string
	progress string
}

var restoredShare = regexp.MustCompile(`DETAIL: restore file .* (\d+)(\.\d+)?%\)`)

func (t *transcript) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if share := restoredShare.FindStringSubmatch(line); share != nil {
		t.progress = share[1]
	} else if strings.HasPrefix(line, "ERROR:") || t.failure != "" && strings.HasPrefix(line, " ") && len(t.failure) < 4<<10 {
		t.failure += line + "\n"
	}
}

func (t *transcript) read() (progress, failure string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.progress, t.failure
}

// explain returns pgBackRest's own reason for a failure, if it has given one.
func (t *transcript) explain(err error, r postgres.Repository) error {
	if _, said := t.read(); err != nil && said != "" {
		return errors.New(backRestCause(said, r))
	}
	return err
}

// launch starts a long command in a scope, so that it stops with the server.
func (b backRest) launch(scope types.Scope, args ...string) (*pgdata.Process, *transcript, error) {
	words := b.command(append(args, b.stanzaFlag(), "--process-max=2")...)
	p, t := pgdata.NewProcess("pgbackrest"), &transcript{}
	// Without the flag -i, the environment has only the tag by which the scope finds the process.
	c := types.Command{Path: words[0], Args: words[2:], Dir: "/", Account: &b.work.Owner().Credential, NoWait: true, Output: t.add}
	return p, t, p.Start(scope, c, func() {})
}
