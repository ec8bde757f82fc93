//go:build long

package serving

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

const survives = "survives the loss of any one node"

// The promise to survive holds from the view of each survivor.
func TestCutBehindLeader(t *testing.T) {
	for name, o := range map[string]nodes.FaultOptions{"witness": {Nodes: 2, Witness: true}, "node": {}} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, o)
			l.says("status", "all is well", survives)
			leader := l.WaitLeader(t)
			follower, other, finding := l.Next(leader), l.Witness, "cannot reach the machine"
			if other == nil {
				other, finding = l.Next(follower), "is out of reach"
			}
			l.check(follower.Host.Drop("ip saddr " + other.Address()))
			l.check(leader.AwaitProblem(t.Context(), finding, "does not survive the loss of"))
			l.check(l.Network.Heal())
			l.says("status", "all is well", survives)
		})
	}
}

// A standby on which another program has the port is not ready.
func TestPortInUse(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{Nodes: 2, Witness: true})
	l.create("")
	var squatter net.Listener
	l.check(l.Nodes[1].Host.Do(func() (err error) {
		squatter, err = (&net.ListenConfig{}).Listen(t.Context(), "tcp4", ":"+port)
		return err
	}))
	l.says("status", "another program listens on 0.0.0.0:"+port, `"Web" would stay down`)
	l.check(squatter.Close())
	l.says("status", "all is well", survives)
}

// An agent's address on an adapter without another address does not become the node's.
func TestAddressOfAgent(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{Nodes: 2, Config: "resources:\n  ocf_dir: /usr/lib/ocf/resource.d\n"})
	l.says("type list", "ocf:heartbeat:IPaddr2")
	for _, n := range l.Nodes {
		l.check(n.Host.Command("link add bare type veth peer name far\nlink set bare up\nlink set far up\n", "ip", "-batch", "-"))
	}
	l.apply(`groups:
  - name: Public
    state: online
    resources: [{name: public, type: "ocf:heartbeat:IPaddr2", properties: {ip: 203.0.113.5, cidr_netmask: "24", nic: bare}}]
`)
	for _, n := range l.Nodes {
		l.must("group", "move", "Public", n.Name, "--wait", "--yes")
		nodes.Sleep(t.Context(), 6*time.Second) // each node has reported its adapters by then
		if out := l.must("network", "list"); strings.Contains(out, "203.0.113") {
			t.Fatalf("the address has become a node's:\n%s", out)
		}
	}
}

// Pauses of the only voter count against no other node.
func TestStalledLeader(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{Nodes: 2, Quarantine: true})
	l.create(quickCheck)
	leader := l.WaitLeader(t)
	const pauses = 3
	for range pauses {
		l.check(leader.Pause())
		nodes.Sleep(t.Context(), 8*time.Second)
		l.check(leader.Resume())
		l.client.await(t, 2*time.Second)
		l.check(l.Ready(t.Context()))
	}
	history := l.must("history", "--limit", "1000")
	if strings.Contains(history, "quarantine") {
		t.Errorf("a node is blamed:\n%s", history)
	}
	if restarts := strings.Count(history, "address: restart"); restarts > pauses {
		t.Error(fmt.Sprintf("the history has %d restarts of one resource:\n", restarts), history)
	}
}
