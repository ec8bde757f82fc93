package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/failover/engine"
	"clusd/msrpc"
	"clusd/opnums"
)

// metricsConfig says where metrics and health are served.
type metricsConfig struct {
	listen netip.AddrPort // port 0: nowhere
}

// metricsKeys are the keys of the configuration file about it.
func metricsKeys() []configKey {
	return []configKey{{"metrics.listen", "127.0.0.1:3345", false, "ADDRESS:PORT with an address of this machine, or off", func(c *config, v string) bool {
		c.metrics.listen = netip.AddrPort{}
		if v == "off" {
			return true
		}
		var err error
		c.metrics.listen, err = netip.ParseAddrPort(v)
		return err == nil && c.metrics.listen.Port() != 0
	}}}
}

// metricsServer serves /metrics, /healthz and /readyz by HTTP.
type metricsServer struct {
	server *http.Server
	end    context.CancelFunc
	wg     sync.WaitGroup
}

// startMetrics serves metrics. That the port is taken is no reason for a node not to run: it is said in the log.
func startMetrics(c *config, db *clusdb.DB, node *nodeEngine, rpc *rpcMetrics, log zerolog.Logger) *metricsServer {
	ctx, end := context.WithCancel(context.Background())
	m := &metricsServer{end: end}
	registry, cluster := prometheus.NewRegistry(), newClusterMetrics(c.nodeName, db, node.engine, node.monitor.Status)
	registry.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		rpc, cluster,
	)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, ErrorLog: errorLog{log}, MaxRequestsInFlight: metricsReaders,
	}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { health(w, db, false) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { health(w, db, true) })
	m.server = boundedServer(mux)
	if c.metrics.listen.Port() == 0 {
		return m
	}
	l, err := net.Listen("tcp", c.metrics.listen.String())
	if err != nil {
		log.Warn().Err(err).Msg("no metrics are served: set metrics.listen to another address, or to off")
		return m
	}
	m.wg.Go(func() { cluster.begin(ctx) })
	m.wg.Go(func() { _ = m.server.Serve(l) }) // ends with stop
	return m
}

// Bounds for the clients of the port, who need no account: each connection takes a descriptor and memory that the node needs for its
// database, and each look at the metrics reads all objects.
const (
	metricsConnections = 64
	metricsReaders     = 4
	metricsHeader      = 16 << 10         // octets
	metricsTimeout     = 30 * time.Second // for a request, for its answer, and between two
)

// boundedServer closes connections beyond the limit at once, so that nobody waits for a place that may not come free.
func boundedServer(h http.Handler) *http.Server {
	var connections atomic.Int64
	return &http.Server{
		Handler: h, MaxHeaderBytes: metricsHeader, ReadTimeout: metricsTimeout, WriteTimeout: metricsTimeout, IdleTimeout: metricsTimeout,
		ConnState: func(c net.Conn, s http.ConnState) {
			if s == http.StateClosed {
				connections.Add(-1)
			} else if s == http.StateNew && connections.Add(1) > metricsConnections {
				_ = c.Close()
			}
		},
	}
}

func (m *metricsServer) stop() {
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
		answer.Healthy, answer.Ready, answer.State, answer.Quorum = true, s.Serving && s.State == clusdb.StateReadWrite, stateText(s), s.Leader != 0
	}
	w.Header().Set("Content-Type", "application/json")
	if !answer.Healthy || ready && !answer.Ready {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(answer) // the client may have gone
}

// rpcMetrics counts the calls of RPC methods, and what quotas refuse.
type rpcMetrics struct {
	calls   *prometheus.CounterVec
	seconds *prometheus.HistogramVec
	refused *prometheus.CounterVec
}

func newRPCMetrics() *rpcMetrics {
	return &rpcMetrics{
		prometheus.NewCounterVec(prometheus.CounterOpts{Name: "clusd_rpc_calls_total", Help: "RPC calls by interface, method and outcome: ok, or fault."}, []string{"interface", "method", "outcome"}),
		prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "clusd_rpc_seconds", Help: "How long RPC calls took, by interface and method. Calls that wait for events are left out.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 9),
		}, []string{"interface", "method"}),
		prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "clusd_rpc_refused_total", Help: "Connections, calls, handles and memory that clients wanted beyond their quota; the log says who.",
		}, []string{"quota"}),
	}
}

func (m *rpcMetrics) Describe(ch chan<- *prometheus.Desc) {
	m.calls.Describe(ch)
	m.seconds.Describe(ch)
	m.refused.Describe(ch)
}

func (m *rpcMetrics) Collect(ch chan<- prometheus.Metric) {
	m.calls.Collect(ch)
	m.seconds.Collect(ch)
	m.refused.Collect(ch)
}

// refuse counts a refusal by a quota.
func (m *rpcMetrics) refuse(quota string) { m.refused.WithLabelValues(quota).Inc() }

// measure lets the calls of interfaces be counted.
func (m *rpcMetrics) measure(interfaces []*msrpc.Interface) error {
	coverage, err := opnums.Coverage()
	if err != nil {
		return err
	}
	names := map[uint16]string{}
	for _, row := range coverage {
		names[row.Opnum] = row.Name
	}
	for _, i := range interfaces {
		h := &measured{Handler: i.Handler, m: m, iface: i.Name, methods: make([]method, i.NumOps)}
		for op := range h.methods {
			h.methods[op].name = strconv.Itoa(op)
			if name, ok := names[uint16(op)]; ok && i.ID.String() == opnums.InterfaceID {
				h.methods[op].name = name
			}
		}
		i.Handler = h
	}
	return nil
}

// measured is a handler whose calls are counted.
type measured struct {
	msrpc.Handler
	m       *rpcMetrics
	iface   string
	methods []method // by opnum
}

// method is where the calls of a method are counted, from the first one on.
type method struct {
	name      string
	once      sync.Once
	ok, fault prometheus.Counter
	seconds   prometheus.Observer // nil: it returns when something happens
}

// waits are methods that return when something happens.
var waits = map[string]bool{"GetNotify": true, "GetNotifyV2": true, "GetNotifyAsync": true, "GetBatchNotification": true}

func (h *measured) Serve(c *msrpc.Call) error {
	began, m := time.Now(), &h.methods[c.Opnum] // the server refuses others
	err := h.Handler.Serve(c)
	if errors.Is(err, msrpc.ErrBlocks) {
		return err // it comes again
	}
	m.once.Do(func() {
		m.ok, m.fault = h.m.calls.WithLabelValues(h.iface, m.name, "ok"), h.m.calls.WithLabelValues(h.iface, m.name, "fault")
		if !waits[m.name] {
			m.seconds = h.m.seconds.WithLabelValues(h.iface, m.name)
		}
	})
	if err == nil {
		m.ok.Inc()
	} else {
		m.fault.Inc()
	}
	if m.seconds != nil {
		m.seconds.Observe(time.Since(began).Seconds())
	}
	return err
}

// failovers asks for the changes of owners that were decided, newest first.
func failovers(eng *engine.Engine) ([]engine.Entry, error) {
	const most, patience = 1000, 5 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	question, err := json.Marshal(engine.Question{Kind: "history", Limit: most})
	if err != nil {
		return nil, err
	}
	b, err := eng.Ask(ctx, question)
	if err != nil {
		return nil, err
	}
	var a engine.Answer
	if err := json.Unmarshal(b, &a); err != nil {
		return nil, errors.Join(errors.New("history"), err)
	}
	return a.History, nil
}
