package failover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"clusd/conformance/soak"
)

// needsWorld runs groups and clones that need each other. It finishes the pending actions in random
// order, and judges each action by its own record of the nodes and of the relations.
type needsWorld struct {
	rng    *rand.Rand
	s      *State
	trace  []Event
	truth  *Config // no mutant changes it
	now    time.Duration
	runs   map[string]*needsRun
	calm   bool
	blind  func(*State)
	failed error
	log    []string
}

// needsRun is a resource that may be running.
type needsRun struct {
	node     uint32
	healthy  bool // its start has succeeded, and it has neither failed nor been told to stop
	anchors  bool // its start has succeeded, and it has not been told to stop
	resisted bool // a Terminate has failed
	chained  bool // it was healthy when it got a stop that waits for another, and so may never begin
}

const needsNodes = 3

var (
	errEarlyStart = errors.New("starts without its anchor")
	errEarlyStop  = errors.New("stops before a group that needs it")
)

// needsConfig returns a chain of clones, groups beside them, followers, and rules that may
// contradict the relations.
func needsConfig(rng *rand.Rand) *Config {
	c := cloneConfig(needsNodes, 1, rng.IntN(2) == 0)
	addPlainClone(c, "mount")
	addPlainClone(c, "proxy", "mount")
	c.Clones["db"].PromoteByScore, c.Clones["mount"].Notify, c.Clones["proxy"].Notify = true, rng.IntN(2) == 0, rng.IntN(2) == 0
	below := pick(rng, nil, []string{"mount"})
	for n := range c.Nodes {
		c.Groups["g"+itoa(n)].NeedsClones = below
	}
	c.Groups["primary"].NeedsClones = pick(rng, nil, []string{"proxy"}, []string{"db"})
	addPlain(c, "entry", "ip", "name").NeedsClones = pick(rng, []string{"proxy"}, []string{"proxy", "db"})
	addPlain(c, "base", "disk", "server").NeedsClones = pick(rng, nil, []string{"mount"})
	addPlain(c, "tape", "tape").Follows = []string{"base"}
	addPlain(c, "report", "report").Follows = pick(rng, []string{"tape"}, []string{"tape", "base"})
	addPlain(c, "writers", "writers").Follows = pick(rng, []string{"role"}, []string{"primary"})
	plain := []string{"entry", "base", "tape", "report", "writers"}
	for _, name := range plain {
		g := c.Groups[name]
		g.Priority, g.PreferredOwners, g.AutoFailback = pick[uint32](rng, 1000, 2000, 3000), []uint32{1 + rng.Uint32N(needsNodes)}, rng.IntN(2) == 0
	}
	c.Rules = map[string]*RuleConfig{}
	for i := range rng.Uint32N(4) {
		c.Rules[itoa(i)] = &RuleConfig{Type: pick[uint32](rng, RuleSameNode, RuleDifferentNode), Enabled: true, Groups: []string{pick(rng, plain...), pick(rng, plain...)}}
	}
	return c
}

func newNeedsWorld(seed uint64, blind func(*State)) *needsWorld {
	w := &needsWorld{rng: rand.New(rand.NewPCG(seed, 47)), s: &State{}, now: time.Second, runs: map[string]*needsRun{}, blind: blind}
	if w.truth = needsConfig(w.rng); seed%7 == 0 {
		w.s.Most = 4
	}
	w.step(Event{Kind: EventConfig, Config: w.truth})
	w.boot()
	return w
}

func (w *needsWorld) fail(format string, args ...any) {
	w.failed = cmp.Or(w.failed, fmt.Errorf(format, args...))
}

func (w *needsWorld) boot() {
	for n := uint32(1); n <= needsNodes; n++ {
		if !w.s.up(n) {
			w.step(Event{Kind: EventNodeUp, Node: n, Incarnation: uint64(w.now)})
		}
	}
}

func (w *needsWorld) request(r Request) { w.step(Event{Kind: EventRequest, Request: &r}) }

func (w *needsWorld) step(e Event) {
	if w.failed != nil {
		return
	}
	w.now += time.Millisecond
	if e.At = w.now; w.blind != nil && w.s.index != nil {
		w.blind(w.s)
	}
	checked := w.blind == nil && w.rng.IntN(20) == 0
	var before snapshot
	if checked { // the leader changes
		w.s = mustReload(w.s)
		before.records = encodeRecords(w.s)
	}
	w.trace = append(w.trace, frozen(e))
	actions := Step(w.s, e)
	w.log = append(w.log, fmt.Sprintf("%v %s", w.now, w.s.cause))
	if checked {
		w.failed = newChecker().deep(before, e, w.s)
	}
	if w.s.edits > 2000 {
		w.fail("the step does not come to an end")
	}
	for r, run := range w.runs {
		if run.chained && w.s.Live.Resources[r].State == ResourceOnline { // its stop was called off
			run.healthy, run.anchors, run.chained = true, true, false
		}
	}
	for i := range actions {
		w.judge(&actions[i])
	}
}

// anchorsOf returns the resources that a group needs on a node.
func (w *needsWorld) anchorsOf(g string, n uint32) (list []string) {
	c := w.truth.Groups[g]
	for _, name := range c.NeedsClones {
		list = append(list, w.truth.Clones[name].Instances[n])
	}
	for _, id := range sortedKeys(w.truth.Resources) {
		if slices.Contains(c.Follows, id) || slices.Contains(c.Follows, w.truth.Resources[id].Group) {
			list = append(list, id)
		}
	}
	return list
}

func (w *needsWorld) judge(a *Action) {
	if a.Number == 0 && a.Move == nil {
		return
	}
	w.log = append(w.log, fmt.Sprintf("    %s %s/%s on n%d: %s", a.Kind, a.Group, a.Resource, a.Place.Node, a.Reason.Rule))
	switch run := w.runs[a.Resource]; {
	case a.Kind == ActionOnline:
		w.judgeStart(a)
		w.runs[a.Resource] = &needsRun{node: a.Place.Node}
	case run != nil:
		if run.anchors {
			w.judgeStop(a.Resource, run.node)
		}
		run.healthy, run.anchors, run.chained = false, false, run.healthy && len(a.After) > 0
	}
}

// judgeStart checks the first start of a group.
func (w *needsWorld) judgeStart(a *Action) {
	for r := range w.runs {
		if w.truth.Resources[r].Group == a.Group {
			return
		}
	}
	for _, anchor := range w.anchorsOf(a.Group, a.Place.Node) {
		if run := w.runs[anchor]; run == nil || !run.healthy || run.node != a.Place.Node {
			w.fail("%s %w %s", a.Resource, errEarlyStart, anchor)
		}
	}
}

// judgeStop checks the first stop of a resource that has been online.
func (w *needsWorld) judgeStop(anchor string, n uint32) {
	for _, run := range w.runs {
		if run.resisted && run.node == n {
			return
		}
	}
	for _, r := range sortedKeys(w.runs) {
		g := w.truth.Resources[r].Group
		if w.runs[r].node == n && slices.Contains(w.anchorsOf(g, n), anchor) && !w.s.Config.Groups[g].Maintenance && w.s.Live.Resources[r].At != nil {
			w.fail("%s %w: %s", anchor, errEarlyStop, r)
		}
	}
}

// work finishes one action or notice, or else lets time pass. It reports false if nothing is due.
func (w *needsWorld) work() bool {
	if w.failed != nil {
		return false
	}
	var due []Event
	for _, r := range sortedKeys(w.s.Live.Resources) {
		if l := w.s.Live.Resources[r]; l.Op != nil && len(l.Op.After) == 0 && (l.Blocked == "" || w.calm || w.rng.IntN(10) == 0) {
			due = append(due, Event{Kind: EventResult, Resource: r, Number: l.Op.Number, Node: l.Op.Place.Node, Incarnation: l.Op.Place.Incarnation})
		}
	}
	if report, ok := goodReport(w.s); ok {
		due = append(due, report)
	}
	if len(due) == 0 {
		at, ok := w.s.Next()
		if ok = ok && at < w.now+2*time.Hour; ok {
			w.now = max(w.now, at)
			w.step(Event{Kind: EventTick})
		}
		return ok && w.failed == nil
	}
	e := pick(w.rng, due...)
	if e.Kind == EventResult {
		e.Outcome = w.finish(e)
	}
	w.step(e)
	maps.DeleteFunc(w.runs, func(r string, _ *needsRun) bool { return w.s.Live.Resources[r].At == nil }) // chained starts that never began
	if e.Outcome == OutcomeOnline && e.Resource == instanceID(e.Node) {
		w.step(Event{Kind: EventScores, Node: e.Node, Incarnation: e.Incarnation, Scores: map[string]int32{"db": w.rng.Int32N(100)}})
	}
	return w.failed == nil
}

func (w *needsWorld) finish(e Event) Outcome {
	run, kind := w.runs[e.Resource], w.s.Live.Resources[e.Resource].Op.Kind
	switch {
	case !w.calm && w.rng.IntN(12) == 0:
		run.resisted = run.resisted || kind == ActionTerminate
		return OutcomeFailed
	case kind == ActionOnline:
		run.healthy, run.anchors = true, true
		return OutcomeOnline
	}
	delete(w.runs, e.Resource)
	return OutcomeStopped
}

func (w *needsWorld) disturb() {
	n, r, g := 1+w.rng.Uint32N(needsNodes), pick(w.rng, sortedKeys(w.truth.Resources)...), pick(w.rng, sortedKeys(w.truth.Groups)...)
	clone := pick(w.rng, "db", "mount", "proxy")
	switch p := w.rng.IntN(20); {
	case p < 3 && w.runs[r] != nil && w.runs[r].healthy:
		w.runs[r].healthy = false
		w.request(Request{Kind: RequestFailResource, Object: r})
	case p == 3 && w.s.up(n):
		maps.DeleteFunc(w.runs, func(_ string, run *needsRun) bool { return run.node == n })
		w.step(Event{Kind: EventNodeDown, Node: n, Incarnation: w.s.Live.Nodes[n].Incarnation})
	case p < 6:
		w.boot()
	case p == 6:
		w.editFollower()
	default:
		w.request(pick(w.rng,
			Request{Kind: RequestMoveGroup, Object: pick(w.rng, "primary", "base", "entry")}, Request{Kind: RequestMoveGroupTo, Object: g, Node: n},
			Request{Kind: RequestOfflineResource, Object: r}, Request{Kind: RequestRestartResource, Object: r},
			Request{Kind: RequestOnlineGroup, Object: g}, Request{Kind: RequestOnlineGroup, Object: g},
			Request{Kind: RequestPauseNode, Node: n, Drain: w.rng.IntN(3) > 0}, Request{Kind: RequestResumeNode, Node: n},
			Request{Kind: RequestResumeNode, Node: n, Flags: ResumeEx, Value: FailbackImmediate}, Request{Kind: RequestLeaveNode, Node: pick(w.rng, n, 0, 0)},
			Request{Kind: RequestGroupMaintenance, Object: g, Value: w.rng.Uint32N(3) / 2}, Request{Kind: RequestOfflineClone, Object: clone},
			Request{Kind: RequestOnlineClone, Object: clone}, Request{Kind: RequestOnlineClone, Object: clone}, Request{Kind: RequestOnlineClone, Object: clone}))
	}
}

// editFollower gives a group other relations, in a configuration event for that group alone.
func (w *needsWorld) editFollower() {
	g, c := w.truth.Groups["report"], w.s.Config.clone()
	g.Follows, g.NeedsClones = pick(w.rng, nil, []string{"tape"}, []string{"entry"}, []string{"role"}), pick(w.rng, nil, []string{"proxy"})
	c.Groups["report"].Follows, c.Groups["report"].NeedsClones = g.Follows, g.NeedsClones
	w.step(Event{Kind: EventConfig, Only: []string{"report"}, Config: &Config{
		Groups: map[string]*GroupConfig{"report": c.Groups["report"]}, Resources: map[string]*ResourceConfig{"report": c.Resources["report"]},
	}})
}

// rest lets all actions succeed, and checks that no move and no wait is left.
func (w *needsWorld) rest() {
	for steps := 0; w.work(); steps++ {
		if steps == 2000 {
			w.fail("the moves do not come to an end")
		}
	}
	for _, g := range w.s.index.groups {
		if l := w.s.Live.Groups[g]; w.s.pending(g) || l.Unmet.soon() {
			w.fail("%s waits for ever: %+v", g, l.Unmet)
		}
	}
}

// recover undoes what clients did, and checks that everything runs and that the cluster can stop.
func (w *needsWorld) recover() {
	for n := uint32(1); n <= needsNodes; n++ {
		if w.s.up(n) && !w.s.available(n) {
			maps.DeleteFunc(w.runs, func(_ string, run *needsRun) bool { return run.node == n })
			w.step(Event{Kind: EventNodeDown, Node: n, Incarnation: w.s.Live.Nodes[n].Incarnation, Clean: true})
		}
		w.boot()
		w.request(Request{Kind: RequestResumeNode, Node: n})
	}
	groups := sortedKeys(w.truth.Groups)
	for _, g := range groups {
		w.request(Request{Kind: RequestGroupMaintenance, Object: g})
	}
	for _, g := range groups {
		w.rest()
		w.request(Request{Kind: RequestOnlineGroup, Object: g, Flags: OnlineGroupIgnoreAffinity})
	}
	w.rest()
	for _, r := range sortedKeys(w.truth.Resources) {
		if run := w.runs[r]; run == nil || !run.healthy {
			w.fail("in the end, %s does not run", r)
			return
		}
	}
	for _, r := range sortedKeys(w.truth.Resources) {
		n := w.runs[r].node
		if slices.ContainsFunc(w.anchorsOf(w.truth.Resources[r].Group, n), func(anchor string) bool { return w.runs[anchor].node != n }) {
			w.fail("in the end, %s is not with its anchors", r)
		}
	}
	w.failed = cmp.Or(w.failed, checkLosses(w.s))
	w.request(Request{Kind: RequestShutdown})
	if w.rest(); len(w.runs) > 0 {
		w.fail("after the shutdown, %v still run", sortedKeys(w.runs))
	}
}

func (w *needsWorld) run() error {
	for range 40 {
		for range w.rng.IntN(16) {
			w.work()
		}
		w.disturb()
	}
	if w.calm = true; w.blind == nil {
		w.rest()
		w.failed = cmp.Or(w.failed, checkLosses(w.s))
		w.recover()
	}
	return w.failed
}

// TestRelationsSimulation checks that groups start after their anchors and stop before them, and
// that all moves and waits end.
func TestRelationsSimulation(t *testing.T) {
	t.Parallel()
	for seed := range soak.Rounds(t, 16, 5000) {
		w := newNeedsWorld(uint64(seed), nil)
		if err := w.run(); err != nil {
			for _, line := range w.log[max(len(w.log)-40, 0):] {
				t.Log(line)
			}
			for _, g := range sortedKeys(w.s.Config.Groups) {
				l := w.s.Live.Groups[g]
				t.Logf("%s is %s on n%d: %s", g, groupStateName(l.State), l.Owner, l.WaitsFor())
			}
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// TestRelationsMutants shows that the simulation notices each missing rule.
func TestRelationsMutants(t *testing.T) {
	for name, m := range map[string]struct {
		blind func(*State)
		want  error
	}{
		"a group ignores its clones":            {func(s *State) { s.Config.Groups["entry"].NeedsClones = nil }, errEarlyStart},
		"a follower ignores its leader":         {func(s *State) { s.Config.Groups["writers"].Follows = nil }, errEarlyStart},
		"an instance does not wait for groups":  {func(s *State) { clear(s.index.needers) }, errEarlyStop},
		"a leader does not wait for a follower": {func(s *State) { clear(s.index.followers) }, errEarlyStop},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 200) {
				if errors.Is(newNeedsWorld(seed, m.blind).run(), m.want) {
					return
				}
			}
			t.Error("200 seeds went well without the rule")
		})
	}
}
