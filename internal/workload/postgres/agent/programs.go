package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/host/accounts"
)

// account is the Linux account that runs PostgreSQL.
type account struct {
	syscall.Credential
	name, home string
}

func findAccount(name string) (*account, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("clusd must run as root to run PostgreSQL")
	}
	ctx, cancel := context.WithTimeout(context.Background(), queryTime)
	defer cancel()
	u, err := accounts.UserByName(ctx, name)
	if errors.Is(err, accounts.ErrUnknown) {
		return nil, fmt.Errorf("there is no account %q: install PostgreSQL, or set the property %s", name, postgres.PropUser)
	}
	if err != nil {
		return nil, fmt.Errorf("find the account %s: %w", name, err)
	}
	groups, err := u.Groups(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the groups of %s: %w", name, err)
	}
	if u.UID == 0 {
		return nil, fmt.Errorf("PostgreSQL does not run as root: set the property %s to another account", postgres.PropUser)
	}
	return &account{syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: groups}, name, u.Home}, nil
}

// queryTime limits a program that only prints something.
const queryTime = 10 * time.Second

// query runs a program that changes nothing, and returns its output in English.
func (a *account) query(path string, args ...string) (string, error) {
	out, err := a.combinedOutput(path, args...)
	if err != nil {
		var last lastWords
		last.addAll(out)
		return "", last.explain(filepath.Base(path), err)
	}
	return out, nil
}

// combinedOutput is query for a caller that reads the output of a failure itself.
func (a *account) combinedOutput(path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir, cmd.Env = "/", []string{"LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &a.Credential}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// programs is an installation of PostgreSQL.
type programs struct {
	dir   string
	major int
}

func (p programs) path(name string) string { return filepath.Join(p.dir, name) }

var (
	neededPrograms = []string{"postgres", "initdb", "pg_basebackup", "pg_controldata", "pg_rewind"}
	versionLine    = regexp.MustCompile(`\(PostgreSQL\) (\d{1,4})`)
)

// findPrograms returns the installation with a major version, or the newest one if major is 0. It
// searches only the directories of bin if that is set.
func findPrograms(a *account, bin string, major int) (programs, error) {
	var found []programs
	var failed error
	for _, dir := range programDirectories(bin) {
		p, err := examinePrograms(a, dir)
		if err != nil {
			failed = err
		} else if found = append(found, p); p.major == major {
			return p, nil
		}
	}
	switch {
	case found == nil && failed != nil:
		return programs{}, failed
	case found == nil:
		return programs{}, fmt.Errorf("PostgreSQL is not installed: install it, or set the property %s", postgres.PropBinDirectory)
	}
	newest := slices.MaxFunc(found, func(a, b programs) int { return a.major - b.major })
	switch {
	case major != 0:
		return programs{}, fmt.Errorf("it has PostgreSQL %d, but the database needs %d: install that version", newest.major, major)
	case newest.major < postgres.OldestMajor:
		return programs{}, fmt.Errorf("it has PostgreSQL %d: install version %d or later", newest.major, postgres.OldestMajor)
	}
	return newest, nil
}

func programDirectories(bin string) (dirs []string) {
	if _, err := os.Stat(bin); err == nil { // a name may contain a colon
		return []string{bin}
	}
	if bin != "" {
		return slices.DeleteFunc(filepath.SplitList(bin), func(dir string) bool { return !filepath.IsAbs(dir) })
	}
	for _, pattern := range []string{"/usr/lib/postgresql/*/bin/postgres", "/usr/pgsql-*/bin/postgres"} {
		servers, _ := filepath.Glob(pattern) // the patterns are valid
		for _, server := range servers {
			dirs = append(dirs, filepath.Dir(server))
		}
	}
	if server, err := exec.LookPath("postgres"); err == nil {
		dirs = append(dirs, filepath.Dir(server))
	}
	return dirs
}

func examinePrograms(a *account, dir string) (programs, error) {
	p := programs{dir: dir}
	for _, name := range neededPrograms {
		if _, err := os.Stat(p.path(name)); err != nil {
			return p, fmt.Errorf("PostgreSQL is not installed in %s, which lacks the program %s: install it", dir, name)
		}
	}
	out, err := a.query(p.path("pg_controldata"), "--version")
	if err != nil {
		return p, err
	}
	version := versionLine.FindStringSubmatch(out)
	if version == nil {
		return p, fmt.Errorf("%s does not print a version of PostgreSQL", p.path("pg_controldata"))
	}
	p.major, err = strconv.Atoi(version[1])
	return p, err
}

// number parses a decimal number. It returns 0 for other texts.
func number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0
	}
	return n
}
