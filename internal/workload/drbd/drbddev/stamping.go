package drbddev

import (
	"context"
	"fmt"
	"os"
	"time"
)

// This file reads and writes the stamp of a backing device. The device says where its data ends, so
// no stamp is written inside the data, whatever the property Size says.

// foundStamp is the stamp that a device has for a copy. Its word is 0 if there is none.
type foundStamp struct {
	word    stamp
	devices string
	coarse  bool // it is not in a block behind the data
}

// note is what the stamp and DRBD's record of the metadata's place have to follow.
type note struct {
	dataSize uint64
	devices  string
	linked   bool // each handshake moves the metadata of a device that was enlarged
}

// dataSize returns the bytes of data of a device that is not attached.
func (l Layout) dataSize(d *rawDevice) uint64 {
	if d.super != nil && d.super.dataSize > 0 {
		return d.super.dataSize
	}
	return l.Size
}

func (l Layout) readBlock(d *rawDevice, dataSize uint64) (foundStamp, error) {
	if !d.hasRoom(dataSize) {
		return foundStamp{}, nil
	}
	block, err := d.read(stampOffset(dataSize), blockSize)
	if word, devices := parseStamp(block); err == nil && word.owner() == l.Owner {
		return foundStamp{word: word, devices: devices}, nil
	}
	return foundStamp{}, err
}

// readStamp tries the block behind the data, and then the device UUID. The last place is where 0.4.0
// has the stamp of a device that was resized by hand.
func (l Layout) readStamp(d *rawDevice) (foundStamp, error) {
	size := l.dataSize(d)
	found, err := l.readBlock(d, size)
	switch {
	case err != nil || found.word != 0:
		return found, err
	case d.super != nil && stamp(d.super.deviceUUID).owner() == l.Owner:
		found.word = stamp(d.super.deviceUUID)
	case l.Size < size:
		found, err = l.readBlock(d, l.Size)
	}
	found.coarse = true
	return found, err
}

func (l Layout) newStamp(d *rawDevice, count uint32, flags stamp) (stamp, error) {
	header, err := d.hasHeader()
	if header {
		flags |= headerFlag
	}
	return stamp(l.Owner)<<ownerShift | flags | stamp(count), err
}

// stampBlock writes the stamp behind data of a size. It does nothing if there is no room.
func (l Layout) stampBlock(d *rawDevice, dataSize uint64, count uint32, flags stamp, devices string) error {
	if !d.hasRoom(dataSize) {
		return nil
	}
	word, err := l.newStamp(d, count, flags)
	if err != nil {
		return err
	}
	return d.writeBlock(stampOffset(dataSize), word.encode(devices))
}

// stampMetadata writes the stamp as the device UUID. The device must be detached.
func (l Layout) stampMetadata(ctx context.Context, d *rawDevice, count uint32, flags stamp) error {
	word, err := l.newStamp(d, count, flags)
	if err != nil {
		return err
	}
	if err = l.applyLog(ctx, d); err != nil {
		return err
	}
	if err = l.meta(ctx, "write-dev-uuid", fmt.Sprintf("%016X", uint64(word))); err != nil {
		return err
	}
	_ = l.meta(ctx, "check-resize") // notes the new UUID, for the day on which the device grows
	return d.readSuperblock()
}

// applyLog enters the activity log into the bitmap. A power cut during a move of the metadata leaves
// no log. DRBD has then marked all blocks as out of sync, so the log is not needed.
func (l Layout) applyLog(ctx context.Context, d *rawDevice) error {
	const crashedInsteadOfPrimary = "::::::0::::1" // the other fields stay
	err := l.meta(ctx, "apply-al")
	if err == nil || d.super == nil || !d.super.fullSync {
		return err
	}
	if err = l.meta(ctx, "--force", "set-gi", crashedInsteadOfPrimary); err != nil {
		return err
	}
	return l.meta(ctx, "apply-al")
}

// Count returns the count that Inspect would find.
func (b *Backing) Count() uint32 { return b.count.Load() }

// restamp writes a count behind the present data of an attached device. If a resize by hand has left
// no room, the count falls back to that of the device UUID.
func (b *Backing) restamp(d *rawDevice, count uint32) error {
	if err := d.followMetadata(); err != nil {
		return err
	}
	size := b.DataSize()
	if !d.hasRoom(size) {
		b.count.Store(stamp(d.super.deviceUUID).count())
		return nil
	}
	if err := b.stampBlock(d, size, count, 0, b.devices); err != nil {
		return err
	}
	b.count.Store(count)
	return nil
}

// Advance raises the count of an attached device by one, if it is the recorded one. It does not on a
// device without room for a block.
func (b *Backing) Advance(ctx context.Context, recorded uint32) error {
	return b.whileAttached(ctx, func(d *rawDevice) error {
		if b.Count() != recorded {
			return nil
		}
		return b.restamp(d, recorded+1)
	})
}

// Follow keeps an attached device recognizable after its size, the place of its metadata or the value
// of Devices has changed. Otherwise it does no I/O.
func (b *Backing) Follow(ctx context.Context, devices string, linked bool) error {
	now := note{b.DataSize(), devices, linked}
	if last := b.noted.Load(); last != nil && *last == now {
		return nil
	}
	return b.whileAttached(ctx, func(d *rawDevice) error {
		b.devices = devices
		if err := b.restamp(d, b.Count()); err != nil {
			return err
		}
		b.noteMetadata(context.WithoutCancel(ctx), d)
		b.noted.Store(&now)
		return nil
	})
}

// noteMetadata tells drbdmeta where DRBD has moved the metadata. After the next enlargement, it would
// otherwise take the outdated metadata that a move leaves behind.
func (b *Backing) noteMetadata(ctx context.Context, d *rawDevice) {
	const limit = 5 * time.Second
	if d.size == b.notedSize || d.size != d.presentSize() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if _, err := run(ctx, nil, "drbdsetup", "check-resize", fmt.Sprint(b.Minor)); err == nil { // or else at the next change
		b.notedSize = d.size
	}
}

// StampAhead writes the present stamp behind a greater size, before DRBD grows to that. The metadata
// must have moved. Both stamps are then valid, so a power cut finds one at either size.
func (b *Backing) StampAhead(ctx context.Context, size uint64) error {
	return b.whileAttached(ctx, func(d *rawDevice) error {
		if err := d.followMetadata(); err != nil {
			return err
		}
		if err := b.checkRoom(capacity(d.size, d.super), size); err != nil {
			return err
		}
		return b.stampBlock(d, size, b.Count(), 0, b.devices)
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
		found, err := b.readStamp(d)
		switch {
		case err != nil || found.word == 0:
			return err
		case found.coarse:
			return b.stampMetadata(ctx, d, found.word.count(), closedFlag)
		}
		return b.stampBlock(d, b.dataSize(d), found.word.count(), closedFlag, found.devices)
	})
}
