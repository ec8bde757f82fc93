package guard

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"clusd/internal/host/guardrules"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// A kill does not end work outside of a resource's processes. Only its stop program does, so a
// forced stop leaves that program and its host alive for up to PendingTimeout.

// noteOutside records that only a program in the resource's scope can stop its work.
func (g *guardian) noteOutside(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.outside == nil {
		g.outside = map[string]bool{}
	}
	if g.entries[id] != nil {
		g.outside[id] = true
	}
}

// pendingTimeout returns the PendingTimeout of an entry.
func (e *Entry) pendingTimeout() time.Duration {
	r := &pb.Resource{}
	_ = protojson.Unmarshal(e.Resource, r) // an unreadable entry has the default
	if limit := pb.ToResource(r).PendingTimeout; limit > 0 {
		return limit
	}
	return types.DefaultPendingTimeout
}

// terminatePatiently terminates a resource with outside work in its host. If that outlasts try and
// the host still answers, the stop goes on like a clean stop, and goesOn is true.
func (g *guardian) terminatePatiently(try context.Context, e Entry) (goesOn bool, err error) {
	limit := max(e.pendingTimeout(), freshTime)
	ctx, abort := context.WithTimeout(context.Background(), limit)
	result := make(chan error, 1)
	go func() { result <- g.callHost(ctx, e, pb.Verb_TERMINATE, e.Number) }()
	answers := g.hostAnswers(try, e)
	select {
	case err = <-result:
		abort()
		return false, err
	case <-try.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.holds[e.ID]
	if !answers || h == nil {
		abort()
		return false, try.Err()
	}
	h.state = guardrules.Stopping
	h.end = 0 // it is still due at the end of the lease
	h.reported = false
	h.abort = abort
	delete(g.outside, e.ID) // after a failure, fresh hosts try
	g.cleanStops++
	if g.clusd != nil {
		_ = g.clusd.Notify(OpCleanStop, Held{Reason: leaseOver, IDs: []string{e.ID}, Within: int64(limit)}) // a lost clusd is noticed elsewhere
	}
	go func() {
		defer abort()
		failure := <-result
		if failure != nil {
			g.log("warn", "a slow stop has failed, so it is repeated", map[string]string{"resource": e.ID, "error": failure.Error()})
		}
		g.endPatientStop(h, failure)
	}()
	return true, nil
}

// endPatientStop dooms a resource whose stop has gone on, so that the loop proves it stopped.
func (g *guardian) endPatientStop(h *hold, result error) {
	g.mu.Lock()
	h.proved = result == nil
	if h.proved {
		h.stoppedAt = Now()
	}
	h.doom("")
	g.cleanStops--
	g.mu.Unlock()
	g.review()
}

// hostAnswers reports whether the host of an entry answers a call before ctx ends. The call names
// no resource.
func (g *guardian) hostAnswers(ctx context.Context, e Entry) bool {
	return status.Code(g.callHost(ctx, Entry{Host: e.Host}, pb.Verb_SETTLE, 0)) == codes.NotFound
}

// spareStops takes the resources whose stops go on out of a purge, and spares their hosts. The other
// hosts that the purge has only kept for its first attempt are killed after all.
func (p *purge) spareStops() {
	needed := map[string]bool{}
	p.entries = slices.DeleteFunc(p.entries, func(e Entry) bool {
		if p.goesOn[e.ID] {
			needed[e.Host] = true
			p.spared = append(p.spared, e.ID)
		}
		return p.goesOn[e.ID]
	})
	for name := range p.patient {
		if !needed[name] {
			delete(p.hosts, name)
		}
	}
}

// awaitStops waits for the stops that a forced stop has let go on.
func (g *guardian) awaitStops() {
	for ; ; time.Sleep(10 * time.Millisecond) {
		g.mu.Lock()
		running := g.cleanStops
		g.mu.Unlock()
		if running == 0 {
			return
		}
	}
}
