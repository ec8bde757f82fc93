package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/mounts"
)

// Group is the cgroup of a job. All groups have the same weight, so the nodes of one test cannot
// starve another test, whatever their priority.
type Group struct {
	Unified string   // its directory in cgroup v2
	Legacy  []string // its directories in the controllers cpu and blkio of cgroup v1, if they are mounted
}

// Usage is what the processes of a group have used.
type Usage struct {
	CPU     time.Duration
	Stalled time.Duration // for how long all that could run were waiting for a CPU
}

const groupPrefix = "clusd-job-"

// groupCount makes the names of this process's groups unique.
var groupCount atomic.Int64

// NewGroup creates a group. An idle one gets only the CPU time that the others leave.
func NewGroup(idle bool) (Group, error) {
	name := fmt.Sprintf("%s%d-%d", groupPrefix, os.Getpid(), groupCount.Add(1))
	g, cpu, err := groupNamed(name)
	if err != nil {
		return g, err
	}
	for _, dir := range g.directories() {
		err = errors.Join(err, os.Mkdir(dir, 0o755))
	}
	// Inside a sandbox, the root of cgroup v2 has processes, and so cannot pass a controller on.
	if cpu == g.Unified && os.WriteFile(filepath.Join(filepath.Dir(cpu), "cgroup.subtree_control"), []byte("+cpu"), 0) != nil {
		idle = false
	}
	if idle {
		err = errors.Join(err, os.WriteFile(filepath.Join(cpu, "cpu.idle"), []byte("1"), 0))
	}
	if err != nil {
		return g, errors.Join(fmt.Errorf("create the cgroup of a job: %w", err), g.Remove())
	}
	return g, nil
}

// groupNamed returns the directories of a group, and the one among them that shares out the CPU.
func groupNamed(name string) (g Group, cpu string, err error) {
	table, err := mounts.Of("self")
	if err != nil {
		return g, "", err
	}
	for _, m := range table {
		dir, controllers := filepath.Join(m.Point, name), strings.Split(m.Options, ",")
		switch {
		case !strings.HasPrefix(m.Point, "/sys/fs/cgroup"):
		case m.Type == "cgroup2":
			g.Unified = dir
		case m.Type == "cgroup" && slices.Contains(controllers, "cpu"):
			g.Legacy, cpu = append(g.Legacy, dir), dir
		case m.Type == "cgroup" && slices.Contains(controllers, "blkio"): // tests throttle disks
			g.Legacy = append(g.Legacy, dir)
		}
	}
	if g.Unified == "" {
		return g, "", errors.New("cgroup v2 is not mounted in /sys/fs/cgroup")
	}
	if cpu == "" {
		cpu = g.Unified
	}
	return g, cpu, nil
}

func (g Group) directories() []string { return append([]string{g.Unified}, g.Legacy...) }

// Wrap returns a command that runs args in the group, without any other isolation.
func (g Group) Wrap(args []string) []string {
	const script = `while [ "$1" != -- ]; do echo 0 >"$1/cgroup.procs"; shift; done; shift; exec "$@"`
	return slices.Concat([]string{"sh", "-ec", script, "sh"}, g.directories(), []string{"--"}, args)
}

// enter moves this process into the group.
func (g Group) enter() error {
	for _, dir := range g.directories() {
		if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte("0"), 0); err != nil {
			return err
		}
	}
	return nil
}

// Usage returns what the group has used so far. A figure that the kernel does not keep is zero.
func (g Group) Usage() Usage {
	microseconds := func(file, pattern string) time.Duration {
		text, _ := os.ReadFile(filepath.Join(g.Unified, file))
		match := regexp.MustCompile(pattern).FindSubmatch(text)
		if match == nil {
			return 0
		}
		n, _ := strconv.ParseInt(string(match[1]), 10, 64) // the pattern has checked it
		return time.Duration(n) * time.Microsecond
	}
	return Usage{CPU: microseconds("cpu.stat", `usage_usec (\d+)`), Stalled: microseconds("cpu.pressure", `full .* total=(\d+)`)}
}

// removeTimeout limits the wait for the killed processes of a group.
const removeTimeout = time.Minute

// Remove kills the processes of the group, and removes it with the cgroups below it.
func (g Group) Remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	for {
		g.kill()
		var err error
		for _, dir := range g.directories() {
			err = errors.Join(err, removeTree(dir))
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// kill kills the processes of the group. One that has left it in cgroup v2 is still in it in v1.
func (g Group) kill() {
	_ = os.WriteFile(filepath.Join(g.Unified, "cgroup.kill"), []byte("1"), 0) // the group may be gone
	for _, dir := range g.Legacy {
		list, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs")) // likewise
		for field := range strings.FieldsSeq(string(list)) {
			if pid, err := strconv.Atoi(field); err == nil && pid > 0 {
				_ = unix.Kill(pid, unix.SIGKILL) // it may have exited
			}
		}
	}
}

func removeTree(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.IsDir() {
			err = errors.Join(err, removeTree(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(err, os.Remove(dir))
}

// RemoveAbandoned removes the groups of processes that were killed, and ends what still runs in them.
func RemoveAbandoned() error {
	all, _, err := groupNamed(groupPrefix + "*")
	if err != nil {
		return err
	}
	dirs, _ := filepath.Glob(all.Unified) // only a bad pattern is an error
	for _, dir := range dirs {
		var pid int
		name := filepath.Base(dir)
		if _, other := fmt.Sscanf(name, groupPrefix+"%d-", &pid); other != nil || !errors.Is(unix.Kill(pid, 0), unix.ESRCH) {
			continue
		}
		g, _, failed := groupNamed(name)
		if failed == nil {
			failed = g.Remove()
		}
		err = errors.Join(err, failed)
	}
	return err
}
