package notify

import (
	"fmt"
	"sync/atomic"

	"clusd/opnums/win32"
)

// Bounds of what the notification ports of one account hold together.
const (
	MaxPorts            = 1024
	MaxHeldBytes        = 64 << 20
	guaranteedPortBytes = 64 << 10 // of each port, whatever the others hold: who fetches events gets them
)

// holder is what an account's notification ports hold.
type accountUsage struct {
	ports int // guarded by hub.mu
	bytes atomic.Int64
}

// room tells whether n more octets may be held.
func (h *accountUsage) hasRoom(n int) bool { return h.bytes.Load()+int64(n) <= MaxHeldBytes }

// mayOwn refuses an account more ports than it can have any use for: each may hold much that nobody fetches. The caller holds mu.
func (h *Hub) checkPortQuota(owner string) error {
	if a := h.accounts[owner]; a != nil && a.ports >= MaxPorts {
		return fmt.Errorf("%s has %d notification ports, the most there may be: close some: %w", owner, a.ports, win32.ErrNotEnoughMemory)
	}
	return nil
}

// hold counts a port with its account. The caller holds mu.
func (h *Hub) hold(p *Port) {
	if h.accounts[p.Owner] == nil {
		h.accounts[p.Owner] = new(accountUsage)
	}
	p.account = h.accounts[p.Owner]
	p.account.ports++
}

// release ends hold. The caller holds mu.
func (h *Hub) release(p *Port) {
	if p.account.ports--; p.account.ports == 0 {
		delete(h.accounts, p.Owner)
	}
}

// full tells whether a port can take no more octets. The caller holds the port's mu.
func (p *Port) full(n int) bool {
	return len(p.queue) >= MaxQueued || p.bytes+n > maxQueuedBytes || p.bytes+n > guaranteedPortBytes && !p.account.hasRoom(n)
}

// count notes that the queue has grown by n octets. The caller holds the port's mu.
func (p *Port) count(n int) {
	p.bytes += n
	p.account.bytes.Add(int64(n))
}

// size is what a filter takes, with its places in the hub.
func (f *Filter) size() int { return 128 + 128*len(f.Slots) }
