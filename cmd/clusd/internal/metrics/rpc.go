package metrics

import (
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"clusd/msrpc"
	"clusd/opnums"
)

// RPC counts RPC calls and requests refused by quotas.
type RPC struct {
	calls   *prometheus.CounterVec
	seconds *prometheus.HistogramVec
	refused *prometheus.CounterVec
}

// NewRPC returns RPC metrics without any series.
func NewRPC() *RPC {
	return &RPC{
		prometheus.NewCounterVec(prometheus.CounterOpts{Name: "clusd_rpc_calls_total", Help: "RPC calls by interface, method and outcome (ok or fault)."}, []string{"interface", "method", "outcome"}),
		prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "clusd_rpc_seconds", Help: "Duration of RPC calls by interface and method, except calls that wait for events.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 9),
		}, []string{"interface", "method"}),
		prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "clusd_rpc_refused_total", Help: "Requests for connections, calls, handles or memory that exceeded a quota. The log names the client.",
		}, []string{"quota"}),
	}
}

// Describe implements prometheus.Collector.
func (m *RPC) Describe(ch chan<- *prometheus.Desc) {
	m.calls.Describe(ch)
	m.seconds.Describe(ch)
	m.refused.Describe(ch)
}

// Collect implements prometheus.Collector.
func (m *RPC) Collect(ch chan<- prometheus.Metric) {
	m.calls.Collect(ch)
	m.seconds.Collect(ch)
	m.refused.Collect(ch)
}

// CountRefusal counts a refusal by a quota.
func (m *RPC) CountRefusal(quota string) { m.refused.WithLabelValues(quota).Inc() }

// Instrument wraps the handlers of the interfaces so that their calls are counted.
func (m *RPC) Instrument(interfaces []*msrpc.Interface) error {
	coverage, err := opnums.Coverage()
	if err != nil {
		return err
	}
	names := map[uint16]string{}
	for _, row := range coverage {
		names[row.Opnum] = row.Name
	}
	for _, i := range interfaces {
		h := &measuredHandler{Handler: i.Handler, m: m, iface: i.Name, methods: make([]method, i.NumOps)}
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

// measuredHandler is a handler whose calls are counted.
type measuredHandler struct {
	msrpc.Handler
	m       *RPC
	iface   string
	methods []method // by opnum
}

// method holds the metrics of one RPC method. They are created on its first call.
type method struct {
	name      string
	once      sync.Once
	ok, fault prometheus.Counter
	seconds   prometheus.Observer // nil for waitingMethods
}

// waitingMethods block until an event occurs, so their duration is not recorded.
var waitingMethods = map[string]bool{"GetNotify": true, "GetNotifyV2": true, "GetNotifyAsync": true, "GetBatchNotification": true}

func (h *measuredHandler) Serve(c *msrpc.Call) error {
	// The server has already rejected opnums that are out of range.
	began, m := time.Now(), &h.methods[c.Opnum]
	err := h.Handler.Serve(c)
	if errors.Is(err, msrpc.ErrBlocks) {
		return err // the server repeats the call
	}
	m.once.Do(func() {
		m.ok, m.fault = h.m.calls.WithLabelValues(h.iface, m.name, "ok"), h.m.calls.WithLabelValues(h.iface, m.name, "fault")
		if !waitingMethods[m.name] {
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
