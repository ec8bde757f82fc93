//go:build system || long

package clients

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"

	"clusd/internal/testkit/testnode"
)

// States as [MS-CMRP] 3.1.4.2.13 and 3.1.4.2.69 number them.
const (
	resourceOnline  = 2
	resourceOffline = 3
	nodeUp          = 0
	nodeDown        = 1
	nodePaused      = 2
)

// resourceState asks for the state of a resource.
func (s *nodeSession) resourceState(name string) (uint32, error) {
	r, err := s.cli.OpenResource(s.ctx, &clusapi3.OpenResourceRequest{ResourceName: name})
	if r == nil || r.Status != 0 {
		return 0, fmt.Errorf("open %s: %w", name, err)
	}
	state, err := s.cli.GetResourceState(s.ctx, &clusapi3.GetResourceStateRequest{Resource: r.Return})
	if err != nil || state.Return != 0 {
		return 0, fmt.Errorf("state of %s: %+v: %w", name, state, err)
	}
	return state.State, nil
}

// All 13 ClusAPI commands of rpcclient work. Each change goes through one node. The test checks its
// result on another node, which then makes the next change.
func TestRPCClientNodes(t *testing.T) {
	members := startMembers(t)
	setLease(t, members, 120, "30s") // long, because rpcclient does not retry
	at := func(node int, command string) string {
		t.Helper()
		out, err := rpcclient(t, binding(members[node-1].address, "seal"), user+"%"+password, command)
		if err != nil {
			t.Fatalf("node %d: %s: %v\n%s", node, command, err, out)
		}
		return out
	}
	refused := func(node int, command, want string) {
		t.Helper()
		out, err := rpcclient(t, binding(members[node-1].address, "seal"), user+"%"+password, command)
		if err == nil {
			t.Errorf("node %d: %s succeeded", node, command)
		}
		wantLines(t, out, want)
	}
	name := func(node int, want uint32) {
		t.Helper()
		testnode.Wait(t, func() error {
			got, err := members[node-1].connect(t).resourceState("Cluster Name")
			if err == nil && got != want {
				err = fmt.Errorf("node %d: the name is in state %d, want %d", node, got, want)
			}
			return err
		})
		wantLines(t, at(node, "clusapi_get_resource_state 'Cluster Name'"), "rpc_status: WERR_OK")
	}
	second := func(node int, want uint32) {
		t.Helper()
		if got, err := members[node-1].connect(t).stateOf(members[1]); err != nil || got != want {
			t.Errorf("node %d reports NODE2 in state %d, %v, want %d", node, got, err, want)
		}
	}

	wantLines(t, at(1, "clusapi_open_cluster"), "successfully opened cluster", "successfully closed cluster")
	wantLines(t, at(2, "clusapi_get_cluster_name"), "ClusterName: "+clusterName, "NodeName: NODE2")
	refused(3, "clusapi_get_cluster_version", "WERR_CALL_NOT_IMPLEMENTED")
	for i, command := range []string{
		"clusapi_get_cluster_version2", "clusapi_create_enum 1", "clusapi_create_enumex 1", "clusapi_open_resource 'Cluster Name'",
		"clusapi_get_quorum_resource",
	} {
		wantLines(t, at(i%3+1, command), "rpc_status: WERR_OK")
	}

	change := func(node int, command string) {
		t.Helper()
		out, err := rpcclient(t, binding(members[node-1].address, "seal"), user+"%"+password, command)
		if err != nil && !strings.Contains(out, "WERR_IO_PENDING") { // a slow disk causes that status
			t.Fatalf("node %d: %s: %v\n%s", node, command, err, out)
		}
	}
	name(1, resourceOnline)
	change(1, "clusapi_offline_resource 'Cluster Name'")
	name(2, resourceOffline)
	change(2, "clusapi_online_resource 'Cluster Name'")
	name(3, resourceOnline)
	refused(3, "clusapi_open_resource 'No such'", "WERR_RESOURCE_NOT_FOUND")

	wantLines(t, at(3, "clusapi_pause_node NODE2"), "Cluster node NODE2 has been paused")
	second(1, nodePaused)
	second(2, nodePaused)
	wantLines(t, at(1, "clusapi_resume_node NODE2"), "Cluster node NODE2 has been resumed")
	second(3, nodeUp)
	refused(2, "clusapi_resume_node NODE2", "WERR_CLUSTER_NODE_NOT_PAUSED")

	// Every node can report who made the change.
	out, err := output(t, demo.cmd.Path, "audit", "--config", members[2].config(), "--who", user)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{
		`OfflineResource +asked +resource Cluster Name offline`, `OnlineResource +asked +resource Cluster Name online`,
		`PauseNode +asked +pause node NODE2`, `ResumeNode +asked +resume node NODE2`,
	} {
		if !regexp.MustCompile(`(?m)^\S+ \S+ +\S*` + user + ` +127\S+ +` + want + `$`).MatchString(out) {
			t.Errorf("clusd audit has no line that matches %s:\n%s", want, out)
		}
	}
}
