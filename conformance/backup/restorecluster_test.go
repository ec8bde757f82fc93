//go:build system || long

package backup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// mustClusd runs a clusd command on a node, and fails unless it succeeds and prints all of want.
func mustClusd(t *testing.T, n *nodes.Node, args []string, want ...string) string {
	t.Helper()
	out, err := n.Clusd("", args...)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range want {
		if !strings.Contains(out, text) {
			t.Errorf("the output of clusd %s lacks %q:\n%s", strings.Join(args, " "), text, out)
		}
	}
	return out
}

func stopAllNodes(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	if err := nodes.Each(c.Nodes, (*nodes.Node).Stop); err != nil {
		t.Fatal(err)
	}
}

// Three nodes are restored twice: on a node, whose peers follow it, and then from bare machines.
func TestRestoreCluster(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Interconnects: 1})
	first, second := c.Nodes[0], c.Nodes[1]
	safe := t.TempDir()
	file, identityFile := filepath.Join(safe, "cluster.clusbak"), filepath.Join(safe, "identity")
	c.Group(t, "web", nodes.Resource{Name: "server", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 1000"}})
	c.OnlineGroup(t, "web")
	c.WaitOnline(t, "web", nil)
	mustClusd(t, first, []string{"user", "import"}) // the account then exists only in the backup
	saveBackupAndIdentity(t, c, file, identityFile)
	c.Group(t, "later")
	restored := func() {
		t.Helper()
		c.WaitActive(t)
		c.Must(t, func(cl *client.Client) error {
			groups, err := cl.GroupList()
			if err == nil && len(groups) != 3 {
				t.Errorf("groups %+v, want web and the two core groups", groups)
			}
			return err
		})
	}

	if err := second.Stop(); err != nil {
		t.Fatal(err)
	}
	restore := []string{"restore", "cluster", file, "--confirm", second.Name}
	if out, err := second.Clusd("", restore...); err == nil || !strings.Contains(out, `is running: "NODE1" answers at`) {
		t.Fatalf("beside running nodes: %v\n%s", err, out)
	}
	stopAllNodes(t, c)
	mustClusd(t, second, restore, `remove group "later"`, "will be offline", "web", "in epoch 2")
	if err := errors.Join(second.Start(), first.StartWith("run", "--prevent-quorum"), c.Nodes[2].StartWith("run", "--prevent-quorum")); err != nil {
		t.Fatal(err)
	}
	restored()
	c.WaitGroup(t, "web", "Offline")
	c.OnlineGroup(t, "web")
	c.WaitOnline(t, "web", nil)

	stopAllNodes(t, c)
	for _, n := range c.Nodes {
		if err := os.RemoveAll(n.StateDir()); err != nil {
			t.Fatal(err)
		}
	}
	// Three commands on the first node, and two on each other.
	mustClusd(t, first, []string{"restore", "cluster", file, "--identity", identityFile, "--start", "--confirm", first.Name}, "no database to compare", "--count 2")
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t) // as systemctl start does
	tokens := strings.Fields(mustClusd(t, first, []string{"token", "create", "--count", "2"}))
	for i, n := range c.Nodes[1:] {
		mustClusd(t, n, []string{"join", first.Address(), "--replace", "--token", tokens[i]})
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	restored()
	c.WaitOnline(t, "web", nil)
	c.Move(t, "web", c.Nodes[2])
	c.WaitOnline(t, "web", c.Nodes[2])
}

// saveBackupAndIdentity adds a recovery recipient, and stores its identity and a backup.
func saveBackupAndIdentity(t *testing.T, c *nodes.Cluster, file, identityFile string) {
	t.Helper()
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	var data bytes.Buffer
	c.Must(t, func(cl *client.Client) error { return cl.AddRecipient(identity.Recipient().String()) })
	c.Must(t, func(cl *client.Client) error { data.Reset(); return cl.Backup(&data, func(int64, int64) {}) })
	if err = errors.Join(os.WriteFile(file, data.Bytes(), 0o600), os.WriteFile(identityFile, []byte(identity.String()), 0o600)); err != nil {
		t.Fatal(err)
	}
}
