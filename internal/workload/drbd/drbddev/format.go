package drbddev

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"strings"
)

// A backing device has the data, one block with the stamp, unused space, and DRBD's metadata. The
// metadata is a bitmap, an activity log, and a superblock in the last whole block.
const (
	sectorSize      = 512
	blockSize       = 4096
	activityLogSize = 32 << 10
	bitmapBlockSpan = blockSize * 8 * blockSize // the bytes that one block of the bitmap covers
)

// superblock has the fields of DRBD's metadata of format 8 that clusd needs.
type superblock struct {
	dataSize, metadataSize uint64
	deviceUUID             uint64
	consistent             bool
	fullSync               bool // the bitmap and the activity log do not count
	unused                 bool // it was created, and has never had data
}

// parseSuperblock returns nil if a block is no superblock.
func parseSuperblock(block []byte) *superblock {
	const cleanMagic, uncleanMagic, consistentFlag, justCreated = 0x8374026b, 0x8374026c, 1, 4
	const fullSyncFlag = 8
	var raw struct {
		Sectors, Generation           uint64
		_                             [3]uint64
		DeviceUUID, _                 uint64
		Flags, Magic, MetadataSectors uint32
	}
	if _, err := binary.Decode(block, binary.BigEndian, &raw); err != nil || raw.Magic != cleanMagic && raw.Magic != uncleanMagic {
		return nil
	}
	return &superblock{
		dataSize: raw.Sectors * sectorSize, metadataSize: uint64(raw.MetadataSectors) * sectorSize, deviceUUID: raw.DeviceUUID,
		consistent: raw.Flags&consistentFlag != 0, fullSync: raw.Flags&fullSyncFlag != 0, unused: raw.Generation&^1 == justCreated,
	}
}

// capacity returns the bytes before the metadata. Without a superblock, that has its default size.
func capacity(deviceSize uint64, super *superblock) uint64 {
	metadata := blockSize + activityLogSize + (deviceSize+bitmapBlockSpan-1)/bitmapBlockSpan*blockSize
	if super != nil {
		metadata = super.metadataSize
	}
	return max(deviceSize&^(blockSize-1), metadata) - metadata
}

// stamp is stored as one big-endian word: 30 bits of the owner, two flags and the count. In its own
// block it follows stampMagic, and is followed by the lines of Devices, which 0.4.0 leaves out. The
// device UUID holds the stamp of the last attach. It counts where there is no room for the block.
type stamp uint64

const (
	stampMagic       = "clusd stamp 1\n"
	closedFlag stamp = 1 << 32
	headerFlag stamp = 1 << 33 // the data did not begin with zeros
	ownerShift       = 34
)

func stampOffset(dataSize uint64) uint64 { return (dataSize + blockSize - 1) &^ (blockSize - 1) }

func (s stamp) owner() uint32 { return uint32(s >> ownerShift) }
func (s stamp) count() uint32 { return uint32(s) }

// Owner returns the number that identifies the copy of a clone on a node. It is never 0.
func Owner(clone, node string) uint32 {
	return crc32.ChecksumIEEE([]byte(strings.ToLower(clone+"/"+node)))>>2 | 1
}

// parseStamp returns 0 if a block has no stamp.
func parseStamp(block []byte) (_ stamp, devices string) {
	const wordSize = 8
	rest, found := bytes.CutPrefix(block, []byte(stampMagic))
	if !found || len(rest) < wordSize {
		return 0, ""
	}
	devices, _, _ = strings.Cut(string(rest[wordSize:]), "\x00")
	return stamp(binary.BigEndian.Uint64(rest)), devices
}

func (s stamp) encode(devices string) []byte {
	return append(binary.BigEndian.AppendUint64([]byte(stampMagic), uint64(s)), devices...)
}
