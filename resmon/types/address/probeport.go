package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// probePorts keeps two resources from both finding that nothing listens on a port.
var probePorts sync.Mutex

// listenOnProbePort listens on all addresses, unless something else listens on the port.
//
// The usual probe ports are among those that Linux gives to outgoing connections. Linux then refuses
// a listener, until a minute after the connection's end, although the two would not disturb each
// other. A socket in repair mode is exempt from that check. Reserving the port would not help
// against a connection that is older than the resource.
func listenOnProbePort(port uint32) (net.Listener, error) {
	probePorts.Lock()
	defer probePorts.Unlock()
	address := fmt.Sprint(":", port)
	l, err := net.Listen("tcp", address)
	if !errors.Is(err, unix.EADDRINUSE) {
		return l, err
	}
	if other := checkNoListener(port); other != nil {
		return nil, fmt.Errorf("%w: %w", err, other)
	}
	config := net.ListenConfig{Control: func(_, _ string, socket syscall.RawConn) error { return setRepairMode(socket, unix.TCP_REPAIR_ON) }}
	config.SetMultipathTCP(false) // it has no repair mode
	l, failed := config.Listen(context.Background(), "tcp", address)
	if failed != nil {
		return nil, fmt.Errorf("%w; add the port to net.ipv4.ip_local_reserved_ports, because sharing it has failed: %w", err, failed)
	}
	return repairListener{l.(*net.TCPListener)}, nil
}

func checkNoListener(port uint32) error {
	listens := func(s *netlink.Socket) bool { return s.State == netlink.TCP_LISTEN && uint32(s.ID.SourcePort) == port }
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := netlink.SocketDiagTCP(family)
		if err != nil {
			return fmt.Errorf("list the sockets: %w", err)
		}
		if slices.ContainsFunc(sockets, listens) {
			return errors.New("another program or resource listens there; choose a free port")
		}
	}
	return nil
}

// repairListener is a listener in repair mode, which the kernel does not let it leave.
type repairListener struct{ *net.TCPListener }

// Accept returns an ordinary connection. In repair mode it would close without telling its peer.
func (l repairListener) Accept() (net.Conn, error) {
	c, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	socket, err := c.SyscallConn()
	if err == nil {
		err = setRepairMode(socket, unix.TCP_REPAIR_OFF_NO_WP)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func setRepairMode(socket syscall.RawConn, mode int) error {
	var failed error
	err := socket.Control(func(fd uintptr) { failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, mode) })
	return errors.Join(err, failed)
}
