// Package refusal counts the requests that clusd refused because it does not implement them. One
// try with a Windows tool then gives a list of what is missing. Denied access is not counted here;
// the audit log has it.
package refusal

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/internal/text/usertext"
)

// Kind says what a client asked for.
type Kind string

// The kinds of request, with an example of each.
const (
	Interface Kind = "interface" // 86d35949-83c9-4044-b424-db363231fd0c v1.0
	Opnum     Kind = "opnum"     // winreg 22
	Control   Kind = "control"   // ResourceControl 0x01000191
	Namespace Kind = "namespace" // root/virtualization/v2
	Class     Kind = "class"     // root/mscluster:MSCluster_StoragePool, or a CLSID
	Method    Kind = "method"    // MSCluster_Cluster.AddNode
	Query     Kind = "query"     // the text of a WQL query, or of a filter for events
	Channel   Kind = "channel"   // eventlog: Application
	Action    Kind = "action"    // the URI of a WS-Management action or dialect
	Key       Kind = "key"       // the path of a registry key or value
	Flag      Kind = "flag"      // OnlineGroupEx: flags 0x100
	Type      Kind = "type"      // CreateEnum: enumeration type 0x10000000
	Property  Kind = "property"  // GroupControl 0x0340005e: unknown property Colour
)

// Each kind has its own limit of entries. A client without an account can cause refusals of
// interfaces, and must not displace the other kinds.
const (
	maxEntries   = 256  // of each kind
	maxText      = 400  // characters of a request
	maxVersion   = 80   // characters of a client's version
	maxVersions  = 8    // of each entry
	maxAddresses = 1024 // whose client version is remembered
)

// Entry counts the refusals of one request.
type Entry struct {
	Kind    Kind      `json:"kind"`
	What    string    `json:"what"`
	Count   uint64    `json:"count"`
	First   time.Time `json:"first"`
	Last    time.Time `json:"last"`
	Clients []string  `json:"clients,omitempty"` // versions of the clients, where known
}

// Log holds the entries. It is safe for concurrent use. A nil Log discards everything, and the zero
// Log keeps its entries in memory only.
type Log struct {
	changed chan struct{} // wakes the goroutine that saves; nil without a file

	mu       sync.Mutex
	entries  map[Kind]map[string]*Entry
	versions map[netip.Addr]string
}

// SetClient records the version of the client that has logged on from an address, such as
// "Windows 10.0.20348" or a User-Agent. Later refusals from that address name it.
func (l *Log) SetClient(from netip.Addr, version string) {
	if l == nil || version == "" || !from.IsValid() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.versions == nil || len(l.versions) >= maxAddresses {
		l.versions = map[netip.Addr]string{}
	}
	l.versions[from] = scrub(version, maxVersion)
}

// Add counts one refusal, unless clients expect it. Quoted text in what is dropped, because it may
// be a secret. The address only selects the client's version. It is not kept, and may be the zero
// address.
func (l *Log) Add(kind Kind, what string, from netip.Addr) {
	if l == nil || isProbe(kind, what) {
		return
	}
	what, now := scrub(what, maxText), time.Now().UTC().Truncate(time.Second)
	l.mu.Lock()
	e := l.entry(kind, what, now)
	e.Count++
	e.Last = now
	if v := l.versions[from]; v != "" && len(e.Clients) < maxVersions && !slices.Contains(e.Clients, v) {
		e.Clients = append(e.Clients, v)
	}
	l.mu.Unlock()
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// entry finds or creates an entry. At the limit, the new entry replaces the one that has been
// unused longest. The caller holds mu.
func (l *Log) entry(kind Kind, what string, now time.Time) *Entry {
	of := l.entries[kind]
	if e := of[what]; e != nil {
		return e
	}
	if l.entries == nil {
		l.entries = make(map[Kind]map[string]*Entry)
	}
	if of == nil {
		of = map[string]*Entry{}
		l.entries[kind] = of
	}
	if len(of) >= maxEntries {
		oldest := slices.MinFunc(slices.Collect(maps.Values(of)), func(a, b *Entry) int {
			return cmp.Or(a.Last.Compare(b.Last), cmp.Compare(a.Count, b.Count))
		})
		delete(of, oldest.What)
	}
	of[what] = &Entry{Kind: kind, What: what, First: now}
	return of[what]
}

// Entries returns a copy of all entries, sorted by kind and request.
func (l *Log) Entries() []Entry {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []Entry
	for _, of := range l.entries {
		for _, e := range of {
			c := *e
			c.Clients = slices.Clone(e.Clients)
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.What, b.What)) })
	return list
}

// Host returns the IP address of a TCP or UDP client, and the zero address for any other.
func Host(a net.Addr) netip.Addr {
	if ip, ok := a.(interface{ AddrPort() netip.AddrPort }); ok {
		return ip.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// scrub returns at most limit characters of s that are safe to print. Text between single or double
// quotes is dropped, and so is everything after a quote that does not end.
func scrub(s string, limit int) string {
	var out strings.Builder
	quote, escaped := rune(0), false
	for _, r := range s {
		switch {
		case escaped:
			escaped = false
			continue
		case quote != 0 && r != quote:
			escaped = r == '\\'
			continue
		case quote != 0:
			quote = 0
		case r == '"' || r == '\'':
			quote = r
		case usertext.Unsafe(r):
			r = ' '
		}
		if limit--; limit < 0 {
			break
		}
		out.WriteRune(r)
	}
	return out.String()
}
