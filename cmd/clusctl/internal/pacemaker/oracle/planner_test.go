//go:build system || long

package oracle

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/failover"
	"clusd/internal/api/clones"
)

// patience is how long the planner may wait for its timers. It is less than RetryPeriodOnFailure.
const patience = 30 * time.Minute

// planner runs failover.Step with nodes on which every action succeeds, in a random order.
type planner struct {
	t       *testing.T
	random  *rand.Rand
	state   *failover.State
	running placement

	tasks   []*task          // unfinished
	done    map[uint64]bool  // the numbers of finished actions
	notices map[string]int   // by clone: the number of the notice that was sent last
	clock   int              // counts the beginnings and ends of tasks
	spans   map[action]*task // the first task of each action of the present transition
	record  *transition
	reasons []string
}

// task is work for a node.
type task struct {
	action
	after      map[string]uint64
	result     failover.Event
	begin, end int
}

func newPlanner(t *testing.T, r *rand.Rand) *planner {
	t.Helper()
	return &planner{t: t, random: r, state: &failover.State{}, running: placement{}, done: map[uint64]bool{}, notices: map[string]int{}}
}

// start starts all nodes with a configuration.
func (p *planner) start(c *cib, config *failover.Config) *transition {
	events := []failover.Event{{Kind: failover.EventConfig, Config: config}}
	for _, kind := range []failover.EventKind{failover.EventNodeUp, failover.EventScores, failover.EventChecked} {
		for _, n := range nodes {
			e := failover.Event{Kind: kind, Node: nodeID(n), Incarnation: 1}
			if kind == failover.EventScores {
				e.Scores = map[string]int32{primaryClone: c.scores[n]}
			}
			events = append(events, e)
		}
	}
	return p.play(events...)
}

func (p *planner) undergo(e event) *transition {
	node := nodeID(e.node)
	request := failover.Request{ID: "request", Node: node}
	switch e.kind {
	case nodeLoss:
		p.running = p.running.only(func(r replica) bool { return r.node != e.node })
		return p.play(failover.Event{Kind: failover.EventNodeDown, Node: node, Incarnation: 1})
	case failure:
		id := e.resource
		if k := p.state.Config.Clones[id]; k != nil {
			id = k.Instances[node]
		}
		return p.play(failover.Event{
			Kind: failover.EventHealth, Node: node, Incarnation: 1, Resource: id, Number: p.state.Live.Resources[id].Run, Outcome: failover.OutcomeFailed,
		})
	case drain:
		request.Kind, request.Drain = failover.RequestPauseNode, true
	case shutdown:
		request.Kind = failover.RequestLeaveNode
	case switchover:
		request.Kind, request.Object = failover.RequestMoveGroupTo, p.state.Config.Resources[clones.RoleName(primaryClone)].Group
	case coldStart:
	}
	return p.play(failover.Event{Kind: failover.EventRequest, Request: &request})
}

// play applies events, and finishes all the work that follows.
func (p *planner) play(events ...failover.Event) *transition {
	const maxSteps = 2000
	spans := map[action]*task{}
	p.spans, p.reasons = spans, nil
	p.record = &transition{lists: map[action]lists{}, before: func(first, second action) bool { return spans[first].end < spans[second].begin }}
	for _, e := range events {
		p.step(e)
	}
	limit := p.state.Now + patience
	for range maxSteps {
		ready := slices.DeleteFunc(slices.Clone(p.tasks), func(x *task) bool { return x.begin == 0 })
		next, timer := p.state.Next()
		switch {
		case timer && (len(ready) == 0 && next < limit || next < p.state.Now+time.Second && p.random.IntN(3) == 0):
			p.step(failover.Event{Kind: failover.EventTick, At: next})
		case len(ready) > 0:
			p.finish(pick(p.random, ready...))
		default:
			p.running = p.record.after(p.running)
			return p.record
		}
	}
	p.t.Fatalf("the planner does not come to rest:\n%s", strings.Join(p.reasons, "\n"))
	return nil
}

func (p *planner) finish(x *task) {
	p.clock++
	x.end, p.tasks = p.clock, slices.DeleteFunc(p.tasks, func(other *task) bool { return other == x })
	p.done[x.result.Number] = true
	p.step(x.result)
}

func (p *planner) step(e failover.Event) {
	e.At = max(e.At, p.state.Now)
	for _, a := range failover.Step(p.state, e) {
		p.reasons = append(p.reasons, strings.Join([]string{string(a.Kind), a.Resource + a.Group, a.Text, a.Reason.Rule}, " "))
		if a.Kind == failover.ActionOnline || a.Kind == failover.ActionOffline || a.Kind == failover.ActionTerminate {
			p.order(&a)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.state.Live.Clones)) {
		if t := p.state.Live.Clones[name].Transition; t != nil && p.notices[name] != int(t.Number) {
			p.notices[name] = int(t.Number)
			p.notify(name, t)
		}
	}
	for _, x := range p.tasks {
		if x.begin == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(x.after)), func(n uint64) bool { return !p.done[n] }) {
			p.clock++
			x.begin = p.clock
		}
	}
}

func (p *planner) order(a *failover.Action) {
	r := p.state.Config.Resources[a.Resource]
	x := &task{after: a.After, result: failover.Event{
		Kind: failover.EventResult, Node: a.Place.Node, Incarnation: a.Place.Incarnation, Resource: a.Resource, Number: a.Number, Outcome: failover.OutcomeStopped,
	}}
	x.replica, x.operation = replica{r.Name, nodes[a.Place.Node-1]}, map[bool]string{false: stop, true: demote}[r.Role]
	if r.Clone != "" {
		x.resource = r.Clone
	}
	if a.Kind == failover.ActionOnline {
		x.result.Outcome, x.operation = failover.OutcomeOnline, map[bool]string{false: start, true: promote}[r.Role]
	}
	p.add(x, a.Notice)
}

func (p *planner) notify(clone string, t *failover.Transition) {
	for _, to := range t.Pending {
		p.add(&task{
			action: action{replica{clone, nodes[to.Place.Node-1]}, string(t.Operation), map[bool]string{false: "pre", true: "post"}[t.Done]},
			result: failover.Event{Kind: failover.EventNotified, Node: to.Place.Node, Incarnation: to.Place.Incarnation, Resource: to.Resource, Number: t.Number},
		}, &t.Notice)
	}
}

func (p *planner) add(x *task, n *failover.Notice) {
	p.tasks, p.record.actions = append(p.tasks, x), append(p.record.actions, x.action)
	if p.spans[x.action] != nil {
		return
	}
	p.spans[x.action] = x
	if announced, ok := p.record.lists[action{x.replica, x.operation, "pre"}]; ok && n == nil {
		p.record.lists[x.action] = announced // a Terminate has no notice, so the node reuses the last one
	}
	if n == nil || n.Change == nil {
		return
	}
	c := n.Change
	p.record.lists[x.action] = lists{}
	for i, ids := range [][]uint32{c.Active, c.Promoted, c.Demote, c.Stop, c.Start, c.Promote} {
		var names []string
		for _, id := range slices.Sorted(slices.Values(ids)) {
			names = append(names, nodes[id-1])
		}
		p.record.lists[x.action][listNames[i]] = strings.Join(names, " ")
	}
}
