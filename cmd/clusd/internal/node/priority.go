package node

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// The scheduling priorities (nice values) of the service, and of what it runs. A node that does not get the processor for as
// long as a run lease must stop its resources; so applications that take all of it must not keep clusd from it.
const (
	NiceService     = -10
	NiceApplication = 0
)

// SetPriority gives all threads of this process a nice value, which their later threads and children inherit.
// Without the right to it the process stays as it is.
func SetPriority(nice int) error {
	const rounds = 3 // in a row that find nothing to change: a thread may just be made by one that had the old value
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
			if have, _ := unix.Getpriority(unix.PRIO_PROCESS, id); have == 20-nice { // the system call gives 1 to 40, or nothing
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

// SetAutogroup does the same for the session that this process leads. Where the kernel groups tasks by session (autogroup, sched(7)), nice
// values count within a session only, and a service has one of its own. A session that somebody else leads is not ours to change.
func SetAutogroup(nice int) {
	if leader, err := unix.Getsid(0); err == nil && leader == os.Getpid() {
		// A kernel without such groups, or that does not let us, leaves the session as it is.
		_ = os.WriteFile("/proc/self/autogroup", []byte(strconv.Itoa(nice)), 0)
	}
}
