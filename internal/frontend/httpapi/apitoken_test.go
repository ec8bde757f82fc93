package httpapi

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/internal/api/access"
)

// bearer creates a token for the account ci, and returns a client that uses it.
func (u *user) bearer(name, level string, seconds int) (_ *user, secret string) {
	u.Helper()
	var token access.Token
	body := fmt.Sprintf(`{"name":%q,"account":"ci","access":%q,"lifetimeSeconds":%d}`, name, level, seconds)
	u.ok(json.Unmarshal([]byte(u.want(201, "POST /tokens", body)), &token))
	script := u.as("")
	script.header.Set("Authorization", "bearer "+token.Secret)
	return script, token.Secret
}

func TestTokenActsUnderItsName(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	u.want(201, "POST /accounts", accountBody("ci", "all"))
	script, secret := u.bearer("deploy", "all", 3600)
	script.want(200, "GET /session", "", `"user":"ci","token":"deploy","access":"all"`)
	script.want(200, "POST /apply", webManifest)
	for _, who := range []string{"ci", "token:deploy", "ci token:deploy"} {
		if events, err := u.db.History(t.Context(), registry.HistoryFilter{Who: who}, 1); err != nil || len(events) == 0 {
			t.Errorf("the history has nothing of %s: %v", who, err)
		}
	}
	u.want(409, "POST /tokens", `{"name":"DEPLOY","account":"ci","access":"read"}`, "exists already")
	kept := u.want(404, "DELETE /tokens/"+secret, "") + u.want(200, "GET /tokens", "", `"createdBy":"admin"`) + u.auditLog.String()
	u.ok(u.db.View(t.Context(), func(tx *registry.Tx) error {
		return tx.EachHidden("", func(name string, data []byte) error { kept += name + string(data); return nil })
	}))
	if strings.Contains(kept, secret) {
		t.Error("an answer, the audit log or the database has the secret")
	}
	u.want(200, "PUT /access/ci", `{"access":"blocked"}`)
	script.want(403, "GET /groups", "")
}

func TestTokenIssuesNoCredential(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.want(201, "POST /accounts", accountBody("ci", "all"))
	script, secret := u.bearer("deploy", "all", 3600)
	open, err := sd.SetAccount(sd.DefaultCluster(), sd.Everyone, sd.ClusterAll, sd.Allow).Marshal()
	u.ok(err)
	for request, body := range map[string]string{
		"POST /tokens":              `{"name":"more","access":"read"}`,
		"POST /accounts":            accountBody("more", "all"),
		"PATCH /accounts/ci":        `{"password":"known"}`,
		"POST /join-tokens":         "",
		"POST /backup/recipients":   `{"recipient":"age1"}`,
		"PUT /access/Everyone":      `{"access":"all"}`,
		"PATCH /cluster/properties": fmt.Sprintf(`{"common":{"Security Descriptor":"%x"}}`, open),
	} {
		script.want(403, request, body, "an API token cannot")
	}
	script.want(401, "POST /session", "", "cannot open a session")
	u.as("").want(401, "POST /session", `{"user":"ci","password":"`+secret+`"}`)
}

// The read-only token of an administrator gets what a reader gets, also through ClusAPI.
func TestReadOnlyToken(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	u.want(201, "POST /accounts", accountBody("ci", "all"))
	u.want(200, "POST /apply", webManifest)
	script, _ := u.bearer("watch", "read", 3600)
	for pattern := range u.operations() {
		method, path, _ := strings.Cut(pattern, " ")
		need := u.doc.Paths.Value(path).GetOperation(method).Extensions["x-access"]
		if path != "/session" && path != "/whatif" && need != "read" && (need != nil || method != http.MethodGet) {
			script.want(403, samples.Replace(pattern), "", "read-only")
		}
	}
	script.want(403, "POST /apply", webManifest)
	u.want(200, "GET /export", "", "planted-plain")
	u.lacksPlanted(script.want(200, "GET /export", "", "httpd"), script.want(200, "GET /resources/httpd/properties", "", "DB_PASSWORD"))
}

func TestTokenEnds(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.want(201, "POST /accounts", accountBody("ci", "all"))
	for _, steps := range [][][2]string{
		{{"DELETE /tokens/T"}},
		{{"PATCH /accounts/ci", `{"password":"new"}`}},
		{{"PATCH /accounts/ci", `{"disabled":true}`}, {"PATCH /accounts/ci", `{"disabled":false}`}},
		{{"DELETE /accounts/ci"}, {"POST /accounts", accountBody("ci", "all")}},
	} {
		script, _ := u.bearer("t", "all", 3600)
		u.want(204, steps[0][0]+"?dryRun=true", steps[0][1])
		stream := script.events()
		stream.until("state", "")
		for _, step := range steps {
			u.want(2, step[0], step[1])
		}
		script.want(401, "GET /groups", "", "revoked")
		stream.until("error", "revoked")
	}
	script, _ := u.bearer("t", "all", 1)
	u.await("GET /tokens", `"expired":true`)
	for range 7 { // with the 4 above, one more than the throttle lets pass
		script.want(401, "GET /groups", "", "expired at")
	}
	if u.server.cfg.HTTP.Throttle.Before(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}) == 0 {
		t.Error("refused tokens are not throttled")
	}
}
