package sequence

import (
	"math/rand/v2"
	"slices"
	"time"

	"clusd/internal/api/timing"
)

// Runner says what a sequence is drawn for.
type Runner uint8

// The runners.
const (
	Simulation Runner = iota
	RealNodes
)

// CanRun reports whether the runner can carry out every step of a sequence.
func (r Runner) CanRun(s Sequence) bool {
	if r == Simulation && s.Networks > 1 {
		return false
	}
	return !slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Verb.is(r.lacks()) })
}

func (r Runner) lacks() trait {
	if r == Simulation {
		return realOnly
	}
	return simulatedOnly
}

// DrawShape returns the cluster of a seed. Small clusters are the most frequent, because users have
// them and their margins are the thinnest.
func DrawShape(seed uint64) Shape {
	random := rand.New(rand.NewPCG(seed, 1))
	s := Shape{
		Nodes:  pick(random, 2, 2, 2, 2, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7),
		Timing: pick(random, timing.Fast, timing.Fast, timing.Standard),
	}
	s.Witness = pick(random, NoWitness, NoWitness, NoWitness, StoreWitness)
	if s.Nodes%2 == 0 {
		s.Witness = pick(random, NoWitness, StoreWitness, StoreWitness, MachineWitness)
	}
	return s
}

// Draw returns the sequence of a seed. One sequence in six is harmless.
func Draw(seed uint64, shape Shape, r Runner) Sequence {
	g := &generator{Sequence: Sequence{Shape: shape}, random: rand.New(rand.NewPCG(seed, 2))}
	gentle := g.random.IntN(6) == 0
	for _, d := range vocabulary {
		if d.has(needsNetworks) && shape.Networks == 0 {
			continue
		}
		if !d.has(r.lacks()) && (d.has(harmless) || !gentle) && (!d.has(needsWitness) || shape.Witness != NoWitness) {
			g.deck = append(g.deck, slices.Repeat([]definition{d}, d.weight)...)
		}
	}
	for range 3 + g.random.IntN(8) {
		// The more faults are in force, the likelier a repair. So about two overlap on average.
		if len(g.undos) > 0 && g.random.IntN(4) < len(g.undos) {
			g.addUndo()
			g.addWait()
		}
		g.addStep()
		g.addWait()
	}
	return g.Sequence
}

type generator struct {
	Sequence
	random *rand.Rand
	deck   []definition // each possible verb as often as its weight says
	undos  []Step       // of the steps that are still in force
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (g *generator) addStep() {
	d := pick(g.random, g.deck...)
	step := Step{Verb: d.verb, Targets: g.targets(d.nodes)}
	if d.has(ofGroup) {
		step.Group = 1 + g.random.IntN(Groups)
	}
	if d.has(ofPort) {
		step.Network = pick(g.random, 1, 1, g.Networks)
	}
	if d.has(needsNetworks) && d.nodes == someNodes && g.random.IntN(4) == 0 { // the nodes share a switch
		step.Targets = []Target{All}
	}
	g.Steps = append(g.Steps, step)
	opposite, lasts := lookUp(d.undo)
	if !lasts {
		return
	}
	undo := Step{Verb: d.undo, Group: step.Group, Network: step.Network}
	if opposite.nodes != noNode {
		undo.Targets = step.Targets
		if _, numbered := numberUpTo(string(step.Targets[0]), g.Nodes); !numbered { // the role may have moved
			undo.Targets = []Target{All}
		}
	}
	g.undos = append(g.undos, undo)
}

func (g *generator) addUndo() {
	i := g.random.IntN(len(g.undos))
	g.Steps = append(g.Steps, g.undos[i])
	g.undos = slices.Delete(g.undos, i, i+1)
}

// targets prefers the nodes that matter, and the node of the last fault.
func (g *generator) targets(want arity) []Target {
	count := 1
	switch {
	case want == noNode:
		return nil
	case want == twoNodes:
		count = 2
	case want == someNodes && g.random.IntN(8) == 0:
		return []Target{All}
	case want == someNodes && g.random.IntN(4) == 0:
		count += g.random.IntN(g.Nodes - 1)
	case g.random.IntN(3) > 0:
		return []Target{pick(g.random, Leader, Leader, Follower, Owner, Primary, Same, Same)}
	}
	numbers := g.random.Perm(g.Nodes)[:count]
	slices.Sort(numbers)
	var targets []Target
	for _, n := range numbers {
		targets = append(targets, Node(n+1))
	}
	return targets
}

// addWait places the next step at the same moment, within the lease, near its end, during the
// takeover, or after it.
func (g *generator) addWait() {
	span := pick(g.random, [2]float64{0, 0}, [2]float64{0, 0.1}, [2]float64{0.1, 0.7}, [2]float64{0.7, 1.1}, [2]float64{1.1, 1.6}, [2]float64{1.6, 4})
	leases := span[0] + g.random.Float64()*(span[1]-span[0])
	if wait := time.Duration(leases * float64(g.Lease())).Round(time.Millisecond); wait > 0 {
		g.Steps = append(g.Steps, Step{Verb: Wait, Time: wait})
	}
}
