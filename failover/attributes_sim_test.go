package failover

import (
	"errors"
	"slices"
	"testing"
	"time"

	"clusd/conformance/soak"
)

var (
	errWrongNode = errors.New("runs on a node that fails its condition")
	errCutOff    = errors.New("stays on a node that is cut off")
	errNeedless  = errors.New("was moved or stopped by an outage of all nodes")
)

// attributeWorld adds changing attributes and a connectivity check to the world of relations.
type attributeWorld struct {
	*needsWorld
	ready []string // the groups that need the attribute ready
}

func newAttributeWorld(seed uint64, blind func(*State)) *attributeWorld {
	w := &attributeWorld{needsWorld: newNeedsWorld(seed, nil)}
	addCheck(w.truth)
	addPlain(w.truth, "edge", "edge").NeedsAttributes = []string{"pingd>0"}
	w.ready = pick(w.rng, []string{"entry"}, []string{"entry", "primary"}, []string{"entry", "base", "proxy1"}, []string{"entry", "tape"})
	for _, g := range w.ready {
		w.truth.Groups[g].NeedsAttributes = []string{"ready"}
	}
	for _, g := range []string{"entry", "base", "primary", "proxy2"} {
		if c := w.truth.Groups[g]; w.rng.IntN(2) == 0 {
			c.NeedsAttributes, c.PrefersAttributes = append(c.NeedsAttributes, "pingd>0"), pick(w.rng, nil, []string{"!ready"})
		}
	}
	w.truth.Attributes = Attributes{"ready": {1: "1", 2: "1", 3: "1"}, "pingd": {1: "1", 2: "1", 3: "1"}}
	w.step(Event{Kind: EventConfig, Config: w.truth})
	w.blind = blind
	return w
}

func (w *attributeWorld) set(name string, n uint32, value string) {
	w.step(attributeEvent(w.s, name, n, value))
}

// judgeNodes checks that no group starts, or stays online, on a node that fails its condition.
func (w *attributeWorld) judgeNodes() {
	for r, run := range w.runs {
		g, l := w.truth.Resources[r].Group, w.s.Live.Resources[r]
		if _, ready := w.s.Config.Attributes["ready"][run.node]; !ready && slices.Contains(w.ready, g) && l.State == ResourceOnline &&
			!w.s.Config.Groups[g].Maintenance && !w.s.Live.Cluster.Unfinished {
			w.fail("%s %w", r, errWrongNode)
		}
	}
}

// outage lets all nodes lose their gateway one after another, and get it back in another order.
func (w *attributeWorld) outage() {
	before := w.s.Live.Cluster.Number
	for _, value := range []string{"0", "1"} {
		for _, n := range w.rng.Perm(needsNodes) {
			w.now += time.Second
			w.set("pingd", uint32(n+1), value)
		}
		w.rest()
	}
	if w.s.Live.Cluster.Number != before {
		w.fail("a group %w", errNeedless)
	}
}

func (w *attributeWorld) run() error {
	w.calm = true
	w.rest()
	w.outage()
	if run := w.runs["edge"]; run != nil {
		w.set("pingd", run.node, "0")
		if w.rest(); w.runs["edge"] == nil || w.runs["edge"].node == run.node {
			w.fail("edge %w", errCutOff)
		}
	}
	w.calm = false
	for range 40 {
		for range w.rng.IntN(16) {
			w.work()
			w.judgeNodes()
		}
		switch n := 1 + w.rng.Uint32N(needsNodes); w.rng.IntN(4) {
		case 0:
			w.set("ready", n, pick(w.rng, "", "1", "1"))
		case 1:
			w.set("pingd", n, pick(w.rng, "", "0", "1", "1"))
		default:
			w.disturb()
		}
		w.judgeNodes()
	}
	if w.calm = true; w.blind == nil {
		w.rest()
		w.step(Event{Kind: EventAttributes, Attributes: w.truth.Attributes})
		w.recover()
	}
	return w.failed
}

// TestAttributesSimulation checks that groups follow their conditions, that an outage of all nodes
// moves nothing, and that all moves and waits end.
func TestAttributesSimulation(t *testing.T) {
	t.Parallel()
	for seed := range soak.Rounds(t, 30, 5000) {
		w := newAttributeWorld(uint64(seed), nil)
		if err := w.run(); err != nil {
			for _, line := range w.log[max(len(w.log)-40, 0):] {
				t.Log(line)
			}
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// TestAttributesMutants shows that the simulation notices each missing rule.
func TestAttributesMutants(t *testing.T) {
	for name, m := range map[string]struct {
		blind func(*State)
		want  error
	}{
		"a change concerns no group": {func(s *State) { delete(s.index.readers, "ready") }, errWrongNode},
		"a group ignores its check":  {func(s *State) { delete(s.index.conditions, "edge") }, errCutOff},
		"a group leaves without dampening": {func(s *State) {
			if l := s.Live.Groups["edge"]; l.Cutoff != nil && l.Cutoff.Leaves != 0 {
				l.Cutoff.Leaves = s.Now
			}
		}, errNeedless},
		"a check stops groups": {func(s *State) {
			c := s.index.conditions["edge"]
			s.index.conditions["edge"] = conditions{needs: slices.Concat(c.needs, c.checks)}
		}, errNeedless},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 200) {
				if errors.Is(newAttributeWorld(seed, m.blind).run(), m.want) {
					return
				}
			}
			t.Error("200 seeds went well without the rule")
		})
	}
}
