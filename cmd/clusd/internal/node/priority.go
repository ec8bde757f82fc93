package node

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// The nice values of the service and of the applications that it runs. A node that gets no CPU time
// for a whole run lease must stop its resources, so busy applications must not starve clusd.
const (
	NiceService     = -10
	NiceApplication = 0
)

// SetPriority sets the nice value of all threads of this process. New threads and child processes
// inherit it. Without permission it does nothing.
func SetPriority(nice int) error {
	// Stop after this many passes in a row without a change: a thread with the old value may be
	// creating another thread.
	const rounds = 3
	for right := 0; right < rounds; right++ {
		tasks, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return fmt.Errorf("list this process's threads: %w", err)
		}
		for _, t := range tasks {
			id, err := strconv.Atoi(t.Name())
			if err != nil {
				continue
			}
			// The system call returns 20 minus the nice value.
			if have, _ := unix.Getpriority(unix.PRIO_PROCESS, id); have == 20-nice {
				continue
			}
			right = -1
			err = unix.Setpriority(unix.PRIO_PROCESS, id, nice)
			switch {
			case errors.Is(err, unix.ESRCH): // it has ended
			case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
				return nil
			case err != nil:
				return fmt.Errorf("set the priority of a thread: %w", err)
			}
		}
	}
	SetAutogroup(nice)
	return nil
}

// SetAutogroup sets the nice value of the session, if this process leads it. With autogroup (see
// sched(7)), the nice values of threads count only within a session, and a service has its own
// session.
func SetAutogroup(nice int) {
	if leader, err := unix.Getsid(0); err == nil && leader == os.Getpid() {
		// This fails harmlessly without autogroup or without permission.
		_ = os.WriteFile("/proc/self/autogroup", []byte(strconv.Itoa(nice)), 0)
	}
}
