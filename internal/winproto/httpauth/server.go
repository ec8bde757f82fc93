// Package httpauth is an HTTP/1.1 server whose clients log on with the accounts of ClusAPI: by
// Negotiate (SPNEGO, or bare NTLM or Kerberos tokens), by Kerberos, or over TLS by Basic. It bounds
// connections and concurrent requests, and shares the logon throttle and audit log of the RPC
// server. The handler decides which requests need a logon, and calls [Server.Logon] for them.
package httpauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/msrpc"
	"clusd/msrpc/auth"
)

const (
	maxHeaderBytes = 80 << 10         // fits Windows' largest ticket, 48,000 bytes, in base64
	readTimeout    = 30 * time.Second // for the TLS handshake, and for one request
	idleTimeout    = 2 * time.Minute
	// writeTimeout counts from the request's header. A handler that may take longer sets its own
	// deadline with http.ResponseController.
	writeTimeout = 2 * time.Minute
)

// Limits bounds what clients can make a Server hold. Zero fields mean the default.
type Limits struct {
	Conns        int // connections in total; default 512
	ConnsPerAddr int // connections per client address; default 128
	Turns        int // concurrent requests per account (Server.TakeTurn); default 8
}

// Config configures a Server.
type Config struct {
	Mechanisms map[uint8]auth.Mechanism // those of the RPC server; Basic needs auth.TypeNTLM
	Throttle   msrpc.Throttle           // required
	Realm      string                   // named in the challenge of Basic
	Limits     Limits
	Logger     zerolog.Logger
	Audit      zerolog.Logger     // records successful and refused logons
	Refused    func(quota string) // called for each refusal caused by a quota; may be nil

	// IgnoreChannelBindings accepts Negotiate over TLS from clients that do not bind the logon to the
	// connection. It also accepts a logon that was relayed from another connection.
	IgnoreChannelBindings bool
}

// Server serves one handler on any number of listeners. It is safe for concurrent use.
type Server struct {
	cfg  Config
	http *http.Server

	mu       sync.Mutex // guards the following
	open     int
	conns    map[netip.Addr]map[*conn]struct{} // by msrpc.SiteOf
	accounts map[string]*account               // those with requests in progress
}

// NewServer creates a server for handler.
func NewServer(cfg Config, handler http.Handler) *Server {
	l := &cfg.Limits
	l.Conns, l.ConnsPerAddr, l.Turns = cmp.Or(l.Conns, 512), cmp.Or(l.ConnsPerAddr, 128), cmp.Or(l.Turns, 8)
	s := &Server{cfg: cfg, conns: map[netip.Addr]map[*conn]struct{}{}, accounts: map[string]*account{}}
	s.http = &http.Server{
		Handler: handler, MaxHeaderBytes: maxHeaderBytes,
		ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
		ErrorLog: log.New(errorLog{cfg.Logger}, "", 0),
		ConnContext: func(ctx context.Context, nc net.Conn) context.Context {
			if secure, ok := nc.(*tls.Conn); ok {
				nc = secure.NetConn()
			}
			return context.WithValue(ctx, connKey{}, nc)
		},
	}
	return s
}

// errorLog receives the messages of net/http. Any client can cause all of them except a panic.
type errorLog struct{ log zerolog.Logger }

func (e errorLog) Write(line []byte) (int, error) {
	text, level := strings.TrimSpace(string(line)), zerolog.DebugLevel
	if strings.HasPrefix(text, "http: panic") {
		level = zerolog.ErrorLevel
	}
	e.log.WithLevel(level).Msg(text)
	return len(line), nil
}

// Serve accepts connections without TLS until ctx ends or Shutdown is called, and then returns nil.
// It closes the listener. ctx does not end connections; Shutdown does.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	return s.ServeTLS(ctx, l, nil)
}

// ServeTLS is like Serve, with TLS. It calls certificate for each connection, and closes the
// connection if the result is nil. The certificate must have its Leaf.
func (s *Server) ServeTLS(ctx context.Context, l net.Listener, certificate func() *tls.Certificate) error {
	defer context.AfterFunc(ctx, func() { l.Close() })()
	err := s.http.Serve(&listener{Listener: l, s: s, certificate: certificate})
	if errors.Is(err, http.ErrServerClosed) || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("accept on %s: %w", l.Addr(), err)
}

// Shutdown closes the listeners and waits for running requests until ctx ends. It then closes all
// connections, which cancels the remaining requests.
func (s *Server) Shutdown(ctx context.Context) {
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close() // the error is that of a listener which is already closed
	}
}

// account limits the concurrent requests of one account.
type account struct {
	turns    chan struct{}
	requests int // running and waiting; guarded by Server.mu
}

// TakeTurn waits until fewer than Limits.Turns requests of the account hold a turn, so that one
// account cannot starve the others. Call it before reading a body, and call release after writing
// the response. If ctx ends first, it returns the error of ctx.
func (s *Server) TakeTurn(ctx context.Context, id *auth.Identity) (release func(), err error) {
	key := id.Account()
	s.mu.Lock()
	a := s.accounts[key]
	if a == nil {
		a = &account{turns: make(chan struct{}, s.cfg.Limits.Turns)}
		s.accounts[key] = a
	}
	a.requests++
	s.mu.Unlock()
	leave := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if a.requests--; a.requests == 0 {
			delete(s.accounts, key)
		}
	}
	select {
	case a.turns <- struct{}{}:
		return func() { <-a.turns; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}
