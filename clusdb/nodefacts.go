package clusdb

import (
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/tick"
)

// Each node watches its own database disk, and states the result in every frame. Followers send
// each other no frames, so a node whose disk is not well also sends one to all once a second. None
// of this needs a disk or a leader. Nothing but reports depends on it.

// DiskCondition describes the disk that holds a node's database.
type DiskCondition string

// The conditions of a disk, from best to worst.
const (
	DiskWell    DiskCondition = ""
	DiskLow     DiskCondition = "low"     // less than twice the reserve is free
	DiskFull    DiskCondition = "full"    // less than the reserve is free, so the node refuses changes
	DiskStalled DiskCondition = "stalled" // a write has not returned for stalledAfter checks
)

// stalledAfter is the number of checks, reportInterval apart, that one write may outlast. Checks
// are counted because a clock would blame the disk for a pause of the process.
const stalledAfter = 5

// NodeFact is what this node knows about a member without the help of a leader or a disk.
type NodeFact struct {
	Node        uint32
	Disk        DiskCondition
	Unreachable bool // this node has no connection to it
}

// NodeFacts returns the facts about all members, including a witness machine. It never waits.
func (db *DB) NodeFacts() []NodeFact {
	var facts []NodeFact
	for _, p := range db.members.Load().List {
		if !p.Leaving {
			facts = append(facts, NodeFact{p.Node, db.diskOf(p.Copy), db.cannotReach(p.Copy)})
		}
	}
	return facts
}

// HasLeader reports whether this node knows a leader. It never waits.
func (db *DB) HasLeader() bool { return db.knownLeader() != 0 }

// knownLeader returns the raft ID of the leader for reports, or 0. Raft forgets a lost leader only
// when it campaigns, which a replica without a vote never does. So a leader does not count if it is
// unreachable and this node has no lease.
func (db *DB) knownLeader() uint64 {
	leader := db.node.leader.Load()
	if _, left := db.RunLeaseLeft(); left == 0 && db.cannotReach(leader) {
		return 0
	}
	return leader
}

func (db *DB) cannotReach(copyID uint64) bool {
	return db.link != nil && copyID != db.copyID() && !db.link.t.Reaches(peer.ID(copyID)) && !db.link.t.Postpones(peer.ID(copyID))
}

// diskWatch holds the conditions of this node's disk and of the others.
type diskWatch struct {
	logWrite, probe diskCall
	stalled         atomic.Bool
	others          sync.Map // diskReport by raft ID, for disks that are not well

	slowAt atomic.Pointer[time.Time] // the end of the last synced write if it was slow, or nil
}

type diskReport struct {
	condition DiskCondition
	at        time.Time
}

// diskCall tracks a call to the disk that one goroutine at a time makes.
type diskCall struct {
	steps atomic.Uint64 // odd while a call is in progress

	// These belong to watchDisk.
	seen   uint64
	checks int
}

// step marks the start or the end of a call.
func (c *diskCall) step() { c.steps.Add(1) }

// age returns for how many checks the current call has been in progress. It counts as a check.
func (c *diskCall) age() int {
	steps := c.steps.Load()
	if c.checks++; steps != c.seen || steps%2 == 0 {
		c.seen, c.checks = steps, 0
	}
	return c.checks
}

// ownDisk returns the condition of this node's disk.
func (db *DB) ownDisk() DiskCondition {
	switch {
	case db.disks.stalled.Load():
		return DiskStalled
	case db.space.full.Load():
		return DiskFull
	case db.space.scarce.Load():
		return DiskLow
	}
	return DiskWell
}

// diskOf returns the condition of a replica's disk. A report that is not repeated expires.
func (db *DB) diskOf(copyID uint64) DiskCondition {
	if copyID == db.copyID() {
		return db.ownDisk()
	}
	if r, ok := db.disks.others.Load(copyID); ok && time.Since(r.(diskReport).at) <= reportLifetime {
		return r.(diskReport).condition
	}
	return DiskWell
}

// receive records the condition that a frame states. An older release states only a full disk.
func (w *diskWatch) receive(from uint64, f *pb.Frame) {
	switch {
	case f.Stalled:
		w.others.Store(from, diskReport{DiskStalled, time.Now()})
	case f.Full:
		w.others.Store(from, diskReport{DiskFull, time.Now()})
	case f.Low:
		w.others.Store(from, diskReport{DiskLow, time.Now()})
	default:
		w.others.Delete(from)
	}
}

// watchDisk is the goroutine that detects a stall and reports the condition. It never calls the
// disk itself.
func (db *DB) watchDisk() error {
	w := &db.disks
	next := tick.New(reportInterval)
	defer next.Stop()
	for was := DiskWell; ; {
		select {
		case <-db.done:
			return nil
		case <-next.C:
		}
		if w.probe.steps.Load()%2 == 0 { // an idle node writes nothing that could show a freeze
			w.probe.step()
			db.wg.Go(func() { db.awaitThaw(); db.probeSlowDisk(); w.probe.step() })
		}
		stalled := max(w.logWrite.age(), w.probe.age()) >= stalledAfter
		changed := w.stalled.Swap(stalled) != stalled
		now := db.ownDisk()
		if now != DiskWell || was != DiskWell {
			for _, p := range db.members.Load().List {
				db.sendFrame(p.Copy, false, &pb.Frame{})
			}
		}
		was = now
		if changed { // the log may be on the same disk
			db.wg.Go(func() { db.logStall(stalled) })
		}
	}
}

func (db *DB) logStall(stalled bool) {
	if stalled {
		db.log.Error().Msg("the database disk has stalled")
	} else {
		db.log.Info().Msg("the database disk works again")
	}
}
