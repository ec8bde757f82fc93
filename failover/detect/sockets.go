package detect

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// socket is the UDP and the TCP end of one local address.
type socket struct {
	packets net.PacketConn
	streams net.Listener
}

// hop is a way to send: from a socket to an address.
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

// openSockets opens a socket on each address that links begin at, as far as the machine has it by now, and closes others.
// d.mu is held.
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
				d.log.Warn().Stringer("address", a).Msg("no heartbeats here, so the network will seem to be down: another program has the port; " +
					"stop it (ss -lnp shows which), or set node.gossip_port to another port")
			}
		}
		if err != nil {
			d.log.Debug().Err(err).Stringer("address", a).Msg("no gossip on this address")
			continue
		}
		d.sockets[a] = s
		d.wg.Go(func() { d.readPackets(s, a) })
		d.wg.Go(func() { d.accept(s) })
	}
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

// send loses the packet when it cannot be sent.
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
			continue // as ICMP has it: a peer does not listen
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

// What memberlist reads of a stream before it looks at the key is bounded here, since it takes 20 MiB. What a node knows of 64 is a tenth of this.
const (
	maxStream  = 512 << 10 // octets
	maxStreams = 4         // from one address at a time
)

// stream is a connection from the address of a node, which need not be the node.
type stream struct {
	net.Conn
	left  int // octets that may be read yet
	leave func()
}

func (s *stream) Read(b []byte) (int, error) {
	if s.left == 0 {
		return 0, errors.New("more than a node has to say")
	}
	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	s.left -= n
	return n, err
}

func (s *stream) Close() error {
	s.leave()
	return s.Conn.Close()
}

// admit takes a place for a connection until it is closed; nil: there is none for it.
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

// linked says whether an address is one of a node: of others nothing is taken.
func (d *Detector) linked(a netip.Addr) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.beats.linked(a)
}
