package clusdb

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"clusd/clusdb/registry"
)

// Bounds of what is kept for watchers that are behind, and of what is kept though all have seen it: for who begins a moment ago, and for listings.
const (
	maxChanges      = 8192
	maxChangeBytes  = 16 << 20
	seenChangeBytes = 256 << 10
)

// feed keeps the newest changes for watchers.
type feed struct {
	mu       sync.Mutex         // protects the following
	changes  []*registry.Change // in order of Index
	bytes    int
	lost     uint64                // index of the newest change that was dropped
	upTo     uint64                // all changes between lost and this index are there
	old      uint64                // index of the newest change when rest was called last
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

// add takes the changes up to an index. Those after stable are kept for the next watcher, who begins there.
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

// expire drops the changes that were there already when it was called last: watchers have had the time in between.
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

// after gives the change that follows index.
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

// between gives the changes after one index up to another, if all of them are there.
func (f *feed) between(from, to uint64) (changes []*registry.Change, all bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if from < f.lost || from > to || to > f.upTo {
		return nil, false
	}
	return slices.Clone(f.changes[f.firstAfter(from):f.firstAfter(to)]), true
}

// firstAfter is the place of the first change after index; f.mu is held.
func (f *feed) firstAfter(index uint64) int {
	return sort.Search(len(f.changes), func(i int) bool { return f.changes[i].Index > index })
}

// Watch gives the changes after index from (0: from now on), in order, each when it is complete. Few are kept from before: who reads the tree
// first and then watches from what it has read opens another watcher before it reads.
func (db *DB) Watch(from uint64) *Watcher { return db.watch(&db.stable, from) }

// WatchCommitted is Watch for who tells no client what it sees: it gives each change as soon as this node has applied it.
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

// Stable is the index up to which changes are complete, as far as this node knows: where Watch begins now.
func (db *DB) Stable() uint64 { return db.stable.load() }

// Applied is the index up to which this node has applied changes: where WatchCommitted begins now.
func (db *DB) Applied() uint64 { return db.appliedHere.load() }

// Watcher is one reader of changes. Not for concurrent use. What it has not seen is kept, within bounds, until it is closed.
type Watcher struct {
	db    *DB
	seen  *progress // changes up to here are shown
	index atomic.Uint64
}

// Close has nothing kept for the watcher any more. It may be called again.
func (w *Watcher) Close() {
	w.db.feed.mu.Lock()
	defer w.db.feed.mu.Unlock()
	delete(w.db.feed.watchers, w)
}

// Next waits for the next change. ErrLost: changes were dropped, because the
// watcher was slow or its index old; it goes on with the changes after Index. ErrClosed.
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
	wake    chan struct{} // closed at the next growth; nil when nobody waits
}

func (p *progress) load() uint64 { return p.value.Load() }

// advance says whether v is news.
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

// wait returns when the index has reached v; ctx's error, or ErrClosed when done is closed.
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
