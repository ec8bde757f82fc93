package sequence

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Cluster is a simulated or real cluster on which a sequence runs. Nodes are numbered from 1.
type Cluster interface {
	// Find returns the node that is Leader, Owner or Primary now, or 0 if none is.
	Find(role Target) int
	// Do carries an action out. An action that does not apply, such as the start of a running node,
	// has no effect. The error of an administrator's action wraps ErrRefused if the cluster has
	// refused it or has not answered. Any other error is a failure of the test.
	Do(a Action) error
}

// ErrRefused means that the cluster has not accepted an administrator's action.
var ErrRefused = errors.New("not accepted")

// Action is a step whose targets are resolved.
type Action struct {
	Verb    Verb
	Group   int
	Network int
	Nodes   []int // in rising order
}

func (a Action) String() string {
	step := Step{Verb: a.Verb, Group: a.Group, Network: a.Network}
	for _, n := range a.Nodes {
		step.Targets = append(step.Targets, Node(n))
	}
	return step.String()
}

// Parts returns an action for each node, or the action itself if it has no nodes.
func (a Action) Parts() (parts []Action) {
	if len(a.Nodes) == 0 {
		return []Action{a}
	}
	for _, n := range a.Nodes {
		parts = append(parts, Action{a.Verb, a.Group, a.Network, []int{n}})
	}
	return parts
}

// Ends reports whether the action undoes one of the Parts of an earlier action.
func (a Action) Ends(part Action) bool {
	d, _ := lookUp(part.Verb)
	return d.undo == a.Verb && a.Group == part.Group && a.Network == part.Network && (len(a.Nodes) == 0 || slices.Contains(a.Nodes, part.Nodes[0]))
}

// undoLeases is for how many leases the cluster may refuse an administrator after the last fault.
// A minute is added for the timeouts that do not depend on the lease.
const undoLeases = 20

// Run carries out the steps, and then undoes all that they have left behind. It does nothing else
// to help the cluster recover. Each action is passed to log.
func Run(s Sequence, c Cluster, log func(format string, args ...any)) error {
	r := &runner{Shape: s.Shape, cluster: c, log: log, begun: time.Now()}
	for _, step := range s.Steps {
		if step.Verb == Wait {
			time.Sleep(step.Time)
			continue
		}
		a, possible := r.resolve(step)
		if !possible {
			continue
		}
		if err := r.do(a); err != nil && !errors.Is(err, ErrRefused) {
			return err
		}
	}
	return r.undoAll()
}

type runner struct {
	Shape
	cluster Cluster
	log     func(format string, args ...any)
	begun   time.Time
	actions int      // so far
	last    []int    // the nodes that Same stands for
	pending []Action // the actions whose effect may last, each with at most one node
}

// resolve turns a step into an action. It returns false if no node is left for it.
func (r *runner) resolve(step Step) (Action, bool) {
	a := Action{Verb: step.Verb, Group: step.Group, Network: step.Network}
	for _, t := range step.Targets {
		a.Nodes = append(a.Nodes, r.nodesOf(t)...)
	}
	slices.Sort(a.Nodes)
	a.Nodes = slices.DeleteFunc(slices.Compact(a.Nodes), func(n int) bool { return r.beyondPromise(a.Verb, n) })
	d, _ := lookUp(step.Verb)
	switch {
	case d.nodes == noNode:
		return a, true
	case len(a.Nodes) == 0 || d.nodes == twoNodes && len(a.Nodes) < 2:
		return a, false
	case d.nodes == oneNode:
		a.Nodes = a.Nodes[:1]
	case d.nodes == twoNodes:
		a.Nodes = a.Nodes[:2]
	}
	r.last = a.Nodes
	return a, true
}

// nodesOf resolves a target. Node 1 stands in for a role that no node has.
func (r *runner) nodesOf(t Target) []int {
	switch t {
	case All:
		all := make([]int, r.Nodes)
		for i := range all {
			all[i] = i + 1
		}
		return all
	case Same:
		return r.last
	case Follower:
		return []int{r.cluster.Find(Leader)%r.Nodes + 1}
	case Leader, Owner, Primary:
		return []int{cmp.Or(r.cluster.Find(t), 1)}
	}
	n, _ := numberUpTo(string(t), r.Nodes)
	return []int{n}
}

// beyondPromise reports whether a verb would leave a node with neither a working clusd nor a
// working guardian. Only a watchdog can stop the resources of such a node: see
// docs/reference/safety-limits.md. The sweep does replace a hung guardian after clusd was killed,
// but it needs most of a lease for that.
func (r *runner) beyondPromise(v Verb, node int) bool {
	inForce := func(other Verb) bool {
		return slices.ContainsFunc(r.pending, func(a Action) bool { return a.Verb == other && slices.Contains(a.Nodes, node) })
	}
	switch v { //nolint:exhaustive // the others leave one of the two working
	case Pause:
		return inForce(HangGuardian)
	case Kill:
		return inForce(HangGuardian) && r.actions > 1
	case HangGuardian, KillGuardian:
		return inForce(Pause) || inForce(Kill)
	}
	return false
}

func (r *runner) do(a Action) error {
	at := time.Since(r.begun).Seconds()
	err := r.cluster.Do(a)
	r.record(a)
	r.actions++
	if err != nil {
		r.log("%8.3f %s: %s", at, a, strings.ReplaceAll(err.Error(), "\n", "; "))
		return fmt.Errorf("%s: %w", a, err)
	}
	r.log("%8.3f %s", at, a)
	return nil
}

// record updates r.pending. An administrator's action stays there even after it was undone,
// because a request without an answer may take effect later than its opposite.
func (r *runner) record(a Action) {
	r.pending = slices.DeleteFunc(r.pending, func(earlier Action) bool { return a.Ends(earlier) && !earlier.Verb.ByAdministrator() })
	if a.Verb.Lasts() {
		r.pending = append(r.pending, a.Parts()...)
	}
}

// undoAll undoes the pending actions in the order of the vocabulary.
func (r *runner) undoAll() error {
	var undos []Action
	for _, d := range vocabulary {
		for _, a := range r.pending {
			if a.Verb != d.verb {
				continue
			}
			undo := Action{Verb: d.undo, Group: a.Group, Network: a.Network}
			if opposite, _ := lookUp(d.undo); opposite.nodes != noNode {
				undo.Nodes = a.Nodes
			}
			if !slices.ContainsFunc(undos, func(other Action) bool { return other.String() == undo.String() }) {
				undos = append(undos, undo)
			}
		}
	}
	for _, undo := range undos {
		if err := r.insist(undo); err != nil {
			return err
		}
	}
	return nil
}

// insist repeats an action while the cluster is recovering and refuses it.
func (r *runner) insist(a Action) error {
	lease := r.Lease()
	for limit := time.Now().Add(time.Minute + undoLeases*lease); ; time.Sleep(lease) {
		if err := r.do(a); !errors.Is(err, ErrRefused) || time.Now().After(limit) {
			return err
		}
	}
}
