package httpapi

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/archive"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/clones"
	"clusd/opnums/client"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// operations returns the operationId of each pattern in the document.
func (f *fixture) operations() map[string]string {
	all := map[string]string{}
	for path, item := range f.doc.Paths.Map() {
		for method, op := range item.Operations() {
			all[method+" "+path] = op.OperationID
		}
	}
	return all
}

func (f *fixture) id(class schema.Class, name string) string {
	f.Helper()
	o, err := f.admin.Find(class, name)
	f.ok(err)
	return o.ID
}

// TestOperations uses the basic operations. The fixture checks each exchange against the document.
func TestOperations(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	routes := map[string]string{}
	for _, r := range f.server.routes() {
		routes[r.pattern] = r.name
	}
	if !maps.Equal(routes, f.operations()) {
		t.Errorf("the routes are\n%v\nbut the document has\n%v", routes, f.operations())
	}
	u := f.browser("admin")
	u.events().until("state", `"Cluster Group"`)
	u.want(201, "POST /groups", shop, `"priority":3000`, `"preferredOwners":["N1"]`)
	u.await("GET /groups/shop", `"state":"Online"`)
	for _, step := range []func(*user){objects, properties, questions, failure, maintenance, nodes, backup, edits, cloned, database} {
		step(u)
	}
	u.want(204, "DELETE /session", "")
	f.served["validate"] = true // it needs a whole node; see conformance/management
	history, err := f.db.History(t.Context(), registry.HistoryFilter{Who: "admin"}, 1000)
	if f.ok(err); !slices.ContainsFunc(history, func(e registry.Event) bool {
		return e.Who.Call == "createGroup: create group Shop, resource app, resource db"
	}) {
		t.Error("the history lacks the caller of createGroup")
	}
	for _, line := range []string{`"method":"createGroup","names":["Shop","N1","app","db"]`, `"outcome":"changed"`, `"logged off"`} {
		if !strings.Contains(f.auditLog.String(), line) {
			t.Errorf("the audit log lacks %s:\n%s", line, &f.auditLog)
		}
	}
}

func objects(u *user) {
	u.want(200, "GET /openapi.yaml", "", "openapi: 3.0.3")
	u.want(200, "GET /session", "", `"user":"admin"`, `"mayChange":true`, `"expires"`)
	u.want(200, "GET /cluster", "", `"name":"C1"`)
	u.want(200, "GET /state", "", `"name":"Shop"`, `"dependencies":[["`+u.id(schema.ClassResource, "db")+`"]]`)
	u.want(200, "GET /quorum", "", `"votes":1,"needed":1`, "only active node")
	for path, text := range map[string]string{
		"/groups/Shop": `"owner":"N1"`, "/resources/app": `"group":"Shop"`, "/resource-types/Generic%20Application": `"available":true`,
		"/nodes/N1": `"state":"Up"`, "/networks/Cluster%20Network%201": `"10.0.0.0/24"`, "/interfaces/N1%20-%20Ethernet": `"address":"10.0.0.1"`,
	} {
		one := u.want(200, "GET "+path, "", text)
		u.want(200, "GET "+path[:strings.LastIndexByte(path, '/')], "", strings.TrimSpace(one))
		u.want(200, "PATCH "+path+"/properties", `{"common":{"description":"ü"}}`)
		u.want(200, "GET "+path+"/properties", "", `"value":"ü"`)
	}
}

func properties(u *user) {
	u.want(200, "PATCH /cluster/properties", `{"common":{"QuarantineThreshold":7}}`, "done")
	u.want(200, "GET /cluster/timing", "", `"current":{"profile":"custom","crossSubnet":false,"leaseSeconds":60,`,
		`{"profile":"standard","crossSubnet":false,"leaseSeconds":4.75,"silenceSeconds":3,"takeoverSeconds":5.9,"properties":{`, `"SameSubnetThreshold":88`)
	u.want(200, "GET /cluster/properties", "", `"name":"QuarantineThreshold","private":false,"type":"number","readOnly":false,"value":7,`)
	u.want(200, "PATCH /groups/Shop/properties", `{"common":{"AntiAffinityClassNames":["a,b","c"],"CCFEpoch":"18446744073709551615","Priority":"default"}}`)
	u.want(200, "PATCH /groups/Shop/properties", `{"private":{"CleanStopTime":500,"Mine:binary":"0a1b"}}`)
	u.want(200, "GET /groups/Shop/properties", "", `["a,b","c"]`, `"18446744073709551615"`, `"value":"0a1b"`, `"value":500`,
		`"value":2000,"default":2000,"min":0,"max":3000`, `{"value":3000,"name":"high"}`, `"unit":"h"`, `"help":"length in hours`)
	u.want(200, "PATCH /resources/app/properties", `{"private":{"CommandLine":"/bin/new"}}`, "stored")
	u.want(200, "GET /resource-types/Generic%20Application/parameters", "", `"CommandLine","private":true,"type":"string","readOnly":false,"required":true`)
}

func questions(u *user) {
	u.want(200, "GET /history?moves=true&group=Shop&limit=1", "", `"what":"placed Shop on N1"`)
	u.want(200, "GET /groups/Shop/why", "", `"ownerName":"N1"`, `"name":"db"`)
	u.want(200, "GET /resources/app/output?tail=5", "", `"text":"hello"`, `"next":"1.6"`)
	u.want(200, "GET /resources/app/output?from=1.6&node=N1", "", `"next":"1.12"`)
	u.want(200, "POST /whatif", `{"event":"node-down","node":"N1"}`, `"keepsQuorum":false`)
	u.want(200, "POST /whatif", `{"event":"group-offline","group":"Shop"}`, `"group":"Shop","from":"N1","to":"N1","state":"Offline"`, `"outage":true`)
	u.want(200, "GET /history?node=N1", "", `"what":"N1: came up"`, `"event":"up"`)
	u.want(200, "POST /whatif", `{"event":"resource-offline","resource":"db"}`, `"state":"Offline"`)
	u.want(200, "POST /whatif", `{"event":"move","group":"Shop"}`, `"refused":{`)
	u.want(200, "GET /groups/Shop", "", `"state":"Online"`)
	u.want(409, "POST /groups/Shop/move", "", `"name":"ERROR_`)
	u.served["moveGroup"] = true // it needs two nodes; see conformance/management
}

func failure(u *user) {
	u.await("GET /overview", `"well":true`)
	u.monitor.Fail(u.id(schema.ClassResource, "app"), "it rains")
	u.await("GET /overview", `resource \"app\" failed (it rains`)
	u.want(200, "GET /overview", "", `"well":false`, `"action":"online"`, "clusctl group online Shop", "a note")
	if why := u.want(200, "GET /resources/app/why", "", `"cause":"it rains"`); strings.Contains(why, `"name":"db"`) {
		u.Errorf("the explanation of app has db: %s", why)
	}
	for _, step := range [][2]string{
		{"/resources/app/online", "Online"},
		{"/resources/app/offline", "Offline"},
		{"/groups/Shop/online", "Online"},
		{"/groups/Shop/offline", "Offline"},
		{"/groups/Shop/online", "Online"},
		{"/resources/app/restart", "Online"},
	} {
		u.want(2, "POST "+step[0], "")
		u.await("GET /resources/app", `"state":"`+step[1]+`"`)
	}
}

func cloned(u *user) {
	u.want(200, "GET /clones", "", "[]")
	u.want(404, "POST /clones/agent/online", "", "there is no clone")
	u.ok(u.admin.ChangeClone(clones.Change{Verb: clones.Create, Name: "agent", Type: "Generic Application"}))
	u.want(200, "GET /resources/agent-N1", "", `"clone":"agent"`)
	u.want(202, "POST /clones/agent/online", "")
	u.await("GET /clones", `"group":"agent-N1","state":"Online"`)
	u.want(202, "POST /clones/agent/offline", "")
	u.await("GET /clones", `"group":"agent-N1","state":"Offline"`)
}

func maintenance(u *user) {
	for _, path := range []string{"/cluster", "/groups/Shop", "/resources/db"} {
		u.want(200, "PUT "+path+"/maintenance", `{"enabled":true}`)
		u.want(200, "GET "+path, "", `"maintenance":true`)
		u.want(200, "GET /overview", "", `"end-maintenance"`)
		u.want(200, "PUT "+path+"/maintenance", `{"enabled":false}`)
	}
	u.await("GET /overview", `"well":true`)
}

func nodes(u *user) {
	u.want(200, "POST /nodes/1/pause", "")
	u.want(200, "GET /overview", "", `"action":"resume"`)
	u.want(200, "POST /nodes/N1/resume", `{"failback":"policy"}`)
	u.want(409, "POST /nodes/N1/resume", "", "is not paused, so there is nothing to resume")
	u.want(409, "POST /nodes/N1/drain", "")
	u.served["drainNode"] = true // it needs two nodes; see conformance/management
}

func backup(u *user) {
	u.want(200, "GET /backup", "", "{}")
	response, data := u.do("POST /backup", "")
	m, err := archive.Verify([]byte(data))
	if u.ok(err); !strings.Contains(response.Header.Get("Content-Disposition"), m.FileName()) {
		u.Errorf("no file name in %v", response.Header)
	}
	u.want(200, "GET /backup", "", `"ageSeconds"`)
}

func edits(u *user) {
	name, err := json.Marshal(awkward)
	u.ok(err)
	path := "/resources/" + url.PathEscape(awkward)
	u.want(201, "POST /resources", `{"name":"x","type":"Generic Application","group":"Shop","dependencies":[["app","db"]]}`)
	u.want(200, "PATCH /resources/x", `{"name":`+string(name)+`,"dependencies":[],"possibleOwners":["N1"]}`, `"dependencies":[]`)
	u.want(201, "POST /resources", `{"name":"y","type":"Generic Application","group":"Shop","dependencies":[[`+string(name)+`]]}`)
	u.want(409, "DELETE "+path, "", "ERROR_DEPENDENT_RESOURCE_EXISTS")
	u.want(204, "DELETE /resources/y", "")
	u.want(204, "DELETE "+path, "")
	u.want(200, "PATCH /groups/Shop", `{"name":"Store","preferredOwners":[]}`, `"name":"Store"`, `"preferredOwners":[]`)
	u.want(200, "GET /resources", "", `"group":"Store"`)
	u.want(409, "DELETE /groups/Store", "")
	u.want(204, "DELETE /groups/Store?force=true", "")
	u.want(404, "GET /resources/app", "", `"code":5007`)
}

// registryState returns all keys and values, and the states of all objects.
func (f *fixture) registryState() string {
	var b strings.Builder
	var walk func(tx *registry.Tx, key registry.KeyID)
	walk = func(tx *registry.Tx, key registry.KeyID) {
		for v, err := range tx.Values(key) {
			f.ok(err)
			b.WriteString(v.Name + string(v.Data))
		}
		for sub, err := range tx.SubKeys(key) {
			f.ok(err)
			walk(tx, sub.ID)
		}
	}
	f.ok(f.db.View(f.Context(), func(tx *registry.Tx) error { walk(tx, registry.Root); return nil }))
	return b.String() + f.as("admin").want(200, "GET /state", "")
}

// samples turns the pattern of a route into a request about an object of the fixture or of shop.
var samples = strings.NewReplacer("groups/{id}", "groups/Shop", "resources/{id}", "resources/app", "nodes/{id}", "nodes/N1",
	"types/{id}", "types/Generic%20Application", "networks/{id}", "networks/Cluster%20Network%201", "interfaces/{id}", "interfaces/N1%20-%20Ethernet")

// A reader is refused on every route that the document does not open to readers, and changes nothing.
func TestAccess(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.as("admin").want(201, "POST /groups", shop)
	f.as("admin").await("GET /groups/Shop", `"state":"Online"`)
	f.as("admin").await("GET /overview", `"well":true`)
	before := f.registryState()
	reader, nobody, stranger := f.browser("reader"), f.as("nobody"), f.as("")
	reader.want(200, "GET /session", "", `"access":"read","mayChange":false,"mayBackup":false`)
	for pattern, name := range f.operations() {
		request := samples.Replace(pattern)
		if name == "getOpenAPI" || name == "logout" {
			continue
		}
		method, path, _ := strings.Cut(pattern, " ")
		access := f.doc.Paths.Value(path).GetOperation(method).Extensions["x-access"]
		stranger.want(401, request, "")
		nobody.want(403, request, "")
		switch {
		case name == "login", name == "streamEvents":
		case name == "whatIf":
			reader.want(200, request, `{"event":"drain","node":"N1"}`)
		case access == "read", access == nil && method == http.MethodGet:
			// The request may lack a body, or name an object that the fixture lacks.
			if response, got := reader.do(request, ""); !slices.Contains([]int{200, 400, 404, 409}, response.StatusCode) {
				t.Errorf("%s: status %d: %s", request, response.StatusCode, got)
			}
		default:
			reader.want(403, request, `{"name":"new"}`)
			if !strings.Contains(f.auditLog.String(), `"method":"`+name+`"`) {
				t.Errorf("the refusal of %s is not audited", name)
			}
		}
	}
	if f.registryState() != before {
		t.Error("the cluster has changed")
	}
}

func TestBadInput(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.browser("admin")
	u.await("GET /groups/Cluster%20Group", `"state":"Online"`)
	const properties = "PATCH /groups/Cluster%20Group/properties"
	role := func(resource string) string {
		return `{"name":"G","resources":[{"name":"a","type":"Generic Application"},{"name":"b",` + resource + `}]}`
	}
	for _, c := range []struct {
		status              int
		request, body, text string
	}{
		{404, "GET /nothing", "", "no such path"},
		{405, "PUT /groups", "", "allows only GET, POST"},
		{404, "GET /groups/%00", "", "there is no such group"},
		{400, "GET /history?limit=0", "", "from 1 to 1024"},
		{400, "DELETE /groups/Cluster%20Group?force=maybe", "", "true or false"},
		{400, "GET /resources/Cluster%20Name/output?from=1.2x", "", "earlier page"},
		{400, "POST /groups", "", "name is not allowed"},
		{400, "POST /groups", `{"name":"G"`, "unexpected EOF"},
		{400, "POST /groups", `{"name":"G"}{}`, "more data"},
		{400, "POST /groups", `{"nme":"G"}`, "unknown field"},
		{400, "POST /groups", `{"name":5}`, "unexpected number"},
		{400, "POST /groups", `{"common":{"a":` + strings.Repeat("[", 100_000), "exceeded max depth"},
		{413, "POST /groups", `{"name":"` + strings.Repeat("x", maxBody) + `"}`, "more than"},
		{409, "POST /groups", `{"name":"cluster group"}`, "exists already"},
		{404, "POST /groups", role(`"type":"None"`), `type \"None\"`},
		{404, "POST /groups", role(`"type":"Generic Application","dependencies":[["c"]]`), `dependency on \"c\"`},
		{400, "POST /groups", role(`"type":"Generic Application","private":{"ComandLine":"x"}`), `resource \"b\": there is no private property`},
		{400, properties, `{"common":{"Priority":3001,"Description":"x"}}`, "3001 is not from 0 to 3000"},
		{400, properties, `{"common":{"Priority":1.5}}`, "takes a number"},
		{400, properties, `{"common":{"Priority":[1]}}`, "not a list"},
		{400, properties, `{"common":{"Description":null}}`, "takes a number, a string"},
		{400, properties, `{"common":{"Description":"a\u0000b"}}`, "NUL"},
		{400, properties, `{"common":{"Name":"x"}}`, "read-only"},
		{400, properties, `{}`, "common or private"},
		{400, "PATCH /cluster/properties", `{"common":{"SameSubnetThreshold":"default"}}`, "would shorten the lease from 1m0s to 38s"},
		{400, "PUT /cluster/maintenance", `{}`, "enabled"},
		{400, "POST /whatif", `{"event":"drain"}`, "needs the field node"},
	} {
		u.want(c.status, c.request, c.body, c.text)
	}
	u.want(404, "GET /groups/G", "")
	u.want(404, "GET /resources/a", "")
	u.want(200, "GET /groups/Cluster%20Group", "", `"description":""`)
	u.want(201, "POST /groups", "\ufeff{\r\n\"Name\":\"BOM\"}\r\n", `"name":"BOM"`)
	u.want(201, "POST /groups", "\xff\xfe"+string(registry.EncodeSZ(`{"name":"ü"}`)[:24]), `"name":"ü"`)
	u.header.Set("Content-Type", "text/plain")
	u.want(http.StatusUnsupportedMediaType, "POST /groups", `{"name":"G"}`)
}

func FuzzBody(f *testing.F) {
	f.Add([]byte(shop))
	f.Add([]byte(`{"common":{"a":["b",1],"c:qword":"0x10","d:time":"2026-01-02T03:04:05Z"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var in newGroup
		if decodeJSON(data, &in) != nil {
			return
		}
		for name, v := range in.Common {
			p, err := findProperty(nil, property.Private, name)
			if err != nil {
				p = &client.Property{Name: "p", Syntax: proplist.SyntaxMultiSZ}
			}
			if setValue(p, v) != nil {
				continue
			}
			list := []proplist.Property{{Name: p.Name, Values: []proplist.Value{{Syntax: p.Syntax, Data: p.Data}}}}
			if back, failed := proplist.Parse(proplist.Append(nil, list)); failed == nil && len(back) != 1 {
				t.Errorf("%q became %d properties", name, len(back))
			}
		}
	})
}
