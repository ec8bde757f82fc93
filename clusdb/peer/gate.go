package peer

import (
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"
)

// gate limits unauthenticated connections. Unknown hosts have a total limit and one per site. Each
// address of a peer has its own limit. So neither unknown hosts nor one peer can keep the other
// nodes from connecting.
type gate struct {
	max, perSite int

	mu        sync.Mutex // protects what follows
	known     map[string]bool
	met       map[ID]string  // each peer's last unrecorded source address, such as a temporary IPv6 one
	hosts     map[string]int // connections by peer address or by site
	strangers int
}

// know replaces the peers and their addresses.
func (g *gate) know(peers map[ID]Addrs) {
	known := make(map[string]bool)
	for _, addrs := range peers {
		for _, a := range addrs {
			if h, _, err := net.SplitHostPort(a); err == nil {
				known[canonical(h)] = true
			}
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.known = known
	maps.DeleteFunc(g.met, func(id ID, _ string) bool {
		_, still := peers[id]
		return !still
	})
}

// meet records the address from which a peer was admitted.
func (g *gate) meet(id ID, host string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.known[host] {
		g.met[id] = host
	}
}

// knows reports whether host is a peer's. g.mu is held.
func (g *gate) knows(host string) bool {
	if g.known[host] {
		return true
	}
	for _, h := range g.met {
		if h == host {
			return true
		}
	}
	return false
}

// enter reserves a slot for a connection from host. leave releases it, and may be called more than
// once.
func (g *gate) enter(host string) (leave func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	stranger, most := 0, g.max
	if !g.knows(host) {
		host, stranger, most = siteOf(host), 1, g.perSite
	}
	if g.strangers+stranger > g.max || g.hosts[host] >= most {
		return nil, false
	}
	g.strangers += stranger
	g.hosts[host]++
	return sync.OnceFunc(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.strangers -= stranger
		if g.hosts[host]--; g.hosts[host] == 0 {
			delete(g.hosts, host)
		}
	}), true
}

// joinLimit limits join requests per address and minute. A 128-bit secret cannot be guessed anyway,
// so this only limits the load that unknown hosts can put on the database.
type joinLimit struct {
	perMinute int

	mu    sync.Mutex // protects what follows
	began time.Time  // start of the current minute
	count map[string]int
}

const joinHosts = 4096 // addresses remembered; more in one minute are refused

func (j *joinLimit) allow(host string, now time.Time) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.count == nil || now.Sub(j.began) >= time.Minute {
		j.began, j.count = now, make(map[string]int)
	}
	n := j.count[host]
	if n >= j.perMinute || n == 0 && len(j.count) >= joinHosts {
		return false
	}
	j.count[host] = n + 1
	return true
}

// hostOf returns the address of the other side in the form that gate and joinLimit compare.
func hostOf(a net.Addr) string {
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return canonical(host)
}

func canonical(host string) string {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return host
	}
	return ip.Unmap().WithZone("").String()
}

// siteOf returns the unit by which unknown hosts are limited: an IPv4 address, or an IPv6 /64,
// which one machine can control.
func siteOf(host string) string {
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.Is4() {
		return host
	}
	return netip.PrefixFrom(ip, 64).Masked().String()
}
