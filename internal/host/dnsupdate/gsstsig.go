package dnsupdate

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"clusd/internal/host/kdc"
)

const (
	gssAlgorithm = "gss-tsig."
	tkeyModeGSS  = 3                // RFC 2930 2.5
	gssLifetime  = 10 * time.Minute // asked for; the key serves one registration
)

// ErrKerberos is wrapped when no key could be negotiated for a reason that lies with Kerberos.
var ErrKerberos = errors.New("failed to authenticate with Kerberos")

// Negotiate gets a ticket for the server, and agrees on a key that signs all further updates. The
// server's service name comes from the zone's SOA record, in which each domain controller names
// itself. login logs on as account, and may ask the server's host, which is usually a KDC too.
func (s *Server) Negotiate(ctx context.Context, zone, account string, login func(host string) (*kdc.Session, error)) error {
	soa, err := s.SOA(ctx, zone)
	if err != nil {
		return err
	}
	session, err := login(s.Host())
	if err != nil {
		return fmt.Errorf("%w as %s: %w", ErrKerberos, account, err)
	}
	defer session.Close()
	service := "DNS/" + strings.ToLower(strings.TrimSuffix(soa.Ns, "."))
	security, token, err := session.Initiate(service, false)
	if err != nil {
		return fmt.Errorf("%w: get a ticket for %s: %w", ErrKerberos, service, err)
	}
	g := &gssContext{Context: security, account: account, name: strings.ToLower(rand.Text()) + ".clusd."}
	if err = g.negotiate(ctx, s, token); err != nil {
		return fmt.Errorf("negotiate a key with %s as %s: %w", service, account, err)
	}
	s.signer = g
	return nil
}

// gssContext is a Kerberos security context with one server. It implements dns.TsigProvider, and is
// not safe for concurrent use.
type gssContext struct {
	*kdc.Context
	account string
	name    string // of the TSIG key; unique
}

// negotiate sends the first token in a TKEY query and accepts the server's reply (RFC 3645 3.1).
func (g *gssContext) negotiate(ctx context.Context, s *Server, token []byte) error {
	now := time.Now()
	m := new(dns.Msg).SetQuestion(g.name, dns.TypeTKEY)
	m.RecursionDesired, m.Question[0].Qclass = false, dns.ClassANY
	m.Extra = []dns.RR{&dns.TKEY{
		Hdr: dns.RR_Header{Name: g.name, Rrtype: dns.TypeTKEY, Class: dns.ClassANY}, Algorithm: gssAlgorithm, Mode: tkeyModeGSS,
		Inception: uint32(now.Unix()), Expiration: uint32(now.Add(gssLifetime).Unix()),
		KeySize: uint16(len(token)), Key: hex.EncodeToString(token),
	}}
	var signature deferredSignature
	in, err := s.exchange(ctx, &dns.Client{TsigProvider: &signature}, m)
	if errors.As(err, new(Rcode)) {
		return fmt.Errorf("%w: it does not offer GSS-TSIG, or does not accept the ticket", err)
	}
	if err != nil {
		return err
	}
	i := slices.IndexFunc(in.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeTKEY })
	if i < 0 {
		return errors.New("the reply has no TKEY record: the server does not offer GSS-TSIG")
	}
	tkey := in.Answer[i].(*dns.TKEY)
	if tkey.Error != dns.RcodeSuccess {
		return fmt.Errorf("%w: it does not accept the ticket; compare the clocks, and check that the zone's SOA record names this server", Rcode(tkey.Error))
	}
	reply, err := hex.DecodeString(tkey.Key)
	if err == nil {
		err = g.Accept(reply)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrKerberos, err)
	}
	if signature.tsig == nil { // the AP-REP has authenticated the server
		return nil
	}
	return g.Verify(signature.msg, signature.tsig)
}

func (g *gssContext) sign(c *dns.Client, m *dns.Msg) {
	c.TsigProvider = g
	m.SetTsig(g.name, gssAlgorithm, tsigFudge, time.Now().Unix())
}

// Generate returns the MIC token of a request.
func (g *gssContext) Generate(msg []byte, _ *dns.TSIG) ([]byte, error) { return g.Sign(msg) }

// Verify checks the MIC token of a reply. The signed data includes the request's token, so a reply
// cannot be replayed.
func (g *gssContext) Verify(msg []byte, t *dns.TSIG) error {
	mac, err := hex.DecodeString(t.MAC)
	// Samba 4.17 leaves out the first field, the length of the request's token.
	const lengthField = 2
	if err == nil && (g.Signed(msg, mac) || g.Signed(msg[lengthField:], mac)) {
		return nil
	}
	return dns.ErrSig
}

// deferredSignature keeps the signature of a TKEY reply. It can be verified only with the key that
// the same reply carries.
type deferredSignature struct {
	msg  []byte
	tsig *dns.TSIG
}

func (*deferredSignature) Generate([]byte, *dns.TSIG) ([]byte, error) { return nil, dns.ErrSecret }

func (d *deferredSignature) Verify(msg []byte, t *dns.TSIG) error {
	d.msg, d.tsig = msg, t
	return nil
}
