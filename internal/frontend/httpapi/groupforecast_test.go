package httpapi

import "testing"

func TestGroupsForecast(t *testing.T) {
	t.Parallel()
	const ask = "POST /whatif/groups"
	u := withShop(t)
	u.want(201, "POST /groups", `{"name":"Mail","online":true,"resources":[{"name":"mail","type":"Generic Application"}]}`)
	u.await("GET /groups/Mail", `"state":"Online"`)
	reader := u.as("reader")
	reader.want(200, ask, `{"action":"offline","groups":["shop","Mail"]}`, `"refusals":[]`,
		`"Mail","from":"N1","to":"N1","state":"Offline"`, `"Shop","from":"N1","to":"N1","state":"Offline"`)
	reader.want(200, ask, `{"action":"move","groups":["Shop","Mail"]}`, `"Shop","message"`, `"Mail","message"`)
	reader.want(200, ask, `{"action":"move","groups":["Shop"],"node":"n1"}`, `"groups":[]`, `"refusals":[]`)
	reader.want(400, ask, `{"action":"online","groups":["Shop"],"node":"N1"}`, "only the action move")
	reader.want(400, ask, `{"action":"online","groups":["Shop","SHOP"]}`, "listed twice")
	reader.want(400, ask, `{"action":"online"}`, "field groups")
	reader.want(400, ask, `{"action":"rain"}`, "rain")
	reader.want(404, ask, `{"action":"online","groups":["None"]}`, "None")
	reader.want(200, "GET /groups/Mail", "", `"state":"Online"`)
}
