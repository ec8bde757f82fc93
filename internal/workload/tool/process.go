package tool

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"clusd/internal/host/grace"
	"clusd/resmon/types"
)

// AnyCommandLineHas reports whether any process has one of the strings in its command line, in which each
// argument ends with a NUL.
func AnyCommandLineHas(words ...string) bool {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline") // only a bad pattern is an error
	return slices.ContainsFunc(all, func(file string) bool { return CommandLineHas(file, words) })
}

// CommandLineHas reports whether a file /proc/PID/cmdline has one of the strings.
func CommandLineHas(file string, words []string) bool {
	b, _ := os.ReadFile(file) // it may have exited
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(string(b), w) })
}

// HasEnded reports whether all threads of a process have ended. The kernel calls a process a zombie
// as soon as its main thread has.
func HasEnded(stat procfs.ProcStat) bool { return stat.State == "Z" && stat.NumThreads < 2 }

// KillUntilGone kills the processes that find returns, until there are none.
func KillUntilGone(ctx context.Context, find func() ([]int, error)) error {
	for begun := time.Now(); ; {
		pids, err := find()
		if len(pids) == 0 {
			return err
		}
		grace.Kill(pids)
		select {
		case <-ctx.Done():
			return fmt.Errorf("processes %v were killed and do not end: %w", pids, context.Cause(ctx))
		case <-time.After(types.Pause(time.Since(begun))):
		}
	}
}
