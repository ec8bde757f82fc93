package nodes

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Recorder records when addresses are added to and removed from the hosts of a network, and when
// the clients' neighbour cache learns where they are. One netlink socket receives the events of all
// namespaces, so their order depends on neither clocks nor polling.
type Recorder struct {
	fd     int
	hosts  map[int32]*Host  // by namespace ID; the clients' namespace has none
	macs   map[string]*Host // by the hardware addresses of their interfaces
	wg     sync.WaitGroup
	closed chan struct{}

	mu       sync.Mutex // guards what follows
	on       map[netip.Addr][]*Host
	arrivals map[netip.Addr]int
	overlaps map[netip.Addr][]string
	came     map[netip.Addr]time.Time // when the address arrived at its current host
	known    map[netip.Addr]time.Time // when the clients learned of that
	err      error
}

// firstNumber is the first ID that the recorder assigns to a host's namespace.
const firstNumber = 7100

// Record starts a Recorder, which stops when the test ends.
func Record(tb testing.TB, n *Network) *Recorder {
	tb.Helper()
	r := &Recorder{
		hosts: map[int32]*Host{}, macs: map[string]*Host{}, closed: make(chan struct{}), on: map[netip.Addr][]*Host{}, arrivals: map[netip.Addr]int{},
		overlaps: map[netip.Addr][]string{}, came: map[netip.Addr]time.Time{}, known: map[netip.Addr]time.Time{},
	}
	if err := n.Do(func() error { return r.open(n) }); err != nil {
		tb.Fatal(err)
	}
	r.wg.Go(r.run)
	tb.Cleanup(func() {
		close(r.closed)
		r.wg.Wait()
		_ = unix.Close(r.fd) // nothing is written to it
		if r.err != nil {
			tb.Errorf("failed to record addresses: %v", r.err)
		}
	})
	return r
}

// open creates the socket and assigns IDs to the hosts' namespaces. It must run in the clients'
// namespace.
func (r *Recorder) open(n *Network) error {
	for i, h := range n.Hosts {
		f, err := os.Open(netns(h.Namespace))
		if err != nil {
			return err
		}
		number := firstNumber + i
		err = netlink.SetNetNsIdByFd(int(f.Fd()), number)
		if errors.Is(err, unix.EEXIST) { // the kernel assigned an ID for the veth peer
			number, err = netlink.GetNetNsIdByFd(int(f.Fd()))
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("assign an ID to namespace %s: %w", h.Namespace, err)
		}
		r.hosts[int32(number)] = h
		for k := range h.links {
			mac, err := h.MAC(k)
			if err != nil {
				return err
			}
			r.macs[string(mac)] = h
		}
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	r.fd = fd
	const buffer, poll = 8 << 20, 100_000
	return errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_LISTEN_ALL_NSID, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, buffer),
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: poll}),
		unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1<<(unix.RTNLGRP_IPV4_IFADDR-1) |
			1<<(unix.RTNLGRP_IPV6_IFADDR-1) | 1<<(unix.RTNLGRP_NEIGH-1)}))
}

func (r *Recorder) run() {
	buf, oob := make([]byte, 1<<16), make([]byte, 128)
	for {
		n, oobn, _, _, err := unix.Recvmsg(r.fd, buf, oob, 0)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.EAGAIN):
			select {
			case <-r.closed: // all earlier events have been read
				return
			default:
			}
			continue
		case err != nil: // ENOBUFS means that events were lost
			r.err = err
			return
		}
		msgs, err := unix.ParseSocketControlMessage(oob[:oobn])
		number := int32(-1)
		for _, m := range msgs {
			if err == nil && m.Header.Level == unix.SOL_NETLINK && m.Header.Type == unix.NETLINK_LISTEN_ALL_NSID && len(m.Data) >= 4 {
				number = int32(binary.NativeEndian.Uint32(m.Data))
			}
		}
		events, err := parseNetlink(buf[:n])
		if err != nil {
			r.err = err
			return
		}
		for _, e := range events {
			r.handle(r.hosts[number], e)
		}
	}
}

// event is a netlink message.
type event struct {
	kind uint16
	data []byte
}

func parseNetlink(b []byte) (list []event, err error) {
	for len(b) >= unix.NLMSG_HDRLEN {
		size := int(binary.NativeEndian.Uint32(b))
		if size < unix.NLMSG_HDRLEN || size > len(b) {
			return nil, fmt.Errorf("netlink message of %d bytes in a buffer of %d", size, len(b))
		}
		list = append(list, event{binary.NativeEndian.Uint16(b[4:]), b[unix.NLMSG_HDRLEN:size]})
		b = b[min(len(b), (size+unix.NLMSG_ALIGNTO-1)&^(unix.NLMSG_ALIGNTO-1)):]
	}
	return list, nil
}

// attribute returns the message's attribute of the first of the kinds that is present.
func (e event) attribute(header int, kinds ...uint16) []byte {
	if len(e.data) < header {
		return nil
	}
	attrs, err := nl.ParseRouteAttr(e.data[header:])
	if err != nil {
		return nil
	}
	for _, kind := range kinds {
		for _, a := range attrs {
			if a.Attr.Type == kind {
				return a.Value
			}
		}
	}
	return nil
}

func (r *Recorder) handle(h *Host, e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	switch e.kind {
	case unix.RTM_NEWADDR, unix.RTM_DELADDR:
		ip, _ := netip.AddrFromSlice(e.attribute(unix.SizeofIfAddrmsg, unix.IFA_LOCAL, unix.IFA_ADDRESS))
		tentative := len(e.data) > 2 && e.data[2]&(unix.IFA_F_TENTATIVE|unix.IFA_F_DADFAILED) != 0
		switch {
		case h == nil || !ip.IsValid():
		case e.kind == unix.RTM_DELADDR:
			r.on[ip] = slices.DeleteFunc(r.on[ip], func(o *Host) bool { return o == h })
		case !tentative && !slices.Contains(r.on[ip], h):
			r.on[ip] = append(r.on[ip], h)
			r.arrivals[ip]++
			r.came[ip] = now
			delete(r.known, ip)
			if len(r.on[ip]) > 1 {
				r.overlaps[ip] = append(r.overlaps[ip], fmt.Sprintf("%s while it was on %s", h.Namespace, r.on[ip][0].Namespace))
			}
		}
	case unix.RTM_NEWNEIGH:
		ip, _ := netip.AddrFromSlice(e.attribute(unix.SizeofNdMsg, unix.NDA_DST))
		at := r.macs[string(e.attribute(unix.SizeofNdMsg, unix.NDA_LLADDR))]
		if _, ok := r.known[ip]; h == nil && at != nil && slices.Contains(r.on[ip], at) && !ok {
			r.known[ip] = now
		}
	}
}

// Check fails the test if the address was ever on two hosts at once. It returns how often the
// address was added to a host.
func (r *Recorder) Check(tb testing.TB, ip netip.Addr) (arrivals int) {
	tb.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.overlaps[ip] {
		tb.Errorf("%s was added to %s", ip, w)
	}
	return r.arrivals[ip]
}

// Followed waits until the clients know that an address is on a host. It returns when the recorder
// saw the address arrive, and when it saw the clients learn of it.
func (r *Recorder) Followed(tb testing.TB, ip netip.Addr, h *Host) (came, known time.Time) {
	tb.Helper()
	Wait(tb, func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		var ok bool
		if known, ok = r.known[ip]; !ok || !slices.Contains(r.on[ip], h) {
			return fmt.Errorf("clients do not know that %s is on %s", ip, h.Namespace)
		}
		came = r.came[ip]
		return nil
	})
	return came, known
}
