//go:build system || long

package setup

import (
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// A command has taken effect when it returns, so no wait stands between a command and its check.
func TestEffectAtReturn(t *testing.T) {
	m := nodes.StartMachines(t, 3)
	run := func(input string, args ...string) {
		t.Helper()
		cmd := m.Command("clusctl", args...)
		cmd.Stdin = strings.NewReader(input)
		if out := expect(t, cmd, 0); strings.Contains(out, "have not settled") {
			t.Errorf("%s warns:\n%s", cmd, out)
		}
	}
	// NODE1 runs whenever the cluster does.
	wantVotes := func(after, votes string) {
		t.Helper()
		if out := expect(t, m.Hosts[0].Command("clusd", "status"), 0); !strings.Contains(out, votes+" votes needed") {
			t.Errorf("after %s, want %s votes:\n%s", after, votes, out)
		}
	}
	run("", "cluster", "create", "C", "--node", "node1,node2,node3", "--no-console")
	wantVotes("cluster create", "2 of 3")

	run(`{"Node": "node3"}`, "module", "stop-node")
	wantVotes("Stop-ClusterNode", "1 of 1")
	run(`{"Node": "node3"}`, "module", "start-node")
	wantVotes("Start-ClusterNode", "2 of 3")

	run("", "cluster", "shutdown", "--yes")
	for _, h := range m.Hosts {
		expect(t, h.Command("clusd", "status"), 6, "stopped")
	}
	run("{}", "module", "start-cluster")
	wantVotes("Start-Cluster", "2 of 3")

	run("", "node", "evict", "node3", "--yes")
	run("", "node", "add", "node3")
	if err := m.Hosts[0].CutPower(); err != nil {
		t.Fatal(err)
	}
	nodes.Wait(t, func() error { return m.Hosts[2].Command("clusctl", "cluster", "set", "Description=survived").Run() })
}
