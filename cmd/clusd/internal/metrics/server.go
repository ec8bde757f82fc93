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
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/status"
	"clusd/failover/engine"
	"clusd/resmon"
)

// Server serves /metrics, /healthz and /readyz by HTTP.
type Server struct {
	server *http.Server
	end    context.CancelFunc
	wg     sync.WaitGroup
}

// Start serves metrics. That the port is taken is no reason for a node not to run: it is said in the log.
func Start(c *config.Config, db *clusdb.DB, eng *engine.Engine, monitor func() resmon.Status, rpc *RPC, log zerolog.Logger) *Server {
	ctx, end := context.WithCancel(context.Background())
	m := &Server{end: end}
	registry, cluster := prometheus.NewRegistry(), newClusterMetrics(c.NodeName, db, eng, monitor)
	registry.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		rpc, cluster,
	)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, ErrorLog: errorLog{log}, MaxRequestsInFlight: maxScrapes,
	}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { health(w, db, false) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { health(w, db, true) })
	m.server = boundedServer(mux)
	if c.MetricsListen.Port() == 0 {
		return m
	}
	l, err := net.Listen("tcp", c.MetricsListen.String())
	if err != nil {
		log.Warn().Err(err).Msg("no metrics are served: set metrics.listen to another address, or to off")
		return m
	}
	m.wg.Go(func() { cluster.startCountingMoves(ctx) })
	m.wg.Go(func() { _ = m.server.Serve(l) }) // ends with stop
	return m
}

// Bounds for the clients of the port, who need no account: each connection takes a descriptor and memory that the node needs for its
// database, and each look at the metrics reads all objects.
const (
	maxConnections = 64
	maxScrapes     = 4
	maxHeaderBytes = 16 << 10         // octets
	clientTimeout  = 30 * time.Second // for a request, for its answer, and between two
)

// boundedServer closes connections beyond the limit at once, so that nobody waits for a place that may not come free.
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

func (m *Server) Stop() {
	m.end()
	_ = m.server.Close()
	m.wg.Wait()
}

// errorLog passes on what could not be collected.
type errorLog struct{ log zerolog.Logger }

func (e errorLog) Println(v ...any) { e.log.Warn().Msg(fmt.Sprint(v...)) }

// health says in JSON how this node is. It is healthy when its database works, and ready when it serves clients.
func health(w http.ResponseWriter, db *clusdb.DB, ready bool) {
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
	_ = json.NewEncoder(w).Encode(answer) // the client may have gone
}
