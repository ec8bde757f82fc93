//go:build long

package management

import (
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// The test script passes on the demo with the printed options, in clusd's PowerShell module. The
// report has its calls, although it has stopped the whole cluster.
func TestNetworkDemoRunsScript(t *testing.T) {
	root, err := filepath.Abs("../..")
	succeed(t, err)
	pwsh, table := root+"/.cache/powershell/bin/pwsh", filepath.Join(t.TempDir(), "table.md")
	need.Files(t, pwsh)
	d := newNetworkDemo(t)
	d.start(t, "--network", "10.79.0.100-104")
	command := []string{
		"env", "PSModulePath=" + root + "/powershell", "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off",
		"CLUSCTL_PATH=" + filepath.Join(filepath.Dir(nodes.Clusd()), "clusctl"), "CLUSCTL_USER=admin", "CLUSCTL_PASSWORD=" + d.password,
		pwsh, "-NoProfile", "-NonInteractive", "-File", root + "/packaging/windows/Test-Clusd.ps1", "-Path", table,
	}
	out, err := d.client(t, "", append(command, strings.Fields(d.printed(t, `Test-Clusd.ps1 (.*) -Path`))...)...)
	succeed(t, err)
	wantOutput(t, out, "pass Start-Cluster", "pass Add-ClusterGenericApplicationRole")
	file := filepath.Join(t.TempDir(), "report.json")
	d.runPrinted(t, `sudo (.* windows report)`, file)
	wantOutput(t, testnode.ReadFile(t, file), "PauseNode")
}
