//go:build system || long

package resources

import (
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sambadc"
)

// startSuiteLabInDomain is like startSuiteLab for wholeSuiteNodes nodes that have joined a Samba
// domain. The controller runs on the clients' host.
func startSuiteLabInDomain(t *testing.T, clusd string) *suiteLab {
	t.Helper()
	dc := sambadc.Provision(t, nodes.ClientAddress(0).String(), "rpc") // while the nodes start
	lab := startSuiteLabOf(t, clusd, wholeSuiteNodes)
	dc.Start(lab.Network.Clients, "135")
	if _, err := nodes.Output(sambadc.Password, "ip", "netns", "exec", lab.Network.Clients, "env", "CLUSCTL_PASSWORD="+nodes.Password,
		clusctl(), "--host", lab.target.Address(), "--user", nodes.User, "cluster", "domain", "join", sambadc.Domain); err != nil {
		t.Fatal(err)
	}
	lab.WaitProperty(t, "Shop Name", "ObjectGUID", func(guid string) bool { return guid != "" })
	return lab
}
