package host

import (
	"context"

	"clusd/resmon/guard"
	"clusd/resmon/types"
)

// stopsByProgram reports whether the resource has outside work that only a program in its scope can
// stop. The stop commands of a unit run in systemd instead.
func (r *resource) stopsByProgram() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, actsInHost := r.instance.(types.Suspender)
	return r.facts.Work != nil && r.facts.Work.Outside && !actsInHost
}

// announceOutside asks the guardian not to kill the stop program of an online resource.
func (r *resource) announceOutside() {
	if !r.isOn() || !r.stopsByProgram() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), orphanTime)
	defer cancel()
	// A guardian of an earlier release refuses, and repeats a stop that it has killed.
	_ = r.server.guardian.Call(ctx, guard.OpOutside, guard.Thing{Resource: r.id}, nil)
}

// terminateInTurn is terminate for outside work. clusd and the guardian may both ask for it, and one
// termination would kill the stop program of the other.
func (r *resource) terminateInTurn(ctx context.Context, number uint64) error {
	r.mu.Lock()
	r.floor = max(r.floor, number)
	r.mu.Unlock()
	early, cancel := types.Sooner(ctx, errLate)
	defer cancel()
	for waited := false; ; waited = true {
		own := &finalStop{done: make(chan struct{})}
		if r.running.CompareAndSwap(nil, own) {
			defer close(own.done)
			defer r.running.Store(nil)
			if waited && r.idle() {
				return nil
			}
			return r.terminate(ctx, number)
		}
		if other := r.running.Load(); other != nil {
			select {
			case <-other.done:
			case <-early.Done():
				return context.Cause(early)
			}
		}
	}
}
