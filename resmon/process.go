package resmon

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// processHandle refers to a process by pidfd, which is safe against PID reuse. nil stands for a
// process that had already exited. The garbage collector closes the descriptor.
type processHandle struct{ f *os.File }

func openProcess(pid int) *processHandle {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if err != nil {
		return nil
	}
	return &processHandle{os.NewFile(uintptr(fd), "process")}
}

func (p *processHandle) kill() {
	if p == nil {
		return
	}
	conn, err := p.f.SyscallConn()
	if err == nil {
		_ = conn.Control(func(fd uintptr) { _ = unix.PidfdSendSignal(int(fd), unix.SIGKILL, nil, 0) }) // it may have exited
	}
}

// await waits until the process exits or limit passes. Only one goroutine may call it at a time.
func (p *processHandle) await(limit time.Duration) {
	if p == nil || p.f.SetReadDeadline(time.Now().Add(limit)) != nil {
		return
	}
	p.wait()
}

// wait waits until the process exits or the file's deadline passes.
func (p *processHandle) wait() {
	if p == nil {
		return
	}
	conn, err := p.f.SyscallConn()
	if err == nil {
		_ = conn.Read(func(fd uintptr) bool {
			n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
			return n > 0
		})
	}
}
