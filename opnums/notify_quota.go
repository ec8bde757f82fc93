package opnums

import (
	"fmt"
	"sync/atomic"

	"clusd/opnums/win32"
)

// Bounds of what the notification ports of one account hold together.
const (
	maxPorts     = 1024
	maxHeldBytes = 64 << 20
	freeBytes    = 64 << 10 // of each port, whatever the others hold: who fetches events gets them
)

// holder is what an account's notification ports hold.
type holder struct {
	ports int // guarded by hub.mu
	bytes atomic.Int64
}

// room tells whether n more octets may be held.
func (h *holder) room(n int) bool { return h.bytes.Load()+int64(n) <= maxHeldBytes }

// mayOwn refuses an account more ports than it can have any use for: each may hold much that nobody fetches. The caller holds mu.
func (h *hub) mayOwn(owner string) error {
	if a := h.holders[owner]; a != nil && a.ports >= maxPorts {
		return fmt.Errorf("%s has %d notification ports, the most there may be: close some: %w", owner, a.ports, win32.ErrNotEnoughMemory)
	}
	return nil
}

// hold counts a port with its account. The caller holds mu.
func (h *hub) hold(p *port) {
	if h.holders[p.owner] == nil {
		h.holders[p.owner] = new(holder)
	}
	p.account = h.holders[p.owner]
	p.account.ports++
}

// release ends hold. The caller holds mu.
func (h *hub) release(p *port) {
	if p.account.ports--; p.account.ports == 0 {
		delete(h.holders, p.owner)
	}
}

// full tells whether a port can take no more octets. The caller holds the port's mu.
func (p *port) full(n int) bool {
	return len(p.queue) >= maxQueued || p.bytes+n > maxQueuedBytes || p.bytes+n > freeBytes && !p.account.room(n)
}

// count notes that the queue has grown by n octets. The caller holds the port's mu.
func (p *port) count(n int) {
	p.bytes += n
	p.account.bytes.Add(int64(n))
}

// size is what a filter takes, with its places in the hub.
func (f *filter) size() int { return 128 + 128*len(f.slots) }
