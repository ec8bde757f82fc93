package fencing

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// The simulation runs the rules of Record and failover.Step against a model of machines, leases
// and devices. Nodes hang, return and restart. Agents are slow, fail and outlive their nodes. The
// planner gets confirmations arbitrarily late, as it may after a change of leader.

const (
	simNodes = 3
	simLimit = 40 // Attempt.Limit in steps
)

// The rules that TestEveryRuleIsNeeded disables.
const (
	ruleHold        = "the target is held down during an attempt"
	ruleLimit       = "an attempt is abandoned only after its limit"
	ruleIncarnation = "a confirmation names its incarnation"
	ruleOff         = "only a power-off is confirmed"
)

// agentRun is an attempt as its node sees it.
type agentRun struct {
	id          uint64
	by          failover.Place
	target      uint32
	incarnation uint64 // of the target at the beginning
	began       int
	stage       int // 0: "off" may take effect, 1: to be confirmed, 2: to be ended
}

type world struct {
	*rand.Rand
	without string
	now     int
	index   uint64
	nodes   nodeStates
	records [simNodes + 1]Record
	began   map[uint64]int // by attempt
	runs    []*agentRun

	plan     failover.State
	pending  []failover.Event // confirmations that the planner has not stepped
	writer   failover.Place   // the incarnation that has the disk mounted, whatever the cluster believes
	released int              // confirmations that have released the disk
	err      error
}

func newWorld(seed uint64, without string) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), without: without, began: map[uint64]int{}}
	group, disk := failover.DefaultGroup(), failover.DefaultResource()
	group.Name, group.Online, disk.Name, disk.Group, disk.Online = "g", true, "disk", "g", true
	c := &failover.Config{
		Cluster: failover.DefaultCluster(), Nodes: map[uint32]*failover.NodeConfig{},
		Groups: map[string]*failover.GroupConfig{"g": &group}, Resources: map[string]*failover.ResourceConfig{"disk": &disk},
	}
	for n := uint32(1); n <= simNodes; n++ {
		c.Nodes[n] = &failover.NodeConfig{Name: fmt.Sprint("n", n)}
		w.nodes = append(w.nodes, registry.NodeState{Node: n})
	}
	w.step(failover.Event{Kind: failover.EventConfig, Config: c})
	return w
}

// step passes an event to the planner and carries out the actions.
func (w *world) step(e failover.Event) {
	e.At = time.Duration(w.now) * time.Second
	for _, a := range failover.Step(&w.plan, e) {
		result := failover.Event{Kind: failover.EventResult, Resource: a.Resource, Number: a.Number, Node: a.Place.Node, Incarnation: a.Place.Incarnation}
		switch a.Kind { //nolint:exhaustive // the others do nothing to the disk
		case failover.ActionOnline:
			if w.writer.Node != 0 && w.writer != a.Place {
				w.err = errors.Join(w.err, fmt.Errorf("the disk starts on %v while %v writes to it", a.Place, w.writer))
			}
			w.writer, result.Outcome = a.Place, failover.OutcomeOnline
			w.step(result)
		case failover.ActionOffline, failover.ActionTerminate:
			w.kill(a.Place.Node)
			result.Outcome = failover.OutcomeStopped
			w.step(result)
		}
	}
}

func (w *world) kill(node uint32) {
	if w.writer.Node == node {
		w.writer = failover.Place{}
	}
}

func (w *world) waitsFor(node uint32) bool { return w.plan.Live.Resources["disk"].Writer == node }

// join gives a node a new incarnation. Its guardian has stopped all resources before.
func (w *world) join(n *registry.NodeState) {
	if n.Up || len(w.records[n.Node].Open) > 0 && w.without != ruleHold {
		return
	}
	w.kill(n.Node)
	w.index++
	n.Up, n.Incarnation = true, w.index
	w.step(failover.Event{Kind: failover.EventNodeUp, Node: n.Node, Incarnation: n.Incarnation})
}

// lose declares a node Down that hangs with its disk mounted. One node always stays Up.
func (w *world) lose(n *registry.NodeState) {
	if !n.Up || !slices.ContainsFunc(w.nodes, func(o registry.NodeState) bool { return o.Up && o.Node != n.Node }) {
		return
	}
	n.Up = false
	w.step(failover.Event{Kind: failover.EventNodeDown, Node: n.Node, Incarnation: n.Incarnation, Expired: true, Writes: []string{"disk"}})
}

func (w *world) begin(by, target registry.NodeState) {
	w.index++
	a, r := Attempt{ID: w.index, By: failover.Place{Node: by.Node, Incarnation: by.Incarnation}}, &w.records[target.Node]
	requested := r.Requested && r.Incarnation == target.Incarnation
	if !r.begin(a, target, w.nodes, w.waitsFor(target.Node)) {
		return
	}
	if !by.Up || by.Node == target.Node || !requested && (target.Up || !w.waitsFor(target.Node)) {
		w.err = fmt.Errorf("%+v fences %+v without cause", by, target)
	}
	w.began[a.ID] = w.now
	w.runs = append(w.runs, &agentRun{id: a.ID, by: a.By, target: target.Node, incarnation: target.Incarnation, began: w.now})
}

// advance takes a run one stage further, and reports whether it is over. The agent of a node that
// is Down may still act, but the node commits nothing.
func (w *world) advance(x *agentRun) (over bool) {
	r, target := &w.records[x.target], w.nodes[x.target-1]
	switch x.stage++; {
	case x.stage == 1 && w.now <= x.began+simLimit && w.IntN(4) > 0:
		if target.Incarnation != x.incarnation {
			w.err = fmt.Errorf("an off for incarnation %d hits %+v", x.incarnation, target)
		}
		w.kill(x.target)
	case x.stage == 1 && w.without != ruleOff:
		x.stage = 2
	case x.stage == 1:
	case !w.nodes.up(x.by):
		return true
	case x.stage == 2:
		if r.confirm(x.id, target, "bmc") {
			w.pending = append(w.pending, failover.Event{Kind: failover.EventFenced, Node: x.target, Incarnation: r.Incarnation})
		}
	default:
		r.end(x.id)
		return true
	}
	return false
}

func (w *world) deliver() {
	e := w.pending[0]
	if w.pending = w.pending[1:]; w.without == ruleIncarnation {
		e.Incarnation = w.nodes[e.Node-1].Incarnation
	}
	waited := w.waitsFor(e.Node)
	if w.step(e); waited && !w.waitsFor(e.Node) {
		w.released++
	}
}

func (w *world) abandon(r *Record) {
	if len(r.Open) > 0 && (w.now > w.began[r.Open[0].ID]+simLimit || w.without == ruleLimit) {
		r.abandon(r.Open[0].ID)
	}
}

// tick makes one random move. Without faults, nodes neither fail nor return.
func (w *world) tick(faults bool) {
	w.now++
	n := &w.nodes[w.IntN(simNodes)]
	switch p := w.IntN(100); {
	case p < 15 && faults:
		w.join(n)
	case p < 25 && faults:
		w.lose(n)
	case p < 27 && faults:
		w.records[n.Node].request(*n, w.nodes)
	case p < 60:
		w.begin(w.nodes[w.IntN(simNodes)], *n)
	case p < 85 && len(w.runs) > 0:
		if i := w.IntN(len(w.runs)); w.advance(w.runs[i]) {
			w.runs = slices.Delete(w.runs, i, i+1)
		}
	case p >= 97 && len(w.pending) > 0:
		w.deliver()
	default:
		w.abandon(&w.records[n.Node])
	}
}

func (w *world) run() error {
	for w.now < 500 && w.err == nil {
		w.tick(true)
	}
	for w.err == nil && w.plan.Live.Resources["disk"].Writer != failover.NodeNone {
		if w.tick(false); w.now > 20_000 {
			return errors.New("the disk still waits, although the faults have ended")
		}
	}
	return w.err
}

func TestSimulation(t *testing.T) {
	released := 0
	for seed := range uint64(200) {
		w := newWorld(seed, "")
		if err := w.run(); err != nil {
			t.Fatalf("seed %d, step %d: %v", seed, w.now, err)
		}
		released += w.released
	}
	if released < 100 {
		t.Errorf("fencing has released the disk only %d times", released)
	}
}

func TestEveryRuleIsNeeded(t *testing.T) {
	for _, rule := range []string{ruleHold, ruleLimit, ruleIncarnation, ruleOff} {
		var err error
		for seed := uint64(0); seed < 200 && err == nil; seed++ {
			err = newWorld(seed, rule).run()
		}
		if err == nil {
			t.Errorf("nothing fails without the rule that %s", rule)
		}
	}
}
