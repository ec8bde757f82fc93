package peer

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/peer/pb"
)

// JoinRequest describes a node that asks to join.
type JoinRequest struct {
	Name      string // of the node
	Addresses Addrs
	Version   string // of clusd
	Command   uint32 // newest command version that it knows
	Persona   string
	Payload   []byte // opaque

	// The transport sets these fields for the JoinHandler.
	Token     Token
	PublicKey *ecdsa.PublicKey // the joining node has proved that it holds the private key
	KeyHash   KeyHash          // of PublicKey
	Skew      time.Duration    // how far its clock is ahead of ours; transit time counts as behind
	Remote    string           // address of the joining node
}

// Member is one node of the cluster that a new one joins.
type Member struct {
	Node      uint32
	Copy      ID
	Name      string
	Addresses Addrs
}

// JoinReply is the JoinHandler's result: an identity and its certificate from Authority.Issue.
type JoinReply struct {
	Node        uint32
	Copy        ID
	Certificate []byte
	Epoch       uint64
	Members     []Member
	Payload     []byte // opaque; only the joining node can read it
}

// Joined is the result of Join.
type Joined struct {
	Credentials *Credentials
	Epoch       uint64
	Members     []Member
	Payload     []byte
}

// maxJoinText limits each text field of a request.
const maxJoinText = 256

// Join asks the cluster at host (host:port; default the token's address) for an identity. The
// server must prove that it belongs to the token's cluster before it sees the token. Keep key (see
// KeyFile) until Join succeeds, so that a retry counts as the same request. A refusal is a
// *Refused. A nil dial uses TCP.
func Join(ctx context.Context, dial func(ctx context.Context, addr string) (net.Conn, error), host string, token Token, key *ecdsa.PrivateKey, req *JoinRequest) (*Joined, error) {
	if host == "" {
		host = token.Addr
	}
	joined, err := join(ctx, dial, host, token, key, req)
	if err != nil {
		return nil, fmt.Errorf("join at %s: %w", host, err)
	}
	return joined, nil
}

func join(ctx context.Context, dial func(ctx context.Context, addr string) (net.Conn, error), host string, token Token, key *ecdsa.PrivateKey, req *JoinRequest) (*Joined, error) {
	if dial == nil {
		dial = dialTCP
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, err
	}
	nc, err := dial(ctx, host)
	if err != nil { // may also be a firewall that rejects or drops packets
		return nil, fmt.Errorf("%w: does clusd run there, and is this port open?", err)
	}
	raw := &rawConn{Conn: nc}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	defer func() { _ = raw.Close() }()
	var root *x509.Certificate
	tc := tls.Client(raw, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{protoJoin},
		InsecureSkipVerify: true, // VerifyConnection checks the chain against the token
		VerifyConnection: func(cs tls.ConnectionState) (e error) {
			root, e = verifyByToken(cs, token, time.Now())
			return e
		},
	})
	if err = tc.HandshakeContext(ctx); err != nil {
		return nil, ctxError(ctx, err)
	}
	c := newConn(raw, tc, host)
	err = writeMessage(tc, frameJoin, &pb.JoinRequest{
		Token: token.binary(), Name: req.Name, Addresses: req.Addresses, Version: req.Version, Command: req.Command, Persona: req.Persona,
		Clock: time.Now().UnixNano(), Csr: csr, Payload: req.Payload, Protocol: newestVersion,
	})
	var reply pb.JoinReply
	if err == nil {
		err = c.in.message(frameJoinReply, MaxJoinReply, &reply)
	}
	if err != nil {
		return nil, ctxError(ctx, err)
	}
	if reply.GetCode() != pb.Code_CODE_OK {
		return nil, refusedBy(reply.GetCode(), reply.GetText(), time.Duration(reply.GetSkew()))
	}
	return takeReply(&reply, root, key)
}

func ctxError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// verifyByToken checks that the server's certificate comes from the CA that the token names, and
// returns that CA.
func verifyByToken(cs tls.ConnectionState, token Token, now time.Time) (*x509.Certificate, error) {
	if cs.NegotiatedProtocol != protoJoin {
		return nil, refuse(ErrIncompatible, "the server does not speak %s", protoJoin)
	}
	leaf, rest := cs.PeerCertificates[0], cs.PeerCertificates[1:]
	i := slices.IndexFunc(rest, func(c *x509.Certificate) bool { return c.IsCA && fingerprint(c) == token.CA })
	if i < 0 {
		return nil, refuse(ErrTokenOtherCluster, "the token is not of the cluster that answers there")
	}
	roots := x509.NewCertPool()
	roots.AddCert(rest[i])
	opts := x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	_, err := leaf.Verify(opts)
	if err == nil {
		return rest[i], nil
	}
	if opts.CurrentTime = leaf.NotBefore; expired(err) {
		if _, e := leaf.Verify(opts); e == nil {
			return nil, refuse(ErrClockSkew, "this node's clock says %s, but the cluster's certificate is valid from %s to %s; is the clock right?",
				now.UTC().Format(time.DateTime), leaf.NotBefore.Format(time.DateTime), leaf.NotAfter.Format(time.DateTime))
		}
	}
	return nil, refuse(ErrCertificate, "certificate of the server: %v", err)
}

// takeReply validates the cluster's reply.
func takeReply(reply *pb.JoinReply, root *x509.Certificate, key *ecdsa.PrivateKey) (*Joined, error) {
	leaf, err := x509.ParseCertificate(reply.GetCertificate())
	if err != nil {
		return nil, fmt.Errorf("%w: certificate: %w", ErrProtocol, err)
	}
	roots := []*x509.Certificate{root}
	for _, der := range reply.GetAuthorities() {
		c, e := x509.ParseCertificate(der)
		if e != nil {
			return nil, fmt.Errorf("%w: authority: %w", ErrProtocol, e)
		}
		if !bytes.Equal(der, root.Raw) {
			roots = append(roots, c)
		}
	}
	cred, err := newCredentials(key, leaf, roots)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	if cred.Cluster != reply.GetCluster() || cred.Node != reply.GetNode() || cred.Copy != ID(reply.GetCopy()) {
		return nil, fmt.Errorf("%w: certificate is of %s", ErrProtocol, cred.Identity)
	}
	joined := &Joined{Credentials: cred, Epoch: reply.GetEpoch(), Payload: reply.GetPayload()}
	for _, m := range reply.GetMembers() {
		joined.Members = append(joined.Members, Member{Node: m.GetNode(), Copy: ID(m.GetCopy()), Name: m.GetName(), Addresses: m.GetAddresses()})
	}
	return joined, nil
}

// serveJoin answers one request. The connection's deadline is that of the handshake until the
// request has been read.
func (t *Transport) serveJoin(c *conn, host string) {
	reply, err := t.decideJoin(c, host)
	if errors.Is(err, errNoRequest) {
		return
	}
	if err != nil {
		t.onRefused(Refusal{Addr: c.addr, ByUs: true, Err: err})
		code, text, skew := codeOf(err)
		reply = &pb.JoinReply{Code: code, Text: text, Skew: int64(skew)}
	}
	if c.raw.SetDeadline(time.Now().Add(t.cfg.HandshakeTimeout)) == nil && writeMessage(c.tls, frameJoinReply, reply) == nil {
		c.linger(t.cfg.DialTimeout)
	}
}

// errNoRequest means that the client sent no request.
var errNoRequest = errors.New("no join request")

func (t *Transport) decideJoin(c *conn, host string) (*pb.JoinReply, error) {
	if !t.joins.allow(siteOf(host), time.Now()) {
		return nil, refuse(ErrBusy, "too many join requests from %s; try again in a minute", host)
	}
	_, body, err := c.in.next(MaxJoinRequest)
	if errors.Is(err, ErrTooLarge) {
		return nil, refuse(ErrBadRequest, "join request of more than %d bytes: does the node have too many adapters?", MaxJoinRequest)
	}
	if err != nil {
		return nil, errNoRequest
	}
	req, err := parseJoin(body, t.cfg.Now())
	if err != nil {
		return nil, err
	}
	req.Remote = c.addr
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.JoinTimeout)
	defer cancel()
	reply, err := t.cfg.JoinHandler(ctx, req)
	if err != nil {
		return nil, err
	}
	return t.joinReply(reply), nil
}

// parseJoin validates a request and checks that the sender holds the private key.
func parseJoin(body []byte, now time.Time) (*JoinRequest, error) {
	var m pb.JoinRequest
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, &m); err != nil {
		return nil, refuse(ErrBadRequest, "malformed join request")
	}
	if m.GetProtocol() < oldestVersion {
		return nil, refuse(ErrIncompatible, "version %d of the join protocol is too old; at least %d is needed", m.GetProtocol(), oldestVersion)
	}
	token, err := parseToken(m.GetToken())
	if err != nil {
		return nil, refuse(ErrTokenUnknown, "%v", err)
	}
	csr, err := x509.ParseCertificateRequest(m.GetCsr())
	if err == nil {
		err = csr.CheckSignature()
	}
	if err == nil {
		err = checkKey(csr.PublicKey)
	}
	key, ok := csr2key(csr)
	if err != nil || !ok {
		return nil, refuse(ErrBadRequest, "join request without a usable public key")
	}
	req := &JoinRequest{
		Name: m.GetName(), Addresses: m.GetAddresses(), Version: m.GetVersion(), Command: m.GetCommand(), Persona: m.GetPersona(),
		Payload: m.GetPayload(), Token: token, PublicKey: key, KeyHash: sha256.Sum256(csr.RawSubjectPublicKeyInfo),
		Skew: time.Unix(0, m.GetClock()).Sub(now),
	}
	for _, s := range append([]string{req.Name, req.Version, req.Persona}, req.Addresses...) {
		if len(s) > maxJoinText || printable(s) != s {
			return nil, refuse(ErrBadRequest, "join request with an unusable text %.40q", s)
		}
	}
	if req.Name == "" || len(req.Addresses) > MaxJoinAddrs {
		return nil, refuse(ErrBadRequest, "join request without a name, or with too many addresses")
	}
	return req, nil
}

func csr2key(csr *x509.CertificateRequest) (*ecdsa.PublicKey, bool) {
	if csr == nil {
		return nil, false
	}
	k, ok := csr.PublicKey.(*ecdsa.PublicKey)
	return k, ok
}

func (t *Transport) joinReply(r *JoinReply) *pb.JoinReply {
	cred := t.cred.Load()
	out := &pb.JoinReply{
		Certificate: r.Certificate, Cluster: cred.Cluster, Node: r.Node, Copy: uint64(r.Copy), Payload: r.Payload, Epoch: r.Epoch,
	}
	for _, c := range cred.Roots {
		out.Authorities = append(out.Authorities, c.Raw)
	}
	for _, m := range r.Members {
		out.Members = append(out.Members, &pb.Member{Node: m.Node, Copy: uint64(m.Copy), Name: m.Name, Addresses: m.Addresses})
	}
	return out
}
