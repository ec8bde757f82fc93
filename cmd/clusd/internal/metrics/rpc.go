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

// RPC counts the calls of RPC methods, and what quotas refuse.
type RPC struct {
	calls   *prometheus.CounterVec
	seconds *prometheus.HistogramVec
	refused *prometheus.CounterVec
}

func NewRPC() *RPC {
	return &RPC{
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

func (m *RPC) Describe(ch chan<- *prometheus.Desc) {
	m.calls.Describe(ch)
	m.seconds.Describe(ch)
	m.refused.Describe(ch)
}

func (m *RPC) Collect(ch chan<- prometheus.Metric) {
	m.calls.Collect(ch)
	m.seconds.Collect(ch)
	m.refused.Collect(ch)
}

// CountRefusal counts a refusal by a quota.
func (m *RPC) CountRefusal(quota string) { m.refused.WithLabelValues(quota).Inc() }

// Instrument lets the calls of interfaces be counted.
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

// method is where the calls of a method are counted, from the first one on.
type method struct {
	name      string
	once      sync.Once
	ok, fault prometheus.Counter
	seconds   prometheus.Observer // nil: it returns when something happens
}

// waitingMethods are methods that return when something happens.
var waitingMethods = map[string]bool{"GetNotify": true, "GetNotifyV2": true, "GetNotifyAsync": true, "GetBatchNotification": true}

func (h *measuredHandler) Serve(c *msrpc.Call) error {
	began, m := time.Now(), &h.methods[c.Opnum] // the server refuses others
	err := h.Handler.Serve(c)
	if errors.Is(err, msrpc.ErrBlocks) {
		return err // it comes again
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
