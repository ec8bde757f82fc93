package clustersim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/opnums/admin"
)

// counter is what the clients know about one counter in the database. Each write increments it, so
// a history is linearizable exactly if no two writes get the same value, no call returns less than
// an earlier call has revealed, and no value exceeds the writes that have begun.
type counter struct {
	begun    uint32            // writes so far; it also numbers them
	revealed uint32            // the highest value that a finished call has returned
	acked    map[uint32]uint32 // the number of the acknowledged write, by its value
	refused  map[uint32]bool   // the writes that were reported as having had no effect
}

const (
	clientCount   = 3
	clientPause   = 800 * time.Millisecond // at most, between two calls
	clientTimeout = 3 * time.Second
	counterName   = "Counter"
)

// writerPath returns the key that records which write has made the counter reach a value.
func writerPath(value uint32) string { return fmt.Sprintf(`Writers\%d`, value/1024) }

// startClients starts clients that call random nodes. It takes the lock.
func (w *world) startClients() (stop func()) {
	w.counter = counter{acked: map[uint32]uint32{}, refused: map[uint32]bool{}}
	stopped := false
	var clients sync.WaitGroup
	for range clientCount {
		clients.Go(func() {
			w.locked(func() {
				for ; !stopped; w.sleep(w.upTo(clientPause)) {
					if !w.judging {
						w.call()
					}
				}
			})
		})
	}
	return func() {
		w.locked(func() { stopped = true })
		clients.Wait()
	}
}

// call reads or increments the counter on a random node, and checks the answer.
func (w *world) call() {
	p, c := w.nodes()[w.random.IntN(w.Nodes)].process, &w.counter
	if p == nil || p.admin == nil || p.paused {
		return
	}
	ctx, cancel := context.WithTimeout(p.life, clientTimeout)
	defer cancel()
	least, write, stale := c.revealed, uint32(0), w.mutant == StaleReads
	if w.random.IntN(2) == 0 {
		c.begun++
		least, write = least+1, c.begun
	}
	var value uint32
	var err error
	read := func(tx *registry.Tx) (failed error) {
		value, failed = tx.DWord(registry.Root, counterName, 0)
		return failed
	}
	w.unlocked(func() {
		switch {
		case write != 0:
			err = p.session(ctx).Update(func(tx *registry.Tx) (failed error) { value, failed = increment(tx, write); return failed })
		case stale:
			err = p.db.Local(read)
		default:
			err = p.session(ctx).View(read)
		}
	})
	switch {
	case p.dead: // its answer reaches nobody
	case err == nil:
		w.checkAnswer(p.m, write, value, least)
	case !errors.Is(err, clusdb.ErrOutcomeUnknown):
		c.refused[write] = true
	}
}

func increment(tx *registry.Tx, write uint32) (uint32, error) {
	value, err := tx.DWord(registry.Root, counterName, 0)
	if err != nil {
		return 0, err
	}
	value++
	key, _, err := tx.CreateKey(registry.Root, writerPath(value), nil)
	if err != nil {
		return 0, err
	}
	return value, errors.Join(tx.SetDWord(registry.Root, counterName, value), tx.SetDWord(key, fmt.Sprint(value), write))
}

// checkAnswer checks the value that a read, or the write with the given number, has returned.
func (w *world) checkAnswer(m *machine, write, value, least uint32) {
	c := &w.counter
	if value < least || value > c.begun {
		w.violate(Linearizable, "%s answered %d, but the counter must be between %d and %d", m.name, value, least, c.begun)
	}
	if c.revealed = max(c.revealed, value); write == 0 {
		w.result.Reads++
		return
	}
	if w.result.Writes++; c.acked[value] != 0 {
		w.violate(Linearizable, "writes %d and %d both made the counter %d", c.acked[value], write, value)
		return
	}
	c.acked[value] = write
}

// checkWrites compares the database with the answers that the clients got. It takes the lock.
func (w *world) checkWrites() {
	stored := map[uint32]uint32{}
	read := func(tx *registry.Tx) error {
		last, err := tx.DWord(registry.Root, counterName, 0)
		for value := uint32(1); value <= last && err == nil; value++ {
			var key registry.KeyID
			if key, err = tx.OpenKey(registry.Root, writerPath(value)); err == nil {
				stored[value], err = tx.DWord(key, fmt.Sprint(value), 0)
			}
		}
		return err
	}
	err := w.asAdministrator(func(s *admin.Session, _ *process) error { return s.View(read) })
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.violate(NothingLost, "read the writes: %v", err)
		return
	}
	for value, write := range w.counter.acked {
		if stored[value] != write {
			w.violate(NothingLost, "write %d made the counter %d, but the database has write %d there", write, value, stored[value])
		}
	}
	seen := map[uint32]bool{}
	for _, write := range stored {
		if w.counter.refused[write] || seen[write] {
			w.violate(Linearizable, "write %d took effect although it was refused, or took effect twice", write)
		}
		seen[write] = true
	}
}
