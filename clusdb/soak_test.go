package clusdb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/conformance/soak"
)

// faultSoak runs clients on all nodes of one world, and injects faults.
type faultSoak struct {
	*world
	keys []registry.KeyID
	rest time.Duration // a client's maximum pause between operations
	end  time.Time
	wg   sync.WaitGroup

	hmu     sync.Mutex // protects the following
	history []porcupine.Operation
	failed  map[string]int
	slow    map[uint64]time.Duration // delay of each disk access
	down    map[uint64]bool
}

const soakKeys = 6

// keyOp is an operation on one of the keys.
type keyOp struct {
	regOp
	key int
}

// keyModel applies regModel to each key separately.
func keyModel() porcupine.Model {
	m := regModel()
	step := m.Step
	m.Step = func(st, in, out any) (bool, any) { return step(st, in.(keyOp).regOp, out) }
	m.Partition = func(h []porcupine.Operation) [][]porcupine.Operation {
		parts := make([][]porcupine.Operation, soakKeys)
		for _, o := range h {
			k := o.Input.(keyOp).key
			parts[k] = append(parts[k], o)
		}
		return parts
	}
	return m
}

// client performs operations on random nodes until the run ends.
func (s *faultSoak) client(n int, r *rand.Rand) {
	for i := 0; time.Now().Before(s.end); i++ {
		<-time.After(time.Duration(r.Int64N(int64(s.rest))))
		db := s.node(uint64(1 + r.IntN(len(s.homes))))
		op := keyOp{randomOp(r, n*1_000_000+i), r.IntN(soakKeys)}
		if db != nil {
			s.do(n, db, op, 3*time.Second)
		}
	}
}

// do performs one operation and records its result.
func (s *faultSoak) do(n int, db *DB, op keyOp, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	call := time.Since(s.start)
	out, err := op.doCtx(ctx, db, s.keys[op.key])
	o := porcupine.Operation{ClientId: n, Input: op, Output: out, Call: int64(call), Return: int64(time.Since(s.start))}
	s.hmu.Lock()
	defer s.hmu.Unlock()
	switch read := op.kind == "get" || op.kind == "both"; {
	case err == nil:
	case errors.Is(err, ErrOutcomeUnknown) && !read:
		s.failed["unknown"]++
		o.Output, o.Return = unknown, int64(1000*time.Hour)
	case errors.Is(err, ErrNotReady), errors.Is(err, ErrClosed), errors.Is(err, context.DeadlineExceeded), errors.Is(err, registry.ErrConflict):
		s.failed[err.Error()]++
		return false // had no effect
	default:
		s.t.Errorf("%+v: %v", op, err)
		return false
	}
	s.history = append(s.history, o)
	return err == nil
}

// trouble injects or heals one fault.
func (s *faultSoak) trouble(r *rand.Rand) {
	id := uint64(1 + r.IntN(len(s.homes)))
	switch r.IntN(14) {
	case 0, 1:
		inc := uint64(0)
		if db := s.node(id); db != nil {
			inc = db.incarnation.Load()
		}
		s.crash(id)
		if inc != 0 && r.IntN(2) == 0 {
			s.report(id, inc, r.IntN(2) == 0)
		}
	case 2:
		switch db := s.node(id); {
		case db != nil && r.IntN(2) == 0:
			s.replace(id, db, time.Duration(r.Int64N(int64(1500*time.Millisecond))))
		case db != nil:
			s.leave(id)
		}
	case 3:
		if r.IntN(4) == 0 { // all nodes lose power
			for other := range s.homes {
				s.crash(other)
			}
		}
	case 4, 5, 6:
		s.cutOff(id, r.IntN(3))
	case 7:
		s.mu.Lock()
		s.loss, s.delay = r.Float64()*0.2, time.Duration(1+r.IntN(60))*time.Millisecond
		s.mu.Unlock()
	case 9:
		if db := s.node(id); db != nil {
			threshold := 4 + uint32(r.IntN(12))
			s.wg.Go(func() { s.heartbeat(db, threshold) })
		}
	case 8:
		s.hmu.Lock()
		s.slow[id] = time.Duration(r.IntN(400)) * time.Millisecond
		s.hmu.Unlock()
	default:
		s.heal()
	}
	for other := range s.homes {
		if s.node(other) == nil && r.IntN(3) == 0 {
			s.open(other)
		}
	}
}

// replace reloads a node. The new process keeps the incarnation if it starts in time.
func (s *faultSoak) replace(id uint64, db *DB, gap time.Duration) {
	f, err := db.Yield(context.Background(), func() error { return nil })
	s.crash(id)
	if err != nil {
		return
	}
	<-time.After(gap)
	if s.succeed(id, f).Succeed(true) {
		s.hmu.Lock()
		s.failed["succeeded"]++
		s.hmu.Unlock()
	}
}

// cutOff cuts the links from a node, to it, or both.
func (s *faultSoak) cutOff(id uint64, drawDelivery int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other := range s.homes {
		if drawDelivery != 0 {
			s.cut[[2]uint64{id, other}] = true
		}
		if drawDelivery != 1 {
			s.cut[[2]uint64{other, id}] = true
		}
	}
}

// report acts as the guardian of a killed clusd. It reports to the reachable nodes that clusd is
// dead, and optionally that all resources have stopped.
func (s *faultSoak) report(id, inc uint64, stopped bool) {
	m := &pb.LeaseMessage{Node: uint32(id), Incarnation: inc, ServerDead: true}
	f := &pb.Frame{ServerDead: m}
	if stopped {
		f = &pb.Frame{Stopped: m}
	}
	req, err := proto.Marshal(f)
	if err != nil {
		s.t.Error(err)
	}
	for other, db := range s.all() {
		if _, lost := s.drawDelivery(id, other); !lost {
			s.wg.Go(func() { _, _ = db.handleReport(db.ctx, peer.Identity{Node: uint32(id), Copy: peer.ID(id)}, req) })
		}
	}
}

// heartbeat changes the length of the leases.
func (s *faultSoak) heartbeat(db *DB, threshold uint32) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error {
		return tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, threshold)
	})
	if err == nil {
		s.hmu.Lock()
		s.failed["heartbeat changed"]++
		s.hmu.Unlock()
	}
}

// planner acts as a failover engine: it commits one plan after another while its node leads. Each
// plan is bound to one leader's term and follows the last plan that the leader knows.
func (s *faultSoak) planner(id uint64) {
	for time.Now().Before(s.end) {
		<-time.After(100 * time.Millisecond)
		db := s.node(id)
		if db == nil {
			continue
		}
		if term, ok := db.Leads(); ok {
			s.plan(db, term)
		}
	}
}

func (s *faultSoak) plan(db *DB, term uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	err := db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error {
		if err := errors.Join(tx.RequireTerm(term), tx.GuardVolatile("plan")); err != nil {
			return err
		}
		b, err := tx.Volatile("plan")
		if err != nil && !errors.Is(err, registry.ErrNotFound) {
			return err
		}
		var last plan
		if err == nil {
			if err = json.Unmarshal(b, &last); err != nil {
				return err
			}
		}
		now, _, _ := db.ClusterNow()
		next, err := json.Marshal(plan{Term: term, Number: last.Number + 1, After: last.Term})
		return errors.Join(err, tx.SetVolatile("plan", next), tx.AdvanceClusterTime(now))
	})
	s.hmu.Lock()
	defer s.hmu.Unlock()
	switch {
	case err == nil:
		s.failed["planned"]++
	case errors.Is(err, registry.ErrNotLeader):
		s.failed["plan of a former leader"]++
	}
}

// plan is a record that each plan replaces.
type plan struct {
	Term, Number uint64
	After        uint64 // term of the plan before
}

// follow watches the plans on one replica after another. Plans must come in the order of their
// terms, each must follow the plan that its leader knew, and cluster time must never go back.
func (s *faultSoak) follow() {
	var last plan
	var index uint64
	var clock time.Duration
	for id := uint64(1); time.Now().Before(s.end); id = id%uint64(len(s.homes)) + 1 {
		db := s.node(id)
		if db == nil {
			<-time.After(10 * time.Millisecond)
			continue
		}
		w := db.Watch(max(index, 1))
		ctx, cancel := context.WithTimeout(db.ctx, 500*time.Millisecond)
		for {
			c, err := w.Next(ctx)
			if errors.Is(err, ErrLost) {
				last = plan{}
			}
			if err != nil {
				break
			}
			for _, o := range c.Ops {
				if o.Kind == registry.VolatilesCleared {
					last = plan{}
				}
				if o.Kind == registry.VolatileSet && o.Value.Name == "plan" {
					last = s.next(last, o.Value.Data)
				}
			}
		}
		cancel()
		index = max(index, w.Index())
		var now time.Duration
		err := db.View(context.Background(), func(tx *registry.Tx) (err error) { now, err = tx.ClusterTime(); return err })
		if err == nil && now < clock {
			s.t.Errorf("cluster time went from %v back to %v", clock, now)
		}
		if err == nil {
			clock = now
		}
	}
}

func (s *faultSoak) next(last plan, data []byte) (p plan) {
	if err := json.Unmarshal(data, &p); err != nil {
		s.t.Error(err)
	}
	if last.Number != 0 && (p.Number != last.Number+1 || p.After != last.Term || p.Term < last.Term) {
		s.t.Errorf("plan %+v follows %+v", p, last)
	}
	return p
}

func (s *faultSoak) heal() {
	s.mu.Lock()
	clear(s.cut)
	s.loss, s.delay = 0, 2*time.Millisecond
	s.mu.Unlock()
	s.hmu.Lock()
	clear(s.slow)
	s.hmu.Unlock()
}

// watch compares what each node may do by its own clock with what the log records about it.
func (s *faultSoak) watch() {
	for time.Now().Before(s.end) {
		<-time.After(7 * time.Millisecond)
		s.leases()
	}
}

func (s *faultSoak) leases() {
	all := s.all()
	for id, db := range all {
		h := &db.holding
		h.mu.Lock()
		inc, now, l := h.inc, s.clock(id), h.lease.Load()
		h.mu.Unlock()
		if l == nil {
			continue
		}
		self := lease.NodeID(db.NodeID())
		for other, odb := range all {
			p := odb.pos.Load()
			n := p.State.Nodes[self]
			if p.Index < uint64(inc) {
				continue // this replica is behind
			}
			if l.MayRun(now) && (!n.Up || n.Incarnation != inc) {
				s.t.Errorf("at %v node %d may run as %d, but replica %d knows of %+v", time.Since(s.start), self, inc, other, n)
			}
			if l.MayServe(now, db.applied()) && n.Since == 0 && p.Index >= l.Since {
				s.t.Errorf("at %v node %d may serve since %d, but replica %d knows of %+v at %d", time.Since(s.start), self, l.Since, other, n, p.Index)
			}
		}
	}
}

// stall simulates a slow disk.
func (s *faultSoak) stall(id uint64, point string) {
	s.hmu.Lock()
	d := s.slow[id]
	s.hmu.Unlock()
	if d > 0 && (point == "before log append" || point == "before badger commit") {
		<-time.After(d)
	}
}

func (s *faultSoak) run(seed uint64, length time.Duration) {
	s.end = time.Now().Add(length)
	wg := &s.wg
	for n := range 5 {
		wg.Go(func() { s.client(n, rand.New(rand.NewPCG(seed, uint64(100+n)))) })
	}
	for id := range s.homes {
		wg.Go(func() { s.planner(id) })
	}
	wg.Go(s.watch)
	wg.Go(s.follow)
	r := rand.New(rand.NewPCG(seed, 2))
	for time.Now().Before(s.end) {
		<-time.After(time.Duration(r.Int64N(int64(3 * time.Second))))
		s.trouble(r)
	}
	s.heal()
	for id := range s.homes {
		if s.node(id) == nil {
			s.open(id)
		}
	}
	wg.Wait()
	s.settled()
}

// settled checks the state after all faults have healed.
func (s *faultSoak) settled() {
	for id, db := range s.all() {
		s.until("serving "+strconv.FormatUint(id, 10), db.holding.isServing)
	}
	for k := range soakKeys {
		for _, db := range s.all() {
			if !s.do(99, db, keyOp{regOp{kind: "both"}, k}, time.Minute) {
				s.t.Errorf("no answer at the end")
			}
		}
	}
	s.equal()
	if res := porcupine.CheckOperationsTimeout(keyModel(), s.history, 0); res != porcupine.Ok {
		s.t.Errorf("history of %d operations is %s", len(s.history), res)
	}
	s.t.Logf("%d operations, failures: %v", len(s.history), s.failed)
	if len(s.history) < 100 {
		s.t.Errorf("only %d operations were done", len(s.history))
	}
}

// eachSeed runs the worlds 1 to seeds, or those that SEED=n or SEEDS=from-to selects. SEED also
// enables logging.
func eachSeed(t *testing.T, seeds int, f func(t *testing.T, seed uint64)) {
	t.Helper()
	from, to := 1, seeds
	if only, err := strconv.Atoi(os.Getenv("SEED")); err == nil {
		from, to = only, only
	}
	if r := os.Getenv("SEEDS"); r != "" {
		if _, err := fmt.Sscanf(r, "%d-%d", &from, &to); err != nil {
			t.Fatalf("SEEDS=%s is not from-to", r)
		}
	}
	for i := range soak.Rounds(t, to-from+1, to-from+1) {
		seed := from + i
		t.Run(strconv.Itoa(seed), func(t *testing.T) { f(t, uint64(seed)) })
	}
}
