package httpapi

import "testing"

func TestRebalanceOneNode(t *testing.T) {
	t.Parallel()
	u := withShop(t)
	reader := u.as("reader")
	reader.want(200, "GET /cluster/rebalance", "", `"moves":[]`, `"name":"N1"`)
	reader.want(403, "POST /cluster/rebalance", "")
	u.want(400, "POST /cluster/rebalance?dryRun=true", "", "dryRun")
	u.want(200, "POST /cluster/rebalance", "", `"moves":[]`)
	u.want(200, "POST /cluster/rebalance?wait=10", "", `"moves":[]`)
}
