package clusdb

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// StoreCondition reports whether a replica's files can be trusted.
type StoreCondition string

// The conditions of a store.
const (
	StoreIntact      StoreCondition = ""
	StoreRebuilding  StoreCondition = "rebuilding"   // it is damaged or differs from the majority, and answers nothing
	StoreDisputed    StoreCondition = "disputed"     // replicas differ, and no majority says which is right
	StoreFileDamaged StoreCondition = "file-damaged" // its snapshot or log is damaged and not replaced yet
)

// StoreHealth describes the store of one replica.
type StoreHealth struct {
	Condition StoreCondition
	Cause     string    // of the condition; for an intact store, of its last repair; empty: none
	Time      time.Time // when the cause was found
}

// ValStoreIncident is the private property of a node that describes the last repair of its store,
// or the last dispute. Setting it raises the cluster event.
const ValStoreIncident = "StoreIncident"

const (
	reportInterval = time.Second        // between reports while anything is wrong
	reportLifetime = 5 * reportInterval // a condition that is not repeated for this long is over
	disputeDelay   = 3 * time.Second    // for the reports that may still make a majority
	maxCause       = 300                // characters
)

// storeMonitor tracks the health of this replica's store and of the others, and rebuilds a failed
// store.
type storeMonitor struct {
	db   *DB
	wake chan struct{} // holds a token when reportLoop has work

	mu       sync.Mutex // protects the following
	health   StoreHealth
	repairs  uint64    // since the database was opened
	incident string    // not yet recorded in the registry
	point    *pb.Mark  // the last comparison point; nil: none
	dissent  time.Time // since when a replica disagrees about it; zero: none does
	peers    map[uint64]peerReport
	sending  map[uint64]bool // replicas to which a repair snapshot is on its way

	// State of a rebuild from another replica.
	trusted     []uint64 // the majority that this replica differs from; nil: it does not differ
	repairIndex uint64   // the snapshot must have at least this index; 0: none is awaited
	repairFrom  uint64
	received    *raftpb.SnapshotMetadata
}

type peerReport struct {
	*pb.StoreReport
	at time.Time
}

// condition returns the reported condition, unless the report is too old.
func (p peerReport) condition() StoreCondition {
	if time.Since(p.at) > reportLifetime {
		return StoreIntact
	}
	return StoreCondition(p.GetCondition())
}

func (g *storeMonitor) init() {
	g.wake, g.peers, g.sending = make(chan struct{}, 1), map[uint64]peerReport{}, map[uint64]bool{}
}

// update runs f under the lock and wakes reportLoop.
func (g *storeMonitor) update(f func()) {
	g.mu.Lock()
	f()
	g.mu.Unlock()
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

// enter starts a condition and reports whether it is new. No condition replaces StoreRebuilding.
// g.mu is held.
func (g *storeMonitor) enter(c StoreCondition, cause string, now time.Time) bool {
	if g.health.Condition == c || g.health.Condition == StoreRebuilding {
		return false
	}
	quoted := fmt.Sprintf("%+.*q", maxCause, cause) // escaped: it may quote a damaged file
	g.health = StoreHealth{c, quoted[1 : len(quoted)-1], now}
	return true
}

// begin is enter for a caller that does not hold the lock.
func (g *storeMonitor) begin(c StoreCondition, cause string, now time.Time) (news bool) {
	g.update(func() { news = g.enter(c, cause, now) })
	return news
}

// repaired ends a condition and counts the repair.
func (g *storeMonitor) repaired(c StoreCondition) {
	g.update(func() {
		if g.health.Condition != c {
			return
		}
		g.repairs++
		g.health.Condition = StoreIntact
		g.incident = g.health.Time.UTC().Format(time.RFC3339) + " repaired: " + g.health.Cause
		if g.trusted != nil {
			g.point = nil // its digest was the wrong one
		}
		g.trusted, g.repairIndex, g.repairFrom, g.received = nil, 0, 0, nil
	})
}

// rebuilding reports whether another replica has said that it rebuilds its store.
func (g *storeMonitor) rebuilding(copyID uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.peers[copyID].condition() == StoreRebuilding
}

// StoreHealth returns the health of this replica's store, and the number of repairs since Open.
func (db *DB) StoreHealth() (h StoreHealth, repairs uint64) {
	g := &db.integrity
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.health, g.repairs
}

// storeHealth returns the health of any replica's store, as far as this one knows it.
func (g *storeMonitor) storeHealth(copyID uint64) StoreHealth {
	g.mu.Lock()
	defer g.mu.Unlock()
	if copyID == g.db.copyID() {
		return g.health
	}
	p := g.peers[copyID]
	if p.GetCause() == "" || p.condition() != StoreCondition(p.Condition) {
		return StoreHealth{}
	}
	return StoreHealth{p.condition(), p.Cause, time.Unix(0, p.Time)}
}

// storeFailed reports whether this replica's store is out of service for a rebuild.
func (g *storeMonitor) storeFailed() bool {
	h, _ := g.db.StoreHealth()
	return h.Condition == StoreRebuilding
}

// receiveStoreReport takes the report of another replica.
func (g *storeMonitor) receiveStoreReport(from uint64, r *pb.StoreReport) {
	if g.db.members.Load().Find(from) == nil {
		return
	}
	g.update(func() { g.peers[from] = peerReport{r, time.Now()} })
	if r.RepairIndex != 0 {
		g.helpRepair(from, r)
	}
}

// reportLoop is the goroutine that compares digests and reports to the other replicas.
func (g *storeMonitor) reportLoop() error {
	var sent *pb.StoreReport
	var repeat <-chan time.Time
	for {
		due := false
		select {
		case <-g.db.done:
			return nil
		case <-g.wake:
		case <-repeat:
			due, repeat = true, nil
		}
		g.compareDigests()
		r, unsettled := g.report()
		// Only a changed report is sent at once, because every report wakes this goroutine on the
		// other replicas.
		if due || !sameReport(r, sent) {
			sent = r
			g.broadcast(r)
		}
		g.recordIncident()
		if unsettled && repeat == nil {
			repeat = time.After(reportInterval)
		}
	}
}

func sameReport(a, b *pb.StoreReport) bool {
	return a.GetIndex() == b.GetIndex() && a.GetCondition() == b.GetCondition() && a.GetTime() == b.GetTime() &&
		a.GetRepairFrom() == b.GetRepairFrom()
}

// report returns what the other replicas are told, and whether anything is still to be settled.
func (g *storeMonitor) report() (r *pb.StoreReport, unsettled bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r = &pb.StoreReport{
		Index: g.point.GetIndex(), Digest: g.point.GetDigest(), Condition: string(g.health.Condition),
		Cause: g.health.Cause, RepairIndex: g.repairIndex, RepairFrom: g.repairFrom,
	}
	if r.Cause != "" {
		r.Time = g.health.Time.UnixNano()
	}
	return r, g.health.Condition != StoreIntact || g.incident != "" || !g.dissent.IsZero()
}

func (g *storeMonitor) broadcast(r *pb.StoreReport) {
	if !g.db.AllKnow(registry.RideThroughVersion) {
		return
	}
	for _, p := range g.db.members.Load().List {
		g.db.sendFrame(p.Copy, false, &pb.Frame{Store: r})
	}
}

// recordIncident sets ValStoreIncident. After a failure it is called again.
func (g *storeMonitor) recordIncident() {
	g.mu.Lock()
	text := g.incident
	g.mu.Unlock()
	if text == "" {
		return
	}
	if !g.db.Witness() { // a witness has no registry key and cannot propose
		ctx, cancel := context.WithTimeout(g.db.ctx, reportInterval)
		defer cancel()
		err := g.db.Commit(ctx, registry.Who{Call: "store incident"}, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyNodes+`\`+strconv.FormatUint(uint64(g.db.NodeID()), 10))
			if err == nil {
				key, _, err = tx.CreateKey(key, schema.KeyParameters, nil)
			}
			if err != nil {
				return err
			}
			return tx.SetString(key, ValStoreIncident, text)
		})
		if err != nil {
			g.db.log.Debug().Err(err).Msg("failed to record the store incident")
			return
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.incident == text {
		g.incident = ""
	}
}

// firstLine returns the first line of an error. Badger's errors may end with a stack trace.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
