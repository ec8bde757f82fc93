// Package metrics serves the Prometheus metrics and the health endpoints of a node over HTTP.
package metrics

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/status"
	"clusd/failover/engine"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
	"clusd/resmon"
)

// Server serves /metrics, /healthz and /readyz by HTTP.
type Server struct {
	server *http.Server
	end    context.CancelFunc
	wg     sync.WaitGroup
}

// Start starts the HTTP server. If the port is in use, it logs a warning and the node runs without
// metrics.
func Start(c *config.Config, db *clusdb.DB, eng *engine.Engine, monitor func() resmon.Status, backups func() backup.Stats,
	rpc *RPC, log zerolog.Logger,
) *Server {
	ctx, end := context.WithCancel(context.Background())
	m := &Server{end: end}
	registry, cluster := prometheus.NewRegistry(), newClusterMetrics(c.NodeName, db, eng, monitor)
	cluster.backups = backups
	registry.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		rpc, cluster,
	)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, ErrorLog: errorLog{log}, MaxRequestsInFlight: maxScrapes,
	}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, db, false) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, db, true) })
	m.server = boundedServer(mux)
	if c.MetricsListen.Port() == 0 {
		return m
	}
	l, err := net.Listen("tcp", c.MetricsListen.String())
	if err != nil {
		log.Warn().Err(err).Msg("failed to serve metrics: set metrics.listen to another address, or to off")
		db.Conditions().Report(condition.Spec{Kind: health.NotServing, Text: "no metrics", Advice: "set metrics.listen to another address, or to off"}, err)
		return m
	}
	m.wg.Go(func() { cluster.startCountingMoves(ctx) })
	m.wg.Go(func() { _ = m.server.Serve(l) }) // ends with stop
	return m
}

// Limits for HTTP clients, which are not authenticated. Each connection uses a file descriptor and
// memory that the database needs, and each scrape reads all cluster objects.
const (
	maxConnections = 64
	maxScrapes     = 4
	maxHeaderBytes = 16 << 10
	clientTimeout  = 30 * time.Second // for reading, for writing and for idle connections
)

// boundedServer returns a server that closes connections above the limit at once. Queued clients
// could wait forever.
func boundedServer(h http.Handler) *http.Server {
	var connections atomic.Int64
	return &http.Server{
		Handler: h, MaxHeaderBytes: maxHeaderBytes, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout, IdleTimeout: clientTimeout,
		ConnState: func(c net.Conn, s http.ConnState) {
			if s == http.StateClosed {
				connections.Add(-1)
			} else if s == http.StateNew && connections.Add(1) > maxConnections {
				_ = c.Close()
			}
		},
	}
}

// Stop closes the server and its connections.
func (m *Server) Stop() {
	m.end()
	_ = m.server.Close()
	m.wg.Wait()
}

// errorLog logs errors from collecting metrics.
type errorLog struct{ log zerolog.Logger }

func (e errorLog) Println(v ...any) { e.log.Warn().Msg(fmt.Sprint(v...)) }

// writeHealth writes the node's health as JSON. A node is healthy if its database works, and ready if it
// serves clients.
func writeHealth(w http.ResponseWriter, db *clusdb.DB, ready bool) {
	s, err := db.Status()
	answer := struct {
		Healthy bool   `json:"healthy"`
		Ready   bool   `json:"ready"`
		State   string `json:"state"`
		Quorum  bool   `json:"quorum"`
		Error   string `json:"error,omitempty"`
	}{}
	if err == nil {
		err = db.Err()
	}
	if err != nil {
		answer.State, answer.Error = "stopped", err.Error()
	} else {
		answer.Healthy, answer.Ready, answer.State, answer.Quorum = true, s.Serving && s.State == clusdb.StateReadWrite, status.StateText(s), s.Leader != 0
	}
	w.Header().Set("Content-Type", "application/json")
	if !answer.Healthy || ready && !answer.Ready {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(answer) // the client may have disconnected
}
