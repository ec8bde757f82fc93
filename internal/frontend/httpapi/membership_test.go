package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/audit"
	"clusd/internal/cluster/survey"
)

func (nodeEngine) JoinAddress() netip.AddrPort { return netip.MustParseAddrPort("127.0.0.1:3344") }

func TestClusterSettings(t *testing.T) {
	u := newFixture(t).as("admin")
	u.want(400, "PUT /cluster/timing", `{"profile":"quick"}`, "tolerant")
	before, _ := u.do("GET /cluster/timing", "")
	u.header.Set("If-Match", before.Header.Get("ETag"))
	u.want(204, "PUT /cluster/timing?dryRun=true", `{"profile":"tolerant"}`)
	u.want(200, "PUT /cluster/timing", `{"profile":"tolerant"}`)
	u.want(412, "PUT /cluster/timing", `{"profile":"fast"}`)
	u.header.Del("If-Match")
	u.want(200, "GET /cluster/timing", "", `"current":{"profile":"tolerant"`)

	u.want(200, "POST /groups/Cluster%20Group/online?wait=30", "")
	u.want(409, "PUT /cluster/name?dryRun=true", `{"name":"C2"}`, "offline first")
	u.want(200, "POST /cluster/shutdown?dryRun=true", "", `"group":"Cluster Group"`, `"state":"Offline"`)
	u.want(200, "POST /groups/Cluster%20Group/offline?wait=30", "")
	u.want(400, "PUT /cluster/name", `{"name":"n1"}`, "a node has this name")
	u.want(200, "PUT /cluster/name", `{"name":"C2"}`)
	u.want(200, "GET /cluster", "", `"name":"C2"`)
}

func TestMembershipOfOneNode(t *testing.T) {
	u := newFixture(t).as("admin")
	u.want(400, "PUT /nodes/N1/vote", `{}`, "enabled")
	u.want(200, "PUT /nodes/N1/vote?dryRun=true", `{"enabled":false}`, `"vote":true,"assigned":false`)
	u.want(200, "GET /quorum", "", `"assigned":true`)
	u.want(204, "PUT /nodes/N1/vote", `{"enabled":false}`)
	u.want(200, "GET /quorum", "", `"vote":true,"assigned":false`)
	u.want(400, "POST /nodes/N1/evict?dryRun=yes", "", "true or false")
	for _, query := range []string{"", "?dryRun=true"} {
		u.want(409, "POST /nodes/N1/evict"+query, "", "ERROR_CANT_EVICT_ACTIVE_NODE")
		u.want(409, "POST /nodes/N1/fence"+query, "", "cannot be fenced")
	}
	u.want(200, "GET /nodes/N1/fence", "", "{}")
	u.want(200, "POST /nodes/N1/clear-quarantine", "")
	u.want(409, "POST /nodes/N1/cancel-drain", "", "drain")
	for _, name := range []string{"evictNode", "fenceNode", "cancelDrain", "setWitness", "shutDownCluster"} {
		u.served[name] = true // see TestHTTPMembership in conformance/management
	}
}

func TestWitnessInput(t *testing.T) {
	u := newFixture(t).as("admin")
	for body, want := range map[string]string{
		`{"kind":"machine"}`: "join-tokens",
		`{"kind":"Share","location":"/w","secret":"hunter2"}`:             "takes no user name",
		`{"kind":"share","location":"//127.0.0.1/w","secret":"hunter2"}`:  "needs a user name",
		`{"kind":"share","location":"//ann:hunter2@127.0.0.1/w"}`:         "must not contain",
		`{"kind":"cloud","location":"https://127.0.0.1/a/c?sig=hunter2"}`: "location",
		`{"kind":"disk"}`:                     "without a file system",
		`{"resource":"w","secret":"hunter2"}`: "excludes",
	} {
		if got := u.want(400, "PUT /quorum/witness", body, want) + u.auditLog.String(); strings.Contains(got, "hunter2") {
			t.Errorf("the secret is in %s", got)
		}
	}
	u.want(409, "PUT /quorum/witness", `{"resource":"Cluster Name"}`, "cannot be the witness")
	u.as("reader").want(200, "GET /quorum/witness", "", `"kind":"none"`)
	u.want(200, "DELETE /quorum/witness?dryRun=true", "", `"keepsQuorum":true`)
	u.want(204, "DELETE /quorum/witness", "")
}

func TestJoinTokens(t *testing.T) {
	u := newFixture(t).as("admin")
	for _, body := range []string{
		`{"lifeSeconds":0}`, `{"lifeSeconds":86401}`, `{"lifeSeconds":18446744075}`, `{"node":"N2"}`,
		`{"node":"a;b","address":"127.0.0.2"}`, `{"node":"N2","address":"::1"}`,
	} {
		u.want(400, "POST /join-tokens", body)
	}
	var got joinToken
	u.ok(json.Unmarshal([]byte(u.want(201, "POST /join-tokens", `{"node":"N2","address":"127.0.0.2"}`)), &got))
	if want := "clusd join 127.0.0.1:3344 --node N2 --addr 127.0.0.2 --token " + got.Token; got.Command != want {
		t.Errorf("got %q, want %q", got.Command, want)
	}
	if log := u.auditLog.String(); strings.Contains(log, got.Token) || !strings.Contains(log, "create a join token for 1h") {
		t.Errorf("audit log: %s", log)
	}
	u.ok(u.admin.Update(func(tx *registry.Tx) (err error) {
		for i := range 255 {
			err = errors.Join(err, tx.SetHidden(registry.HiddenToken+strconv.Itoa(i), []byte{1}))
		}
		return err
	}))
	u.want(409, "POST /join-tokens", "", "revoke them")
	u.want(204, "DELETE /join-tokens", "")
	u.want(201, "POST /join-tokens", "")
}

func TestLogRoutes(t *testing.T) {
	f := newFixture(t)
	source := &survey.Source{
		Node: "N1", Version: "1.2", Started: time.Now(),
		Log:        func() []string { return []string{`{"time":"2020-01-01T12:00:00Z","message":"moved","group":"Web"}`} },
		AuditFiles: func() ([]iter.Seq[audit.Entry], error) { return nil, nil },
		History: func(context.Context) ([]audit.Entry, error) {
			return []audit.Entry{{Time: time.Now(), Who: registry.Who{User: "a\x1bb"}}}, nil
		},
	}
	reader := f.as("reader")
	reader.want(200, "GET /log", "", `"missing":[{"node":"N1","reason":"the node is starting"}]`)
	f.db.OnAsked(source.Handler(nil))
	reader.want(200, "GET /log?node=n1&since=2020-01-01T13:00:00+01:00", "", `"text":"moved group=Web"`)
	reader.want(200, "GET /log?since=15m", "", `"entries":[]`)
	reader.want(200, "GET /node-processes", "", `"version":"1.2"`)
	reader.want(404, "GET /log?node=N9", "")
	for _, query := range []string{"since=today", "since=1m&until=1h", "limit=1001", "level=loud", "text=" + strings.Repeat("x", 257)} {
		reader.want(400, "GET /log?"+query, "")
	}
	reader.want(403, "GET /audit", "")
	f.as("admin").want(200, "GET /audit", "", `"account":"a�b"`)
}

func FuzzParseMoment(f *testing.F) {
	f.Add("15m")
	f.Add("9999-12-31T23:00:00-02:00")
	f.Fuzz(func(t *testing.T, text string) {
		at, refused := parseMoment("since", text, time.Now())
		if _, err := json.Marshal(at); refused == nil && err != nil {
			t.Errorf("%q cannot be sent to a node: %v", text, err)
		}
	})
}
