package httpauth

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"

	"clusd/msrpc"
	"clusd/msrpc/auth"
)

// conn is a TCP connection and its logon. HTTP/1.1 serves one request at a time, so the logon needs
// no lock.
type conn struct {
	net.Conn

	s       *Server
	site    netip.Addr
	channel []byte      // the channel bindings of TLS; nil if there are none to check
	authed  atomic.Bool // a client has logged on, so the connection is not evicted

	acceptor auth.Acceptor // of the handshake in progress, or nil
	scheme   string        // of acceptor
	session  *Session      // nil before a handshake has succeeded
}

type connKey struct{}

func connOf(r *http.Request) *conn { return r.Context().Value(connKey{}).(*conn) }

// Close closes the connection and releases its place.
func (c *conn) Close() error {
	c.s.mu.Lock()
	c.s.remove(c)
	c.s.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite lets net/http deliver a response before it closes a connection with unread data.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// listener admits connections within the limits, and starts TLS on them.
type listener struct {
	net.Listener

	s           *Server
	certificate func() *tls.Certificate // nil: no TLS
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &conn{Conn: nc, s: l.s, site: msrpc.SiteOf(nc.RemoteAddr())}
		if !l.s.admit(c) {
			nc.Close()
			if l.s.cfg.Refused != nil {
				l.s.cfg.Refused("connections")
			}
			continue
		}
		if l.certificate == nil {
			return c, nil
		}
		cert := l.certificate()
		if cert == nil {
			_ = c.Close()
			continue
		}
		// Each connection keeps its certificate, so a reload cannot break its channel bindings.
		if !l.s.cfg.IgnoreChannelBindings {
			c.channel = serverEndPoint(cert.Leaf)
		}
		return tls.Server(c, &tls.Config{
			Certificates: []tls.Certificate{*cert}, MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true,
		}), nil
	}
}

// serverEndPoint returns the channel bindings of the type tls-server-end-point, RFC 5929 4.1.
func serverEndPoint(cert *x509.Certificate) []byte {
	hash, ok := map[x509.SignatureAlgorithm]crypto.Hash{ //nolint:exhaustive // the others use SHA-256
		x509.SHA384WithRSA: crypto.SHA384, x509.SHA384WithRSAPSS: crypto.SHA384, x509.ECDSAWithSHA384: crypto.SHA384,
		x509.SHA512WithRSA: crypto.SHA512, x509.SHA512WithRSAPSS: crypto.SHA512, x509.ECDSAWithSHA512: crypto.SHA512,
	}[cert.SignatureAlgorithm]
	if !ok {
		hash = crypto.SHA256
	}
	h := hash.New()
	h.Write(cert.Raw)
	return h.Sum([]byte("tls-server-end-point:"))
}

// admit registers a connection, unless there are too many.
func (s *Server) admit(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns[c.site]) >= s.cfg.Limits.ConnsPerAddr || s.open >= s.cfg.Limits.Conns && !s.evict(c.site) {
		return false
	}
	if s.conns[c.site] == nil {
		s.conns[c.site] = map[*conn]struct{}{}
	}
	s.conns[c.site][c] = struct{}{}
	s.open++
	return true
}

// evict closes one unauthenticated connection of the address that has the most of them, provided
// that it has more than the address from. It reports whether it closed one. The caller holds mu.
func (s *Server) evict(from netip.Addr) bool {
	strangers := func(site netip.Addr) (n int, one *conn) {
		for c := range s.conns[site] {
			if !c.authed.Load() {
				n, one = n+1, c
			}
		}
		return n, one
	}
	var victim *conn
	most, _ := strangers(from)
	for site := range s.conns {
		if n, one := strangers(site); n > most {
			most, victim = n, one
		}
	}
	if victim != nil {
		s.remove(victim)
		victim.Conn.Close()
	}
	return victim != nil
}

// remove unregisters a connection, if it is registered. The caller holds mu.
func (s *Server) remove(c *conn) {
	of := s.conns[c.site]
	if _, ok := of[c]; !ok {
		return
	}
	s.open--
	if delete(of, c); len(of) == 0 {
		delete(s.conns, c.site)
	}
}
