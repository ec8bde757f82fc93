package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/host/atomicfile"
)

const (
	// outageFile, in the node's directory, holds the node's outageMemory.
	outageFile = "outage.json"
	// watchInterval is the least time between two samples. A node with a lease takes one for each lease.
	watchInterval = time.Second
	// maxUnreported limits the observations that a node keeps until it can report them.
	maxUnreported = 32
)

// nodeWatch notices what a node cannot commit when it happens: that it has lost quorum, and faults of
// its database. It reports that to the planner once the node has a lease. No decision depends on it.
//
// As on Windows, each node judges quorum for itself. It has lost quorum if its lease has ended and it
// knows no leader. An election is shorter than a lease, and a node that stops in order judges nothing.
type nodeWatch struct {
	e       *Engine
	leaving atomic.Bool

	// The following belong to run.
	memory, stored outageMemory
	leased         bool // this process has had a lease
	last           nodeSample
	unreported     []observed
}

// outageMemory is what a node keeps on its disk, because an outage may end with a restart.
type outageMemory struct {
	Cluster string `json:"cluster"` // its ID
	Node    uint32 `json:"node"`

	Running bool      `json:"running,omitempty"` // the process has not ended in order
	Crashed time.Time `json:"crashed,omitzero"`  // when a process found Running; zero once the node has joined
	Lost    time.Time `json:"lost,omitzero"`     // when the node lost quorum; zero once it has joined
}

// nodeSample is the state of the node at one time.
type nodeSample struct {
	time      time.Time
	leaseLeft time.Duration
	hasLeader bool
	founder   bool // this process was elected before it had a lease, so it has found no leader
	diskFull  bool
	damaged   bool
	repairs   uint64
	damage    string // the cause of the damage, or of the last repair
}

func (w *nodeWatch) sample() nodeSample {
	db := w.e.db
	s := nodeSample{time: w.e.wall(), hasLeader: db.HasLeader()}
	_, s.leaseLeft = db.RunLeaseLeft()
	term, _ := db.Leads()
	s.founder = term != 0 && db.TermStart().GrantAgo == 0
	s.diskFull = slices.ContainsFunc(db.NodeFacts(), func(f clusdb.NodeFact) bool { return f.Node == w.e.node && f.Disk == clusdb.DiskFull })
	store, repairs := db.StoreHealth()
	s.damaged = store.Condition == clusdb.StoreRebuilding || store.Condition == clusdb.StoreFileDamaged
	s.repairs, s.damage = repairs, store.Cause
	return s
}

// runUntil runs the watch until ctx ends. It then waits for its last write, but not for a stalled disk.
func (w *nodeWatch) runUntil(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.run(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(lastRecordTimeout):
	}
}

func (w *nodeWatch) run(ctx context.Context) {
	w.load()
	for ctx.Err() == nil {
		s := w.sample()
		if s.leaseLeft > 0 && w.last.leaseLeft > 0 { // not in the first moments of a recovery
			w.report(ctx)
		}
		if !w.isStopping() {
			w.judge(s)
		}
		w.save()
		if len(w.unreported) > 0 {
			s.leaseLeft = 0
		}
		wait(ctx, max(s.leaseLeft, watchInterval))
	}
	w.memory.Running = false
	w.save()
}

func (w *nodeWatch) isStopping() bool {
	select {
	case <-w.e.stopped:
		return true
	default:
		return w.leaving.Load()
	}
}

// judge notes what a sample shows.
func (w *nodeWatch) judge(s nodeSample) {
	was, m := w.last, &w.memory
	w.last = s
	if s.diskFull && !was.diskFull {
		w.note(ObservedDiskFull, s.time, "less than the reserve is free, so the node refuses changes")
	}
	if (s.damaged || s.repairs > was.repairs) && !was.damaged {
		w.note(ObservedStoreDamaged, s.time, short(s.damage))
	}
	if s.leaseLeft == 0 {
		if w.leased && !s.hasLeader && m.Lost.IsZero() {
			m.Lost = s.time
		}
		return
	}
	switch {
	case !m.Lost.IsZero():
		away := max(s.time.Sub(m.Lost), time.Second).Round(time.Second)
		w.note(ObservedQuorumLost, m.Lost, fmt.Sprintf("its lease ended while it reached no majority, and it had a lease again %v later", away))
	case !m.Crashed.IsZero() && s.founder:
		w.note(ObservedQuorumLost, m.Crashed, "clusd or the machine restarted unexpectedly, and all nodes were down, or too many for quorum")
	}
	w.leased = true
	m.Lost, m.Crashed = time.Time{}, time.Time{}
}

func (w *nodeWatch) note(kind ObservationKind, at time.Time, cause string) {
	if len(w.unreported) < maxUnreported {
		w.unreported = append(w.unreported, observed{Kind: kind, Time: at, Node: w.e.node, Cause: cause})
	}
}

// report commits the observations. After an error it keeps them for the next attempt.
func (w *nodeWatch) report(ctx context.Context) {
	if len(w.unreported) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	err := w.e.db.Commit(ctx, registry.Who{Call: recordCall}, func(tx *registry.Tx) (failed error) {
		for _, o := range w.unreported {
			failed = errors.Join(failed, put(tx, fmt.Sprintf("%s%d/%d/%s", observedAt, o.Node, o.Time.UnixNano(), o.Kind), o))
		}
		return failed
	})
	if err != nil {
		w.e.log.Debug().Err(err).Msg("failed to report events for the event log, retrying")
		return
	}
	w.unreported = nil
}

// load reads the memory of the previous process. It ignores that of another member.
func (w *nodeWatch) load() {
	w.memory = outageMemory{Cluster: w.e.db.ClusterID(), Node: w.e.node, Running: true}
	if w.e.trace.dir == "" {
		return
	}
	var former outageMemory
	data, err := os.ReadFile(filepath.Join(w.e.trace.dir, outageFile))
	if err == nil {
		err = json.Unmarshal(data, &former)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		w.e.log.Warn().Err(err).Str("file", outageFile).Msg("failed to read the last outage, so the event log may lack it")
	}
	if former.Cluster != w.memory.Cluster || former.Node != w.memory.Node {
		return
	}
	w.memory.Lost, w.memory.Crashed = former.Lost, former.Crashed
	if former.Running && former.Crashed.IsZero() && w.e.reloadedAt.IsZero() {
		w.memory.Crashed = w.e.wall()
	}
}

// save writes the memory if it has changed. It makes one attempt for each change.
func (w *nodeWatch) save() {
	if w.e.trace.dir == "" || w.memory == w.stored {
		return
	}
	w.stored = w.memory
	data, err := json.Marshal(w.memory)
	if err == nil {
		err = atomicfile.Write(filepath.Join(w.e.trace.dir, outageFile), data, 0o600)
	}
	if err != nil {
		w.e.log.Warn().Err(err).Str("file", outageFile).Msg("failed to save the state of quorum, so the event log may lack an outage")
	}
}
