package metrics

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/testkit/testnode"
	"clusd/msrpc"
	"clusd/opnums"
)

var update = flag.Bool("update", false, "write the files that tests compare with")

const metricsDocument = "../../../../docs/reference/metrics.md"

// docs/reference/metrics.md lists exactly the existing metrics. -update regenerates its table.
func TestMetricsDocument(t *testing.T) {
	text, err := os.ReadFile(metricsDocument)
	if err != nil {
		t.Fatal(err)
	}
	const begin, end = "<!-- made from the code: go test ./cmd/clusd/internal/metrics -run TestMetricsDocument -update -->\n", "<!-- end -->\n"
	before, rest, ok1 := strings.Cut(string(text), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		t.Fatalf("%s has no %q and %q", metricsDocument, begin, end)
	}
	var b strings.Builder
	b.WriteString("| metric | labels | meaning |\n|---|---|---|\n")
	for _, m := range metricFamilies() {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", m.name, strings.Join(m.labels, ", "), m.help)
	}
	ch := make(chan *prometheus.Desc, 10)
	NewRPC().Describe(ch)
	close(ch)
	for d := range ch { // a Desc exposes its name and help only through String
		var name, help, labels string
		s := d.String()
		if _, err := fmt.Sscanf(s, "Desc{fqName: %q, help: %q, unit: \"\", constLabels: {}, variableLabels: %s", &name, &help, &labels); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, strings.ReplaceAll(strings.Trim(labels, "{}"), ",", ", "), help)
	}
	want := before + begin + b.String() + end + after
	if *update {
		if err := os.WriteFile(metricsDocument, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(text) {
		t.Errorf("%s is not current: run go test ./cmd/clusd/internal/metrics -run TestMetricsDocument -update", metricsDocument)
	}
}

// A node is healthy before it is ready, and neither when its database has stopped.
func TestHealth(t *testing.T) {
	dir, listen := filepath.Join(t.TempDir(), "db"), testnode.Address(11)+":3344"
	if err := clusdb.Form(dir, clusdb.FormOptions{Cluster: "C1", Node: "N1", Addresses: []string{listen}}); err != nil {
		t.Fatal(err)
	}
	// No guardian allows this node to serve.
	db, err := clusdb.Open(clusdb.Options{Dir: dir, Logger: zerolog.Nop(), Listen: []string{listen}, Guarded: true})
	if err != nil {
		t.Fatal(err)
	}
	check := func(ready bool, status int, answer string) {
		t.Helper()
		w := httptest.NewRecorder()
		writeHealth(w, db, ready)
		if w.Code != status || !strings.HasPrefix(w.Body.String(), answer) {
			t.Errorf("ready %t: %d %s", ready, w.Code, w.Body)
		}
	}
	check(false, http.StatusOK, `{"healthy":true,"ready":false,`)
	check(true, http.StatusServiceUnavailable, `{"healthy":true,"ready":false,`)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	check(false, http.StatusServiceUnavailable, `{"healthy":false,"ready":false,"state":"stopped",`)
}

// pipeListener is a listener for in-memory connections.
type pipeListener chan net.Conn

func (c pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-c; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (c pipeListener) Close() error { return nil }

func (c pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// The server limits the number of connections and closes idle ones.
func TestMetricsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, door := boundedServer(http.NotFoundHandler()), make(pipeListener)
		var wg sync.WaitGroup
		wg.Go(func() { _ = server.Serve(door) }) // ends with door
		defer wg.Wait()
		defer close(door)
		var open []net.Conn
		ask := func() error {
			here, there := net.Pipe()
			door <- there
			open = append(open, here)
			if _, err := io.WriteString(here, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
				return err
			}
			answer, err := http.ReadResponse(bufio.NewReader(here), nil)
			if err == nil {
				_, err = io.Copy(io.Discard, answer.Body)
			}
			return err
		}
		for i := range maxConnections {
			if err := ask(); err != nil {
				t.Fatalf("connection %d: %v", i+1, err)
			}
		}
		if ask() == nil {
			t.Errorf("%d connections are served at a time", maxConnections+1)
		}
		time.Sleep(clientTimeout + time.Second)
		for i, c := range open {
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Fatalf("connection %d is silent, and still there: %v", i+1, err)
			}
		}
		if err := ask(); err != nil {
			t.Errorf("after the others have gone: %v", err)
		}
		_ = open[len(open)-1].Close()
	})
}

type fakeHandler struct{ err error }

func (h *fakeHandler) Serve(*msrpc.Call) error { return h.err }

func (h *fakeHandler) Blocks(uint16) bool { return false }

// Calls are counted by method name and outcome.
func TestRPCMetrics(t *testing.T) {
	m := NewRPC()
	h := &fakeHandler{}
	i := &msrpc.Interface{Name: "clusapi", ID: *uuid.MustParse(opnums.InterfaceID), NumOps: 140, Handler: h}
	other := &msrpc.Interface{Name: "svcctl", NumOps: 4, Handler: h}
	if err := m.Instrument([]*msrpc.Interface{i, other}); err != nil {
		t.Fatal(err)
	}
	serve := func(i *msrpc.Interface, opnum uint16) { _ = i.Handler.Serve(&msrpc.Call{Opnum: opnum}) }
	serve(i, 3)
	serve(i, 3)
	serve(i, 139) // waits
	serve(other, 3)
	h.err = errors.New("broken")
	serve(i, 3)
	registry := prometheus.NewRegistry()
	registry.MustRegister(m)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range families {
		for _, x := range f.GetMetric() {
			line := f.GetName()
			for _, l := range x.GetLabel() {
				line += " " + l.GetValue()
			}
			got = append(got, fmt.Sprint(line, " ", x.GetCounter().GetValue()+float64(x.GetHistogram().GetSampleCount())))
		}
	}
	want := []string{
		"clusd_rpc_calls_total clusapi GetClusterName fault 1", "clusd_rpc_calls_total clusapi GetClusterName ok 2",
		"clusd_rpc_calls_total clusapi GetNotifyV2 fault 0", "clusd_rpc_calls_total clusapi GetNotifyV2 ok 1",
		"clusd_rpc_calls_total svcctl 3 fault 0", "clusd_rpc_calls_total svcctl 3 ok 1",
		"clusd_rpc_seconds clusapi GetClusterName 3", "clusd_rpc_seconds svcctl 3 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Each change of owner is counted once. Changes from before the node became active are ignored,
// regardless of the wall clock.
func TestMovesMetric(t *testing.T) {
	m := newClusterMetrics("NODE1", nil, nil, nil)
	entry := func(seconds int, kind failover.MoveKind) engine.Entry {
		at := time.Duration(seconds) * time.Second
		e := engine.Entry{Time: time.Now().Add(-at), At: time.Hour + at, Action: failover.Action{Group: "g1"}}
		if kind != "" {
			e.Action.Move = &failover.Record{Kind: kind}
		}
		return e
	}
	history := []engine.Entry{entry(2, failover.MoveNodeLoss), entry(1, ""), entry(-1, failover.MoveDrain)}
	m.count(history) // it is not active yet
	m.counted = time.Hour
	m.count(history)
	m.count(history)
	m.count(append([]engine.Entry{entry(3, failover.MoveNodeLoss), entry(3, failover.MoveClient)}, history...))
	m.count(nil)
	if len(m.moves) != 2 || m.moves[[2]string{"g1", "node-loss"}] != 2 || m.moves[[2]string{"g1", "move"}] != 1 {
		t.Errorf("counted %v", m.moves)
	}
	for _, c := range []struct {
		names  map[string]string
		series int
	}{{map[string]string{"g1": "Shop"}, 3}, {nil, 0}, {map[string]string{"g2": "Mail"}, 2}} { // two start at 0
		ch := make(chan prometheus.Metric, 10)
		if m.sendMoves(ch, c.names); len(ch) != c.series {
			t.Errorf("groups %v: %d series, want %d", c.names, len(ch), c.series)
		}
	}
}

// The owner of a group is one series, however many nodes there are.
func TestOwnerMetric(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "db")
	if err := clusdb.Form(dir, clusdb.FormOptions{Cluster: "C1", Node: "N1"}); err != nil {
		t.Fatal(err)
	}
	db, err := clusdb.Open(clusdb.Options{Dir: dir, Logger: zerolog.Nop(), Reserve: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	groups := 0
	err = db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		list, listErr := schema.Objects(tx, schema.ClassGroup)
		groups = len(list)
		errs := []error{listErr}
		for _, g := range list {
			errs = append(errs, tx.SetVolatile("f/g/"+g.ID, []byte(`{"owner":2}`)))
		}
		return errors.Join(errs...)
	})
	ch := make(chan prometheus.Metric, 1000)
	err = errors.Join(err, db.Local(func(tx *registry.Tx) error {
		return newClusterMetrics("N1", db, nil, nil).groups(tx, gauges{ch}, map[uint32]string{1: "N1", 2: "N2", 3: "N3"})
	}))
	if err != nil {
		t.Fatal(err)
	}
	close(ch)
	owners := 0
	for m := range ch {
		if strings.Contains(m.Desc().String(), `"`+metricOwner.name+`"`) {
			owners++
		}
	}
	if owners != groups || groups == 0 {
		t.Errorf("%d series for the owners of %d groups", owners, groups)
	}
}
