package httpapi

import (
	"encoding/json"
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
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
