package guard

import (
	"errors"
	"fmt"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// watchdog is a device that resets the machine unless the guardian keeps writing to it. Its timeout
// follows the lease: a guardian that hangs or dies has the machine reset when the lease ends.
type watchdog struct {
	seconds  int  // the shortest timeout that the device accepts; 0 if it reports none
	longest  int  // the longest one
	nowayout bool // the kernel ignores the request to disarm it

	mu sync.Mutex // guards what follows
	f  *os.File
	timeouts
	timeout int  // as set last, in seconds
	barking bool // never write again
	closed  bool
}

// timeouts sets and reads the timeout of a watchdog device, in seconds.
type timeouts struct {
	set func(seconds int) error
	get func() (uint32, error)
}

const (
	petEvery = 250 * time.Millisecond
	// askMost is the highest value that is tried as the shortest timeout. Intel chipsets begin at 3.
	askMost = 10
	// maxTimeout is the highest timeout that any driver accepts, in seconds.
	maxTimeout = 65535
	// idleTimeout is the timeout while no resource runs, and the limit under a very long lease.
	idleTimeout = time.Minute
)

// SlowWatchdog is the shortest timeout, in seconds, from which a device does not count as a fence:
// a hung machine could run its resources that long after another node has started them.
const SlowWatchdog = 10

// openWatchdog opens and thereby arms a device.
func openWatchdog(path string) (*watchdog, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("watchdog: %w: load its module, or end what has it open, and reload clusd", err)
	}
	fd := int(f.Fd())
	w := &watchdog{f: f, nowayout: nowayout(fd), timeouts: timeouts{
		set: func(seconds int) error { return unix.IoctlSetPointerInt(fd, unix.WDIOC_SETTIMEOUT, seconds) },
		get: func() (uint32, error) { return unix.IoctlGetUint32(fd, unix.WDIOC_GETTIMEOUT) },
	}}
	w.measure()
	return w, nil
}

// nowayout reports whether sysfs says that the open device cannot be disarmed.
func nowayout(fd int) bool {
	var s unix.Stat_t
	if unix.Fstat(fd, &s) != nil || s.Mode&unix.S_IFMT != unix.S_IFCHR {
		return false
	}
	dir := fmt.Sprintf("/sys/dev/char/%d:%d", unix.Major(s.Rdev), unix.Minor(s.Rdev))
	if s.Rdev == unix.Mkdev(10, 130) { // /dev/watchdog is a second name of the first watchdog
		dir = "/sys/class/watchdog/watchdog0"
	}
	b, _ := os.ReadFile(dir + "/nowayout") // missing without CONFIG_WATCHDOG_SYSFS
	return strings.TrimSpace(string(b)) == "1"
}

// measure finds the range of timeouts that the device accepts, and leaves it at the longest.
func (w *watchdog) measure() {
	w.seconds = shortest(w.set, w.get)
	if w.seconds == 0 {
		return
	}
	accepted := sort.Search(maxTimeout-w.seconds, func(i int) bool { return w.set(w.seconds+1+i) != nil })
	w.longest = w.seconds + accepted
	w.timeout = w.longest // the search has set it last
}

// shortest sets the shortest timeout that a device accepts and returns the one that it then reports,
// or 0 if it reports none. Some devices have a fixed timeout, or begin above askMost.
func shortest(set func(seconds int) error, get func() (uint32, error)) int {
	for seconds := 1; seconds <= askMost; seconds++ {
		if err := set(seconds); !errors.Is(err, unix.EINVAL) {
			break
		}
	}
	seconds, err := get()
	if err != nil {
		return 0
	}
	return int(seconds)
}

// pet postpones the reset. within returns how long the machine may go on if the guardian hangs now;
// the timeout is at most that, unless the device has none so short. pet does nothing when no time is
// left. within is called under w.mu, so that an older answer cannot overwrite a newer one.
func (w *watchdog) pet(within func() time.Duration) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return os.ErrClosed
	}
	left := within()
	if w.barking || left <= 0 {
		return nil
	}
	want := max(w.seconds, min(int(left/time.Second), w.longest))
	// A timeout that is 1 s short stays: each renewal would otherwise change it twice.
	if want < w.timeout || want > w.timeout+1 {
		if err := w.set(want); err != nil {
			return fmt.Errorf("set the timeout to %d s: %w", want, err)
		}
		w.timeout = want
	}
	_, err := w.f.Write([]byte{0})
	return err
}

// fire lets the device reset the machine as soon as it can.
func (w *watchdog) fire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.barking && !w.closed && w.timeout > w.seconds {
		_ = w.set(w.seconds) // otherwise it fires later
	}
	w.barking = true
}

// disarm closes the device, unless it is to fire. The longest timeout is set first, because a device
// with nowayout goes on counting.
func (w *watchdog) disarm() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.barking {
		return nil
	}
	var err error
	if w.timeout < w.longest {
		err = w.set(w.longest)
	}
	w.closed = true
	_, failed := w.f.WriteString("V") // the "magic close" of the watchdog API
	return errors.Join(err, failed, w.f.Close())
}
