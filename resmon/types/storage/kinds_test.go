package storage

import (
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/resmon"
	"clusd/resmon/types"
)

// Each type explains what is wrong with its properties before they are stored.
func TestCheck(t *testing.T) {
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	type p = types.Properties
	for _, c := range []struct {
		kind       string
		properties p
		want       string // part of the reason; "" is valid
	}{
		{"Physical Disk", p{"Device": "/dev/disk/by-id/wwn-0x5000c500", "MountPoint": "/srv/data"}, ""},
		{"Physical Disk", p{"Device": "UUID=0f0e0d0c-0000-0000-0000-000000000000"}, ""},
		{"Physical Disk", p{"Device": "/dev/vg0/lv0"}, ""},
		{"Physical Disk", p{"Device": "/dev/sdb"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/nvme0n1p1"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/dm-3"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/mapper/mpatha"}, "dm-uuid-mpath-WWID"},
		{"Physical Disk", p{"Device": "/dev/mapper/mpathab-part1"}, "dm-uuid-mpath-WWID"},
		{"Physical Disk", p{"Device": "/dev/mapper/mpathb2"}, "dm-uuid-mpath-WWID"},
		{"Physical Disk", p{"Device": "/dev/disk/by-id/dm-name-mpatha"}, "dm-uuid-mpath-WWID"},
		{"Physical Disk", p{"Device": "/dev/disk/by-diskseq/7"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/block/8:16"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/md/127"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/rbd0"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/dasdb1"}, "by-id"},
		{"Physical Disk", p{"Device": "/dev/disk/by-id/dm-uuid-mpath-36001405a1"}, ""},
		{"Physical Disk", p{"Device": "/dev/mapper/36001405a1"}, ""},
		{"Physical Disk", p{"Device": "/dev/mapper/mpathvg-data"}, ""},
		{"Physical Disk", p{"Device": "/dev/md/mail"}, ""},
		{"Physical Disk", p{"Device": "/dev/rbd/pool/image"}, ""},
		{"Physical Disk", p{"Device": "/dev/drbd0"}, ""},
		{"Physical Disk", p{"Device": "/dev/sdvg/data"}, ""},
		{"Physical Disk", p{"Device": "sdb"}, "neither an absolute path"},
		{"Physical Disk", p{"Device": "UUID="}, "neither an absolute path"},
		{"Physical Disk", p{"MountPoint": "srv"}, "absolute"},
		{"Physical Disk", p{"MountPoint": "/"}, "root file system"},
		{"Physical Disk", p{"MountPoint": "/srv/../etc"}, "absolute"},
		{"Physical Disk", p{"MountOptions": "noatime,bind"}, "not a valid mount option"},
		{"Physical Disk", p{"MountOptions": "-o x"}, "not a valid mount option"},
		{"Physical Disk", p{"FileSystem": "ext4,x"}, "not a file system type"},
		{"Physical Disk", p{"DiskRunChkDsk": uint32(9)}, "0 to 6"},
		{"Physical Disk", p{"DiskRunChkDsk": "9"}, "must be DWORD"},
		{"Storage Pool", p{"VolumeGroup": "vg0"}, ""},
		{"Storage Pool", p{"VolumeGroup": "-f"}, "not a valid"},
		{"Storage Pool", p{"VolumeGroup": "vg0", "Devices": []string{"/dev/disk/by-id/a"}}, "either"},
		{"Storage Pool", p{"Devices": []string{"/dev/sda"}}, "property Devices"},
		{"File Server", p{"Options": []string{"log level = 1"}}, ""},
		{"File Server", p{"Options": []string{"log level"}}, "NAME = VALUE"},
		{"File Server", p{"Options": []string{"Include = /x"}}, "set by clusd"},
		{"File Server", p{"Options": []string{"bind interfaces only = no"}}, "set by clusd"},
		{"File Server", p{"Name": "A234567890123456"}, "NetBIOS"},
		{"File Share", p{"ShareName": "data", "Path": "/srv/data", "Options": []string{"valid users = @staff"}}, ""},
		{"File Share", p{"ShareName": strings.Repeat("盘", 80)}, ""},
		{"File Share", p{"ShareName": strings.Repeat("盘", 81)}, "at most 80"},
		{"File Share", p{"ShareName": "a/b"}, "not a valid share name"},
		{"File Share", p{"ShareName": "Global"}, "not a valid share name"},
		{"File Share", p{"Path": "data"}, "absolute"},
		{"File Share", p{permissions: []byte(everybody)}, ""},
		{"File Share", p{permissions: []byte(everybody[:40])}, "not a self-relative"},
		{"NFS Share", p{"Clients": []string{"192.0.2.0/24", "*"}, "Path": "/srv"}, ""},
		{"NFS Share", p{"Clients": []string{"a (rw)"}}, "not a host"},
		{"NFS Share", p{"Options": "rw sync"}, "form"},
		{"File Share Witness", p{"SharePath": `\\server\share`}, ""},
		{"File Share Witness", p{"SharePath": "mnt"}, "neither an absolute directory"},
		{"Cloud Witness", p{"EndPointInfo": "core.windows.net"}, ""},
		{"Cloud Witness", p{"EndPointInfo": "https://shop.blob.core.windows.net/?sig=x"}, "give credentials separately"},
		{"Virtual Machine", p{"Domain": "web", "URI": "qemu:///system"}, ""},
		{"Virtual Machine", p{"URI": "qemu+ssh://host/system"}, "not a local hypervisor"},
		{"Virtual Machine", p{"Domain": "-c"}, "not a valid"},
		{"Virtual Machine", p{"Domain": "101"}, "write the name"},
		{"Virtual Machine", p{"Domain": "6695eb01-f6a4-8304-79aa-97f2502e193f"}, "write the name"},
		{"Virtual Machine", p{"Domain": "web-101"}, ""},
		{"Virtual Machine", p{"OfflineAction": uint32(4)}, "0 to 3"},
		{"Container", p{"Name": "web", "Image": "docker.io/library/nginx", "Options": []string{"--publish=80:80"}}, ""},
		{"Container", p{"Name": "_web"}, "not a valid"},
		{"Container", p{"Image": "--privileged"}, "not a valid image"},
		{"Container", p{"Options": []string{"--rm"}}, "set by clusd"},
	} {
		err := r.Validate(c.kind, c.properties)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %v: %v", c.kind, c.properties, err)
		}
	}
}

// A node without the program of a type cannot own its resources.
func TestUnavailable(t *testing.T) {
	all := searched
	defer func() { searched = all }()
	for _, searched = range [][]string{all, nil} {
		for _, k := range Kinds() {
			missing := strings.Contains(k.Unavailable, "is not installed")
			if (k.Name == "Virtual Machine" || k.Name == "Container") && missing != (searched == nil) {
				t.Errorf("%s, with programs in %v: %q", k.Name, searched, k.Unavailable)
			}
		}
	}
}

// A disk answers its control codes.
func TestDiskControl(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	d := &disk{resource: resource(1, "Physical Disk", types.Properties{"Device": image(t, n, "ext4"), "MountPoint": point})}
	r := d.resource
	n.Run(resmon.Online, r, resmon.Onlined)
	ask := func(code uint32, in []byte) ([]byte, uint32) { return d.Control(context.Background(), code, in) }
	for _, code := range []uint32{getDiskInfo, getDiskInfoEx, getDiskInfoEx2} {
		out, status := ask(code, nil)
		seen := sizes(values(t, out))
		if status != 0 || seen[syntaxDiskSignature] != 4 {
			t.Errorf("%#x: %d %v", code, status, seen)
		}
		if _, ex := seen[syntaxDiskSize]; ex != (code != getDiskInfo) {
			t.Errorf("%#x: %v", code, seen)
		}
	}
	if out, status := ask(getMountPoints, nil); status != 0 || string(out) != string(append(wide(point), 0, 0)) {
		t.Errorf("mount points: %q %d", out, status)
	}
	if out, status := ask(getDirty, nil); status != 0 || len(out) != 0 {
		t.Errorf("dirty: %v %d", out, status)
	}
	if err := os.WriteFile(filepath.Join(point, "x"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	shell(t, "cd %s && mkdir other && mount -t tmpfs none other && touch other/x && ln -s /etc away && ln -s %s/x ../here", point, point)
	for path, want := range map[string]uint32{
		point: 0, point + "/x": 0, point + "/y": 3, "/etc": 3, point + "/../..": 3, point + "/other/x": 3, point + "/away": 3, n.Dir + "/here": 0,
	} {
		if _, status := ask(isPathValid, wide(path)); status != want {
			t.Errorf("%s: %d, want %d", path, status, want)
		}
	}
	shell(t, "umount %s/other", point)
	if _, status := ask(isPathValid, nil); status != statusBadParameter {
		t.Errorf("no path: %d", status)
	}
	if _, status := ask(0x01000001, nil); status != statusBadFunction {
		t.Errorf("another code: %d", status)
	}
	n.Run(resmon.Offline, r, resmon.Stopped)
	if _, status := ask(isPathValid, wide(point)); status != statusPathNotFound {
		t.Errorf("the path of a disk that is not mounted: %d", status)
	}
	shell(t, "debugfs -w -R 'set_super_value state 0' %s", r.Properties.Text("Device"))
	if out, status := ask(getDirty, nil); status != 0 || len(out) != 4 {
		t.Errorf("dirty: %v %d", out, status)
	}
}

// Lines of mountinfo as the kernel writes them.
func TestParseMount(t *testing.T) {
	m, ok := parseMount(`36 35 98:0 /mnt1 /mnt\0402 rw,noatime master:1 - ext3 /dev/root\134x rw,errors=continue`)
	if want := (mounted{"36", "35", "98:0", "/mnt 2", "rw,noatime", "ext3", `/dev/root\x`, "rw,errors=continue"}); !ok || m != want {
		t.Errorf("%+v", m)
	}
}

// A claim without a device matches no mount.
func TestNoDevice(t *testing.T) {
	if (mounted{source: "/dev/sda1"}).backs([]string{""}) {
		t.Error("a disk of the node is that of a claim without devices")
	}
	h := hold{resource: resource(1, "Physical Disk", types.Properties{"Device": "/nowhere"})}
	if err := h.note([]string{"/dev/sda1"}); err != nil {
		t.Fatal(err)
	}
	if claim, err := os.ReadFile(h.file()); err == nil {
		t.Errorf("claims %q without a device", claim)
	}
}

func FuzzMount(f *testing.F) {
	f.Add(`36 35 98:0 /mnt1 /mnt\0402 rw,noatime master:1 - ext3 /dev/root rw`)
	f.Fuzz(func(t *testing.T, line string) {
		if m, ok := parseMount(line); ok && (m.point == "" || m.kind == "") {
			t.Errorf("%q: %+v", line, m)
		}
	})
}

func FuzzSuper(f *testing.F) {
	ext := make([]byte, 2048)
	binary.LittleEndian.PutUint16(ext[1024+0x38:], 0xef53)
	f.Add(ext)
	f.Add([]byte("XFSB"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s := parseSuper(b); s.dirty && s.kind != "ext4" {
			t.Errorf("%+v", s)
		}
	})
}

func FuzzPathText(f *testing.F) {
	f.Add(wide("/srv/data"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, ok := types.WideText(b)
		if got, again := types.WideText(wide(s)); ok && (!again || got != s) {
			t.Errorf("%q: %q", b, s)
		}
	})
}
