package address

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"clusd/internal/host/dnsupdate"
	"clusd/resmon/types"
)

// update holds the DNS records of a name and where to send them.
type update struct {
	servers []string // host:port, tried in turn
	zone    string   // "example.com."
	host    string   // "shop.example.com."
	aliases []string // further names, as CNAME
	dropped []string // aliases that were registered earlier and are to be removed
	keyFile string   // "" sends unsigned updates
	cluster string   // name of the cluster, which selects the account in a keytab
	node    string
	ttl     uint32 // seconds
	reverse bool   // PTR too
	addrs   []netip.Addr
}

const defaultTTL = 1200 // HostRecordTTL, in seconds

// updateOf builds the update from a resource's properties.
func updateOf(r types.Resource) (update, error) {
	p := r.Properties
	u := update{keyFile: p.Text("DnsKeyFile"), cluster: r.Cluster, node: r.Node, ttl: defaultTTL, reverse: p.Number("PublishPTRRecords") == 1}
	if ttl, ok := p.Get("HostRecordTTL").(uint32); ok {
		u.ttl = ttl
	}
	for _, s := range words(p.Text("DnsServer")) {
		u.servers = append(u.servers, withPort(s))
	}
	if zone := p.Text("DnsZone"); zone != "" {
		u.zone = dns.Fqdn(zone)
	}
	if len(u.servers) == 0 {
		return u, nil
	}
	if u.zone == "" {
		return u, errors.New("property DnsZone is not set: the zone that the name is in, such as example.com")
	}
	u.host = strings.ToLower(hostName(p)) + "." + u.zone
	for _, a := range words(p.Text("Aliases")) {
		u.aliases = append(u.aliases, strings.ToLower(a)+"."+u.zone)
	}
	var err error
	if u.addrs, err = addressesOf(r); err != nil {
		return u, err
	}
	if len(u.addrs) == 0 {
		return u, fmt.Errorf("no address to register for %s: make the resource depend on an %s or %s that is online", u.host, typeIPv4, typeIPv6)
	}
	return u, nil
}

func withPort(server string) string {
	if _, _, err := net.SplitHostPort(server); err == nil {
		return server
	}
	return net.JoinHostPort(strings.Trim(server, "[]"), dnsupdate.Port)
}

// checkUpdate validates the DNS properties.
func checkUpdate(p types.Properties) error {
	for _, s := range words(p.Text("DnsServer")) {
		host, port, err := net.SplitHostPort(withPort(s))
		_, numberErr := net.LookupPort("tcp", port)
		if err != nil || host == "" || numberErr != nil {
			return fmt.Errorf("property DnsServer: %q is not a server address such as 192.0.2.53 or ns.example.com:53", s)
		}
	}
	if zone := p.Text("DnsZone"); zone != "" {
		if _, ok := dns.IsDomainName(zone); !ok {
			return fmt.Errorf("property DnsZone: %q is not a domain name", zone)
		}
	}
	if file := p.Text("DnsKeyFile"); file != "" && !strings.HasPrefix(file, "/") {
		return fmt.Errorf("property DnsKeyFile: %q is not an absolute path", file)
	}
	return nil
}

// send replaces the name's records on the first server that accepts them all (RFC 2136).
func (u *update) send(ctx context.Context) error {
	key, err := u.key()
	if err != nil {
		return err
	}
	var errs []error
	for _, addr := range u.servers {
		s := dnsupdate.New(addr)
		if key != nil {
			err = key.authorize(ctx, s, u.zone)
		}
		if err == nil {
			err = u.sendTo(ctx, s)
		}
		if err == nil {
			return nil
		}
		errs, err = append(errs, fmt.Errorf("DNS server %s: %w%s", addr, err, keyAdvice(key, err))), nil
	}
	return errors.Join(errs...)
}

// keyAdvice returns what to append to the error of an update that lacks the right key, or "".
func keyAdvice(key updateKey, err error) string {
	_, kerberos := key.(*kerberosKey)
	switch refused := errors.Is(err, dnsupdate.Rcode(dns.RcodeRefused)); {
	case refused && key == nil:
		return "; set DnsKeyFile, unless the cluster has joined the zone's domain and so registers the name itself"
	case !kerberos && (refused || errors.Is(err, dnsupdate.Rcode(dns.RcodeBadKey))):
		return "; for a zone of Active Directory, join its domain and clear DnsServer, or name a keytab in DnsKeyFile"
	}
	return ""
}

// partialError is a failure to update an alias or a PTR record. The name itself is registered.
type partialError struct{ error }

func (e *partialError) Unwrap() error { return e.error }

// registered reports whether the name resolves after an update with this result.
func registered(err error) bool { return err == nil || errors.As(err, new(*partialError)) }

// sendTo updates one server. Each name has its own message, so that a refused alias neither keeps
// the name from being registered nor is mistaken for it.
func (u *update) sendTo(ctx context.Context, s *dnsupdate.Server) error {
	var former []netip.Addr
	if u.reverse {
		former = s.Addresses(ctx, u.host)
	}
	if err := u.sendHost(ctx, s); err != nil {
		return fmt.Errorf("update of %s: %w", u.host, err)
	}
	var first error
	for _, alias := range u.aliases {
		if err := u.sendAlias(ctx, s, alias); err != nil && first == nil {
			first = fmt.Errorf("update of the alias %s: %w", alias, err)
		}
	}
	for _, alias := range u.dropped {
		if err := s.Change(ctx, u.zone, []dns.RR{u.cname(alias)}, nil); err != nil && first == nil {
			first = fmt.Errorf("removal of the alias %s: %w", alias, err)
		}
	}
	if u.reverse {
		first = cmp.Or(first, u.sendReverse(ctx, s, former))
	}
	if first != nil {
		return &partialError{first}
	}
	return nil
}

func (u *update) header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: u.ttl}
}

func (u *update) cname(alias string) dns.RR {
	return &dns.CNAME{Hdr: u.header(alias, dns.TypeCNAME), Target: u.host}
}

// sendHost replaces the address records. It also removes a CNAME record of the name, because
// servers ignore addresses that are added next to one and report success (RFC 2136 3.4.2.2).
func (u *update) sendHost(ctx context.Context, s *dnsupdate.Server) error {
	var records []dns.RR
	for _, a := range u.addrs {
		if a.Is4() {
			records = append(records, &dns.A{Hdr: u.header(u.host, dns.TypeA), A: a.AsSlice()})
		} else {
			records = append(records, &dns.AAAA{Hdr: u.header(u.host, dns.TypeAAAA), AAAA: a.AsSlice()})
		}
	}
	err := s.Replace(ctx, u.zone, records, dns.TypeA, dns.TypeAAAA, dns.TypeCNAME)
	if !errors.Is(err, dnsupdate.Rcode(dns.RcodeRefused)) {
		return err
	}
	// The key may be limited to address records.
	if err = s.Replace(ctx, u.zone, records, dns.TypeA, dns.TypeAAAA); err != nil {
		return err
	}
	if target, _ := s.AliasOf(ctx, u.host); target != "" {
		return fmt.Errorf("%w: the name is an alias of %s, and the key may not remove that CNAME record", dnsupdate.ErrIgnored, target)
	}
	return nil
}

// sendAlias replaces a CNAME record and reads it back. Servers ignore an alias whose name has other
// records, and report success.
func (u *update) sendAlias(ctx context.Context, s *dnsupdate.Server, alias string) error {
	if err := s.Replace(ctx, u.zone, []dns.RR{u.cname(alias)}, dns.TypeCNAME); err != nil {
		return err
	}
	if target, exists := s.AliasOf(ctx, alias); exists && target == "" {
		return fmt.Errorf("%w: that name has other records, which clients still get; delete them", dnsupdate.ErrIgnored)
	}
	return nil
}

// sendReverse replaces the PTR records of the name's addresses. It removes those of its former
// addresses, unless they point to another name.
func (u *update) sendReverse(ctx context.Context, s *dnsupdate.Server, former []netip.Addr) (first error) {
	former = slices.DeleteFunc(former, func(a netip.Addr) bool { return slices.Contains(u.addrs, a) })
	for i, a := range slices.Concat(u.addrs, former) {
		name, err := dns.ReverseAddr(a.String())
		if err != nil {
			return err
		}
		ptr := &dns.PTR{Hdr: u.header(name, dns.TypePTR), Ptr: u.host}
		soa, err := s.SOA(ctx, name)
		switch current := i < len(u.addrs); {
		case err == nil && current:
			err = s.Replace(ctx, soa.Hdr.Name, []dns.RR{ptr}, dns.TypePTR)
		case err == nil:
			err = s.Change(ctx, soa.Hdr.Name, []dns.RR{ptr}, nil)
		case !current:
			continue // there is no zone to remove it from
		}
		if err != nil && first == nil {
			first = fmt.Errorf("update of the reverse record of %s: %w", a, err)
		}
	}
	return first
}
