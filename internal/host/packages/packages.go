// Package packages tells whether a package manager is at work on this machine. It takes no lock, so
// it never makes one fail.
package packages

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

var (
	// locks are the files that apt, dpkg and rpm lock with fcntl(2) while they change packages.
	locks = []string{
		"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock",
	}
	// databases are the files that they write at the end of a change.
	databases = []string{"/var/lib/dpkg/status", "/var/lib/rpm/rpmdb.sqlite", "/usr/lib/sysimage/rpm/rpmdb.sqlite"}
)

// Busy reports whether a package manager runs.
func Busy() bool { return slices.ContainsFunc(locks, isLocked) || len(reconfigured()) > 0 }

func isLocked(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // nothing is written
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// reconfigured returns the arguments of each running dpkg-reconfigure. That program runs the
// scripts of a package without a lock.
func reconfigured() (args []string) {
	processes, _ := os.ReadDir("/proc") // without it, no process is known
	for _, p := range processes {
		if !p.IsDir() {
			continue
		}
		name, _ := os.ReadFile(filepath.Join("/proc", p.Name(), "comm")) // it may have exited
		if string(name) == "dpkg-reconfigur\n" {
			line, _ := os.ReadFile(filepath.Join("/proc", p.Name(), "cmdline"))
			args = append(args, strings.Split(string(line), "\x00")...)
		}
	}
	return args
}

// ChangedSince reports whether a package manager has changed a package after a time.
func ChangedSince(t time.Time) bool {
	return slices.ContainsFunc(databases, func(file string) bool {
		s, err := os.Stat(file)
		return err == nil && s.ModTime().After(t)
	})
}

// queryTimeout limits the questions to dpkg about the packages of some files.
const queryTimeout = 5 * time.Second

// Changing returns a package that has one of the files and is being installed, configured or
// removed, or "". Only dpkg tells that.
func Changing(ctx context.Context, files []string) string {
	if !Busy() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	owners := ownersOf(ctx, files)
	if len(owners) == 0 {
		return ""
	}
	arguments := reconfigured()
	states := query(ctx, append([]string{"--show", "--showformat=${Package} ${db:Status-Status}\n", "--"}, owners...))
	for line := range strings.Lines(states) {
		name, state, _ := strings.Cut(strings.TrimSpace(line), " ")
		if slices.Contains([]string{"half-installed", "unpacked", "half-configured"}, state) || slices.Contains(arguments, name) {
			return name
		}
	}
	return ""
}

// ownersOf returns the packages that have the files. dpkg may know a file with or without /usr.
func ownersOf(ctx context.Context, files []string) []string {
	args := []string{"--search", "--"}
	for _, file := range files {
		if filepath.IsAbs(file) && !strings.ContainsAny(file, `*?[\`) {
			short := strings.TrimPrefix(file, "/usr")
			args = append(args, short, "/usr"+short)
		}
	}
	return parseOwners(query(ctx, args))
}

// parseOwners returns the packages in the output of dpkg-query --search. It skips the lines about
// diversions.
func parseOwners(output string) (owners []string) {
	for line := range strings.Lines(output) {
		list, _, _ := strings.Cut(line, ": ")
		for name := range strings.SplitSeq(list, ", ") {
			if packageName.MatchString(name) {
				owners = append(owners, name)
			}
		}
	}
	return owners
}

// packageName matches the name of a Debian package, with an optional architecture.
var packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9+._-]*(:[a-z0-9-]+)?$`)

func query(ctx context.Context, args []string) string {
	cmd := exec.CommandContext(ctx, "dpkg-query", args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, _ := cmd.Output() // it fails if one of the files has no package
	return string(out)
}
