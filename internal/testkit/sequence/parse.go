package sequence

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/timing"
)

// Parse reads a sequence. The timing is "fast" unless the text names another.
func Parse(text string) (Sequence, error) {
	head, body, found := strings.Cut(text, ":")
	if !found {
		return Sequence{}, errors.New(`a sequence begins with its cluster, as in "nodes=3: kill 1"`)
	}
	shape, err := parseShape(head)
	if err != nil {
		return Sequence{}, err
	}
	s := Sequence{Shape: shape}
	for part := range strings.SplitSeq(body, ";") {
		words := strings.Fields(part)
		if len(words) == 0 {
			continue
		}
		step, err := shape.parseStep(words)
		if err != nil {
			return Sequence{}, fmt.Errorf("step %q: %w", strings.Join(words, " "), err)
		}
		s.Steps = append(s.Steps, step)
	}
	return s, nil
}

func parseShape(text string) (Shape, error) {
	s := Shape{Timing: timing.Fast}
	for _, word := range strings.Fields(text) {
		key, value, _ := strings.Cut(word, "=")
		switch {
		case key == "nodes":
			s.Nodes, _ = numberUpTo(value, MaxNodes)
		case key == "witness" && (Witness(value) == StoreWitness || Witness(value) == MachineWitness):
			s.Witness = Witness(value)
		case key == "networks" && (value == "1" || value == "2"):
			s.Networks, _ = numberUpTo(value, MaxNetworks)
		case key == "timing" && slices.Contains(timing.Names(), value):
			s.Timing = value
		default:
			return s, fmt.Errorf("%q is not a number of nodes or networks, a kind of witness or a timing profile", word)
		}
	}
	if s.Nodes < 2 {
		return s, fmt.Errorf("a cluster needs nodes=2 to nodes=%d", MaxNodes)
	}
	return s, nil
}

func (s Shape) parseStep(words []string) (Step, error) {
	step, args := Step{Verb: Verb(words[0])}, words[1:]
	next := func() (arg string) {
		if len(args) > 0 {
			arg, args = args[0], args[1:]
		}
		return arg
	}
	d, known := lookUp(step.Verb)
	if !known {
		return step, errors.New("unknown verb")
	}
	if d.has(needsWitness) && s.Witness == NoWitness {
		return step, errors.New("the cluster has no witness")
	}
	if d.has(needsStore) && s.Witness != StoreWitness {
		return step, errors.New("the cluster has no witness store")
	}
	if d.has(needsNetworks) && s.Networks == 0 {
		return step, errors.New("the cluster needs networks=1 or networks=2")
	}
	if d.has(ofPort) {
		number, prefixed := strings.CutPrefix(next(), "n")
		if step.Network, known = numberUpTo(number, s.Networks); !prefixed || !known {
			return step, errors.New("needs a network of this cluster, such as n1")
		}
	}
	if d.has(ofGroup) {
		number, prefixed := strings.CutPrefix(next(), "g")
		if step.Group, known = numberUpTo(number, Groups); !prefixed || !known {
			return step, fmt.Errorf("needs a group from g1 to g%d", Groups)
		}
	}
	var err error
	if d.nodes != noNode {
		if step.Targets, err = s.parseTargets(next(), d.nodes); err != nil {
			return step, err
		}
	}
	if step.Verb == Wait {
		if step.Time, err = time.ParseDuration(next()); err != nil || step.Time < 0 || step.Time > maxWait {
			return step, fmt.Errorf("needs a time of at most %s", maxWait)
		}
	}
	if len(args) > 0 {
		return step, fmt.Errorf("unexpected %q", args[0])
	}
	return step, nil
}

func (s Shape) parseTargets(text string, want arity) ([]Target, error) {
	var targets []Target
	for word := range strings.SplitSeq(text, ",") {
		t := Target(word)
		if _, numbered := numberUpTo(word, s.Nodes); !numbered && !slices.Contains([]Target{Leader, Follower, Owner, Primary, Same, All}, t) {
			return nil, fmt.Errorf("%q is no node of this cluster", word)
		}
		targets = append(targets, t)
	}
	switch {
	case want == oneNode && (len(targets) != 1 || targets[0] == All):
		return nil, errors.New("needs one node")
	case want == twoNodes && (len(targets) != 2 || slices.Contains(targets, All)):
		return nil, errors.New("needs two nodes")
	}
	return targets, nil
}

// numberUpTo reads a number from 1 to limit. It returns 0 and false for any other text.
func numberUpTo(text string, limit int) (int, bool) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > limit {
		return 0, false
	}
	return n, true
}
