package node

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// serviceCapabilities are the capabilities that the network-facing process keeps. It binds ports
// below 1024, also on addresses added later, and restores checkpoint files with their owners and
// modes.
const serviceCapabilities = 1<<unix.CAP_NET_BIND_SERVICE |
	1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_CHOWN | 1<<unix.CAP_FOWNER | 1<<unix.CAP_FSETID

// dropCapabilities limits all threads of this process to serviceCapabilities. The guardian and the
// resource hosts regain the unit's CapabilityBoundingSet= when root executes them. If they would
// not regain it, nothing is dropped.
func dropCapabilities() error {
	noNew, err1 := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0)
	secure, err2 := unix.PrctlRetInt(unix.PR_GET_SECUREBITS, 0, 0, 0, 0)
	if err1 != nil || err2 != nil || noNew != 0 || secure != 0 || os.Geteuid() != 0 {
		return nil //nolint:nilerr // a kernel that does not say
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var set [2]unix.CapUserData // capabilities 0 to 31, and the others
	if err := unix.Capget(&header, &set[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	set[0].Permitted &= serviceCapabilities
	set[1].Permitted = 0
	set[0].Effective, set[1].Effective = set[0].Permitted, 0
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&set[0])), 0)
	if errno != 0 && !errors.Is(errno, syscall.ENOTSUP) { // binaries that use cgo get ENOTSUP
		return fmt.Errorf("drop capabilities: %w", errno)
	}
	return nil
}
