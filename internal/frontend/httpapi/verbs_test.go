package httpapi

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/query"
	"clusd/opnums/proplist"
)

// Each change is first tried as a dry run, which has the same objections and changes nothing.
func TestRehearsedChanges(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	const both = `{"common":{"Description":"new"},"private":{"Mine:string":"mine"}}`
	for _, c := range []struct {
		status                    int
		request, body, read, text string
	}{
		{200, "PATCH /cluster/properties", both, "/cluster/properties", `"mine"`},
		{200, "PATCH /groups/Shop/properties", both, "/groups/Shop", `"new"`},
		{200, "PATCH /nodes/N1/properties", both, "/nodes/N1/properties", `"mine"`},
		{200, "PATCH /resources/app/properties", both, "/resources/app", `"new"`},
		{400, "PATCH /groups/Shop/properties", `{"common":{"Description":"x"},"private":{"NeedsAttributes":["=="]}}`, "/groups/Shop", `"new"`},
		{201, "POST /groups", `{"name":"G","private":{"CleanStopTime":700}}`, "/groups/G/properties", `"value":700`},
		{409, "POST /groups", `{"name":"g"}`, "/groups/G", `"G"`},
		{200, "PATCH /groups/G", `{"name":"H"}`, "/groups", `"H"`},
		{201, "POST /resource-types", `{"name":"T","handler":"t","displayName":"Tea"}`, "/resource-types/T", `"Tea"`},
		{200, "PATCH /resource-types/T/properties", `{"common":{"Name":"Tee"},"private":{"A:dword":1}}`, "/resource-types/T", `"Tee"`},
		{201, "POST /resources", `{"name":"x","type":"T","group":"H"}`, "/resources?type=t", `"x"`},
		{409, "DELETE /resource-types/T", "", "/resource-types", `"T"`},
		{204, "DELETE /resources/x", "", "/resources?type=T", "[]"},
		{204, "DELETE /resource-types/T", "", "/resource-types", `"nodes":["N1"]`},
		{200, "PATCH /networks/Cluster%20Network%201", `{"name":"LAN"}`, "/interfaces?network=lan", `"LAN"`},
		{200, "PUT /resources/app/secrets/Environment.KEY", `{"value":"hush"}`, "/resources/app/secrets", `{"name":"Environment.KEY","lost":false}`},
		{400, "PUT /resources/app/secrets/Environment.KEY", `{}`, "/resources/app/secrets", "KEY"},
		{400, "PUT /resources/app/secrets/CommandLine", `{"value":"hush"}`, "/resources/app/properties", "/bin/app"},
		{404, "DELETE /resources/app/secrets/CommandLine", "", "/resources/app/properties", "/bin/app"},
		{200, "DELETE /resources/app/secrets/environment.key", "", "/resources/app/secrets", "[]"},
		{201, "POST /resources", `{"name":"y","type":"Generic Application","group":"H"}`, "/resources/y", `"group":"H"`},
		{200, "POST /resources/y/regroup", `{"group":"shop"}`, "/groups/Shop", "PartialOnline"},
		{204, "DELETE /groups/Shop?force=true", "", "/history?group=shop", "placed Shop"},
	} {
		dry, status := c.request+"?dryRun=true", c.status
		if strings.Contains(c.request, "?") {
			dry = c.request + "&dryRun=true"
		}
		if status < 300 {
			status = 204
		}
		before, audited := u.registryState(), strings.Count(u.auditLog.String(), `"outcome"`)
		u.want(status, dry, c.body)
		if strings.Count(u.auditLog.String(), `"outcome"`) != audited || u.registryState() != before {
			t.Errorf("%s has changed the cluster or the audit log", dry)
		}
		u.want(c.status, c.request, c.body)
		u.await("GET "+c.read, c.text)
		if strings.Contains(u.registryState()+u.auditLog.String(), "hush") {
			t.Errorf("%s reveals the secret", c.request)
		}
	}
	u.want(404, "GET /history?group=Never", "")
	u.want(400, "DELETE /groups/H?dryRun=yes", "", "true or false")
}

func TestListFilters(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	for path, want := range map[string][]string{
		"/resources?group=shop&node=1":              {"app", "db"},
		"/resources?type=network%20name":            {"Cluster Name"},
		"/resources?type=Network%20Name&group=Shop": nil,
		"/interfaces?node=n1":                       {"N1 - Ethernet"},
	} {
		var found []struct{ Name string }
		u.ok(json.Unmarshal([]byte(u.want(200, "GET "+path, "")), &found))
		var got []string
		for _, o := range found {
			got = append(got, o.Name)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	u.want(200, "GET /groups?owner=N1", "", "Shop")
	u.want(404, "GET /groups?owner=N9", "", "N9")
}

func TestMoreForecasts(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	u.want(200, "PATCH /groups/Shop/properties", `{"private":{"NeedsAttributes":["!disk"]}}`)
	for _, c := range []struct {
		status     int
		body, text string
	}{
		{200, `{"event":"set","resource":"app","common":{"RestartDelay":5}}`, `"groups":[]`},
		{200, `{"event":"set","common":{"QuarantineThreshold":7}}`, `"groups":[]`},
		{400, `{"event":"set","group":"Shop","common":{"Priority":3001}}`, "3000"},
		{400, `{"event":"set","group":"Shop","node":"N1","common":{"Description":""}}`, "at most one"},
		{400, `{"event":"drain","node":"N1","common":{}}`, "only the event set"},
		{200, `{"event":"attribute","node":"N1","attributes":{"disk":"slow"}}`, `"group":"Shop"`},
		{400, `{"event":"attribute","node":"N1","attributes":{"a b":"c"}}`, "invalid attribute name"},
		{200, `{"event":"resource-fail","resource":"app"}`, `"state":"Failed"`},
		{200, `{"event":"evict","node":"N1"}`, `"keepsQuorum":false,"refused"`},
		{404, `{"event":"witness-down"}`, "no witness"},
	} {
		u.as("reader").want(c.status, "POST /whatif", c.body, c.text)
	}
	u.want(200, "GET /groups/Shop", "", `"state":"Online"`)
	u.want(200, "GET /nodes/N1/why", "", `"state":"Up"`, `"event":"up"`)

	// On one node no property moves a group, so check what the planner is asked.
	group, err := u.admin.Find(schema.ClassGroup, "Shop")
	u.ok(err)
	low := registry.EncodeDWord(1000)
	got, err := u.admin.Suppose(group.Object, []proplist.Property{proplist.One("priority", proplist.SyntaxDWord, low)})
	want := []query.Setting{{Object: "Groups", ID: group.ID, Name: "Priority", Type: uint32(registry.TypeDWord), Data: low}}
	if u.ok(err); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestMergedOutput(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	u.want(200, "GET /resources/app/merged-output", "", `"node":"N1"`, `"text":"hello"`, `"next":"1:1.6"`)
	u.want(200, "GET /resources/app/merged-output?from=1:1.6", "", `"next":"1:1.12"`)
	u.want(400, "GET /resources/app/merged-output?from=1.6", "", "earlier page")
}

func FuzzOutputCursors(f *testing.F) {
	f.Add("1:2.40,2:1.0")
	f.Fuzz(func(t *testing.T, text string) {
		all, err := parseOutputCursors(text)
		if again, _ := parseOutputCursors(all.String()); err == nil && !maps.Equal(all, again) {
			t.Errorf("%v became %v", all, again)
		}
	})
}
