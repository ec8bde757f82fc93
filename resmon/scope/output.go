package scope

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// output is the pipe that a program and its descendants write to. The read deadline is set when the
// program exits.
type output struct {
	*os.File
	pace Pace // throttles the writers
	// Unread bytes from before the program's exit; -1 before the exit and after it was reported.
	left int
}

var errEnded = errors.New("end of the program's output")

// Read returns errEnded once, after the program's last output, even if other processes hold the
// pipe open.
func (o *output) Read(b []byte) (int, error) {
	if o.left == 0 {
		o.left = -1
		return 0, errEnded
	}
	n, err := o.File.Read(b)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		if o.left, err = o.waiting(); err != nil {
			return 0, err
		}
		return o.Read(b)
	case o.left < 0:
		o.pace.Wait(n)
	default:
		o.left = max(0, o.left-n)
	}
	return n, err
}

// waiting returns the number of bytes in the pipe, and clears the deadline.
func (o *output) waiting() (n int, err error) {
	conn, err := o.SyscallConn()
	if err != nil {
		return 0, err
	}
	var failed error
	err = conn.Control(func(fd uintptr) { n, failed = unix.IoctlGetInt(int(fd), unix.TIOCINQ) })
	if err = errors.Join(err, failed, o.SetReadDeadline(time.Time{})); err != nil {
		return 0, fmt.Errorf("count the bytes in a pipe: %w", err)
	}
	return n, nil
}

// lines passes each line to take until all writers have closed the pipe. It calls ended after the
// program's own output, and again when it returns.
func (o *output) lines(take func(line string), ended func()) {
	defer ended()
	defer o.Close() //nolint:errcheck // only read
	lines := bufio.NewReaderSize(o, 1024)
	for {
		line, err := lines.ReadSlice('\n')
		if len(line) > 0 {
			take(string(line))
		}
		switch {
		case errors.Is(err, errEnded):
			ended()
		case err != nil && !errors.Is(err, bufio.ErrBufferFull):
			return
		}
	}
}
