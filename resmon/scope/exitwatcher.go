package scope

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// exitWatcher waits for all of a launcher's programs in one goroutine, so a thousand running
// programs need no extra stacks. It ends when the launcher is closed and all programs have exited.
type exitWatcher struct {
	epoll *os.File
	fd    int // epoll's descriptor

	mu      sync.Mutex // guards what follows
	running map[int32]*process
	left    int // processes running or being reaped
	closed  bool
}

func newExitWatcher() (*exitWatcher, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create an epoll instance: %w", err)
	}
	if err = unix.SetNonblock(fd, true); err != nil { // otherwise the wait would occupy a thread
		return nil, errors.Join(err, unix.Close(fd))
	}
	e := &exitWatcher{epoll: os.NewFile(uintptr(fd), "epoll"), fd: fd, running: map[int32]*process{}}
	conn, err := e.epoll.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, e.epoll.Close())
	}
	go func() { _ = conn.Read(e.poll) }() // until it is closed
	return e, nil
}

// add takes ownership of a process's pidfd.
func (e *exitWatcher) add(p *process, fd int) {
	e.mu.Lock()
	e.running[int32(fd)] = p
	e.left++
	e.mu.Unlock()
	if unix.EpollCtl(e.fd, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}) != nil {
		e.ended(int32(fd)) // epoll has no room, so a thread waits for this process
	}
}

// poll handles the processes that have exited.
func (e *exitWatcher) poll(uintptr) bool {
	var events [64]unix.EpollEvent
	for {
		n, err := unix.EpollWait(e.fd, events[:], 0)
		if n <= 0 && !errors.Is(err, unix.EINTR) {
			return false
		}
		for _, ev := range events[:max(n, 0)] {
			e.ended(ev.Fd)
		}
	}
}

func (e *exitWatcher) ended(fd int32) {
	// A child that is being started may briefly hold a copy of the descriptor. Without this
	// removal, epoll would report the exit again.
	_ = unix.EpollCtl(e.fd, unix.EPOLL_CTL_DEL, int(fd), nil)
	e.mu.Lock()
	p := e.running[fd]
	delete(e.running, fd)
	e.mu.Unlock()
	_ = unix.Close(int(fd)) // a pidfd
	go func() {
		p.reap()
		e.mu.Lock()
		e.left--
		e.mu.Unlock()
		e.closeIfDone()
	}()
}

func (e *exitWatcher) close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.closeIfDone()
}

func (e *exitWatcher) closeIfDone() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed && e.left == 0 {
		_ = e.epoll.Close() // a second Close fails harmlessly
	}
}

// reap collects the exit status of the process and reports its exit.
func (p *process) reap() {
	// Wait without the lock: a debugger may delay the exit, and Signal must not block meanwhile.
	for errors.Is(unix.Waitid(unix.P_PID, p.pid, nil, unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) {
	}
	var status unix.WaitStatus
	p.mu.Lock()
	_, err := unix.Wait4(p.pid, &status, 0, nil)
	for errors.Is(err, unix.EINTR) {
		_, err = unix.Wait4(p.pid, &status, 0, nil)
	}
	p.reaped = true
	p.mu.Unlock()
	switch {
	case err != nil:
		p.exited(fmt.Errorf("wait for process %d: %w", p.pid, err))
	case status.Exited() && status.ExitStatus() == 0:
		p.exited(nil)
	case status.Exited():
		killed := status.ExitStatus() == 128+int(unix.SIGKILL) // how a shell reports its child's death
		p.exited(&types.Exit{Status: status.ExitStatus(), OutOfMemory: killed && p.oomKills.claim()})
	default:
		p.exited(&types.Exit{Signal: status.Signal(), OutOfMemory: status.Signal() == unix.SIGKILL && p.oomKills.claim()})
	}
}
