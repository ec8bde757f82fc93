// Package httpapi serves the HTTP API of a cluster, which package openapi describes, and the
// console. Package httpauth logs clients on, and package admin checks their access and does the work.
//
// Each operation is a route, and routes.go collects them. call.go takes a request through logon,
// access check, handler and audit log.
package httpapi

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/internal/frontend/httpapi/cookie"
	"clusd/internal/frontend/httpapi/state"
	"clusd/internal/winproto/httpauth"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// prefix begins the path of every operation.
const prefix = "/api/v1"

// Config holds the dependencies of a Server.
type Config struct {
	Cluster  *admin.Cluster
	DB       *clusdb.DB
	Engine   admin.Engine
	Accounts auth.Directory  // the local accounts, whose changes end sessions
	HTTP     httpauth.Config // its Logger, Audit and Refused serve the whole API

	// ClusAPI is this node's RPC server. Manifests reach the cluster through it.
	ClusAPI *msrpc.Server
	// Console serves all paths outside of /api/, without a logon. It may be nil.
	Console http.Handler
	// LastBackup returns the time of this node's newest scheduled backup. It may be nil.
	LastBackup func() time.Time
}

// Server serves the API on any number of listeners. It is safe for concurrent use.
type Server struct {
	cfg      Config
	log      zerolog.Logger
	http     *httpauth.Server
	sessions *cookie.Store
	state    *state.Cache
	overview overviewCache
	streams  streamCount

	applications applicationCache

	// Semaphores for questions to the engine and for backups.
	questions, backups chan struct{}
	plans              planSlots

	predictable *http.ServeMux // see whatIfRequest

	stopping context.Context // ends the event streams
	stop     context.CancelFunc
}

// NewServer returns a server that has no listener yet.
func NewServer(cfg Config) *Server {
	s := &Server{
		cfg: cfg, log: cfg.HTTP.Logger, state: state.NewCache(cfg.DB, cfg.Engine),
		sessions:  &cookie.Store{DB: cfg.DB, Accounts: cfg.Accounts, Now: cfg.DB.Now},
		questions: make(chan struct{}, maxQuestions), backups: make(chan struct{}, maxBackups),
		plans: newPlanSlots(),
	}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.predictable = predictableMux(s.routes())
	s.http = httpauth.NewServer(cfg.HTTP, withSecurityHeaders(s.newMux()))
	return s
}

// ServeTLS accepts connections until ctx ends or Shutdown is called; see httpauth.Server.ServeTLS.
func (s *Server) ServeTLS(ctx context.Context, l net.Listener, certificate func() *tls.Certificate) error {
	return s.http.ServeTLS(ctx, l, certificate)
}

// Shutdown ends the event streams, and waits for other requests until ctx ends.
func (s *Server) Shutdown(ctx context.Context) {
	s.stop()
	s.http.Shutdown(ctx)
}

func (s *Server) newMux() *http.ServeMux {
	mux := http.NewServeMux()
	methods := map[string][]string{}
	for _, rt := range s.routes() {
		method, path, _ := strings.Cut(rt.pattern, " ")
		methods[path] = append(methods[path], method)
		mux.HandleFunc(method+" "+prefix+path, func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, &rt) })
	}
	for path, list := range methods {
		mux.HandleFunc(prefix+path, func(w http.ResponseWriter, _ *http.Request) {
			allowed := strings.Join(list, ", ")
			w.Header().Set("Allow", allowed)
			writeError(w, newError(http.StatusMethodNotAllowed, win32.ErrNotSupported, "this path allows only %s", allowed))
		})
	}
	mux.HandleFunc("/api/", func(w http.ResponseWriter, _ *http.Request) {
		writeError(w, newError(http.StatusNotFound, win32.ErrPathNotFound, "there is no such path: see %s/openapi.yaml", prefix))
	})
	if s.cfg.Console != nil {
		mux.Handle("/", s.cfg.Console)
	}
	return mux
}

// contentSecurityPolicy lets a page load only the files of its own server, and no inline code.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// withSecurityHeaders sets the headers that every response has. Strict-Transport-Security is not
// among them: it would apply to all ports of the host, and forbid accepting the cluster's certificate.
func withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Frame-Options", "DENY")
		if strings.HasPrefix(r.URL.Path, "/api/") {
			h.Set("Cache-Control", "no-store")
		}
		next.ServeHTTP(w, r)
	})
}
