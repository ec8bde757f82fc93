//go:build long

package vm

import (
	"strings"
	"testing"
	"time"
)

// A volume group, a file system on it, its NFS export and an address move to the other node, and
// fail back when that node crashes. A client keeps writing to one open file and sees no error.
func testVolumeGroupAndNFS(t *testing.T, c *cluster) {
	t.Helper()
	const address, file = "192.0.2.80", "/mnt/ledger"
	// A short grace period keeps the case short. LVM writes its hints file on a node that has a
	// volume group of its own, and the hints know nothing of a group that another node creates.
	parallel(t, c.nodes(), func(*guest) string {
		return `printf '[nfsd]\ngrace-time=10\nlease-time=10\n' >/etc/nfs.conf; systemctl enable --now nfs-server; sync`
	})
	c.node2.run(t, "truncate -s 16M /var/own; vgcreate own $(losetup -f --show /var/own); udevadm settle; lvs; lvs; grep own /run/lvm/hints")
	c.node1.run(t, `vgcreate --setautoactivation n shared %s; lvcreate -n data -L 64M shared
		mkfs.ext4 -q /dev/shared/data; udevadm settle; vgchange -an shared`, device(volumesDisk))
	if out := c.node2.run(t, "lvs --select vg_name=shared"); strings.Contains(out, "data") {
		t.Errorf("the hints of node2 do not hide the new volume group, so this case does not cover them:\n%s", out)
	}
	c.createGroup(t,
		"--type 'Storage Pool' VolumeGroup=shared",
		"--type 'Physical Disk' Device=/dev/shared/data MountPoint=/srv/export",
		"--type 'NFS Share' Path=/srv/export Clients=192.0.2.0/24 Options=rw,sync,no_root_squash,no_subtree_check,fsid=7",
		"--type 'IP Address' Address="+address+" SubnetMask=255.255.255.0")
	c.node1.run(t, "clusctl group online Test --wait")
	c.store.run(t, "mount -t nfs -o vers=4.2,hard,timeo=50 %s:/srv/export /mnt; systemd-run --unit client /opt/test/agent write %s", address, file)
	c.store.awaitWrite(t, file, acknowledged, time.Time{})

	c.node1.run(t, "clusctl group move Test node2 --yes --wait")
	if left := c.node1.run(t, "dmsetup ls | grep shared || true; exportfs -s"); left != "" {
		t.Errorf("node1 still has %s", left)
	}
	c.node2.run(t, "findmnt /srv/export")
	c.store.awaitWrite(t, file, acknowledged, time.Now())

	crashed := time.Now()
	c.node2.control(t, "system_reset")
	c.node2.await(t, eventReset, crashed)
	mounted := c.node1.await(t, eventMounted+"/srv/export", crashed)
	t.Logf("the client wrote again %v after the crash", c.store.awaitWrite(t, file, acknowledged, mounted).at.Sub(crashed).Round(time.Second))
	c.awaitNodes(t)
	if active := c.node2.run(t, "dmsetup ls | grep shared || true"); active != "" {
		t.Errorf("node2 activated %s when it booted", active)
	}
	c.store.run(t, "systemctl stop client; umount /mnt")
	if failed := c.store.writes(file, refused, time.Time{}); len(failed) > 0 {
		t.Errorf("%d writes of the client failed, first %v", len(failed), failed[0])
	}
	checkRecords(t, strings.Split(c.node1.run(t, "cat /srv/export/ledger"), "\n"), file, c.store)
}

// A disk is found by its label on a node where udev's link is missing or leads to another disk.
func testLabel(t *testing.T, c *cluster) {
	t.Helper()
	c.node2.run(t, "mkfs.ext4 -q -L data %s; udevadm settle; test -L /dev/disk/by-label/data", device(relabeledDisk))
	c.node1.run(t, "mkfs.ext4 -qF -L other %s; mkfs.ext4 -q -L data %s", device(relabeledDisk), device(labeledDisk))
	c.node2.run(t, "test /dev/disk/by-label/data -ef %s; test ! -e /dev/disk/by-label/other", device(relabeledDisk))
	c.createGroup(t,
		"--type 'Physical Disk' Device=LABEL=data MountPoint=/srv/data",
		"--type 'Physical Disk' Device=LABEL=other MountPoint=/srv/other")
	c.node2.run(t, `clusctl group move Test node2 --yes --wait; clusctl group online Test --wait
		test $(findmnt -n -o SOURCE /srv/data) -ef %s; test $(findmnt -n -o SOURCE /srv/other) -ef %s`, device(labeledDisk), device(relabeledDisk))
}

// A reservation is refused for a partition and for a logical volume. This kernel would reserve the
// whole disk for either.
func testPartOfDisk(t *testing.T, c *cluster) {
	t.Helper()
	disk := device(partedDisk)
	c.node1.run(t, `printf ',32M\n,\n' | sfdisk -q %s; udevadm settle
		vgcreate --setautoactivation n parts %[1]s-part2; lvcreate -n data -L 16M parts`, disk)
	c.createGroup(t)
	c.checkNotReserved(t, "Partition", disk+"-part1", disk, "only a whole disk")
	c.checkNotReserved(t, "Volume", "/dev/parts/data", disk, "only a whole disk")
}

// A multipath device is refused by its node-local name, mounted by its WWID or its label, and not
// reserved.
func testMultipath(t *testing.T, c *cluster) {
	t.Helper()
	link := "/dev/disk/by-id/dm-uuid-mpath-3" + wwid(multiDisk)
	c.node2.run(t, "mkfs.ext4 -q -L multi %s", device(multiDisk))
	path := c.node1.run(t, "realpath %s", device(multiDisk))
	c.node1.run(t, `printf 'defaults {\n user_friendly_names yes\n}\n' >/etc/multipath.conf
		modprobe -a dm-multipath dm-service-time; multipath -a %s; multipath %[1]s; udevadm settle; test /dev/mapper/mpatha -ef %s
		rm -f /dev/disk/by-label/multi`, path, link)
	c.createGroup(t, "--type 'Physical Disk' Device=LABEL=multi MountPoint=/srv/multi")
	out, err := c.node1.try("clusctl resource set R0 Device=/dev/mapper/mpatha")
	if err == nil || !strings.Contains(out, "dm-uuid-mpath-") {
		t.Errorf("the name mpatha: %v: %s", err, out)
	}
	for _, name := range []string{"LABEL=multi", link} {
		c.node1.run(t, `clusctl resource set R0 Device=%s; clusctl group online Test --wait
			test $(findmnt -n -o SOURCE /srv/multi) -ef %s; clusctl group offline Test --yes --wait`, name, link)
	}
	c.checkNotReserved(t, "Reserved", link, path, "cannot reserve multipath")
	c.node1.run(t, "multipath -f mpatha; multipath -W; rm /etc/multipath.conf; sync")
}

// checkNotReserved checks that a resource which reserves a device fails for a reason, and that it
// registers no key with the disk below.
func (c *cluster) checkNotReserved(t *testing.T, name, path, disk, reason string) {
	t.Helper()
	c.node1.run(t, "clusctl resource create %s --group Test --type 'Physical Disk' Device=%s PersistentReservations=1", name, path)
	out, err := c.node1.try("clusctl resource online %s --wait", name)
	if out += c.node1.run(t, "clusctl history | grep %s:", name); err == nil || !strings.Contains(out, reason) {
		t.Errorf("%s: got %v, want a failure with %q:\n%s", path, err, reason, out)
	}
	c.node1.run(t, "sg_persist --in --read-keys %s | grep 'NO registered reservation keys'", disk)
	c.node1.run(t, "clusctl resource offline %s --yes --wait; clusctl resource rm %[1]s --yes", name)
}
