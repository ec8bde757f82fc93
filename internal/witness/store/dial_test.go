package store

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// storeHost is the name that a nameServer knows.
const storeHost = "store.clusd.test"

// nameServer is a name server on the loopback interface.
type nameServer struct {
	address string

	mu        sync.Mutex // guards the following
	addresses []string   // without any, it does not answer
	delay     time.Duration
}

func newNameServer(t *testing.T, addresses ...string) *nameServer {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	must(t, err)
	n, started := &nameServer{address: socket.LocalAddr().String(), addresses: addresses}, make(chan struct{})
	server := &dns.Server{PacketConn: socket, Handler: n, NotifyStartedFunc: func() { close(started) }}
	go server.ActivateAndServe()
	<-started
	t.Cleanup(func() { server.Shutdown() })
	return n
}

func (n *nameServer) ServeDNS(w dns.ResponseWriter, r *dns.Msg) {
	n.mu.Lock()
	addresses, delay := n.addresses, n.delay
	n.mu.Unlock()
	if len(addresses) == 0 {
		return
	}
	time.Sleep(delay)
	answer, q := new(dns.Msg).SetReply(r), r.Question[0]
	if answer.Authoritative = true; q.Name != storeHost+"." {
		answer.Rcode = dns.RcodeNameError
	} else if q.Qtype == dns.TypeA {
		for _, ip := range addresses {
			answer.Answer = append(answer.Answer, &dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(ip)})
		}
	}
	w.WriteMsg(answer)
}

func (n *nameServer) answer(delay time.Duration, addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addresses, n.delay = addresses, delay
}

// node returns an opener whose child processes ask only this name server.
func (n *nameServer) node(t *testing.T) *Opener {
	t.Helper()
	o := newNode(t)
	o.Args, o.NamesDir = append(o.Args, n.address), filepath.Join(t.TempDir(), "names")
	return o
}

func resolverAt(address string) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", address)
	}}
}

// bind returns a socket that is bound to an address and does not listen.
func bind(t *testing.T, address string) int {
	t.Helper()
	at := netip.MustParseAddrPort(address)
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	t.Cleanup(func() { unix.Close(fd) })
	must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
	must(t, unix.Bind(fd, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}))
	return fd
}

// silence makes a loopback address ignore attempts to connect, by filling the queue of a listener.
func silence(t *testing.T, address string) {
	t.Helper()
	fd := bind(t, address)
	must(t, unix.Listen(fd, 0))
	c, err := net.Dial("tcp", address)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	_, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 1000) // until it is queued
	if !errors.Is(err, unix.EINTR) {
		must(t, err)
	}
}

// listen accepts connections on one port of several loopback addresses, and returns the port. It
// reserves the port on all other addresses, so that the kernel gives it to no parallel test.
func listen(t *testing.T, addresses ...string) string {
	t.Helper()
	reserved, err := unix.Getsockname(bind(t, "0.0.0.0:0"))
	must(t, err)
	port := strconv.Itoa(reserved.(*unix.SockaddrInet4).Port)
	for _, ip := range addresses {
		l, err := net.Listen("tcp", net.JoinHostPort(ip, port))
		must(t, err)
		t.Cleanup(func() { l.Close() })
	}
	return port
}

func wantPeer(t *testing.T, d dialer, port, want string) {
	t.Helper()
	c, err := d.dial(t.Context(), "tcp", storeHost+":"+port)
	must(t, err)
	defer c.Close()
	if got := c.RemoteAddr().String(); got != want+":"+port {
		t.Errorf("connected to %s, want %s", got, want)
	}
}

func TestDialPassesSilentAndClosedAddresses(t *testing.T) {
	t.Parallel()
	port, server := listen(t, "127.0.0.4"), newNameServer(t, "127.0.0.2", "127.0.0.3", "127.0.0.4")
	silence(t, "127.0.0.2:"+port)
	d := dialer{names: newNames(resolverAt(server.address), "")}
	wantPeer(t, d, port, "127.0.0.4")
	if list, _ := d.names.addresses(t.Context(), storeHost); len(list) != 3 || list[0].String() != "127.0.0.4" {
		t.Errorf("the next connection tries %v", list)
	}
}

func TestDialNamesItsFailures(t *testing.T) {
	t.Parallel()
	port, server := listen(t, "127.0.0.2"), newNameServer(t, "127.0.0.2", "127.0.0.3")
	d := dialer{newNames(resolverAt(server.address), ""), func(host string) error {
		return map[string]error{"127.0.0.2": errors.New("forbidden")}[host]
	}}
	_, err := d.dial(t.Context(), "tcp", storeHost+":"+port)
	wantError(t, err, "forbidden")
	wantError(t, err, "127.0.0.3:"+port+": connect: connection refused")
	_, err = d.dial(t.Context(), "tcp", "other.clusd.test:"+port)
	wantError(t, err, "no such host")
}

func TestDialFollowsAServerThatHasMoved(t *testing.T) {
	t.Parallel()
	port, server := listen(t, "127.0.0.2", "127.0.0.3"), newNameServer(t, "127.0.0.4")
	silence(t, "127.0.0.4:"+port)
	d := dialer{names: newNames(resolverAt(server.address), "")}
	<-d.names.start(storeHost).done
	server.answer(5*lookupHeadStart, "127.0.0.2")
	wantPeer(t, d, port, "127.0.0.2")

	// The former address still accepts connections, so only a lookup in the background helps.
	server.answer(5*lookupHeadStart, "127.0.0.3")
	go d.names.refresh(t.Context(), time.Millisecond)
	waitFor(t, "the new address", func() bool {
		d.names.mu.Lock()
		defer d.names.mu.Unlock()
		return slices.Contains(d.names.hosts[storeHost].known, netip.MustParseAddr("127.0.0.3"))
	})
	wantPeer(t, d, port, "127.0.0.3")
}

func TestOldOrDamagedFileYieldsToASlowNameServer(t *testing.T) {
	t.Parallel()
	port, server := listen(t, "127.0.0.2", "127.0.0.3"), newNameServer(t)
	server.answer(5*lookupHeadStart, "127.0.0.3")
	old, err := json.Marshal(savedAddresses{[]netip.Addr{netip.MustParseAddr("127.0.0.2")}, time.Now().Add(-2 * staleAfter)})
	must(t, err)
	for _, content := range [][]byte{old, old[:25]} {
		n := newNames(resolverAt(server.address), t.TempDir())
		must(t, os.WriteFile(n.file(storeHost), content, 0o600))
		wantPeer(t, dialer{names: n}, port, "127.0.0.3")
		waitFor(t, "the new file", func() bool { _, confirmed := n.load(storeHost); return time.Since(confirmed) < staleAfter })
	}
}

// Each request needs a new connection, and the last one has a new process too.
func TestMockWorksWithoutItsNameServer(t *testing.T) {
	t.Parallel()
	m, server := newMock(""), newNameServer(t, "127.0.0.1")
	l := serveMock(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		m.ServeHTTP(w, r)
	})
	l.Address = strings.Replace(l.Address, "127.0.0.1", storeHost, 1)
	node := server.node(t)
	s := openOn(t, node, l)
	must(t, s.Format(t.Context(), []byte("image")))
	waitFor(t, "the file", func() bool { list, _ := newNames(nil, node.NamesDir).load(storeHost); return list != nil })

	server.answer(0)
	for _, store := range []*remote{s.(*remote), openOn(t, node, l).(*remote)} {
		if image, err := store.Exchange(t.Context(), 0, []byte("I"), 5); string(image) != "Image" {
			t.Errorf("read %q, %v", image, err)
		}
	}
	wantFlaw(t, inspect(t, node, l), "the name "+storeHost+" does not resolve", false)
}
