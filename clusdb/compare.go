package clusdb

import (
	"fmt"
	"time"

	"clusd/clusdb/pb"
)

func (g *storeMonitor) reachedComparisonPoint(m *pb.Mark) {
	g.update(func() { g.point, g.dissent = m, time.Time{} })
}

// verdict is the result of a comparison for one replica.
type verdict int

const (
	undecided verdict = iota // no majority yet, and no replica disagrees
	confirmed                // a majority has its digest
	outvoted                 // a majority has another digest
	contested                // a replica disagrees, and no digest has a majority
)

// judgeDigests compares a replica's digest with those that others have reported for the same index.
// replicas counts all of them, also the silent ones. With outvoted it returns the majority.
func judgeDigests(own uint64, others map[uint64]uint64, replicas int) (verdict, []uint64) {
	holders := map[uint64][]uint64{}
	for id, digest := range others {
		holders[digest] = append(holders[digest], id)
	}
	if 2*(len(holders[own])+1) > replicas {
		return confirmed, nil
	}
	delete(holders, own)
	for _, ids := range holders {
		if 2*len(ids) > replicas {
			return outvoted, ids
		}
	}
	if len(holders) > 0 {
		return contested, nil
	}
	return undecided, nil
}

// compareDigests judges this replica by the reports for its last comparison point. If it is
// outvoted, its store fails.
func (g *storeMonitor) compareDigests() {
	s, readers, err := g.db.reader()
	if err != nil {
		return
	}
	defer readers.End() // until then the store is not replaced
	if cause := g.judge(); cause != nil {
		g.db.node.log.MarkSnapshotDamaged(g.db.node.log.SnapshotIndex()) // the snapshot may have the same wrong records
		_ = s.Fail(cause)
	}
}

// judge updates the dispute, and returns an error if this replica is outvoted.
func (g *storeMonitor) judge() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.point == nil || g.health.Condition == StoreRebuilding {
		return nil
	}
	others, replicas := map[uint64]uint64{}, 0
	for _, p := range g.db.members.Load().List {
		if p.Leaving && p.Copy != g.db.copyID() {
			continue
		}
		replicas++
		if r := g.peers[p.Copy]; r.GetIndex() == g.point.Index {
			others[p.Copy] = r.Digest
		}
	}
	v, majority := judgeDigests(g.point.Digest, others, replicas)
	switch v {
	case undecided:
		g.dissent = time.Time{}
	case confirmed:
		g.dissent = time.Time{}
		if g.health.Condition == StoreDisputed {
			g.health = StoreHealth{}
			g.db.log.Info().Msg("a majority of the replicas agrees with this store")
		}
	case outvoted:
		g.dissent, g.trusted = time.Time{}, majority
		return fmt.Errorf("its records at index %d differ from those of %d of %d replicas", g.point.Index, len(majority), replicas)
	case contested:
		if g.dissent.IsZero() {
			g.dissent = time.Now()
		}
		cause := fmt.Sprintf("the replicas differ at index %d, and no majority agrees", g.point.Index)
		if time.Since(g.dissent) >= disputeDelay && g.health.Condition == StoreIntact {
			g.enter(StoreDisputed, cause, g.db.Now())
			g.incident = g.health.Time.UTC().Format(time.RFC3339) + " disputed: " + cause
			g.db.log.Error().Str("cause", cause).Msg("the store is disputed and cannot be repaired automatically")
		}
	}
	return nil
}
