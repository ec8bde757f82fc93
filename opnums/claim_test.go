package opnums

import (
	"fmt"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// private encodes private properties given as Name=text. A list of strings is comma-separated.
func private(list ...string) []byte {
	var all []proplist.Property
	for _, x := range list {
		name, text, _ := strings.Cut(x, "=")
		if name == "Devices" {
			all = append(all, proplist.One(name, proplist.SyntaxMultiSZ, registry.EncodeMultiSZ(strings.Split(text, ","))))
		} else {
			all = append(all, proplist.One(name, proplist.SyntaxSZ, registry.EncodeSZ(text)))
		}
	}
	return proplist.Append(nil, all)
}

// A resource cannot use the disk, address, name or service of another resource under any of its
// names, unless both may share it. The error names the other resource.
func TestClaims(t *testing.T) {
	t.Parallel()
	const set, validate, getPrivate = 0x01400086, 0x01000089, 0x01000081
	const disk, pool, machine = admin.TypePhysicalDisk, admin.TypeStoragePool, "Virtual Machine"
	w := newWorld(t)
	c, a, b := w.client, w.group(), w.group()
	first := map[string]wire.HRes{}
	for _, x := range []struct {
		name, kind string
		properties []string
	}{
		{"uuid", disk, []string{"Device=UUID=6ab3", "MountPoint=/srv/a"}},
		{"volume", disk, []string{"Device=/dev/vg-0/mail", "MountPoint=/srv/b"}},
		{"wwn", disk, []string{"Device=/dev/disk/by-id/wwn-0x5000c500a1b2c3d4", "MountPoint=/srv/c"}},
		{"file", disk, []string{"Device=/srv/shared.img", "MountPoint=/srv/d"}},
		{"image", disk, []string{"Device=/srv/image.iso", "MountPoint=/srv/e", "MountOptions=nodev,ro"}},
		{"cluster", disk, []string{"Device=LABEL=all", "MountPoint=/srv/f", "FileSystem=ocfs2"}},
		{"watched", disk, []string{"Device=LABEL=raw"}},
		{"local", disk, []string{"Device=/dev/vg0/local", "MountPoint=/srv/g"}},
		{"group", pool, []string{"VolumeGroup=vg0"}},
		{"btrfs", pool, []string{"Devices=/dev/disk/by-id/ata-1,/dev/disk/by-id/ata-2", "MountPoint=/srv/h"}},
		{"guest", machine, []string{"Domain=web1"}},
		{"four", "IP Address", []string{"Address=192.0.2.80"}},
		{"six", "IPv6 Address", []string{"Address=2001:db8::80"}},
		{"name", "Network Name", []string{"Name=WEB"}},
		{"unit", "Generic Service", []string{"ServiceName=web"}},
	} {
		first[x.name] = c.makeResource(t, a, x.name, x.kind)
		wantStatus(t, x.name, c.ctl(t, first[x.name], set, private(x.properties...), 0).Status, 0)
		w.online(first[x.name])
	}
	in := wire.RemoveResourceNodeIn{Resource: first["local"], Node: w.down}
	wantStatus(t, "possible owners", must[wire.RemoveResourceNodeOut](t, c, 24, in).Status, 0)
	for i, x := range []struct {
		group      wire.HGroup
		kind       string
		properties []string
		holder     string // "": no resource has it exclusively
	}{
		{b, disk, []string{"MountPoint=/mnt", "Device=UUID=6ab3"}, "uuid"},
		{b, disk, []string{"MountPoint=/mnt", "Device=UUID=6ab3", "MountOptions=ro"}, "uuid"},
		{a, disk, []string{"MountPoint=/mnt", "Device=UUID=6ab3"}, ""}, // never on two nodes
		{b, disk, []string{"Device=UUID=6ab3"}, ""},                    // it only monitors the device
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/disk/by-uuid/6ab3"}, "uuid"},
		{b, disk, []string{"MountPoint=/mnt", "device=LABEL=6ab3"}, ""},
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/mapper/vg--0-mail"}, "volume"},
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/disk/by-id/dm-name-vg--0-mail"}, "volume"},
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/vg/0-mail"}, ""},
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/disk/by-id/scsi-35000c500a1b2c3d4"}, "wwn"},
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/disk/by-id/dm-uuid-mpath-35000c500a1b2c3d4"}, "wwn"},
		{b, disk, []string{"MountPoint=/mnt", "Device=/srv/shared.img"}, "file"},
		{b, disk, []string{"MountPoint=/mnt", "Device=/srv/Shared.img"}, ""},
		{b, disk, []string{"MountPoint=/mnt", "Device=/srv/image.iso"}, "image"},
		{b, disk, []string{"MountPoint=/mnt", "Device=/srv/image.iso", "MountOptions=ro"}, ""},
		{b, disk, []string{"MountPoint=/mnt", "Device=LABEL=all", "FileSystem=ocfs2"}, ""},
		{b, disk, []string{"MountPoint=/mnt", "Device=LABEL=raw"}, ""},
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/vg0/local"}, ""}, // a different device on the other node
		{b, pool, []string{"VolumeGroup=vg0"}, "group"},
		{b, pool, []string{"VolumeGroup=vg1"}, ""},
		{b, pool, []string{"MountPoint=/mnt", "Devices=/dev/disk/by-id/ata-0,/dev/disk/by-id/ata-2"}, "btrfs"},
		{b, disk, []string{"MountPoint=/mnt", "Device=/dev/disk/by-id/ata-2"}, "btrfs"},
		{b, machine, []string{"Domain=web1", "URI=qemu:///system"}, "guest"},
		{b, machine, []string{"Domain=web1", "URI=xen:///system"}, ""},
		{b, machine, []string{"Domain=web2"}, ""},
		{b, disk, []string{"MountPoint=/srv/b/", "Device=LABEL=new"}, "volume"},
		{a, machine, []string{"Domain=web1"}, "guest"},
		{a, "IP Address", []string{"Address=192.0.2.80"}, `resource "four"`},
		{b, "IPv6 Address", []string{"Address=2001:DB8:0::80"}, `resource "six"`},
		{b, "Network Name", []string{"Name=OTHER", "Aliases=web"}, `resource "name"`},
		{b, "Network Name", []string{"Name=" + strings.ToLower(testNode)}, "node " + testNode},
		{b, "Generic Service", []string{"ServiceName=web.service"}, `resource "unit"`},
		{b, "Generic Service", []string{"MountPoint=/srv/b", "Device=UUID=6ab3"}, ""},
	} {
		r, in := c.makeResource(t, x.group, fmt.Sprint("second ", i), x.kind), private(x.properties...)
		want := win32.Status(0)
		if x.holder != "" {
			want = win32.ErrInvalidParameter
		}
		why := registry.DecodeSZ(c.ask(t, r, 0x01000000|admin.ControlExplainPrivate, in))
		if (why != "") != (want != 0) || !strings.Contains(why, x.holder) {
			t.Errorf("%s %q: explained by %q", x.kind, x.properties, why)
		}
		for _, code := range []uint32{validate, set} {
			wantStatus(t, fmt.Sprintf("%s %q: %#x", x.kind, x.properties, code), c.ctl(t, r, code, in, 0).Status, want)
		}
		must[wire.DeleteResourceOut](t, c, 10, wire.DeleteResourceIn{Resource: r})
	}
	wantStatus(t, "the list that there is", c.ctl(t, first["uuid"], set, c.ask(t, first["uuid"], getPrivate, nil), 0).Status, 0)
}

// A disk can move to another resource once the holder has another disk and is offline. Until then
// the holder keeps its claim, whatever is stored.
func TestClaimHandedOver(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	set := func(what string, r wire.HRes, device string, want win32.Status) {
		t.Helper()
		wantStatus(t, what, w.ctl(t, r, 0x01400086, private("Device="+device, fmt.Sprintf("MountPoint=/srv/%x", r)), 0).Status, want)
	}
	a, b := w.makeResource(t, w.group(), "A", admin.TypePhysicalDisk), w.makeResource(t, w.group(), "B", admin.TypePhysicalDisk)
	set("first", a, "LABEL=x", 0)
	w.online(a)
	set("another for later", a, "LABEL=y", win32.ErrResourcePropertiesStored)
	set("a third", a, "LABEL=z", win32.ErrResourcePropertiesStored)
	set("what is stored", b, "LABEL=z", win32.ErrInvalidParameter)
	set("what never ran", b, "LABEL=y", 0)
	set("what runs", b, "LABEL=x", win32.ErrInvalidParameter)
	must[wire.OfflineResourceOut](t, w.client, 18, wire.OfflineResourceIn{Resource: a})
	w.until(t, "offline", a, failover.ResourceOffline)
	set("what ran", b, "LABEL=x", 0)
	set("what an offline resource has", a, "LABEL=x", win32.ErrInvalidParameter)
	w.online(a)
	set("what an earlier run had", b, "LABEL=y", 0)
	set("what it runs with now", b, "LABEL=z", win32.ErrInvalidParameter)
}

// The cluster cannot take the name of a resource.
func TestClaimOfClusterName(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	c.ask(t, c.makeResource(t, c.makeGroup(t, "G"), "R", admin.TypeNetworkName), 0x01400086, private("Name=SHOP"))
	for name, want := range map[string]win32.Status{"shop": win32.ErrInvalidParameter, "other": 0} {
		wantStatus(t, name, must[wire.SetClusterNameOut](t, c, 2, wire.SetClusterNameIn{NewClusterName: name}).Status, want)
	}
}
