package httpapi

import (
	"context"
	"errors"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/resmon"
)

// inert is want for a request that must commit nothing. The engine may commit changes of its own.
func (u *user) inert(status int, request, body string, texts ...string) {
	u.Helper()
	w := u.db.Watch(u.db.Stable())
	defer w.Close()
	u.want(status, request, body, texts...)
	noWait, cancel := context.WithCancel(u.Context())
	cancel()
	for {
		change, err := w.Next(noWait)
		if errors.Is(err, context.Canceled) {
			return
		}
		if u.ok(err); change.Who.SID != "" {
			u.Errorf("%s %s has committed a change: %+v", request, body, change.Who)
		}
	}
}

// guarded checks that a change does nothing for a reader, in a dry run or with a wrong ETag. Then
// it makes the change with the ETag of path, and checks that this tag is outdated.
func (u *user) guarded(path, request, body string, texts ...string) {
	u.Helper()
	dry := request + "?dryRun=true"
	if strings.Contains(request, "?") {
		dry = request + "&dryRun=true"
	}
	reader := u.as("reader")
	current := u.with("If-Match", reader.tag("GET "+path, ""))
	reader.inert(403, request, body)
	u.with("If-Match", `"other"`).inert(412, request, body)
	current.inert(2, dry, body)
	current.want(2, request, body, texts...)
	current.want(4, "GET "+path, "")
}

func cloneBody(name, more string) string {
	return `{"name":"` + name + `","type":"generic application","private":{"CommandLine":"/bin/a"}` + more + `}`
}

func TestCloneSettings(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.await("GET /overview", `"well":true`)
	u.inert(204, "POST /clones?dryRun=true", cloneBody("mount", ""))
	u.want(201, "POST /clones", cloneBody("mount", ""), `"state":"Offline"`)
	u.inert(409, "POST /clones", cloneBody("MOUNT", ""), "already exists")
	u.inert(400, "POST /clones", cloneBody(`a\\b`, ""))
	u.inert(400, "POST /clones", `{"name":"x"}`, "field type")
	u.inert(400, "POST /clones", cloneBody("x", `,"promotedMax":1`), "cannot be promoted")
	u.inert(404, "POST /clones", cloneBody("x", `,"needsClones":["none"]`), "there is no clone")
	u.want(201, "POST /clones", cloneBody("proxy", `,"needsClones":["MOUNT"]`), `"needsClones":["mount"]`)
	u.want(404, "GET /clones/mount%5CTemplate", "", "there is no clone")

	u.inert(400, "PATCH /clones/mount", `{"notify":true,"needsClones":["proxy"]}`, "wait for itself")
	u.inert(404, "PATCH /clones/proxy", `{"needsClones":[],"nodes":["N9"]}`, "N9")
	u.inert(400, "PATCH /clones/mount", `{"common":{"PersistentState":1}}`, "PersistentState")
	u.inert(400, "PATCH /clones/mount", `{"type":"Generic Script"}`, "unknown field")
	u.guarded("/clones/mount", "PATCH /clones/Mount", `{"nodes":["n1"],"common":{"RestartThreshold":7},"private":{"Extra:string":"a"}}`, `"nodes":["N1"]`)
	u.guarded("/clones/mount/properties", "PATCH /clones/mount", `{"private":{"Extra":"second"}}`)
	for _, path := range []string{"/clones/mount", "/resources/mount-N1"} {
		u.want(200, "GET "+path+"/properties", "", `"value":7`, `"value":"second"`)
	}
	u.inert(409, "DELETE /clones/mount", "", "needs clone")
	u.guarded("/clones/proxy", "DELETE /clones/proxy", "")
}

func TestCloneSecrets(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.await("GET /overview", `"well":true`)
	seen := u.want(201, "POST /clones", cloneBody("app", `,"secrets":{"Environment.KEY":"hush-1"}`))
	u.guarded("/clones/app", "PATCH /clones/app", `{"private":{"Environment.KEY":"hush-2"}}`) // it stays a secret
	seen += u.want(200, "GET /clones/app/properties", "", "Environment.KEY", `"concealed":"secret"`)
	if seen += u.auditLog.String() + strings.ReplaceAll(u.registryState(), "\x00", ""); strings.Contains(seen, "hush") {
		t.Errorf("the secret is readable in %s", seen)
	}
	u.want(200, "PATCH /clones/app", `{"private":{"Password:string":"hush-3"}}`)
	if got := u.as("reader").want(200, "GET /clones/app/properties", "", "Password"); strings.Contains(got, "hush") {
		t.Errorf("a reader gets %s", got)
	}
	u.inert(400, "PATCH /clones/app", `{"secrets":{"Environment.KEY":""}}`, "needs a value")
	u.inert(400, "PATCH /clones/app", `{"secrets":{"CommandLine":"x"}}`, "cannot be a secret")
	u.inert(400, "PATCH /clones/app", `{"private":{"Environment.B:string":"a"},"secrets":{"Environment.B":"b"}}`, "twice")
	u.inert(404, "PATCH /clones/app", `{"secrets":{"CommandLine":null}}`, "no secret")
	u.want(200, "PATCH /clones/app", `{"secrets":{"environment.key":null}}`)
	u.want(200, "GET /resources/app-N1/secrets", "", "[]")
}

func TestCloneActions(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.await("GET /overview", `"well":true`)
	u.want(201, "POST /clones", cloneBody("app", `,"common":{"RestartAction":0}`))
	u.monitor.Script(func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Fail: c.Kind == resmon.Online} })
	u.want(409, "POST /clones/app/online?wait=30", "", `"wait":"failed"`, "app-N1 is Failed")
	u.monitor.Script(func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{} })
	u.guarded("/clones/app", "POST /clones/app/offline?wait=30", "", `"state":"Offline"`)
	u.guarded("/clones/app", "POST /clones/app/online?wait=30", "", `"state":"Online"`)
	u.inert(400, "POST /clones/app/switchover", "", "only a promotable clone")
	u.inert(400, "POST /postgresql/app/restart", "", "not PostgreSQL")
	u.inert(409, "DELETE /clones/app", "", "take it offline first")

	reader := u.as("reader")
	reader.inert(200, "POST /clones/app/whatif", `{"action":"offline"}`, `"group":"app-N1"`, `"state":"Offline"`)
	reader.inert(200, "POST /clones/app/whatif", `{"action":"delete"}`, `"state":"Offline"`)
	reader.want(400, "POST /clones/app/whatif", `{"action":"promote"}`, "with a node")
	u.want(201, "POST /groups", `{"name":"After","dependsOnSet":"app"}`)
	reader.want(200, "POST /clones/app/whatif", `{"action":"delete"}`, `"refused"`, "depends on clone")
	u.inert(409, "DELETE /clones/app?force=true", "", "depends on clone")
	u.want(204, "DELETE /groups/After", "")
	u.guarded("/clones/app", "DELETE /clones/app?force=true", "")
	u.want(404, "GET /groups/app-N1", "")
}

func TestForcedDeletionKeepsCloneThatDoesNotStop(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.want(201, "POST /clones", cloneBody("app", ""))
	u.want(200, "POST /clones/app/online?wait=30", "")
	u.monitor.Script(func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: true} })
	u.want(504, "DELETE /clones/app?force=true&wait=1", "", "is not deleted")
	u.want(200, "GET /clones/app", "", `"wanted":false`)
}

// A switchover between nodes is in conformance/postgresql.
func TestPrimaryOfSimulatedDatabase(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.await("GET /overview", `"well":true`)
	u.ok(u.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return errors.Join(schema.CreateObject(tx, schema.KeyResourceTypes, postgres.Type),
			schema.CreateObject(tx, schema.KeyResourceTypes, clones.RoleType), schema.Touch(tx, schema.ClassResourceType))
	}))
	u.monitor.Answer(func(resmon.ControlRequest) ([]byte, uint32) { return []byte(`{"major":15}`), 0 })
	const body = `{"name":"pg","address":"10.0.0.50/24","common":{"RestartThreshold":7}}`
	u.inert(204, "POST /postgresql?dryRun=true", body)
	u.want(201, "POST /postgresql", body)
	u.want(200, "GET /clones/pg/properties", "", `"value":7`)
	u.await("GET /groups/pg-N1", `"state":"Online"`)
	u.want(409, "POST /clones/pg/switchover", "", "has no primary")
	u.want(409, "POST /postgresql/pg/restart", "", "has no primary")
	u.want(400, "POST /clones/pg/promote", `{"node":"N1"}`, "acceptDataLoss")
	u.want(404, "POST /clones/pg/promote", `{"node":"N9","acceptDataLoss":true}`)
	u.want(204, "POST /clones/pg/promote?dryRun=true", `{"node":"N1"}`)
	u.as("reader").want(200, "POST /clones/pg/whatif", `{"action":"promote","node":"n1"}`, "Every write that N1 lacks is lost")
	u.want(200, "GET /clones/pg", "", `"promoted":[]`)
	u.want(200, "POST /clones/pg/promote?wait=30", `{"node":"n1","acceptDataLoss":true}`, `"node":"N1"`)

	report := postgres.Report{State: postgres.Primary, Alone: true, Run: "1"}
	u.ok(u.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return engine.WriteAttributes(tx, 1, attribute.Reboot, map[string]*string{postgres.ReportAttribute("pg"): new(report.Encode()), "master-pg": new("9")})
	}))
	u.await("GET /groups/pg-primary", `"state":"Online"`)
	u.want(409, "POST /clones/pg/switchover", "", "there is no other")
	u.want(200, "POST /clones/pg/whatif", `{"action":"switchover"}`, `"refused"`, "there is no other")
	u.want(200, "POST /clones/pg/switchover?wait=30", `{"node":"N1"}`, `"node":"N1"`)
	u.inert(409, "DELETE /clones/pg?force=true", "", "remove the dependency first")
	u.want(204, "POST /postgresql/pg/restart?dryRun=true", "")
	u.want(504, "POST /postgresql/pg/restart?wait=1", "", "restarts no further server") // it reports no new run
}
