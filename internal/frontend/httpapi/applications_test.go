package httpapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"clusd/internal/api/health"
	"clusd/opnums/admin"
)

func TestApplicationsAndIncidents(t *testing.T) {
	t.Parallel()
	u := newFixture(t, func(c *fixtureConfig) { c.record = true }).browser("admin")
	reader := u.as("reader")
	reader.want(200, "GET /applications", "", "[]")
	u.want(201, "POST /groups?wait=30", shop)
	u.want(201, "POST /groups", `{"name":`+strconv.Quote(awkward)+`}`)
	u.await("GET /applications/SHOP", `"ratio":1`)
	reader.want(200, "GET /applications", "", `"name":"Shop","kind":"service"`, `"nodes":["N1"]`, `"verdict":"no"`, `"kind":"empty"`)
	reader.want(200, "GET /applications/"+url.PathEscape(awkward), "", `"health":"offline"`)
	reader.want(200, "GET /incidents?application=shop", "", "[]")

	u.want(2, "POST /resources/app/fail", "")
	u.await("GET /applications/Shop", `"incident":`)
	reader.want(200, "GET /incidents?since=1h&limit=1", "", `"cause":"resource-failed"`, "Shop has been down since")
	u.want(2, "POST /groups/Shop/online", "")
	u.await("GET /incidents?application=Shop", `"outcome":"recovered"`)
	reader.want(200, "GET /applications/Shop", "", `"days":[{"date":"`)
	reader.want(200, "GET /incidents?since=2999-01-01T00:00:00Z", "", "[]")

	u.want(204, "DELETE /groups/Shop?force=true", "")
	reader.want(404, "GET /applications/Shop", "", `there is no application \"Shop\"`)
	reader.want(200, "GET /incidents?application=Shop", "", `"name":"Shop"`)
	reader.want(404, "GET /incidents?application=Shpo", "")
	for _, query := range []string{"limit=0", "limit=4097", "since=soon", "application=", "group=Shop", "application=" + strings.Repeat("a", 1025)} {
		reader.want(400, "GET /incidents?"+query, "")
	}
	for _, path := range []string{"/applications", "/applications/Shop", "/incidents"} {
		u.as("nobody").want(403, "GET "+path, "")
	}
}

// judgedEngine counts how often the cluster is judged.
type judgedEngine struct {
	nodeEngine
	calls *atomic.Int64
}

func (e judgedEngine) Health(ctx context.Context) (health.Snapshot, error) {
	e.calls.Add(1)
	return e.nodeEngine.Health(ctx)
}

// The overview and the applications of all clients share one judgement while no object changes.
func TestApplicationsShareTheirCost(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	u := newFixture(t, func(c *fixtureConfig) {
		c.engine = func(e nodeEngine) admin.Engine { return judgedEngine{e, &calls} }
	}).browser("admin")
	u.want(201, "POST /groups?wait=30", shop)
	u.await("GET /overview", `"well":true`)
	before, began := calls.Load(), time.Now()
	for range 20 {
		for _, path := range []string{"/applications", "/applications/Shop", "/overview", "/incidents?application=Shop"} {
			u.want(200, "GET "+path, "")
		}
	}
	const lateChanges = 5 // of the groups that start with the cluster
	allowed := int64(time.Since(began)/overviewMaxAge) + 1 + lateChanges
	if n := calls.Load() - before; n > allowed {
		t.Errorf("80 requests judged the cluster %d times, want at most %d", n, allowed)
	}
}

// electingEngine knows no leader, and so no groups, for a number of calls.
type electingEngine struct {
	nodeEngine
	calls *atomic.Int64
}

func (e electingEngine) Health(ctx context.Context) (health.Snapshot, error) {
	if e.calls.Add(-1) >= 0 {
		return health.Snapshot{NoQuorum: true}, nil
	}
	return e.nodeEngine.Health(ctx)
}

// A node that answers reads under its lease during an election never says that there are no
// applications.
func TestApplicationsDuringElection(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	u := newFixture(t, func(c *fixtureConfig) {
		c.engine = func(e nodeEngine) admin.Engine { return electingEngine{e, &calls} }
	}).browser("admin")
	u.want(201, "POST /groups", `{"name":"Mail"}`)
	calls.Store(1000)
	u.want(503, "GET /applications", "")
	calls.Store(0)
	u.want(200, "GET /applications", "", `"name":"Mail"`)
}

// BenchmarkApplications measures listing 1,000 applications that run and have a record. "cold" judges
// the cluster for each request, as after a change.
func BenchmarkApplications(b *testing.B) {
	const groups = 1000
	f := newFixture(b, func(c *fixtureConfig) { c.record = true })
	u := f.browser("admin")
	for i := range groups {
		u.want(201, "POST /groups", fmt.Sprintf(`{"name":"G%d","online":true,"resources":[{"name":"r%[1]d","type":"Generic Application","private":{"CommandLine":"/bin/true"}}]}`, i))
	}
	u.await(fmt.Sprint("GET /applications/G", groups-1), `"ratio":1`)
	list := func(b *testing.B) {
		b.Helper()
		response := u.open("GET /applications", "")
		defer response.Body.Close()
		size, err := io.Copy(io.Discard, response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			b.Fatal(response.Status, err)
		}
		b.ReportMetric(float64(size), "bytes")
	}
	b.Run("cold", func(b *testing.B) {
		for b.Loop() {
			f.server.overview.mu.Lock()
			f.server.overview.of = nil
			f.server.overview.mu.Unlock()
			list(b)
		}
	})
	b.Run("warm", func(b *testing.B) {
		for b.Loop() {
			list(b)
		}
	})
}
