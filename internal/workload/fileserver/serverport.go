package fileserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"clusd/internal/host/sockets"
)

// This file makes sure that the clients of a File Server reach it, and not the node's own Samba.

const smbPort = "445"

func (s *server) port() string {
	if n := s.resource.Properties.Number("Port"); n != 0 {
		return strconv.FormatUint(uint64(n), 10)
	}
	return smbPort
}

// listeners returns the addresses on which any program listens on a port. ok is false if the kernel
// lacks sock_diag.
func listeners(port string) (addresses []string, ok bool) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		all, err := netlink.SocketDiagTCP(family)
		if err != nil && len(all) == 0 {
			return nil, false
		}
		for _, socket := range all {
			const listening = 10 // TCP_LISTEN
			if socket.State == listening && strconv.Itoa(int(socket.ID.SourcePort)) == port {
				addresses = append(addresses, socket.ID.Source.String())
			}
		}
	}
	return addresses, true
}

// takenOnAllAddresses reports whether a program listens as the Samba of a distribution does.
func takenOnAllAddresses(port string) bool {
	all, _ := listeners(port) // a kernel without sock_diag costs only a warning
	return slices.Contains(all, "0.0.0.0") || slices.Contains(all, "::")
}

// listens reports whether the server has its own listening socket on each of its addresses.
// Otherwise the node's Samba, which listens on all addresses, would answer in its place.
func (s *server) listens(addresses []string) bool {
	all, ok := listeners(s.port())
	return !ok || !slices.ContainsFunc(addresses, func(a string) bool { return !slices.Contains(all, a) })
}

// connectTimeout is long, because a dead server refuses at once. A connection waits only if the node
// is overloaded or smbd's queue is full, and a restart would then cut off clients that still work.
const connectTimeout = time.Minute

// answers connects to each of the server's addresses that is still on this node. An address that
// was added later is served from the next start.
func (s *server) answers(ctx context.Context) error {
	addresses, err := s.addresses()
	if err != nil {
		return err
	}
	s.mu.Lock()
	addresses = slices.DeleteFunc(addresses, func(a string) bool { return !slices.Contains(s.bound, a) })
	s.mu.Unlock()
	if len(addresses) == 0 {
		return errors.New("the addresses that smbd listens on are gone")
	}
	for _, a := range addresses {
		conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(a, s.port()))
		if err != nil {
			return fmt.Errorf("the file server does not answer: %w", err)
		}
		conn.Close()
	}
	return nil
}

// reclaimClients makes the clients connect again that arrived after the addresses and before the
// server. The node's own Samba has taken them, and would refuse them for as long as they stay.
func (s *server) reclaimClients(addresses []string) {
	if !takenOnAllAddresses(s.port()) {
		return
	}
	for _, a := range addresses {
		if local, err := netip.ParseAddrPort(net.JoinHostPort(a, s.port())); err == nil {
			sockets.Abort(local.Addr(), local.Port())
		}
	}
}
