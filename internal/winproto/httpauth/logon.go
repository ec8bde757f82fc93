package httpauth

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"clusd/msrpc/auth"
)

// The schemes of the Authorization header.
const (
	SchemeNegotiate = "Negotiate"
	SchemeKerberos  = "Kerberos"
	SchemeBasic     = "Basic"
)

const (
	// maxLogonDelay is the longest that the throttle can delay an answer. A logon that would have to
	// wait longer gets none.
	maxLogonDelay = 30 * time.Second
	// maxDiscard is the size of a body that is read and dropped during a handshake. Some clients
	// repeat the body with each token, and the handshake would end with the connection.
	maxDiscard = 1 << 20
)

// Session is a successful logon. That of Negotiate and Kerberos lasts as long as its connection,
// that of Basic and Bearer for one request.
type Session struct {
	Identity *auth.Identity
	Scheme   string
	Remote   net.Addr
	// Sealer is nil over TLS. Without TLS, the logon proves nothing about a request: the handler
	// must act only on a body that Sealer has unwrapped.
	Sealer auth.Sealer
}

// errPending is returned while a handshake needs another token.
var errPending = errors.New("the handshake is not complete")

// Logon returns the session of a request. If there is none yet, it answers the request and returns
// nil. A session ends when its ticket expires or its account changes.
func (s *Server) Logon(w http.ResponseWriter, r *http.Request) *Session {
	c := connOf(r)
	header := r.Header.Get("Authorization")
	if header == "" {
		if c.acceptor = nil; c.session != nil && s.Valid(c.session) {
			return c.session
		}
		c.session = nil
		s.challenge(w, r)
		return nil
	}
	c.session = nil
	var session *Session
	var err error
	switch scheme, credentials, _ := strings.Cut(header, " "); {
	case strings.EqualFold(scheme, SchemeNegotiate):
		session, err = s.handshake(w, r, SchemeNegotiate, credentials)
	case strings.EqualFold(scheme, SchemeKerberos):
		session, err = s.handshake(w, r, SchemeKerberos, credentials)
	default:
		c.acceptor = nil
		if user, password, ok := r.BasicAuth(); ok {
			session, err = s.Password(r, user, password)
		} else {
			err = s.refuse(r, fmt.Errorf("%w: the HTTP scheme is unknown, or its credentials are malformed", auth.ErrToken))
		}
	}
	switch {
	case errors.Is(err, errPending):
		unauthorized(w, r)
	case err != nil:
		s.challenge(w, r)
	}
	return session
}

// Valid reports whether a session is still valid. If not, it records the reason in the audit log.
func (s *Server) Valid(session *Session) bool {
	id := session.Identity
	if id.Ended == nil {
		return true
	}
	err := id.Ended()
	if err != nil {
		s.cfg.Audit.Warn().Err(err).Str("user", id.User).Str("domain", id.Domain).Stringer("remote", session.Remote).Msg("logon ended")
	}
	return err == nil
}

// Schemes returns the schemes that the connection of r may use.
func (s *Server) Schemes(r *http.Request) []string {
	schemes := []string{SchemeNegotiate}
	if s.cfg.Mechanisms[auth.TypeKerberos] != nil {
		schemes = append(schemes, SchemeKerberos)
	}
	if r.TLS != nil && s.cfg.Mechanisms[auth.TypeNTLM] != nil {
		schemes = append(schemes, SchemeBasic)
	}
	return schemes
}

// challenge asks the client to log on. It does not say why a logon has failed.
func (s *Server) challenge(w http.ResponseWriter, r *http.Request) {
	for _, scheme := range s.Schemes(r) {
		if scheme == SchemeBasic {
			scheme += fmt.Sprintf(` realm=%q, charset="UTF-8"`, s.cfg.Realm)
		}
		w.Header().Add("WWW-Authenticate", scheme)
	}
	unauthorized(w, r)
}

func unauthorized(w http.ResponseWriter, r *http.Request) {
	_, _ = io.CopyN(io.Discard, r.Body, maxDiscard) // net/http closes the connection if more is left
	w.WriteHeader(http.StatusUnauthorized)
}

// Password logs on with a password that r has carried, in the scheme Basic or in a form. The user
// is NAME, DOMAIN\NAME or NAME@DOMAIN. Password refuses a request without TLS. The error is for the
// log only: the client must not learn why its logon failed.
func (s *Server) Password(r *http.Request, user, password string) (*Session, error) {
	c := connOf(r)
	if err := c.wait(r, s.cfg.Throttle.Before(c.RemoteAddr())); err != nil {
		return nil, err
	}
	domain, name, qualified := strings.Cut(user, `\`)
	if !qualified {
		domain, name = "", user
	}
	ntlm := s.cfg.Mechanisms[auth.TypeNTLM]
	switch {
	case r.TLS == nil:
		return nil, s.refuse(r, &auth.LogonError{Reason: "passwords are accepted only over TLS"})
	case ntlm == nil:
		return nil, s.refuse(r, &auth.LogonError{Reason: "auth.policy allows only Kerberos"})
	}
	id, err := auth.CheckPassword(ntlm, name, domain, password)
	if err != nil {
		return nil, s.refuse(r, err)
	}
	return s.accept(r, &Session{Identity: id, Scheme: SchemeBasic}, auth.TypeNTLM)
}

// handshake passes one token to the acceptor of the connection, and sets the header of the reply.
func (s *Server) handshake(w http.ResponseWriter, r *http.Request, scheme, credentials string) (*Session, error) {
	c := connOf(r)
	acceptor, authType := c.acceptor, auth.TypeSPNEGO
	if c.acceptor = nil; scheme == SchemeKerberos {
		authType = auth.TypeKerberos
	}
	if err := c.wait(r, s.cfg.Throttle.Before(c.RemoteAddr())); err != nil {
		return nil, err
	}
	token, err := base64.StdEncoding.DecodeString(strings.TrimSpace(credentials))
	if err != nil {
		return nil, s.refuse(r, fmt.Errorf("%w: %w", auth.ErrToken, err))
	}
	if acceptor == nil || c.scheme != scheme {
		mechanism := s.cfg.Mechanisms[authType]
		if mechanism == nil {
			return nil, s.refuse(r, &auth.LogonError{Reason: auth.ReasonMechanism})
		}
		acceptor = auth.NewMessageAcceptor(mechanism, auth.MessageOptions{Seal: r.TLS == nil, Channel: c.channel})
	}
	reply, done, err := acceptor.Accept(token)
	switch {
	case err != nil:
		return nil, s.refuse(r, err)
	case done:
		if c.session, err = s.establish(r, acceptor.Context(), scheme, authType); err != nil {
			return nil, err
		}
	default:
		c.acceptor, c.scheme, err = acceptor, scheme, errPending
	}
	if len(reply) > 0 {
		w.Header().Set("WWW-Authenticate", scheme+" "+base64.StdEncoding.EncodeToString(reply))
	}
	return c.session, err
}

// establish makes the session of a completed handshake.
func (s *Server) establish(r *http.Request, ctx auth.Context, scheme string, authType uint8) (*Session, error) {
	session := &Session{Identity: ctx.Identity(), Scheme: scheme}
	if r.TLS == nil {
		var err error
		if session.Sealer, err = auth.NewSealer(ctx); err != nil {
			id := session.Identity
			return nil, s.refuse(r, &auth.LogonError{User: id.User, Domain: id.Domain, Reason: auth.Reason(err.Error())})
		}
	}
	return s.accept(r, session, authType)
}

// accept waits for the logon's place in the throttle's queue, and records the logon.
func (s *Server) accept(r *http.Request, session *Session, authType uint8) (*Session, error) {
	c, id := connOf(r), session.Identity
	session.Remote = c.RemoteAddr()
	if err := c.wait(r, s.cfg.Throttle.Accepted(session.Remote, id.AuditName())); err != nil {
		return nil, err
	}
	c.authed.Store(true)
	s.cfg.Audit.Info().Str("user", id.AuditName()).Str("domain", id.Domain).Str("sid", id.SID).Stringer("remote", session.Remote).
		Uint8("auth_type", authType).Str("http_scheme", session.Scheme).Bool("tls", r.TLS != nil).Msg("logged on")
	return session, nil
}

// refuse records and counts a failed logon, and waits as long as the throttle says. It returns err.
func (s *Server) refuse(r *http.Request, err error) error {
	c := connOf(r)
	line := s.cfg.Audit.Warn().Err(err).Stringer("remote", c.RemoteAddr())
	if logon, ok := errors.AsType[*auth.LogonError](err); ok && logon.User != "" {
		line.Str("user", strings.TrimPrefix(logon.Domain+`\`+logon.User, `\`))
	}
	line.Msg("authentication refused")
	return errors.Join(err, c.wait(r, s.cfg.Throttle.Refused(c.RemoteAddr(), err)))
}

// wait delays a logon. If the wait is too long or is cut short, it closes the connection. A client
// could otherwise get its answer early by closing only its sending side.
func (c *conn) wait(r *http.Request, d time.Duration) error {
	if d == 0 {
		return nil
	}
	timer := time.NewTimer(min(d, maxLogonDelay))
	defer timer.Stop()
	select {
	case <-timer.C:
		if d <= maxLogonDelay {
			return nil
		}
	case <-r.Context().Done():
	}
	_ = c.Close()
	return errors.New("the connection ended while the logon was delayed")
}
