package failover

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/health"
)

func (x *script) readinessEvent(w []string) (Event, error) {
	n, err := nodeID(w[2])
	e := Event{Kind: EventReadiness, Node: n, Incarnation: incarnationOf(x.s.Live.Nodes[n]), Resource: w[1]}
	if w[0] != "ready" {
		e.Obstacle = &health.Obstacle{Problem: "no program", Doubt: w[0] != "unready", Running: w[0] == "by-hand"}
	}
	return e, err
}

func markUnready(s *State, r string, nodes ...uint32) {
	for _, n := range nodes {
		Step(s, Event{Kind: EventReadiness, At: s.Now, Node: n, Incarnation: 1, Resource: r, Obstacle: &health.Obstacle{Problem: "no program"}})
	}
}

// The outlook and the forecast agree on a node that is not ready.
func TestUnreadyInPredictions(t *testing.T) {
	for _, test := range []struct {
		unready []uint32
		want    uint32 // the next owner, or NodeNone
	}{{[]uint32{2}, 3}, {[]uint32{3}, 2}, {[]uint32{1}, 2}, {[]uint32{2, 3}, NodeNone}} {
		s := spread(3, 1, func(c *Config) { c.Resources["G0b"].RepeatRetry, c.Resources["G0b"].RetryPeriodOnFailure = true, 0 })
		markUnready(s, "G0b", test.unready...)
		lost := s.losses(surroundings(s, func(string) bool { return false }))[0].Groups
		f := WhatIf(s, nil, Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
		effect := f.Effects["G0"]
		if test.want != NodeNone {
			if len(lost) != 0 || effect.Outage || f.Moves["G0"][1] != test.want {
				t.Errorf("unready %v: outlook %+v, moves %v, effect %+v", test.unready, lost, f.Moves, effect)
			}
			continue
		}
		if len(lost) != 1 || lost[0].Cause != health.LossUnready || !strings.Contains(lost[0].Why, "n3: G0b could not start (no program)") {
			t.Errorf("outlook %+v", lost)
		}
		if !effect.Outage || !strings.Contains(effect.NotOnline, "no program") || !f.Settled || len(f.Actions) > 50 {
			t.Errorf("effect %+v, settled %v after %d actions", effect, f.Settled, len(f.Actions))
		}
	}
}

// answerAtRandom gives an answer of any node about any resource every few minutes. The answers are
// wrong, because simulated starts do not depend on them.
func (w *world) answerAtRandom(r *rand.Rand) {
	if w.calm || w.err != nil {
		return
	}
	n := pick(r, w.sortedNodes()...)
	e := Event{Kind: EventReadiness, Node: n.id, Incarnation: n.inc, Resource: pick(r, sortedKeys(w.s.Config.Resources)...)}
	if r.IntN(4) > 0 {
		e.Obstacle = &health.Obstacle{Problem: "no program", Doubt: r.IntN(4) == 0}
	}
	w.feed(e)
	w.after(time.Duration(r.Int64N(int64(5*time.Minute))), func() { w.answerAtRandom(r) })
}

// Wrong answers break no invariant, and keep no group down. They stay after the faults have ended.
func TestReadinessSimulation(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(seed)
			w.answerAtRandom(rand.New(rand.NewPCG(seed, 1)))
			if err := w.run(2); err != nil {
				t.Fatal(err)
			}
		})
	}
}
