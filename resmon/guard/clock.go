package guard

import (
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Now returns CLOCK_BOOTTIME in nanoseconds. This clock advances while the machine is suspended.
func Now() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("read CLOCK_BOOTTIME: " + err.Error()) // every Linux that Go supports has this clock
	}
	return ts.Nano()
}

// alarm is a timer on CLOCK_BOOTTIME. Go's own timers pause while the machine is suspended.
type alarm struct {
	f *os.File
	c chan struct{} // receives a token each time the alarm fires

	mu sync.Mutex // guards at
	at int64
}

func newAlarm() (*alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("create a timer: %w", err)
	}
	a := &alarm{f: os.NewFile(uintptr(fd), "timer"), c: make(chan struct{}, 1)}
	go func() {
		var count [8]byte
		for {
			if _, err := a.f.Read(count[:]); err != nil {
				close(a.c)
				return
			}
			select {
			case a.c <- struct{}{}:
			default:
			}
		}
	}()
	return a, nil
}

// set makes the alarm fire at the given time, or at once if that has passed. It replaces any
// earlier setting.
func (a *alarm) set(at int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.at == at {
		return nil
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(max(at, 1))}
	conn, err := a.f.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = conn.Control(func(fd uintptr) { failed = unix.TimerfdSettime(int(fd), unix.TFD_TIMER_ABSTIME, &spec, nil) })
	if err == nil {
		err = failed
	}
	if err == nil {
		a.at = at
	}
	return err
}

// remaining returns the time from now until the given time.
func remaining(until int64) time.Duration { return time.Duration(until - Now()) }
