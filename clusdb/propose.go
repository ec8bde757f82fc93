package clusdb

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// call is a command whose outcome somebody waits for.
type call struct {
	id         registry.RequestID
	data       []byte
	forwarded  bool // of another node: nobody here waits
	useReserve bool // may use the reserve of space; its caller does not wait for the other nodes
	result     chan answer
	outcome    registry.Outcome // of a call in calls.done

	// of the raft goroutine
	sent bool   // perhaps in a log already
	term uint64 // in which this node appended it as leader; 0: not
	age  int    // ticks since it was submitted
}

type answer struct {
	registry.Outcome
	err error
}

// calls holds the calls under way, by number: the second half of the request ids, which is never used twice in one run.
type calls struct {
	mu     sync.Mutex // protects the following
	open   map[uint64]*call
	next   uint64 // number
	floor  uint64 // no open call has a lower number
	closed bool
	done   []*call // carried out, but perhaps not complete yet: their callers are woken once
}

func (cs *calls) init() { cs.open, cs.next, cs.floor = make(map[uint64]*call), 1, 1 }

// nextNumber is the number of the next command.
func (cs *calls) nextNumber() uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.next
}

// resume has commands numbered from next on, for those below it were another process's.
func (cs *calls) resume(next uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.next, cs.floor = next, next
}

// start numbers a command and registers its call.
func (cs *calls) start(c *pb.Command) (*call, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return nil, ErrClosed
	}
	c.Number = cs.next
	cs.next++
	c.Floor = cs.floor
	data, err := proto.Marshal(c)
	if err != nil {
		return nil, err
	}
	k := &call{id: registry.RequestID{Incarnation: c.Incarnation, Number: c.Number}, data: data, result: make(chan answer, 1)}
	cs.open[c.Number] = k
	return k, nil
}

// finish answers a call of this process, if it is one.
func (cs *calls) finish(o registry.Outcome, err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if k := cs.find(o); k != nil {
		cs.close(k, answer{o, err})
	}
}

// find gives the open call of an outcome, if it is one of this process.
func (cs *calls) find(o registry.Outcome) *call {
	if k := cs.open[o.ID.Number]; k != nil && k.id == o.ID {
		return k
	}
	return nil
}

func (cs *calls) close(k *call, a answer) {
	cs.forget(k)
	k.result <- a
}

func (cs *calls) forget(k *call) {
	delete(cs.open, k.id.Number)
	for cs.floor < cs.next && cs.open[cs.floor] == nil {
		cs.floor++
	}
}

// applied answers calls of this process with what became of them here. Those that changed something are answered by complete, if their callers
// wait for the other nodes anyway.
func (cs *calls) applied(outcomes []registry.Outcome, stable *progress) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	upTo := stable.load() // under the lock: complete comes later then, or was counted
	for _, o := range outcomes {
		switch k := cs.find(o); {
		case k == nil:
		case k.useReserve || o.Result.Code != pb.Code_CODE_OK || o.Index <= upTo:
			cs.close(k, answer{Outcome: o})
		default:
			k.outcome = o
			cs.forget(k)
			cs.done = append(cs.done, k)
		}
	}
}

// complete answers the calls whose changes are.
func (cs *calls) complete(upTo uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.done = slices.DeleteFunc(cs.done, func(k *call) bool {
		if k.outcome.Index > upTo {
			return false
		}
		k.result <- answer{Outcome: k.outcome}
		return true
	})
}

// failIncarnation answers the calls of an incarnation whose commands have no effect any more. Unless some that went before were
// passed over, by a snapshot, none of them had one.
func (cs *calls) failIncarnation(incarnation uint64, err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, k := range cs.open {
		if k.id.Incarnation == incarnation {
			cs.close(k, answer{err: err})
		}
	}
}

// resolveFromSnapshot answers calls from the sessions of a snapshot, which may have passed over their entries.
func (cs *calls) resolveFromSnapshot(sessions map[uint64]*registry.Session) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, k := range cs.open {
		s := sessions[k.id.Incarnation]
		if s == nil {
			cs.close(k, answer{err: ErrOutcomeUnknown})
			continue
		}
		if d := s.Outcomes[k.id.Number]; d != nil {
			cs.close(k, answer{Outcome: registry.Outcome{ID: k.id, Index: d.Index, Result: d.Result}})
		}
	}
}

// waiting says whether somebody waits for an answer.
func (cs *calls) waiting() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.open)+len(cs.done) > 0
}

// stale counts a tick and gives the calls that have to be submitted again: now says all that are not in the log of this leader.
func (cs *calls) stale(leading bool, term uint64, now bool) []*call {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	var again []*call
	for _, k := range cs.open {
		if !k.sent {
			continue // its caller may still give up, and then it had no effect
		}
		if leading && k.term == term {
			continue // in our log
		}
		if k.age++; now || k.age >= electionTicks || leading && k.term != 0 {
			again = append(again, k)
		}
	}
	return again
}

// abort answers all calls: their outcome is unknown.
func (cs *calls) abort() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.closed = true
	for _, k := range cs.done {
		k.result <- answer{Outcome: k.outcome} // who waits for the other nodes finds the database closed
	}
	cs.done = nil
	for id, k := range cs.open {
		delete(cs.open, id)
		k.result <- answer{err: fmt.Errorf("%w: %w", ErrOutcomeUnknown, ErrClosed)}
	}
}

// prepare makes the call for a command, which is not needed any more then. propose follows.
func (db *DB) prepare(c *pb.Command) (*call, error) {
	known := db.members.Load().Version
	if c.Version = registry.RequiredVersion(c, known); c.Version > known {
		return nil, ErrOldNodes
	}
	k, err := db.calls.start(c)
	if err == nil && len(k.data) > registry.MaxCommandBytes+(64<<10) {
		db.calls.finish(registry.Outcome{ID: k.id}, nil)
		return nil, registry.ErrTooLarge
	}
	return k, err
}

// propose carries a command to the log and waits for its outcome.
func (db *DB) propose(ctx context.Context, k *call) (registry.Outcome, error) {
	select {
	case db.node.prop <- k:
	case a := <-k.result: // aborted
		return a.Outcome, a.err
	case <-ctx.Done():
		db.calls.finish(registry.Outcome{ID: k.id}, nil)
		return registry.Outcome{}, ctx.Err()
	}
	select {
	case a := <-k.result:
		return a.Outcome, a.err
	case <-ctx.Done():
		return registry.Outcome{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
	}
}

// onForwarded takes a command from another node, as the leader. Its outcome travels in the log.
func (db *DB) onForwarded(command []byte) {
	c, err := registry.DecodeCommand(command)
	if err != nil {
		db.log.Warn().Err(err).Msg("command of another node not taken")
		return
	}
	select {
	case db.node.prop <- &call{data: command, forwarded: true, useReserve: registry.DecodeWho(c.Who).IsAnonymous()}:
	case <-db.done:
	}
}

// newID gives a key id that was never used: the ordinal of the incarnation and a counter.
func (db *DB) newID() registry.KeyID {
	return registry.KeyID(db.ordinal.Load()<<40 | db.lastKey.Add(1))
}
