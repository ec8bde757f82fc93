package connectivity

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"sync"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const (
	// probeInterval is the time between two requests to a host, and the time that a reply may take.
	probeInterval = time.Second
	// lostAfter is the number of unanswered requests in a row after which a host does not count.
	lostAfter = 3
	// resolveInterval is how long the address of a name is used without a new lookup.
	resolveInterval = time.Minute
)

var hostName = regexp.MustCompile(`^([A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]*[A-Za-z][A-Za-z0-9_-]*\.?$`)

func validHost(host string) bool {
	if address, err := netip.ParseAddr(host); err == nil {
		return !address.IsUnspecified() && !address.IsMulticast()
	}
	return hostName.MatchString(host)
}

// errNoSocket means that the node cannot send requests at all, which says nothing about its network.
var errNoSocket = errors.New("failed to open an ICMP socket, which needs CAP_NET_RAW")

// probeFunc returns nil if an address answers before ctx ends.
type probeFunc func(ctx context.Context, address netip.Addr) error

// host is a host that a check watches.
type host struct {
	name     string
	address  netip.Addr // belongs to watch, like resolved
	resolved time.Time

	mu       sync.Mutex // guards the rest
	answered bool       // ever
	misses   int        // in a row
	broken   error      // wraps errNoSocket
}

// answering counts the hosts that answer. known is false until each has answered or is lost.
func answering(hosts []*host) (count int, known bool, err error) {
	known = true
	for _, h := range hosts {
		h.mu.Lock()
		if h.answered && h.misses < lostAfter {
			count++
		}
		known = known && (h.answered || h.misses >= lostAfter)
		if h.broken != nil {
			err = h.broken
		}
		h.mu.Unlock()
	}
	return count, known, err
}

// watch probes the host until ctx ends.
func (h *host) watch(ctx context.Context, probe probeFunc) {
	for ctx.Err() == nil {
		h.resolve(ctx)
		round, cancel := context.WithTimeout(ctx, probeInterval)
		err := errors.New("the name has no address")
		if h.address.IsValid() {
			err = probe(round, h.address)
		}
		if err == nil {
			h.record(nil)
		}
		<-round.Done() // a miss always counts at this time, so nodes with and without a route agree
		if cancel(); err != nil {
			h.record(err)
		}
	}
}

func (h *host) record(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err == nil:
		h.answered, h.misses = true, 0
	case errors.Is(err, errNoSocket):
		h.broken = err
	default:
		h.misses++
	}
}

// resolve looks up the host's name. It keeps the last address if that fails, and while the host
// misses requests: a slow lookup would then delay this node's result.
func (h *host) resolve(ctx context.Context) {
	if address, err := netip.ParseAddr(h.name); err == nil {
		h.address = address.Unmap()
		return
	}
	h.mu.Lock()
	deciding := h.misses > 0 && h.misses < lostAfter
	h.mu.Unlock()
	if h.address.IsValid() && (deciding || time.Since(h.resolved) < resolveInterval) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeInterval)
	defer cancel()
	if list, err := net.DefaultResolver.LookupNetIP(ctx, "ip", h.name); err == nil && len(list) > 0 {
		h.address = list[0].Unmap()
	}
	h.resolved = time.Now()
}

// echo is the probeFunc that uses ICMP. Each request has a socket of its own, because a socket keeps
// its source address, which may be one that moves with a group.
func echo(ctx context.Context, address netip.Addr) error {
	network, request, reply := "ip4:1", icmp.Type(ipv4.ICMPTypeEcho), icmp.Type(ipv4.ICMPTypeEchoReply)
	if address.Is6() {
		network, request, reply = "ip6:58", ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply
	}
	conn, err := net.ListenIP(network, nil)
	if err != nil {
		return fmt.Errorf("%w: %w", errNoSocket, err)
	}
	end := func() { _ = conn.Close() } // the second call fails, and nothing is buffered
	defer end()
	defer context.AfterFunc(ctx, end)()
	token := []byte(rand.Text())
	packet, err := (&icmp.Message{Type: request, Body: &icmp.Echo{ID: int(token[0])<<8 | int(token[1]), Data: token}}).Marshal(nil)
	if err != nil {
		return err
	}
	if _, err = conn.WriteToIP(packet, &net.IPAddr{IP: address.AsSlice(), Zone: address.Zone()}); err != nil {
		return err
	}
	const bufferBytes = 256
	for buffer := make([]byte, bufferBytes); ; {
		n, _, failed := conn.ReadFromIP(buffer)
		if failed != nil {
			return failed
		}
		if m, invalid := icmp.ParseMessage(reply.Protocol(), buffer[:n]); invalid == nil && m.Type == reply {
			if body, ok := m.Body.(*icmp.Echo); ok && bytes.Equal(body.Data, token) {
				return nil
			}
		}
	}
}
