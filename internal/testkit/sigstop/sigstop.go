// Package sigstop stops processes of Linux for a test that relies on their silence.
//
// kill(2) is not enough. It wakes one thread, and the others run on until that one gets a CPU.
package sigstop

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	timeout      = time.Minute
	blockedGrace = 2 * time.Second // for a system call to end
	pollInterval = time.Millisecond
)

// Send sends SIGSTOP, and waits until no thread of the targets can run its program before SIGCONT.
// As for kill(2), a negative target is a process group. One that has exited counts as stopped.
//
// A thread may never stop if it waits for a disk, in vfork or in a frozen cgroup. Send waits only
// briefly for such a thread, because it stops as soon as it leaves the kernel.
func Send(targets ...int) error {
	for _, target := range targets {
		if target >= -1 && target <= 1 { // all processes, the caller's group, or init
			return fmt.Errorf("stop %d: it is no process or group of a test", target)
		}
		if err := unix.Kill(target, unix.SIGSTOP); unlessGone(err) != nil {
			return fmt.Errorf("stop %d: %w", target, err)
		}
	}
	pids, err := members(targets)
	if err == nil {
		err = await(pids)
	}
	if err != nil {
		return fmt.Errorf("stop %v: %w", targets, err)
	}
	return nil
}

// members replaces each group with its processes.
func members(targets []int) (pids []int, _ error) {
	for _, target := range targets {
		if target > 0 {
			pids = append(pids, target)
			continue
		}
		all, err := procfs.AllProcs()
		if err != nil {
			return nil, err
		}
		for _, p := range all {
			if group, gone := unix.Getpgid(p.PID); gone == nil && group == -target {
				pids = append(pids, p.PID)
			}
		}
	}
	return pids, nil
}

func await(pids []int) error {
	for began := time.Now(); ; time.Sleep(pollInterval) {
		waited := time.Since(began)
		running, blocked, err := signalThreads(pids)
		switch {
		case err != nil:
			return err
		case len(running) == 0 && (!blocked || waited > blockedGrace):
			return nil
		case waited > timeout:
			return fmt.Errorf("the threads %v still run after %s", running, timeout)
		}
	}
}

// signalThreads gives each thread its own SIGSTOP, because the one that has the signal of the
// process may be blocked. One SIGCONT discards them all.
func signalThreads(pids []int) (running []int, blocked bool, _ error) {
	for _, pid := range pids {
		threads, err := procfs.AllThreads(pid)
		if unlessGone(err) != nil {
			return nil, false, err
		}
		for _, thread := range threads {
			var stat procfs.ProcStat
			if err = unix.Tgkill(pid, thread.PID, unix.SIGSTOP); err == nil {
				stat, err = thread.Stat()
			}
			if unlessGone(err) != nil {
				return nil, false, err
			}
			switch stat.State {
			case "T", "t", "Z", "X", "": // stopped or gone
			case "R":
				running = append(running, thread.PID)
			default:
				blocked = true
			}
		}
	}
	return running, blocked, nil
}

// unlessGone returns nil for the error of a process or thread that has exited.
func unlessGone(err error) error {
	if errors.Is(err, unix.ESRCH) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
