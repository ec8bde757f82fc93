package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"clusd/resmon/types"
)

// update holds the DNS records of a name and where to send them.
type update struct {
	servers []string // host:port, tried in turn
	zone    string   // "example.com."
	host    string   // "shop.example.com."
	aliases []string // further names, as CNAME
	keyFile string   // "" sends unsigned updates
	ttl     uint32   // seconds
	reverse bool     // PTR too
	addrs   []netip.Addr
}

const (
	defaultTTL = 1200 // HostRecordTTL, in seconds
	dnsPort    = "53"
	dnsTimeout = 5 * time.Second // per server
	tsigFudge  = 300             // allowed clock skew in seconds, RFC 8945
)

// updateOf builds the update from a resource's properties.
func updateOf(r types.Resource) (update, error) {
	p := r.Properties
	u := update{keyFile: p.Text("DnsKeyFile"), ttl: defaultTTL, reverse: p.Number("PublishPTRRecords") == 1}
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
	return net.JoinHostPort(strings.Trim(server, "[]"), dnsPort)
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

// send replaces the name's records on the first server that accepts the update (RFC 2136).
func (u *update) send(ctx context.Context) error {
	key, err := u.key()
	if err != nil {
		return err
	}
	var errs []error
	for _, server := range u.servers {
		if err := u.sendTo(ctx, server, key); err != nil {
			errs = append(errs, fmt.Errorf("DNS server %s: %w", server, err))
			continue
		}
		return nil
	}
	return errors.Join(errs...)
}

func (u *update) sendTo(ctx context.Context, server string, key *tsigKey) error {
	err := exchange(ctx, server, key, u.forward(true))
	// The key may be limited to address records.
	if errors.Is(err, rcode(dns.RcodeRefused)) && len(u.aliases) == 0 {
		err = exchange(ctx, server, key, u.forward(false))
	}
	if err != nil {
		return fmt.Errorf("update of %s: %w", u.host, err)
	}
	if !u.reverse {
		return nil
	}
	for _, a := range u.addrs {
		if err := u.sendReverse(ctx, server, key, a); err != nil {
			return &reverseError{fmt.Errorf("update of the reverse record of %s: %w", a, err)}
		}
	}
	return nil
}

// reverseError is a failure to update a PTR record. The name itself is registered, and many servers
// have no reverse zone.
type reverseError struct{ error }

func (e *reverseError) Unwrap() error { return e.error }

// forward builds the update that replaces the name's records. If alias is set, it also removes a
// CNAME record of that name, because servers silently ignore addresses added next to one.
func (u *update) forward(alias bool) *dns.Msg {
	header := func(name string, kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: u.ttl}
	}
	old, records := []dns.RR{&dns.ANY{Hdr: header(u.host, dns.TypeA)}, &dns.ANY{Hdr: header(u.host, dns.TypeAAAA)}}, []dns.RR(nil)
	if alias {
		old = append(old, &dns.ANY{Hdr: header(u.host, dns.TypeCNAME)})
	}
	for _, a := range u.addrs {
		if a.Is4() {
			records = append(records, &dns.A{Hdr: header(u.host, dns.TypeA), A: a.AsSlice()})
		} else {
			records = append(records, &dns.AAAA{Hdr: header(u.host, dns.TypeAAAA), AAAA: a.AsSlice()})
		}
	}
	for _, alias := range u.aliases {
		old = append(old, &dns.ANY{Hdr: header(alias, dns.TypeCNAME)})
		records = append(records, &dns.CNAME{Hdr: header(alias, dns.TypeCNAME), Target: u.host})
	}
	m := new(dns.Msg)
	m.SetUpdate(u.zone)
	m.RemoveRRset(old)
	m.Insert(records)
	return m
}

// sendReverse replaces the PTR record of an address in the server's reverse zone.
func (u *update) sendReverse(ctx context.Context, server string, key *tsigKey, a netip.Addr) error {
	name, err := dns.ReverseAddr(a.String())
	if err != nil {
		return err
	}
	zone, err := zoneOf(ctx, server, name)
	if err != nil {
		return err
	}
	h := dns.RR_Header{Name: name, Rrtype: dns.TypePTR, Class: dns.ClassINET, Ttl: u.ttl}
	m := new(dns.Msg)
	m.SetUpdate(zone)
	m.RemoveRRset([]dns.RR{&dns.ANY{Hdr: h}})
	m.Insert([]dns.RR{&dns.PTR{Hdr: h, Ptr: u.host}})
	return exchange(ctx, server, key, m)
}

// zoneOf asks a server which of its zones a name is in.
func zoneOf(ctx context.Context, server, name string) (string, error) {
	m := new(dns.Msg)
	m.SetQuestion(name, dns.TypeSOA)
	c := dns.Client{Timeout: dnsTimeout}
	in, _, err := c.ExchangeContext(ctx, m, server)
	if err != nil {
		return "", err
	}
	for _, rr := range slices.Concat(in.Answer, in.Ns) {
		if soa, ok := rr.(*dns.SOA); ok {
			return soa.Hdr.Name, nil
		}
	}
	return "", fmt.Errorf("the server has no zone for %s: %w", name, rcode(in.Rcode))
}

// exchange sends an update. It uses TCP because the list of addresses may be long.
func exchange(ctx context.Context, server string, key *tsigKey, m *dns.Msg) error {
	c := dns.Client{Net: "tcp", Timeout: dnsTimeout}
	if key != nil {
		c.TsigSecret = map[string]string{key.name: key.secret}
		m.SetTsig(key.name, key.algorithm, tsigFudge, time.Now().Unix())
	}
	in, _, err := c.ExchangeContext(ctx, m, server)
	// More informative than "the reply is not signed".
	if in != nil && in.Rcode != dns.RcodeSuccess {
		return rcode(in.Rcode).with(in)
	}
	return err
}

// rcode is an error code from a DNS server.
type rcode int

// with returns the TSIG error of a reply if it has one, and otherwise its response code.
func (rcode) with(in *dns.Msg) rcode {
	if t := in.IsTsig(); t != nil && t.Error != dns.RcodeSuccess {
		return rcode(t.Error)
	}
	return rcode(in.Rcode)
}

func (r rcode) Error() string {
	text := "the server answered " + dns.RcodeToString[int(r)]
	if t, ok := map[int]string{
		dns.RcodeRefused: "its policy does not let this key change the name",
		dns.RcodeNotAuth: "it does not know the key, or is not the zone's master",
		dns.RcodeNotZone: "the name is not in the zone",
		dns.RcodeBadSig:  "it has a different secret for the key",
		dns.RcodeBadKey:  "it does not know the key",
		dns.RcodeBadTime: "the clocks differ",
	}[int(r)]; ok {
		text += ": " + t
	}
	return text
}

// Values of StatusDNS ([MS-ERREF] 2.2). A DNS response code is added to dnsErrorBase.
const (
	dnsErrorBase  = 9000
	errorTimeout  = 1460
	errorInternal = 1359
)

// win32 returns the Win32 code for the outcome of an update.
func win32(err error) uint32 {
	var r rcode
	var n net.Error
	switch {
	case err == nil:
		return 0
	case errors.As(err, &r):
		return dnsErrorBase + uint32(r)
	case errors.As(err, &n):
		return errorTimeout
	}
	return errorInternal
}

// tsigKey signs updates (RFC 8945).
type tsigKey struct{ name, algorithm, secret string }

var keyStatement = regexp.MustCompile(`(?s)key\s+"?([^"\s{]+)"?\s*\{(.*?)\}`)

// key reads the key file, which has the format of tsig-keygen, BIND and nsupdate -k. It returns nil
// if no file is configured.
func (u *update) key() (*tsigKey, error) {
	if u.keyFile == "" {
		return nil, nil
	}
	info, err := os.Stat(u.keyFile)
	if err != nil {
		return nil, fmt.Errorf("property DnsKeyFile: %w: every node that may own the name needs this file", err)
	}
	if info.Mode().Perm()&0o007 != 0 {
		return nil, fmt.Errorf("property DnsKeyFile: %s is accessible to all users: chmod 640 it", u.keyFile)
	}
	text, err := os.ReadFile(u.keyFile)
	if err != nil {
		return nil, fmt.Errorf("property DnsKeyFile: %w", err)
	}
	k, err := parseKey(string(text))
	if err != nil {
		return nil, fmt.Errorf("property DnsKeyFile: %s: %w", u.keyFile, err)
	}
	return k, nil
}

func parseKey(text string) (*tsigKey, error) {
	m := keyStatement.FindStringSubmatch(text)
	if m == nil {
		return nil, errors.New(`no statement key "NAME" { algorithm hmac-sha256; secret "..."; }; in it`)
	}
	k := &tsigKey{name: dns.CanonicalName(m[1])}
	for statement := range strings.SplitSeq(m[2], ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(statement), " ")
		value = strings.Trim(strings.TrimSpace(value), `"`)
		switch name {
		case "algorithm":
			k.algorithm = dns.CanonicalName(value)
		case "secret":
			k.secret = value
		}
	}
	if !slices.Contains([]string{dns.HmacSHA1, dns.HmacSHA224, dns.HmacSHA256, dns.HmacSHA384, dns.HmacSHA512}, k.algorithm) {
		return nil, fmt.Errorf("algorithm %q is not one of hmac-sha1, hmac-sha224, hmac-sha256, hmac-sha384 and hmac-sha512", k.algorithm)
	}
	if k.secret == "" {
		return nil, errors.New("the key has no secret")
	}
	return k, nil
}
