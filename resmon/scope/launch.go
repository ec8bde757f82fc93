package scope

import (
	"errors"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// Launcher starts programs in scopes. A program is killed when the thread that started it exits
// (PDEATHSIG), so one goroutine starts them all and keeps its thread until Close.
type Launcher struct {
	work        chan func()
	exitWatcher *exitWatcher
	scanner     *scanner
	oomKills    *oomKills
	// memory is this process's memory limit, or 0. It is lifted during a start, so that the program
	// does not inherit it.
	memory uint64
}

// NewLauncher returns a launcher. memory is this process's RLIMIT_DATA in bytes, or 0 if it has
// none.
func NewLauncher(memory uint64) (*Launcher, error) {
	e, err := newExitWatcher()
	if err != nil {
		return nil, err
	}
	l := &Launcher{work: make(chan func()), exitWatcher: e, scanner: new(scanner), oomKills: newOOMKills(oomCounterFile()), memory: memory}
	go l.run()
	return l, nil
}

func (l *Launcher) run() {
	runtime.LockOSThread()
	window := time.NewTicker(oomWindow)
	defer window.Stop()
	for {
		select {
		case f, open := <-l.work:
			if !open {
				return
			}
			f()
		case <-window.C:
			l.oomKills.age()
		}
	}
}

// Close ends the launcher, which kills the programs that it started.
func (l *Launcher) Close() {
	close(l.work)
	l.exitWatcher.close()
}

// process is a started program. Its PID and process group ID cannot be reused until it is reaped.
type process struct {
	pid      int
	root     Root
	oomKills *oomKills
	exited   func(error)

	mu     sync.Mutex // guards what follows
	reaped bool
}

// Signal sends a signal to the process group. SIGKILL also reaches the program's other descendants.
// Under su, sudo or timeout they are in another process group, and possibly in another cgroup, where
// they would finish the work of the killed program.
func (p *process) Signal(sig unix.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reaped {
		return
	}
	if sig == unix.SIGKILL {
		_, _ = killFound(func() ([]int, error) { // without /proc, the group is still killed
			all, err := processes()
			return family(all, func(q proc) bool { return q.pid == p.pid }), err
		})
	}
	_ = unix.Kill(-p.pid, sig) // the group may be gone
}

// ID returns the process ID.
func (p *process) ID() int { return p.pid }

// Left reports whether the program has left the cgroups of all scopes.
func (p *process) Left() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.reaped && p.root.Cgroup != "" && p.root.left(p.pid)
}

// Start runs a program in the scope.
func (s *Scope) Start(c types.Command, exited func(error)) (types.Process, error) {
	defer s.proof.started()
	attr := &os.ProcAttr{Dir: c.Dir, Env: append(c.Env, s.mark()), Sys: &syscall.SysProcAttr{Setsid: true, Pdeathsig: unix.SIGKILL}}
	attr.Sys.Credential = c.Account
	if s.root.Cgroup != "" {
		dir, err := s.openDir()
		if err != nil {
			return nil, err
		}
		defer dir.Close() //nolint:errcheck // an O_PATH descriptor
		attr.Sys.UseCgroupFD, attr.Sys.CgroupFD = true, int(dir.Fd())
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close() //nolint:errcheck // nothing is written
	attr.Files = []*os.File{null, null, null}
	if c.Input != nil {
		if attr.Files[0], err = openInput(c.Input); err != nil {
			return nil, err
		}
		defer attr.Files[0].Close() //nolint:errcheck // the program has it
	}
	if c.Output != nil {
		open := openPaced
		if c.NoWait {
			open = openCaptured
		}
		w, flush, failed := open(c.Output)
		if failed != nil {
			return nil, failed
		}
		defer w.Close() //nolint:errcheck // the program has it
		attr.Files[1], attr.Files[2] = w, w
		if c.ExtraOutput {
			attr.Files = append(attr.Files, make([]*os.File, types.OutputFD+1-len(attr.Files))...)
			attr.Files[types.OutputFD] = w
		}
		report := exited
		exited = func(how error) {
			flush()
			report(how)
		}
	}
	p, err := s.launcher.start(append([]string{c.Path}, c.Args...), attr, &process{root: s.root, oomKills: s.launcher.oomKills, exited: exited})
	return p, types.ExplainStart(c.Path, err)
}

// openPaced returns a pipe whose lines go to take, and whose writers wait if they are too fast.
// flush is called once, after the program's exit, and returns when take has had its output.
func openPaced(take func(line string)) (w *os.File, flush func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	o, read := &output{File: r, left: -1}, make(chan struct{})
	go o.lines(take, sync.OnceFunc(func() { close(read) }))
	return w, func() {
		_ = r.SetReadDeadline(time.Now()) // fails if the pipe is closed already
		<-read
	}, nil
}

// openCaptured is like openPaced, but the writers never wait.
func openCaptured(take func(line string)) (w *os.File, flush func(), err error) {
	r, w, err := newCapturePipe()
	if err != nil {
		return nil, nil, err
	}
	c, err := startCapture(r, take)
	if err != nil {
		return nil, nil, errors.Join(err, w.Close())
	}
	return w, c.flush, nil
}

func (l *Launcher) start(args []string, attr *os.ProcAttr, p *process) (types.Process, error) {
	pidfd := -1
	attr.Sys.PidFD = &pidfd
	var started *os.Process
	var err error
	done := make(chan struct{})
	l.work <- func() {
		defer close(done)
		lift(l.memory, true)
		started, err = os.StartProcess(args[0], args, attr)
		lift(l.memory, false)
	}
	<-done
	if err != nil {
		return nil, err
	}
	p.pid = started.Pid
	_ = started.Release() // the exitWatcher waits for it
	if pidfd < 0 {
		p.Signal(unix.SIGKILL)
		return nil, errors.New("the kernel does not support pidfds: Linux 5.4 or later is required")
	}
	l.exitWatcher.add(p, pidfd)
	return p, nil
}

// lift raises the soft RLIMIT_DATA to the hard limit, or restores it.
func lift(memory uint64, up bool) {
	var r unix.Rlimit
	if memory == 0 || unix.Getrlimit(unix.RLIMIT_DATA, &r) != nil {
		return
	}
	r.Cur = memory
	if up {
		r.Cur = r.Max
	}
	_ = unix.Setrlimit(unix.RLIMIT_DATA, &r) // always allowed up to the hard limit
}
