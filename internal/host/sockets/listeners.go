package sockets

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
)

// Limits on the search for the listeners of processes. A server opens them before it has clients, so
// they are among its first descriptors.
const (
	maxProcesses   = 32
	maxDescriptors = 256
)

// Listeners returns the listening TCP sockets of this network namespace.
func Listeners() ([]Socket, error) { return query(AnyPort, 1<<netlink.TCP_LISTEN) }

// ListenersOf returns the sorted addresses on which some processes listen.
func ListenersOf(pids []int) (list []netip.AddrPort, err error) {
	open := map[uint32]bool{}
	for _, pid := range pids[:min(len(pids), maxProcesses)] {
		for _, inode := range socketsOf(pid) {
			open[inode] = true
		}
	}
	if len(open) == 0 {
		return nil, nil
	}
	all, err := Listeners()
	for _, s := range all {
		if open[s.Inode] {
			list = append(list, s.Local)
		}
	}
	slices.SortFunc(list, netip.AddrPort.Compare)
	return slices.Compact(list), err
}

// socketsOf returns the inodes of the first sockets of a process, or none if it has ended.
func socketsOf(pid int) (inodes []uint32) {
	dir, err := os.Open(filepath.Join("/proc", strconv.Itoa(pid), "fd"))
	if err != nil {
		return nil
	}
	defer dir.Close()                            //nolint:errcheck // nothing was written
	names, _ := dir.Readdirnames(maxDescriptors) // a partial list is still useful
	for _, name := range names {
		var inode uint32
		target, _ := os.Readlink(filepath.Join(dir.Name(), name)) // it may be closed by now
		if _, err = fmt.Sscanf(target, "socket:[%d]", &inode); err == nil {
			inodes = append(inodes, inode)
		}
	}
	return inodes
}

// Collide reports whether a listener keeps a program from listening on another address.
func Collide(a, b netip.AddrPort) bool {
	covers := func(wide, other netip.Addr) bool { return wide.IsUnspecified() && (wide.Is6() || other.Is4()) }
	overlap := a.Addr() == b.Addr() || covers(a.Addr(), b.Addr()) || covers(b.Addr(), a.Addr())
	return a.Port() == b.Port() && overlap
}
