package peer

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// reconnectPoll is how often Reconnect checks for a lane's new connection.
const reconnectPoll = 10 * time.Millisecond

// Credentials returns the credentials of new connections.
func (t *Transport) Credentials() *Credentials { return t.cred.Load() }

// Reconnect replaces the outgoing lanes on which either side has a certificate of another CA than
// this node's present one. It takes one lane at a time, and keeps a connection that it fails to
// replace. ctx should have a deadline.
func (t *Transport) Reconnect(ctx context.Context) error {
	for _, p := range *t.peers.Load() {
		for _, l := range []*lane{p.normal, p.urgent} {
			var asked time.Time
			for c := l.connection(); c != nil && !c.hasIssuerOf(t.cred.Load()); c = l.connection() {
				if ctx.Err() != nil || t.ctx.Err() != nil {
					return fmt.Errorf("no new connection to %s: open its port for the other nodes", c.peerCertificate().Subject.CommonName)
				}
				if time.Since(asked) > t.cfg.DialTimeout {
					asked = time.Now()
					l.replace()
				}
				t.rest(ctx, reconnectPoll)
			}
		}
	}
	return nil
}

// DropUntrusted closes the lanes and streams whose peer has a certificate of a CA that this
// node no longer trusts.
func (t *Transport) DropUntrusted() {
	var open []*conn
	t.mu.Lock()
	for _, in := range t.inbound {
		open = append(open, in.c)
	}
	for c := range t.streams {
		open = append(open, c)
	}
	t.mu.Unlock()
	for _, p := range *t.peers.Load() {
		open = append(open, p.normal.connection(), p.urgent.connection())
	}
	for _, c := range open {
		if c != nil && !t.stillTrusts(c) {
			c.close(ErrCertificate)
		}
	}
}

// stillTrusts reports whether a CA that is trusted now has signed the peer's verified certificate.
func (t *Transport) stillTrusts(c *conn) bool {
	return slices.ContainsFunc(t.cred.Load().Roots, func(root *x509.Certificate) bool { return c.peerCertificate().CheckSignatureFrom(root) == nil })
}

// connection returns the lane's connection, or nil.
func (l *lane) connection() *conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.c == nil {
		return nil
	}
	return l.c.conn
}

func (c *conn) peerCertificate() *x509.Certificate {
	return c.tls.ConnectionState().PeerCertificates[0]
}

// hasIssuerOf reports whether both certificates of a dialled connection name the issuer of cred. It
// verifies nothing.
func (c *conn) hasIssuerOf(cred *Credentials) bool {
	issuer := cred.cert.Leaf.AuthorityKeyId
	return bytes.Equal(c.cred.cert.Leaf.AuthorityKeyId, issuer) && bytes.Equal(c.peerCertificate().AuthorityKeyId, issuer)
}
