package guard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"clusd/internal/host/guardrules"
	"clusd/resmon/pb"
)

// purge is one forced stop: the entries that it stops, and the hosts that it leaves alive because they
// have a resource that is suspended or stopping cleanly.
type purge struct {
	entries []Entry
	holds   map[string]hold // of entries, as they were at the beginning
	spared  []string        // IDs of the other entries
	hosts   map[string]int  // process IDs of the spared hosts, by name

	// For the first attempt, hosts also has those with outside work. Such a host is patient if nothing
	// else spares it.
	patient map[string]bool // by name
	outside map[string]bool // by ID
	goesOn  map[string]bool // IDs of the entries whose stops have outlasted that attempt
}

func (p *purge) sparedProcesses() []int { return slices.Collect(maps.Values(p.hosts)) }

// beginPurge dooms the entries that are not spared, bars all starts, and notifies clusd.
func (g *guardian) beginPurge(reason string, deadline int64) *purge {
	hosts, _ := g.readyHosts()
	g.mu.Lock()
	g.stopping = true
	p := &purge{entries: g.unspared(), holds: map[string]hold{}, hosts: map[string]int{}}
	p.patient = map[string]bool{}
	p.outside = maps.Clone(g.outside)
	p.goesOn = map[string]bool{}
	for _, e := range p.entries {
		g.setHold(e, hold{state: guardrules.Killing}, g.runLease())
		g.holds[e.ID].reported = true
		p.holds[e.ID] = *g.holds[e.ID]
	}
	ending := ForcedStop{Ending: Ending{Reason: reason, Within: int64(stopTime(p.entries, deadline))}}
	for id, e := range g.entries {
		if !g.spared(id) {
			continue
		}
		p.spared = append(p.spared, id)
		if i := slices.IndexFunc(hosts, func(h *host) bool { return h.Name == e.Host }); i >= 0 {
			p.hosts[e.Host] = hosts[i].Process
		}
	}
	g.mu.Unlock()
	ending.Spared, ending.SparedHosts = p.spared, slices.Collect(maps.Keys(p.hosts))
	g.notify(OpEnding, ending)
	for _, e := range p.entries {
		i := slices.IndexFunc(hosts, func(h *host) bool { return h.Name == e.Host })
		if p.outside[e.ID] && !p.holds[e.ID].proved && i >= 0 && p.hosts[e.Host] == 0 {
			p.hosts[e.Host], p.patient[e.Host] = hosts[i].Process, true
		}
	}
	return p
}

// stopInSparedHosts terminates the purge's resources that live in spared hosts, and returns the ones
// that are proved stopped. A host with an error in unsettled could still act on one of them, so it
// cannot be spared.
func (g *guardian) stopInSparedHosts(p *purge, deadline int64) (proved map[string]bool, unsettled map[string]error) {
	entries := slices.DeleteFunc(slices.Clone(p.entries), func(e Entry) bool {
		h := p.holds[e.ID]
		return p.hosts[e.Host] == 0 || h.proved || h.frozen && e.Bare // its start is complete, and the guardian kills it
	})
	try := max(tryTime(deadline), minStep)
	if !slices.ContainsFunc(entries, func(e Entry) bool { return !p.holds[e.ID].frozen }) {
		try = freshTime // nothing of them runs, so there is no hurry
	}
	ctx, cancel := context.WithTimeout(context.Background(), try)
	defer cancel()
	order, cancel := context.WithTimeout(ctx, min(try/2, try-DefaultStop)) // as in the host's StopAll
	defer cancel()
	settleTime := max(try/3, minStep)
	if len(p.spared) == 0 { // a hung host should leave the fresh ones their time
		settleTime = max(try/10, minStep)
	}
	settle, cancel := context.WithTimeout(context.Background(), try+settleTime)
	defer cancel()
	proved, unsettled = map[string]bool{}, map[string]error{}
	var mu sync.Mutex // guards both, and p.goesOn
	_ = dependentsFirst(order, entries, func(e Entry) error {
		var goesOn bool
		var failure, hung error
		if p.outside[e.ID] {
			goesOn, failure = g.terminatePatiently(ctx, e)
		} else {
			failure = g.callHost(ctx, e, pb.Verb_TERMINATE, e.Number)
		}
		if failure != nil {
			hung = g.callHost(settle, e, pb.Verb_SETTLE, e.Number) // then a fresh host may try
		}
		mu.Lock()
		defer mu.Unlock()
		proved[e.ID], p.goesOn[e.ID] = failure == nil && !goesOn, goesOn
		unsettled[e.Host] = errors.Join(unsettled[e.Host], hung)
		return nil
	})
	return proved, unsettled
}

// callHost runs a verb for a resource in the host that brought it online.
func (g *guardian) callHost(ctx context.Context, e Entry, verb pb.Verb, number uint64) error {
	_, err := g.askHost(ctx, e, verb, number)
	return err
}

// askHost is callHost that also returns the answer, which is nil if the host gave none.
func (g *guardian) askHost(ctx context.Context, e Entry, verb pb.Verb, number uint64) (*pb.CallResult, error) {
	hosts, _ := g.readyHosts()
	i := slices.IndexFunc(hosts, func(h *host) bool { return h.Name == e.Host })
	if i < 0 {
		return nil, fmt.Errorf("%s: the resource host has ended", verb)
	}
	answer, err := hosts[i].client.Call(ctx, &pb.CallRequest{Verb: verb, Id: e.ID, Number: number})
	if err == nil && answer.GetError() != "" {
		err = errors.New(answer.GetError())
	}
	if err != nil {
		return answer, fmt.Errorf("%s: %w", verb, err)
	}
	return answer, nil
}

// strike kills the processes of a bare entry without waiting. Any other entry may be running its
// terminate verb in its scope.
func (g *guardian) strike(e Entry) {
	if s, err := g.root.Scope(e.ID, nil); err == nil && e.Bare {
		s.Strike()
	}
}

// killUnspared kills the hosts and scopes that the purge does not spare, and waits at most wait for
// the hosts to end.
func (g *guardian) killUnspared(p *purge, wait time.Duration) {
	g.reaper.killAll(wait, p.sparedProcesses()...)
	if len(p.spared) == 0 {
		g.root.Strike()
		return
	}
	for _, e := range p.entries {
		if s, err := g.root.Scope(e.ID, nil); err == nil {
			s.Strike()
		}
	}
}

// removeScopes removes the control groups that the purge has killed, before anything may start in
// them again. One that is not empty stays, and its resource is not proved stopped.
func (g *guardian) removeScopes(p *purge) {
	if len(p.spared) == 0 {
		_ = g.root.RemoveAll()
		return
	}
	for _, e := range p.entries {
		if s, err := g.root.Scope(e.ID, nil); err == nil {
			_ = s.Renew()
		}
	}
}
