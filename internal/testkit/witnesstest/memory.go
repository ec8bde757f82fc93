// Package witnesstest provides a witness store in memory, with faults, for tests.
package witnesstest

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"clusd/internal/witness"
)

// SectorSize is the sector size of a Memory.
const SectorSize = witness.MinSectorSize

const block = witness.MaxSectorSize

// Fault is how a store treats one user. The zero value is no fault.
type Fault struct {
	Delay time.Duration // of each operation: half before it takes effect, and half after
	Hang  bool          // operations wait until their context ends
	Cut   bool          // operations fail at once
	Full  bool          // writes fail
	Logon bool          // the account is refused
}

// View is how a host sees a store. The areas of a disk are always shared.
type View uint8

// The views. The last two take a copy of the store at the host's next operation, and then show no
// write of another host.
const (
	Shared View = iota
	Cached      // the host's own writes also reach the store
	Forked      // they are lost when the view changes
)

// hostCopy is the content of a store as a host with a view other than Shared sees it.
type hostCopy struct {
	view  View
	image []byte // nil until the host finds the store formatted
}

// Memory is a store that several users share. The zero value is an empty store.
type Memory struct {
	mu      sync.Mutex // protects the following
	image   []byte
	size    int64            // of the disk; 0: the store is no disk
	blocks  map[int64][]byte // the areas, by offset
	all     Fault
	faults  map[uint64]Fault
	written map[uint64][]int
	copies  map[uint64]*hostCopy // by host
}

// Open returns a user's access to the store. The user's host has the same number.
func (m *Memory) Open(user uint64) witness.Disk { return m.OpenOn(user, user) }

// OpenOn returns a user's access to the store through a host's view.
func (m *Memory) OpenOn(host, user uint64) witness.Disk { return handle{m, host, user} }

// SetView sets the view of some hosts, and drops their copies.
func (m *Memory) SetView(v View, hosts ...uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.copies == nil {
		m.copies = map[uint64]*hostCopy{}
	}
	for _, host := range hosts {
		if m.copies[host] = (&hostCopy{view: v}); v == Shared {
			delete(m.copies, host)
		}
	}
}

// Fail sets the fault of some users. Without users it sets that of all.
func (m *Memory) Fail(f Fault, users ...uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(users) == 0 || m.faults == nil {
		m.faults = map[uint64]Fault{}
	}
	if len(users) == 0 {
		m.all = f
	}
	for _, u := range users {
		m.faults[u] = f
	}
}

// SetCapacity makes the store an empty disk of this size. The witness itself stays.
func (m *Memory) SetCapacity(size int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.size, m.blocks = size, map[int64][]byte{}
}

// AreaBytes returns how much of the disk has been written beyond the witness.
func (m *Memory) AreaBytes() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.blocks) * block
}

// Image returns a copy of the content.
func (m *Memory) Image() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return bytes.Clone(m.image)
}

// SetImage replaces the content. nil deletes it.
func (m *Memory) SetImage(image []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.image = bytes.Clone(image)
}

// Written returns the offsets of all sectors that a user has written, in order.
func (m *Memory) Written(user uint64) []int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.written[user])
}

type handle struct {
	m          *Memory
	host, user uint64
}

// images returns the images that the user's writes change. Reads use the first one. The caller
// holds the store's lock.
func (h handle) images() []*[]byte {
	c := h.m.copies[h.host]
	if c == nil {
		return []*[]byte{&h.m.image}
	}
	if c.image == nil {
		c.image = bytes.Clone(h.m.image)
	}
	if c.view == Forked {
		return []*[]byte{&c.image}
	}
	return []*[]byte{&c.image, &h.m.image}
}

func (handle) SectorSize() uint32 { return SectorSize }
func (handle) Close() error       { return nil }

// do runs op under the store's lock, subject to the user's fault.
func (h handle) do(ctx context.Context, writes bool, op func() error) error {
	h.m.mu.Lock()
	f, ok := h.m.faults[h.user]
	if !ok {
		f = h.m.all
	}
	h.m.mu.Unlock()
	switch {
	case f.Hang:
		<-ctx.Done()
		return ctx.Err()
	case f.Logon:
		return witness.ErrLogon
	case f.Cut:
		return errors.New("no route to the store")
	case f.Full && writes:
		return errors.New("the store is full")
	}
	if err := sleep(ctx, f.Delay/2); err != nil {
		return err
	}
	h.m.mu.Lock()
	err := op()
	h.m.mu.Unlock()
	return errors.Join(err, sleep(ctx, f.Delay/2))
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h handle) Read(ctx context.Context, size int) (image []byte, err error) {
	err = h.do(ctx, false, func() error {
		seen := *h.images()[0]
		if seen == nil {
			return fs.ErrNotExist
		}
		image = bytes.Clone(seen[:min(size, len(seen))])
		return nil
	})
	return image, err
}

func (h handle) Exchange(ctx context.Context, offset int, sector []byte, size int) (image []byte, err error) {
	err = h.do(ctx, true, func() error {
		m, images := h.m, h.images()
		for _, b := range images {
			if offset+len(sector) > len(*b) {
				return fs.ErrNotExist
			}
			copy((*b)[offset:], sector)
		}
		if m.written == nil {
			m.written = map[uint64][]int{}
		}
		m.written[h.user] = append(m.written[h.user], offset)
		seen := *images[0]
		image = bytes.Clone(seen[:min(size, len(seen))])
		return nil
	})
	return image, err
}

func (h handle) Format(ctx context.Context, image []byte) error {
	return h.do(ctx, true, func() error {
		for _, b := range h.images() {
			*b = bytes.Clone(image)
		}
		return nil
	})
}

func (h handle) Capacity(ctx context.Context) (size int64, err error) {
	err = h.do(ctx, false, func() error { size = h.m.size; return nil })
	return size, err
}

func (m *Memory) checkRange(offset int64, size int) error {
	if offset%block != 0 || size%block != 0 || offset < int64(len(m.image)) || offset+int64(size) > m.size {
		return errors.New("the range is not aligned or not within the areas")
	}
	return nil
}

func (h handle) ReadArea(ctx context.Context, offset int64, size int) ([]byte, error) {
	data := make([]byte, size)
	return data, h.do(ctx, false, func() error {
		for at := 0; at < size; at += block {
			copy(data[at:], h.m.blocks[offset+int64(at)])
		}
		return h.m.checkRange(offset, size)
	})
}

func (h handle) WriteArea(ctx context.Context, offset int64, data []byte) error {
	return h.do(ctx, true, func() error {
		if err := h.m.checkRange(offset, len(data)); err != nil {
			return err
		}
		for at := 0; at < len(data); at += block {
			h.m.blocks[offset+int64(at)] = bytes.Clone(data[at : at+block])
		}
		return nil
	})
}
