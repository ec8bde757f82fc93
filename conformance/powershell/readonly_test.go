//go:build system || long

package powershell

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"clusd/internal/testkit/testnode"
)

// TestReadOnlyChecklist runs Test-Clusd.ps1 -ReadOnly on a cluster of one node.
func TestReadOnlyChecklist(t *testing.T) {
	const secret = "Read-Only-1-Read"
	clusd, clusctl := testnode.Program(t, "clusd"), testnode.Program(t, "clusctl")
	node := testnode.StartCluster(t, clusd, "--nodes", "1", "--user", "admin", "--password", secret).Nodes[0]
	dir := t.TempDir()
	cmd := pwsh(t, exec.Command, "& $env:CASE",
		"CASE="+inRepository(t, "conformance/powershell/testdata/readonly.ps1"),
		"SCRIPT="+inRepository(t, "packaging/windows/Test-Clusd.ps1"), "NODE_LOG="+node.File("clusd.log"),
		"PATH="+filepath.Dir(clusctl)+":"+os.Getenv("PATH"), "CLUSCTL_PROFILE="+filepath.Join(dir, "no-profile"),
		"CLUSCTL_HOST="+node.Host(), "CLUSCTL_USER=admin", "CLUSCTL_PASSWORD="+secret)
	cmd.Dir = dir
	mustOutput(t, cmd)
}
