package lan

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// namespace is a network namespace without a name. The kernel removes it with its interfaces when
// its file is closed and its last process and socket are gone.
type namespace struct{ *os.File }

func newNamespace() (n namespace, err error) {
	err = onThread(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (failed error) {
		n.File, failed = os.Open(threadNamespace)
		return failed
	})
	return n, err
}

// do calls fn in the namespace. Sockets and processes that fn creates on the calling goroutine stay
// there.
func (n namespace) do(fn func() error) error {
	return onThread(func() error { return unix.Setns(int(n.Fd()), unix.CLONE_NEWNET) }, fn)
}

// onThread calls enter and fn on one thread, and then returns that thread to its namespace. The
// thread must live on, because its end would send the parent-death signal to the nodes that it has
// started.
func onThread(enter, fn func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer home.Close() //nolint:errcheck // nothing is written
	if err = enter(); err != nil {
		return fmt.Errorf("enter a network namespace: %w", err)
	}
	defer func() {
		if failed := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); failed != nil {
			panic(fmt.Sprint("leave a network namespace: ", failed)) // no other goroutine may use this thread
		}
	}()
	return fn()
}
