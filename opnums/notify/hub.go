// Package notify turns the changes of the database into the events of [MS-CMRP] notification
// ports, and queues them for clients. It does not use RPC.
//
// A Hub watches the database and applies each change to a mirror of the cluster's objects, which
// yields the events. A Filter subscribes a Port to some of them. See ../DESIGN.md.
package notify

import (
	"context"
	"maps"
	"math/bits"
	"slices"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/host/fallback"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// Slot identifies one kind of event for one object. A slot with only a Key collects the filters to
// remove when that object is deleted.
type Slot struct {
	Version  int
	Type     ObjectType // for version 2
	flag     uint64     // one bit
	Key      registry.KeyID
	Subtree  bool   // a registry filter also covers the subkeys
	TypeName string // folded; used instead of Key because a type can be deleted and recreated
}

// subscription holds the filters of one port in one slot.
type subscription struct {
	port    *Port
	filters []*Filter
}

// EveryObject is the Key of a slot that matches all objects.
const EveryObject registry.KeyID = 0

// Hub turns database changes into events and delivers them to ports. It runs one goroutine, which
// starts with the first port and ends with the last port or with the database.
type Hub struct {
	db      *clusdb.DB
	schemas property.Schemas
	onError func(error) // called if the goroutine ends unexpectedly

	starting sync.Mutex // held while a port is added; taken before mu

	mu       sync.Mutex // protects the following
	ports    map[*Port]struct{}
	accounts map[string]*accountUsage // the accounts that have ports
	slots    map[Slot][]*subscription
	stop     context.CancelFunc // nil if the goroutine is not running
	done     chan struct{}      // closed when the goroutine has ended
	closed   bool               // no more ports are accepted
}

// NewHub returns a hub for the changes of db. onError is called if the hub stops because of an
// error while the database is still running.
func NewHub(db *clusdb.DB, schemas property.Schemas, onError func(error)) *Hub {
	return &Hub{db: db, schemas: schemas, onError: onError}
}

// HubStats describes the state of a hub.
type HubStats struct {
	Ports, Slots int
	Stopped      <-chan struct{} // closed when the latest goroutine has ended; nil before the first
}

// Stats returns the state of the hub.
func (h *Hub) Stats() HubStats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return HubStats{len(h.ports), len(h.slots), h.done}
}

// Add registers a port and starts the goroutine if necessary.
func (h *Hub) Add(ctx context.Context, p *Port) error {
	h.starting.Lock()
	defer h.starting.Unlock()
	h.mu.Lock()
	running := h.stop != nil
	done := h.done
	var err error
	if running {
		err = h.enter(p)
	}
	h.mu.Unlock()
	if running {
		return err
	}
	if done != nil {
		<-done // the previous goroutine has been canceled
	}
	m, w, err := h.load(ctx)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err = h.enter(p); err != nil {
		w.Close()
		return err
	}
	run, stop := context.WithCancel(context.Background())
	h.stop, h.done = stop, make(chan struct{})
	go h.run(run, h.done, m, w)
	return nil
}

// enter registers a port for future changes, unless its account has too many ports. The caller
// holds mu.
func (h *Hub) enter(p *Port) error {
	if h.closed {
		return win32.ErrClusterNodeShuttingDown
	}
	if err := h.checkPortQuota(p.Owner); err != nil {
		return err
	}
	if h.ports == nil {
		h.ports, h.accounts, h.slots = make(map[*Port]struct{}), make(map[string]*accountUsage), make(map[Slot][]*subscription)
	}
	p.hub, p.after = h, h.db.Stable()
	h.ports[p] = struct{}{}
	h.hold(p)
	return nil
}

// drop unregisters a port, and stops the goroutine after the last one.
func (h *Hub) drop(p *Port) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.ports, p)
	h.release(p)
	h.remove(p.filters)
	if len(h.ports) == 0 && h.stop != nil {
		h.stop()
		h.stop = nil
	}
}

// remove removes filters. It scans each slot only once, because a slot may hold many filters. The
// caller holds mu.
func (h *Hub) remove(list []*Filter) {
	over := func(f *Filter) bool { return f.removed }
	slots, ports := make(map[Slot]struct{}), make(map[*Port]struct{})
	for _, f := range list {
		f.removed = true
		f.Port.account.bytes.Add(-int64(f.size()))
		ports[f.Port] = struct{}{}
		for _, s := range f.Slots {
			slots[s] = struct{}{}
		}
	}
	for s := range slots {
		h.slots[s] = slices.DeleteFunc(h.slots[s], func(a *subscription) bool {
			a.filters = slices.DeleteFunc(a.filters, over)
			return len(a.filters) == 0
		})
		if len(h.slots[s]) == 0 {
			delete(h.slots, s)
		}
	}
	for p := range ports {
		p.filters = slices.DeleteFunc(p.filters, over)
	}
}

// Watch adds a filter. The filter receives every change committed from now on, because the
// goroutine cannot be ahead of the stable index.
func (h *Hub) Watch(f *Filter) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := f.Port
	if _, ok := h.ports[p]; !ok {
		return win32.ErrInvalidHandle
	}
	if len(p.filters) >= MaxFilters || !p.account.hasRoom(f.size()) {
		return win32.ErrNotEnoughMemory
	}
	p.account.bytes.Add(int64(f.size()))
	f.after = h.db.Stable()
	p.filters = append(p.filters, f)
	for _, s := range f.Slots {
		at := slices.IndexFunc(h.slots[s], func(a *subscription) bool { return a.port == p })
		if at < 0 {
			at = len(h.slots[s])
			h.slots[s] = append(h.slots[s], &subscription{port: p})
		}
		a := h.slots[s][at]
		a.filters = append(a.filters, f)
	}
	return nil
}

// Unwatch removes a filter, unless it was already removed with its port.
func (h *Hub) Unwatch(f *Filter) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !f.removed {
		h.remove([]*Filter{f})
	}
}

// load builds a mirror and returns a watcher for the changes after it.
func (h *Hub) load(ctx context.Context) (m *mirror, w *clusdb.Watcher, err error) {
	defer h.db.Watch(0).Close() // retains the changes that arrive during the load
	var index uint64
	err = h.db.View(ctx, func(tx *registry.Tx) (err error) {
		index = tx.Index()
		m, err = loadMirror(tx, h.schemas)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return m, h.db.Watch(index), nil
}

// run is the hub's goroutine.
func (h *Hub) run(ctx context.Context, done chan struct{}, m *mirror, w *clusdb.Watcher) {
	defer close(done)
	for {
		c, err := w.Next(ctx)
		if err == nil {
			events, batch := m.apply(c)
			h.deliver(c, events, batch)
			continue
		}
		w.Close()
		if m, w, err = h.recover(ctx, err); err != nil {
			if ctx.Err() == nil { // otherwise the last port was closed
				h.end(err)
			}
			return
		}
	}
}

// recoverInterval is the delay between attempts to reload the mirror.
const recoverInterval = 100 * time.Millisecond

// recover reloads the mirror after the watcher has lost changes, and reports the loss to all
// clients.
func (h *Hub) recover(ctx context.Context, err error) (*mirror, *clusdb.Watcher, error) {
	if err != clusdb.ErrLost { //nolint:errorlint // Next does not wrap it
		return nil, nil, err
	}
	h.db.Fallbacks().Add(fallback.Notifications)
	for {
		m, w, err := h.load(ctx)
		if err == nil {
			h.ReportLoss()
			return m, w, nil
		}
		select { // retry until this node has a lease again
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		case <-time.After(recoverInterval):
		}
		if err := h.db.WaitReady(ctx); err != nil {
			return nil, nil, err
		}
	}
}

// ReportLoss queues a lost-events marker on all batch ports and on all ports that have a filter.
// Other ports receive nothing ([MS-CMRP] 3.1.4.2.56).
func (h *Hub) ReportLoss() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for p := range h.ports {
		switch {
		case len(p.filters) > 0:
			p.Push(Item{Key: p.filters[0].Key})
		case p.Version == 0:
			p.Push(Item{})
		}
	}
}

// end closes all ports after the watcher has failed, and reports the error unless the database has
// stopped.
func (h *Hub) end(err error) {
	h.Leave()
	if h.db.State() != clusdb.StateNone {
		h.onError(err)
	}
}

// Leave closes all ports and refuses new ones, so that clients reconnect to another node.
func (h *Hub) Leave() {
	h.mu.Lock()
	h.closed = true
	ports := slices.Collect(maps.Keys(h.ports))
	h.mu.Unlock()
	for _, p := range ports {
		p.end(win32.ErrClusterNodeShuttingDown)
	}
}

// deliver queues the events of one change on the subscribed ports. It then removes the filters of
// deleted keys, because key IDs are never reused.
func (h *Hub) deliver(c *registry.Change, events []*Event, batch *batchEvent) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		h.match(e, Slot{Version: 1, flag: uint64(e.V1)})
		h.match(e, Slot{Version: 2, Type: e.Type, flag: e.V2})
	}
	var over []*Filter
	for i := range c.Ops {
		if c.Ops[i].Kind == registry.KeyDeleted {
			for _, a := range h.slots[Slot{Key: c.Ops[i].Key}] {
				over = append(over, a.filters...)
			}
		}
	}
	h.remove(over)
	if batch == nil {
		return
	}
	for p := range h.ports {
		if p.Version != 0 || p.after >= batch.index {
			continue
		}
		data, keys, ok := batch.seenFrom(p.BatchPath)
		switch {
		case ok && batch.partial:
			p.Push(Item{})
		case ok:
			p.Push(Item{Batch: data, Keys: keys})
		}
	}
}

// match queues an event for the filters on all objects, for those on its own object, and for
// registry filters on its ancestors.
func (h *Hub) match(e *Event, s Slot) {
	if s.flag == 0 {
		return
	}
	if e.Type != TypeRegistry {
		h.queue(e, s)
	}
	if e.Type == TypeResourceType {
		s.TypeName = registry.FoldName(e.Name)
		h.queue(e, s)
		return
	}
	s.Key = e.Key
	h.queue(e, s)
	if e.Type != TypeRegistry {
		return
	}
	s.Subtree = true
	h.queue(e, s)
	for i, key := range e.above {
		if s.Key = key; i == 0 && e.V1 == ChangeRegName { // creating or deleting a subkey is also an event of its parent
			s.Subtree = false
			h.queue(e, s)
			s.Subtree = true
		}
		h.queue(e, s)
	}
}

// queue queues an event for the filters in a slot. It skips overflowed ports. Otherwise an account
// with many filters could delay the events of all other clients.
func (h *Hub) queue(e *Event, s Slot) {
	for _, a := range h.slots[s] {
		if a.port.overflowed.Load() {
			continue
		}
		for _, f := range a.filters {
			if f.after < e.index {
				a.port.Push(Item{Event: e, Key: f.Key})
			}
		}
	}
}

// SlotsOf returns the slots of a filter: a copy of s for each bit in flags. If s targets an object,
// it adds the slot that removes the filter when the object is deleted.
func SlotsOf(s Slot, flags uint64) []Slot {
	slots := make([]Slot, 0, 1+bits.OnesCount64(flags))
	if s.Key != EveryObject && s.Key != registry.Root {
		slots = append(slots, Slot{Key: s.Key})
	}
	for ; flags != 0; flags &= flags - 1 {
		s.flag = flags & -flags
		slots = append(slots, s)
	}
	return slots
}
