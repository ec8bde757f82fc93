//go:build long

package postgresql

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"clusd/internal/api/timing"
	"clusd/internal/testkit/sequence"
)

// TestNetworkRounds is TestRandom with the default timing, one network or two, and faults of
// switch ports, firewalls and disks.
func TestNetworkRounds(t *testing.T) {
	playRounds(t, options{timing: timing.Standard, networks: sequence.MaxNetworks}, 8, 0)
}

// drawWithNetworks puts a round of draw before, into or after a fault of the infrastructure.
func drawWithNetworks(seed uint64, shape sequence.Shape) sequence.Sequence {
	random := rand.New(rand.NewPCG(seed, 4))
	targets := []sequence.Target{sequence.Primary, sequence.All, sequence.Node(1 + random.IntN(shape.Nodes))}
	fault := sequence.Step{Targets: []sequence.Target{targets[random.IntN(len(targets))]}}
	undo := sequence.Step{Targets: []sequence.Target{sequence.All}}
	ofPorts := []sequence.Verb{
		sequence.Unplug, sequence.Unplug, sequence.DeadPort, sequence.DeadPort, sequence.LossyPort, sequence.MTUHole, sequence.BlockUDP,
	}
	switch choice := random.IntN(len(ofPorts) + 2); choice {
	case len(ofPorts):
		fault.Verb, undo.Verb = sequence.BlockConnections, sequence.AllowConnections
	case len(ofPorts) + 1:
		fault.Verb, undo.Verb = sequence.SlowDisk, sequence.RepairDisk
	default:
		fault.Verb, undo.Verb = ofPorts[choice], sequence.RepairPort
		fault.Network = []int{1, 1, shape.Networks}[random.IntN(3)]
		undo.Network = fault.Network
	}
	lease := shape.Lease()
	wait := sequence.Step{Verb: sequence.Wait, Time: []time.Duration{lease / 2, 2 * lease, 5 * lease}[random.IntN(3)]}
	s := draw(seed, shape, lease)
	switch {
	case s.Steps[0].Verb == sequence.Wipe: // it must stay the first fault
		s.Steps = append(s.Steps, fault, wait)
	case random.IntN(2) == 0:
		s.Steps = slices.Insert(s.Steps, 0, fault, wait)
	default:
		s.Steps = slices.Insert(s.Steps, 0, fault, wait, undo, sequence.Step{Verb: sequence.Wait, Time: 2 * lease})
	}
	return s
}
