//go:build long

package powershell

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// heldStop is a Generic Script that cannot stop while the file "hold" is beside it.
const heldStop = `#!/bin/sh
case $1 in
online) touch "$0.$(hostname)" ;;
offline | terminate) while [ -e "${0%/*}/hold" ]; do sleep 0.1; done; rm -f "$0.$(hostname)" ;;
isalive) test -e "$0.$(hostname)" ;;
*) exit 3 ;;
esac
`

const stopsAndStarts = `
	function Assert-Up { Assert-Same (Get-ClusterNode).State 'Up Up Up' }
	Assert-Failure { Stop-ClusterNode node9 } '*node9*'
	Assert-Same (Stop-ClusterNode node3 -Confirm:$false | Start-ClusterNode).State Up
	$null = Stop-ClusterNode node1 -Wait 0
	Assert-Same (Start-ClusterNode node1 -Cluster LAB).State Up

	foreach ($name in @{}, @{ Name = 'LAB' }, @{ Name = 'node2' }) {
		Stop-Cluster -Force
		Assert-Same (Start-Cluster @name | Get-ClusterNode).State 'Up Up Up'
	}

	Stop-Cluster LAB -Force
	Assert-Same (Start-ClusterNode node1 -WarningVariable warned).State Joining
	Assert-Like $warned '*waits for other nodes*'
	Assert-Same (Start-ClusterNode node2, node3).State 'Up Up'

	$null = Start-ClusterGroup Held
	$null = New-Item hold
	Stop-Cluster -Force -Wait 0
	Wait-Until { (Get-ClusterResource held).State -eq 'OfflinePending' }
	Remove-Item hold
	$null = Start-Cluster
	Assert-Up

	# The last node that the cluster needs keeps running.
	$null = Stop-ClusterNode node3, node2, node1 -Wait 0 -ErrorAction SilentlyContinue -ErrorVariable refused
	Assert-Like $refused '*would lose quorum*'
	Assert-Same (Get-ClusterGroup Held) Held
	$null = Start-Cluster
	Assert-Up`

// TestStopAndStart stops and starts nodes and the cluster, with an account and as root without one.
func TestStopAndStart(t *testing.T) {
	l := newLab(t)
	l.create(t)
	must(t, os.WriteFile(l.dir+"/held", []byte(heldStop), 0o755))
	l.onNode(t, `Add-ClusterGroup Held | Add-ClusterResource held -Type 'Generic Script' | Set-ClusterParameter ScriptFilepath $env:LAB/held`)
	for _, m := range l.machines.Hosts {
		m.Must(t, "systemctl stop ssh") // none of this needs it
	}
	t.Run("workstation", func(t *testing.T) { l.run(t, l.machines.Command, stopsAndStarts) })
	t.Run("root", func(t *testing.T) { l.onNode(t, stopsAndStarts) })
	t.Run("the socket outlives a reload and a second process", func(t *testing.T) {
		l.onNode(t, `
			$socket = stat -c %i.%z /var/lib/clusd/service.sock
			systemctl reload clusd
			Assert-Same ($socket -eq (stat -c %i.%z /var/lib/clusd/service.sock)) False
			$null = Stop-ClusterNode
			Assert-Like (timeout 60 clusd run 2>&1) '*port 135 * is in use*'
			Assert-Same (Start-ClusterNode).State Up`)
	})
	t.Run("a node is off", func(t *testing.T) {
		l.run(t, l.machines.Command, `Stop-Cluster -Force`)
		must(t, l.machines.Hosts[0].CutPower())
		const start = `
			Assert-Same (Start-Cluster -WarningVariable warned | Get-ClusterNode | Sort-Object Name).State 'Down Up Up'
			Assert-Like $warned '*not started: node1*'`
		l.run(t, l.machines.Command, start)
		l.run(t, l.machines.Hosts[1].Command, `
			Assert-Same (Stop-ClusterNode node1).State Down
			Assert-Failure { Remove-Cluster -Force } '*node1*evict that node*'
			Stop-Cluster -Force`+start)
	})
}

// TestQuarantine crashes the node to which a running script is connected.
func TestQuarantine(t *testing.T) {
	l := newLab(t)
	l.create(t)
	l.run(t, l.machines.Command, `
		(Get-Cluster).QuarantineThreshold = 1
		ssh node1 'systemctl kill --signal=KILL clusd; systemctl stop clusd'
		Wait-Until { (Get-ClusterNode node1 -ErrorAction Ignore).State -eq 'Down' }
		ssh node1 systemctl start clusd
		Wait-Until { "$(Get-ClusterNode | Where-Object StatusInformation -eq Quarantined)" -eq 'node1' }
		Assert-Same (Start-ClusterNode node1 -ClearQuarantine).StatusInformation Normal`)
}

// TestBesideEarlierRelease controls nodes that have only Windows' service control manager.
func TestBesideEarlierRelease(t *testing.T) {
	const release = "6f424a00" // 0.3.0
	mustOutput(t, exec.Command("../compat/build-releases"))
	l := newLab(t)
	for _, m := range l.machines.Hosts {
		m.Must(t, "cd /usr/local/bin; mv clusd next; cp '"+inRepository(t, ".cache/bin/clusd-"+release)+"' clusd")
	}
	l.create(t)
	const start = `
		Assert-Same (Start-Cluster $env:NODES | Get-ClusterNode).State 'Up Up Up'
		Assert-Same (Stop-ClusterNode node3 | Start-ClusterNode).State Up
		Assert-Failure { Remove-Cluster -Force } '*earlier release*'`
	l.onNode(t, `Stop-Cluster -Force`)
	l.run(t, l.machines.Command, start, "NODES=10.79.0.1,10.79.0.2")

	l.machines.Hosts[0].Must(t, "cd /usr/local/bin; mv next clusd; systemctl restart clusd")
	l.onNode(t, `Assert-Failure { Stop-ClusterNode node3 } '*earlier release*needs an account*'`)
	l.run(t, l.machines.Command, `Stop-Cluster -Force`+start, "NODES=10.79.0.1")
}

// TestRemoveAndRebuild clears nodes that were evicted while they were stopped, removes the cluster,
// and builds one of the same name as FailoverClusterDsc does.
func TestRemoveAndRebuild(t *testing.T) {
	l := newLab(t)
	l.create(t)
	l.run(t, l.machines.Command, `
		function Test-Database { (ssh node3 ls /var/lib/clusd) -contains 'db' }
		Stop-ClusterNode node3 | Remove-ClusterNode -Force
		& { [CmdletBinding(SupportsShouldProcess)] param() Clear-ClusterNode node3 -Force } -WhatIf
		Assert-Same (Test-Database) True
		Clear-ClusterNode 10.79.0.3 -Force
		Assert-Same (Test-Database) False
		& { [CmdletBinding(SupportsShouldProcess)] param() Add-ClusterNode node3; New-Cluster OTHER -Node node3 } -WhatIf
		Assert-Same (Test-Database) False

		$null = Add-ClusterNode node3
		ssh node3 systemctl stop clusd
		Remove-ClusterNode node3 -Force
		Clear-ClusterNode node3 -Force
		Assert-Same (Test-Database) False

		Remove-ClusterNode node2 -Force
		Remove-Cluster LAB -Force
		Assert-Same (clusctl login list -o name) ''`)
	l.onNode(t, `
		$null = New-Cluster -Name LAB -Node NODE1 -NoStorage -Force -StaticAddress 10.79.0.100/24 -IgnoreNetwork 10.1.0.0/16
		Assert-Same (Add-ClusterNode -Name NODE2, NODE3 -Cluster LAB -NoStorage).State 'Up Up'`)
}

// TestAddressesInTwoNetworks builds a cluster whose second address only node3 can have.
func TestAddressesInTwoNetworks(t *testing.T) {
	l := newLab(t)
	l.machines.Hosts[2].Must(t, "ip link add far type veth peer name end; ip addr add 10.80.0.3/24 dev far; ip link set far up; ip link set end up")
	l.run(t, l.machines.Command, `
		foreach ($run in 1, 2) { $null = New-Cluster LAB -Node node1, node3 -StaticAddress 10.79.0.100, 10.80.0.100 }
		Assert-Like (Get-ClusterResourceDependency 'Cluster Name').DependencyExpression '* or *10.80.0.100*'
		Wait-Until { (Get-ClusterGroup 'Cluster Group').State -eq 'Online' }
		$null = Get-ClusterGroup 'Cluster Group' | Where-Object OwnerNode -ne node3 | Move-ClusterGroup -Node node3`)
	l.machines.Hosts[2].Must(t, "ip addr show dev far | grep -F 10.80.0.100/")
}

// TestWholeChecklist gives Test-Clusd.ps1 all that its steps need.
func TestWholeChecklist(t *testing.T) {
	l := newLab(t)
	l.sharedDisk(t, "data")
	l.startDHCP(t)
	must(t, os.WriteFile(l.dir+"/script", []byte(heldStop), 0o755))
	for _, m := range l.machines.Hosts {
		m.WriteFile(t, "/etc/systemd/system/idle.service", "[Service]\nExecStart=/bin/sleep 86400\n")
	}
	l.create(t)
	l.onNode(t, `Assert-Like (Test-Cluster -Include 'List Potential Cluster Disks' | Get-Content) '*wwn-data*available*'`)
	results := l.runChecklist(t, "LAB", "-ScriptPath $env:LAB/script -ServiceName idle -UseDisk -Dhcp -Destroy")
	if len(results["pass"]) != 81 || results["skip"] != nil {
		t.Errorf("%d steps have passed, and these were skipped:\n%s", len(results["pass"]), strings.Join(results["skip"], "\n"))
	}
	for _, m := range l.machines.Hosts {
		m.Must(t, "test ! -e /var/lib/clusd/db")
	}
}
