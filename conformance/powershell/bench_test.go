//go:build long

package powershell

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// BenchmarkPipelines reads 302 groups with 301 resources as a remote client. Each figure is the
// median of runs that each start a new PowerShell. clusctl export reads the same objects, and is
// the peer.
func BenchmarkPipelines(b *testing.B) {
	client := remoteClient(b)
	manifest := "groups:\n"
	for g := range 300 {
		manifest += fmt.Sprintf("- {name: G%03d, resources: [{name: R%03[1]d, type: Generic Application}]}\n", g)
	}
	apply := client("clusctl", "apply", "--yes", "-f", "-")
	apply.Stdin = strings.NewReader(manifest)
	mustOutput(b, apply)
	const imported = "Import-Module Clusd"
	mustOutput(b, pwsh(b, client, imported))
	for _, c := range []struct {
		name, before, script string
		objects              int
	}{
		{"first import", "$env:XDG_CACHE_HOME += '/' + (New-Guid)", imported, 0},
		{"second import", "", imported, 0},
		{"clusctl export", "", "clusctl export", 300},
		{"State", imported, "Get-ClusterGroup | Where-Object State -eq Offline", 300},
		{"GroupType", imported, "Get-ClusterGroup | Where-Object GroupType -eq Unknown", 300},
		{"resources of groups", imported, "Get-ClusterGroup | Get-ClusterResource", 300},
		{"Priority", imported, "(Get-ClusterGroup -Cluster (Get-Cluster).Name).Priority", 300},
		{"CSV", imported, "Get-ClusterResource | ConvertTo-Csv", 300},
		{"parameters", imported, "Get-ClusterResource | Get-ClusterParameter", 300},
	} {
		b.Run(c.name, func(b *testing.B) {
			var took []float64
			for b.Loop() {
				var ms float64
				var objects int
				script := fmt.Sprintf("%s\n(Measure-Command { $all = @(%s) }).TotalMilliseconds; $all.Count", c.before, c.script)
				if _, err := fmt.Sscan(mustOutput(b, pwsh(b, client, script)), &ms, &objects); err != nil || objects < c.objects {
					b.Fatalf("%d objects: %v", objects, err)
				}
				took = append(took, ms)
			}
			slices.Sort(took)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(took[len(took)/2], "median-ms")
		})
	}
}
