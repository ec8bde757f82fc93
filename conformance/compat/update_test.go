//go:build long

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
)

// clusctl cluster update upgrades the nodes of the latest release under a writing client.
func TestUpgradeByClusterUpdate(t *testing.T) {
	r := latestRelease()
	c := r.start(t, 3)
	app, w := startApplication(t, c), startWriter(t, c)
	app.moveTo(t, c.Nodes[0])
	program, err := nodes.Clusctl()
	check(t, err)
	cmd := exec.CommandContext(t.Context(), program, "cluster", "update", "--yes", "--settle=0", "--run", `: > "$NODE"`,
		"--wait-timeout", nodes.Patience.String(), "--host", c.Nodes[0].Address(), "--user", nodes.User)
	cmd.Dir, cmd.Stderr = t.TempDir(), os.Stderr
	cmd.Env = []string{"CLUSCTL_PASSWORD=" + nodes.Password, "CLUSCTL_PROFILE=" + filepath.Join(cmd.Dir, "none")}
	check(t, c.Network.Do(cmd.Start))
	for _, n := range c.Nodes {
		nodes.Wait(t, func() error { return os.Remove(filepath.Join(cmd.Dir, n.Name)) })
		if state, owner, failed := c.Owner(group); failed != nil || owner == n || state != "Online" {
			t.Fatalf("at the turn of %s, the application is %s on %s: %v", n, state, owner, failed)
		}
		check(t, n.Install(nodes.Clusd()))
		check(t, n.Stop())
		check(t, n.Start())
		r.wantRunning(t, n, false)
		w.progress(t)
	}
	check(t, cmd.Wait())
	app.runsOn(t, c.Nodes[0])
	w.stop()
	w.verify(t, c)
}
