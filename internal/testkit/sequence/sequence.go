// Package sequence is the vocabulary of faults that drives both the simulation and real nodes.
//
// A sequence is one line of text, so one that has failed can be pasted into a regression test:
//
//	nodes=3 timing=standard: cut owner; wait 2s; hang-guardian same; wait 15s
//
// [Draw] makes a sequence from a seed, and [Run] carries it out on a [Cluster].
package sequence

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/timing"
)

// Limits of a sequence.
const (
	MaxNodes    = 64
	MaxNetworks = 2
	Groups      = 3 // every cluster has this many groups, and one promotable clone
	maxWait     = time.Hour
)

// Sequence is a cluster and what happens to it.
type Sequence struct {
	Shape
	Steps []Step
}

// Shape describes a cluster.
type Shape struct {
	Nodes   int
	Witness Witness
	Timing  string // the name of a timing profile

	// Networks is the number of networks. With 0, real nodes have two and the simulation has one, and
	// no step concerns a switch port, a firewall or a copied node.
	Networks int
}

// Lease returns the length of the run lease, or 0 for an unknown timing.
func (s Shape) Lease() time.Duration {
	values, _ := timing.Profile(s.Timing)
	return time.Duration(values.SameSubnetDelay*values.SameSubnetThreshold) * time.Millisecond
}

// Silence returns how long a node may be silent without losing its resources, as
// docs/guides/operations.md promises.
func (s Shape) Silence() time.Duration {
	return map[string]time.Duration{
		timing.Fast: 200 * time.Millisecond, timing.Standard: 3 * time.Second, timing.Tolerant: 15900 * time.Millisecond,
	}[s.Timing]
}

// Witness is a kind of witness.
type Witness string

// The kinds of witness.
const (
	NoWitness      Witness = ""
	StoreWitness   Witness = "store"   // a directory, share, disk or blob
	MachineWitness Witness = "machine" // a machine that runs `clusd witness`
)

// Step is one verb with its arguments.
type Step struct {
	Verb    Verb
	Group   int // from 1; 0 if the verb takes none
	Network int // likewise
	Targets []Target
	Time    time.Duration // for Wait
}

// Target selects nodes. It is a node's number, counted from 1, or one of the constants.
type Target string

// The targets that are resolved when their step runs.
const (
	Leader   Target = "leader"
	Follower Target = "follower" // the node after the leader
	Owner    Target = "owner"    // of group 1
	Primary  Target = "primary"  // of the clone
	Same     Target = "same"     // the nodes of the last step that had any
	All      Target = "all"
)

// Node returns the target for a node's number.
func Node(number int) Target { return Target(strconv.Itoa(number)) }

// Harmless reports whether all nodes run and reach each other throughout, and no administrator
// acts. Such a sequence must interrupt no resource.
func (s Sequence) Harmless() bool {
	return !slices.ContainsFunc(s.Steps, func(step Step) bool { return !step.Verb.is(harmless) })
}

// String returns the text that Parse reads.
func (s Sequence) String() string {
	steps := make([]string, len(s.Steps))
	for i, step := range s.Steps {
		steps[i] = step.String()
	}
	return s.Shape.String() + ": " + strings.Join(steps, "; ")
}

func (s Shape) String() string {
	text := fmt.Sprint("nodes=", s.Nodes)
	if s.Witness != NoWitness {
		text += " witness=" + string(s.Witness)
	}
	if s.Networks != 0 {
		text += fmt.Sprint(" networks=", s.Networks)
	}
	return text + " timing=" + s.Timing
}

func (s Step) String() string {
	words := []string{string(s.Verb)}
	if s.Group != 0 {
		words = append(words, fmt.Sprint("g", s.Group))
	}
	if s.Network != 0 {
		words = append(words, fmt.Sprint("n", s.Network))
	}
	if len(s.Targets) > 0 {
		targets := make([]string, len(s.Targets))
		for i, t := range s.Targets {
			targets[i] = string(t)
		}
		words = append(words, strings.Join(targets, ","))
	}
	if s.Verb == Wait {
		words = append(words, s.Time.String())
	}
	return strings.Join(words, " ")
}
