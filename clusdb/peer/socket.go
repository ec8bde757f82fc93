package peer

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file has all that is specific to TCP sockets. A failure to set an option is ignored: the
// connection still works on a sound network, and older kernels lack some of the options.

const (
	// maxSegment keeps packets below 1,000 bytes, so that they pass a link that silently drops
	// larger ones. The SYN announces it, so it limits both directions.
	maxSegment = 920
	maxPiece   = 880 // bytes of data that fit into a segment beside any TCP options

	offloadPause = 10 * time.Minute // how long a node avoids segmentation offload after a loss

	maxRetransmitInterval = time.Second     // the least that the kernel accepts
	maxRetransmitTime     = 3 * time.Minute // longer than a lane keeps a silent connection
)

// keepAlive configures TCP keepalive for connections that wait for a handler. The protocol's own
// keepalives cover all others.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}

// dialTCP is the default of Config.Dial.
func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: limitSegments}
	return d.DialContext(ctx, "tcp", addr)
}

// Listen opens a port for Serve. It leaves the limit on segments to the dialler, because the
// validation sends a packet of full size to this port.
func Listen(ctx context.Context, addr string) (net.Listener, error) {
	l := net.ListenConfig{KeepAliveConfig: keepAlive}
	l.SetMultipathTCP(false) // such a socket lacks some options of TCP
	return l.Listen(ctx, "tcp", addr)
}

func limitSegments(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, maxSegment) })
}

// control calls f with the socket, if the connection is an open TCP connection.
func (c *rawConn) control(f func(fd int)) {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		if s, err := tcp.SyscallConn(); err == nil {
			_ = s.Control(func(fd uintptr) { f(int(fd)) })
		}
	}
}

// tuneForLane turns off the kernel's keepalives, because a lane has its own. It also limits the
// backoff of retransmissions, which would make an outage last up to twice as long.
func (c *rawConn) tuneForLane() {
	c.control(func(fd int) {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0)
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, int(maxRetransmitInterval.Milliseconds()))
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(maxRetransmitTime.Milliseconds()))
	})
}

// kernelAnswers reports whether the peer's kernel has acknowledged all data, or has acknowledged
// some within the given time and needs no retransmission.
func (c *rawConn) kernelAnswers(within time.Duration) (answers bool) {
	c.control(func(fd int) {
		if i, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			recent := int64(i.Last_ack_recv) < within.Milliseconds()
			answers = i.Unacked == 0 && i.Notsent_bytes == 0 || recent && i.Retransmits == 0 && i.Sacked == 0
		}
	})
	return answers
}

// offload decides whether the kernel may pass several segments on as one packet. That saves CPU
// time, but a virtual network may drop such a packet for its size before anything divides it.
type offload struct {
	suspected atomic.Pointer[time.Time] // when such a packet may last have been lost
}

func (o *offload) allowed() bool {
	if o == nil {
		return false
	}
	at := o.suspected.Load()
	return at == nil || time.Since(*at) > offloadPause
}

// suspectOffload pauses offload if more than one segment is stuck in this silent connection.
func (c *rawConn) suspectOffload() {
	c.control(func(fd int) {
		if stuck, err := unix.IoctlGetInt(fd, unix.SIOCOUTQ); err == nil && stuck > maxPiece && c.offload != nil {
			c.offload.suspected.Store(new(time.Now()))
		}
	})
}

// Write sends p. Unless offload is allowed, it ends a packet after every maxPiece bytes. TLS makes
// one call at a time.
func (c *rawConn) Write(p []byte) (written int, err error) {
	tcp, ok := c.Conn.(*net.TCPConn)
	if !ok || c.offload.allowed() {
		return c.Conn.Write(p)
	}
	for written < len(p) && err == nil {
		var n int
		if rest, room := p[written:], maxPiece-c.piece; len(rest) < room {
			n, err = tcp.Write(rest)
		} else {
			n, err = endPacket(tcp, rest[:room])
		}
		written, c.piece = written+n, (c.piece+n)%maxPiece
	}
	return written, err
}

// endPacket sends p, or its beginning. The kernel joins no later data to the end of p.
func endPacket(tcp *net.TCPConn, p []byte) (n int, err error) {
	s, err := tcp.SyscallConn()
	if err != nil {
		return 0, err
	}
	var failed error
	err = s.Write(func(fd uintptr) bool {
		n, failed = unix.SendmsgN(int(fd), p, nil, nil, unix.MSG_EOR|unix.MSG_NOSIGNAL)
		return !errors.Is(failed, unix.EAGAIN)
	})
	if err != nil || errors.Is(failed, unix.EINTR) {
		return 0, err
	}
	return n, os.NewSyscallError("sendmsg", failed)
}
