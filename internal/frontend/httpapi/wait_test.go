package httpapi

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/schema"
	"clusd/failover/engine/fakemon"
	"clusd/resmon"
)

// onStart makes every later start of a resource behave in one way.
func (f *fixture) onStart(b fakemon.Behaviour) {
	f.monitor.Script(func(c resmon.Command) fakemon.Behaviour {
		if c.Kind != resmon.Online {
			return fakemon.Behaviour{}
		}
		return b
	})
}

// starts returns how often a resource was started.
func (f *fixture) starts(name string) int {
	id := f.id(schema.ClassResource, name)
	return len(slices.DeleteFunc(f.monitor.Done(), func(c resmon.Command) bool { return c.Kind != resmon.Online || c.Resource.ID != id }))
}

// inBackground sends n requests that wait, and returns when the server has counted them. The channel
// yields the status and body of each.
func (u *user) inBackground(n int, request string) <-chan string {
	u.Helper()
	answers, before := make(chan string, n), u.waiters()
	method, path, _ := strings.Cut(request, " ")
	for range n {
		r, err := http.NewRequestWithContext(u.Context(), method, u.url+prefix+path, nil)
		u.ok(err)
		r.Header = u.header.Clone()
		go func() {
			response, failed := u.client.Do(r)
			if failed != nil {
				answers <- failed.Error()
				return
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			answers <- response.Status + string(body)
		}()
	}
	for end := time.Now().Add(patience); u.waiters() != before+n; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			u.Fatalf("%d requests wait, want %d", u.waiters(), before+n)
		}
	}
	return answers
}

func (f *fixture) waiters() int {
	f.server.streams.mu.Lock()
	defer f.server.streams.mu.Unlock()
	return f.server.streams.open[quotaUser{quota: waitQuota}]
}

func (f *fixture) receives(answers <-chan string, status, text string) {
	f.Helper()
	if got := <-answers; !strings.HasPrefix(got, status) || !strings.Contains(got, text) {
		f.Errorf("got %s, want %s with %s", got, status, text)
	}
}

// withStuckShop returns an administrator of a cluster in which Shop hangs in a restart.
func withStuckShop(t *testing.T) *user {
	t.Helper()
	u := withShop(t)
	u.onStart(fakemon.Behaviour{Hold: true})
	u.want(202, "POST /resources/db/restart", "")
	u.await("GET /resources/db", "OnlinePending")
	return u
}

func TestWaitReachesGoal(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.want(201, "POST /groups?wait=30", shop, `"state":"Online"`)
	for i, request := range []string{"POST /resources/db/restart", "POST /groups/Shop/restart"} {
		u.want(200, request+"?wait=30", "", `{"status":"done","state":"Online","node":"N1"}`)
		if db, app := u.starts("db"), u.starts("app"); db != i+2 || app != i+2 {
			t.Errorf("after %s: %d and %d starts, want %d", request, db, app, i+2)
		}
	}
	u.want(200, "POST /groups/Shop/offline?wait=30", "", `"state":"Offline"`)
	u.as("reader").want(200, "GET /resources/db/outcome?goal=offline&wait=30", "", `"state":"Offline"`)
	u.want(200, "GET /groups/Shop/outcome?wait=30", "", `"state":"Offline"`)
	for _, wait := range []string{"0", "601", "5s", "true"} {
		u.want(400, "POST /groups/Shop/online?wait="+wait, "", "from 1 to 600")
	}
	u.want(200, "GET /groups/Shop", "", `"wanted":false`)
}

func TestWaitNamesFailure(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	u.want(409, "POST /groups?wait=30", `{"name":"Empty","online":true}`, `"wait":"failed"`, "it has no resources")
	u.onStart(fakemon.Behaviour{Fail: true})
	u.want(409, "POST /resources/app/restart?wait=30", "",
		`"wait":"failed","state":"Failed"`, `resource \"app\" failed: `, "GET /api/v1/resources/app/why")
	if log := u.auditLog.String(); strings.Count(log, `"restartResource"`) != 1 || strings.Contains(log, `"outcome":"failed"`) {
		t.Errorf("the accepted requests are not audited as such:\n%s", log)
	}
}

func TestWaitOutlastsRecovery(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	u.want(200, "PATCH /resources/db/properties", `{"common":{"RestartDelay":1500}}`)
	u.want(2, "POST /resources/db/fail", "")
	u.want(200, "GET /groups/Shop/outcome?goal=online&wait=30", "", `"state":"Online"`)
	if n := u.starts("db"); n != 2 {
		t.Errorf("db has started %d times", n)
	}
}

func TestWaitForBusyGroup(t *testing.T) {
	t.Parallel()
	u := withStuckShop(t)
	u.want(504, "GET /groups/Shop/outcome?wait=1", "", `"wait":"timeout","state":"Pending"`)
	u.want(409, "POST /groups/Shop/restart", "", "ERROR_INVALID_STATE")
	stale := u.with("If-Match", u.tag("GET /groups/Shop", "")).inBackground(1, "POST /groups/Shop/restart?wait=30")
	u.want(200, "PATCH /groups/Shop/properties", `{"common":{"Description":"x"}}`)
	u.receives(stale, "412", "ETag")
	later := u.inBackground(1, "POST /groups/Shop/restart?wait=30")
	u.monitor.Script(nil)
	u.monitor.Release()
	u.receives(later, "200", "Online")
	if n := u.starts("db"); n != 3 {
		t.Errorf("db has started %d times", n)
	}
}

func TestCancelledMoveIsNoSuccess(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	status := make(chan int, 1)
	go func() { status <- u.send("POST /groups/Shop/move?wait=30", `{"queue":true}`) }()
	u.await("GET /groups/Shop", `"state":"Pending"`)
	u.want(200, "POST /groups/Shop/cancel", "")
	if got := <-status; got != http.StatusConflict {
		t.Errorf("status %d", got)
	}
	u.want(409, "POST /groups/Shop/cancel", "", "no queued move")
}

func TestWaitersAreBounded(t *testing.T) {
	t.Parallel()
	u := withStuckShop(t)
	const request = "GET /groups/Shop/outcome?wait=60"
	many := u.inBackground(waitQuota.perAccount, request)
	u.want(429, "POST /groups?wait=30", `{"name":"G","online":true}`, "too many waiting requests")
	u.want(404, "GET /groups/G", "") // the account still gets a turn

	reader := u.browser("reader")
	one := reader.inBackground(1, request)
	reader.want(204, "DELETE /session", "")
	u.receives(one, "401", `"wait":"interrupted"`)

	u.server.Shutdown(t.Context())
	for range waitQuota.perAccount {
		u.receives(many, "504", `"wait":"interrupted"`)
	}
	if n := u.waiters(); n != 0 {
		t.Errorf("%d requests are still counted", n)
	}
}
