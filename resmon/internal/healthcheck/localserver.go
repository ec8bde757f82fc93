package healthcheck

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"clusd/internal/host/sockets"
)

const (
	// A busy server does not seem ready at every moment, so an attempt looks several times.
	looks     = 10
	lookPause = 50 * time.Millisecond
	// greetingTime is how long a client may wait for its greeting before the server is in doubt.
	greetingTime = time.Second
)

// localServer is a server on this node that greets its clients.
type localServer struct {
	address   netip.AddrPort
	listeners []uint32 // the inodes of its sockets
	holders   []holder
}

// listenersOf returns the inodes of the sockets that may have taken a connection. It returns nil if
// the other end is on another machine, or was redirected to a container.
func listenersOf(conn net.Conn) []uint32 {
	client := conn.LocalAddr().(*net.TCPAddr).AddrPort()
	server := conn.RemoteAddr().(*net.TCPAddr).AddrPort()
	all, err := sockets.OnPort(server.Port())
	isOtherEnd := func(s sockets.Socket) bool { return s.Local == server && s.Peer == client }
	if err != nil || !slices.ContainsFunc(all, isOtherEnd) {
		return nil
	}
	return listenersAmong(all, server.Addr())
}

func listenersAmong(all []sockets.Socket, ip netip.Addr) (inodes []uint32) {
	for _, s := range all {
		if s.Listens && serves(s, ip) {
			inodes = append(inodes, s.Inode)
		}
	}
	slices.Sort(inodes)
	return inodes
}

func serves(s sockets.Socket, ip netip.Addr) bool {
	return s.Local.Addr() == ip || s.Local.Addr().IsUnspecified()
}

// follow notes the server that has just sent a greeting. The search for its processes reads all of
// /proc, so it is repeated only after a change.
func (l *localServer) follow(address netip.AddrPort, listeners []uint32) {
	ended := slices.ContainsFunc(l.holders, func(h holder) bool { return !h.holds() })
	if ended || !slices.Equal(listeners, l.listeners) {
		l.holders = findHolders(listeners)
	}
	l.address = address
	l.listeners = listeners
}

// awaitReady reports whether the server is seen to be ready. Otherwise only a connection can tell.
func (l *localServer) awaitReady(ctx context.Context) bool {
	for range looks {
		if awaitClients(l.holders) && l.keepsUp() {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(lookPause):
		}
	}
	return false
}

// keepsUp reports whether the same sockets still listen, and no client waits for the server.
func (l *localServer) keepsUp() bool {
	all, err := sockets.OnPort(l.address.Port())
	if err != nil || !slices.Equal(listenersAmong(all, l.address.Addr()), l.listeners) {
		return false
	}
	return !slices.ContainsFunc(all, func(s sockets.Socket) bool {
		waits := s.Unaccepted > 0 || s.Silence >= greetingTime
		return waits && l.owns(s, all)
	})
}

// owns reports whether a socket is the server's. One that listens on all addresses also has clients
// at other addresses than that of the check.
func (l *localServer) owns(s sockets.Socket, all []sockets.Socket) bool {
	return slices.ContainsFunc(all, func(listener sockets.Socket) bool {
		return slices.Contains(l.listeners, listener.Inode) && serves(listener, s.Local.Addr())
	})
}
