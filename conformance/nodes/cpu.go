package nodes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"clusd/internal/testkit/need"
)

// ReserveCPU gives the running clusd a percentage of one core, as a small machine of its own would.
// It gets no more, and the other nodes cannot take that time from it.
func (n *Node) ReserveCPU(tb testing.TB, percent int) {
	tb.Helper()
	const root, periodMicros, maxShares = "/sys/fs/cgroup/cpu", 50_000, 1 << 18
	pid := n.Process()
	group := filepath.Join(root, fmt.Sprint("clusd-test-", pid))
	need.Kernel(tb, "the cpu controller of cgroup v1", os.Mkdir(group, 0o755))
	set := func(dir, file string, value int) error {
		return os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(value)), 0)
	}
	tb.Cleanup(func() {
		_ = set(root, "cgroup.procs", pid) // it may have exited
		if err := os.Remove(group); err != nil {
			tb.Error(err)
		}
	})
	err := errors.Join(
		set(group, "cpu.cfs_period_us", periodMicros), set(group, "cpu.cfs_quota_us", periodMicros*percent/100),
		set(group, "cpu.shares", maxShares), set(group, "cgroup.procs", pid),
	)
	if err != nil {
		tb.Fatal(err)
	}
}
