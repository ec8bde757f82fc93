package drbddev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"clusd/internal/workload/drbd/rule"
)

// Layout says where a copy is, and whose it is.
type Layout struct {
	Path   string `json:"path"`
	Minor  uint32 `json:"minor"`
	Size   uint64 `json:"size"` // of the data
	Owner  uint32 `json:"owner"`
	Adopts bool   `json:"adopts,omitempty"`
}

func (l Layout) stampOffset() uint64 { return (l.Size + blockSize - 1) &^ (blockSize - 1) }

func (l Layout) hasRoom(d *rawDevice) bool {
	return l.stampOffset()+blockSize <= capacity(d.size, d.super)
}

// Backing is the backing device of a copy. Its methods run one at a time. Each returns when its
// context ends, and leaves at most one goroutine waiting for a dead disk.
type Backing struct {
	Layout
	turn  chan struct{}
	count atomic.Uint32
	// attached stays open between stamps, because udev probes a device each time a writer closes it.
	attached atomic.Pointer[rawDevice]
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

func (b *Backing) meta(ctx context.Context, args ...string) error {
	_, err := run(ctx, nil, "drbdmeta", append([]string{fmt.Sprint(b.Minor), "v08", b.Path, "internal"}, args...)...)
	return err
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
	if room := capacity(d.size, d.super); room < b.Size {
		return found, fmt.Errorf("%s has room for %d bytes, and the disk has %d", b.Path, room, b.Size)
	}
	s, coarse, stampErr := b.readStamp(d)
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
		found.Content = rule.Blank
	case s != 0 && d.super != nil && (header || s&headerFlag == 0):
		found.Content, found.Stamp, found.Closed, found.Coarse = rule.Stamped, s.count(), s&closedFlag != 0, coarse
	case s != 0 && d.super != nil, adoptable && d.super.unused:
		found.Content = rule.Wiped
	case adoptable:
		found.Content = rule.Unstamped
	default:
		found.Content = rule.Foreign
	}
	return found, err
}

// readStamp returns this copy's stamp, or 0. coarse says that it is not in a block of its own.
func (b *Backing) readStamp(d *rawDevice) (_ stamp, coarse bool, _ error) {
	if b.hasRoom(d) {
		block, err := d.read(b.stampOffset(), blockSize)
		if s := parseStamp(block); err != nil || s.owner() == b.Owner {
			return s, false, err
		}
	}
	if d.super != nil && stamp(d.super.deviceUUID).owner() == b.Owner {
		return stamp(d.super.deviceUUID), true, nil
	}
	return 0, true, nil
}

// writeStamp needs a detached device with metadata, unless there is room for a block.
func (b *Backing) writeStamp(ctx context.Context, d *rawDevice, count uint32, flags stamp) error {
	header, err := d.hasHeader()
	if err != nil {
		return err
	}
	s := stamp(b.Owner)<<ownerShift | flags | stamp(count)
	if header {
		s |= headerFlag
	}
	if b.hasRoom(d) {
		err = d.writeBlock(b.stampOffset(), s.encode())
	} else if err = b.meta(ctx, "apply-al"); err == nil {
		err = b.meta(ctx, "write-dev-uuid", fmt.Sprintf("%016X", uint64(s)))
		_ = b.meta(ctx, "check-resize") // notes the new UUID, for the day on which the device grows
	}
	if err == nil {
		b.count.Store(count)
	}
	return err
}

// Open writes an open stamp, and makes the device ready to be attached. With empty, it gets new
// metadata. The order of the steps keeps the device recognizable if the node crashes between them.
func (b *Backing) Open(ctx context.Context, count uint32, empty bool) error {
	return b.inTurn(ctx, func() error {
		b.Release()
		d, err := openRaw(b.Path, os.O_RDWR)
		if err != nil {
			return err
		}
		b.attached.Store(d)
		if empty && b.hasRoom(d) {
			err = b.writeStamp(ctx, d, 0, 0)
		}
		if empty && err == nil {
			d.super, err = nil, b.meta(ctx, "create-md", "--force", "--ignore-sanity-checks")
		}
		if err == nil {
			err = b.meta(ctx, "apply-al")
		}
		if err != nil {
			return err
		}
		return b.writeStamp(ctx, d, count, 0)
	})
}

// Count returns the count that was written last.
func (b *Backing) Count() uint32 { return b.count.Load() }

// Advance raises the count of an attached device by one, if it is the recorded one. It does nothing
// on a device without room for a block.
func (b *Backing) Advance(ctx context.Context, recorded uint32) error {
	return b.inTurn(ctx, func() error {
		if d := b.attached.Load(); d != nil && b.hasRoom(d) && b.Count() == recorded {
			return b.writeStamp(ctx, d, recorded+1, 0)
		}
		return nil
	})
}

// MarkClosed closes the stamp of a device that has been detached.
func (b *Backing) MarkClosed(ctx context.Context) error {
	return b.inTurn(ctx, func() error {
		d, err := openRaw(b.Path, os.O_RDWR)
		if err != nil {
			return err
		}
		defer d.release()
		s, _, err := b.readStamp(d)
		if err != nil || s == 0 {
			return err
		}
		return b.writeStamp(ctx, d, s.count(), closedFlag)
	})
}

// Release lets go of a device that is no longer attached.
func (b *Backing) Release() {
	if d := b.attached.Swap(nil); d != nil {
		d.release()
	}
}
