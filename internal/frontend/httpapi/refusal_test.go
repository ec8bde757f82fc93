package httpapi

import (
	"encoding/json"
	"strings"
	"testing"

	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// refused expects a refusal whose message and explanation have the given texts.
func (u *user) refused(status int, request, body, message, explanation string) reason.Step {
	u.Helper()
	var e apiError
	u.ok(json.Unmarshal([]byte(u.want(status, request, body)), &e))
	if !strings.Contains(e.Message, message) || !strings.HasSuffix(e.Explanation, explanation) {
		u.Errorf("%s: got %q and %q, want %q and %q", request, e.Message, e.Explanation, message, explanation)
	}
	if all := e.Message + e.Explanation; strings.Contains(all, "clusctl") || strings.Contains(all, "ERROR_") {
		u.Errorf("%s: %q is not in the words of the API", request, all)
	}
	return e.Next
}

func TestRefusalsNameObjectAndRequest(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	u.want(201, "POST /resources", `{"name":"a b","group":"Shop","type":"Generic Application","private":{"CommandLine":"/bin/a"}}`)
	next := u.refused(409, "PATCH /resources/db", `{"dependencies":[["a b"]]}`,
		`resource "db" is online, and its provider "a b" is not: bring "a b" online first`, "POST /api/v1/resources/a%20b/online")
	if next != reason.Online.Resource("a b") {
		t.Errorf("the next step is %+v", next)
	}
	u.want(2, "POST /resources/a%20b/online", "")
	u.await("GET /resources/a%20b", `"state":"Online"`)
	u.want(200, "PATCH /resources/db", `{"dependencies":[["a b"]]}`)

	u.refused(409, "PATCH /resources/db", `{"dependencies":[["app"]]}`, `resource "db" would depend on itself`, "remove the opposite dependency first")
	u.refused(409, "DELETE /resources/app", "", `resource "app" is online or starting`, "POST /api/v1/resources/app/offline")
	u.refused(409, "DELETE /groups/Shop", "", `group "Shop" still has resource`, "DELETE /api/v1/groups/Shop?force=true")
	u.refused(409, "PATCH /resources/app", `{"name":"DB"}`, `resource "DB" exists already`, "choose another name")
	u.refused(400, "PATCH /groups/Shop/properties", `{"common":{"Priority":3001}}`, "Priority", "GET /api/v1/groups/Shop/properties lists types and ranges")
	u.refused(409, "POST /groups/Shop/move", `{}`, `no other node can run group "Shop"`, "GET /api/v1/groups/Shop/why")
	u.refused(409, "POST /nodes/N1/drain", `{}`, `no other node can take the groups of node "N1"`, "add a node first")
	u.want(200, "PATCH /groups/Shop/properties", `{"common":{"LockedFromMoving":1}}`)
	u.refused(409, "POST /groups/Shop/move", `{}`, `group "Shop" is locked`, `/groups/Shop/properties with {"common":{"LockedFromMoving":0}}`)
	u.want(200, "POST /whatif", `{"event":"move","group":"Shop"}`, `"next":{"action":"unlock","class":"group","name":"Shop"}`)
	u.want(200, "PATCH /groups/Shop/properties", `{"common":{"LockedFromMoving":0}}`)
	u.refused(400, "POST /groups", `{"name":"G","colour":1}`, "colour", seeReference)
	u.refused(400, "POST /whatif", `{"event":"rain"}`, "rain", seeReference)
	u.refused(405, "PUT /groups/Shop", "", "allows only", seeReference)
}

func TestDenialSaysHowToGetAccess(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.as("")
	u.header.Set(scriptHeader, "test")
	next := u.refused(403, "POST /session", `{"user":"nobody","password":"`+password+`"}`, `account "nobody" has no access to the cluster`, "")
	if !strings.HasPrefix(requestFor(next), "PUT /api/v1/access/S-1-5-21-") {
		t.Errorf("the next step is %+v", next)
	}
	f.as("reader").refused(403, "POST /groups", `{"name":"G"}`, `account "reader" may read the cluster, and this needs more`, "")
}

// No code and no step that the API offers is explained with clusctl, and each request exists.
func TestAdviceIsInTheWordsOfTheAPI(t *testing.T) {
	t.Parallel()
	for _, code := range win32.Known() {
		if e := refusal(code); strings.Contains(e.Message+e.Explanation, "clusctl") {
			t.Errorf("%v: %+v", code, e)
		}
	}
	routes := map[string]bool{}
	for _, r := range new(Server).routes() {
		routes[wildcard.ReplaceAllString(r.pattern, "{id}")] = true
	}
	for action := range requests {
		exists := false
		for _, class := range []string{"group", "resource", "node", "cluster"} {
			words := strings.Fields(requestFor(reason.Step{Action: action, Class: class, Name: "NAME"}))
			path, _, _ := strings.Cut(strings.NewReplacer(prefix, "", "NAME", "{id}").Replace(words[1]), "?")
			exists = exists || routes[words[0]+" "+path]
		}
		if !exists {
			t.Errorf("the API has no request %q", requests[action])
		}
	}
}
