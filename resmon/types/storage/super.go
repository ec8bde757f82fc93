package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// super is the information from a file system's superblock.
type super struct {
	kind  string // "ext4", "xfs", "btrfs", or "" for another
	dirty bool   // not cleanly unmounted, or has errors; ext4 only
	uuid  [16]byte
}

// superSize covers the btrfs superblock, which starts at 64 KiB.
const superSize = 64<<10 + 256

// readSuper reads the superblock of a device.
func readSuper(device string) (super, error) {
	f, err := os.Open(device)
	if err != nil {
		return super{}, err
	}
	defer f.Close() //nolint:errcheck // only read
	b := make([]byte, superSize)
	n, err := io.ReadFull(f, b)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return super{}, fmt.Errorf("read %s: %w", device, err)
	}
	return parseSuper(b[:n]), nil
}

// parseSuper parses the superblocks of ext2 to ext4, XFS and btrfs, as described in the kernel's
// documentation.
func parseSuper(b []byte) super {
	const ext, btrfs = 1024, 64 << 10
	switch {
	case len(b) >= ext+0x78 && binary.LittleEndian.Uint16(b[ext+0x38:]) == 0xef53:
		s := super{kind: "ext4", uuid: [16]byte(b[ext+0x68:])}
		state := binary.LittleEndian.Uint16(b[ext+0x3a:])        // 1 clean, 2 errors
		incompatible := binary.LittleEndian.Uint32(b[ext+0x60:]) // 4: the journal needs recovery
		s.dirty = state&1 == 0 || state&2 != 0 || incompatible&4 != 0
		return s
	case len(b) >= 0x30 && bytes.HasPrefix(b, []byte("XFSB")):
		return super{kind: "xfs", uuid: [16]byte(b[32:])}
	case len(b) >= btrfs+0x48 && string(b[btrfs+0x40:btrfs+0x48]) == "_BHRfS_M":
		return super{kind: "btrfs", uuid: [16]byte(b[btrfs+0x20:])}
	}
	return super{}
}
