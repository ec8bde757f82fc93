package clusdb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
)

// convergence limits the time from the last fault until all nodes are up and all votes are correct.
const convergence = 15 * time.Second

// memberSoak is a cluster whose members come and go while faults are injected.
type memberSoak struct {
	*faultSoak
	rnd       *rand.Rand
	names     int // number of node names used so far
	done      map[string]int
	counter   counter
	detectors *detectors // nil: there is no gossip
}

// counter is a value that clients increment. No client may read less than an earlier result.
type counter struct {
	mu             sync.Mutex // protects the following
	seen           uint32     // the largest value returned to a client
	added, perhaps uint32
}

// client adds and reads on any node.
func (s *memberSoak) client(r *rand.Rand) {
	for time.Now().Before(s.end) {
		<-time.After(time.Duration(r.Int64N(int64(100 * time.Millisecond))))
		var dbs []*DB
		for _, db := range s.all() {
			dbs = append(dbs, db)
		}
		if len(dbs) > 0 {
			s.count(dbs[r.IntN(len(dbs))], r.IntN(2) == 0, 3*time.Second)
		}
	}
}

func (s *memberSoak) count(db *DB, add bool, patience time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c := &s.counter
	c.mu.Lock()
	least := c.seen
	c.mu.Unlock()
	var n uint32
	var err error
	if add {
		err = db.Update(ctx, registry.Who{}, func(tx *registry.Tx) (err error) {
			if n, err = tx.DWord(registry.Root, "counter", 0); err != nil {
				return err
			}
			n++
			return tx.SetDWord(registry.Root, "counter", n)
		})
	} else {
		err = look(ctx, db, func(tx *registry.Tx) (err error) { n, err = tx.DWord(registry.Root, "counter", 0); return err })
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		if n < least || add && n == least {
			s.t.Errorf("counter is %d (add %t), but was %d before, at replica %d", n, add, least, db.copyID())
		}
		if c.seen = max(c.seen, n); add {
			c.added++
		}
	case add && errors.Is(err, ErrOutcomeUnknown):
		c.perhaps++
	}
}

// trouble injects one fault or membership change, and heals some faults.
func (s *memberSoak) trouble() {
	ids := make([]uint64, 0, 16)
	for id := range s.all() {
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		s.revive(1)
		return
	}
	slices.Sort(ids)
	id := ids[s.rnd.IntN(len(ids))]
	switch s.rnd.IntN(14) {
	case 0, 1:
		s.crash(id)
	case 2:
		if db := s.node(id); db.Err() == nil {
			s.leave(id)
		}
	case 3, 4:
		s.cutOff(id, s.rnd.IntN(3))
	case 5:
		s.mu.Lock()
		s.loss, s.delay = s.rnd.Float64()*0.1, time.Duration(1+s.rnd.IntN(30))*time.Millisecond
		s.mu.Unlock()
	case 6:
		s.evict(id)
	case 7:
		s.add(id)
	case 8:
		s.exchange(id)
	case 9:
		if s.detectors != nil {
			s.pause(id)
		}
	default:
		s.heal()
	}
	s.meet()
	s.reap()
	s.revive(3)
}

// pause simulates SIGSTOP: the replica sends nothing and its disk stalls.
func (s *memberSoak) pause(id uint64) {
	s.cutOff(id, 2)
	s.hmu.Lock()
	s.slow[id] = time.Duration(s.rnd.Int64N(int64(3 * time.Second)))
	s.hmu.Unlock()
}

// revive starts stopped copies, each with a chance of one in n.
func (s *memberSoak) revive(n int) {
	s.mu.Lock()
	homes := slices.Sorted(maps.Keys(s.homes))
	s.mu.Unlock()
	for _, id := range homes {
		if ok, err := Exists(s.home(id)); s.node(id) == nil && ok && err == nil && s.rnd.IntN(n) == 0 {
			s.open(id)
		}
	}
}

func (s *memberSoak) noted(what string, err error) bool {
	switch {
	case err == nil:
		s.done[what]++
		return true
	case errors.Is(err, ErrNotReady), errors.Is(err, ErrClosed), errors.Is(err, ErrQuorum), errors.Is(err, ErrLastNode), errors.Is(err, ErrOutcomeUnknown),
		errors.Is(err, registry.ErrNotFound), errors.Is(err, registry.ErrConflict), errors.Is(err, context.DeadlineExceeded):
		s.done[what+": "+errors.Unwrap(fmt.Errorf("%w", err)).Error()]++
	default:
		s.t.Errorf("%s: %v", what, err)
	}
	return false
}

// evict evicts a random node through the replica at, but keeps at least two nodes.
func (s *memberSoak) evict(at uint64) {
	db := s.node(at)
	nodes := 0
	for _, p := range db.members.Load().List {
		if !p.Witness && !p.Leaving {
			nodes++
		}
	}
	list := db.members.Load().List
	if len(list) == 0 || nodes < 3 {
		return
	}
	p := list[s.rnd.IntN(len(list))]
	if p.Leaving || p.Witness {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	s.noted("evict", db.Evict(ctx, registry.Who{}, p.Node))
}

// add lets a new node join.
func (s *memberSoak) add(at uint64) {
	if len(s.node(at).members.Load().List) >= 9 {
		return
	}
	s.names++
	s.let("join", at, joiningNode{FormOptions: FormOptions{Node: fmt.Sprint("NODE", s.names)}})
}

// exchange replaces a node that is down.
func (s *memberSoak) exchange(at uint64) {
	q, err := s.node(at).Quorum()
	if err != nil {
		return
	}
	for _, v := range q.Votes {
		if !v.Up && !v.Leaving && !v.Store && s.node(v.Copy) == nil {
			s.let("replace", at, joiningNode{FormOptions: FormOptions{Node: v.Name}, replace: true, witness: v.Witness})
			return
		}
	}
}

func (s *memberSoak) let(what string, at uint64, n joiningNode) {
	id, err := s.admit(s.node(at), n)
	if errors.Is(err, registry.ErrRefused) { // it is up again
		return
	}
	if !s.noted(what, err) {
		return
	}
	s.mu.Lock()
	s.homes[id] = struct{}{}
	s.mu.Unlock()
	s.open(id)
}

// whole reports whether all members are present, all nodes serve, and the votes are correct.
func (s *memberSoak) whole() bool {
	var members *registry.Members
	for _, db := range s.all() {
		if db.node.leader.Load() == db.copyID() {
			members = db.members.Load()
		}
	}
	if members == nil || !s.votesConverged() {
		return false
	}
	for _, p := range members.List {
		db := s.node(p.Copy)
		if p.Leaving || db == nil && !s.lost(p.Copy) || db != nil && !p.Witness && !db.holding.isServing() {
			return false
		}
	}
	return len(s.all()) >= len(members.List)-s.losses(members)
}

// lost reports whether a replica was admitted but its node never received the response.
func (s *memberSoak) lost(id uint64) bool {
	_, err := os.Stat(s.home(id))
	return err != nil
}

func (s *memberSoak) losses(m *registry.Members) (n int) {
	for _, p := range m.List {
		if s.lost(p.Copy) {
			n++
		}
	}
	return n
}

func (s *memberSoak) run(length time.Duration) {
	s.end = time.Now().Add(length)
	var wg sync.WaitGroup
	for n := range 3 {
		r := rand.New(rand.NewPCG(s.rnd.Uint64(), uint64(n)))
		wg.Go(func() { s.client(r) })
	}
	wg.Go(s.watch)
	for time.Now().Before(s.end) {
		<-time.After(time.Duration(s.rnd.Int64N(int64(2 * time.Second))))
		s.trouble()
	}
	wg.Wait()
	s.heal()
	began := time.Now()
	s.until("whole", func() bool { s.reap(); s.revive(1); return s.whole() })
	if took := time.Since(began); took > convergence {
		s.t.Errorf("recovered only after %v", took)
	}
	s.settled()
	if s.detectors != nil {
		s.detectors.settled(s.t)
	}
}

// settled checks the state after all faults have healed: the databases are equal, no write is lost,
// and no healthy node is declared Down.
func (s *memberSoak) settled() {
	incarnations := map[uint64]uint64{}
	for id, db := range s.all() {
		incarnations[id] = db.incarnation.Load()
	}
	for range 100 {
		<-time.After(100 * time.Millisecond)
		s.leases()
	}
	for id, db := range s.all() {
		if db.incarnation.Load() != incarnations[id] {
			s.t.Errorf("replica %d was declared Down without a reason", id)
		}
		if !db.Witness() {
			s.count(db, true, time.Minute)
		}
	}
	c := &s.counter
	if c.seen < c.added || c.seen > c.added+c.perhaps {
		s.t.Errorf("counter is %d after %d additions and %d with unknown outcome", c.seen, c.added, c.perhaps)
	}
	s.equal()
	for _, db := range s.all() {
		if db.Err() != nil { // evicted, so its state is stale
			continue
		}
		for node, n := range db.pos.Load().State.Nodes {
			if n.Role != lease.Witness && db.members.Load().ReplicaOf(node) == 0 {
				s.t.Errorf("node %d has no copy, but is %+v", node, n)
			}
		}
	}
	s.t.Logf("counter %d; %v", c.seen, s.done)
}
