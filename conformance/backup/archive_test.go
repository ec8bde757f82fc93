//go:build system || long

package backup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

// Programs that others wrote open an archive that the Go client has fetched: tar with zstd, hivex
// and age. A node is lost during the transfer, so the client starts again at another one.
func TestArchiveWithOtherTools(t *testing.T) {
	need.Programs(t, "tar", "zstd", "hivexget", "age", "age-keygen")
	c := nodes.Start(t, nodes.Options{Timing: "fast"})
	dir := t.TempDir()
	run := func(name string, args ...string) string {
		t.Helper()
		out, err := nodes.Output("", name, args...)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(out)
	}
	identity, file := filepath.Join(dir, "identity"), filepath.Join(dir, "backup.clusbak")
	run("age-keygen", "-o", identity)
	recipient := run("age-keygen", "-y", identity)
	c.Must(t, func(cl *client.Client) error { return cl.AddRecipient(recipient) })

	var data bytes.Buffer
	var lost *nodes.Node
	attempts := 0
	c.Must(t, func(cl *client.Client) error {
		attempts++
		data.Reset()
		return cl.Backup(&data, func(int64, int64) {
			for _, n := range c.Nodes {
				if lost == nil && n.Address() == cl.Node() {
					lost = n
					if err := n.Stop(); err != nil {
						t.Error(err)
					}
				}
			}
		})
	})
	if lost == nil || attempts < 2 {
		t.Fatalf("the transfer was not interrupted: %d attempts", attempts)
	}
	if err := errors.Join(lost.Start(), os.WriteFile(file, data.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}

	c.WaitActive(t)

	run("zstd", "--test", "--quiet", file)
	run("tar", "-C", dir, "-xf", file)
	if name := run("hivexget", filepath.Join(dir, "CLUSDB"), `\`, "ClusterName"); name != nodes.ClusterName {
		t.Errorf("hivex reads the cluster name %q", name)
	}
	run("age", "--decrypt", "-i", identity, "-o", filepath.Join(dir, "db.key"), filepath.Join(dir, "db.key.age"))
	run("cmp", filepath.Join(dir, "db.key"), filepath.Join(lost.StateDir(), "db.key"))
}
