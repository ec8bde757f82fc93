//go:build system || long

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
	"clusd/internal/api/control"
)

// expectEvictedExit waits for a node that has learned of its eviction to exit. It must exit
// successfully, and the last line of its log must give the reason.
func expectEvictedExit(t *testing.T, n *nodes.Node) {
	t.Helper()
	if err := n.AwaitExit(); err != nil || !n.ExitState().Success() {
		t.Errorf("%s exited with %s: %v", n.Name, n.ExitState(), err)
	}
	log, err := os.ReadFile(n.LogFile())
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	if last := lines[len(lines)-1]; !strings.Contains(last, `"this node is no longer part of its cluster; its database directory was renamed, and it can join a cluster again"`) {
		t.Errorf("the last log line of %s is %s", n.Name, last)
	}
	if strings.Contains(string(log), "groups could not be moved off") { // other nodes already own them
		t.Errorf("%s logged an error about groups:\n%s", n.Name, log)
	}
}

// A killed node is evicted. When it starts again, it learns of that, renames its database, logs the
// reason and can join again. A group on the other nodes keeps running. The lease is long, so that
// the speed of the machine does not matter.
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
	evicted := c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodes.Node) bool { return n != owner && n != leader })]
	if err = evicted.Kill(); err != nil {
		t.Fatal(err)
	}
	// The node's guardian reports this long before the lease expires.
	if err = owner.AwaitStatus(t.Context(), "down (all stopped)"); err != nil {
		t.Fatal(err)
	}
	out, err := owner.Clusd("", "evict", evicted.Name)
	if err != nil || out != evicted.Name+" is no longer part of cluster "+nodes.ClusterName+"\n"+control.AfterEviction+"\n" {
		t.Fatalf("evict: %q, %v", out, err)
	}

	if err = evicted.Start(); err != nil {
		t.Fatal(err)
	}
	expectEvictedExit(t, evicted)
	files, err := os.ReadDir(evicted.StateDir())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range files {
		names = append(names, f.Name())
	}
	// The accounts and their audit trail belong to the machine. The guardian uses the directory
	// run.
	if want := []string{"db.evicted-1", "db.evicted-1.key", "outage.json", "run", "trail-0.jsonl", "users.json", "users.json.lock"}; !slices.Equal(names, want) {
		t.Errorf("the evicted node has %q, want %q", names, want)
	}

	if err = errors.Join(evicted.Join(owner), evicted.Start()); err != nil {
		t.Fatal(err)
	}
	owner.WaitNodeState(t, evicted, rawrpc.NodeUp)
	now, err := g.AwaitOnline(t.Context(), c.Nodes...)
	if err != nil {
		t.Fatal(err)
	}
	if _, after, err := g.ShortestGap(); err != nil || after != before || now != owner {
		t.Errorf("the group ran %d times before, %d after, on %s and on %s: %v", before, after, owner.Name, now.Name, err)
	}
}

// The documented command removes its node from the cluster, and the node can join again at once.
func TestLeave(t *testing.T) {
	c := start(t, nodes.FaultOptions{Loopback: true})
	text, err := os.ReadFile("../../docs/guides/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := regexp.MustCompile("`(clusd leave[^`]*)`").FindSubmatch(text)
	if documented == nil {
		t.Fatal("docs/guides/cluster.md does not say how a node leaves")
	}
	stays, leaver := c.Nodes[0], c.Nodes[2]
	c.WaitVoters(t, stays)
	// A private mount namespace shows the configuration at its default path.
	script := `mount -t tmpfs own /mnt && mkdir /mnt/new /mnt/work && mount -t overlay -o lowerdir=/etc,upperdir=/mnt/new,workdir=/mnt/work own /etc &&
mkdir -p /etc/clusd && mount --bind "$0" /etc/clusd && PATH="$1:$PATH" && ` + string(documented[1])
	out, err := exec.Command("unshare", "--mount", "bash", "-c", script, leaver.Dir, filepath.Dir(nodes.Clusd())).CombinedOutput()
	if want := leaver.Name + " has left cluster " + nodes.ClusterName + "; to join one again: clusd join\n" + control.AfterEviction + "\n"; err != nil || string(out) != want {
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
