package scope

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// Limits on the output of a program that never waits (types.Command.NoWait), in bytes.
const (
	captureBurst = 256 << 10 // may be passed on at once
	captureRate  = 64 << 10  // may be passed on per second after that
	lineCost     = 48        // is charged for each line, for its time and source
	maxLine      = 4 << 10   // a longer line is split
	maxHeld      = 16 << 10  // the newest output, which is kept while the rate is exceeded
)

// capturePause is how long no lines are passed on after the rate has been exceeded.
const capturePause = time.Second

// captureMode is the mode of a captured pipe. A program that has dropped its privileges needs the
// permissions to open /dev/stderr. The sticky bit has no effect on a pipe, and marks it for
// AdoptOutput.
const captureMode = 0o666 | os.ModeSticky

// readBuffers are shared, so that an idle program costs no buffer.
var readBuffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// capture empties a pipe as fast as programs fill it, and passes the lines on at a limited rate.
type capture struct {
	pipe syscall.RawConn
	take func(line string)

	mu       sync.Mutex // guards what follows; held from a read until its lines are passed on
	held     []byte     // read, but not passed on
	skipped  int        // bytes dropped before held
	budget   int        // bytes that may be passed on
	refilled time.Time
	paused   bool
}

// newCapturePipe returns a pipe whose writing end is also open for reading. A program therefore
// gets no SIGPIPE if this process dies.
func newCapturePipe() (r, w *os.File, err error) {
	r, writeOnly, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer writeOnly.Close() //nolint:errcheck // nothing is written
	fd := -1
	if err = r.Chmod(captureMode); err == nil {
		fd, err = unix.Open(fmt.Sprint("/proc/self/fd/", writeOnly.Fd()), unix.O_RDWR|unix.O_CLOEXEC, 0)
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("create a pipe for the output: %w", err), r.Close())
	}
	return r, os.NewFile(uintptr(fd), "output"), nil
}

// startCapture reads r until all writers have closed it, and then closes r.
func startCapture(r *os.File, take func(line string)) (*capture, error) {
	pipe, err := r.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	c := &capture{pipe: pipe, take: take, budget: captureBurst, refilled: time.Now()}
	go func() {
		_ = pipe.Read(c.drain) // no deadline is set, and only this goroutine closes the pipe
		c.flush()
		_ = r.Close() // only read
	}()
	return c, nil
}

// drain reads until the pipe is empty, and reports whether all writers have closed it.
func (c *capture) drain(fd uintptr) (closed bool) {
	for {
		c.mu.Lock()
		n, err := c.read(fd)
		c.mu.Unlock()
		if n <= 0 && !errors.Is(err, unix.EINTR) {
			return !errors.Is(err, unix.EAGAIN)
		}
	}
}

// read reads once, without waiting. c.mu is held.
func (c *capture) read(fd uintptr) (int, error) {
	buffer := readBuffers.Get().(*[64 << 10]byte)
	defer readBuffers.Put(buffer)
	n, err := unix.Read(int(fd), buffer[:])
	if n > 0 {
		c.held = append(c.held, buffer[:n]...)
		c.passOn()
	}
	return n, err
}

// flush passes on everything that has been written so far, whatever the rate. It returns even if
// other processes keep writing.
func (c *capture) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.pipe.Control(func(fd uintptr) { // a closed pipe has been drained
		left, err := unix.IoctlGetInt(int(fd), unix.TIOCINQ)
		for n := 1; err == nil && n > 0 && left > 0; left -= n {
			n, err = c.read(fd)
		}
	})
	for rest := c.held; len(rest) > 0; {
		n, _ := nextLine(rest)
		c.pass(rest[:n])
		rest = rest[n:]
	}
	c.held = nil
}

// passOn passes on the complete lines as far as the rate allows, and keeps at most maxHeld bytes of
// the rest. c.mu is held.
func (c *capture) passOn() {
	now := time.Now()
	earned := min(now.Sub(c.refilled), time.Minute) * captureRate / time.Second
	c.budget, c.refilled = min(captureBurst, c.budget+int(earned)), now
	rest := c.held
	for !c.paused {
		n, complete := nextLine(rest)
		if !complete {
			break
		}
		c.pass(rest[:n])
		if rest = rest[n:]; c.budget < 0 {
			c.paused = true
			time.AfterFunc(capturePause, c.resume)
		}
	}
	if excess := len(rest) - maxHeld; excess > 0 {
		n, _ := nextLine(rest[excess:])
		c.skipped += excess + n
		rest = rest[excess+n:]
	}
	if c.held = append(c.held[:0], rest...); len(rest) == 0 {
		c.held = nil
	}
}

func (c *capture) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = false
	c.passOn()
}

// pass passes on one line, after a notice of the output that was dropped before it. c.mu is held.
func (c *capture) pass(line []byte) {
	if c.skipped > 0 {
		c.take(fmt.Sprintf("%s%d bytes: the program writes more than %d KiB/s\n", types.SkippedOutput, c.skipped, captureRate>>10))
		c.skipped = 0
	}
	c.budget -= len(line) + lineCost
	c.take(string(line))
}

// nextLine returns the length of the first line in b, with its line end. A line that is too long is
// split between two characters. complete is false if the line may still grow.
func nextLine(b []byte) (n int, complete bool) {
	if i := bytes.IndexByte(b[:min(len(b), maxLine+1)], '\n'); i >= 0 {
		return i + 1, true
	}
	if len(b) <= maxLine {
		return len(b), false
	}
	for n = maxLine; n > maxLine-utf8.UTFMax && !utf8.RuneStart(b[n]); {
		n--
	}
	return n, true
}

// AdoptOutput reads the captured pipes of the scope's processes that this process does not read yet.
// The resource host that created them may have died, and a full pipe would block a program that is
// being asked to stop. It may hang on a process that is stuck in the kernel.
func (s *Scope) AdoptOutput(take func(line string)) {
	var pids []int
	if s.root.Cgroup != "" {
		pids, _ = within(s.dir()) // on failure, the stop that follows kills a blocked program
	} else {
		pids, _ = s.found() // likewise
	}
	pipes := map[string][]string{} // paths, by the pipe's name
	for _, pid := range pids {
		for _, fd := range []int{unix.Stdout, unix.Stderr, types.OutputFD} {
			path := fmt.Sprintf("/proc/%d/fd/%d", pid, fd)
			// The name comes first, because stat would wait for a file on a dead disk.
			if name, _ := os.Readlink(path); strings.HasPrefix(name, "pipe:") {
				pipes[name] = append(pipes[name], path)
			}
		}
	}
	if len(pipes) == 0 {
		return
	}
	own, _ := filepath.Glob("/proc/self/fd/*") // only a bad pattern is an error
	for _, path := range own {
		name, _ := os.Readlink(path) // it may have been closed
		delete(pipes, name)
	}
	for _, paths := range pipes {
		for _, path := range paths { // any of the processes may have exited meanwhile
			if adopt(path, take) {
				break
			}
		}
	}
}

// adopt starts to read the pipe at path if it is a captured one, and reports whether it did.
func adopt(path string, take func(line string)) bool {
	if info, err := os.Stat(path); err != nil || info.Mode() != os.ModeNamedPipe|captureMode {
		return false
	}
	r, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err == nil {
		_, err = startCapture(r, take)
	}
	return err == nil
}
