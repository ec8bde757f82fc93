//go:build system || long

package faults

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// busyCluster has the timing standard, one network, and a group on each node.
type busyCluster struct {
	*cluster
	runs map[*beats.Group]int
}

func startBusy(tb testing.TB, disks bool) *busyCluster {
	tb.Helper()
	c := &busyCluster{start(tb, nodes.FaultOptions{Timing: "standard", Interconnects: 1, Disks: disks}), map[*beats.Group]int{}}
	for _, n := range c.Nodes {
		c.addGroup(tb, n)
	}
	noError(tb, c.ThreeVotes(tb.Context()))
	return c
}

// addGroup starts a group on a node.
func (c *busyCluster) addGroup(tb testing.TB, n *nodes.Node) {
	tb.Helper()
	g := beats.NewLightGroup(tb, c.Cluster, "on"+n.Name)
	err := errors.Join(g.Move(tb.Context(), n), stillBeats(tb.Context(), g))
	_, runs, unread := g.ShortestGap()
	noError(tb, err, unread)
	c.runs[g] = runs
}

func noError(tb testing.TB, errs ...error) {
	tb.Helper()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}

// undisturbed writes 3 KB through each node, and checks that no group was suspended or restarted.
func (c *busyCluster) undisturbed(tb testing.TB) {
	tb.Helper()
	for _, n := range c.Nodes {
		n.Must(tb, func(s *rawrpc.Session) error { return s.SetValue("", "large", make([]byte, 3000)) })
	}
	for _, n := range c.Nodes {
		if log, err := os.ReadFile(n.LogFile()); err != nil || bytes.Contains(log, []byte("suspended resources")) {
			tb.Fatalf("%s has suspended its groups (error %v)", n.Name, err)
		}
	}
	for g, before := range c.runs {
		noError(tb, stillBeats(tb.Context(), g))
		if _, runs, err := g.ShortestGap(); err != nil || runs != before {
			tb.Fatalf("%s has restarted %d times (error %v)", g.Name, runs-before, err)
		}
	}
}

// pauseLeader stops the leader's clusd for a time.
func (c *busyCluster) pauseLeader(tb testing.TB, d time.Duration) {
	tb.Helper()
	leader := c.WaitLeader(tb)
	noError(tb, leader.Pause())
	nodes.Sleep(tb.Context(), d)
	noError(tb, leader.Resume())
}

// While a firewall blocks new connections, short outages cost nothing, and status names the fault.
func TestBlockedConnections(t *testing.T) {
	c := startBusy(t, false)
	noError(t, c.Network.SetPorts(0, nodes.PortFault{NoConnect: true}))
	for _, outage := range []time.Duration{time.Second, 1700 * time.Millisecond} {
		noError(t, c.Network.SetPorts(0, nodes.PortFault{Dead: true}))
		nodes.Sleep(t.Context(), outage)
		noError(t, c.Network.SetPorts(0, nodes.PortFault{NoConnect: true}))
		c.undisturbed(t)
		// A write succeeds before the new leader has renewed every lease. Until then, the next outage
		// would only prolong this one.
		nodes.Sleep(t.Context(), time.Second)
	}
	c.pauseLeader(t, 800*time.Millisecond)
	c.undisturbed(t)
	noError(t, c.Nodes[0].AwaitProblem(t.Context(), "accepts no new connections", ":3344"))
	c.undisturbed(t)
}
