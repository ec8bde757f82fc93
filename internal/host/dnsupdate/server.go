// Package dnsupdate changes records on a name server (RFC 2136). It signs the updates with a shared
// key (RFC 8945), or with Kerberos (RFC 3645, [MS-GSSA]).
package dnsupdate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"
)

const (
	dnsTimeout = 5 * time.Second // per message
	tsigFudge  = 300             // allowed clock skew in seconds, RFC 8945
)

// Port is the TCP port of a name server.
const Port = "53"

// Server is a name server during one registration. It is not safe for concurrent use.
type Server struct {
	addr   string // host:port
	signer signer // nil sends unsigned updates
	silent error  // set once the server has not answered, so that later messages do not wait again
}

// New returns the server at addr (host:port). Its updates are unsigned until it gets a key.
func New(addr string) *Server { return &Server{addr: addr} }

// Host returns the server's address once it has answered, and otherwise the host that New got.
func (s *Server) Host() string {
	host, _, _ := net.SplitHostPort(s.addr) // a malformed address fails when it is dialled
	return host
}

// signer signs messages and verifies their replies.
type signer interface {
	// sign adds a TSIG record to m, and gives c the means to compute it.
	sign(c *dns.Client, m *dns.Msg)
}

// SharedKey is a key that the server also has. Secret is in base64.
type SharedKey struct{ Name, Algorithm, Secret string }

func (k *SharedKey) sign(c *dns.Client, m *dns.Msg) {
	c.TsigSecret = map[string]string{k.Name: k.Secret}
	m.SetTsig(k.Name, k.Algorithm, tsigFudge, time.Now().Unix())
}

// SignWith signs all further messages with a shared key.
func (s *Server) SignWith(key *SharedKey) { s.signer = key }

// exchange sends a message and returns the reply. It uses TCP because tickets and lists of
// Addresses are long. A reply with an error code is an error.
func (s *Server) exchange(ctx context.Context, c *dns.Client, m *dns.Msg) (*dns.Msg, error) {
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
		return in, Rcode(t.Error)
	}
	return in, Rcode(in.Rcode)
}

// query asks for records. It signs with a shared key, which may select the view that the updates
// go to.
func (s *Server) query(ctx context.Context, name string, kind uint16) (*dns.Msg, error) {
	c, m := new(dns.Client), new(dns.Msg).SetQuestion(name, kind)
	if key, shared := s.signer.(*SharedKey); shared {
		key.sign(c, m)
	}
	return s.exchange(ctx, c, m)
}

// SOA returns the SOA record of the zone that a name is in.
func (s *Server) SOA(ctx context.Context, name string) (*dns.SOA, error) {
	in, err := s.query(ctx, name, dns.TypeSOA)
	if in == nil {
		return nil, err
	}
	if soa := firstSOA(in); soa != nil {
		return soa, nil
	}
	return nil, fmt.Errorf("the server has no zone for %s: %w", name, Rcode(in.Rcode))
}

// Zone returns the zone that a name is in. It fails unless the server is authoritative for that.
func (s *Server) Zone(ctx context.Context, name string) (string, error) {
	in, err := s.query(ctx, name, dns.TypeSOA)
	if in == nil {
		return "", err
	}
	if soa := firstSOA(in); soa != nil && in.Authoritative {
		return dns.CanonicalName(soa.Hdr.Name), nil
	}
	return "", fmt.Errorf("the server has no zone for %s: %w", name, Rcode(dns.RcodeNotAuth))
}

func firstSOA(in *dns.Msg) *dns.SOA {
	for _, rr := range slices.Concat(in.Answer, in.Ns) {
		if soa, ok := rr.(*dns.SOA); ok {
			return soa
		}
	}
	return nil
}

// Lookup returns the answers to one query for each kind. They include the aliases that the server
// has followed. A name that does not exist has none.
func (s *Server) Lookup(ctx context.Context, name string, kinds ...uint16) (answers []dns.RR, _ error) {
	for _, kind := range kinds {
		in, err := s.query(ctx, name, kind)
		if err != nil && !errors.Is(err, Rcode(dns.RcodeNameError)) {
			return nil, err
		}
		answers = append(answers, in.Answer...)
	}
	return answers, nil
}

// Addresses returns the addresses that a name itself has, as far as the server tells.
func (s *Server) Addresses(ctx context.Context, name string) (list []netip.Addr) {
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

// AliasOf returns the target of a name's CNAME record, or "". exists is false if the name has no
// records or the server does not tell.
func (s *Server) AliasOf(ctx context.Context, name string) (target string, exists bool) {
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

// Replace deletes a name's records of the given kinds and adds new ones, in one update. All records
// must have the same name.
func (s *Server) Replace(ctx context.Context, zone string, records []dns.RR, kinds ...uint16) error {
	m := new(dns.Msg).SetUpdate(zone)
	for _, kind := range kinds {
		m.RemoveRRset([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: records[0].Header().Name, Rrtype: kind}}})
	}
	m.Insert(records)
	return s.update(ctx, m)
}

// Change deletes the records that have exactly the data of remove, and then adds others, in one
// update. There must be a record, and all must have the same name.
func (s *Server) Change(ctx context.Context, zone string, remove, add []dns.RR) error {
	m := new(dns.Msg).SetUpdate(zone)
	for _, record := range remove {
		m.Remove([]dns.RR{dns.Copy(record)}) // the library overwrites the class and the TTL
	}
	m.Insert(add)
	return s.update(ctx, m)
}

// update sends an update of one name, and explains a refusal.
func (s *Server) update(ctx context.Context, m *dns.Msg) error {
	c := new(dns.Client)
	if s.signer != nil {
		s.signer.sign(c, m)
	}
	_, err := s.exchange(ctx, c, m)
	if code := Rcode(0); errors.As(err, &code) {
		if why := s.explain(ctx, code, m.Ns[0].Header().Name); why != "" {
			return fmt.Errorf("%w: %s", err, why)
		}
	}
	return err
}

// explain returns the likely cause of a refused update, which depends on how it was signed.
func (s *Server) explain(ctx context.Context, code Rcode, name string) string {
	gss, kerberos := s.signer.(*gssContext)
	switch {
	case code == dns.RcodeNotZone:
		return "the name is not in the zone"
	case code == dns.RcodeBadTime:
		return "the clocks differ"
	case code == dns.RcodeNotAuth:
		return "it is not a primary server of the zone"
	case code == dns.RcodeRefused && s.signer == nil:
		return "it accepts no unsigned update of this name"
	case kerberos && (code == dns.RcodeRefused || code == dns.RcodeServerFailure):
		denied := gss.account + " may not"
		if code == dns.RcodeServerFailure { // Samba's answer to a missing permission
			denied = "probably " + denied
		}
		if _, exists := s.AliasOf(ctx, name); exists {
			return "the name exists, and " + denied + " change it: delete its records, or give that account write permission on them"
		}
		return denied + " create the name: allow secure updates in the zone, and let that account create records"
	case code == dns.RcodeRefused:
		return "its policy does not let this key change the name"
	case kerberos:
		return ""
	case code == dns.RcodeBadSig:
		return "it has a different secret for the key"
	case code == dns.RcodeBadKey:
		return "it does not know the key"
	}
	return ""
}

// Rcode is an error code from a DNS server.
type Rcode int

func (r Rcode) Error() string {
	if name, ok := dns.RcodeToString[int(r)]; ok {
		return "the server answered " + name
	}
	return fmt.Sprintf("the server answered with code %d", int(r))
}
