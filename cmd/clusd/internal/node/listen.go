package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/controlsock"
)

// listen opens a TCP port. key names its configuration key, for error messages.
func listen(addr netip.Addr, port uint16, key string) (net.Listener, error) {
	l, err := net.Listen("tcp", netip.AddrPortFrom(addr, port).String())
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, exit.Errorf(exit.InUse, "port %d of %s is in use by another program (ss -ltnp shows which): stop it, or set %s to another port",
			port, addr, key)
	case errors.Is(err, syscall.EACCES):
		return nil, exit.Errorf(exit.Access, "not permitted to use port %d: run as root or with CAP_NET_BIND_SERVICE, or set %s to a port from 1024 on",
			port, key)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return nil, exit.Errorf(exit.Config, "%w", &missingAddressError{addr})
	case err != nil:
		return nil, fmt.Errorf("listen: %w", err)
	}
	return l, nil
}

// ownSockets returns the local addresses of all IP sockets of this process.
func ownSockets() (own []netip.AddrPort) {
	files, _ := os.ReadDir("/proc/self/fd")
	for _, f := range files {
		fd, _ := strconv.Atoi(f.Name())
		var at netip.AddrPort
		switch name, _ := unix.Getsockname(fd); a := name.(type) {
		case *unix.SockaddrInet4:
			at = netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
		case *unix.SockaddrInet6:
			at = netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
		}
		if at.IsValid() && !slices.Contains(own, at) { // accepted sockets repeat the listener's address
			own = append(own, at)
		}
	}
	return own
}

// missingAddressError reports that this machine does not have node.address.
type missingAddressError struct{ netip.Addr }

func (a *missingAddressError) Error() string {
	return fmt.Sprintf("%s is not an address of this machine (ip addr shows them): set node.address in clusd.yaml to one", a.Addr)
}

// worthWaiting reports whether to wait for the address. A service may start before the network is
// up. A node started by hand should fail at once, and loopback addresses do not appear later.
func (a *missingAddressError) worthWaiting() bool {
	return os.Getenv(NotifySocket) != "" && !a.IsLoopback()
}

func (a *missingAddressError) asWait() controlsock.Wait {
	return controlsock.Wait{
		Reason:  a.String() + " is not an address of this machine",
		Advice:  "it continues when an adapter has it; or set node.address in clusd.yaml to one that ip addr shows, and run systemctl restart clusd",
		Command: "systemctl restart clusd",
	}
}

// wait returns when the address may be there, or ctx ends.
func (a *missingAddressError) wait(ctx context.Context) {
	const interval = time.Second
	again := time.NewTicker(interval)
	defer again.Stop()
	for errors.As(checkAddress(a.Addr), new(*missingAddressError)) {
		select {
		case <-ctx.Done():
			return
		case <-again.C:
		}
	}
}

// checkAddress returns an error if this machine does not have addr.
func checkAddress(addr netip.Addr) error {
	l, err := listen(addr, 0, "node.address")
	if err != nil {
		return err
	}
	return l.Close()
}

func portOf(l net.Listener) uint16 { return l.Addr().(*net.TCPAddr).AddrPort().Port() }

// writePID replaces the file that holds the process id of the running node.
// The lock on the database, not this file, keeps a second one out.
func writePID(path string) error {
	if err := os.WriteFile(path, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		return exit.Errorf(exit.Access, "write the process id: %w", err)
	}
	return nil
}

// removePID removes the file if it names this process. Call it after the database is closed, because
// a script may start the node again as soon as the file is gone.
func removePID(path string) error {
	if text, _ := os.ReadFile(path); strings.TrimSpace(string(text)) != strconv.Itoa(os.Getpid()) { // the start may have failed before writePID
		return nil
	}
	return os.Remove(path)
}

// readPID describes the process in the PID file for a message, such as "process 4711".
func readPID(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return "another process"
	}
	return "process " + strings.TrimSpace(string(text))
}
