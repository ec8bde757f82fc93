package clusdb

import (
	"encoding/binary"
	"slices"
	"sync"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// runInfo describes one Open of a replica. Each hello carries it as peer.Hello.Incarnation.
type runInfo struct {
	id        uint64 // random, not 0
	lastIndex uint64 // of the log at Open
	version   uint32 // command version
}

func (r runInfo) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, r.id)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, r.lastIndex), r.version)
}

// decodeRunInfo ignores what a later release appends. An earlier release sends nothing: the result
// then has no id, and the highest version that the sender can have.
func decodeRunInfo(b []byte) runInfo {
	if len(b) < 20 {
		return runInfo{version: registry.MachineVersion - 1}
	}
	return runInfo{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint32(b[16:])}
}

const (
	rememberedRuns = 8
	// lateHellos is more than the connections that a process can leave half open when it ends. Two
	// runs that both live soon exceed it, because each connection of one closes that of the other.
	lateHellos = 16
)

// peerRuns remembers the runs of the other replicas, to recognize one that does not continue them.
type peerRuns struct {
	mu     sync.Mutex // protects byCopy
	byCopy map[uint64]*runHistory
}

type runHistory struct {
	admitted []admittedRun // oldest first
	applied  uint64        // highest index that any run has reported
}

type admittedRun struct {
	id     uint64
	late   int // hellos since the newest run was admitted
	barred bool
}

// of returns the history of a replica. r.mu is held.
func (r *peerRuns) of(copyID uint64) *runHistory {
	if r.byCopy == nil {
		r.byCopy = map[uint64]*runHistory{}
	}
	if r.byCopy[copyID] == nil {
		r.byCopy[copyID] = &runHistory{}
	}
	return r.byCopy[copyID]
}

// note records the applied index that a frame states.
func (r *peerRuns) note(from uint64, f *pb.Frame) {
	applied := max(f.Renewal.GetApplied(), f.Ack.GetApplied(), f.Store.GetIndex())
	if applied == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.of(from)
	h.applied = max(h.applied, applied)
}

// admit handles a hello, and reports whether its run may take part.
func (r *peerRuns) admit(from uint64, run runInfo) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.of(from)
	i := slices.IndexFunc(h.admitted, func(a admittedRun) bool { return a.id == run.id })
	if i < 0 {
		return h.begin(run)
	}
	known := &h.admitted[i]
	if known.barred {
		return false
	}
	if known.late++; known.late > lateHellos { // it has outlived the start of the later ones
		for i++; i < len(h.admitted); i++ {
			h.admitted[i].barred = true
		}
	}
	return true
}

// begin decides on a new run. A replica applies only entries that are durable in its log, so a log
// that ends before them is not the one that the earlier runs have left.
func (h *runHistory) begin(run runInfo) bool {
	if run.lastIndex < h.applied {
		return false
	}
	for i := range h.admitted {
		h.admitted[i].late = 0
	}
	h.admitted = append(h.admitted[max(0, len(h.admitted)+1-rememberedRuns):], admittedRun{id: run.id})
	return true
}
