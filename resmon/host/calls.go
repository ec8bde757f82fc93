package host

import (
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/resmon/guard"
)

// stallTime is how long a call waits for the write of the calls file.
const stallTime = 50 * time.Millisecond

// calls records in a file which resources' code is running, so that clusd can tell which one
// crashed the host. The file is not synced, and a disk that stalls delays no more than one call.
type calls struct {
	file    io.WriterAt // nil if it could not be created
	writing sync.Mutex
	stalled atomic.Bool // a write has not returned in time

	mu    sync.Mutex // guards slots
	slots []byte
}

// newCalls creates the file. A host works without it, because it must stop resources on a full
// disk.
func newCalls(dir, name string) *calls {
	c := &calls{slots: make([]byte, guard.CallSlots*guard.CallSize)}
	if file, err := os.OpenFile(guard.CallsFile(dir, name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600); err == nil {
		c.file = file
	}
	return c
}

// enter records that code of a resource runs, until the returned function is called.
func (c *calls) enter(id string) (leave func()) {
	c.mu.Lock()
	var slot []byte
	for free := range slices.Chunk(c.slots, guard.CallSize) {
		if free[0] == 0 {
			slot = free
			break
		}
	}
	copy(slot, id)
	c.mu.Unlock()
	c.flush()
	return func() {
		c.mu.Lock()
		clear(slot)
		c.mu.Unlock()
		c.flush()
	}
}

// flush writes the slots to the file, and waits for that unless the disk has stalled.
func (c *calls) flush() {
	if c.file == nil || c.stalled.Load() {
		return
	}
	var late atomic.Bool // set by the first of the write and the timeout
	done := make(chan struct{})
	go func() {
		c.write()
		close(done)
		if late.Swap(true) {
			c.stalled.Store(false)
			c.write() // the changes that were not flushed meanwhile
		}
	}()
	timeout := time.NewTimer(stallTime)
	defer timeout.Stop()
	select {
	case <-done:
	case <-timeout.C:
		if c.stalled.Store(true); late.Swap(true) {
			c.stalled.Store(false)
		}
	}
}

func (c *calls) write() {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.Lock()
	slots := slices.Clone(c.slots)
	c.mu.Unlock()
	_, _ = c.file.WriteAt(slots, 0) // on failure, no resource is blamed
}
