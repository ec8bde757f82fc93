//go:build long

package powershell

import (
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"clusd/conformance/nodes"
)

// TestRoles has the roles and accounts that need disks, services or servers.
func TestRoles(t *testing.T) {
	l := newLab(t)
	l.create(t)
	t.Run("file server", l.fileServerRole)
	t.Run("service and script", l.serviceAndScriptRoles)
	t.Run("DHCP and DNS", l.leasedRole)
	t.Run("accounts of the cluster", l.clusterAccounts)
}

// The disk is online on another node than the one that creates the role.
func (l *lab) fileServerRole(t *testing.T) {
	t.Helper()
	l.sharedDisk(t, "files")
	l.onNode(t, `
		$disk = Get-ClusterAvailableDisk | Add-ClusterDisk | Start-ClusterResource
		$null = Move-ClusterGroup 'Available Storage' node3
		$files = @{ Storage = $disk; StaticAddress = '10.79.0.110' }
		Assert-Same (Add-ClusterFileServerRole @files -WhatIf 3>&1) ''
		$role = Add-ClusterFileServerRole @files
		Assert-Same ($role, $role.GroupType, $role.State, $role.OwnerNode) 'LABFS FileServer Online node3'
		Assert-Failure { Add-ClusterFileServerRole @files } '*belongs to the group "LABFS"*'`)
	must(t, l.check([]string{"dep", "show", `File Server (\\LABFS)`}, "([LABFS]) and ([Cluster Disk 1])"))
	mustOutput(t, l.machines.Command("sh", "-c", "smbclient --user stranger%secret --list 10.79.0.110 2>&1 | grep NT_STATUS_LOGON_FAILURE"))
	l.onNode(t, `
		Remove-ClusterGroup LABFS -RemoveResources -Force
		Assert-Same @(Get-ClusterAvailableDisk).Count 1`)
}

func (l *lab) serviceAndScriptRoles(t *testing.T) {
	t.Helper()
	const script = `#!/bin/sh
case $1 in
online) touch /run/queue ;;
offline|terminate) rm -f /run/queue ;;
isalive) test -e /run/queue ;;
*) exit 3 ;;
esac
`
	must(t, os.WriteFile(l.dir+"/queue", []byte(script), 0o755))
	for _, m := range l.machines.Hosts {
		m.Must(t, `printf '[Service]\nExecStart=/bin/sleep 86400\n' >/run/systemd/system/till.service; systemctl daemon-reload`)
	}
	l.onNode(t, `
		Assert-Same (Add-ClusterGenericServiceRole -ServiceName till -StaticAddress 10.79.0.111) LABGenSvc
		Assert-Same (Add-ClusterGenericScriptRole -ScriptFilePath $env:LAB/queue -StaticAddress 10.79.0.112 -Wait 0) LABGenScr
		Wait-Until { (Get-ClusterGroup LABGenScr).State -eq 'Online' }`)
	l.machines.Hosts[0].Must(t, "systemctl is-active till && test -e /run/queue")
}

func (l *lab) leasedRole(t *testing.T) {
	t.Helper()
	l.startDHCP(t)
	updates := l.countDNSUpdates(t)
	l.onNode(t, `
		$others = @(Get-ClusterNetwork | Where-Object Address -ne 10.79.0.0) + '192.0.2.0/24'
		$ip = Add-ClusterServerRole Leased -IgnoreNetwork $others | Get-ClusterResource 'Leased IP*'
		Assert-Same ($ip | Get-ClusterParameter Address).Value 10.79.0.150
		$answers = @(Select-String DHCPACK dhcpd.log).Count
		$null = Get-ClusterResource | Where-Object ResourceType -eq 'IP Address' | Update-ClusterIPResource
		Assert-Same @(Select-String DHCPACK dhcpd.log).Count ($answers + 1)
		Stop-ClusterResource Leased | Set-ClusterParameter -Multiple @{ DnsServer = '10.79.0.254'; DnsZone = 'example.test'; RequireDNS = 1 }
		$null = Start-ClusterResource Leased`)
	before := updates.Load()
	l.onNode(t, `Assert-Same (Get-ClusterResource Leased | Update-ClusterNetworkNameResource 3>&1).State Online`)
	if updates.Load() == before {
		t.Error("the name server got no update")
	}
	l.onNode(t, `
		$ip = Get-ClusterResource 'Leased IP*' | Stop-ClusterResource | Update-ClusterIPResource -Release
		Wait-Until { Select-String 'binding state free' dhcpd.leases | Where-Object Line -NotMatch 'next|rewind' }
		Assert-Failure { $ip | Update-ClusterIPResource } '*not online*'`)
}

// startDHCP runs a server with one address on the workstation. Its log is dhcpd.log.
func (l *lab) startDHCP(t *testing.T) {
	t.Helper()
	server := exec.Command("sh", "-ec", `touch dhcpd.leases
		echo 'authoritative; ping-check false; subnet 10.79.0.0 netmask 255.255.255.0 { range 10.79.0.150; }' >dhcpd.conf
		exec dhcpd -d --no-pid -cf dhcpd.conf -lf dhcpd.leases 2>dhcpd.log`)
	server.Dir, server.SysProcAttr = l.dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, l.machines.Network.Do(server.Start))
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})
	nodes.Wait(t, func() error { return nodes.Command("", "grep", "starting service", l.dir+"/dhcpd.log") })
}

// countDNSUpdates runs a name server on the workstation that accepts every update.
func (l *lab) countDNSUpdates(t *testing.T) *atomic.Int32 {
	t.Helper()
	var updates atomic.Int32
	server := &dns.Server{
		MsgAcceptFunc: func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept },
		Handler: dns.HandlerFunc(func(w dns.ResponseWriter, request *dns.Msg) {
			if request.Opcode == dns.OpcodeUpdate {
				updates.Add(1)
			}
			w.WriteMsg(new(dns.Msg).SetReply(request))
		}),
	}
	must(t, l.machines.Network.Do(func() (err error) {
		server.Listener, err = net.Listen("tcp", "10.79.0.254:53")
		return err
	}))
	go server.ActivateAndServe()
	t.Cleanup(func() { server.Listener.Close() })
	return &updates
}

func (l *lab) clusterAccounts(t *testing.T) {
	t.Helper()
	l.machines.Hosts[0].Must(t, "echo 'Pass word-2' | clusd user add --read-only monitor")
	l.onNode(t, `
		$null = New-ClusterGroupSet Visible
		Assert-Failure { Grant-ClusterAccess CORP\monitor -Full } '*give its SID*'
		Block-ClusterAccess LAB\monitor
		Assert-Same (Get-ClusterAccess node2\monitor).AccessControlType Deny
		Grant-ClusterAccess .\Monitor`)
	l.expect(t, "cluster access list", "monitor read allowed")
	l.run(t, l.machines.Command, `
		Assert-Same (Get-ClusterAccess monitor).ClusterRights Read
		Assert-Same (Get-ClusterGroupSet) Visible
		Assert-Same (Get-ClusterFaultDomain) 'node1 node2 node3'
		Assert-Same (Get-ClusterGroupSetDependency -DependentGroup 'Cluster Group') ''
		Assert-Same (Get-ClusterCheckpoint) ''
		Assert-Failure { Grant-ClusterAccess monitor -Full } '*ACCESS_DENIED*'
		Assert-Failure { Remove-ClusterGroupSet Visible -Confirm:$false } '*ACCESS_DENIED*'`,
		"CLUSCTL_HOST=10.79.0.100", "CLUSCTL_USER=monitor", "CLUSCTL_PASSWORD=Pass word-2")
}
