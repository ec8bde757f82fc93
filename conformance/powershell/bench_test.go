//go:build long

package powershell

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
)

// measure prints three times in milliseconds: the first call, which loads the module, and the
// medians of five further calls and of five runs of clusctl.
const measure = `
	function Measure-Median([int] $Times, [scriptblock] $List) {
		$all = foreach ($i in 1..$Times) {
			$watch = [Diagnostics.Stopwatch]::StartNew()
			if (@(& $List).Count -lt 1000) { throw 'groups are missing' }
			$watch.ElapsedMilliseconds
		}
		@($all | Sort-Object)[($Times - 1) / 2]
	}
	Measure-Median 1 { Get-ClusterGroup }
	Measure-Median 5 { Get-ClusterGroup }
	Measure-Median 5 { & $env:CLUSCTL_PATH group list }`

// BenchmarkGetClusterGroup lists 1,000 groups of three nodes, as a remote client.
func BenchmarkGetClusterGroup(b *testing.B) {
	c := nodes.StartForFaults(b, nodes.FaultOptions{Timing: "standard"})
	clusctl, err := nodes.Clusctl()
	must(b, err)
	client := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command("ip", append([]string{"netns", "exec", c.Network.Clients, name}, args...)...)
		cmd.Env = append(os.Environ(), "CLUSCTL_PATH="+clusctl, "CLUSCTL_PROFILE="+filepath.Join(nodes.Dir(), "no-profile"),
			fmt.Sprint("CLUSCTL_HOST=", c.Nodes[0].Address(), ":", nodes.EndpointMapperPort),
			"CLUSCTL_USER="+nodes.User, "CLUSCTL_PASSWORD="+nodes.Password)
		return cmd
	}
	manifest, path := []byte("groups:\n"), filepath.Join(b.TempDir(), "groups.yaml")
	for g := range 1000 {
		manifest = fmt.Appendf(manifest, "- name: G%04d\n", g)
	}
	must(b, os.WriteFile(path, manifest, 0o600))
	mustOutput(b, client(clusctl, "apply", "--yes", "-f", path))
	for b.Loop() {
		var first, further, direct float64
		_, err = fmt.Sscan(mustOutput(b, pwsh(b, client, measure)), &first, &further, &direct)
		must(b, err)
		b.ReportMetric(first, "ms-first-call")
		b.ReportMetric(further, "ms-further-call")
		b.ReportMetric(direct, "ms-clusctl")
	}
}
