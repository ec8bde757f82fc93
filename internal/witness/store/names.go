package store

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"clusd/internal/api/location"
	"clusd/internal/host/atomicfile"
)

const (
	lookupHeadStart = 20 * time.Millisecond // how long a lookup may take before the last good addresses are used
	lookupInterval  = 30 * time.Second      // between lookups in the background
	lookupTimeout   = 30 * time.Second      // long enough to reach the last of three name servers
	slowLookup      = 3 * time.Second       // how long an inspection waits for a lookup

	// A server may have moved while the node was off, and left an outdated witness at its former
	// address. So addresses that were last confirmed more than staleAfter ago wait for staleHeadStart.
	// That is long enough for the answer of a second name server.
	staleAfter     = 10 * time.Minute
	staleHeadStart = 6 * time.Second
)

// names resolves host names, and remembers the last good addresses of each. A site that is lost often
// takes a name server with it, and that is when the witness is needed. Files carry the addresses over
// a restart of the child process or of clusd.
//
// No error makes it forget addresses. With a search list, a failed name server can look like an
// unknown name.
type names struct {
	resolver *net.Resolver
	dir      string // has a file for each host; if it is empty, nothing is saved

	mu    sync.Mutex // guards hosts and their fields
	hosts map[string]*hostAddresses
}

type hostAddresses struct {
	known     []netip.Addr // never modified in place
	preferred netip.Addr   // it has accepted the last connection
	running   *lookup      // nil between lookups
}

// lookup is one query for the addresses of a host.
type lookup struct {
	began time.Time
	done  chan struct{} // closed when the following are set
	found []netip.Addr
	err   error
}

// finished returns a channel that is closed at the end of the lookup. For nil it is never closed.
func (l *lookup) finished() <-chan struct{} {
	if l == nil {
		return nil
	}
	return l.done
}

// succeeds waits until the lookup ends or has run for limit, and reports whether it has succeeded.
func (l *lookup) succeeds(ctx context.Context, limit time.Duration) bool {
	select {
	case <-l.done:
		return l.err == nil
	case <-time.After(time.Until(l.began.Add(limit))):
	case <-ctx.Done():
	}
	return false
}

func newNames(resolver *net.Resolver, dir string) *names {
	return &names{resolver: resolver, dir: dir, hosts: map[string]*hostAddresses{}}
}

// addresses returns the addresses to try, best first. If they are only remembered, or if there are
// none, it also returns the lookup that is slow or has failed.
func (n *names) addresses(ctx context.Context, host string) (list []netip.Addr, pending *lookup) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	if pending = n.start(host); pending.succeeds(ctx, lookupHeadStart) {
		pending = nil
	} else {
		n.recall(ctx, host, pending)
	}
	n.mu.Lock()
	list, preferred := slices.Clone(n.hosts[host].known), n.hosts[host].preferred
	n.mu.Unlock()
	if i := slices.Index(list, preferred); i > 0 {
		list = slices.Insert(slices.Delete(list, i, i+1), 0, preferred)
	}
	return list, pending
}

// recall takes the addresses of a host from its file, unless this process knows some.
func (n *names) recall(ctx context.Context, host string, l *lookup) {
	n.mu.Lock()
	h := n.hosts[host]
	known := len(h.known) > 0
	n.mu.Unlock()
	if known {
		return
	}
	saved, confirmed := n.load(host)
	if len(saved) == 0 || time.Since(confirmed).Abs() > staleAfter && l.succeeds(ctx, staleHeadStart) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(h.known) == 0 {
		h.known = saved
	}
}

// prefer makes ip the first address to try, for as long as the host has it.
func (n *names) prefer(host string, ip netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if h := n.hosts[host]; h != nil {
		h.preferred = ip
	}
}

// start returns the running lookup of a host, and starts one if there is none.
func (n *names) start(host string) *lookup {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[host]
	if h == nil {
		h = &hostAddresses{}
		n.hosts[host] = h
	}
	if h.running == nil {
		h.running = &lookup{began: time.Now(), done: make(chan struct{})}
		go n.resolve(host, h, h.running) // the child process does not wait for anything when it exits
	}
	return h.running
}

func (n *names) resolve(host string, h *hostAddresses, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	l.found, l.err = n.resolver.LookupNetIP(ctx, "ip", host)
	for i, ip := range l.found {
		l.found[i] = ip.Unmap()
	}
	n.mu.Lock()
	if h.running = nil; l.err == nil {
		h.known = l.found
	}
	n.mu.Unlock()
	close(l.done)
	if l.err == nil { // last, so that a stalled disk delays no connection
		n.save(host, l.found)
	}
}

func (n *names) usedHosts() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.hosts))
}

// refresh keeps the addresses current while a connection lasts, until ctx ends.
func (n *names) refresh(ctx context.Context, interval time.Duration) {
	for tick := time.Tick(interval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		for _, host := range n.usedHosts() {
			n.start(host)
		}
	}
}

// flaws names the hosts that this node cannot resolve.
func (n *names) flaws(ctx context.Context) (list []location.Flaw) {
	for _, host := range n.usedHosts() {
		if !n.start(host).succeeds(ctx, slowLookup) {
			list = append(list, location.Flaw{
				Cause:  "the name " + host + " does not resolve in time, so its last known addresses are used",
				Remedy: "check the name and the name servers in /etc/resolv.conf",
			})
		}
	}
	return list
}

func (n *names) file(host string) string { return filepath.Join(n.dir, url.PathEscape(host)+".json") }

// savedAddresses is the content of a host's file.
type savedAddresses struct {
	Addresses []netip.Addr
	Confirmed time.Time
}

// load returns the saved addresses of a host, and the time of their lookup. A damaged file has none.
func (n *names) load(host string) ([]netip.Addr, time.Time) {
	if n.dir == "" {
		return nil, time.Time{}
	}
	var s savedAddresses
	if b, err := os.ReadFile(n.file(host)); err != nil || json.Unmarshal(b, &s) != nil {
		return nil, time.Time{}
	}
	return s.Addresses, s.Confirmed
}

// save replaces the file of a host. It ignores errors: without the file, a new process only has to
// wait for a name server.
func (n *names) save(host string, list []netip.Addr) {
	if n.dir == "" {
		return
	}
	b, _ := json.Marshal(savedAddresses{list, time.Now()}) // addresses and the present time cannot fail
	_ = os.Mkdir(n.dir, 0o700)
	_ = atomicfile.Options{Mode: 0o600, Volatile: true, Concurrent: true}.Write(n.file(host), b)
}
