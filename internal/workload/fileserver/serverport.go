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

	"clusd/internal/host/sockets"
)

// This file makes sure that the clients of a File Server reach it, and not another SMB server.

const smbPort = "445"

func (s *server) port() string {
	if n := s.resource.Properties.Number("Port"); n != 0 {
		return strconv.FormatUint(uint64(n), 10)
	}
	return smbPort
}

// listeners returns the addresses on which any program listens on a port.
func listeners(port string) (addresses []string, err error) {
	all, err := sockets.Listeners()
	for _, socket := range all {
		if strconv.Itoa(int(socket.Local.Port())) == port {
			addresses = append(addresses, socket.Local.Addr().String())
		}
	}
	return addresses, err
}

// takenOnAllAddresses reports whether a program listens as the Samba of a distribution does.
func takenOnAllAddresses(port string) bool {
	all, _ := listeners(port) // a kernel without sock_diag costs only a warning
	return slices.Contains(all, "0.0.0.0") || slices.Contains(all, "::")
}

// listens reports whether the server's own smbd listens on each of its addresses. Until then, the
// node's Samba or clusd's SMB server may answer in its place. Without sock_diag, the answer is yes.
func (s *server) listens(addresses []string) bool {
	pid, found := smbdOf(configOf(s.resource.ID))
	if !found {
		return false
	}
	own, err := sockets.ListenersOf([]int{pid})
	if err != nil {
		return true
	}
	missing := func(address string) bool {
		at, invalid := netip.ParseAddrPort(net.JoinHostPort(address, s.port()))
		return invalid != nil || !slices.Contains(own, at)
	}
	return !slices.ContainsFunc(addresses, missing)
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
