package scope

import (
	"errors"
	"io/fs"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// scanner searches the machine on behalf of a launcher's scopes. It reads an untagged process only
// once. Concurrent callers share one scan. ../DESIGN.md says why the result equals a full reading.
type scanner struct {
	mu   sync.Mutex  // guards next
	next *sharedScan // the scan that has not started yet

	turn     sync.Mutex // held by the running scan; guards the rest
	untagged map[int]untagged
}

type sharedScan struct {
	done chan struct{}
	all  []proc
	err  error
}

// untagged is a process that had no tag when it was read.
type untagged struct {
	proc
	relatives [3]uint64 // see listing.relatives
}

// take returns the result of a scan that started after this call.
func (c *scanner) take(root Root) ([]proc, error) {
	c.mu.Lock()
	s := c.next
	if s != nil {
		c.mu.Unlock()
		<-s.done
		return s.all, s.err
	}
	s = &sharedScan{done: make(chan struct{})}
	c.next = s
	c.mu.Unlock()
	c.turn.Lock()
	defer c.turn.Unlock()
	c.mu.Lock()
	c.next = nil
	c.mu.Unlock()
	s.all, s.err = c.scan(root)
	close(s.done)
	return s.all, s.err
}

// maxListings limits how often a scan lists the processes. On a busy machine some always exit.
const maxListings = 3

// scan returns the processes that are in no resource's cgroup. If one exits before it is read, it may
// have left a child that the list lacks. The scan then reads the processes that have appeared.
func (c *scanner) scan(root Root) ([]proc, error) {
	var r tagReader
	all := make([]proc, 0, len(c.untagged))
	seen := make(map[int]bool, len(c.untagged))
	for range maxListings {
		list, err := root.listOutside()
		if err != nil {
			return nil, err
		}
		c.forgetChanged(list)
		exited := false
		for pid := range list {
			if seen[pid] {
				continue
			}
			seen[pid] = true
			p, failed := c.recallOrRead(&r, list, pid)
			if failed != nil {
				return nil, failed
			}
			exited = exited || p.pid == 0 || p.exiting
			if p.pid != 0 && !p.kernel {
				all = append(all, p)
			}
		}
		if !exited {
			break
		}
	}
	return all, nil
}

// forgetChanged drops the processes that have exited, or whose parent or session leader has.
func (c *scanner) forgetChanged(list listing) {
	for pid, u := range c.untagged {
		if list.relatives(&u.proc) != u.relatives {
			delete(c.untagged, pid)
		}
	}
}

// recallOrRead returns a process, whose pid is 0 if it has exited.
func (c *scanner) recallOrRead(r *tagReader, list listing, pid int) (proc, error) {
	if u, known := c.untagged[pid]; known {
		return u.proc, nil
	}
	p, certain, err := r.process(pid)
	// The list does not show the exit of a parent that is in a resource's cgroup.
	watched := list[pid] != 0 && (p.parent <= 1 || list[p.parent] != 0)
	if certain && watched && len(p.marks) == 0 && p.age() >= minAge {
		if c.untagged == nil {
			c.untagged = map[int]untagged{}
		}
		u := untagged{proc: p, relatives: list.relatives(&p)}
		u.remembered = true
		c.untagged[pid] = u
	}
	return p, err
}

// minAge is the age from which an untagged process is remembered. A younger one may be a daemon's
// child that is about to run a command with the environment of a resource.
const minAge = time.Second

// age returns the time since the process began.
func (p proc) age() time.Duration {
	const tick = 10 * time.Millisecond // USER_HZ is 100 on every architecture that Go supports
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // after a failure, no process is old
	return time.Duration(now.Nano()) - time.Duration(p.began)*tick
}

// tagReader reads processes with their tags.
type tagReader struct {
	procReader
	pauses int
}

// A process has no environment during exec, so a tagReader waits for the end of that. The limit is for
// all processes together. A foreign process may hang there, and must not block a stop.
const (
	execPause     = time.Millisecond
	maxExecPauses = 250
)

// process returns a process, whose pid is 0 if it has exited. certain reports that reading it again
// would show no further tag.
func (r *tagReader) process(pid int) (p proc, certain bool, err error) {
	for {
		p, err = r.stat(pid)
		if err != nil || p.pid == 0 || p.zombie || p.kernel {
			return p, p.kernel, err
		}
		env, failed := r.environment(p)
		p.marks = marksIn(env)
		if p.exiting {
			return p, false, nil
		}
		certain = errors.Is(failed, fs.ErrPermission) || failed == nil && p.loaded && len(env) == p.envSize
		if certain || len(p.marks) > 0 || r.pauses == maxExecPauses {
			return p, certain, nil
		}
		r.pauses++
		time.Sleep(execPause)
	}
}
