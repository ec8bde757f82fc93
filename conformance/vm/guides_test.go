//go:build long

package vm

import (
	"testing"
	"time"

	"clusd/conformance/documents"
	"clusd/conformance/internal/reader"
)

// prerequisites gives node1 or node2 what the guides list: volumes, KVM, a watchdog, the guests' images
// and a registry. The monitor of QEMU 7.2 can stop reading libvirt's commands, apparently in a race
// between its threads. The policy batch keeps them from preempting each other on the one CPU.
const prerequisites = `
vgcreate vg0 /dev/vdb
for volume in app data; do lvcreate --size 48M --name $volume vg0; done
lvcreate --size 400M --name vm1 vg0
modprobe kvm_amd
echo 'fence: {watchdog: /dev/watchdog}' >>/etc/clusd/clusd.yaml
cp /opt/test/vm?.qcow2 ~reader
mkdir -p /etc/containers/registries.conf.d /etc/systemd/system/libvirtd.service.d
printf '[Service]\nCPUSchedulingPolicy=batch\n' >/etc/systemd/system/libvirtd.service.d/batch.conf
printf '[[registry]]\nprefix = "docker.io"\nlocation = "192.0.2.20:80"\ninsecure = true\n' >/etc/containers/registries.conf.d/test.conf`

// The guides work as they are displayed, one after the other on the tutorial's cluster. Each leaves
// its group on node2. After node2 has lost its power, the reader sees the same results again.
func testGuides(t *testing.T, r *tutorial) {
	t.Helper()
	parallel(t, r.nodes[:2], func(*guest) string { return prerequisites })
	r.nodes[2].run(t, "rm /usr/sbin/smbd /sbin/drbdsetup") // the guides install them only on the others
	r.workstation.run(t, "systemd-run chroot /opt/test/registry /usr/sbin/nginx")
	var results []documents.Step
	for _, guide := range []struct {
		name, page string
		sections   []string // nil for all
	}{
		{"FileServer", "guides/file-server.md", nil},
		{"Container", "guides/container.md", nil},
		{"VirtualMachine", guestGuide, []string{prepareSection, quickSection}}, // testMigration has the rest
	} {
		t.Run(guide.name, func(t *testing.T) {
			steps := reader.Steps(t, guide.page, guide.sections...)
			r.Follow(t, steps...)
			result := steps[len(steps)-1]
			result.Repeats = true
			results = append(results, result)
		})
	}
	r.Await(t, "clusctl status", "…all is well…survives the loss of any one node…")
	r.Await(t, "clusctl validate", "…programs  pass…checks: 0 failed…")
	r.Await(t, "clusctl apply --dry-run $(printf -- '-f %s ' *.yaml)", "Nothing to do.")

	owner, begun := r.nodes[1], time.Now()
	owner.control(t, "stop")
	owner.control(t, "system_reset")
	r.Follow(t, results...)
	owner.control(t, "cont")
	owner.await(t, eventReady, begun)
	r.Await(t, "clusctl status", "…all is well…survives the loss of any one node…")
}
