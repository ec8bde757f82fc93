package fileserver

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/samba"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// daemon is a started smbd or winbindd.
type daemon struct {
	name    string
	path    string
	program os.FileInfo // the file at path, as of the start
	process types.Process
	ended   chan struct{}
	wanted  atomic.Bool            // an exit counts as a failure
	last    atomic.Pointer[string] // the last line of output
}

var daemonFlags = []string{"--foreground", "--no-process-group"}

// startDaemon starts a daemon, and waits until it is ready.
func (s *server) startDaemon(ctx context.Context, c *sambaSetup, name string, ready func() bool) error {
	path, err := tool.Find(name)
	if err != nil {
		return err
	}
	d := &daemon{name: name, path: path, ended: make(chan struct{})}
	if d.program, err = os.Stat(path); err != nil {
		return err
	}
	d.last.Store(new(string))
	keep := types.KeepOutput(s.env, name)
	d.process, err = s.env.Scope().Start(types.Command{
		Path: path, Args: append(slices.Clone(daemonFlags), "-s", c.config()), Env: types.Override(s.env.Environ(), c.variables...),
		Dir: "/", NoWait: true, Output: func(line string) {
			keep(line)
			if line = strings.TrimSpace(line); line != "" {
				d.last.Store(&line)
			}
		},
	}, func(how error) {
		close(d.ended)
		switch {
		case !d.wanted.Load():
		case name == "smbd" && s.awaited().exists(): // a share has ended it
			s.wakeSupervisor()
		default:
			s.env.Failed(fmt.Sprintf("%s has ended (%v): %s", name, how, *d.last.Load()))
		}
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.daemons = slices.DeleteFunc(s.daemons, func(former *daemon) bool { return former.name == name })
	s.daemons = append(s.daemons, d)
	s.mu.Unlock()
	for !ready() {
		select {
		case <-d.ended:
			return samba.Explain(fmt.Errorf("%s ended at once: %s", name, d.whyEnded(ctx, c)))
		case <-ctx.Done():
			return fmt.Errorf("%s does not answer: %w", name, context.Cause(ctx))
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}

// whyEnded returns the reason why a daemon has not started. Until it has read its configuration, it
// writes only to the log of the node's own Samba. So after a silent exit, it is started once more
// with --debug-stdout. The first start lacks that flag, which would override a log file in Options.
func (d *daemon) whyEnded(ctx context.Context, c *sambaSetup) string {
	if last := *d.last.Load(); last != "" {
		return last
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := c.run(ctx, "", d.name, append(slices.Clone(daemonFlags), "--debug-stdout")...); err != nil && ctx.Err() == nil {
		return err.Error()
	}
	return "it printed no reason; see the logs in /var/log/samba"
}

func (d *daemon) hasEnded() bool {
	select {
	case <-d.ended:
		return true
	default:
		return false
	}
}

func (s *server) startedDaemons() []*daemon {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.daemons)
}

// runs reports whether a daemon has started and not ended.
func (s *server) runs(name string) bool {
	return slices.ContainsFunc(s.startedDaemons(), func(d *daemon) bool { return d.name == name && !d.hasEnded() })
}

// watchDaemons makes the exit of any daemon a failure, and returns an error if one has ended.
func (s *server) watchDaemons() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.daemons) == 0 {
		return errServerOffline
	}
	for _, d := range s.daemons {
		d.wanted.Store(true)
		if d.hasEnded() {
			return fmt.Errorf("%s has ended: %s", d.name, *d.last.Load())
		}
	}
	return nil
}

// releaseDaemons returns the daemons, whose exits are expected from now on.
func (s *server) releaseDaemons() []*daemon {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.daemons
	s.daemons = nil
	for _, d := range all {
		d.wanted.Store(false)
	}
	return all
}

// endDaemons gives smbd time to write its clients' files. It does not wait for winbindd, which may
// itself be waiting for a domain controller, and writes only in transactions.
func (s *server) endDaemons(ctx context.Context) error {
	for _, d := range s.releaseDaemons() {
		if d.process.Signal(unix.SIGTERM); d.name != "smbd" {
			continue
		}
		select {
		case <-d.ended:
		case <-ctx.Done():
			return fmt.Errorf("smbd does not end: %w", context.Cause(ctx))
		}
	}
	return nil
}
