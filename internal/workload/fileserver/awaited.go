package fileserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// awaitedShares is a directory that exists while a server keeps smbd stopped, because shares are
// missing. It has a file for each of them, named after the resource's ID. The file is empty unless
// the share has stopped with the server. The shares may run in other resource hosts than their server.
type awaitedShares string

// shareTimeout is how long a server waits for the next of its missing shares.
const shareTimeout = 20 * time.Second

// serverStopTimeout replaces shareTimeout for a server that is about to stop. That stop waits for all
// dependents, which may each take their PendingTimeout. There is a limit because the planner can call
// the stop off. The shares then start again, which ends the wait, unless one of them cannot start.
const serverStopTimeout = 5 * time.Minute

// awaitedPoll is the time between two checks of the directory.
const awaitedPoll = 10 * time.Millisecond

func awaitedBy(config string) awaitedShares {
	return awaitedShares(filepath.Join(filepath.Dir(config), "awaited"))
}

func (a awaitedShares) exists() bool { return tool.Exists(string(a)) }

func (a awaitedShares) count() int {
	files, _ := os.ReadDir(string(a)) // without the directory, no share is awaited
	return len(files)
}

// add fails if the server's directory is gone.
func (a awaitedShares) add(id string) error {
	if err := os.Mkdir(string(a), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.WriteFile(filepath.Join(string(a), filepath.Base(id)), nil, 0o600)
}

// remove reports whether the share was the last one that the server waited for.
func (a awaitedShares) remove(id string) (last bool) {
	err := os.Remove(filepath.Join(string(a), id))
	return err == nil && a.count() == 0
}

// addStopped adds a share that stops with its server.
func (a awaitedShares) addStopped(id string) error {
	if err := a.add(id); err != nil {
		return err
	}
	return os.Truncate(filepath.Join(string(a), filepath.Base(id)), 1) // unlike a write, this needs no free space
}

// serverStops reports whether a missing share has stopped because the server was about to stop.
func (a awaitedShares) serverStops() bool {
	files, _ := os.ReadDir(string(a)) // without the directory, no share is awaited
	return slices.ContainsFunc(files, func(f fs.DirEntry) bool {
		info, err := f.Info()
		return err == nil && info.Size() > 0
	})
}

// wait returns when no share is missing, or their number has not changed within the timeout.
func (a awaitedShares) wait(ctx context.Context) error {
	for missing := a.count(); missing > 0; missing = a.count() {
		begun := time.Now()
		err := waitUntil(ctx, func() bool { return a.count() != missing || a.overdue(time.Since(begun)) })
		if err != nil || a.count() == missing {
			break
		}
	}
	return context.Cause(ctx)
}

func (a awaitedShares) overdue(waited time.Duration) bool {
	return waited >= serverStopTimeout || waited >= shareTimeout && !a.serverStops()
}

// waitUntil polls a condition until it holds or ctx ends.
func waitUntil(ctx context.Context, holds func() bool) error {
	for !holds() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(awaitedPoll):
		}
	}
	return nil
}

// arrive tells the server that the share's start has ended. The last share waits for smbd, so that a
// group serves clients once it is online.
func (s *share) arrive(ctx context.Context, defined bool) error {
	awaited := awaitedBy(s.config())
	if s.config() == ownConfig || !awaited.remove(s.resource.ID) || !defined {
		return nil
	}
	if err := waitUntil(ctx, func() bool { return !awaited.exists() }); err != nil {
		return fmt.Errorf("its file server does not listen: %w", err)
	}
	if !tool.Exists(s.config()) {
		return errors.New("its file server has failed to start smbd")
	}
	return nil
}

// closeServer ends the smbd of a server that is about to stop. Its clients then connect again, and
// do not find a server without the share. An smbd that does not end is left to the server's stop.
func (s *share) closeServer(ctx context.Context) {
	config := s.config()
	if config == ownConfig || awaitedBy(config).addStopped(s.resource.ID) != nil {
		return
	}
	pid, found := smbdOf(config)
	if !found || !usesConfig(pid, config) { // another share may have ended it
		return
	}
	_ = unix.Kill(-pid, unix.SIGTERM) // it leads the process group of its children
	sooner, release := types.Sooner(ctx, context.DeadlineExceeded)
	defer release()
	limited, cancel := context.WithTimeout(sooner, disconnectTimeout)
	defer cancel()
	_ = waitUntil(limited, func() bool { return !usesConfig(pid, config) })
}

// smbdOf returns the process in the PID file of a server's smbd. That process may have ended.
func smbdOf(config string) (pid int, found bool) {
	text, _ := os.ReadFile(filepath.Join(filepath.Dir(config), "pid", "smbd.pid")) // it is missing while no smbd runs
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid, err == nil
}

// usesConfig reports whether a process lives, and has a configuration file among its arguments.
func usesConfig(pid int, config string) bool {
	arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have ended
	return strings.Contains(string(arguments), "\x00"+config+"\x00")
}
