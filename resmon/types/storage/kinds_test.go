package storage

import (
	"encoding/binary"
	"path/filepath"
	"testing"

	"clusd/internal/api/disks"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon/types"
)

// Each type explains what is wrong with its properties before they are stored.
func TestCheck(t *testing.T) {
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
		{"File Share Witness", p{"SharePath": `\\server\share`}, ""},
		{"File Share Witness", p{"SharePath": "mnt"}, "neither an absolute directory"},
		{"Cloud Witness", p{"EndPointInfo": "core.windows.net"}, ""},
		{"Cloud Witness", p{"EndPointInfo": "https://shop.blob.core.windows.net/?sig=x"}, "give credentials separately"},
		{"Storage Pool", p{"Devices": []string{"/srv/a.img /srv/b.img"}}, "as in /srv/a.img,/srv/b.img"},
		{"Storage Pool", p{"Devices": []string{"/srv/my disk.img"}}, ""},
	} {
		tooltest.WantValidation(t, Kinds(), c.kind, c.properties, c.want)
	}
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

// The tag of any name is safe as a file name, and udev's link for it stands for the same tag.
func FuzzTagOf(f *testing.F) {
	for _, name := range []string{"UUID=1", "LABEL=../x", "/dev/disk/by-label/a", "/dev/disk/by-id/a", "/dev/mapper/mpatha"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		tag := disks.TagOf(name)
		if tag == "" {
			return
		}
		if filepath.Base(tag) != tag || checkDevice(tag) != nil {
			t.Errorf("%q has the tag %q", name, tag)
		}
		if again := disks.TagOf(disks.UdevLink(tag)); again != "" && again != tag {
			t.Errorf("the link of %q stands for %q", tag, again)
		}
	})
}
