package devcluster

import (
	"fmt"
	"io"
	"net/netip"
	"strings"

	"clusd/cmd/clusd/internal/node"
	"clusd/cmd/clusd/internal/smb"
	"clusd/internal/api/reason"
)

// printWindowsSteps prints the commands for a first try with Windows.
func (o *offer) printWindowsSteps(out io.Writer, d *Cluster) {
	cluster := d.ready[0][node.NotifyCluster]
	var lines, names []string
	add := func(addr netip.Addr, name string) {
		own := []string{name + "." + o.suffix, name}
		lines, names = append(lines, addr.String()+" "+strings.Join(own, " ")), append(names, own...)
	}
	add(o.cluster, cluster)
	for i, addr := range o.nodes {
		add(addr, d.running[i].name())
	}
	fmt.Fprintf(out, `
The cluster is on your network. Anyone who has the password can run programs as root on this machine.
A client needs these lines in its hosts file:

  %s

On Windows, install the Failover Clustering tools, and open PowerShell as an administrator.
This adds the lines, and lets WinRM log on to these names:

  Add-Content $env:SystemRoot\System32\drivers\etc\hosts '','%s'; Start-Service WinRM; Set-Item WSMan:\localhost\Client\TrustedHosts '%s' -Concatenate -Force

This asks for the password, and opens a window whose programs log on to the cluster, such as cluadmin.msc.
%s
The clients' calls are being recorded. Before you end the demo, collect the report here:

  sudo CLUSCTL_PROFILE=%s %s windows report
`, strings.Join(lines, "\n  "), strings.Join(lines, "','"), strings.Join(names, ","), o.logonStep(cluster, d),
		reason.ShellQuote(d.profile()), reason.ShellQuote(programPath("clusctl")))
}

// logonStep returns the command that opens PowerShell with the cluster's account. The window runs
// the test script if that is possible.
func (o *offer) logonStep(cluster string, d *Cluster) string {
	runas := fmt.Sprintf(`runas /netonly '/user:%s\%s' "powershell -NoExit`, cluster, strings.ReplaceAll(d.User, "'", "''"))
	if !o.scriptShared {
		return fmt.Sprintf("%s is not installed beside clusd, so the window only shows the nodes:\n\n  %s Get-ClusterNode -Cluster %s\"\n",
			testScript, runas, cluster)
	}
	effect, options := "which stops nodes for a while", "-ConfirmThrowAway "+cluster
	if d.Nodes < SafeNodes {
		effect, options = "which only reads on so small a cluster", "-ReadOnly"
	} else if o.spare.IsValid() {
		options += " -FreeAddress " + o.spare.String()
	}
	return fmt.Sprintf(`The window first runs the test script, %s, and writes C:\clusd-cmdlets.md:

  %s -ExecutionPolicy Bypass -File \\%s\%s\%s -Cluster %[3]s %[6]s -Path C:\clusd-cmdlets.md"
`, effect, runas, cluster, smb.ShareName, testScript, options)
}
