//go:build system || long

package storage

import (
	"context"
	"encoding/binary"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"clusd/internal/testkit/tooltest"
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
// are omitted: an image file has no address or serial number.
func TestDiskInfo(t *testing.T) {
	file := filepath.Join(t.TempDir(), "disk")
	tooltest.Shell(t, "truncate -s 16M %s && mkfs.ext4 -q -L Data -U 00112233-4455-6677-8899-aabbccddeeff %s", file, file)
	d := &disk{resource: tooltest.Resource(1, "Physical Disk", types.Properties{"Device": file, "MountPoint": "/srv/nothing-here"})}
	const info, ex, ex2 = 4 + 520 + 520 + 12 + 64, 8 + 8 + 4 + 4 + 16, 16 + 520 + 4
	for code, want := range map[uint32]map[uint32]int{
		getDiskInfo:    {syntaxDiskSignature: 4, syntaxDiskNumber: 4, syntaxPartition: info},
		getDiskInfoEx:  {syntaxDiskSignature: 4, syntaxDiskSize: 8, syntaxDiskNumber: 4, syntaxPartitionEx: info + ex},
		getDiskInfoEx2: {syntaxDiskSignature: 4, syntaxDiskSize: 8, syntaxDiskNumber: 4, syntaxPartitionEx2: info + ex + ex2},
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
	tooltest.Shell(t, "truncate -s 0 %s && truncate -s 16M %s", file, file)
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
		loop := tooltest.Shell(t, "losetup -P -b %d --show -f %s", c.sector, file)
		t.Cleanup(func() { tooltest.Shell(t, "losetup -d %s", loop) })
		tooltest.Shell(t, "addpart %s 1 64 64", loop)
		d := &disk{resource: tooltest.Resource(1, "Physical Disk", types.Properties{"Device": loop + c.part})}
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
		tooltest.Shell(t, "truncate -s %s %s && mkfs.%s -q -L Data %s", size, file, kind, file)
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

// Clients may query a disk before it is first online, and after its properties have changed. The
// answer reflects the current configuration.
func TestDiskInfoOffline(t *testing.T) {
	n := start(t)
	file := func(name string) string {
		path := filepath.Join(n.Dir, name)
		tooltest.Shell(t, "truncate -s 16M %s && mkfs.ext4 -q -L %s %s", path, name, path)
		return path
	}
	labelled := func(device, want string) {
		t.Helper()
		r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": device, "MountPoint": filepath.Join(n.Dir, "mnt")})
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
	server, failed := net.Listen("tcp", "127.0.0.1:0")
	if failed != nil {
		t.Fatal(failed)
	}
	share := `\\` + server.Addr().String() + `\share`
	for path, want := range map[string]uint32{dir: statusOK, dir + "/none": statusNotFound, share: statusOK, `\\server`: statusNotFound, "": statusNotFound} {
		if _, status := witnessType(witness).TypeControl(t.Context(), types.ValidatePath, wide(path)); status != want {
			t.Errorf("%q: %d, want %d", path, status, want)
		}
	}
	server.Close()
	if _, status := witnessType(witness).TypeControl(t.Context(), types.ValidatePath, wide(share)); status != statusBadNetPath {
		t.Errorf("a server that is down: %d", status)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
	if _, status := witnessType(witness).TypeControl(t.Context(), types.ValidatePath, nil); status != statusBadParameter {
		t.Errorf("no path: %d", status)
	}
	if _, status := witnessType(witness).TypeControl(t.Context(), 0x02000239, wide(dir)); status != statusBadFunction {
		t.Errorf("another code: %d", status)
	}
}

// A disk answers its control codes.
func TestDiskControl(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	d := &disk{resource: tooltest.Resource(1, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, "ext4"), "MountPoint": point})}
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
	if out, status := ask(getMountPoints, []byte{1, 0, 0, 0}); status != 0 || string(out) != string(append(wide(point), 0, 0)) {
		t.Errorf("mount points: %q %d", out, status)
	}
	if out, status := ask(getDirty, nil); status != 0 || len(out) != 0 {
		t.Errorf("dirty: %v %d", out, status)
	}
	if err := os.WriteFile(filepath.Join(point, "x"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	tooltest.Shell(t, "cd %s && mkdir other && mount -t tmpfs none other && touch other/x && ln -s /etc away && ln -s %s/x ../here", point, point)
	for path, want := range map[string]uint32{
		point: 0, point + "/x": 0, point + "/y": 3, "/etc": 3, point + "/../..": 3, point + "/other/x": 3, point + "/away": 3, n.Dir + "/here": 0,
	} {
		if _, status := ask(isPathValid, wide(path)); status != want {
			t.Errorf("%s: %d, want %d", path, status, want)
		}
	}
	tooltest.Shell(t, "umount %s/other", point)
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
	tooltest.Shell(t, "debugfs -w -R 'set_super_value state 0' %s", r.Properties.Text("Device"))
	if out, status := ask(getDirty, nil); status != 0 || len(out) != 4 {
		t.Errorf("dirty: %v %d", out, status)
	}
}
