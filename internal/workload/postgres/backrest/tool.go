package backrest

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

// VisitTime limits one look at a repository.
const VisitTime = 30 * time.Second

// Tool runs pgBackRest on one repository. It reads neither the node's configuration of
// pgBackRest nor its environment.
type Tool struct {
	Work       pgdata.Directory // below /run, because the configuration has the keys
	Repository postgres.Repository
	Stanza     string
	Options    []string // of the stanza, as NAME=VALUE
}

// StanzaFlag returns the flag that selects the stanza.
func (b Tool) StanzaFlag() string { return "--stanza=" + b.Stanza }

// Configure writes pgBackRest's configuration into the work directory.
func (b Tool) Configure() error {
	r := b.Repository
	bucket, dir := r.Bucket()
	lines := []string{
		"[global]", "repo1-path=" + dir, "lock-path=" + b.Work.Path(), "spool-path=" + b.Work.Path(), "compress-type=zst",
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
		lines = append(lines, "repo1-storage-ca-file="+filepath.Join(b.Work.Path(), "ca.pem"))
	}
	if b.Stanza != "" {
		lines = append(append(lines, "["+b.Stanza+"]"), b.Options...)
	}
	if strings.ContainsAny(strings.Join(lines, ""), "\r\n") {
		return errors.New("pgBackRest takes no path or key with a line break")
	}
	return errors.Join(b.Work.Write("ca.pem", r.CA+"\n"), b.Work.Write("pgbackrest.conf", strings.Join(lines, "\n")+"\n"))
}

// Command returns the program and its arguments. The session of a backup idles while it copies.
func (b Tool) Command(args ...string) []string {
	return append([]string{
		"/usr/bin/env", "-i", "PATH=" + os.Getenv("PATH"), "PGOPTIONS=-c statement_timeout=0 -c idle_session_timeout=0",
		"pgbackrest", "--config=" + filepath.Join(b.Work.Path(), "pgbackrest.conf"),
	}, args...)
}

var (
	causeDetails = regexp.MustCompile(`(?s)(\n\s*(HINT:|\*\*\*|\w+Error:|\[\w+Error\] on )).*`)
	causeCodes   = regexp.MustCompile(`ERROR: \[\d+\]: |repo1: |\[\w+Error\] `)
)

// Cause shortens the output of a failure to a clause without secrets.
func Cause(said string, r postgres.Repository) string {
	said = redact.Filter{}.WithSecret(r.AccessKey).WithSecret(r.SecretKey).WithSecret(r.Passphrase).Apply(said)
	said = causeCodes.ReplaceAllString(causeDetails.ReplaceAllString(said, ""), "")
	return strings.TrimSuffix(strings.Join(strings.Fields(said), " "), ":")
}

// Ask runs a short command of pgBackRest, and returns its output.
func (b Tool) Ask(ctx context.Context, args ...string) (string, error) {
	return b.output(ctx, "", b.Command(args...)...)
}

// output is execute for a program whose standard error matters only after a failure.
func (b Tool) output(ctx context.Context, input string, words ...string) (string, error) {
	out, _, err := b.execute(ctx, input, words...)
	return out, err
}

// execute runs a program as PostgreSQL's account. It returns when ctx ends, even if a hanging mount
// keeps the program from dying.
func (b Tool) execute(ctx context.Context, input string, words ...string) (stdout, stderr string, err error) {
	var out, said strings.Builder
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = "/", []string{}, strings.NewReader(input), &out, &said
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &b.Work.Owner().Credential}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case err = <-ended:
	case <-ctx.Done():
	}
	switch {
	case ctx.Err() != nil:
		return "", "", fmt.Errorf("%s does not answer", cmp.Or(b.Repository.Endpoint, b.Repository.Location))
	case err != nil && said.Len() > 0:
		return "", said.String(), errors.New(Cause(said.String(), b.Repository))
	}
	return out.String(), said.String(), err
}

// oldestRelease has the first release 2.x of pgBackRest for each version of PostgreSQL. For later
// versions, pgBackRest's own refusal is shown.
var oldestRelease = map[int]uint64{14: 41, 15: 41, 16: 48, 17: 53, 18: 56}

var versionLine = regexp.MustCompile(`^pgBackRest (\d+)\.(\d+)`)

// CheckVersion refuses a pgBackRest that is too old for a major version of PostgreSQL.
func CheckVersion(printed string, major int) error {
	version, need := versionLine.FindStringSubmatch(printed), oldestRelease[min(max(major, postgres.OldestMajor), 18)]
	switch {
	case version == nil:
		return errors.New("pgBackRest is not installed: install the package pgbackrest")
	case cmp.Or(cmp.Compare(pgdata.ParseNumber(version[1]), 2), cmp.Compare(pgdata.ParseNumber(version[2]), need)) < 0:
		return fmt.Errorf("%s is too old for PostgreSQL %d: install 2.%d or later", version[0], max(major, postgres.OldestMajor), need)
	}
	return nil
}

// Prepare checks the program and the place, and writes the configuration. pgBackRest would create a
// missing directory, which may be one that is not mounted.
func (b Tool) Prepare(ctx context.Context, major int) error {
	printed, _ := b.Work.Owner().Query("/usr/bin/env", "PATH="+os.Getenv("PATH"), "pgbackrest", "version") // "" is refused
	if err := CheckVersion(printed, major); err != nil {
		return err
	}
	if bucket, dir := b.Repository.Bucket(); bucket == "" {
		if _, err := b.output(ctx, "", "/usr/bin/test", "-d", dir); errors.As(err, new(*exec.ExitError)) {
			return fmt.Errorf("the account %s finds no directory %s: mount or create it", b.Work.Owner().Name, dir)
		}
	}
	if err := pgdata.EnsureDirectories(b.Work); err != nil {
		return err
	}
	return b.Configure()
}

// Transcript has what matters of the output of a long command.
type Transcript struct {
	mu       sync.Mutex // guards what follows
	failure  string
	progress string
}

var restoredShare = regexp.MustCompile(`DETAIL: restore file .* (\d+)(\.\d+)?%\)`)

func (t *Transcript) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if share := restoredShare.FindStringSubmatch(line); share != nil {
		t.progress = share[1]
	} else if strings.HasPrefix(line, "ERROR:") || t.failure != "" && strings.HasPrefix(line, " ") && len(t.failure) < 4<<10 {
		t.failure += line + "\n"
	}
}

// Read returns the percentage that is restored, and the text of an error.
func (t *Transcript) Read() (progress, failure string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.progress, t.failure
}

// Explain returns pgBackRest's own reason for a failure, if it has given one.
func (t *Transcript) Explain(err error, r postgres.Repository) error {
	if _, said := t.Read(); err != nil && said != "" {
		return errors.New(Cause(said, r))
	}
	return err
}

// Launch starts a long command in a scope, so that it stops with the server.
func (b Tool) Launch(scope types.Scope, args ...string) (*pgdata.Process, *Transcript, error) {
	words := b.Command(append(args, b.StanzaFlag(), "--process-max=2")...)
	p, t := pgdata.NewProcess("pgbackrest"), &Transcript{}
	// Without the flag -i, the environment has only the tag by which the scope finds the process.
	c := types.Command{Path: words[0], Args: words[2:], Dir: "/", Account: &b.Work.Owner().Credential, NoWait: true, Output: t.add}
	return p, t, p.Start(scope, c, func() {})
}
