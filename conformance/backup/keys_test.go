//go:build system || long

package backup

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// tryClusctl runs clusctl as root on a node.
func tryClusctl(n *nodes.Node, input string, args ...string) (string, error) {
	program, err := nodes.Clusctl()
	if err != nil {
		return "", err
	}
	return nodes.Output(input, "env", append([]string{"CLUSCTL_SOCKET=" + filepath.Join(n.StateDir(), "control.sock"), program}, args...)...)
}

func mustClusctl(t *testing.T, n *nodes.Node, input string, args ...string) string {
	t.Helper()
	out, err := tryClusctl(n, input, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// httpsKey returns the public key that a node's HTTP API presents.
func httpsKey(t *testing.T, n *nodes.Node) string {
	t.Helper()
	nodes.Wait(t, func() error { return n.CallHTTP("GET /keys", "", "fingerprint") })
	raw, err := n.DialContext(t.Context(), "tcp", n.Address()+":3347")
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true}) // the caller compares the key
	if err = conn.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return string(conn.ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo)
}

// awaitOtherHTTPSKey waits until a node has loaded a certificate with another key than old.
func awaitOtherHTTPSKey(t *testing.T, n *nodes.Node, old string) {
	t.Helper()
	nodes.Wait(t, func() error {
		if httpsKey(t, n) == old {
			return errors.New("HTTPS has its old key")
		}
		return nil
	})
}

// A rotation restarts nothing and makes an evicted node's key useless. An earlier backup then restores
// a group, a node and the cluster, and brings no old key back.
func TestRotateKeys(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Nodes: 4, Interconnects: 1, Timing: "standard", Config: nodes.HTTPConfig})
	first, second, evicted := c.Nodes[0], c.Nodes[1], c.Nodes[3]
	safe := t.TempDir()
	earlier, starts := filepath.Join(safe, "earlier.clusbak"), filepath.Join(safe, "starts")
	c.Group(t, "web", nodes.Resource{Name: "server", Type: "Generic Application", Properties: []string{
		`CommandLine=/bin/sh -c "printenv KEY >> ` + starts + `; exec sleep 1000"`,
	}})
	mustClusctl(t, first, "value", "resource", "secret", "set", "server", "Environment.KEY")
	mustClusctl(t, first, "", "backup", "create", earlier)
	mustClusd(t, first, []string{"evict", evicted.Name})
	if err := evicted.AwaitExit(); err != nil {
		t.Fatal(err)
	}
	c.Nodes = c.Nodes[:3]
	wantStarts := func(count int) {
		t.Helper()
		c.WaitOnline(t, "web", nil)
		nodes.Wait(t, func() error {
			if data, _ := os.ReadFile(starts); string(data) != strings.Repeat("value\n", count) {
				return errors.New("the application has started with: " + string(data))
			}
			return nil
		})
	}
	oldHTTPS := httpsKey(t, second)
	wantOldKeys := func(want bool) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "now.clusbak")
		mustClusctl(t, first, "", "backup", "create", file)
		_, err := tryClusctl(first, "", "backup", "verify", file, "--key", filepath.Join(evicted.StateDir(), "db.evicted-1.key"))
		if (err == nil) != want || !want && !strings.Contains(err.Error(), "but this key has") {
			t.Fatalf("want old keys: %t; the evicted db.key gives: %v", want, err)
		}
		if !want {
			awaitOtherHTTPSKey(t, second, oldHTTPS)
		}
	}
	c.OnlineGroup(t, "web")
	wantStarts(1)
	wantOldKeys(true)

	if out := mustClusctl(t, second, "", "keys", "rotate", "--yes"); !strings.Contains(out, "The keys are replaced") {
		t.Fatal(out)
	}
	wantOldKeys(false)
	wantStarts(1)

	mustClusctl(t, first, "", "group", "rm", "web", "--resources", "--yes")
	mustClusctl(t, first, "", "backup", "restore", earlier, "--group", "web", "--yes")
	// Only a guardian with the new certificate can report this.
	if err := errors.Join(second.Kill(), first.AwaitStatus(t.Context(), "down (all stopped)")); err != nil {
		t.Fatal(err)
	}
	c.OnlineGroup(t, "web")
	wantStarts(2)
	token := strings.TrimSpace(mustClusd(t, first, []string{"token", "create"}))
	mustClusd(t, second, []string{"restore", "node", earlier, "--join", first.Address(), "--token", token})
	if err := second.Start(); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	c.OfflineGroup(t, "web")
	c.WaitGroup(t, "web", "Offline")

	stopAllNodes(t, c)
	mustClusd(t, first, []string{"restore", "cluster", earlier, "--confirm", first.Name}, "keeps its present keys", "stays evicted")
	if err := errors.Join(first.Start(), second.StartWith("run", "--prevent-quorum"), c.Nodes[2].StartWith("run", "--prevent-quorum")); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	nodes.Wait(t, func() error { return first.CallHTTP("GET /keys", "", `"rotations":1`) })
	wantOldKeys(false)
	c.OnlineGroup(t, "web")
	wantStarts(3)
}
