package pgdata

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

// Account is the Linux account that runs PostgreSQL.
type Account struct {
	syscall.Credential
	Name, Home string
}

// FindAccount looks an account up. It refuses root, and a caller that is not root.
func FindAccount(name string) (*Account, error) {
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
	return &Account{syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: groups}, name, u.Home}, nil
}

// queryTime limits a program that only prints something.
const queryTime = 10 * time.Second

// Query runs a program that changes nothing, and returns its output in English.
func (a *Account) Query(path string, args ...string) (string, error) {
	out, err := a.CombinedOutput(path, args...)
	if err != nil {
		var last FailureLog
		last.addAll(out)
		return "", last.Explain(filepath.Base(path), err)
	}
	return out, nil
}

// CombinedOutput is query for a caller that reads the output of a failure itself.
func (a *Account) CombinedOutput(path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir, cmd.Env = "/", []string{"LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &a.Credential}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Programs is an installation of PostgreSQL.
type Programs struct {
	Dir   string
	Major int
}

// Path returns the path of one program.
func (p Programs) Path(name string) string { return filepath.Join(p.Dir, name) }

var (
	neededPrograms = []string{"postgres", "initdb", "pg_basebackup", "pg_controldata", "pg_rewind"}
	versionLine    = regexp.MustCompile(`\(PostgreSQL\) (\d{1,4})`)
)

// FindPrograms returns the installation with a major version, or the newest one if major is 0. It
// searches only the directories of bin if that is set.
func FindPrograms(a *Account, bin string, major int) (Programs, error) {
	var found []Programs
	var failed error
	for _, dir := range ProgramDirectories(bin) {
		p, err := examinePrograms(a, dir)
		if err != nil {
			failed = err
		} else if found = append(found, p); p.Major == major {
			return p, nil
		}
	}
	switch {
	case found == nil && failed != nil:
		return Programs{}, failed
	case found == nil:
		return Programs{}, fmt.Errorf("PostgreSQL is not installed: install it, or set the property %s", postgres.PropBinDirectory)
	}
	newest := slices.MaxFunc(found, func(a, b Programs) int { return a.Major - b.Major })
	switch {
	case major != 0:
		return Programs{}, fmt.Errorf("it has PostgreSQL %d, but the database needs %d: install that version", newest.Major, major)
	case newest.Major < postgres.OldestMajor:
		return Programs{}, fmt.Errorf("it has PostgreSQL %d: install version %d or later", newest.Major, postgres.OldestMajor)
	}
	return newest, nil
}

// ProgramDirectories returns the directories to search. bin is the property BinDirectory.
func ProgramDirectories(bin string) (dirs []string) {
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

func examinePrograms(a *Account, dir string) (Programs, error) {
	p := Programs{Dir: dir}
	for _, name := range neededPrograms {
		if _, err := os.Stat(p.Path(name)); err != nil {
			return p, fmt.Errorf("PostgreSQL is not installed in %s, which lacks the program %s: install it", dir, name)
		}
	}
	out, err := a.Query(p.Path("pg_controldata"), "--version")
	if err != nil {
		return p, err
	}
	version := versionLine.FindStringSubmatch(out)
	if version == nil {
		return p, fmt.Errorf("%s does not print a version of PostgreSQL", p.Path("pg_controldata"))
	}
	p.Major, err = strconv.Atoi(version[1])
	return p, err
}

// ParseNumber parses a decimal number. It returns 0 for other texts.
func ParseNumber(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0
	}
	return n
}
