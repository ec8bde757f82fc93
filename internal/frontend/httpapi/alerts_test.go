package httpapi

import (
	"fmt"
	"testing"

	"clusd/internal/api/alert"
)

func TestAlertReceivers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u, reader := f.browser("admin"), f.browser("reader")
	const script = `{"script":"/bin/true"}`
	reader.want(403, "PUT /alerts/receivers/ops", script)
	reader.want(403, "POST /alerts/test", "")
	u.served["testAlerts"] = true // it needs a real node; see TestFrontEndsAgree of clusctl
	u.want(400, "PUT /alerts/receivers/ops", `{"script":"true"}`, "absolute path")
	u.want(204, "PUT /alerts/receivers/ops?dryRun=true", script)
	u.want(404, "DELETE /alerts/receivers/ops", "")
	u.want(204, "PUT /alerts/receivers/ops", `{"mail":{"server":"localhost:587","user":"u","password":"p","from":"a@b","to":["c@d"]}}`)
	u.want(200, "GET /alerts/receivers", "", `"mail":{"server":"localhost:587","user":"u","from":"a@b","to":["c@d"]}`)
	u.want(204, "PUT /alerts/receivers/OPS", `{"webhook":"https://u:p@localhost/token"}`)
	u.want(200, "GET /alerts/receivers", "", `[{"name":"OPS","kind":"webhook","target":"https://localhost","problemsOnly":false}]`)
	u.want(400, "PUT /alerts/receivers/ops", `{"script":"/bin/true","format":"slack"}`, "only a webhook")
	u.want(204, "PUT /alerts/receivers/ops", `{"webhook":"https://localhost/token","format":"teams"}`)
	u.want(200, "GET /alerts/receivers", "", `"format":"teams"`)
	u.want(204, "DELETE /alerts/receivers/ops", "")
	for i := range alert.MaxReceivers {
		u.want(204, fmt.Sprint("PUT /alerts/receivers/r", i), script)
	}
	u.want(400, "PUT /alerts/receivers/more", script, "remove one first")
}
