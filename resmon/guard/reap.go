package guard

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// reaper waits for all children: the hosts, and the orphans that the guardian inherits as
// subreaper.
type reaper struct {
	mu    sync.Mutex // held while starting a child, so that it cannot be reaped before it is in hosts
	hosts map[int]chan<- string
}

// newReaper makes this process the subreaper, and reaps for as long as it lives.
func newReaper() (*reaper, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("become a subreaper: %w", err)
	}
	r := &reaper{hosts: map[int]chan<- string{}}
	died := make(chan os.Signal, 1)
	signal.Notify(died, unix.SIGCHLD)
	go func() {
		for range died {
			for r.reap() {
			}
		}
	}()
	return r, nil
}

// reap collects one exited child and reports whether there was one.
func (r *reaper) reap() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	var s unix.WaitStatus
	pid, err := unix.Wait4(-1, &s, unix.WNOHANG, nil)
	if err != nil || pid <= 0 {
		return err == unix.EINTR
	}
	ended, ok := r.hosts[pid]
	if !ok {
		return true
	}
	delete(r.hosts, pid)
	switch {
	case s.Signaled():
		ended <- "was killed by " + unix.SignalName(s.Signal())
	default:
		ended <- fmt.Sprintf("exited with status %d", s.ExitStatus())
	}
	return true
}

// start starts a child. The channel receives one description of how it exited.
func (r *reaper) start(cmd *exec.Cmd) (pid int, ended <-chan string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := cmd.Start(); err != nil {
		return 0, nil, err
	}
	pid = cmd.Process.Pid
	c := make(chan string, 1)
	r.hosts[pid] = c
	_ = cmd.Process.Release() // the reaper waits for it
	return pid, c, nil
}

// kill kills a child unless it has been reaped.
func (r *reaper) kill(pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.hosts[pid]; ok {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
}

// alive returns the hosts that have not been reaped.
func (r *reaper) alive() []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.hosts))
}

// await kills the given hosts and waits until they are reaped. It fails if some remain at end.
func (r *reaper) await(hosts []int, end time.Time) error {
	for ; ; time.Sleep(time.Millisecond) {
		now := r.alive()
		hung := slices.DeleteFunc(slices.Clone(hosts), func(pid int) bool { return !slices.Contains(now, pid) })
		if len(hung) == 0 {
			return nil
		}
		for _, pid := range hung { // it may have been starting when the others were killed
			r.kill(pid)
		}
		if time.Now().After(end) {
			return fmt.Errorf("killed resource hosts %v hang in the kernel, and may still complete their calls", hung)
		}
	}
}

// killAll kills all hosts except the spared ones. It returns when they are reaped, or after limit,
// because one may be waiting for a device.
func (r *reaper) killAll(limit time.Duration, spared ...int) {
	for end := time.Now().Add(limit); ; time.Sleep(time.Millisecond) {
		r.mu.Lock()
		left := 0
		for pid := range r.hosts {
			if !slices.Contains(spared, pid) {
				_ = unix.Kill(pid, unix.SIGKILL)
				left++
			}
		}
		r.mu.Unlock()
		if left == 0 || !time.Now().Before(end) {
			return
		}
		for r.reap() {
		}
	}
}
