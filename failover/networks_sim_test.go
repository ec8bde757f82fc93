package failover

import (
	"errors"
	"testing"
	"time"

	"clusd/conformance/soak"
)

// networkWorld adds addresses and failing interfaces to the world of relations.
type networkWorld struct {
	*needsWorld
	states []byte // as for frontNetwork
}

func newNetworkWorld(seed uint64, blind func(*State)) *networkWorld {
	w := &networkWorld{newNeedsWorld(seed, nil), []byte("uuu")}
	addPlain(w.truth, "edge", "edge")
	for _, r := range []string{"edge", "ip", "writers", pick(w.rng, "report", "tape", "disk")} {
		w.truth.Resources[r].Network = "front"
	}
	w.truth.Networks = frontNetwork("uuu")
	w.step(Event{Kind: EventConfig, Config: w.truth})
	w.blind = blind
	return w
}

func (w *networkWorld) set(n uint32, state byte) {
	w.states[n-1] = state
	w.step(Event{Kind: EventNetworks, Networks: frontNetwork(string(w.states))})
}

// setAll changes the interfaces in a random order, and lets the cluster settle.
func (w *networkWorld) setAll(state byte, apart time.Duration) {
	for _, n := range w.rng.Perm(needsNodes) {
		w.now += apart
		w.step(Event{Kind: EventTick})
		w.set(uint32(n+1), state)
	}
	w.rest()
}

func (w *networkWorld) run() error {
	w.calm = true
	w.rest()
	before := w.s.Live.Cluster.Number
	w.setAll(pick[byte](w.rng, 'd', 's', '-'), time.Second)
	if w.setAll('u', 4*time.Second); w.s.Live.Cluster.Number != before {
		w.fail("a group %w", errNeedless)
	}
	if run := w.runs["edge"]; run != nil {
		w.set(run.node, pick[byte](w.rng, 'd', 's', '-'))
		if w.rest(); w.runs["edge"] == nil || w.runs["edge"].node == run.node {
			w.fail("edge %w", errCutOff)
		}
	}
	w.calm = false
	for range 40 {
		for range w.rng.IntN(16) {
			w.work()
		}
		if w.rng.IntN(2) == 0 {
			w.set(1+w.rng.Uint32N(needsNodes), pick[byte](w.rng, 'u', 'u', 'u', 'd', 's', '-', '?'))
		} else {
			w.disturb()
		}
	}
	if w.calm = true; w.blind == nil {
		w.rest()
		w.setAll('u', 0)
		for r, l := range w.s.Live.Resources {
			if l.AwaitsNetwork || w.s.Live.Groups[l.Group].Outage != nil {
				w.fail("%s still waits for its network", r)
			}
		}
		w.recover()
	}
	return w.failed
}

// TestNetworksSimulation checks that groups leave failed interfaces, that a shared outage causes no
// action, and that all moves and waits end.
func TestNetworksSimulation(t *testing.T) {
	t.Parallel()
	for seed := range soak.Rounds(t, 15, 5000) {
		w := newNetworkWorld(uint64(seed), nil)
		if err := w.run(); err != nil {
			for _, line := range w.log[max(len(w.log)-40, 0):] {
				t.Log(line)
			}
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// TestNetworksMutants shows that the simulation notices each missing rule.
func TestNetworksMutants(t *testing.T) {
	outage := func(change func(*Outage)) func(*State) {
		return func(s *State) {
			if o := s.Live.Groups["edge"].Outage; o != nil {
				change(o)
			}
		}
	}
	for name, m := range map[string]struct {
		blind func(*State)
		want  error
	}{
		"a group never leaves":         {func(s *State) { s.Config.Resources["edge"].RestartAction = 1 }, errCutOff},
		"a group leaves at once":       {outage(func(o *Outage) { o.Leaves = min(o.Leaves, 1) }), errNeedless},
		"a shared outage is forgotten": {outage(func(o *Outage) { o.Shared = false }), errNeedless},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 200) {
				if errors.Is(newNetworkWorld(seed, m.blind).run(), m.want) {
					return
				}
			}
			t.Error("200 seeds went well without the rule")
		})
	}
}
