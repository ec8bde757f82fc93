//go:build system || long

package management

import (
	"encoding/base64"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/storetest"
)

// TestWitnessByCIM sets, updates and removes a cloud witness through WS-Management.
func TestWitnessByCIM(t *testing.T) {
	need.Programs(t, python)
	c := start(t, nodes.Options{Timing: "standard"})
	blob := storetest.Azurite(t, storetest.Host{IP: nodes.ClientAddress(0), Do: c.Network.Do}).Location
	w := winrm{c: c, URL: "http://" + c.Nodes[0].Address() + ":5985/wsman"}
	votes := func(want string) {
		t.Helper()
		if err := c.Nodes[0].CheckStatus(want); err != nil {
			t.Error(err)
		}
	}
	update := func(key string) wsRequest {
		return wsCall("UpdateCloudWitnessKey", "ClusterService", "", wsObject{"AccountKey": {key}})
	}
	refused := func(r wsRequest) {
		t.Helper()
		if a := w.send(t, r)[0]; a.Fault == "" && a.Objects[0].text("ReturnValue") == "0" {
			t.Errorf("%+v has succeeded", r)
		}
	}

	refused(update(string(blob.Key)))
	w.must(t, wsCall("CreateCloudWitness", "ClusterService", "", wsObject{
		"AccountName": {blob.User}, "AccountKey": {string(blob.Key)}, "EndpointInfo": {blob.Address},
	}))
	votes("2 of 3 votes needed")
	if got := w.must(t, wsQuery("SELECT QuorumTypeValue FROM MSCluster_Cluster"))[0].Objects[0].text("QuorumTypeValue"); got != "2" {
		t.Errorf("QuorumTypeValue is %s", got)
	}
	refused(update(base64.StdEncoding.EncodeToString([]byte("a wrong key"))))
	w.must(t, update(string(blob.Key)))
	votes("2 of 3 votes needed")
	w.must(t, wsCall("SetNodeMajorityQuorum", "Cluster", nodes.ClusterName, nil))
	votes("1 of 1 votes needed")
}
