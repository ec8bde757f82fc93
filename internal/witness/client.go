package witness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

// Medium is a file, a device or a blob that all nodes share. A write that has returned is durable,
// and every read that begins later sees it, on every node. A write that fails may still take effect
// at any later time. A sector is written completely or not at all.
type Medium interface {
	// Read returns the first size bytes, or fewer if the medium is shorter. It never answers from a
	// cache.
	Read(ctx context.Context, size int) ([]byte, error)

	// Exchange writes one sector durably and then reads as Read does. It does not create or extend
	// the medium. Once it has sent a write that may still land, it returns an error or waits.
	Exchange(ctx context.Context, offset int, sector []byte, size int) ([]byte, error)

	// Format creates the medium if necessary, and writes image durably. If that takes several
	// writes, the first sector goes first.
	Format(ctx context.Context, image []byte) error
}

// Format makes a new witness on a medium. The caller must use each h.ID in one call at most, even if
// that call fails, and may add the witness to the cluster only after it has succeeded. The medium's
// previous witness must have left its cluster or belong to an earlier epoch.
func Format(ctx context.Context, m Medium, h Header, key []byte) error {
	if err := h.check(); err != nil {
		return err
	}
	image, err := m.Read(ctx, int(h.SectorSize))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look for another witness: %w", err)
	}
	if old, bad := ParseHeader(image); bad == nil {
		if old.Cluster != h.Cluster {
			return fmt.Errorf("%w, that of another cluster", ErrReplaced)
		}
		if old.Epoch > h.Epoch || old.Epoch == h.Epoch && old.ID == h.ID {
			return fmt.Errorf("%w, which is not older than the new one", ErrReplaced)
		}
	}
	c := codec{Header: h, key: key}
	return m.Format(ctx, c.empty())
}

// Client asks a witness on behalf of one replica. It is not safe for concurrent use. A slot belongs
// to one raft ID for the life of the witness, and has one Client at a time.
type Client struct {
	medium Medium
	codec  codec
	slot   int
	writer writer
	seen   []Record // the highest values that reads have returned, by slot
	stamp  uint64   // of the last write that has returned
}

// NewClient returns the client for a slot. It does not touch the medium.
func NewClient(m Medium, h Header, key []byte, slot int) (*Client, error) {
	if err := h.check(); err != nil {
		return nil, err
	}
	if slot < 0 || slot >= int(h.Slots) {
		return nil, fmt.Errorf("the witness has %d slots, and none with number %d", h.Slots, slot)
	}
	return &Client{medium: m, codec: codec{Header: h, key: key}, slot: slot, seen: make([]Record, h.Slots)}, nil
}

// Prepared reports whether the next write takes one operation. Otherwise it takes up to three. A
// Probe prepares the client.
func (c *Client) Prepared() bool { return c.writer.claimed }

// Stamp returns the stamp of the client's last write that has returned, or 0. Every read that begins
// later, on any node, finds at least this stamp in the client's slot.
func (c *Client) Stamp() uint64 { return c.stamp }

// Stamps returns the stamps that the last answered request has read, by slot.
func (c *Client) Stamps() []uint64 {
	stamps := make([]uint64, len(c.seen))
	for i, r := range c.seen {
		stamps[i] = r.Session
	}
	return stamps
}

// Ask returns the witness's answer. After an error the witness has not answered, and raft must get
// no message. For a Round, call Ask only after raft has sent the heartbeat.
func (c *Client) Ask(ctx context.Context, r Request) (Answer, error) {
	for {
		s := c.writer.next(r)
		slots, err := c.run(ctx, s)
		if err != nil {
			return Answer{}, err
		}
		c.writer.done(s, slots[c.slot])
		c.stamp = max(c.stamp, s.record.Session)
		if s.last {
			return r.answer(c.slot, slots), nil
		}
	}
}

// run carries out a step. A failed write ends the session. So does a store that gives no answer,
// so that the client writes nothing until it has read its own witness there again.
func (c *Client) run(ctx context.Context, s step) (slots []Record, err error) {
	var image []byte
	if s.write {
		at := c.codec.offset(c.slot, s.sector)
		image, err = c.medium.Exchange(ctx, at, c.codec.sealRecord(at, s.record), c.codec.Size())
	} else if image, err = c.medium.Read(ctx, c.codec.Size()); err != nil {
		return nil, err
	}
	if err == nil {
		slots, err = c.codec.decode(image)
	}
	if err == nil {
		err = c.checkGrowth(s, slots)
	}
	if err != nil {
		c.writer = writer{}
	}
	return slots, err
}

// checkGrowth fails if a slot has less than an earlier read showed, or than s has just written.
func (c *Client) checkGrowth(s step, slots []Record) error {
	c.seen[c.slot] = c.seen[c.slot].merge(s.record)
	for i, now := range slots {
		if now.merge(c.seen[i]) != now {
			return fmt.Errorf("%w: slot %d has lost a record", ErrWentBack, i)
		}
	}
	copy(c.seen, slots)
	return nil
}
