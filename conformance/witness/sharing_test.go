//go:build system || long

package witness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/storetest"
)

// cachedDiskLink is the name of the disk on each node. Each node has a /run of its own.
const cachedDiskLink = "/run/witness-disk"

// stack returns a new loop device on a file or device.
func (c *cluster) stack(on string) string {
	c.tb.Helper()
	out, err := nodes.Output("", "losetup", "--find", "--show", on)
	c.check(err)
	device := strings.TrimSpace(out)
	c.tb.Cleanup(func() { c.check(nodes.Command("", "losetup", "--detach", device)) })
	return device
}

// attach makes cachedDiskLink lead to a device on one node.
func (c *cluster) attach(n *nodes.Node, device string) {
	c.tb.Helper()
	link := filepath.Join(n.RunDir(), filepath.Base(cachedDiskLink))
	c.check(os.Symlink(device, link+".new"), os.Rename(link+".new", link))
}

// Two guests have one disk, each through the page cache of its host. The lower loop device of each
// stack is that cache, and direct I/O on the upper one does not get past it.
func TestDiskBehindCaches(t *testing.T) {
	c := &cluster{nodes.StartForFaults(t, nodes.FaultOptions{Nodes: 2, Timing: "standard", Services: true}), t}
	l := storetest.Disk(t)
	first, second := c.stack(c.stack(l.Address)), c.stack(c.stack(l.Address))
	l.Address = cachedDiskLink
	a, b := c.Nodes[0], c.Nodes[1]
	c.attach(a, first)
	c.attach(b, first)
	c.setWitness(l)
	group := beats.NewLightGroup(t, c.Cluster, "cached")
	c.check(group.Move(t.Context(), a)) // so it gets the only vote

	c.attach(b, second) // the guest moves to another host
	for _, n := range c.Nodes {
		c.wait(func() error { return n.CheckStatus("1 of 1 votes needed; survives the loss of NODE2, not of NODE1") })
	}
	for _, command := range [][]string{{"status"}, {"quorum"}, {"validate"}} {
		c.shows("not share the store: turn off the hosts' caches for a virtual disk (cache=none)", command...)
	}

	c.check(c.Network.Partition(a.Host))
	c.wait(func() error { return b.CheckStatus("without a lease") })
	nodes.Sleep(t.Context(), 2*lease) // time for a wrong election and takeover
	c.check(a.CheckStatus(": active, term"), b.CheckStatus("without a lease"), c.Network.Heal())

	c.attach(b, first)
	c.awaitRedundant()
	if gap, _, err := group.ShortestGap(); err != nil || gap <= 0 {
		t.Fatalf("the group has run twice for %v (%v)", -gap, err)
	}
}

// One path leads to a local directory on each node, as when no share is mounted there.
func TestLocalDirectories(t *testing.T) {
	parent := storetest.Directory(t).Address
	c := &cluster{nodes.StartForFaults(t, nodes.FaultOptions{Nodes: 2, Timing: "standard", Services: true}), t}
	for _, n := range c.Nodes {
		dir, err := os.MkdirTemp(parent, "") //nolint:usetesting // it must be on the file system of parent
		c.check(err)
		c.attach(n, dir)
	}
	for _, flag := range []string{"--dry-run", "--dry-run=false"} {
		c.shows("NODE1, NODE2: the directory is on a local disk", "quorum", "witness", "--share", cachedDiskLink, flag)
	}
	if written, _ := filepath.Glob(parent + "/*/*"); len(written) > 0 {
		t.Errorf("a refused command has written %v", written)
	}
}
