package node

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/status"
	"clusd/failover/engine"
	"clusd/internal/cluster/netmon"
	"clusd/internal/host/controlsock"
)

// tokenRequest asks for a join token.
type tokenRequest struct {
	Life time.Duration
	Addr string // host:port that goes into the token
}

// controlGrace is how long running requests may take to finish when the node stops.
const controlGrace = 100 * time.Millisecond

// controlServer serves the control socket, through which the other commands reach a running node.
// The protocol is JSON over HTTP on a Unix socket that only the node's user can open.
type controlServer struct {
	server   *http.Server
	done     chan struct{}
	path     string
	profiler *profiler
}

// listenLocally opens a socket that only this user can use. The caller removes its file.
func listenLocally(path, name string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, exit.Errorf(exit.Access, "remove the old %s: %w", name, err)
	}
	dir, short, err := controlsock.ShortPath(path)
	if err != nil {
		return nil, exit.Errorf(exit.Access, "listen on the %s: %w", name, err)
	}
	ln, err := net.Listen("unix", short)
	if err == nil {
		ln.(*net.UnixListener).SetUnlinkOnClose(false) // the short path is no longer valid then
		err = os.Chmod(path, 0o600)
	}
	if err = errors.Join(err, dir.Close()); err != nil {
		return nil, exit.Errorf(exit.Access, "listen on the %s: %w", name, err)
	}
	return ln, nil
}

// startControl opens the control socket.
func startControl(c *config.Config, db *clusdb.DB, node *nodeEngine, logs *logging.Loggers) (*controlServer, error) {
	ln, err := listenLocally(c.ControlFile(), "control socket")
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	var eng *engine.Engine // a witness has none
	if node != nil {
		eng = node.engine
		handleAccounts(mux, db, logs)
		handleBackup(mux, db, logs)
		mux.Handle(controlsock.Route, &node.local)
	}
	handleFreeze(mux, db, eng, logs.For("failover"))
	mux.HandleFunc("POST /reload", func(w http.ResponseWriter, r *http.Request) { reply(w, nil, node.reload(r.Context(), c)) })
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		s, err := status.Collect(db, eng)
		s.Sockets = ownSockets()
		reply(w, s, err)
	})
	mux.HandleFunc("GET /pending-votes", func(w http.ResponseWriter, r *http.Request) {
		pending, err := db.PendingVotes(r.Context())
		if err != nil {
			pending = err.Error()
		}
		reply(w, pending, nil)
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		var req tokenRequest
		err := json.NewDecoder(r.Body).Decode(&req)
		text := ""
		if err == nil {
			text, err = db.CreateToken(r.Context(), registry.Who{User: "root", Call: "token create"}, req.Life, req.Addr)
		}
		reply(w, text, err)
	})
	mux.HandleFunc("POST /evict", evictHandler(db, c.DatabaseDir(), eng, logs.For("clusdb")))
	mux.HandleFunc("POST /audit", func(w http.ResponseWriter, r *http.Request) {
		var q logging.AuditQuery
		var list []logging.AuditEntry
		err := json.NewDecoder(r.Body).Decode(&q)
		if err == nil {
			list, err = logs.QueryAudit(r.Context(), db, &q)
		}
		reply(w, list, err)
	})
	mux.HandleFunc("POST /gossip-key", func(w http.ResponseWriter, r *http.Request) {
		var v uint64
		err := db.Patiently(r.Context(), func() (err error) { v, err = netmon.RotateKeys(r.Context(), db); return err })
		reply(w, v, err)
	})
	s := &controlServer{
		server: &http.Server{Handler: mux, ReadHeaderTimeout: time.Second},
		done:   make(chan struct{}), path: c.ControlFile(), profiler: &profiler{},
	}
	mux.Handle("POST /profile", s.profiler)
	go func() {
		defer close(s.done)
		_ = s.server.Serve(ln) // ends with stop
	}()
	return s, nil
}

// stop closes the socket. Running requests may finish within controlGrace.
func (s *controlServer) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), controlGrace)
	defer cancel()
	if s.server.Shutdown(ctx) != nil {
		_ = s.server.Close()
	}
	_ = os.Remove(s.path) // a leftover socket only refuses connections
	<-s.done
	s.profiler.close()
}

func reply(w http.ResponseWriter, v any, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // the client may have disconnected
}
