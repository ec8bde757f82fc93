package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/internal/witness"
)

// Replicas prove to each other that they share a store. Each one writes stamps and reports them, and
// a read that begins after such a report must find the stamp. ../DESIGN.md, "Proof of sharing", has
// the rules.

const (
	probesPerStamp = 3                  // every third probe writes, because clouds bill for writes
	proofProbes    = 4 * probesPerStamp // for how many probe intervals a proof lets the store get a vote
)

const unsharedAdvice = "turn off the hosts' caches for a virtual disk (cache=none), and give every node the same store, not a replica"

// MayBeUnshared is the advice for a store in which only some nodes find the witness.
const MayBeUnshared = "the nodes may not share the store: " + unsharedAdvice

// ErrUnshared means that a read has missed another replica's write.
var ErrUnshared = errors.New("the nodes do not share the store")

// MissedWrite returns the error of a replica that has missed a write of the named node.
func MissedWrite(writer string) error {
	return fmt.Errorf("it does not see what %s writes, so %w: %s", writer, ErrUnshared, unsharedAdvice)
}

// Sharing is the part of a replica's report that proves sharing.
type Sharing struct {
	Stamp uint64   // of its last write that has returned; 0 if none has, or if it runs an older release
	Sees  []uint32 // the slots whose fresh writes it sees, in rising order
}

// peerSlot is what a replica knows about the slot of another one.
type peerSlot struct {
	reported uint64    // the highest stamp that the owner has reported
	due      uint64    // reported, when the last read began
	checked  uint64    // the highest stamp that a read was compared with
	found    uint64    // the stamp in the last read
	lackedAt time.Time // when the last read began that found less; the write came after that
	provenAt time.Time // lackedAt of the last stamp that was reported and found
	owed     int       // after a miss: how many stamps must still be found
	servedAt time.Time // when the owner last got a stamp before its time
}

// sharing checks the stamps of other replicas, and decides when this one writes its own.
type sharing struct {
	own      int // slot
	interval time.Duration
	slots    []peerSlot
	stamp    uint64
	readAt   time.Time // when the last answered request began

	probes     int       // since the last regular stamp
	watched    bool      // a replica that checks stamps has reported since then
	earlyRead  bool      // a reported stamp is to be checked at once
	earlyAt    time.Time // when a proven slot last got such a check
	earlyStamp bool      // a replica lacks a proof
}

func newSharing(slots uint32, own int, interval time.Duration) sharing {
	// Neighbors begin in different phases, because writers of one blob slow each other down.
	return sharing{own: own, interval: interval, slots: make([]peerSlot, slots), probes: own % probesPerStamp}
}

func (s *sharing) recent(t time.Time) bool { return time.Since(t) < proofProbes*s.interval }

func (s *sharing) sees(p *peerSlot) bool { return p.owed == 0 && s.recent(p.provenAt) }

// heard records the report of a slot's owner.
func (s *sharing) heard(slot int, c Condition, r Sharing) {
	p := &s.slots[slot]
	if r.Stamp > p.reported {
		p.reported = r.Stamp
		// A read at once also catches a replica that lags. The limit keeps large clusters cheap.
		if !s.sees(p) {
			s.earlyRead = true
		} else if time.Since(s.earlyAt) >= s.interval {
			s.earlyRead, s.earlyAt = true, time.Now()
		}
	}
	s.watched = s.watched || c == Working || c == Unshared
	if c == Working && !slices.Contains(r.Sees, uint32(s.own)) && time.Since(p.servedAt) >= s.interval {
		s.earlyStamp, p.servedAt = true, time.Now()
	}
}

// check compares the stamps of a read with those that were reported before it began. It reports
// whether that changes a verdict.
func (s *sharing) check(stamps []uint64, began time.Time) (changed bool) {
	for i := range s.slots {
		p := &s.slots[i]
		if stamps[i] > p.found {
			p.found, p.lackedAt = stamps[i], s.readAt // zero in the first read, which may fill a cache
		}
		if p.due <= p.checked {
			continue
		}
		saw, owed := s.sees(p), p.owed > 0
		if p.checked = p.due; p.found < p.due {
			p.owed = streak
		} else if s.recent(p.lackedAt) {
			p.provenAt, p.owed = p.lackedAt, max(p.owed-1, 0)
		}
		changed = changed || saw != s.sees(p) || owed != (p.owed > 0)
	}
	s.readAt = began
	return changed
}

// Heard passes on the report of a slot's owner. Reports may be late, repeated or out of order.
func (l *Link) Heard(slot int, c Condition, r Sharing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.sharing
	if slot < 0 || slot >= len(s.slots) || slot == s.own || r.Stamp == 0 {
		return
	}
	if s.heard(slot, c, r); s.earlyRead || s.earlyStamp {
		select {
		case l.early <- struct{}{}:
		default:
		}
	}
}

// Sharing returns what this replica reports to the others.
func (l *Link) Sharing() Sharing {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.sharing
	r := Sharing{Stamp: s.stamp}
	for i := range s.slots {
		if s.sees(&s.slots[i]) {
			r.Sees = append(r.Sees, uint32(i))
		}
	}
	return r
}

// unshared returns an error if this replica misses the writes of one that may vote. The caller
// holds l.mu.
func (l *Link) unshared() error {
	for i := range l.sharing.slots {
		if l.sharing.slots[i].owed == 0 {
			continue
		}
		if name, mayVote := l.o.Peer(i); mayVote {
			return MissedWrite(name)
		}
	}
	return nil
}

// askIfShared asks on behalf of raft. A store that is not shared gives no answer, even while it has
// a vote, because it could give the other side of a partition the same one.
func (l *Link) askIfShared(ctx context.Context, r witness.Request) (witness.Answer, error) {
	unshared := func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.unshared()
	}
	if err := unshared(); err != nil {
		return witness.Answer{}, err
	}
	a, err := l.ask(ctx, r)
	if err != nil {
		return a, err
	}
	return a, unshared()
}

// beginRead fixes the stamps that the next request must find, and returns the time.
func (l *Link) beginRead() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.sharing
	for i := range s.slots {
		s.slots[i].due = s.slots[i].reported
	}
	s.earlyRead = false
	return time.Now()
}

// endRead checks the stamps after a request that the store has answered.
func (l *Link) endRead(began time.Time) {
	l.mu.Lock()
	s := &l.sharing
	changed := s.check(l.client.Stamps(), began) || s.stamp != l.client.Stamp()
	s.stamp = l.client.Stamp()
	l.mu.Unlock()
	if changed {
		l.o.Changed()
	}
}

// stampDue counts a regular probe, and reports whether that should write. The stamps end when the
// reports do, so they cost a single node nothing and hardly meet a failover.
func (l *Link) stampDue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.sharing
	if s.probes++; s.probes < probesPerStamp || !s.watched || !l.judge.steady() {
		return false
	}
	s.probes, s.watched = 0, false
	return true
}

// probeEarly reads or writes the store as the reports call for. It leaves a store that has just
// failed to the regular probes, so that a short fault does not count three times.
func (l *Link) probeEarly(ctx context.Context) {
	l.mu.Lock()
	s := &l.sharing
	due, kind := (s.earlyRead || s.earlyStamp) && l.judge.steady(), witness.Look
	if s.earlyStamp {
		kind = witness.Probe
	}
	s.earlyStamp = false
	l.mu.Unlock()
	if due {
		_, _ = l.ask(ctx, witness.Request{Kind: kind}) // the health has the result
	}
}
