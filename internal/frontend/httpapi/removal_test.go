package httpapi

import (
	"encoding/json"
	"strings"
	"testing"

	"clusd/failover/engine/fakemon"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/resmon"
)

func TestDeleteDatabase(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	u.as("reader").want(403, "DELETE /postgresql/pg", "")
	u.inert(404, "DELETE /postgresql/none", "")
	u.inert(404, "DELETE /replicated-disks/pg", "", "there is no disk")
	u.inert(204, "DELETE /postgresql/pg?dryRun=true", "")
	tag := u.tag("GET /clones/pg", "")
	u.with("If-Match", tag).want(200, "DELETE /postgresql/pg", "", `"resources":["pg-address","pg-primary"]`, `"groups":["pg-primary"]`)
	for _, path := range []string{"/clones/pg", "/groups/pg-primary", "/groups/pg-N1", "/resources/pg-address"} {
		u.want(404, "GET "+path, "")
	}
}

func TestDeleteDatabaseThatDoesNotStop(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	u.monitor.Script(func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: true} })
	u.want(504, "DELETE /postgresql/pg?wait=1", "", "is not deleted")
	u.want(200, "GET /resources/pg-address", "")
}

func TestDeleteFileServer(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.want(201, "POST /groups", `{"name":"Data"}`)
	u.want(201, "POST /resources", `{"name":"server","group":"Data","type":"File Server"}`)
	u.want(201, "POST /resources", `{"name":"web","group":"Data","type":"Generic Application"}`)
	u.want(200, "POST /groups/Data/online?wait=30", "")
	u.inert(204, "DELETE /fileservers/Data?dryRun=true", "")
	u.want(200, "DELETE /fileservers/Data", "", `"resources":["server"]`)
	u.want(200, "GET /resources/web", "", `"state":"Online"`)
	u.want(404, "DELETE /fileservers/Data", "", "no file server")
}

// A dry run gets the verdict that the servers would give after the change.
func TestDryRunTriesSettings(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	u.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
		var trial postgres.SettingsTrial
		u.ok(json.Unmarshal(r.In, &trial))
		switch settings := strings.Join(trial.Parameters, ","); {
		case r.Code != control.TryPostgreSQLSettings, settings == "work_mem=old":
			return nil, 1 // as an earlier release
		case settings == "work_mem=64mb":
			return []byte(`{"refused":"invalid value"}`), 0
		case settings == "work_mem=busy":
			return []byte(`{"fault":"it has no memory"}`), 0
		}
		return []byte(`{}`), 0
	})
	const request = "PATCH /postgresql/pg/settings?dryRun=true"
	u.inert(409, request, `{"set":["work_mem=64mb"]}`, "would not work on N1: invalid value")
	u.inert(409, request, `{"set":["work_mem=busy"]}`, "could not try the settings: it has no memory")
	u.inert(204, request, `{"set":["work_mem=64MB"]}`)
	u.inert(204, request, `{"set":["work_mem=old"]}`)
}
