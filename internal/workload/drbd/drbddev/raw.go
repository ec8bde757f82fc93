package drbddev

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
)

// rawDevice is an open backing device. It bypasses the page cache, as DRBD does.
type rawDevice struct {
	*os.File
	size  uint64      // up to the end of the metadata
	super *superblock // as it was read last, or nil
}

func openRaw(path string, mode int) (*rawDevice, error) {
	if _, err := os.Stat(path); err != nil {
		return nil, fmt.Errorf("%s does not exist", path)
	}
	if blockdev.Number(path) == "" {
		return nil, fmt.Errorf("%s is not a block device", path)
	}
	file, err := os.OpenFile(path, mode|unix.O_DIRECT|unix.O_DSYNC, 0)
	if errors.Is(err, unix.EBUSY) {
		return nil, fmt.Errorf("%s is in use, by a mount, swap, LVM, RAID or DRBD", path)
	}
	if err != nil {
		return nil, err
	}
	size, err := file.Seek(0, io.SeekEnd)
	d := &rawDevice{File: file, size: uint64(size)}
	if err == nil && d.size < headerSize {
		err = fmt.Errorf("%s has only %d bytes", path, size)
	}
	if err == nil {
		err = d.readSuperblock()
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return d, nil
}

func (d *rawDevice) superblockAt(end uint64) (*superblock, error) {
	block, err := d.read(end&^(blockSize-1)-blockSize, blockSize)
	return parseSuperblock(block), err
}

func (d *rawDevice) readSuperblock() (err error) {
	d.super, err = d.superblockAt(d.size)
	return err
}

// presentSize asks the kernel, and returns 0 after an error.
func (d *rawDevice) presentSize() uint64 {
	size, _ := d.Seek(0, io.SeekEnd)
	return uint64(max(size, 0))
}

// followMetadata notices that DRBD has moved its metadata to the end of an enlarged device. The new
// end may also hold the metadata of an earlier user, which has another UUID.
func (d *rawDevice) followMetadata() error {
	size := d.presentSize()
	if size <= d.size {
		return nil
	}
	super, err := d.superblockAt(size)
	if super != nil && super.deviceUUID == d.super.deviceUUID {
		d.size, d.super = size, super
	}
	return err
}

// hasRoom reports whether a block fits between data of a size and the metadata.
func (d *rawDevice) hasRoom(dataSize uint64) bool {
	return stampOffset(dataSize)+blockSize <= capacity(d.size, d.super)
}

func (d *rawDevice) release() { _ = d.Close() } // all writes are synchronous

// withBuffer passes zeroed memory that is aligned for direct I/O.
func withBuffer(size int, use func([]byte) error) error {
	buffer, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	return errors.Join(use(buffer), unix.Munmap(buffer))
}

func (d *rawDevice) read(offset uint64, size int) (data []byte, err error) {
	err = withBuffer(size, func(buffer []byte) error {
		_, failed := d.ReadAt(buffer, int64(offset))
		data = bytes.Clone(buffer)
		return failed
	})
	return data, err
}

func (d *rawDevice) writeBlock(offset uint64, data []byte) error {
	return withBuffer(blockSize, func(buffer []byte) error {
		copy(buffer, data)
		_, err := d.WriteAt(buffer, int64(offset))
		return err
	})
}

// headerSize covers the superblocks of common file systems. The last is that of btrfs, at 64 KiB.
const headerSize = 68 << 10

func isZero(data []byte) bool { return len(bytes.TrimLeft(data, "\x00")) == 0 }

// hasHeader reports whether the data begins with anything but zeros.
func (d *rawDevice) hasHeader() (bool, error) {
	data, err := d.read(0, blockSize)
	if err == nil && isZero(data) {
		data, err = d.read(0, headerSize)
	}
	return !isZero(data), err
}

// signatures returns the kinds of data that are found on a device, such as ext4.
func signatures(ctx context.Context, device string) ([]string, error) {
	out, err := run(ctx, nil, "wipefs", "--no-act", "--noheadings", "--output", "TYPE", device)
	return strings.Fields(out), err
}

// describeData names what the device holds, or returns "" if it is blank. Only the first KiB must be
// zero, because a new logical volume has the remains of old ones.
func (d *rawDevice) describeData(ctx context.Context) (string, error) {
	kinds, err := signatures(ctx, d.Name())
	if err != nil {
		return "", err
	}
	if d.super != nil {
		kinds = append(kinds, "drbd")
	}
	start, err := d.read(0, blockSize)
	if err == nil && len(kinds) == 0 && !isZero(start[:1024]) {
		return "of an unknown kind", nil
	}
	slices.Sort(kinds)
	return strings.Join(slices.Compact(kinds), ", "), err
}
