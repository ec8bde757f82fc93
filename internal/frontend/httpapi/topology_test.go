package httpapi

import "testing"

func TestAffinityRules(t *testing.T) {
	t.Parallel()
	u := withGroups(t, "A", "B")
	u.want(200, "GET /affinity-rules", "", "[]")
	const rule = `{"name":"apart","type":"DifferentNode","groups":["a"]}`
	u.inert(204, "POST /affinity-rules?dryRun=true", rule)
	tag := u.tag("POST /affinity-rules", rule)
	u.inert(409, "POST /affinity-rules", rule, "exists already")
	u.inert(400, "POST /affinity-rules", `{"name":"x"}`, "SameNode")
	u.inert(400, "PATCH /affinity-rules/apart", `{"type":"far"}`, "SameNode")
	u.inert(404, "PATCH /affinity-rules/apart", `{"soft":true,"addGroups":["B","none"]}`, "none")
	u.inert(404, "PATCH /affinity-rules/none", `{"soft":true}`)
	u.want(201, "POST /affinity-rules", `{"name":"other","type":"SameNode"}`, `"groups":[]`)
	u.with("If-Match", tag).want(200, "GET /affinity-rules/APART", "", `"enabled":true,"soft":false,"groups":["A"]`)
	u.guarded("/affinity-rules/apart", "PATCH /affinity-rules/apart", `{"soft":true,"addGroups":["B"],"removeGroups":["A"]}`, `"soft":true,"groups":["B"]`)
	u.guarded("/affinity-rules/apart", "DELETE /affinity-rules/apart", "")
}

func TestFaultDomains(t *testing.T) {
	t.Parallel()
	u := withGroups(t)
	flat := u.want(200, "GET /fault-domain-xml", "")
	u.inert(204, "POST /fault-domains?dryRun=true", `{"name":"Berlin","type":"Site"}`)
	u.want(201, "POST /fault-domains", `{"name":"Berlin","type":"Site","location":"<here>"}`)
	u.want(201, "POST /fault-domains", `{"name":"R1","type":"Rack","parent":"berlin"}`, `"parent":"Berlin"`)
	u.inert(400, "POST /fault-domains", `{"name":"x","type":"Room"}`, "Site, Rack")
	u.inert(400, "PATCH /fault-domains/Berlin", `{"description":"x","parent":"R1"}`, "cannot be inside")
	u.inert(400, "PATCH /fault-domains/Berlin", `{"name":""}`, "empty")
	u.inert(409, "DELETE /fault-domains/Berlin", "", "still contains")
	u.inert(400, "DELETE /fault-domains/N1", "", "is a node")
	u.guarded("/fault-domains/N1", "PATCH /fault-domains/N1", `{"parent":"Berlin"}`, `"type":"Node"`)
	u.guarded("/fault-domains/Berlin", "PATCH /fault-domains/Berlin", `{"name":"Bonn"}`, `"name":"Bonn"`)
	u.guarded("/fault-domains/R1", "DELETE /fault-domains/R1", "")
	u.want(200, "GET /fault-domains", "", `"name":"N1","parent":"Bonn"`)
	u.inert(400, "PUT /fault-domain-xml", "", "Topology is missing")
	u.guarded("/fault-domain-xml", "PUT /fault-domain-xml", flat, flat)
}

func TestNodeAttributes(t *testing.T) {
	t.Parallel()
	u := withGroups(t)
	const path = "/nodes/n1/attributes"
	u.guarded(path, "PATCH "+path, `{"values":{"Site":"a","old":"1"}}`)
	current := u.with("If-Match", u.tag("GET "+path, ""))
	const untilReboot = `{"lifetime":"reboot","values":{"site":"b"}}`
	current.want(400, "PATCH "+path, untilReboot, "without If-Match")
	u.want(200, "PATCH "+path, untilReboot)
	current.want(200, "PATCH "+path, `{"values":{"site":"c","old":null}}`, "a reboot attribute hides")
	u.want(400, "PATCH "+path, `{"values":{"a":"1","b c":"2"}}`, "invalid attribute name")
	u.want(400, "PATCH "+path, `{"lifetime":"day","values":{"a":"1"}}`, "no lifetime")
	u.want(404, "GET /nodes/N9/attributes", "")
	u.as("reader").want(200, "GET /attributes", "", `[{"name":"N1","reboot":{"site":"b"},"forever":{"site":"c"}}]`)
}
