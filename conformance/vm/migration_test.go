//go:build long

package vm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/documents"
	"clusd/conformance/internal/reader"
)

// The guide for virtual machines, and its sections.
const (
	guestGuide     = "guides/virtual-machine.md"
	prepareSection = "Prepare the nodes"
	quickSection   = "Quick migration on a replicated disk"
	liveSection    = "Live migration on NFS"
)

// exportScript makes the workstation the guide's NFS server.
const exportScript = `
mkdir /vms
echo '/vms 192.0.2.0/24(rw,sync,no_root_squash,no_subtree_check)' >/etc/exports
printf '[nfsd]\ngrace-time=10\n' >/etc/nfs.conf
systemctl start nfs-server`

// Both parts of the guide for virtual machines work as they are displayed, with Debian's libvirt
// under AppArmor. Each moves a Linux guest, which keeps a TCP connection open and does not reboot.
func testMigration(t *testing.T) {
	r := bootTutorial(t, newHardware(t, "hypervisor.img", slowdown))
	defer func() {
		if t.Failed() {
			time.Sleep(*holdFlag * slowdown)
		}
	}()
	r.Follow(t, reader.Steps(t, "tutorial/getting-started.md", "Build the cluster")...)
	r.Run(t, "clusctl cluster timing tolerant --yes")
	parallel(t, r.nodes[:2], func(*guest) string { return prerequisites + "\necho '192.0.2.20 nas' >>/etc/hosts" })
	r.workstation.run(t, exportScript)
	r.Follow(t, reader.Steps(t, guestGuide, prepareSection)...)
	t.Run("Restart", r.crashUnderGuest)
	t.Run("Live", func(t *testing.T) { r.followMigration(t, liveSection, "vm2", "192.0.2.84") })
	t.Run("Quick", func(t *testing.T) { r.followMigration(t, quickSection, "vm1", "192.0.2.83") })
}

// localGuestScript starts a guest without a system on a file of its node.
const localGuestScript = `
qemu-img create -f qcow2 /var/lib/libvirt/images/local.qcow2 16M
virsh define /dev/stdin <<END
<domain type="qemu">
  <name>local</name>
  <memory unit="MiB">16</memory>
  <os><type arch="x86_64">hvm</type></os>
  <devices>
    <disk type="file">
      <driver name="qemu" type="qcow2" cache="none"/>
      <source file="/var/lib/libvirt/images/local.qcow2"/>
      <target dev="vda" bus="virtio"/>
    </disk>
  </devices>
</domain>
END
virsh start local`

// crashUnderGuest kills clusd under a guest. systemd restarts it, and the same QEMU continues.
func (r *tutorial) crashUnderGuest(t *testing.T) {
	node := r.nodes[0]
	node.run(t, "%s", localGuestScript)
	r.Run(t, "clusctl group adopt local --node NODE1")
	const qemuPID = "cat /run/libvirt/qemu/local.pid"
	before := node.run(t, qemuPID)
	node.run(t, "systemctl kill --kill-who=main --signal=KILL clusd")
	r.Await(t, "clusctl history", "…for clusd to restart…")
	r.Await(t, "clusctl group list", "…local … Online…")
	if after := node.run(t, qemuPID); after != before {
		t.Errorf("QEMU is the process %s, and was %s:\n%s", after, before, r.Run(t, "clusctl history"))
	}
	node.run(t, `test "$(virsh domstate local)" = running`)
	r.Run(t, "clusctl group release local --yes")
	node.run(t, "virsh destroy local")
}

// followMigration follows a section that starts a guest on node1, and moves it to node2.
func (r *tutorial) followMigration(t *testing.T, section, domain, address string) {
	t.Helper()
	steps := reader.Steps(t, guestGuide, section)
	move := slices.IndexFunc(steps, func(s documents.Step) bool { return strings.Contains(s.Command, "NODE2 --yes") })
	if move < 0 {
		t.Fatalf("%q moves no guest", section)
	}
	r.Follow(t, steps[:move]...)
	client := func(script string) (string, error) { return r.workstation.tryFor(installLimit, "%s", script) }
	if err := holdConnection(t, client, address, func() { r.Follow(t, steps[move:]...) }); err != nil {
		t.Fatal(err)
	}

	r.nodes[0].run(t, "test -z \"$(pgrep --full 'guest=%s[,]')\"", domain)
	confinement := r.nodes[1].run(t, "ps -o user:20=,label= -p $(</run/libvirt/qemu/%s.pid)", domain)
	if !documents.Shown("libvirt-qemu …libvirt-… (enforce)", confinement) {
		t.Errorf("QEMU runs on node2 as %q, want the user libvirt-qemu and a profile of AppArmor", confinement)
	}
}
