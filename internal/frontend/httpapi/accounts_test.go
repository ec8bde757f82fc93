package httpapi

import (
	"errors"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/internal/api/access"
	"clusd/internal/cluster/accounts"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// withClusterAccounts lets the cluster's accounts log on with their passwords.
func withClusterAccounts(c *fixtureConfig) {
	c.server = func(cfg *Config) {
		d := accounts.NewDirectory(cfg.Accounts, zerolog.Nop())
		d.Attach(cfg.DB)
		cfg.Accounts, cfg.HTTP.Mechanisms[auth.TypeNTLM] = d, auth.NewNTLM(d, auth.Target{NetBIOSName: "N1"})
	}
}

func accountBody(name, level string) string {
	return `{"name":"` + name + `","password":"` + password + `","access":"` + level + `"}`
}

func TestAccounts(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withClusterAccounts)
	u := f.browser("admin")
	empty := u.want(200, "GET /access", "")
	u.want(204, "POST /accounts?dryRun=true", accountBody("Änne", "read"))
	u.want(200, "GET /accounts", "", "[]")
	u.want(201, "POST /accounts", accountBody("Änne", "read"), `"changed":true`)
	u.want(201, "POST /accounts", accountBody("änne", "read"), `"changed":false`)
	u.want(200, "GET /accounts", "", `"name":"Änne"`, `"access":"read"`)
	anne := f.browser("änne")
	anne.want(200, "GET /access", "", `"account":"Änne"`, `"effective":"read"`)
	u.want(200, "PUT /access/ÄNNE", `{"access":"all"}`, `"effective":"all"`)
	anne.want(200, "GET /accounts", "")
	u.want(200, "PUT /access/änne", `{"access":"blocked"}`, `"blocked":true,"effective":"none"`)
	u.want(400, "POST /accounts", accountBody("änne", "read"), "blocks it")
	anne.want(403, "GET /session", "")
	u.want(200, "DELETE /access/änne", "", empty)
	u.want(201, "POST /accounts", accountBody("änne", "read"), `"changed":true`)

	u.want(200, "PATCH /accounts/änne", `{"disabled":true}`, `"changed":true`)
	anne.want(401, "GET /session", "")
	f.as("änne").want(401, "GET /session", "")
	u.want(200, "PATCH /accounts/änne", `{"disabled":false,"password":"planted"}`)
	u.want(200, "PATCH /accounts/änne", `{"disabled":false,"password":"planted"}`, `"changed":false`)
	anne.want(200, "POST /session", `{"user":"änne","password":"planted"}`)
	u.want(200, "DELETE /accounts/änne", "")
	anne.want(401, "GET /session", "")
	u.want(200, "GET /access", "", empty)
	if log := f.auditLog.String(); strings.Contains(log, "planted") || !strings.Contains(log, "change user änne (set password, enable)") {
		t.Errorf("the audit log has a password, or lacks the change:\n%s", log)
	}
	for _, open := range []string{"D:(A;;GA;;;AU)", "D:NO_ACCESS_CONTROL"} {
		u.want(200, "PATCH /access", `{"sddl":"`+open+`"}`, "O:BAG:BAD:")
		u.want(400, "POST /accounts", accountBody("viewer", "read"), "would not be read-only")
	}
	u.want(200, "GET /accounts", "", "[]")
}

func TestAccountSlips(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withClusterAccounts)
	f.as("admin").want(201, "POST /accounts", accountBody("ann", "all"))
	u := f.browser("ann")
	response, _ := u.do("GET /accounts", "")
	for _, c := range []struct {
		status              int
		request, body, text string
	}{
		{400, "DELETE /accounts/ANN", "", "your own account"},
		{400, "PATCH /accounts/ann", `{"disabled":true,"password":"new"}`, "your own account"},
		{400, "PUT /access/ann", `{"access":"blocked"}`, "your own account"},
		{400, "DELETE /access/BUILTIN%5CAdministrators", "", "your own account"},
		{400, "PATCH /access", `{"sddl":"D:"}`, "your own account"},
		{400, "PATCH /access", `{"sddl":"D:(A;;XX;;;BA)"}`, "from character 3"},
		{400, "PATCH /accounts/ann", `{"password":""}`, "passwords must have"},
		{400, "PATCH /accounts/ann", `{}`, "empty"},
		{400, "PUT /access/ann", `{}`, "read, all or blocked"},
		{404, "PUT /access/bob", `{"access":"read"}`, "account of the cluster"},
		{404, "DELETE /accounts/bob", "", "no such user"},
		{409, "POST /accounts", accountBody("Admin", "read"), "users.json"},
		{409, "POST /accounts", accountBody("ann", "read"), "exists"},
		{400, "POST /accounts", accountBody("bob", ""), "needs either"},
		{400, "POST /accounts", accountBody("S-1-1-0", "read"), "must not be SIDs"},
		{400, "POST /accounts", accountBody("ann token:ci", "read"), "must not contain"},
		{400, "POST /tokens", `{"name":"a b","access":"read"}`, "invalid token name"},
		{400, "POST /tokens", `{"name":"a"}`, "read or all"},
		{400, "POST /tokens", `{"name":"a","access":"read","lifetimeSeconds":0}`, "366 days"},
		{400, "POST /tokens", `{"name":"a","access":"read","lifetimeSeconds":9223372036854775807}`, "366 days"},
		{404, "POST /tokens", `{"name":"a","access":"read","account":"admin"}`, "cluster database"},
	} {
		u.want(c.status, c.request, c.body, c.text)
	}
	u.header.Set("If-Match", response.Header.Get("ETag"))
	u.want(201, "POST /accounts", accountBody("bob", "all"))
	u.want(412, "DELETE /accounts/bob", "")
	u.want(412, "PUT /access/bob", `{"access":"blocked"}`)
	u.want(412, "POST /tokens", `{"name":"a","access":"read"}`)
}

// An administrator who is shut out during a request cannot shut the other one out in turn.
func TestOneAdministratorRemains(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.browser("admin")
	u.want(201, "POST /accounts", accountBody("last", "all"))
	for name, shutOut := range map[string][2]string{
		"a": {"DELETE /accounts/a"}, "b": {"PATCH /accounts/b", `{"disabled":true}`}, "c": {"PUT /access/c", `{"access":"blocked"}`},
	} {
		added, err := f.admin.AddAccount(&access.NewAccount{Name: name, Password: password, Access: access.All}, func(string) bool { return false })
		f.ok(err)
		token, err := sd.NewToken(added.SID, auth.SIDAdministrators)
		f.ok(err)
		s := f.server.cfg.Cluster.Session(t.Context(), admin.Caller{Who: registry.Who{SID: added.SID}, Token: token})
		f.ok(s.Admit(clusdb.StateReadWrite, admin.LevelAll))
		u.want(200, shutOut[0], shutOut[1])
		_, removal := s.RemoveAccount("last")
		if block := s.SetAccess("last", access.Blocked); !errors.Is(removal, win32.ErrAccessDenied) || !errors.Is(block, win32.ErrAccessDenied) {
			t.Errorf("after %s: %v; %v", shutOut[0], removal, block)
		}
	}
}
