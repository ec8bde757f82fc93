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

	"clusd/internal/skip"
)

// Main is TestMain of a package that starts clusters. It removes what a killed run left, builds clusd where CLUSD_BIN names none,
// and leaves nothing behind. The result is the exit status.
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
		skip.All("needs root for network namespaces and control groups")
		return 0, nil
	}
	if err = Sweep(func(pid int) bool { return pid != os.Getpid() && unix.Kill(pid, 0) == unix.ESRCH }); err != nil {
		return 1, fmt.Errorf("remove what an earlier run left: %w", err)
	}
	defer func() {
		err = errors.Join(err, Poll(context.Background(), Patience, func() error { // guardians of killed nodes may be writing still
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

// Prefix begins the names of all that this run makes outside of its own directory.
func Prefix() string { return PrefixOf(os.Getpid()) }

// PrefixOf is the Prefix of the tests that ran as a process. Nothing that a node makes begins like it.
func PrefixOf(pid int) string { return fmt.Sprintf("clusdt-%d-", pid) }

// Dir holds all files of this run.
func Dir() string { return filepath.Join(os.TempDir(), Prefix()+"nodes") }

// Clusd is the program under test: the environment's CLUSD_BIN, which is absolute, or the one that Main builds.
func Clusd() string {
	if bin := os.Getenv("CLUSD_BIN"); bin != "" {
		return bin
	}
	return filepath.Join(Dir(), "clusd")
}

// Blkio is where the controller of cgroup v1 is that slows disks.
const Blkio = "/sys/fs/cgroup/blkio"

// Sweep removes mounts, directories, control groups and network namespaces whose names carry the number of a process that mine is true for.
func Sweep(mine func(pid int) bool) error {
	name := regexp.MustCompile(`^clusdt-(\d+)-`)
	ours := func(path string) bool {
		m := name.FindStringSubmatch(filepath.Base(path))
		if m == nil {
			return false
		}
		pid, err := strconv.Atoi(m[1])
		return err == nil && mine(pid)
	}
	root, err := unified()
	errs := []error{err}
	groups, err := filepath.Glob(filepath.Join(root, "clusdt-*"))
	errs = append(errs, err)
	for _, dir := range groups { // before all that the processes in them hold
		if ours(dir) {
			errs = append(errs, removeGroup(dir))
		}
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	errs = append(errs, err)
	dirs, err := filepath.Glob(filepath.Join(os.TempDir(), "clusdt-*-nodes"))
	errs = append(errs, err)
	for _, dir := range dirs {
		if !ours(dir) {
			continue
		}
		for line := range strings.Lines(string(mounts)) {
			if at := strings.Fields(line)[1]; strings.HasPrefix(at, dir+"/") {
				errs = append(errs, unix.Unmount(at, unix.MNT_DETACH))
			}
		}
		errs = append(errs, os.RemoveAll(dir))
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

// Command runs a program with input; its error has what the program printed.
func Command(input, name string, args ...string) error {
	_, err := Output(input, name, args...)
	return err
}

// Output is Command that gives what the program printed.
func Output(input, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, input, out)
	}
	return string(out), err
}

// Patience is how long tests wait for what must happen: a machine that does much else is slow.
const Patience = 90 * time.Second

// Pause gives how long to wait between two looks at a condition: as long as the last one took, since programs that are started over and over
// keep the machine from what is waited for.
func Pause(took time.Duration) time.Duration {
	const least, most = 5 * time.Millisecond, 50 * time.Millisecond
	return min(max(took, least), most)
}

// Poll calls cond until it gives nil, at most for as long as within says. Its error has the last one of cond.
func Poll(ctx context.Context, within time.Duration, cond func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, within, fmt.Errorf("not within %s", within))
	defer cancel()
	for {
		began := time.Now()
		err := cond()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-time.After(Pause(time.Since(began))):
		}
	}
}

// Wait is Poll for tests.
func Wait(tb testing.TB, cond func() error) {
	tb.Helper()
	if err := Poll(tb.Context(), Patience, cond); err != nil {
		tb.Fatal(err)
	}
}
