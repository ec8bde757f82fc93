package storage

import (
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"clusd/resmon"
	"clusd/resmon/types"
)

// values takes a value list apart, which ends with an end mark of four bytes ([MS-CMRP]
// 2.2.3.10.1).
func values(t *testing.T, list []byte) map[uint32][]byte {
	t.Helper()
	all := map[uint32][]byte{}
	for len(list) > 8 {
		syntax, size := binary.LittleEndian.Uint32(list), int(binary.LittleEndian.Uint32(list[4:]))
		all[syntax] = list[8 : 8+size]
		list = list[8+(size+3)&^3:]
	}
	if string(list) != "\x00\x00\x00\x00" {
		t.Errorf("the list ends with % x", list)
	}
	return all
}

func sizes(values map[uint32][]byte) map[uint32]int {
	n := map[uint32]int{}
	for syntax, data := range values {
		n[syntax] = len(data)
	}
	return n
}

// Each control code has its own partition structure, which extends the previous one. Unknown values
// are omitted: an image file has no number, address or serial number.
func TestDiskInfo(t *testing.T) {
	file := filepath.Join(t.TempDir(), "disk")
	shell(t, "truncate -s 16M %s && mkfs.ext4 -q -L Data -U 00112233-4455-6677-8899-aabbccddeeff %s", file, file)
	d := &disk{resource: resource(1, "Physical Disk", types.Properties{"Device": file, "MountPoint": "/srv/nothing-here"})}
	const info, ex, ex2 = 4 + 520 + 520 + 12 + 64, 8 + 8 + 4 + 4 + 16, 16 + 520 + 4
	for code, want := range map[uint32]map[uint32]int{
		getDiskInfo:    {syntaxDiskSignature: 4, syntaxPartition: info},
		getDiskInfoEx:  {syntaxDiskSignature: 4, syntaxDiskGUID: 78, syntaxDiskSize: 8, syntaxPartitionEx: info + ex},
		getDiskInfoEx2: {syntaxDiskSignature: 4, syntaxDiskGUID: 78, syntaxDiskSize: 8, syntaxPartitionEx2: info + ex + ex2},
	} {
		out, status := d.Control(context.Background(), code, nil)
		all := values(t, out)
		if got := sizes(all); status != statusOK || !reflect.DeepEqual(got, want) {
			t.Errorf("%#x: %d %v, want %v", code, status, got, want)
		}
		for _, syntax := range []uint32{syntaxPartition, syntaxPartitionEx, syntaxPartitionEx2} {
			p := all[syntax]
			if p == nil {
				continue
			}
			point, _ := types.WideText(p[4:])
			name, _ := types.WideText(p[4+520:])
			kind, _ := types.WideText(p[4+520+520+12:])
			if flags := binary.LittleEndian.Uint32(p); flags != partitionUsable || point != "/srv/nothing-here" || name != "Data" || kind != "ext4" {
				t.Errorf("%#x: flags %#x, at %q, label %q, file system %q", code, flags, point, name, kind)
			}
			if syntax != syntaxPartition && string(p[info+24:info+40]) != "\x33\x22\x11\x00\x55\x44\x77\x66\x88\x99\xaa\xbb\xcc\xdd\xee\xff" {
				t.Errorf("%#x: volume % x", code, p[info+24:info+40])
			}
		}
	}
	shell(t, "truncate -s 0 %s && truncate -s 16M %s", file, file)
	out, _ := d.Control(context.Background(), getDiskInfoEx, nil)
	all := values(t, out)
	if flags := binary.LittleEndian.Uint32(all[syntaxPartitionEx]); flags != partitionUnknown {
		t.Errorf("a disk without a file system: flags %#x", flags)
	}
	if id := string(all[syntaxDiskSignature]); id != "\x00\x00\x00\x00" || all[syntaxDiskGUID] != nil {
		t.Errorf("a disk without a file system: signature % x, GUID % x", id, all[syntaxDiskGUID])
	}
}

// The disk's identifier from the partition table comes first, for partitions too: the GUID of a
// GPT, at any sector size, or the signature of an MBR.
func TestDiskTable(t *testing.T) {
	const guid = "\x33\x22\x11\x00\x55\x44\x77\x66\x88\x99\xaa\xbb\xcc\xdd\xee\xff"
	for _, c := range []struct {
		sector     int
		at         int64
		text, part string // part of the device
		syntax     uint32
		want       string
	}{
		{512, 512, "EFI PART", "", syntaxDiskGUID, string(wide("{00112233-4455-6677-8899-aabbccddeeff}"))},
		{512, 512, "EFI PART", "p1", syntaxDiskGUID, string(wide("{00112233-4455-6677-8899-aabbccddeeff}"))},
		{4096, 4096, "EFI PART", "p1", syntaxDiskGUID, string(wide("{00112233-4455-6677-8899-aabbccddeeff}"))},
		{512, 440, "sign", "p1", syntaxDiskSignature, "sign"},
	} {
		table := make([]byte, 1<<20)
		copy(table[c.at:], c.text)
		copy(table[c.at+56:], guid)
		file := filepath.Join(t.TempDir(), "disk")
		if err := os.WriteFile(file, table, 0o600); err != nil {
			t.Fatal(err)
		}
		loop := shell(t, "losetup -P -b %d --show -f %s", c.sector, file)
		t.Cleanup(func() { shell(t, "losetup -d %s", loop) })
		shell(t, "addpart %s 1 64 64", loop)
		d := &disk{resource: resource(1, "Physical Disk", types.Properties{"Device": loop + c.part})}
		for _, code := range []uint32{getDiskInfo, getDiskInfoEx, getDiskInfoEx2} {
			out, status := d.Control(t.Context(), code, nil)
			all := values(t, out)
			if first := binary.LittleEndian.Uint32(out); status != statusOK || first != c.syntax || string(all[first]) != c.want {
				t.Errorf("%+v, %#x: %d, first %#x: %q", c, code, status, first, all[first])
			}
			if all[syntaxDiskGUID] != nil && all[syntaxDiskSignature] != nil {
				t.Errorf("%+v, %#x: both a GUID and a signature", c, code)
			}
		}
	}
}

// The label is found for each type of file system.
func TestLabel(t *testing.T) {
	for kind, size := range map[string]string{"ext4": "16M", "btrfs": "128M"} {
		file := filepath.Join(t.TempDir(), kind)
		shell(t, "truncate -s %s %s && mkfs.%s -q -L Data %s", size, file, kind, file)
		if got := label(file, kind); got != "Data" {
			t.Errorf("%s: %q", kind, got)
		}
	}
	file := filepath.Join(t.TempDir(), "xfs") // the superblock as the kernel's documentation has it
	if err := os.WriteFile(file, append([]byte("XFSB"), append(make([]byte, 0x6c-4), "Data\x00\x00\x00\x00\x00\x00\x00\x00"...)...), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := label(file, "xfs"); got != "Data" {
		t.Errorf("xfs: %q", got)
	}
}

// sysTree creates a fake sysfs from files and links.
func sysTree(t *testing.T, files, links map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, to := range links {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(filepath.Join(root, to), path); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// A partition or mapped device reports the identity of the disk below it, for SCSI, virtio and
// NVMe. Values on which a volume's disks disagree are unknown.
func TestIdentify(t *testing.T) {
	page := func(serial string) string { return "\x00\x80\x00" + string(rune(len(serial))) + serial }
	root := sysTree(t, map[string]string{
		"devices/a/block/sda/dev":                      "8:0\n",
		"devices/a/block/sda/size":                     "4096\n",
		"devices/a/block/sda/queue/logical_block_size": "4096\n",
		"devices/a/block/sda/sda2/dev":                 "8:2\n",
		"devices/a/block/sda/sda2/partition":           "2\n",
		"devices/a/block/sda/sda2/size":                "1024\n",
		"devices/a/block/sda/sda2/uevent":              "MAJOR=8\nPARTN=2\nPARTNAME=Shop data\nPARTUUID=00112233-4455-6677-8899-aabbccddeeff\n",
		"devices/a/vpd_pg80":                           page("  S1  "),
		"devices/a/scsi_device/0:0:1:3/dev":            "",
		"devices/b/block/sdb/dev":                      "8:16\n",
		"devices/b/vpd_pg80":                           page("S1"),
		"devices/b/scsi_device/1:0:1:3/dev":            "",
		"devices/c/block/vda/dev":                      "254:0\n",
		"devices/c/block/vda/serial":                   "V1\n",
		"devices/d/nvme0/serial":                       "N1   \n",
		"devices/d/nvme0/nvme0n1/dev":                  "259:0\n",
		"devices/e/block/sdc/dev":                      "8:32\n",
		"devices/e/scsi_device/0:0:0:300/dev":          "",
		"devices/virtual/block/dm-0/dev":               "253:0\n",
		"devices/virtual/block/dm-1/dev":               "253:1\n",
		"devices/virtual/block/dm-2/dev":               "253:2\n",
	}, map[string]string{
		"devices/a/block/sda/device":                "devices/a",
		"devices/b/block/sdb/device":                "devices/b",
		"devices/d/nvme0/nvme0n1/device":            "devices/d/nvme0",
		"devices/e/block/sdc/device":                "devices/e",
		"devices/virtual/block/dm-0/slaves/sda2":    "devices/a/block/sda/sda2", // a volume
		"devices/virtual/block/dm-1/slaves/sda":     "devices/a/block/sda",      // two paths to one disk
		"devices/virtual/block/dm-1/slaves/sdb":     "devices/b/block/sdb",
		"devices/virtual/block/dm-2/slaves/dm-0":    "devices/virtual/block/dm-0", // a volume that spans two disks
		"devices/virtual/block/dm-2/slaves/nvme0n1": "devices/d/nvme0/nvme0n1",
		"dev/block/8:0":                             "devices/a/block/sda",
		"dev/block/8:2":                             "devices/a/block/sda/sda2",
		"dev/block/8:32":                            "devices/e/block/sdc",
		"dev/block/254:0":                           "devices/c/block/vda",
		"dev/block/259:0":                           "devices/d/nvme0/nvme0n1",
		"dev/block/253:0":                           "devices/virtual/block/dm-0",
		"dev/block/253:1":                           "devices/virtual/block/dm-1",
		"dev/block/253:2":                           "devices/virtual/block/dm-2",
	})
	uuid := [16]byte{0, 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88, 0x99, 0xaa, 0xbb, 0xcc, 0xdd, 0xee, 0xff}
	for number, want := range map[string]identity{
		"8:0": {known: true, number: 8 << 20, size: 4096 * 512, sector: 4096, serial: "S1", address: []byte{0, 0, 1, 3}},
		"8:2": {
			known: true, number: 8 << 20, size: 4096 * 512, sector: 4096, serial: "S1", address: []byte{0, 0, 1, 3},
			partition: 2, name: "Shop data", guid: uuid,
		},
		"8:32":  {known: true, number: 8<<20 | 32, sector: 512}, // its address does not fit
		"254:0": {known: true, number: 254 << 20, sector: 512, serial: "V1"},
		"259:0": {known: true, number: 259 << 20, sector: 512, serial: "N1"},
		"253:0": {known: true, number: 253 << 20, sector: 512, serial: "S1", address: []byte{0, 0, 1, 3}},
		"253:1": {known: true, number: 253<<20 | 1, sector: 512, serial: "S1"},
		"253:2": {known: true, number: 253<<20 | 2, sector: 512},
		"":      {sector: 512},
		"1:1":   {sector: 512},
	} {
		if got := identify(root, number); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", number, got, want)
		}
	}
}

// Clients may query a disk before it is first online, and after its properties have changed. The
// answer reflects the current configuration.
func TestDiskInfoOffline(t *testing.T) {
	n := start(t)
	file := func(name string) string {
		path := filepath.Join(n.Dir, name)
		shell(t, "truncate -s 16M %s && mkfs.ext4 -q -L %s %s", path, name, path)
		return path
	}
	labelled := func(device, want string) {
		t.Helper()
		r := resource(1, "Physical Disk", types.Properties{"Device": device, "MountPoint": filepath.Join(n.Dir, "mnt")})
		out, status, err := n.Control(t.Context(), resmon.ControlRequest{Resource: r, Code: getDiskInfo})
		if err != nil || status != statusOK {
			t.Fatalf("%s: %d %v", want, status, err)
		}
		if got, _ := types.WideText(values(t, out)[syntaxPartition][4+520:]); got != want {
			t.Errorf("label %q, want %q", got, want)
		}
	}
	one, two := file("one"), file("two")
	labelled(one, "one")
	labelled(two, "two")
}

// A witness path is validated before the resource is created. It must be a writable directory.
func TestValidateWitness(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]uint32{dir: statusOK, dir + "/none": statusNotFound, `\\server\share`: statusOK, `\\server`: statusNotFound, "": statusNotFound} {
		if _, status := stepsType(witness).TypeControl(t.Context(), types.ValidatePath, wide(path)); status != want {
			t.Errorf("%q: %d, want %d", path, status, want)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
	if _, status := stepsType(witness).TypeControl(t.Context(), types.ValidatePath, nil); status != statusBadParameter {
		t.Errorf("no path: %d", status)
	}
	if _, status := stepsType(witness).TypeControl(t.Context(), 0x02000239, wide(dir)); status != statusBadFunction {
		t.Errorf("another code: %d", status)
	}
}
