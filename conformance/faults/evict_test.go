package faults

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// expectEvictedExit waits for the end of a node that has learned that it is none any more. It has to be a good one, and the log's last line says why.
func expectEvictedExit(t *testing.T, n *nodes.Node) {
	t.Helper()
	if err := n.AwaitExit(); err != nil || !n.ExitState().Success() {
		t.Errorf("%s has ended with %s: %v", n.Name, n.ExitState(), err)
	}
	log, err := os.ReadFile(n.LogFile())
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	if last := lines[len(lines)-1]; !strings.Contains(last, `"this node is no longer part of its cluster; its database is set aside, and it can join one again"`) {
		t.Errorf("the last that %s says is %s", n.Name, last)
	}
	if strings.Contains(string(log), "groups could not be moved off") { // they are others' already
		t.Errorf("%s complains of groups:\n%s", n.Name, log)
	}
}

// TestEvictDown: a node that was killed is evicted by another one. Started again it hears of that, leaves nothing of the cluster in its place,
// says so, and joins anew; meanwhile a group of the others runs on. The lease is long, so that the speed of the machine does not matter.
func TestEvictDown(t *testing.T) {
	c := start(t, nodes.FaultOptions{Loopback: true})
	c.setLease(t, 40, "10s")
	g := beats.NewGroup(t, c.Cluster, "undisturbed")
	owner, err := g.AwaitOnline(t.Context(), c.Nodes...)
	_, before, merr := g.ShortestGap()
	if err = errors.Join(err, merr); err != nil {
		t.Fatal(err)
	}
	leader := c.WaitLeader(t)
	gone := c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodes.Node) bool { return n != owner && n != leader })]
	if err = gone.Kill(); err != nil {
		t.Fatal(err)
	}
	// The node's guardian reports this long before the lease expires.
	if err = owner.AwaitStatus(t.Context(), "down (all stopped)"); err != nil {
		t.Fatal(err)
	}
	out, err := owner.Clusd("", "evict", gone.Name)
	if err != nil || out != gone.Name+" is no longer part of cluster "+nodes.ClusterName+"\n" {
		t.Fatalf("evict: %q, %v", out, err)
	}

	if err = gone.Start(); err != nil {
		t.Fatal(err)
	}
	expectEvictedExit(t, gone)
	files, err := os.ReadDir(gone.StateDir())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range files {
		names = append(names, f.Name())
	}
	// The accounts, and the trail of their changes, are the machine's own, and run is where its guardian was.
	if want := []string{"db.evicted-1", "db.evicted-1.key", "run", "trail-0.jsonl", "users.json", "users.json.lock"}; !slices.Equal(names, want) {
		t.Errorf("the evicted node has %q, want %q", names, want)
	}

	if err = errors.Join(gone.Join(owner), gone.Start()); err != nil {
		t.Fatal(err)
	}
	owner.WaitNodeState(t, gone, rawrpc.NodeUp)
	now, err := g.AwaitOnline(t.Context(), c.Nodes...)
	if err != nil {
		t.Fatal(err)
	}
	if _, after, err := g.ShortestGap(); err != nil || after != before || now != owner {
		t.Errorf("the group ran %d times before, %d after, on %s and on %s: %v", before, after, owner.Name, now.Name, err)
	}
}

// TestLeave: the command of the documents takes the node out for good that it is given on, which can join anew at once.
func TestLeave(t *testing.T) {
	c := start(t, nodes.FaultOptions{Loopback: true})
	text, err := os.ReadFile("../../docs/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := regexp.MustCompile("`(clusd leave[^`]*)`").FindSubmatch(text)
	if documented == nil {
		t.Fatal("docs/cluster.md does not say how a node leaves")
	}
	stays, leaver := c.Nodes[0], c.Nodes[2]
	c.WaitVoters(t, stays)
	// The configuration is where clusd looks for it by itself, and nobody else sees it there.
	script := `mount -t tmpfs own /mnt && mkdir /mnt/new /mnt/work && mount -t overlay -o lowerdir=/etc,upperdir=/mnt/new,workdir=/mnt/work own /etc &&
mkdir -p /etc/clusd && mount --bind "$0" /etc/clusd && PATH="$1:$PATH" && ` + string(documented[1])
	out, err := exec.Command("unshare", "--mount", "bash", "-c", script, leaver.Dir, filepath.Dir(nodes.Clusd())).CombinedOutput()
	if want := leaver.Name + " has left cluster " + nodes.ClusterName + "; to join one again: clusd join\n"; err != nil || string(out) != want {
		t.Fatalf("%s: %q, %v; want %q", documented[1], out, err, want)
	}
	if err := leaver.Join(stays); err != nil {
		t.Fatal(err)
	}
	expectEvictedExit(t, leaver)
	if err := leaver.Start(); err != nil {
		t.Fatal(err)
	}
	stays.WaitNodeState(t, leaver, rawrpc.NodeUp)
}
