package msrpc

import (
	"errors"
	"net"

	"clusd/msrpc/auth"
)

// ServeLocal takes over a connection that does not leave this machine, and whose client the caller
// has identified. The client binds without a token, and its calls run as id at the level of packet
// privacy. All such connections share the limits of one address.
func (s *Server) ServeLocal(nc net.Conn, id *auth.Identity) { s.serveConn(nc, id) }

// localContext is the security of a local connection. It has no keys, and protects no PDU.
type localContext struct {
	auth.Context
	id *auth.Identity
}

func (l localContext) Identity() *auth.Identity { return l.id }
func (localContext) SignHeaders(bool)           {}

// logOnLocally returns the only security context of a local connection.
func (c *conn) logOnLocally() (*secContext, *refusal) {
	sec := &secContext{typ: auth.TypeNone, level: auth.LevelPrivacy, ctx: localContext{id: c.known}, local: true}
	c.security = append(c.security, sec)
	if !c.chargeAccount(sec, c.known.Account()) {
		return nil, &refusal{nak: nakLocalLimit, fault: FaultProto, why: errors.New("too many local connections")}
	}
	c.s.auditLogon(c.remote, c.known, sec.typ, sec.level)
	c.authed.Store(true)
	return sec, nil
}
