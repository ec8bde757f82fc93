package storage

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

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
