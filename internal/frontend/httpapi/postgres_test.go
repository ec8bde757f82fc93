package httpapi

import (
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/opnums/win32"
	"clusd/resmon"
)

// database creates a database, which then starts without another request.
func database(u *user) {
	u.ok(u.db.Update(u.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return errors.Join(schema.CreateObject(tx, schema.KeyResourceTypes, postgres.Type), schema.CreateObject(tx, schema.KeyResourceTypes, clones.RoleType),
			schema.Touch(tx, schema.ClassResourceType))
	}))
	answer := func(survey string) {
		u.monitor.Answer(func(resmon.ControlRequest) ([]byte, uint32) { return []byte(survey), 0 })
	}
	defer u.monitor.Answer(nil)
	const body = `{"name":"pg","address":"10.0.0.50/24","port":5433}`
	answer(`{"faults":["port 5433 is in use"]}`)
	u.want(409, "POST /postgresql", body, "N1: port 5433 is in use")
	answer(`{"major":15}`)
	var result postgres.CreateResult
	u.ok(json.Unmarshal([]byte(u.want(201, "POST /postgresql", body)), &result))
	if result.Password == "" || result.Command != "PGPASSWORD="+result.Password+" psql -h 10.0.0.50 -p 5433 -U postgres" {
		u.Errorf("the result is %+v", result)
	}
	u.await("GET /groups/pg-N1", `"state":"Online"`)
	u.want(200, "GET /resources/pg-address", "", "pg-primary")
	if strings.Contains(u.auditLog.String()+u.registryState(), result.Password) {
		u.Error("the password is readable")
	}
}

// simulatedDatabase returns an administrator of the database pg. Its node knows one backup, cannot
// use the repository /bad, and finishes a backup at the second call. Only full backups succeed.
func simulatedDatabase(t *testing.T) *user {
	t.Helper()
	u := newFixture(t).browser("admin")
	u.await("GET /overview", `"well":true`)
	database(u)
	var begun sync.Map
	u.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
		var call postgres.BackupCall
		u.ok(json.Unmarshal(r.In, &call))
		switch _, again := begun.LoadOrStore(call.Token, true); {
		case call.Action == postgres.BackUpNow && !again:
			return []byte(`{"pending":true}`), 0
		case call.Repository.Location == "/bad", call.Action == postgres.BackUpNow && !call.Full:
			return []byte(`{"fault":"it is full"}`), 0
		}
		return []byte(`{"major":15,"backups":[{"label":"1F"}]}`), 0
	})
	u.reportPrimary(postgres.Report{})
	u.await("GET /groups/pg-primary", `"state":"Online"`)
	return u
}

func (u *user) reportPrimary(r postgres.Report) {
	r.State = postgres.Primary
	u.ok(u.db.Update(u.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return engine.WriteAttributes(tx, 1, attribute.Reboot, map[string]*string{postgres.ReportAttribute("pg"): new(r.Encode()), "master-pg": new("9")})
	}))
}

func TestDatabaseReaders(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	const post, body = "POST /postgresql/pg/readers", `{"address":"10.0.0.52/24"}`
	u.as("reader").want(403, post, body)
	u.inert(400, post, `{"address":"ten"}`)
	u.want(200, post, body)
	u.want(200, "GET /resources/pg-readers-address/properties", "", "10.0.0.52")
}

func TestDatabaseSettings(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	const patch = "PATCH /postgresql/pg/settings"
	u.want(409, "GET /postgresql/pg/certificate", "", "no running server")
	u.guarded("/clones/pg", patch, `{"set":["app.a=hush"]}`)
	u.inert(400, patch, `{"set":["fsync=off"]}`, "clusd sets fsync")
	u.inert(404, patch, `{"reset":["jit"]}`, "does not set")
	u.reportPrimary(postgres.Report{
		Authority: "PEM", Settings: postgres.Digest([]string{"app.a=hush", "jit=x"}, nil),
		Findings: []postgres.Finding{{Kind: postgres.SettingRefused, Detail: "jit is no Boolean"}},
	})
	u.as("reader").want(200, "GET /postgresql/pg/certificate", "", `"PEM"`)
	u.want(409, patch+"?wait=30", `{"set":["jit=x"]}`, "N1: jit is no Boolean")
	u.want(504, patch+"?wait=1", `{"reset":["jit"]}`, "has not tried the settings") // the finding is about earlier ones
	u.want(200, "GET /clones/pg", "", `"settingsPending":true`)
	u.reportPrimary(postgres.Report{Settings: postgres.Digest([]string{"app.a=hush"}, []string{"local all all peer"})})
	u.want(200, patch+"?wait=30", `{"addRules":["local all all peer"]}`)
	if log := u.auditLog.String(); !strings.Contains(log, "changeDatabaseSettings") || strings.Contains(log, "hush") {
		t.Errorf("the audit log is\n%s", log)
	}
}

func TestDatabaseBackups(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	const path = " /postgresql/pg/backups"
	u.want(200, "GET"+path, "", `{"backups":[]}`)
	u.want(409, "POST"+path, "", "has no repository")
	u.inert(409, "PATCH"+path, `{"repository":{"location":"/bad"}}`, "N1: it is full")
	u.inert(400, "PATCH"+path, `{"repository":{"location":"/b"},"keep":0}`, "keep takes")
	u.guarded("/clones/pg", "PATCH"+path, `{"repository":{"location":"s3://b","endpoint":"s3.invalid","accessKey":"hush-1","secretKey":"hush-2"}}`)
	seen := u.as("reader").want(200, "GET"+path, "", `"label":"1F"`, `"schedule":"24h"`)
	u.want(202, "POST"+path, "")
	u.want(200, "POST"+path+"?wait=30", `{"full":true}`)
	u.want(409, "POST"+path+"?wait=30", "", `"wait":"failed"`, "it is full")
	const restore = `{"name":"copy","address":"10.0.0.51/24","restore":{"from":"pg"}}`
	u.inert(204, "POST /postgresql?dryRun=true", restore)
	seen += u.want(201, "POST /postgresql", restore, `"command":"psql -h 10.0.0.51 -U postgres",`, `"notRestored":["backups are off`)
	if seen += u.auditLog.String() + strings.ReplaceAll(u.registryState(), "\x00", ""); strings.Contains(seen, "hush") {
		t.Errorf("a key is readable in %s", seen)
	}
	u.guarded("/clones/pg", "POST"+path+"/off", "")
	u.want(200, "GET"+path, "", `{"backups":[]}`)
}

func TestInstanceOfEarlierRelease(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	u.monitor.Answer(func(resmon.ControlRequest) ([]byte, uint32) { return nil, uint32(win32.ErrInvalidFunction) })
	u.inert(409, "PATCH /postgresql/pg/settings", `{"addRules":["local all all peer"]}`, "N1 still runs an earlier release")
	u.inert(409, "PATCH /postgresql/pg/backups", `{"repository":{"location":"/b"}}`, "would ignore BackupRepository")
	u.want(202, "PATCH /postgresql/pg/settings", `{"set":["jit=off"]}`)
}
