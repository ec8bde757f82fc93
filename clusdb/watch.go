package clusdb

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"clusd/clusdb/registry"
	"clusd/internal/host/fallback"
)

// Limits of the changes kept for lagging watchers. seenChangeBytes are kept even after all watchers
// have seen them, for new watchers and for caches. A cache that is further behind reads everything
// again. The creation of 50 groups takes about 200 KiB.
const (
	maxChanges      = 8192
	maxChangeBytes  = 16 << 20
	seenChangeBytes = 4 << 20
)

// feed keeps the newest changes for watchers.
type feed struct {
	fallbacks fallback.Counts

	mu       sync.Mutex         // protects the following
	changes  []*registry.Change // in order of Index
	bytes    int
	lost     uint64                // index of the newest change that was dropped
	upTo     uint64                // all changes between lost and this index are there
	old      uint64                // index of the newest change at the last call of expire
	watchers map[*Watcher]struct{} // those that are open
}

func changeSize(c *registry.Change) int {
	n := 256
	for i := range c.Ops {
		o := &c.Ops[i]
		n += 160 + len(o.Path) + len(o.Value.Name) + len(o.Value.Data)
		if o.Old != nil {
			n += len(o.Old.Data)
		}
	}
	return n
}

// add appends the changes up to an index. Those after stable are kept, because a new watcher starts
// there.
func (f *feed) add(cs []*registry.Change, upTo, stable uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	seen := stable
	for w := range f.watchers {
		seen = min(seen, w.index.Load())
	}
	for f.bytes > seenChangeBytes && f.changes[0].Index <= seen {
		f.drop()
	}
	f.changes, f.upTo = append(f.changes, cs...), upTo
	for _, c := range cs {
		f.bytes += changeSize(c)
	}
	for len(f.changes) > maxChanges || f.bytes > maxChangeBytes && len(f.changes) > 0 {
		f.drop()
	}
}

// expire drops the changes that were already present at its previous call.
func (f *feed) expire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.changes) > 0 && f.changes[0].Index <= f.old {
		f.drop()
	}
	if n := len(f.changes); n > 0 {
		f.old = f.changes[n-1].Index
	}
}

// drop forgets the oldest change; f.mu is held.
func (f *feed) drop() {
	f.bytes -= changeSize(f.changes[0])
	f.lost = f.changes[0].Index
	f.changes[0] = nil
	f.changes = f.changes[1:]
}

// restart forgets everything: the database was replaced by a snapshot at index.
func (f *feed) restart(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changes, f.bytes, f.lost, f.upTo = nil, 0, index, index
}

// after returns the first change after index.
func (f *feed) after(index uint64) (c *registry.Change, lost uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index < f.lost {
		return nil, f.lost
	}
	if i := f.firstAfter(index); i < len(f.changes) {
		return f.changes[i], 0
	}
	return nil, 0
}

// between returns the changes after from, up to to. all is false if some were dropped.
func (f *feed) between(from, to uint64) (changes []*registry.Change, all bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if from < f.lost || from > to || to > f.upTo {
		return nil, false
	}
	return slices.Clone(f.changes[f.firstAfter(from):f.firstAfter(to)]), true
}

// firstAfter returns the position of the first change after index. f.mu is held.
func (f *feed) firstAfter(index uint64) int {
	return sort.Search(len(f.changes), func(i int) bool { return f.changes[i].Index > index })
}

// Watch returns a watcher of the changes after index from (0: from now on). It delivers them in
// order, each when it is complete. Few past changes are kept. To read the registry and then watch
// from that index, open another watcher before reading.
func (db *DB) Watch(from uint64) *Watcher { return db.watch(&db.stable, from) }

// WatchCommitted is Watch for callers that pass nothing on to clients. It delivers each change as
// soon as this node has applied it.
func (db *DB) WatchCommitted(from uint64) *Watcher { return db.watch(&db.appliedHere, from) }

func (db *DB) watch(seen *progress, from uint64) *Watcher {
	f, w := &db.feed, &Watcher{db: db, seen: seen}
	f.mu.Lock()
	defer f.mu.Unlock()
	w.index.Store(cmp.Or(from, seen.load()))
	if f.watchers == nil {
		f.watchers = map[*Watcher]struct{}{}
	}
	f.watchers[w] = struct{}{}
	return w
}

// Fallbacks counts how often a cache of this node could not follow the changes.
func (db *DB) Fallbacks() *fallback.Counts { return &db.feed.fallbacks }

// Stable returns the index up to which this node knows changes to be complete. Watch starts there.
func (db *DB) Stable() uint64 { return db.stable.load() }

// Applied returns the index that this node has applied. WatchCommitted starts there.
func (db *DB) Applied() uint64 { return db.appliedHere.load() }

// Watcher reads changes. It is not safe for concurrent use. Changes that it has not seen are kept,
// within limits, until it is closed.
type Watcher struct {
	db    *DB
	seen  *progress // changes up to here are shown
	index atomic.Uint64
}

// Close releases the changes kept for the watcher. It may be called more than once.
func (w *Watcher) Close() {
	w.db.feed.mu.Lock()
	defer w.db.feed.mu.Unlock()
	delete(w.db.feed.watchers, w)
}

// Next waits for the next change. ErrLost means that changes were dropped, because the watcher was
// slow or its index too old. The watcher then continues after Index. Other error: ErrClosed.
func (w *Watcher) Next(ctx context.Context) (*registry.Change, error) {
	if w.seen == &w.db.stable {
		w.db.holding.recordRequest()
	}
	for {
		seen := w.seen.load()
		c, lost := w.db.feed.after(w.Index())
		if lost != 0 {
			w.index.Store(lost)
			return nil, ErrLost
		}
		if c != nil && c.Index <= seen {
			w.index.Store(c.Index)
			return c, nil
		}
		if err := w.seen.wait(ctx, w.db.done, seen+1); err != nil {
			return nil, err
		}
	}
}

// Index is the index of the last change seen, or of the last one lost.
func (w *Watcher) Index() uint64 { return w.index.Load() }

// progress is an index that only grows and can be waited for.
type progress struct {
	value   atomic.Uint64
	waiters atomic.Int32
	mu      sync.Mutex    // protects wake
	wake    chan struct{} // closed at the next advance; nil without waiters
}

func (p *progress) load() uint64 { return p.value.Load() }

// advance raises the index to v and reports whether it grew.
func (p *progress) advance(v uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if v <= p.value.Load() {
		return false
	}
	p.value.Store(v)
	if p.wake != nil {
		close(p.wake)
		p.wake = nil
	}
	return true
}

// wait waits until the index reaches v. It returns ctx's error, or ErrClosed when done is closed.
func (p *progress) wait(ctx context.Context, done <-chan struct{}, v uint64) error {
	p.waiters.Add(1)
	defer p.waiters.Add(-1)
	for p.value.Load() < v {
		p.mu.Lock()
		if p.value.Load() >= v {
			p.mu.Unlock()
			return nil
		}
		if p.wake == nil {
			p.wake = make(chan struct{})
		}
		wake := p.wake
		p.mu.Unlock()
		select {
		case <-wake:
		case <-ctx.Done():
			return ctx.Err()
		case <-done:
			return ErrClosed
		}
	}
	return nil
}
