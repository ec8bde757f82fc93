//go:build system || long

package powershell

import (
	"os/exec"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// impliedNode runs on node2, and names neither that node nor an address.
const impliedNode = `
	Assert-Same (Get-ClusterNode -Cluster LAB).Count 3
	Assert-Same (Get-ClusterNode -Cluster (hostname)).Count 3
	Assert-Same (Get-Cluster localhost) LAB
	$node = Suspend-ClusterNode -Drain -Wait
	Assert-Same "$node $($node.State)" 'node2 Paused'
	$node = Start-ClusterNode
	Assert-Same "$node $($node.State)" 'node2 Paused'
	$node = Resume-ClusterNode
	Assert-Same "$node $($node.State)" 'node2 Up'`

// localDefaults checks that the cmdlets imply the local node and cluster, whoever runs them.
func (l *lab) localDefaults(t *testing.T) {
	t.Helper()
	node := l.machines.Hosts[1]
	node.Must(t, `sed -i "s/.* node2$/127.0.1.1 node2/" /etc/hosts`) // as Debian has it
	logIn := func(at place, profile string) {
		cmd := at("env", profile, "clusctl", "login", "--host=10.79.0.1", "--user=admin")
		cmd.Stdin = strings.NewReader(password + "\n")
		mustOutput(t, cmd)
	}
	l.run(t, node.Command, impliedNode)

	logIn(node.Command, "CLUSCTL_PROFILE=/root/profile")
	l.run(t, node.Command, impliedNode, "CLUSCTL_PROFILE=/root/profile")

	// The repository may be closed to other users, so the guest gets a copy of what it needs.
	source := inRepository(t, "")
	node.Must(t, "cd '"+source+"'; cp -r --parents .cache/powershell powershell conformance/powershell/testdata /tmp; chmod -R a+rX /tmp/{.cache,powershell,conformance}")
	guest := func(name string, args ...string) *exec.Cmd {
		name = strings.Replace(name, source, "/tmp", 1)
		return node.Command("setpriv", append([]string{"--reuid", nodes.Guest, "--regid=65534", "--clear-groups", "env", "-C", "/", name}, args...)...)
	}
	node.Must(t, "install -d -o "+nodes.Guest+" /home/guest")
	logIn(guest, "HOME=/home/guest")
	mustOutput(t, pwsh(t, guest, impliedNode, "HOME=/home/guest", "XDG_CACHE_HOME=/home/guest/cache", "XDG_DATA_HOME=/home/guest/data",
		"PSModulePath=/tmp/powershell", "ASSERT=/tmp/conformance/powershell/testdata/assert.ps1"))
}

// restartAsRoot stops and starts nodes and the cluster without an account.
func (l *lab) restartAsRoot(t *testing.T) {
	t.Helper()
	l.onNode(t, `
		$node = Stop-ClusterNode
		Assert-Same "$node $($node.State)" 'node1 Down'
		Assert-Like (clusd status 2>&1) '*is not running*'
		Assert-Failure { Stop-ClusterNode node2 } '*no running node can be asked*'
		& { [CmdletBinding(SupportsShouldProcess)] param() Start-ClusterNode; Start-Cluster } -WhatIf
		Assert-Same (Stop-ClusterNode -Wait 0).State Down
		Assert-Same (Start-ClusterNode).State Up
		Stop-Cluster -Force
		Assert-Like (ssh node3 clusd status 2>&1) '*is not running*'
		Assert-Same (Start-Cluster -Name node2) LAB`)
	l.expect(t, "node list", "node1 Up", "node2 Up", "node3 Up")
	l.machines.Hosts[2].Await(t, "clusd audit", `(?i)root.* on node1.*start of node3`)
	nodes.Wait(t, func() error { return l.check([]string{"group", "list"}, "Shop Online") })
}

func (l *lab) remove(t *testing.T) {
	t.Helper()
	l.onNode(t, `
		Assert-Failure { Remove-Cluster -Force } '*still has the group Shop: delete it first'
		Assert-Failure { Clear-ClusterNode node2 -Force } '*is a node of cluster LAB*'
		Assert-Same (Get-ClusterGroup Shop).State Online
		Remove-ClusterGroup Shop -RemoveResources -Force
		& { [CmdletBinding(SupportsShouldProcess)] param() Remove-Cluster -Force } -WhatIf
		Get-Cluster | Remove-Cluster -Force
		Clear-ClusterNode -Force`)
	for _, m := range l.machines.Hosts {
		m.Must(t, "test ! -e /var/lib/clusd/db; ls -d /var/lib/clusd/db.removed-*")
	}
}
