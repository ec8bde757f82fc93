package httpauth

import (
	"errors"
	"net/http"
	"strings"

	"clusd/msrpc/auth"
)

// SchemeBearer is the scheme of API tokens (RFC 6750). Logon does not accept it.
const SchemeBearer = "Bearer"

// HasBearer reports whether a request uses SchemeBearer.
func HasBearer(r *http.Request) bool {
	scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.EqualFold(scheme, SchemeBearer)
}

// Bearer logs on for one request with the secret in its Authorization header. If find returns an
// *auth.LogonError, the logon is throttled and audited like a wrong password. Other errors of find
// are only passed on.
func (s *Server) Bearer(r *http.Request, find func(secret string) (*auth.Identity, error)) (*Session, error) {
	c := connOf(r)
	c.acceptor, c.session = nil, nil
	if c.wait(r, s.cfg.Throttle.Before(c.RemoteAddr())) != nil {
		return nil, errGaveUp
	}
	switch {
	case r.TLS == nil:
		return nil, s.refuse(r, &auth.LogonError{Reason: "API tokens are accepted only over TLS"})
	case s.cfg.Mechanisms[auth.TypeNTLM] == nil: // tokens belong to local accounts
		return nil, s.refuse(r, &auth.LogonError{Reason: "auth.policy allows only Kerberos"})
	}
	_, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	id, err := find(strings.TrimSpace(secret))
	if errors.As(err, new(*auth.LogonError)) {
		return nil, s.refuse(r, err)
	}
	if err != nil {
		return nil, err
	}
	session, err := s.accept(r, &Session{Identity: id, Scheme: SchemeBearer}, auth.TypeNone)
	if err != nil {
		return nil, errGaveUp
	}
	return session, nil
}

var errGaveUp = &auth.LogonError{Reason: "the client did not wait for its delayed logon"}
