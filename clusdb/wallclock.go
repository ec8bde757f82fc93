package clusdb

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/tick"
	"clusd/internal/api/health"
	"clusd/internal/api/walltime"
	"clusd/internal/host/condition"
)

// Every frame states its sender's wall clock, so each node can outvote its own. Shared records are
// dated and expired by the result. Leases and the planner's periods use no wall clock.

const (
	clockInterval = 5 * time.Second   // between two checks
	clockLifetime = 3 * clockInterval // of a reading that is not repeated
	clockFanOut   = 4                 // members that get a frame at each check
	clockAdvice   = "correct the clock, and synchronize it with NTP"
)

// ErrClocksDisagree reports that the nodes' wall clocks differ, and nothing shows which is right.
var ErrClocksDisagree = errors.New("the clocks of the nodes disagree: correct the wrong one")

// wallClocks holds what this node knows about the wall clocks of the members.
type wallClocks struct {
	mu        sync.Mutex
	others    map[uint32]clockReading // by node ID
	confirmed clockReading            // of this node's clock, when it last agreed with another
}

// clockReading is a wall-clock time that advances with this node's monotonic clock.
type clockReading struct {
	unixMilli int64
	steady    bool
	at        time.Time
}

func (r clockReading) now() time.Time { return time.UnixMilli(r.unixMilli).Add(time.Since(r.at)) }

// Now returns the time by which shared records are dated and expired. That is this node's wall
// clock, unless the other members outvote it. Now never waits.
func (db *DB) Now() time.Time {
	now, _ := walltime.Agree(db.readClocks())
	return now
}

// AgreedNow is Now for work that a wrong time would spoil for long. If the time is in dispute, it
// returns this node's time with ErrClocksDisagree.
func (db *DB) AgreedNow() (time.Time, error) {
	now, ok := walltime.Agree(db.readClocks())
	if !ok {
		return now, ErrClocksDisagree
	}
	return now, nil
}

// ClockOffset describes the clock of a node, as in "3 days ahead". It returns "" if that clock is
// unknown or agrees with Now.
func (db *DB) ClockOffset(node uint32) string {
	clocks := db.readClocks()
	now, _ := walltime.Agree(clocks)
	for _, c := range clocks {
		if c.Node == node && !walltime.Near(c.Time, now) {
			return walltime.Offset(c.Time, now)
		}
	}
	return ""
}

func (db *DB) ownClock() walltime.Clock {
	w, now := &db.clocks, db.o.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	return walltime.Clock{Node: db.id.GetNode(), Time: now, Steady: w.confirmed.steady && walltime.Near(w.confirmed.now(), now)}
}

// readClocks returns this node's clock, followed by those that it has recently received.
func (db *DB) readClocks() []walltime.Clock {
	w, own := &db.clocks, db.ownClock()
	w.mu.Lock()
	defer w.mu.Unlock()
	clocks := append(make([]walltime.Clock, 0, 1+len(w.others)), own)
	for node, r := range w.others {
		if time.Since(r.at) > clockLifetime {
			delete(w.others, node)
			continue
		}
		clocks = append(clocks, walltime.Clock{Node: node, Time: r.now(), Steady: r.steady})
	}
	return clocks
}

func (db *DB) stampClock(f *pb.Frame) {
	own := db.ownClock()
	f.WallClock, f.SteadyClock = own.Time.UnixMilli(), own.Steady
}

// receiveClock records the clock of a replica. An older release states none.
func (db *DB) receiveClock(from uint64, unixMilli int64, steady bool) {
	w, p := &db.clocks, db.members.Load().Find(from)
	if p == nil || p.Leaving || unixMilli == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.others == nil {
		w.others = map[uint32]clockReading{}
	}
	w.others[p.Node] = clockReading{unixMilli, steady, time.Now()}
}

// noteClockRefusal handles a connection that was refused for the dates of a certificate. A node
// whose clock is many years off exchanges no frames, so the refusal is the only evidence.
func (db *DB) noteClockRefusal(r peer.Refusal) {
	var why *peer.Refused
	switch {
	case !errors.As(r.Err, &why) || why.Clock.IsZero():
	case !r.ByUs:
		db.receiveClock(uint64(r.Peer), why.Clock.UnixMilli(), false)
	case len(db.readClocks()) == 1 && db.members.Load().Find(uint64(r.Peer)) != nil:
		db.Conditions().Report(condition.Spec{
			Kind: health.WrongClock, Text: "the clock does not fit the cluster's certificates",
			Advice: clockAdvice, Delay: condition.AtOnce, Expires: clockLifetime,
		}, why)
	}
}

// watchClocks is the goroutine that reports wrong clocks. It also sends a frame to the next few
// members, because followers would otherwise know only the leader's clock.
func (db *DB) watchClocks() error {
	next := tick.New(clockInterval)
	defer next.Stop()
	for {
		select {
		case <-db.done:
			return nil
		case <-next.C:
		}
		db.checkClocks()
		members := db.members.Load().List
		self := slices.IndexFunc(members, func(p *pb.Member) bool { return p.Copy == db.copyID() })
		for i := range min(clockFanOut, len(members)-1) {
			db.sendFrame(members[(self+1+i)%len(members)].Copy, false, &pb.Frame{})
		}
	}
}

func (db *DB) checkClocks() {
	clocks := db.readClocks()
	now, agreed := walltime.Agree(clocks)
	if own := clocks[0].Time; agreed && walltime.Near(own, now) && walltime.CountNear(clocks, own) > 1 {
		db.clocks.mu.Lock()
		db.clocks.confirmed = clockReading{own.UnixMilli(), true, time.Now()}
		db.clocks.mu.Unlock()
	}
	// A condition shows after two checks in a row have found it.
	const shown = clockInterval + time.Second
	spec := condition.Spec{Kind: health.WrongClock, Text: "has a wrong clock", Advice: clockAdvice, Delay: shown, Expires: shown}
	if !agreed {
		spec.Text, spec.Advice = "disagrees about the time", "find the wrong clock, and synchronize it with NTP"
	}
	for _, c := range clocks {
		if !walltime.Near(c.Time, now) {
			spec.Peer = c.Node
			db.Conditions().Report(spec, fmt.Errorf("it is %s", walltime.Offset(c.Time, now)))
		}
	}
}
