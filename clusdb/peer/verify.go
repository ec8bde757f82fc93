package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Application protocols (ALPN) of the one port.
const (
	protoFrames = "clusd-frames/1"
	protoBulk   = "clusd-bulk/1"
	protoJoin   = "clusd-join/1"
	protoCall   = "clusd-call/1"
	protoStream = "clusd-stream/1"
)

// verify checks a peer's certificate chain and returns its identity. The reason of a refusal may be
// shown to the peer.
func (c *Credentials) verify(chain []*x509.Certificate, use x509.ExtKeyUsage, now time.Time) (Identity, error) {
	if len(chain) == 0 {
		return Identity{}, refuse(ErrCertificate, "no certificate presented")
	}
	leaf := chain[0]
	id, err := identityOf(leaf)
	if err != nil {
		return id, &Refused{Reason: ErrCertificate, Text: err.Error()}
	}
	if id.Cluster != c.Cluster {
		return id, refuse(ErrOtherCluster, "%s is a member of cluster %s, not of %s", id, id.Cluster, c.Cluster)
	}
	o := x509.VerifyOptions{Roots: c.pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use}}
	if _, err = leaf.Verify(o); err == nil {
		return id, nil
	}
	text := fmt.Sprintf("certificate of %s is not by the authority of this cluster: %v", id, err)
	if expired(err) {
		text = fmt.Sprintf("certificate of %s is valid from %s to %s, but here it is %s", id,
			leaf.NotBefore.Format(time.DateTime), leaf.NotAfter.Format(time.DateTime), now.UTC().Format(time.DateTime))
		o.CurrentTime = leaf.NotBefore // the dates are checked before the signature
		if _, err = leaf.Verify(o); err == nil {
			return id, &Refused{Reason: ErrCertificate, Text: text, Clock: now}
		}
	}
	return id, &Refused{Reason: ErrCertificate, Text: text}
}

func expired(err error) bool {
	var e x509.CertificateInvalidError
	return errors.As(err, &e) && e.Reason == x509.Expired
}

// clientTLS returns the configuration for connecting to a replica. Sessions are never resumed, so
// each connection proves the identity again.
func (t *Transport) clientTLS(to ID, proto string) *tls.Config {
	cred := t.cred.Load()
	return &tls.Config{
		MinVersion:                  tls.VersionTLS13,
		Certificates:                []tls.Certificate{cred.cert},
		NextProtos:                  []string{proto},
		DynamicRecordSizingDisabled: true,
		InsecureSkipVerify:          true, // names do not matter: VerifyConnection checks the chain and the identity
		VerifyConnection: func(cs tls.ConnectionState) error {
			id, err := cred.verify(cs.PeerCertificates, x509.ExtKeyUsageServerAuth, t.cfg.Now())
			switch {
			case err != nil:
				return err
			case id.Copy != to:
				other := refuse(ErrOtherCopy, "%s answers where replica %d was expected", id, to)
				other.Answered = id.Copy
				return other
			case cs.NegotiatedProtocol != proto:
				return refuse(ErrIncompatible, "%s does not speak %s", id, proto)
			}
			return t.revoked(id)
		},
	}
}

// serverTLS returns the configuration for accepted connections. TLS only checks that a peer holds
// the key of its certificate. accept then verifies the chain, so that it can send the reason for a
// refusal. A joining node has no certificate.
func (t *Transport) serverTLS() *tls.Config {
	base := func() *tls.Config {
		return &tls.Config{
			MinVersion:                  tls.VersionTLS13,
			Certificates:                []tls.Certificate{t.cred.Load().cert},
			SessionTicketsDisabled:      true,
			DynamicRecordSizingDisabled: true,
		}
	}
	outer := base()
	outer.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		c := base()
		ofNodes := []string{protoFrames, protoBulk, protoCall, protoStream}
		switch {
		case slices.Equal(h.SupportedProtos, []string{protoJoin}) && t.cfg.JoinHandler != nil:
			c.NextProtos = []string{protoJoin}
		case slices.ContainsFunc(h.SupportedProtos, func(p string) bool { return slices.Contains(ofNodes, p) }):
			c.NextProtos = ofNodes
			c.ClientAuth = tls.RequireAnyClientCert
		default:
			return nil, fmt.Errorf("none of the protocols %.200q is served", h.SupportedProtos)
		}
		return c, nil
	}
	return outer
}

func (t *Transport) revoked(id Identity) error {
	if t.cfg.Revoked != nil && t.cfg.Revoked(id.Copy) {
		return refuse(ErrRevoked, "%s is no longer part of the cluster", id)
	}
	return nil
}
