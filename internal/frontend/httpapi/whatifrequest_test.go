package httpapi

import "testing"

func TestForecastOfARequest(t *testing.T) {
	t.Parallel()
	const ask, remove = "POST /whatif/request", `{"method":"DELETE","path":"/groups/Shop?force=true"}`
	u := withShop(t)
	u.want(200, ask, remove, `"group":"Shop"`, `"outage":true`)
	u.want(200, ask, `{"method":"delete","path":"/api/v1/groups/Shop"}`, `"refused"`)
	u.want(404, ask, `{"method":"DELETE","path":"/groups/Nothing"}`)
	u.want(200, ask, `{"method":"POST","path":"/cluster/shutdown"}`, `"group":"Shop"`)
	for _, path := range []string{"/whatif/request", "/alerts/test", "/groups/Shop/offline?wait=1", "/groups/../x", "%", ""} {
		u.want(400, ask, `{"method":"POST","path":"`+path+`"}`)
	}
	u.as("reader").want(403, ask, remove)
	u.want(200, "GET /groups/Shop", "", `"state":"Online"`)
	if n := u.starts("db"); n != 1 {
		t.Errorf("db has started %d times", n)
	}
}

func TestOutcomeOfDrainAndClone(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	u.want(409, "GET /nodes/N1/outcome?wait=30", "", `"wait":"failed"`)
	u.served["awaitDrain"] = true // it needs two nodes; see conformance/console
	u.want(201, "POST /clones", cloneBody("cache", ""))
	u.want(202, "POST /clones/cache/online", "")
	u.as("reader").want(200, "GET /clones/cache/outcome?goal=online&wait=30", "", `"state":"Online"`)
	u.want(400, "GET /clones/cache/outcome?goal=up&wait=30", "")
}
