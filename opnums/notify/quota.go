package notify

import (
	"fmt"
	"sync/atomic"

	"clusd/opnums/win32"
)

// Limits for all ports of one account together.
const (
	MaxPorts            = 1024
	MaxHeldBytes        = 64 << 20
	guaranteedPortBytes = 64 << 10 // per port, even over the limit, so that active clients get their events
)

// accountUsage counts the ports and bytes of one account.
type accountUsage struct {
	ports int // guarded by hub.mu
	bytes atomic.Int64
}

// hasRoom reports whether n more bytes fit within the account's limit.
func (h *accountUsage) hasRoom(n int) bool { return h.bytes.Load()+int64(n) <= MaxHeldBytes }

// checkPortQuota returns an error if an account already has MaxPorts ports. The caller holds mu.
func (h *Hub) checkPortQuota(owner string) error {
	if a := h.accounts[owner]; a != nil && a.ports >= MaxPorts {
		return fmt.Errorf("%s has %d notification ports, which is the limit: close some: %w", owner, a.ports, win32.ErrNotEnoughMemory)
	}
	return nil
}

// hold charges a port to its account. The caller holds mu.
func (h *Hub) hold(p *Port) {
	if h.accounts[p.Owner] == nil {
		h.accounts[p.Owner] = new(accountUsage)
	}
	p.account = h.accounts[p.Owner]
	p.account.ports++
}

// release reverses hold. The caller holds mu.
func (h *Hub) release(p *Port) {
	if p.account.ports--; p.account.ports == 0 {
		delete(h.accounts, p.Owner)
	}
}

// full reports whether a port has no room for n more bytes. The caller holds the port's mu.
func (p *Port) full(n int) bool {
	return len(p.queue) >= MaxQueued || p.bytes+n > maxQueuedBytes || p.bytes+n > guaranteedPortBytes && !p.account.hasRoom(n)
}

// count records that the queue has grown by n bytes. The caller holds the port's mu.
func (p *Port) count(n int) {
	p.bytes += n
	p.account.bytes.Add(int64(n))
}

// size returns the number of bytes that a filter and its slots are charged.
func (f *Filter) size() int { return 128 + 128*len(f.Slots) }
