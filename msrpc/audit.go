package msrpc

import (
	"errors"
	"net"
	"strings"

	"clusd/msrpc/auth"
)

// The lines of the audit log, which are the same for every transport.

func (s *Server) auditLogon(remote net.Addr, id *auth.Identity, authType uint8, level auth.Level) {
	s.audit.Info().Str("user", id.User).Str("domain", id.Domain).Str("sid", id.SID).Stringer("remote", remote).
		Uint8("auth_type", authType).Uint8("auth_level", uint8(level)).Msg("logged on")
	s.observer.LoggedOn(remote, id)
	s.traceLogon(remote, id, authType)
}

func (s *Server) auditLogoff(remote net.Addr, id *auth.Identity, why error) {
	s.audit.Info().Err(why).Str("user", id.User).Str("domain", id.Domain).Str("sid", id.SID).Stringer("remote", remote).Msg("logged off")
}

func (s *Server) auditRefusal(remote net.Addr, err error) {
	line := s.audit.Warn().Err(err).Stringer("remote", remote)
	if logon := (*auth.LogonError)(nil); errors.As(err, &logon) && logon.User != "" {
		line.Str("user", strings.TrimPrefix(logon.Domain+`\`+logon.User, `\`)) // same format as in the cluster's history
	}
	line.Msg("authentication refused")
	s.traceLogon(remote, nil, 0)
}
