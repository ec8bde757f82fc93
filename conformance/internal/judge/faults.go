package judge

import (
	"context"
	"slices"
	"time"

	"clusd/internal/testkit/sequence"
)

// This file records when each fault was in force.

// fault is the part of an action that concerns one node, or an action without nodes.
type fault struct {
	sequence.Action
	from time.Time // equal for all parts of an action
	to   time.Time // zero while it lasts
}

// stall is the verb of a time in which the test's machine ran no goroutine of the judge.
const stall sequence.Verb = "stall"

// watchMachine records the stalls of the machine, which silence all nodes.
func (j *Judge) watchMachine(ctx context.Context) {
	const interval, shortestStall = 20 * time.Millisecond, 150 * time.Millisecond
	for before := time.Now(); sleep(ctx, interval); before = time.Now() {
		if now := time.Now(); now.Sub(before) > shortestStall {
			j.mu.Lock()
			j.faults = append(j.faults, fault{sequence.Action{Verb: stall}, before, now})
			j.mu.Unlock()
		}
	}
}

// Observe returns a cluster that passes each action to c, and tells the judge of it.
func (j *Judge) Observe(c sequence.Cluster) sequence.Cluster { return observed{c, j} }

type observed struct {
	sequence.Cluster
	judge *Judge
}

func (o observed) Do(a sequence.Action) error {
	if a.Verb == sequence.AwaitServed {
		return o.judge.AwaitServed(context.Background(), LastingOutage/2, nil)
	}
	o.judge.begin(a)
	defer o.judge.finish(a)
	return o.Cluster.Do(a)
}

func (j *Judge) begin(a sequence.Action) {
	if a.Verb.Undoes() {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	now := time.Now()
	for _, part := range a.Parts() {
		j.faults = append(j.faults, fault{Action: part, from: now})
	}
}

func (j *Judge) finish(a sequence.Action) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now, repaired, others := time.Now(), false, false
	for i := range j.faults {
		switch f := &j.faults[i]; {
		case !f.to.IsZero():
		case a.Ends(f.Action) || !f.Verb.Lasts():
			f.to, repaired = now, repaired || f.effect() != noEffect
		case f.effect() != noEffect:
			others = true
		}
	}
	if repaired && !others && slices.Contains([]sequence.Verb{sequence.Heal, sequence.RepairPort}, a.Verb) {
		j.returns = append(j.returns, now)
	}
}
