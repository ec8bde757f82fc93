package scope

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// proc is a process as read from /proc.
type proc struct {
	pid, parent, session int
	began                uint64 // start time, in ticks since boot
	threads              int
	zombie               bool     // all its threads have exited
	exiting              bool     // its main thread is exiting or has exited
	marks                []string // the scope tags in its environment
	kernel               bool     // it is a kernel thread
	loaded               bool     // no exec is in progress
	envSize              int      // bytes of its environment
	remembered           bool     // an earlier scan has read it, so it may have exited
}

// in reports whether the process has the given tag. A tag that ends with a slash matches as a
// prefix.
func (p proc) in(mark string) bool {
	return slices.ContainsFunc(p.marks, func(m string) bool {
		return m == mark || strings.HasSuffix(mark, "/") && strings.HasPrefix(m, mark)
	})
}

// scan returns all processes of the machine with their tags. It remembers nothing.
func scan() ([]proc, error) { return new(scanner).scan(Root{}) }

// procReader reads files of /proc into one buffer. A scan reads two files of every process.
// os.ReadFile would add several system calls and allocations for each.
type procReader struct{ buf []byte }

// read returns the contents of a file. They are valid until the next call.
func (r *procReader) read(path string) ([]byte, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	for errors.Is(err, unix.EINTR) {
		fd, err = unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer unix.Close(fd) //nolint:errcheck // only read
	for r.buf = r.buf[:0]; ; {
		r.buf = slices.Grow(r.buf, 4096)
		n, err := unix.Read(fd, r.buf[len(r.buf):cap(r.buf)])
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return r.buf, &fs.PathError{Op: "read", Path: path, Err: err}
		case n == 0:
			return r.buf, nil
		default:
			r.buf = r.buf[:len(r.buf)+n]
		}
	}
}

// strays remembers a scope's processes by PID and start time. Tags are not enough: a killed process
// has no readable environment while it frees its memory and closes its files. Also, a child of su
// may have no tag, and has no tagged ancestor once su has exited.
type strays struct {
	mu    sync.Mutex
	began map[int]uint64
}

// pids returns the processes that were found last.
func (s *strays) pids() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.began))
}

// among returns the processes that have the tag or were found before, and their descendants.
func (s *strays) among(all []proc, mark string) []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	pids := family(all, func(p proc) bool {
		began, known := s.began[p.pid]
		return known && began == p.began || p.in(mark)
	})
	s.began = make(map[int]uint64, len(pids))
	for _, p := range all {
		if slices.Contains(pids, p.pid) {
			s.began[p.pid] = p.began
		}
	}
	return pids
}

// marked returns the processes that have the tag, their descendants, and the members of sessions
// that they lead.
func marked(mark string) ([]int, error) {
	all, err := scan()
	if err != nil {
		return nil, err
	}
	return family(all, func(p proc) bool { return p.in(mark) }), nil
}

// family returns the processes for which first is true, their descendants, and the members of
// sessions that they lead. It never includes the calling process.
func family(all []proc, first func(proc) bool) (pids []int) {
	in := map[int]bool{}
	for _, p := range all {
		if first(p) {
			in[p.pid] = true
		}
	}
	delete(in, os.Getpid())
	for grown := len(in) > 0; grown; {
		grown = false
		for _, p := range all {
			if !in[p.pid] && (in[p.parent] || in[p.session]) && p.pid != os.Getpid() {
				in[p.pid], grown = true, true
			}
		}
	}
	for _, p := range all {
		if in[p.pid] && !p.zombie {
			pids = append(pids, p.pid)
		}
	}
	return pids
}

// stopRounds limits how often killFound rescans for processes that were forked while it stopped the
// others.
const stopRounds = 10

// killFound kills the processes that find returns, and reports whether there were none.
func killFound(find func() ([]int, error)) (none bool, err error) {
	stopped := map[int]bool{}
	for range stopRounds {
		var pids []int
		if pids, err = find(); err != nil {
			break // still kill those already stopped
		}
		known := len(stopped)
		for _, pid := range pids {
			// Stop all processes before killing any. Otherwise a process could fork faster than it
			// is killed, and an untagged child could no longer be found through its parent.
			if !stopped[pid] {
				_ = unix.Kill(pid, unix.SIGSTOP)
				stopped[pid] = true
			}
		}
		if len(stopped) == known {
			break
		}
	}
	for pid := range stopped {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	return err == nil && len(stopped) == 0, err
}

// noneLeft returns a step for until that kills the processes that find returns. It is done after
// four empty scans in a row, because one scan follows only a few generations of processes that fork
// and exit.
func noneLeft(find func() ([]int, error)) func() (bool, error) {
	times := 0
	return func() (bool, error) {
		none, err := killFound(find)
		if times++; !none {
			times = 0
		}
		return times > 3, err
	}
}

// environment returns the environment of a process, which is valid until the next read. Once the
// main thread has exited, it is readable only through the other threads.
func (r *procReader) environment(p proc) ([]byte, error) {
	dir := "/proc/" + strconv.Itoa(p.pid)
	env, err := r.read(dir + "/environ")
	// The file of a main thread that has exited belongs to root, whoever owns the other threads.
	if len(env) == 0 && p.threads > 1 && (p.exiting || !errors.Is(err, fs.ErrPermission)) {
		threads, _ := os.ReadDir(dir + "/task")
		for i := 0; i < len(threads) && len(env) == 0; i++ {
			env, _ = r.read(dir + "/task/" + threads[i].Name() + "/environ")
		}
	}
	return env, err
}

// marksIn returns the scope tags in an environment. There may be several, since a whole cluster may
// be a resource of another one.
func marksIn(env []byte) (marks []string) {
	for v := range bytes.SplitSeq(env, []byte{0}) {
		if bytes.HasPrefix(v, []byte(markName+"=")) {
			marks = append(marks, string(v))
		}
	}
	return marks
}

// processes returns all processes except kernel threads, which belong to no scope.
func processes() ([]proc, error) {
	list, err := listProc()
	if err != nil {
		return nil, err
	}
	return describe(slices.Sorted(maps.Keys(list)))
}

// describe returns those of the given processes that exist and are no kernel threads.
func describe(pids []int) ([]proc, error) {
	var all []proc
	var r procReader
	for _, pid := range pids {
		p, err := r.stat(pid)
		if err != nil {
			return nil, err
		}
		if p.pid != 0 && !p.kernel {
			all = append(all, p)
		}
	}
	return all, nil
}

// stat returns a process without its tags. Its pid is 0 if it does not exist.
func (r *procReader) stat(pid int) (proc, error) {
	stat, err := r.read("/proc/" + strconv.Itoa(pid) + "/stat")
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) {
		return proc{}, nil
	}
	fields := afterName(stat)
	if err != nil || len(fields) < 20 {
		return proc{}, err
	}
	p := proc{pid: pid, kernel: hasFlag(fields, flagKernelThread), exiting: exits(fields)}
	p.parent, _ = strconv.Atoi(fields[1])
	p.session, _ = strconv.Atoi(fields[3])
	p.threads, _ = strconv.Atoi(fields[17])
	p.began, _ = strconv.ParseUint(fields[19], 10, 64)
	// The state is that of the main thread. In a killed process, that may be a zombie while another
	// thread hangs in the kernel.
	p.zombie = p.threads < 2 && (fields[0] == "Z" || fields[0] == "X")
	if len(fields) > 48 {
		p.loaded = fields[23] != "0" // exec sets the address of the code after that of the environment
		envStart, _ := strconv.ParseUint(fields[47], 10, 64)
		envEnd, _ := strconv.ParseUint(fields[48], 10, 64)
		p.envSize = int(envEnd - envStart)
	}
	return p, nil
}

// afterName returns the fields of a stat file from the third on. The format is "pid (name) state
// parent group session ...", and the name may contain any character.
func afterName(stat []byte) []string {
	return strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
}

// exits reports whether the stat fields of a thread show that it is exiting.
func exits(fields []string) bool { return hasFlag(fields, flagExiting) }

// Flags of a thread in its stat file.
const (
	flagExiting      = 0x4      // PF_EXITING of Linux
	flagKernelThread = 0x200000 // PF_KTHREAD
)

func hasFlag(fields []string, flag uint64) bool {
	flags, _ := strconv.ParseUint(fields[6], 10, 64)
	return flags&flag != 0
}

// dying returns the processes whose threads are all exiting but have not all exited. Their
// environment may be unreadable.
func dying() ([]proc, error) {
	all, err := processes()
	return slices.DeleteFunc(all, func(p proc) bool {
		if p.zombie || !p.exiting {
			return true
		}
		dir := "/proc/" + strconv.Itoa(p.pid) + "/task/"
		threads, _ := os.ReadDir(dir)
		return slices.ContainsFunc(threads, func(thread os.DirEntry) bool {
			stat, _ := os.ReadFile(dir + thread.Name() + "/stat")
			fields := afterName(stat)
			return len(fields) > 6 && !exits(fields) // a thread without fields has exited
		})
	}), err
}
