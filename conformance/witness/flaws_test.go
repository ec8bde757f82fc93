//go:build system || long

package witness

import (
	"fmt"
	"strings"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/location"
	"clusd/internal/testkit/storetest"
)

// administerDFS checks that a serious flaw refuses a new witness, and leaves the present one its vote.
func administerDFS(c *cluster) {
	const cause = "NODE1, NODE2: the share belongs to a DFS namespace"
	server := storetest.Samba(c.tb, storetest.Host{IP: nodes.ClientAddress(0), Do: c.Network.Do})
	share := server.Location
	c.setWitness(share)
	server.Stop()
	c.shows("FAILED", "quorum")
	server.ConfigureShare("msdfs root = yes")
	c.shows("healthy, has a vote Problem: "+cause, "quorum")
	c.shows("witness at risk: "+share.Address+" ("+cause, "status")
	c.check(lacks(c.setWitness(share), "Problem: "+cause))

	c.must("quorum", "witness", "--remove")
	c.refuses(share, cause, "use a share outside DFS")
	c.must("resource", "create", "DFS", "--group", "Cluster Group", "--type", location.TypeShare,
		"SharePath="+share.Address, "UserName="+share.User, "Password="+string(share.Key))
	c.must("resource", "online", "DFS", "--wait")
	c.shows("ERROR_NOT_QUORUM_CAPABLE", "quorum", "witness", "DFS")
	c.must("resource", "offline", "DFS", "--wait", "--yes")
	c.must("resource", "delete", "DFS", "--yes")
}

// checkExpiry sets signatures for the Azure witness blob that have ended, end soon, and last.
func checkExpiry(c *cluster, blob location.Location) {
	const metric = "clusd_witness_credentials_expiry_timestamp_seconds"
	until := func(end time.Time) location.Location {
		l := blob
		l.Key = location.Secret(storetest.Signature(c.tb, blob, end)) // clusctl tells it from a key
		return l
	}
	now := time.Now().UTC().Truncate(time.Second)
	ended := until(now.Add(-time.Minute))
	c.refuses(ended, "the shared access signature expired at")
	if out, err := c.clusctl("", "resource", "set", location.TypeCloud, "PrimaryToken="+string(ended.Key)); err == nil {
		c.tb.Errorf("the property took an expired signature:\n%s", out)
	}

	end := now.Add(time.Hour)
	warning := "the shared access signature expires at " + end.Format(time.RFC3339)
	c.check(lacks(c.setWitness(until(end)), "Problem: "+warning, "Warning: NODE1, NODE2: the storage account is Standard_RAGRS"))
	c.shows("Credentials: valid until "+end.Format(time.RFC3339), "quorum")
	c.shows("witness at risk: "+blob.Address+" ("+warning, "status")
	c.shows("Witness at risk: ", "validate")
	c.shows("("+warning, "validate")
	if value, err := c.Nodes[0].Metric(metric); int64(value) != end.Unix() {
		c.tb.Errorf("%s is %v, want %d: %v", metric, value, end.Unix(), err)
	}

	c.setWitness(until(now.AddDate(1, 0, 0)))
	c.wait(func() error {
		out, _ := c.clusctl("", "status")
		if strings.Contains(out, "signature") {
			return fmt.Errorf("the warning stays:\n%s", out)
		}
		return lacks(out, "survives the loss of any one node")
	})
}
