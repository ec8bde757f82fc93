package detect

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// socket is the UDP socket and TCP listener of one local address.
type socket struct {
	packets net.PacketConn
	streams net.Listener
}

// hop is a route from a local socket to a remote address.
type hop struct {
	s      *socket
	local  netip.AddrPort
	remote netip.AddrPort
}

func machine() Network {
	return Network{
		Packets: func(local netip.AddrPort) (net.PacketConn, error) {
			return net.ListenUDP("udp", net.UDPAddrFromAddrPort(local))
		},
		Listen: func(local netip.AddrPort) (net.Listener, error) {
			return net.ListenTCP("tcp", net.TCPAddrFromAddrPort(local))
		},
		Dial: func(ctx context.Context, local netip.Addr, remote netip.AddrPort) (net.Conn, error) {
			d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(local, 0))}
			return d.DialContext(ctx, "tcp", remote.String())
		},
	}
}

// openSockets opens a socket on the local address of each link, if the machine has that address
// yet, and closes sockets that no link needs. The caller holds d.mu.
func (d *Detector) openSockets() {
	if d.closed {
		return
	}
	for a, s := range d.sockets {
		if !d.wanted[a] {
			s.close()
			delete(d.sockets, a)
		}
	}
	for a := range d.wanted {
		if d.sockets[a] != nil {
			continue
		}
		s, err := d.openSocket(a)
		if taken := errors.Is(err, syscall.EADDRINUSE); taken != d.taken[a] {
			if d.taken[a] = taken; taken {
				d.log.Warn().Stringer("address", a).Msg("cannot exchange heartbeats on this address, so its network will appear down: another program has the port; " +
					"stop it (ss -lnp shows which), or set node.gossip_port to another port")
			}
		}
		if err != nil {
			d.log.Debug().Err(err).Stringer("address", a).Msg("failed to open gossip socket")
			continue
		}
		d.sockets[a] = s
		d.wg.Go(func() { d.readPackets(s, a) })
		d.wg.Go(func() { d.accept(s) })
	}
}

// Taken returns the addresses whose port another program has, sorted.
func (d *Detector) Taken() (list []netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for a := range d.wanted {
		if d.taken[a] {
			list = append(list, a)
		}
	}
	slices.SortFunc(list, netip.AddrPort.Compare)
	return list
}

func (d *Detector) openSocket(a netip.AddrPort) (*socket, error) {
	packets, err := d.cfg.Network.Packets(a)
	if err != nil {
		return nil, err
	}
	streams, err := d.cfg.Network.Listen(a)
	if err != nil {
		return nil, errors.Join(err, packets.Close())
	}
	return &socket{packets, streams}, nil
}

func (s *socket) close() {
	_ = s.packets.Close()
	_ = s.streams.Close()
}

// send sends a packet, and drops it on error.
func (s *socket) send(b []byte, to netip.AddrPort) {
	_, _ = s.packets.WriteTo(b, net.UDPAddrFromAddrPort(to))
}

const maxPacket = 64 << 10

func (d *Detector) readPackets(s *socket, local netip.AddrPort) {
	buf := make([]byte, maxPacket)
	for {
		n, addr, err := s.packets.ReadFrom(buf)
		if errors.Is(err, net.ErrClosed) || d.ctx.Err() != nil {
			return
		}
		if err != nil || n == 0 {
			continue // for example, an ICMP error because a peer is not listening
		}
		u, ok := addr.(*net.UDPAddr)
		if !ok {
			continue
		}
		from := netip.AddrPortFrom(u.AddrPort().Addr().Unmap(), u.AddrPort().Port())
		if buf[0] == beatMagic {
			d.heard(local, from, buf[:n])
			continue
		}
		if d.linked(from.Addr()) {
			d.gossip.packet(append([]byte(nil), buf[:n]...), u)
		}
	}
}

func (d *Detector) accept(s *socket) {
	for {
		c, err := s.streams.Accept()
		if errors.Is(err, net.ErrClosed) || d.ctx.Err() != nil {
			return
		}
		if err != nil {
			select { // out of descriptors, for example
			case <-d.ctx.Done():
				return
			case <-time.After(d.cfg.Delay):
			}
			continue
		}
		if s := d.admit(c); s != nil {
			d.gossip.stream(s)
		} else {
			_ = c.Close()
		}
	}
}

// memberlist reads up to 20 MiB from a stream before it checks the key, so streams are limited
// here. The full state of 64 nodes needs about 10% of maxStream.
const (
	maxStream  = 512 << 10 // bytes
	maxStreams = 4         // concurrent connections per address
)

// stream is a size-limited connection from a node's address. The sender is not yet authenticated.
type stream struct {
	net.Conn
	left  int // bytes that may still be read
	leave func()
}

func (s *stream) Read(b []byte) (int, error) {
	if s.left == 0 {
		return 0, errors.New("gossip stream exceeds the size limit")
	}
	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	s.left -= n
	return n, err
}

func (s *stream) Close() error {
	s.leave()
	return s.Conn.Close()
}

// admit reserves a connection slot until c is closed. It returns nil if c does not come from a
// peer's address or if that address has no free slot.
func (d *Detector) admit(c net.Conn) *stream {
	remote, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return nil
	}
	from := remote.AddrPort().Addr().Unmap()
	if !d.linked(from) {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.streams[from] == maxStreams {
		return nil
	}
	d.streams[from]++
	return &stream{c, maxStream, sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.streams[from]--; d.streams[from] == 0 {
			delete(d.streams, from)
		}
	})}
}

// linked reports whether a is a peer's address. Gossip from other addresses is dropped.
func (d *Detector) linked(a netip.Addr) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.beats.linked(a)
}
