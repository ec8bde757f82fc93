//go:build system || long

package drbddev

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

// These tests do with drbdmeta and dd what DRBD does to a device, because they run without the module.

const devices = "node1=/dev/a\nnode2=/dev/b"

func stampedBacking(t *testing.T) *Backing {
	t.Helper()
	b := blankBacking(t)
	must(t, b.Open(t.Context(), Opening{Count: 5, Devices: devices, EmptySize: b.Size}))
	must(t, b.Advance(t.Context(), 5))
	return b
}

func (b *Backing) editSuperblock(t *testing.T, offset int, data []byte) {
	t.Helper()
	d, err := openRaw(b.Path, os.O_RDWR)
	must(t, err)
	defer d.release()
	place := d.size&^(blockSize-1) - blockSize
	block, err := d.read(place, blockSize)
	must(t, err)
	copy(block[offset:], data)
	must(t, d.writeBlock(place, block))
}

// resize gives the attached device another size, in the metadata and in sysfs.
func (b *Backing) resize(t *testing.T, size uint64) {
	t.Helper()
	b.editSuperblock(t, 0, binary.BigEndian.AppendUint64(nil, size/sectorSize))
	former := deviceDirectory
	deviceDirectory = filepath.Join(t.TempDir(), "drbd")
	t.Cleanup(func() { deviceDirectory = former })
	shell(t, fmt.Sprint(deviceDirectory, b.Minor), fmt.Sprintf("mkdir $1; echo %d >$1/size", size/sectorSize))
}

// enlarge adds 4 MiB to the device, and moves the metadata.
func (b *Backing) enlarge(t *testing.T) {
	t.Helper()
	shell(t, b.Path, grow)
	must(t, b.meta(t.Context(), "check-resize"))
}

// fill writes data up to a size, and returns a function that checks it.
func (b *Backing) fill(t *testing.T, size uint64) (check func()) {
	t.Helper()
	const tail = 8 << 20
	shell(t, b.Path, fmt.Sprintf("yes | dd of=$1 bs=1M iflag=fullblock,count_bytes oflag=seek_bytes,direct seek=%d count=%d", size-tail, tail))
	sum := fmt.Sprintf("dd if=$1 bs=1M iflag=direct,skip_bytes,count_bytes skip=%d count=%d status=none | cksum", size-tail, tail)
	before := shell(t, b.Path, sum)
	return func() {
		t.Helper()
		if shell(t, b.Path, sum) != before {
			t.Error("the data has changed")
		}
	}
}

func TestStampSurvivesEachStepOfGrowth(t *testing.T) {
	b, ctx := stampedBacking(t), t.Context()
	want, size := rule.Backing{Content: rule.Stamped, Stamp: 6, Devices: devices}, b.Size+4<<20-blockSize
	if b.CheckRoom(size) == nil {
		t.Error("the device has room before it is enlarged")
	}
	shell(t, b.Path, grow)
	must(t, b.CheckRoom(size))
	if b.StampAhead(ctx, size) == nil {
		t.Error("a stamp was written before the metadata has moved")
	}
	b.expect(t, want) // this moves the metadata
	must(t, b.StampAhead(ctx, size))
	b.expect(t, want)
	b.resize(t, size)
	unchanged := b.fill(t, size)
	b.expect(t, want)
	must(t, b.Advance(ctx, 6))
	must(t, b.MarkClosed(ctx))
	want.Stamp, want.Closed = 7, true
	b.expect(t, want)
	unchanged()
}

// A resize by hand gives the data all room, also that of the stamp.
func TestNoStampInsideDataAfterResizeByHand(t *testing.T) {
	b, ctx := stampedBacking(t), t.Context()
	b.enlarge(t)
	size := capacity(135169<<10, nil)
	b.resize(t, size)
	unchanged := b.fill(t, size)
	must(t, b.Advance(ctx, 6))
	must(t, b.Follow(ctx, devices, true))
	must(t, b.MarkClosed(ctx))
	b.expect(t, rule.Backing{Content: rule.Stamped, Stamp: b.Count(), Closed: true, Coarse: true})
	deviceDirectory += "-detached"
	must(t, b.Open(ctx, Opening{Count: 7}))
	if b.DataSize() != size {
		t.Errorf("the device is to be attached with %d bytes, and has %d", b.DataSize(), size)
	}
	unchanged()
}

// 0.4.0 has no stamp in the metadata, and writes its block at Size whatever the device has become.
func TestStampOfRelease040(t *testing.T) {
	b := blankBacking(t)
	must(t, b.meta(t.Context(), "create-md", "--force"))
	word := binary.BigEndian.AppendUint64(nil, uint64(b.Owner)<<34|9)
	block := filepath.Join(t.TempDir(), "block")
	must(t, os.WriteFile(block, append([]byte("clusd stamp 1\n"), word...), 0o600))
	shell(t, b.Path, fmt.Sprintf("dd if=%s of=$1 bs=4K seek=%d conv=sync,fsync", block, b.Size/blockSize))
	b.resize(t, b.Size)
	b.expect(t, rule.Backing{Content: rule.Stamped, Stamp: 9})
	b.enlarge(t)
	b.resize(t, capacity(135169<<10, nil))
	b.expect(t, rule.Backing{Content: rule.Stamped, Stamp: 9, Coarse: true})
}

func TestPowerCutWhileMetadataMoves(t *testing.T) {
	const flagsOffset, consistentPrimaryFullSync, uncleanMagic = 56, 0x0b, 0x8374026c
	b := stampedBacking(t)
	b.editSuperblock(t, flagsOffset, binary.BigEndian.AppendUint64(nil, consistentPrimaryFullSync<<32|uncleanMagic))
	shell(t, b.Path, fmt.Sprintf("blkdiscard -fz -o %d -l %d $1", 128<<20-blockSize-activityLogSize, activityLogSize))
	if b.meta(t.Context(), "apply-al") == nil {
		t.Fatal("drbdmeta accepts a primary without an activity log")
	}
	must(t, b.Open(t.Context(), Opening{Count: 7}))
	if super := b.attached.Load().super; !super.fullSync || !super.consistent {
		t.Errorf("the metadata is %+v", super)
	}
}

func TestFollowStoresDevices(t *testing.T) {
	b := stampedBacking(t)
	must(t, b.Follow(t.Context(), "node1=/dev/a\nnode3=/dev/c", false))
	b.expect(t, rule.Backing{Content: rule.Stamped, Stamp: 6, Devices: "node1=/dev/a\nnode3=/dev/c"})
}

func TestSurveyFindsCopy(t *testing.T) {
	b := stampedBacking(t)
	shell(t, b.Path, grow)
	for node, own := range map[string]bool{"NODE1": true, "NODE2": false} {
		var s drbd.Survey
		must(t, surveyDevice(t.Context(), drbd.SurveyRequest{Device: b.Path, Copy: &drbd.SurveyedCopy{Clone: "Data", Node: node, Size: b.Size}}, &s))
		if (s.Stamp != nil) != own || own && *s.Stamp != 6 || s.Size != b.Size+4<<20 {
			t.Errorf("the survey for %s gives %+v", node, s)
		}
	}
}

func TestScan(t *testing.T) {
	b, ctx := blankBacking(t), t.Context()
	must(t, b.CheckZero(ctx))
	shell(t, b.Path, "printf x | dd of=$1 bs=1K seek=131072 conv=fsync")
	if err := b.CheckZero(ctx); !errors.Is(err, ErrNotZero) {
		t.Errorf("a byte in the last sectors gives %v", err)
	}
	b.openedSize.Store(130 << 20) // the blocks behind the device's end stand for bad ones
	if failed, ok := errors.AsType[*ReadError](b.ReadData(ctx, 127<<20+blockSize, false)); !ok || failed.Offset != 128<<20 {
		t.Errorf("the reading gives %v", failed)
	}
}
