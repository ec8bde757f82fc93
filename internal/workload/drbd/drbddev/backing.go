package drbddev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"

	"clusd/internal/host/blockdev"
	"clusd/internal/workload/drbd/rule"
)

// deviceDirectory, followed by the minor number, describes a device of DRBD. Tests replace it.
var deviceDirectory = "/sys/block/drbd"

// Layout says where a copy is, and whose it is.
type Layout struct {
	Path   string `json:"path"`
	Minor  uint32 `json:"minor"`
	Size   uint64 `json:"size"` // of the data, unless the device says otherwise
	Owner  uint32 `json:"owner"`
	Adopts bool   `json:"adopts,omitempty"`
}

func (l Layout) meta(ctx context.Context, args ...string) error {
	_, err := run(ctx, nil, "drbdmeta", append([]string{fmt.Sprint(l.Minor), "v08", l.Path, "internal"}, args...)...)
	return err
}

func (l Layout) checkRoom(room, size uint64) error {
	if room < size {
		return fmt.Errorf("%s has room for %d bytes, and the disk needs %d", l.Path, room, size)
	}
	return nil
}

// Backing is the backing device of a copy. Its methods run one at a time. Each returns when its
// context ends, and leaves at most one goroutine waiting for a dead disk.
type Backing struct {
	Layout
	turn  chan struct{}
	count atomic.Uint32
	// attached stays open between stamps, because udev probes a device each time a writer closes it.
	attached atomic.Pointer[rawDevice]
	// openedSize is the size of the data that Open has chosen.
	openedSize atomic.Uint64
	noted      atomic.Pointer[note]

	// Only the holder of the turn uses these.
	devices   string // for the next stamp
	notedSize uint64 // of the backing device, as it was given to drbdmeta; or 0
}

// NewBacking opens nothing yet.
func NewBacking(l Layout) *Backing { return &Backing{Layout: l, turn: make(chan struct{}, 1)} }

func (b *Backing) inTurn(ctx context.Context, work func() error) error {
	done := make(chan error, 1)
	for turn := b.turn; ; {
		select {
		case turn <- struct{}{}:
			turn = nil
			go func() { done <- work(); <-b.turn }()
		case err := <-done:
			return err
		case <-ctx.Done():
			return fmt.Errorf("%s does not answer: %w", b.Path, context.Cause(ctx))
		}
	}
}

func (b *Backing) whileAttached(ctx context.Context, work func(*rawDevice) error) error {
	return b.inTurn(ctx, func() error {
		if d := b.attached.Load(); d != nil {
			return work(d)
		}
		return nil
	})
}

// Inspect reads a device that is not attached. After an error, it counts as unreadable.
func (b *Backing) Inspect(ctx context.Context) (rule.Backing, error) {
	var found rule.Backing
	err := b.inTurn(ctx, func() error {
		d, err := openRaw(b.Path, os.O_RDONLY|os.O_EXCL)
		if err == nil && d.super == nil {
			d.release()
			_ = b.meta(ctx, "check-resize") // moves the metadata of a device that has grown, and fails for others
			d, err = openRaw(b.Path, os.O_RDONLY|os.O_EXCL)
		}
		if err != nil {
			return err
		}
		defer d.release()
		found, err = b.classify(ctx, d)
		return err
	})
	if err != nil {
		return rule.Backing{}, err
	}
	return found, nil
}

func (b *Backing) classify(ctx context.Context, d *rawDevice) (found rule.Backing, err error) {
	if err = b.checkRoom(capacity(d.size, d.super), b.dataSize(d)); err != nil {
		return found, err
	}
	own, stampErr := b.readStamp(d)
	s := own.word
	header, err := d.hasHeader()
	if err = errors.Join(stampErr, err); err != nil {
		return found, err
	}
	data := "drbd"
	if d.super == nil {
		data, err = d.describeData(ctx)
	} else {
		found.Consistent = d.super.consistent
	}
	switch adoptable := b.Adopts && d.super != nil; {
	case data == "":
		found.Content, found.Marked = rule.Blank, s != 0
	case s != 0 && d.super != nil && (header || s&headerFlag == 0):
		found = rule.Backing{
			Content: rule.Stamped, Consistent: found.Consistent,
			Stamp: s.count(), Closed: s&closedFlag != 0, Coarse: own.coarse, Devices: own.devices,
		}
	case s != 0 && d.super != nil, adoptable && d.super.unused:
		found.Content = rule.Wiped
	case adoptable:
		found.Content = rule.Unstamped
	default:
		found.Content = rule.Foreign
	}
	return found, err
}

// Opening is the request of Open.
type Opening struct {
	Count   uint32
	Devices string
	// EmptySize, unless it is 0, gives the device new metadata for that many bytes of data.
	EmptySize uint64
}

// Open writes an open stamp, and makes the device ready to be attached. The order of the steps keeps
// the device recognizable if the node crashes between them.
func (b *Backing) Open(ctx context.Context, o Opening) error {
	return b.inTurn(ctx, func() error {
		b.Release()
		d, err := openRaw(b.Path, os.O_RDWR)
		if err != nil {
			return err
		}
		if err = b.prepare(ctx, d, o); err != nil {
			d.release()
			return err
		}
		b.attached.Store(d)
		return nil
	})
}

func (b *Backing) prepare(ctx context.Context, d *rawDevice, o Opening) error {
	size := cmp.Or(o.EmptySize, b.dataSize(d))
	if o.EmptySize > 0 {
		if err := b.createMetadata(ctx, d, size); err != nil {
			return err
		}
	}
	if err := b.stampBlock(d, size, o.Count, 0, o.Devices); err != nil {
		return err
	}
	if err := b.stampMetadata(ctx, d, o.Count, 0); err != nil {
		return err
	}
	if d.super == nil {
		return fmt.Errorf("%s has no metadata of DRBD", b.Path)
	}
	b.devices, b.notedSize = o.Devices, 0
	b.count.Store(o.Count)
	b.openedSize.Store(size)
	b.noted.Store(&note{dataSize: size, devices: o.Devices})
	return nil
}

// createMetadata first stamps the place at which a device with unused metadata has its stamp.
func (b *Backing) createMetadata(ctx context.Context, d *rawDevice, size uint64) error {
	if err := b.checkRoom(capacity(d.size, nil), size); err != nil {
		return err
	}
	if err := b.stampBlock(d, b.Size, 0, 0, ""); err != nil {
		return err
	}
	if err := b.meta(ctx, "create-md", "--force", "--ignore-sanity-checks"); err != nil {
		return err
	}
	return d.readSuperblock()
}

// DataSize returns the bytes of data of a device that was opened. It does not wait for the disk.
func (b *Backing) DataSize() uint64 {
	text := blockdev.Attribute(fmt.Sprint(deviceDirectory, b.Minor), "size")
	sectors, _ := strconv.ParseUint(text, 10, 64) // 0 before the attach
	return cmp.Or(sectors*sectorSize, b.openedSize.Load())
}

// CheckRoom returns an error unless an attached device is large enough to grow to a size. It does not
// wait for the disk.
func (b *Backing) CheckRoom(size uint64) error {
	d := b.attached.Load()
	if d == nil {
		return fmt.Errorf("%s is not attached", b.Path)
	}
	return b.checkRoom(capacity(d.presentSize(), nil), size)
}

// Release lets go of a device that is no longer attached.
func (b *Backing) Release() {
	if d := b.attached.Swap(nil); d != nil {
		d.release()
	}
}
