package httpapi

import (
	"strings"
	"testing"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover/engine"
)

func TestInvalidNamesChangeNothing(t *testing.T) {
	t.Parallel()
	u := newFixture(t).as("admin")
	u.want(201, "POST /groups", `{"name": "Web", "resources": [{"name": "app", "type": "Generic Application"}]}`)
	before := u.want(200, "GET /groups", "") + u.want(200, "GET /resources", "")
	for name, cause := range map[string]string{
		`\u0000x`: "NUL", `Web\u0000copy`: "NUL", `a\nb`: "line break", strings.Repeat("x", 300_000): "has 300000 characters",
	} {
		body := `{"name": "` + name + `"}`
		u.want(400, "POST /groups", body, cause)
		u.want(400, "PATCH /groups/Web", body, cause)
		u.want(400, "PATCH /resources/app", body, cause)
		u.want(400, "POST /groups", `{"name": "New", "resources": [{"name": "`+name+`", "type": "Generic Application"}]}`, cause)
	}
	if after := u.want(200, "GET /groups", "") + u.want(200, "GET /resources", ""); strings.Count(after, `"name"`) != strings.Count(before, `"name"`) {
		t.Errorf("the objects were\n%s\nand are\n%.2000s", before, after)
	}
	u.want(200, "GET /resources/app", "", `"Web"`)
}

// unreadable is an engine with which no resource can be read.
type unreadable struct{ nodeEngine }

func (unreadable) ViewStatus(*registry.Tx, string) (*engine.Status, error) {
	return nil, clusdb.ErrNotReady
}

func TestStoredChangeIsNoError(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.server.cfg.Engine = unreadable{f.server.cfg.Engine.(nodeEngine)}
	u := f.as("admin")
	u.want(204, "POST /resources", `{"name": "app", "type": "Generic Application", "group": "Cluster Group"}`)
	u.want(204, "PATCH /resources/app", `{"name": "renamed"}`)
	u.want(503, "GET /resources/renamed", "")
}
