package address

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"
)

const dnsTimeout = 5 * time.Second // per message

// dnsServer is a name server during one registration. It is not safe for concurrent use.
type dnsServer struct {
	addr   string // host:port
	signer signer // nil sends unsigned updates
	silent error  // set once the server has not answered, so that later messages do not wait again
}

// exchange sends a message and returns the reply. It uses TCP because tickets and lists of
// addresses are long. A reply with an error code is an error.
func (s *dnsServer) exchange(ctx context.Context, c *dns.Client, m *dns.Msg) (*dns.Msg, error) {
	if s.silent != nil {
		return nil, s.silent
	}
	c.Net, c.Timeout = "tcp", dnsTimeout
	conn, err := c.DialContext(ctx, s.addr)
	if err != nil {
		s.silent = err
		return nil, err
	}
	defer func() { _ = conn.Close() }()                         // the reply has been read
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // the library obeys only deadlines
	// A name may stand for several servers, but a negotiated key is valid on one.
	s.addr = conn.RemoteAddr().String()
	in, _, err := c.ExchangeWithConnContext(ctx, m, conn)
	if in == nil || in.Rcode == dns.RcodeSuccess {
		return in, err
	}
	// The code says more than an error about the reply's signature.
	if t := in.IsTsig(); t != nil && t.Error != dns.RcodeSuccess {
		return in, rcode(t.Error)
	}
	return in, rcode(in.Rcode)
}

// query asks for records. It signs with a shared key, which may select the view that the updates
// go to.
func (s *dnsServer) query(ctx context.Context, name string, kind uint16) (*dns.Msg, error) {
	c, m := new(dns.Client), new(dns.Msg).SetQuestion(name, kind)
	if key, shared := s.signer.(*tsigKey); shared {
		key.sign(c, m)
	}
	return s.exchange(ctx, c, m)
}

// soa returns the SOA record of the zone that a name is in.
func (s *dnsServer) soa(ctx context.Context, name string) (*dns.SOA, error) {
	in, err := s.query(ctx, name, dns.TypeSOA)
	if in == nil {
		return nil, err
	}
	for _, rr := range slices.Concat(in.Answer, in.Ns) {
		if soa, ok := rr.(*dns.SOA); ok {
			return soa, nil
		}
	}
	return nil, fmt.Errorf("the server has no zone for %s: %w", name, rcode(in.Rcode))
}

// addresses returns the addresses that a name itself has, as far as the server tells.
func (s *dnsServer) addresses(ctx context.Context, name string) (list []netip.Addr) {
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		in, err := s.query(ctx, name, kind)
		if err != nil {
			continue
		}
		for _, rr := range in.Answer {
			if h := rr.Header(); h.Rrtype != kind || dns.CanonicalName(h.Name) != dns.CanonicalName(name) {
				continue
			}
			if a, err := netip.ParseAddr(dns.Field(rr, 1)); err == nil {
				list = append(list, a)
			}
		}
	}
	return list
}

// aliasOf returns the target of a name's CNAME record, or "". exists is false if the name has no
// records or the server does not tell.
func (s *dnsServer) aliasOf(ctx context.Context, name string) (target string, exists bool) {
	in, err := s.query(ctx, name, dns.TypeCNAME)
	if err != nil {
		return "", false
	}
	for _, rr := range in.Answer {
		if alias, ok := rr.(*dns.CNAME); ok {
			return alias.Target, true
		}
	}
	return "", true
}

// replace deletes a name's records of the given kinds and adds new ones, in one update. All records
// must have the same name.
func (s *dnsServer) replace(ctx context.Context, zone string, records []dns.RR, kinds ...uint16) error {
	m := new(dns.Msg).SetUpdate(zone)
	for _, kind := range kinds {
		m.RemoveRRset([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: records[0].Header().Name, Rrtype: kind}}})
	}
	m.Insert(records)
	return s.update(ctx, m)
}

// remove deletes a record if it has exactly this data.
func (s *dnsServer) remove(ctx context.Context, zone string, record dns.RR) error {
	m := new(dns.Msg).SetUpdate(zone)
	m.Remove([]dns.RR{record})
	return s.update(ctx, m)
}

// update sends an update of one name, and explains a refusal.
func (s *dnsServer) update(ctx context.Context, m *dns.Msg) error {
	c := new(dns.Client)
	if s.signer != nil {
		s.signer.sign(c, m)
	}
	_, err := s.exchange(ctx, c, m)
	if code := rcode(0); errors.As(err, &code) {
		if why := s.explain(ctx, code, m.Ns[0].Header().Name); why != "" {
			return fmt.Errorf("%w: %s", err, why)
		}
	}
	return err
}

// explain returns the likely cause of a refused update, which depends on how it was signed.
func (s *dnsServer) explain(ctx context.Context, code rcode, name string) string {
	const keytabHint = "; for a zone of Active Directory, DnsKeyFile must be the cluster's keytab"
	gss, kerberos := s.signer.(*gssContext)
	switch {
	case code == dns.RcodeNotZone:
		return "the name is not in the zone"
	case code == dns.RcodeBadTime:
		return "the clocks differ"
	case code == dns.RcodeNotAuth:
		return "it is not a primary server of the zone"
	case code == dns.RcodeRefused && s.signer == nil:
		return "it accepts no unsigned update of this name: set DnsKeyFile" + keytabHint
	case kerberos && (code == dns.RcodeRefused || code == dns.RcodeServerFailure):
		denied := gss.account + " may not"
		if code == dns.RcodeServerFailure { // Samba's answer to a missing permission
			denied = "probably " + denied
		}
		if _, exists := s.aliasOf(ctx, name); exists {
			return "the name exists, and " + denied + " change it: delete its records, or give that account write permission on them"
		}
		return denied + " create the name: allow secure updates in the zone, and let that account create records"
	case code == dns.RcodeRefused:
		return "its policy does not let this key change the name" + keytabHint
	case kerberos:
		return ""
	case code == dns.RcodeBadSig:
		return "it has a different secret for the key"
	case code == dns.RcodeBadKey:
		return "it does not know the key" + keytabHint
	}
	return ""
}

// rcode is an error code from a DNS server.
type rcode int

func (r rcode) Error() string {
	if name, ok := dns.RcodeToString[int(r)]; ok {
		return "the server answered " + name
	}
	return fmt.Sprintf("the server answered with code %d", int(r))
}
