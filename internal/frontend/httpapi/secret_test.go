package httpapi

import (
	"strings"
	"testing"
)

func TestSecretsAndPasswords(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	admin, reader := f.as("admin"), f.as("reader")
	admin.want(201, "POST /groups", `{"name":"G"}`)
	admin.want(201, "POST /resources", `{"name":"db","group":"G","type":"Generic Application",
		"private":{"Environment.Login:secret":"planted-1","password:string":"planted-2","Environment":["TOKEN=planted-3"]}}`)
	if got := admin.want(200, "GET /resources/db/properties", "", "planted-2", "planted-3", `"concealed":"secret"`); strings.Contains(got, "planted-1") {
		t.Errorf("the secret reads back: %s", got)
	}
	reader.want(200, "GET /resources/db/properties", "", `"TOKEN=(hidden)"`, `"concealed":"hidden"`)
	for _, request := range []string{"GET /resources/db/properties", "GET /resources/db", "GET /resources", "GET /groups/G", "GET /history"} {
		if got := reader.want(200, request, ""); strings.Contains(got, "planted") {
			t.Errorf("%s: %s", request, got)
		}
	}
	if strings.Contains(f.auditLog.String(), "planted") {
		t.Errorf("the audit log has a password: %s", &f.auditLog)
	}
}
