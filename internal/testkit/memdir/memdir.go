// Package memdir gives tests temporary directories in memory.
package memdir

import (
	"os"
	"testing"
)

// New is tb.TempDir on a tmpfs, if the machine has one. A sync costs nothing there.
func New(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "clusd-test-") //nolint:usetesting // TempDir is on a disk
	if err != nil {
		return tb.TempDir()
	}
	tb.Cleanup(func() {
		if failed := os.RemoveAll(dir); failed != nil {
			tb.Error(failed)
		}
	})
	return dir
}
