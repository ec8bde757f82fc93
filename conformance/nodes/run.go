package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/testnode"
)

// Main implements TestMain for a package that starts clusters, and returns the exit status. It
// removes the leftovers of killed runs, builds clusd unless CLUSD_BIN is set, and cleans up after
// the tests.
func Main(m *testing.M) int {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	return code
}

func run(m *testing.M) (code int, err error) {
	if os.Getuid() != 0 {
		return 1, errors.New("needs root for network namespaces and control groups")
	}
	if err = Sweep(func(pid int) bool { return pid != os.Getpid() && unix.Kill(pid, 0) == unix.ESRCH }); err != nil {
		return 1, fmt.Errorf("remove the leftovers of an earlier run: %w", err)
	}
	defer func() {
		err = errors.Join(err, Poll(context.Background(), Patience, func() error { // guardians of killed nodes may still be writing
			return Sweep(func(pid int) bool { return pid == os.Getpid() })
		}))
	}()
	if err = os.Mkdir(Dir(), 0o755); err != nil {
		return 1, err
	}
	if os.Getenv("CLUSD_BIN") == "" {
		if err = Command("", "go", "build", "-o", Clusd(), "clusd/cmd/clusd"); err != nil {
			return 1, err
		}
	}
	return m.Run(), nil
}

// Prefix starts the name of everything that this run creates outside its own directory.
func Prefix() string { return PrefixOf(os.Getpid()) }

// PrefixOf returns the Prefix of the run with the given process ID. No name that clusd creates
// starts with it.
func PrefixOf(pid int) string { return fmt.Sprintf("clusdt-%d-", pid) }

// Dir holds all files of this run.
func Dir() string { return filepath.Join(os.TempDir(), Prefix()+"nodes") }

// Clusd returns the binary under test: the absolute path in CLUSD_BIN, or the one that Main builds.
func Clusd() string {
	if bin := os.Getenv("CLUSD_BIN"); bin != "" {
		return bin
	}
	return filepath.Join(Dir(), "clusd")
}

// Blkio is the mount point of the cgroup v1 controller that throttles disks.
const Blkio = "/sys/fs/cgroup/blkio"

// Sweep removes the mounts, directories, cgroups and network namespaces of each run for whose
// process ID mine returns true. Suites that start together would remove the same leftovers, so they
// take turns.
func Sweep(mine func(pid int) bool) error {
	lock, err := os.OpenFile(sweepLock, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close() //nolint:errcheck // nothing is written
	if err = unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", sweepLock, err)
	}
	return sweep(mine)
}

// sweepLock is the file that Sweep locks.
const sweepLock = "/run/clusdt-sweep.lock"

func sweep(mine func(pid int) bool) error {
	name := regexp.MustCompile(`^clusdt-(\d+)-`)
	ours := func(path string) bool {
		m := name.FindStringSubmatch(filepath.Base(path))
		if m == nil {
			return false
		}
		pid, err := strconv.Atoi(m[1])
		return err == nil && mine(pid)
	}
	mounts, err := mountsOf(ours)
	errs := []error{err}
	for _, at := range mounts { // a process cannot be killed while it waits for a frozen disk
		_ = ioctl(at, ioctlThaw, 0) // most are not frozen
	}
	root, err := cgroupRoot()
	errs = append(errs, err)
	groups, err := filepath.Glob(filepath.Join(root, "clusdt-*"))
	errs = append(errs, err)
	for _, dir := range groups { // early, because their processes keep the rest busy
		if ours(dir) {
			errs = append(errs, removeGroup(dir))
		}
	}
	mounts, err = mountsOf(ours) // the killed processes may have changed them
	errs = append(errs, err)
	for _, at := range mounts {
		errs = append(errs, unix.Unmount(at, unix.MNT_DETACH))
	}
	dirs, err := filepath.Glob(filepath.Join(os.TempDir(), "clusdt-*-nodes"))
	errs = append(errs, err)
	for _, dir := range dirs {
		if ours(dir) {
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	for pattern, remove := range map[string]func(path string) error{
		"/run/netns/clusdt-*": func(path string) error { return Command("", "ip", "netns", "del", filepath.Base(path)) },
		Blkio + "/clusdt-*":   os.Remove,
	} {
		paths, err := filepath.Glob(pattern)
		errs = append(errs, err)
		for _, path := range paths {
			if ours(path) {
				errs = append(errs, remove(path))
			}
		}
	}
	return errors.Join(errs...)
}

// mountsOf lists the mount points below the directories of the runs that ours selects.
func mountsOf(ours func(dir string) bool) (list []string, err error) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(mounts)) {
		at := strings.Fields(line)[1]
		below, found := strings.CutPrefix(at, filepath.Clean(os.TempDir())+"/")
		if dir, _, deeper := strings.Cut(below, "/"); found && deeper && strings.HasSuffix(dir, "-nodes") && ours(dir) {
			list = append(list, at)
		}
	}
	return list, err
}

// Command runs a program with the given standard input. The error includes the program's output.
func Command(input, name string, args ...string) error {
	_, err := Output(input, name, args...)
	return err
}

// Output is like Command, but also returns the program's output.
func Output(input, name string, args ...string) (string, error) {
	return output(context.Background(), input, name, args...)
}

func output(ctx context.Context, input, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, input, out)
	}
	return string(out), err
}

// Patience is the timeout for anything that must happen. It is long because a busy machine is slow.
const Patience = 90 * time.Second

// Pause returns the delay before the next check of a condition.
func Pause(took time.Duration) time.Duration { return testnode.Pause(took) }

// Poll calls cond until it returns nil or the timeout expires. The error includes cond's last
// error.
func Poll(ctx context.Context, timeout time.Duration, cond func() error) error {
	return testnode.Poll(ctx, timeout, cond)
}

// Sleep waits for d, or until ctx is done.
func Sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// Wait calls Poll with the timeout Patience, and fails the test on an error.
func Wait(tb testing.TB, cond func() error) {
	tb.Helper()
	if err := Poll(tb.Context(), Patience, cond); err != nil {
		tb.Fatal(err)
	}
}
