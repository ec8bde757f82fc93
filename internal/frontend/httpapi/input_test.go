package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// withShop returns an administrator of a cluster in which the group Shop runs.
func withShop(t *testing.T) *user {
	t.Helper()
	u := newFixture(t).browser("admin")
	u.want(201, "POST /groups", shop)
	u.await("GET /groups/Shop", `"state":"Online"`)
	u.await("GET /overview", `"well":true`)
	return u
}

// with returns the same client with one more header.
func (u *user) with(name string, lines ...string) *user {
	other := *u
	other.header = u.header.Clone()
	other.header[name] = lines
	return &other
}

// tag returns the ETag of a successful answer.
func (u *user) tag(request, body string) string {
	u.Helper()
	response, got := u.do(request, body)
	tag := response.Header.Get("ETag")
	if response.StatusCode >= 300 || tag == "" {
		u.Fatalf("%s: status %d, ETag %q: %s", request, response.StatusCode, tag, got)
	}
	return tag
}

func TestRoutesTakeWhatTheDocumentLists(t *testing.T) {
	t.Parallel()
	doc, err := document()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range new(Server).routes() {
		method, path, _ := strings.Cut(r.pattern, " ")
		op := doc.Paths.Value(path).GetOperation(method)
		var query []string
		for _, p := range op.Parameters {
			if p.Value.In == openapi3.ParameterInQuery {
				query = append(query, p.Value.Name)
			}
		}
		conditional, body := op.Parameters.GetByInAndName(openapi3.ParameterInHeader, "If-Match") != nil, op.RequestBody != nil
		if slices.Sort(query); !slices.Equal(query, slices.Sorted(slices.Values(r.query))) || conditional != r.conditional || body != r.body {
			t.Errorf("%s takes the query %v, If-Match %t and a body %t, but the document says %v, %t and %t",
				r.pattern, r.query, r.conditional, r.body, query, conditional, body)
		}
	}
}

// refuses expects a refusal of the sample request of a route. If the fixture has no object for the
// path, the route may report that instead.
func (u *user) refuses(status int, r route, body, text string) {
	u.Helper()
	request := samples.Replace(r.pattern)
	response, got := u.do(request, body)
	if response.StatusCode == http.StatusNotFound && wildcard.MatchString(request) {
		return
	}
	if response.StatusCode != status || !strings.Contains(got, text) {
		u.Errorf("%s: status %d, want %d and %s: %s", request, response.StatusCode, status, text, got)
	}
}

// No route ignores a part of a request.
func TestIgnoredInputIsRefused(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	before := u.registryState()
	for _, r := range u.server.routes() {
		request := samples.Replace(r.pattern)
		u.want(400, request+"?pretend=true", "", `unknown query parameter \"pretend\"`)
		u.want(400, request+"?a=%zz", "", "invalid query")
		u.want(400, request+"?force=true;dryRun=true", "", "invalid query")
		u.refuses(400, r, `{"pretend":true}`, "pretend")
		for _, name := range r.query {
			u.want(400, request+"?"+name+"=1&"+name+"=1", "", "2 times")
			u.want(400, request+"?"+name+"=", "", "is empty")
			u.want(400, request+"?"+name+"=1&"+strings.ToUpper(name)+"=1", "", "takes only")
		}
		for _, name := range otherPreconditions {
			u.with(name, "*").want(400, request, "", name+" is not supported")
		}
		if r.conditional {
			u.with("If-Match", `"stale"`).refuses(412, r, "", "current ETag")
		} else {
			u.with("If-Match", "*").want(400, request, "", "cannot honour If-Match")
		}
	}
	if u.registryState() != before {
		t.Error("the cluster has changed")
	}
	u.want(2, "POST /groups/Shop/online", "{}")
}

func TestIfMatch(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	const change, body = "PATCH /groups/Shop/properties", `{"common":{"Description":"x"}}`
	for _, c := range []struct {
		status int
		lines  []string
	}{
		{200, []string{"TAG"}},
		{200, []string{"*"}},
		{200, []string{`"a,b" ,, W/"c",TAG`}},
		{200, []string{`"a"`, "TAG"}},
		{412, []string{"W/TAG"}},
		{412, []string{`"a", ""`}},
		{412, []string{u.tag("GET /resources/db", "")}},
		{400, []string{""}},
		{400, []string{"17"}},
		{400, []string{`"a`}},
		{400, []string{`"a" TAG`}},
		{400, []string{"*, TAG"}},
	} {
		tag := u.tag("GET /groups/Shop", "")
		lines := strings.Split(strings.ReplaceAll(strings.Join(c.lines, "\n"), "TAG", tag), "\n")
		u.with("If-Match", lines...).want(c.status, change, body)
		if changed := u.tag("GET /groups/Shop/properties", "") != tag; changed != (c.status == 200) {
			t.Errorf("If-Match %q: the tag has changed: %t", c.lines, changed)
		}
	}
	u.with("If-Match", "*").want(404, "DELETE /groups/None", "")

	// The answer to a change has the tag for the next one.
	created := u.with("If-Match", u.tag("POST /resources", `{"name":"x","type":"Generic Application","group":"Shop"}`))
	renamed := u.with("If-Match", created.tag("PATCH /resources/x", `{"name":"y","dependencies":[["db"]]}`))
	created.want(412, "DELETE /resources/y", "", `resource \"y\"`)
	renamed.want(204, "DELETE /resources/y", "")

	// Stopping the group for its deletion does not make the client's tag stale.
	u.with("If-Match", u.tag("GET /groups/Shop", "")).want(204, "DELETE /groups/Shop?force=true", "")
}

// The tag covers settings outside the object's key and its private properties, and no other object.
func TestTagCoversSubKeys(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	path := schema.KeyResources + `\` + u.id(schema.ClassResource, "app") + `\Other`
	cluster := u.tag("GET /cluster", "")
	for i := range uint32(2) {
		before := u.tag("GET /resources/app", "")
		u.ok(u.admin.Update(func(tx *registry.Tx) error {
			key, _, err := tx.CreateKey(registry.Root, path, nil)
			if err != nil {
				return err
			}
			return tx.SetDWord(key, "value", i)
		}))
		u.with("If-Match", before).want(412, "GET /resources/app", "")
	}
	u.want(201, "POST /groups", `{"name":"G"}`)
	u.with("If-Match", cluster).want(200, "GET /cluster", "")
}

// send sends a request from any goroutine, and returns its status.
func (u *user) send(request, body string) int {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(u.Context(), method, u.url+prefix+path, strings.NewReader(body))
	if err != nil {
		u.Error(err)
		return 0
	}
	r.Header = u.header.Clone()
	response, err := u.client.Do(r)
	if err != nil {
		u.Error(err)
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // only to reuse the connection
	return response.StatusCode
}

func TestOneClientWinsWithATag(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	for path, body := range map[string]string{
		"/cluster/properties":                            `{"common":{"Description":"%d"}}`,
		"/nodes/N1/properties":                           `{"private":{"New:dword":%d}}`,
		"/resources/app/properties":                      `{"private":{"CommandLine":"/bin/%d"}}`,
		"/groups/" + u.id(schema.ClassGroup, "Shop"):     `{"name":"Shop%d","preferredOwners":[]}`,
		"/resources/" + u.id(schema.ClassResource, "db"): `{"name":"db%d","dependencies":[],"possibleOwners":["N1"]}`,
	} {
		same := u.with("If-Match", u.tag("GET "+path, ""))
		statuses := make([]int, 4)
		var wg sync.WaitGroup
		for i := range statuses {
			wg.Go(func() { statuses[i] = same.send("PATCH "+path, fmt.Sprintf(body, i)) })
		}
		wg.Wait()
		if slices.Sort(statuses); !slices.Equal(statuses, []int{200, 412, 412, 412}) {
			t.Errorf("%s: statuses %v", path, statuses)
		}
	}
}

func TestEditIsAllOrNothing(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	before := u.registryState()
	u.want(409, "PATCH /groups/Shop", `{"preferredOwners":[],"name":"Cluster Group"}`)
	u.want(409, "PATCH /resources/app", `{"dependencies":[],"name":"db"}`)
	u.want(404, "PATCH /resources/app", `{"dependencies":[],"possibleOwners":["N9"]}`)
	if u.registryState() != before {
		t.Error("a refused request has changed the cluster")
	}
	u.want(200, "PATCH /resources/app", `{"dependencies":[],"name":"web"}`, `"name":"web"`, `"dependencies":[]`)
	history, err := u.db.History(t.Context(), registry.HistoryFilter{Who: "admin"}, 1000)
	u.ok(err)
	if edits := slices.DeleteFunc(history, func(e registry.Event) bool { return !strings.HasPrefix(e.Who.Call, "updateResource") }); len(edits) == 0 ||
		slices.ContainsFunc(edits, func(e registry.Event) bool { return e.Index != edits[0].Index }) {
		t.Errorf("the edit is not one change: %+v", edits)
	}
}

func TestAdviceFits(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	for _, c := range []struct {
		status                int
		request, body, advice string
	}{
		{400, "GET /history?limit=x", "", "openapi.yaml"},
		{400, "POST /groups", `{"common":{"a":` + strings.Repeat("[", 100_000), "openapi.yaml"},
		{400, "POST /whatif", `{"event":"rain"}`, "openapi.yaml"},
		{400, "PATCH /groups/Shop/properties", `{"common":{"Priority":3001}}`, "types and ranges"},
		{404, "GET /groups/None", "", "GET /api/v1/groups"},
		{405, "PUT /groups/Shop", "", "openapi.yaml"},
		{409, "DELETE /groups/Shop", "", "?force=true"},
		{413, "POST /groups", strings.Repeat(" ", maxBody+1), "send less"},
	} {
		var e apiError
		u.ok(json.Unmarshal([]byte(u.want(c.status, c.request, c.body)), &e))
		if !strings.Contains(e.Explanation, c.advice) || strings.Contains(e.Explanation, "clusctl") {
			t.Errorf("%s: the explanation %q lacks %q, or is about clusctl", c.request, e.Explanation, c.advice)
		}
	}
}

func FuzzIfMatch(f *testing.F) {
	for _, seed := range []string{"*", `"a", W/"b,c"`, `"`, `W/`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, header string) {
		m, ok := parseIfMatch(header)
		if !ok && (m.any || len(m.strong) > 0) {
			t.Errorf("the invalid header %q matches %+v", header, m)
		}
		if again, _ := parseIfMatch(strings.Join(m.strong, ", ")); !slices.Equal(again.strong, m.strong) {
			t.Errorf("%q became %q", m.strong, again.strong)
		}
	})
}
