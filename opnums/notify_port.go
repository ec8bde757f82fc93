package opnums

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// Bounds of what a port keeps for a client that does not ask. What comes after them is lost, and the client is told.
const (
	maxQueued      = 8192
	maxQueuedBytes = 4 << 20
	maxFilters     = 4096
	smallBytes     = 512 // of an event that there may still be room for when a large one was lost
)

// port is the queue behind a notification port: version 1, 2, or 0 for a batch port.
type port struct {
	version int
	owner   string // account
	account *holder
	hub     *hub
	filters []*filter // guarded by hub.mu
	batches string    // of a batch port: the path of its key
	after   uint64    // of a batch port: changes up to here are not for it

	mu       sync.Mutex // protects the following; may be taken under hub.mu
	queue    []item
	bytes    int
	closed   error         // why there is nothing more to come; nil: there may be
	unblocks uint64        // how often waiters were sent away
	takers   int           // calls under way that take events
	early    bool          // an unblock found none of them: it is for the next
	wake     chan struct{} // closed when there is something for waiters; nil: nobody waits

	deaf atomic.Bool // events are lost until some are taken, and the last in the queue says so
}

// filter is what a client wants of a port.
type filter struct {
	port  *port
	key   uint32 // dwNotifyKey
	after uint64 // changes up to here are not for it: the client has seen their results
	slots []slot
	over  bool // it was taken out
}

// item is one event in a queue.
type item struct {
	event *event // nil: events were lost
	batch []byte
	keys  []clusdb.KeyID // whose values the batch tells
	key   uint32
}

func (i *item) size() int {
	if i.event == nil {
		return 64 + len(i.batch)
	}
	return i.event.size()
}

// push queues an item, or notes that it was lost.
func (p *port) push(i item) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		return
	}
	fits := !i.lost() && !p.full(i.size())
	if !fits {
		i = item{key: i.key}
	}
	if n := len(p.queue); fits || n == 0 || !p.queue[n-1].lost() {
		p.queue = append(p.queue, i)
		p.count(i.size())
		p.rouse()
	}
	p.deaf.Store(!fits && p.full(smallBytes))
}

func (i *item) lost() bool { return i.event == nil && i.batch == nil }

// rouse wakes all waiters. The caller holds mu.
func (p *port) rouse() {
	if p.wake != nil {
		close(p.wake)
		p.wake = nil
	}
}

// unblock sends all waiters away. When there are none it may have overtaken the call that it is for, or the client is just between two: then
// that is sent away which comes next.
func (p *port) unblock() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unblocks++
	p.early = p.takers == 0
	p.rouse()
}

// close ends the port: its waiters get ERROR_NO_MORE_ITEMS, and it hears of nothing more.
func (p *port) close() { p.end(win32.ErrNoMoreItems) }

// end closes the port for a reason, which its waiters get.
func (p *port) end(reason error) {
	p.mu.Lock()
	over := p.closed != nil
	if !over {
		p.closed, p.queue = reason, nil
		p.count(-p.bytes)
	}
	p.rouse()
	p.mu.Unlock()
	if !over {
		p.hub.drop(p)
	}
}

// begin counts a call that takes events, until done. It gives what next and done must be given to see an unblock that is for the call.
func (p *port) begin() (seen uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.takers++
	seen = p.unblocks
	if p.early {
		p.early = false
		seen--
	}
	return seen
}

// done ends begin. An unblock that came when the call had its answer already is for the next one.
func (p *port) done(seen uint64, unblocked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.takers--
	if !unblocked && seen != p.unblocks && p.takers == 0 {
		p.early = true
	}
}

// next waits for events and takes up to most of them from the queue.
func (p *port) next(ctx context.Context, most int, seen uint64) ([]item, error) {
	p.mu.Lock()
	for {
		switch {
		case p.closed != nil:
			p.mu.Unlock()
			return nil, p.closed
		case p.unblocks != seen:
			p.mu.Unlock()
			return nil, win32.ErrInvalidFunction
		case len(p.queue) > 0:
			list := slices.Clone(p.queue[:min(most, len(p.queue))])
			p.queue = slices.Delete(p.queue, 0, len(list))
			p.deaf.Store(false)
			for i := range list {
				p.count(-list[i].size())
			}
			p.mu.Unlock()
			return list, nil
		}
		if p.wake == nil {
			p.wake = make(chan struct{})
		}
		wake := p.wake
		p.mu.Unlock()
		select {
		case <-wake:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		p.mu.Lock()
	}
}

// slot is one kind of event of one object that filters wait for. With nothing but a key it has all filters that end with the object.
type slot struct {
	version int
	typ     objectType // of version 2
	flag    uint64     // one bit
	key     clusdb.KeyID
	deep    bool   // of the registry: also what happens below the key
	kind    string // folded name of a resource type, which may be deleted and made again
}

// audience is the filters of one port in a slot.
type audience struct {
	port    *port
	filters []*filter
}

// everyObject stands for the key of the slots of filters that are aimed at no object.
const everyObject clusdb.KeyID = 0

// hub turns the changes of the database into events and gives them to the ports that asked. One goroutine does it, while there
// are ports; the service owns it, and it ends with the last port or with the database.
type hub struct {
	db      *clusdb.DB
	schemas property.Schemas
	broken  func(error) // hears why the goroutine ended early

	starting sync.Mutex // held while a port is added, before mu

	mu      sync.Mutex // protects the following
	ports   map[*port]struct{}
	holders map[string]*holder // by account, of those with ports
	slots   map[slot][]*audience
	stop    context.CancelFunc // nil: no goroutine
	done    chan struct{}      // closed when it has ended
	left    bool               // there will be no more ports
}

// add makes a port and sees to it that the goroutine runs.
func (h *hub) add(ctx context.Context, p *port) error {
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
		<-done // it has nothing left to do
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

// enter lets a port hear of changes from now on, unless its account has too many. The caller holds mu.
func (h *hub) enter(p *port) error {
	if h.left {
		return win32.ErrClusterNodeShuttingDown
	}
	if err := h.mayOwn(p.owner); err != nil {
		return err
	}
	if h.ports == nil {
		h.ports, h.holders, h.slots = make(map[*port]struct{}), make(map[string]*holder), make(map[slot][]*audience)
	}
	p.hub, p.after = h, h.db.Stable()
	h.ports[p] = struct{}{}
	h.hold(p)
	return nil
}

// drop takes a port out; the goroutine ends with the last.
func (h *hub) drop(p *port) {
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

// remove takes out filters, all at once: many may be in one slot, which has those of others too. The caller holds mu.
func (h *hub) remove(list []*filter) {
	over := func(f *filter) bool { return f.over }
	slots, ports := make(map[slot]struct{}), make(map[*port]struct{})
	for _, f := range list {
		f.over = true
		f.port.account.bytes.Add(-int64(f.size()))
		ports[f.port] = struct{}{}
		for _, s := range f.slots {
			slots[s] = struct{}{}
		}
	}
	for s := range slots {
		h.slots[s] = slices.DeleteFunc(h.slots[s], func(a *audience) bool {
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

// watch adds a filter with its slots. The filter gets what is committed from now on: the goroutine cannot be past that.
func (h *hub) watch(f *filter) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := f.port
	if _, ok := h.ports[p]; !ok {
		return win32.ErrInvalidHandle
	}
	if len(p.filters) >= maxFilters || !p.account.room(f.size()) {
		return win32.ErrNotEnoughMemory
	}
	p.account.bytes.Add(int64(f.size()))
	f.after = h.db.Stable()
	p.filters = append(p.filters, f)
	for _, s := range f.slots {
		at := slices.IndexFunc(h.slots[s], func(a *audience) bool { return a.port == p })
		if at < 0 {
			at = len(h.slots[s])
			h.slots[s] = append(h.slots[s], &audience{port: p})
		}
		a := h.slots[s][at]
		a.filters = append(a.filters, f)
	}
	return nil
}

// unwatch takes out a filter that was just added, unless its port was closed meanwhile.
func (h *hub) unwatch(f *filter) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !f.over {
		h.remove([]*filter{f})
	}
}

// load reads a mirror, and gives a watcher of what follows.
func (h *hub) load(ctx context.Context) (m *mirror, w *clusdb.Watcher, err error) {
	defer h.db.Watch(0).Close() // it keeps what changes meanwhile
	var index uint64
	err = h.db.View(ctx, func(tx *clusdb.Tx) (err error) {
		index = tx.Index()
		m, err = loadMirror(tx, h.schemas)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return m, h.db.Watch(index), nil
}

// run is the goroutine.
func (h *hub) run(ctx context.Context, done chan struct{}, m *mirror, w *clusdb.Watcher) {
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
			if ctx.Err() == nil { // else the last port has closed
				h.end(err)
			}
			return
		}
	}
}

// recoverEvery is how often a node that does not serve looks whether it does.
const recoverEvery = 100 * time.Millisecond

// recover begins anew after changes were lost, and has all clients told.
func (h *hub) recover(ctx context.Context, err error) (*mirror, *clusdb.Watcher, error) {
	if err != clusdb.ErrLost { //nolint:errorlint // Next gives it as it is
		return nil, nil, err
	}
	for {
		m, w, err := h.load(ctx)
		if err == nil {
			h.lose()
			return m, w, nil
		}
		select { // until this node has a lease again
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		case <-time.After(recoverEvery):
		}
		if err := h.db.WaitReady(ctx); err != nil {
			return nil, nil, err
		}
	}
}

// lose tells all ports that events were lost, but for those without a filter, to which nothing is sent ([MS-CMRP] 3.1.4.2.56). Batch ports have none.
func (h *hub) lose() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for p := range h.ports {
		switch {
		case len(p.filters) > 0:
			p.push(item{key: p.filters[0].key})
		case p.version == 0:
			p.push(item{})
		}
	}
}

// end is leave for a database that has ended.
func (h *hub) end(err error) {
	h.leave()
	if h.db.State() != clusdb.StateNone {
		h.broken(err)
	}
}

// leave closes all ports for good: their clients look for another node.
func (h *hub) leave() {
	h.mu.Lock()
	h.left = true
	ports := slices.Collect(maps.Keys(h.ports))
	h.mu.Unlock()
	for _, p := range ports {
		p.end(win32.ErrClusterNodeShuttingDown)
	}
}

// deliver gives the events of one change to those who want them. The filters of what it has deleted will have no more: no key gets an id
// twice.
func (h *hub) deliver(c *clusdb.Change, events []*event, batch *batchEvent) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		h.match(e, slot{version: 1, flag: uint64(e.v1)})
		h.match(e, slot{version: 2, typ: e.typ, flag: e.v2})
	}
	var over []*filter
	for i := range c.Ops {
		if c.Ops[i].Kind == clusdb.KeyDeleted {
			for _, a := range h.slots[slot{key: c.Ops[i].Key}] {
				over = append(over, a.filters...)
			}
		}
	}
	h.remove(over)
	if batch == nil {
		return
	}
	for p := range h.ports {
		if p.version != 0 || p.after >= batch.index {
			continue
		}
		data, keys, ok := batch.seenFrom(p.batches)
		switch {
		case ok && batch.partial:
			p.push(item{})
		case ok:
			p.push(item{batch: data, keys: keys})
		}
	}
}

// match queues an event for the filters of a slot, of the same slot of its object, and for registry filters further up.
func (h *hub) match(e *event, s slot) {
	if s.flag == 0 {
		return
	}
	if e.typ != typeRegistry {
		h.queue(e, s)
	}
	if e.typ == typeResourceType {
		s.kind = clusdb.FoldName(e.name)
		h.queue(e, s)
		return
	}
	s.key = e.key
	h.queue(e, s)
	if e.typ != typeRegistry {
		return
	}
	s.deep = true
	h.queue(e, s)
	for i, key := range e.above {
		if s.key = key; i == 0 && e.v1 == changeRegName { // the names below a key change when a sub-key comes or goes
			s.deep = false
			h.queue(e, s)
			s.deep = true
		}
		h.queue(e, s)
	}
}

// queue queues an event for the filters of a slot. A port that has lost events costs nothing more: an account may have many filters, and a change
// many events, while nobody else hears of anything.
func (h *hub) queue(e *event, s slot) {
	for _, a := range h.slots[s] {
		if a.port.deaf.Load() {
			continue
		}
		for _, f := range a.filters {
			if f.after < e.index {
				a.port.push(item{event: e, key: f.key})
			}
		}
	}
}
