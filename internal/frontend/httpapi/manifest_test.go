package httpapi

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"filippo.io/age"

	"clusd/failover/engine/fakemon"
	"clusd/internal/frontend/manifest"
	"clusd/msrpc"
	"clusd/opnums"
	"clusd/resmon"
)

// webManifest has a secret and a password. Both begin with "planted".
const webManifest = `groups:
- name: Web
  state: online
  resources:
  - name: httpd
    type: Generic Application
    properties:
      CommandLine: /bin/httpd
      Environment: [DB_PASSWORD=planted-plain]
      Environment.LOGIN:secret: planted-secret
`

// interceptor is ClusAPI with a hook before the next call that brings a group online.
type interceptor struct {
	msrpc.Handler
	beforeOnline atomic.Pointer[func()]
}

func (i *interceptor) Serve(c *msrpc.Call) error {
	const onlineGroup, onlineGroupEx = 49, 130
	if c.Opnum == onlineGroup || c.Opnum == onlineGroupEx {
		if hook := i.beforeOnline.Swap(nil); hook != nil {
			(*hook)()
		}
	}
	return i.Handler.Serve(c)
}

// withClusAPI returns an administrator of a node that also serves ClusAPI.
func withClusAPI(t *testing.T) (*user, *interceptor) {
	t.Helper()
	calls := &interceptor{}
	serve := func(cfg *Config) {
		interfaces, err := opnums.New(opnums.Config{DB: cfg.DB, Engine: cfg.Engine, Cluster: cfg.Cluster, NodeName: "N1", Audit: cfg.HTTP.Audit})
		if err != nil {
			t.Fatal(err)
		}
		calls.Handler, interfaces[0].Handler = interfaces[0].Handler, calls
		if cfg.ClusAPI, err = msrpc.NewServer(msrpc.Config{Interfaces: interfaces}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cfg.ClusAPI.Shutdown(context.Background()) })
	}
	u := newFixture(t, withClusterAccounts, func(c *fixtureConfig) {
		addAccounts := c.server
		c.server = func(cfg *Config) {
			addAccounts(cfg)
			serve(cfg)
		}
	}).browser("admin")
	u.await("GET /overview", `"well":true`)
	return u, calls
}

func (u *user) plan(request, body string) (p planReport) {
	u.Helper()
	u.ok(json.Unmarshal([]byte(u.want(200, request, body)), &p))
	return p
}

func (u *user) lacksPlanted(texts ...string) {
	u.Helper()
	for _, text := range append(texts, u.auditLog.String()) {
		if strings.Contains(text, "planted") {
			u.Errorf("a secret is in %s", text)
		}
	}
}

func TestApply(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	u = u.with("Content-Type", "application/yaml")
	before := u.registryState()
	preview := u.plan("POST /apply?dryRun=true", webManifest)
	if !preview.Changed || u.registryState() != before || strings.Contains(u.auditLog.String(), "applyManifest") {
		t.Fatalf("the dry run has no steps, has changed the cluster or is audited: %+v", preview)
	}
	previewed := u.with("If-Match", preview.Revision)
	previewed.want(412, "POST /apply", strings.Replace(webManifest, "/bin/httpd", "/bin/other", 1), `"plan":{"changed":false`, "/bin/other")
	got := previewed.want(200, "POST /apply?wait=60", webManifest, `"changed":true`)
	if strings.Count(got, `"status":"done"`) != len(preview.Steps) {
		t.Errorf("not all steps are done: %s", got)
	}
	u.want(200, "GET /groups/Web", "", `"state":"Online"`)
	previewed.want(412, "POST /apply", webManifest)
	u.want(200, "POST /apply", webManifest, `"changed":false`, `"steps":[]`)
	u.want(200, "POST /apply", u.want(200, "GET /export?group=web", "", "LOGIN is a secret"), `"changed":false`)
	u.want(404, "GET /export?group=None", "", "None")

	rotated := strings.Replace(webManifest, ":secret: planted-secret", ":string: planted-other", 1)
	u.lacksPlanted(got, u.want(200, "POST /apply", rotated, `"changed":true`, "ERROR_RESOURCE_PROPERTIES_STORED"))
	u.want(200, "POST /apply", rotated, `"changed":false`)
	u.want(200, "POST /apply", strings.Replace(webManifest, "planted-secret", `""`, 1), `"changed":false`)
	audited := false
	for line := range strings.Lines(u.auditLog.String()) {
		audited = audited || strings.Contains(line, "OnlineGroup") && strings.Contains(line, `"user":"admin"`) && strings.Contains(line, `"127.0.0.1:`)
	}
	if !audited {
		t.Errorf("the audit log does not name the caller of a step:\n%s", &u.auditLog)
	}
}

func TestApplyAsReader(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	u.want(200, "POST /apply", webManifest)
	u.want(201, "POST /accounts", accountBody("deploy", "all"))
	var token struct{ Secret string }
	u.ok(json.Unmarshal([]byte(u.want(201, "POST /tokens", `{"name":"check","account":"deploy","access":"read"}`)), &token))
	for _, reader := range []*user{u.as("reader"), u.as("").with("Authorization", "Bearer "+token.Secret)} {
		reader.want(403, "POST /apply", webManifest)
		reader.want(403, "POST /apply?dryRun=false", webManifest)
		right := reader.want(200, "POST /apply?dryRun=true", webManifest)
		if wrong := reader.want(200, "POST /apply?dryRun=true", strings.ReplaceAll(webManifest, "planted", "guess")); wrong != right {
			t.Errorf("a reader can test a guess:\n%s%s", right, wrong)
		}
		u.lacksPlanted(right, reader.want(200, "GET /export", "", "httpd"))
	}
}

func TestApplyRefusesBadInput(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	file := filepath.Join(t.TempDir(), "secret")
	u.ok(os.WriteFile(file, []byte("planted"), 0o600))
	before := u.registryState()
	for _, c := range [][2]string{
		{"", "declares no groups"},
		{"groups:\n- nam: x", "manifest:2"},
		{"groups: [{name: A, preferredOwners: N9}]", "there is no node"},
		{strings.Replace(webManifest, "planted-secret", "{secretFile: "+file+"}", 1), "only in clusctl"},
		{strings.Replace(webManifest, "planted-secret", "{secretEnv: PATH}", 1), "only in clusctl"},
		{"groups: [" + strings.Repeat("a,", 100_000) + "]", "limit of 100000"},
		{"groups: [{name: A, properties: {Description: " + strings.Repeat("a", 2<<20) + "}}]", "4 MiB in one call"},
		{"groups: [&a " + strings.Repeat("a", 1<<16) + strings.Repeat(", *a", 200) + "]", "limit of 8 MiB"},
	} {
		u.want(400, "POST /apply", c[0], c[1])
	}
	u.want(413, "POST /apply", strings.Repeat("#", manifest.MaxRequestBytes+1))
	u.with("Content-Type", "text/plain").want(415, "POST /apply", webManifest)
	u.want(400, "POST /apply?dryRun=yes", webManifest)
	u.want(400, "POST /apply?dryRun=true&wait=1", webManifest)
	for range maxPlanWriters {
		u.server.plans.writers <- struct{}{}
	}
	u.want(429, "POST /apply", webManifest)
	if u.registryState() != before {
		t.Error("the cluster has changed")
	}
}

func TestApplyFailsHalfWay(t *testing.T) {
	t.Parallel()
	u, calls := withClusAPI(t)
	calls.beforeOnline.Store(new(func() { u.send("DELETE /groups/Web?force=true", "") }))
	u.want(409, "POST /apply", webManifest, `"plan":{"changed":true`, `"status":"done"`, `online","status":"failed"`)
	u.want(200, "POST /apply", webManifest, `"changed":true`)
}

func TestApplyReportsTheWait(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	u.monitor.Script(func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Fail: c.Kind == resmon.Online} })
	u.want(409, "POST /apply?wait=60", webManifest+"      RestartAction: 0\n", `"wait":"failed"`, `httpd\" is Failed`, `"changed":true`)
	u.monitor.Script(func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: c.Kind == resmon.Online} })
	defer u.monitor.Release()
	u.want(504, "POST /apply?wait=1", webManifest, `"wait":"timeout"`, `"plan":`)
}

func TestApplyOutlastsItsClient(t *testing.T) {
	t.Parallel()
	u, calls := withClusAPI(t)
	var text strings.Builder
	for i := range 20 { // more groups than workers
		fmt.Fprint(&text, "---\n", strings.NewReplacer("Web", fmt.Sprint("Web", i), "httpd", fmt.Sprint("httpd", i)).Replace(webManifest))
	}
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	calls.beforeOnline.Store(new(func() { disconnect() }))
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, u.url+prefix+"/apply?wait=60", strings.NewReader(text.String()))
	u.ok(err)
	r.Header = u.header.Clone()
	if _, err = u.client.Do(r); err == nil {
		t.Fatal("the client has not disconnected")
	}
	u.await("GET /groups/Web19", `"state":"Online"`)
}

func TestApplyTwiceAtOnce(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	u = u.with("If-Match", u.plan("POST /apply?dryRun=true", webManifest).Revision)
	var statuses [2]int
	var wg sync.WaitGroup
	for i := range statuses {
		wg.Go(func() { statuses[i] = u.send("POST /apply", webManifest) })
	}
	wg.Wait()
	if statuses != [2]int{200, 412} && statuses != [2]int{412, 200} {
		t.Errorf("the statuses are %v", statuses)
	}
}

func TestRestoreObjects(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	declared := strings.Replace(webManifest, "online", "offline", 1)
	u.want(200, "POST /apply", declared)
	backup := `{"archive":"` + base64.StdEncoding.EncodeToString([]byte(u.want(200, "POST /backup", ""))) + `"`
	u.want(200, "POST /backup/diff", backup+"}", `"differences":[]`)
	u.want(204, "DELETE /groups/Web?force=true", "")
	web := backup + `,"groups":["Web"]}`
	preview := u.plan("POST /backup/restore?dryRun=true", web)
	u.want(200, "POST /backup/diff", backup+`,"names":["Web"]}`, `"change":"deleted"`)
	u.lacksPlanted(u.with("If-Match", preview.Revision).want(200, "POST /backup/restore", web, `"changed":true`))
	u.want(200, "POST /apply", declared, `"changed":false`)

	u.want(400, "POST /backup/restore", backup+"}", "say what to restore")
	u.want(404, "POST /backup/restore", backup+`,"groups":["None"]}`, "None")
	u.want(400, "POST /backup/diff", `{"archive":"AAAA"}`, "unencrypted backup")
	other, _ := withClusAPI(t)
	other.want(409, "POST /backup/restore", web, "clusctl import")
}

func TestBackupRecipients(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	identity, err := age.GenerateX25519Identity()
	u.ok(err)
	public := identity.Recipient().String()
	empty := u.with("If-Match", u.tag("GET /backup/recipients", ""))
	u.want(400, "POST /backup/recipients", `{"recipient":"`+identity.String()+`"}`, "private key")
	empty.want(204, "POST /backup/recipients", `{"recipient":"`+public+`"}`)
	u.want(409, "POST /backup/recipients", `{"recipient":"`+public+`"}`, "already")
	u.want(200, "GET /backup/recipients", "", public)
	empty.want(412, "DELETE /backup/recipients/"+public, "")
	u.want(204, "DELETE /backup/recipients/"+public, "")
	u.want(404, "DELETE /backup/recipients/"+public, "", "no such recipient")
}
