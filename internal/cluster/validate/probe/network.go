package probe

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"clusd/internal/cluster/validate"
)

const (
	dialTimeout   = 2500 * time.Millisecond // allows for a lost SYN
	ackTimeout    = 2 * time.Second         // several retransmissions, but the kernel keeps their size for 3 s
	lookupTimeout = 6 * time.Second         // allows for one dead name server
	maxParallel   = 64                      // connections or lookups of one node
)

// each returns the results of fn for all items, of which it runs a limited number at a time.
func each[In, Out any](items []In, fn func(In) Out) []Out {
	results := make([]Out, len(items))
	var g errgroup.Group
	g.SetLimit(maxParallel)
	for i := range items {
		g.Go(func() error { results[i] = fn(items[i]); return nil })
	}
	_ = g.Wait() // failures are in the results
	return results
}

func lookUp(ctx context.Context, names []string) []validate.Lookup {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return each(names, func(name string) validate.Lookup {
		l := validate.Lookup{Name: name}
		found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", strings.ToLower(name))
		switch dns := (*net.DNSError)(nil); {
		case errors.As(err, &dns) && dns.IsNotFound:
			l.Err = "no such host"
		case err != nil: // the details differ from node to node, and would split the finding
			l.Err = "the name server failed or did not answer"
		}
		for _, a := range found {
			l.Addresses = append(l.Addresses, a.Unmap())
		}
		slices.SortFunc(l.Addresses, netip.Addr.Compare)
		return l
	})
}

func tryPaths(ctx context.Context, targets []validate.Target) []validate.Path {
	return each(targets, func(t validate.Target) validate.Path {
		if end, ok := ctx.Deadline(); ok && time.Until(end) < dialTimeout+ackTimeout {
			return validate.Path{Target: t, Untested: true}
		}
		return tryPath(ctx, t)
	})
}

// tryPath connects to a target, and tests the path's MTU if the target asks for that.
func tryPath(ctx context.Context, t validate.Target) validate.Path {
	p := validate.Path{Target: t}
	d := net.Dialer{}
	d.SetMultipathTCP(false) // its options would change the size of the packet
	if t.From.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(t.From, 0))
	}
	conn, err := connect(ctx, d.DialContext, t)
	var errno syscall.Errno
	switch {
	case errors.As(err, &errno):
		p.Err, p.Refused = errno.Error(), errno == syscall.ECONNREFUSED
	case err != nil:
		p.Err = "no answer"
	default:
		defer conn.Close()
		if t.Size {
			sendFullPacket(conn.(*net.TCPConn), &p)
		}
	}
	return p
}

// connect dials a target for up to dialTimeout. It tries a port of clusd again after a refusal,
// because a node closes its ports for a moment when it reloads.
func connect(ctx context.Context, dial func(context.Context, string, string) (net.Conn, error), t validate.Target) (net.Conn, error) {
	const pause = 200 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var refusal error
	for {
		conn, err := dial(ctx, "tcp", t.To.String())
		if err == nil {
			return conn, nil
		}
		if t.Purpose != "" || !errors.Is(err, syscall.ECONNREFUSED) {
			return nil, cmp.Or(refusal, err)
		}
		refusal = err
		select {
		case <-ctx.Done():
			return nil, refusal
		case <-time.After(pause):
		}
	}
}

// sendFullPacket sends one TCP segment of the largest size, and waits for the other kernel to
// acknowledge it. Unlike a ping, this needs no privilege and no firewall rule of its own. A single
// segment is also never offloaded, which would let it pass a virtual switch whatever the MTU.
//
// The data is the beginning of a TLS record. The listener waits for the rest, and does not log the
// unfinished handshake. If the test has no result, p.Packet stays 0.
func sendFullPacket(conn *net.TCPConn, p *validate.Path) {
	const (
		recordSize  = 16 << 10 // the largest that TLS allows; only loopback has larger segments
		established = 1        // TCP_ESTABLISHED
	)
	before, err := tcpInfo(conn)
	if err != nil {
		return
	}
	p.RoundTrip = time.Duration(before.Rtt) * time.Microsecond
	data := make([]byte, min(before.Snd_mss, recordSize))
	copy(data, []byte{22, 3, 1, recordSize >> 8, 0})
	if conn.SetWriteDeadline(time.Now().Add(ackTimeout)) != nil {
		return
	}
	if _, err = conn.Write(data); err != nil {
		return
	}
	for end := time.Now().Add(ackTimeout); ; time.Sleep(10 * time.Millisecond) {
		late := time.Now().After(end)
		now, err := tcpInfo(conn)
		if err != nil {
			return
		}
		arrived := now.Bytes_acked-before.Bytes_acked >= uint64(len(data))
		if !arrived && now.State != established {
			return
		}
		if arrived || late {
			// A router that reports a smaller MTU lowers the segment size, which is no fault.
			p.Packet, p.Dropped = min(len(data), int(now.Snd_mss))+headerSize(now, p.To.Addr()), !arrived
			if p.Dropped {
				_ = conn.SetLinger(0) // ends the retransmissions
			}
			return
		}
	}
}

// headerSize returns the size of the IP and TCP headers of a connection's packets.
func headerSize(info *unix.TCPInfo, to netip.Addr) int {
	const ipv4, ipv6, tcp, timestamps, hasTimestamps = 20, 40, 20, 12, 1
	size := ipv4 + tcp
	if to.Is6() {
		size = ipv6 + tcp
	}
	if info.Options&hasTimestamps != 0 {
		size += timestamps
	}
	return size
}

func tcpInfo(conn *net.TCPConn) (info *unix.TCPInfo, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { info, failed = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	return info, errors.Join(err, failed)
}
