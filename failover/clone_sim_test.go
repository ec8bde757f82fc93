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

// cloneWorld simulates nodes that run the agent of one clone. It keeps its own record of what runs
// and what is promoted, which no report changes.
type cloneWorld struct {
	rng    *rand.Rand
	s      *State
	trace  []Event
	now    time.Duration
	queue  []cloneEvent // sorted by time
	nodes  map[uint32]*cloneNode
	max    int
	calm   bool // no more faults
	blind  func(*State)
	failed error
	log    []string

	record     bool // the type keeps a record
	disk       bool // with record: it is a replicated disk
	declined   int
	promotions int
	history    cloneHistory
	data       cloneData
}

type cloneEvent struct {
	at time.Duration
	do func()
}

// cloneNode is what really happens on a node.
type cloneNode struct {
	incarnation uint64
	up, cut     bool // a node that is cut off keeps running until it is declared down
	row         Row
	latest      map[string]uint64 // the action that each resource is carrying out
	runs        map[string]uint64 // the Online action of each running resource
	primary     string            // the role that has promoted the instance
	notice      uint64
}

const cloneNodes = 4

var errPrimaries = errors.New("too many primaries")

// frozen returns an event that later changes of its configuration do not affect.
func frozen(e Event) Event {
	if e.Config != nil {
		e.Config = new(e.Config.clone())
	}
	return e
}

func instanceID(n uint32) string { return "i" + itoa(n) }

// cloneConfig returns a promotable clone with an address that follows its primary. With several
// primaries, each instance has a role in its group.
func cloneConfig(nodes uint32, promotedMax int, notify bool) *Config {
	c := &Config{
		Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{}, Groups: map[string]*GroupConfig{}, Resources: map[string]*ResourceConfig{},
		Clones: map[string]*CloneConfig{"db": {Name: "db", PromotedMax: promotedMax, Notify: notify, Instances: map[uint32]string{}}},
	}
	c.Cluster.Chains, c.Cluster.RuleMoves, c.Cluster.QuarantineThreshold = true, true, 0
	for n := uint32(1); n <= nodes; n++ {
		c.Nodes[n] = &NodeConfig{Name: "n" + itoa(n)}
		c.Clones["db"].Instances[n] = instanceID(n)
		addCloneResource(c, instanceID(n), "g"+itoa(n), false)
		if promotedMax > 1 {
			addCloneResource(c, "role"+itoa(n), "g"+itoa(n), true)
		}
	}
	if promotedMax == 1 {
		addCloneResource(c, "role", "primary", true)
		address := addCloneResource(c, "address", "primary", false)
		address.Clone, address.Providers = "", [][]string{{"role"}}
	}
	return c
}

func addCloneResource(c *Config, id, group string, role bool) *ResourceConfig {
	if c.Groups[group] == nil {
		c.Groups[group] = new(DefaultGroup())
		c.Groups[group].Name, c.Groups[group].Online = group, true
	}
	r := new(DefaultResource())
	r.Name, r.Group, r.Online, r.Clone, r.Role, r.PendingTimeout = id, group, true, "db", role, 20_000
	c.Resources[id] = r
	return r
}

func newCloneWorld(seed uint64) *cloneWorld {
	w := &cloneWorld{rng: rand.New(rand.NewPCG(seed, 39)), s: &State{}, nodes: map[uint32]*cloneNode{}, max: 1, now: time.Second}
	if seed%5 == 0 {
		w.max = 2
	}
	if seed%7 == 0 {
		w.s.Most = 3
	}
	config := cloneConfig(cloneNodes, w.max, seed%3 != 0)
	config.Clones["db"].RepairsPrimary, config.Clones["db"].ReplicasStopFirst = seed%2 == 0, seed%4 == 1
	config.Clones["db"].ComparesReplicas = seed%4 == 2
	config.Clones["db"].PromoteByScore, w.data = true, newCloneData() // until guardData
	w.step(Event{Kind: EventConfig, Config: config})
	for n := uint32(1); n <= cloneNodes; n++ {
		w.nodes[n] = &cloneNode{}
		w.after(2*time.Second, func() { w.boot(n) })
	}
	return w
}

// after schedules something within a time limit.
func (w *cloneWorld) after(limit time.Duration, do func()) {
	e := cloneEvent{w.now + 1 + time.Duration(w.rng.Int64N(int64(limit))), do}
	at, _ := slices.BinarySearchFunc(w.queue, e, func(a, b cloneEvent) int { return cmp.Compare(a.at, b.at) })
	w.queue = slices.Insert(w.queue, at, e)
}

func (w *cloneWorld) faulty(oneIn int) bool { return !w.calm && w.rng.IntN(oneIn) == 0 }

func (w *cloneWorld) fail(format string, args ...any) {
	w.failed = cmp.Or(w.failed, fmt.Errorf(format, args...))
}

func (w *cloneWorld) runFor(d time.Duration) {
	for end := w.now + d; w.failed == nil; {
		tick, ticks := w.s.Next()
		switch {
		case len(w.queue) > 0 && w.queue[0].at <= end && (!ticks || w.queue[0].at < tick):
			e := w.queue[0]
			w.queue, w.now = w.queue[1:], max(w.now, e.at)
			e.do()
		case ticks && tick <= end:
			w.now = max(w.now, tick)
			w.step(Event{Kind: EventTick})
		default:
			w.now = end
			return
		}
	}
}

func (w *cloneWorld) step(e Event) {
	if e.At = w.now; w.blind != nil && w.s.Config.Clones != nil {
		w.blind(w.s)
	}
	checked := w.blind == nil && w.rng.IntN(50) == 0
	var before snapshot
	if checked { // the leader changes
		w.s = mustReload(w.s)
		before.records = encodeRecords(w.s)
	}
	w.trace = append(w.trace, frozen(e))
	actions := Step(w.s, e)
	w.log = append(w.log, fmt.Sprintf("%v %s", w.now, w.s.cause))
	if checked {
		w.failed = cmp.Or(w.failed, newChecker().deep(before, e, w.s))
	}
	if w.s.edits > 2000 {
		w.fail("the step does not come to an end")
	}
	if len(w.log) > 20_000 {
		w.fail("the planner does not come to rest")
	}
	for _, a := range actions {
		if a.Lineage != nil {
			w.data.stored = *a.Lineage
		}
	}
	for _, a := range actions {
		if a.Number != 0 {
			w.log = append(w.log, fmt.Sprintf("    %s %s on n%d: %s", a.Kind, a.Resource, a.Place.Node, a.Reason.Rule))
			w.on(a.Place, func(n *cloneNode) { n.row.Add(a); w.begin(a.Place, n) })
		}
	}
	w.checkNotices()
	w.deliverNotices()
}

// on delivers something to an incarnation at once, unless it is cut off.
func (w *cloneWorld) on(at Place, do func(*cloneNode)) {
	if n := w.nodes[at.Node]; n != nil && n.up && !n.cut && n.incarnation == at.Incarnation {
		do(n)
	}
}

func (w *cloneWorld) report(at Place, e Event) {
	if n := w.nodes[at.Node]; !n.cut {
		e.Node, e.Incarnation = at.Node, at.Incarnation
		w.step(e)
	}
}

func (w *cloneWorld) deliverNotices() {
	t := w.s.cloneLive("db").Transition
	if t == nil {
		return
	}
	for _, to := range t.Pending {
		if n, number := w.nodes[to.Place.Node], t.Number; n.notice < number && !w.faulty(100) {
			n.notice = number
			w.after(time.Second, func() {
				w.reportCrash(to.Place)
				w.report(to.Place, Event{Kind: EventNotified, Resource: to.Resource, Number: number})
			})
		}
	}
}

// begin starts the actions that may begin on a node. Each takes effect first, and ends later.
func (w *cloneWorld) begin(at Place, n *cloneNode) {
	for {
		a, ok := n.row.Next(func(Action) bool { return false })
		if !ok {
			return
		}
		n.latest[a.Resource] = a.Number
		if a.Kind == ActionOnline {
			w.start(at.Node, n, a)
		}
		limit := 3 * time.Second
		if w.faulty(40) {
			limit = time.Minute
		}
		w.after(limit, func() {
			if w.reportCrash(at); n.up && n.incarnation == at.Incarnation && n.latest[a.Resource] == a.Number && !w.declines(at, n, a) {
				w.finish(at, n, a)
			}
		})
	}
}

func isRoleID(id string) bool { return id[0] == 'r' }

func (w *cloneWorld) start(node uint32, n *cloneNode, a Action) {
	n.runs[a.Resource] = a.Number
	if isRoleID(a.Resource) {
		w.checkData(node)
	} else if a.Resource == instanceID(node) {
		w.data.crashed[node] = false
	}
	defer w.write()
	switch {
	case a.Resource[0] == 'i' && a.Resource != instanceID(node):
		w.fail("%s starts on n%d", a.Resource, node)
	case isRoleID(a.Resource) && n.runs[instanceID(node)] != 0, a.Notice != nil && a.Notice.Repair == node:
		n.primary = a.Resource
		w.promotions++
		if primaries := w.primaries(); len(primaries) > w.max {
			w.fail("%w: %v", errPrimaries, primaries)
		}
	}
}

func (w *cloneWorld) primaries() (nodes []uint32) {
	for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
		if w.nodes[id].primary != "" {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// finish ends an action. A stop that fails leaves everything as it is.
func (w *cloneWorld) finish(at Place, n *cloneNode, a Action) {
	e := Event{Kind: EventResult, Resource: a.Resource, Number: a.Number, Outcome: OutcomeStopped}
	instance := a.Resource == instanceID(at.Node)
	switch {
	case a.Kind != ActionTerminate && w.data.crashed[at.Node] && (instance || isRoleID(a.Resource)):
		e.Outcome = OutcomeFailed
	case a.Kind == ActionOnline && (w.faulty(10) || isRoleID(a.Resource) && n.primary != a.Resource):
		e.Outcome = OutcomeFailed
	case a.Kind == ActionOnline:
		if e.Outcome = OutcomeOnline; instance {
			n.primary = "" // a repair has ended
			w.setServer(at.Node, !n.cut)
			w.score(at, w.rng.Int32N(100))
		}
	case n.primary == a.Resource && w.faulty(4), w.faulty(30):
		if e.Outcome = OutcomeNotStopped; a.Kind == ActionOffline {
			e.Outcome = OutcomeFailed
		}
	default:
		if instance && a.Kind == ActionOffline && n.primary != "" && !w.deleted(n.primary) {
			w.fail("%s is taken offline while it is promoted", a.Resource)
		}
		if delete(n.runs, a.Resource); instance || n.primary == a.Resource {
			n.primary = ""
		}
		if instance {
			w.setServer(at.Node, false)
		}
	}
	n.row.End(a, a.Kind.Succeeded(e.Outcome))
	if !w.faulty(50) {
		w.report(at, e)
	}
	w.begin(at, n)
}

func (w *cloneWorld) deleted(r string) bool { return w.s.Config.Resources[r] == nil }

func (w *cloneWorld) score(at Place, score int32) {
	w.report(at, Event{Kind: EventScores, Scores: map[string]int32{"db": score}})
}

func (w *cloneWorld) boot(id uint32) {
	n := w.nodes[id]
	*n = cloneNode{incarnation: uint64(w.now), up: true, row: NewRow(), latest: map[string]uint64{}, runs: map[string]uint64{}}
	w.step(Event{Kind: EventNodeUp, Node: id, Incarnation: n.incarnation})
}

// lose cuts a node off. Its resources run until its lease has expired.
func (w *cloneWorld) lose(id uint32) {
	n := w.nodes[id]
	n.cut = true
	w.after(10*time.Second, func() {
		n.up, n.primary = false, ""
		w.setServer(id, false)
		w.step(Event{Kind: EventNodeDown, Node: id, Incarnation: n.incarnation, Expired: true})
		w.after(time.Minute, func() { w.boot(id) })
	})
}

// disturb causes a fault, sends a request or edits the configuration.
func (w *cloneWorld) disturb() {
	id := 1 + w.rng.Uint32N(cloneNodes)
	n, at := w.nodes[id], Place{id, w.nodes[id].incarnation}
	resource, group := pick(w.rng, sortedKeys(w.s.Config.Resources)...), pick(w.rng, sortedKeys(w.s.Config.Groups)...)
	switch p := w.rng.IntN(20); {
	case p < 8:
		r := pick(w.rng,
			Request{Kind: RequestMoveGroup, Object: "primary"}, Request{Kind: RequestMoveGroupTo, Object: group, Node: id, Flags: MoveQueue},
			Request{Kind: RequestMoveGroupTo, Object: "primary", Node: id}, Request{Kind: RequestOfflineResource, Object: resource},
			Request{Kind: RequestOnlineResource, Object: resource}, Request{Kind: RequestRestartResource, Object: resource},
			Request{Kind: RequestFailResource, Object: resource}, Request{Kind: RequestOnlineGroup, Object: group},
			Request{Kind: RequestPauseNode, Node: id, Drain: true}, Request{Kind: RequestResumeNode, Node: id}, Request{Kind: RequestResumeNode, Node: id},
			Request{Kind: RequestGroupMaintenance, Object: group, Value: w.rng.Uint32N(3) / 2}, Request{Kind: RequestOfflineClone, Object: "db"},
			Request{Kind: RequestOnlineClone, Object: "db"}, Request{Kind: RequestOnlineClone, Object: "db"}, Request{Kind: RequestOnlineClone, Object: "db"})
		w.step(Event{Kind: EventRequest, Request: &r})
	case p < 11:
		w.edit(resource)
	case !n.up || n.cut:
	case p < 13:
		w.lose(id)
	case p < 16:
		w.score(at, w.rng.Int32N(100)-30)
	case n.runs[resource] != 0: // a failed check proves nothing
		w.report(at, Event{Kind: EventHealth, Resource: resource, Number: n.runs[resource], Outcome: OutcomeFailed})
	}
}

// edit changes the configuration as a client can: it adds a second role, deletes a running one,
// or moves a role to another group or clone.
func (w *cloneWorld) edit(resource string) {
	c := w.s.Config.clone()
	if roles := w.s.cloneLive("db").Roles; len(roles) > 0 && !w.deleted(roles[0]) && w.rng.IntN(2) == 0 {
		resource = roles[0]
	}
	r := c.Resources[resource]
	switch p := w.rng.IntN(6); {
	case p == 0:
		c.Clones["db"].Notify = !c.Clones["db"].Notify && !w.record
	case p < 3 || !r.Role:
		addCloneResource(&c, fmt.Sprint("rival", w.now), pick(w.rng, "second", "third"), true)
	case p == 3:
		delete(c.Resources, resource)
	case p == 4:
		r.Clone = pick(w.rng, "db", "other")
	default:
		r.Group = pick(w.rng, sortedKeys(c.Groups)...)
	}
	w.step(Event{Kind: EventConfig, Config: &c})
}

// settle ends the faults, restores the configuration, and checks that the clone recovers.
func (w *cloneWorld) settle() {
	w.calm = true
	w.runFor(3 * time.Minute)
	w.step(Event{Kind: EventConfig, Config: w.keepRecord(cloneConfig(cloneNodes, w.max, w.s.Config.Clones["db"].Notify))})
	w.runFor(3 * time.Minute)
	for id := uint32(1); id <= cloneNodes; id++ {
		w.step(Event{Kind: EventRequest, Request: &Request{Kind: RequestResumeNode, Node: id}})
		w.score(Place{id, w.nodes[id].incarnation}, w.rng.Int32N(100))
	}
	w.step(Event{Kind: EventRequest, Request: &Request{Kind: RequestOnlineClone, Object: "db"}})
	w.runFor(5 * time.Minute)
	if awaited, ok := w.s.awaitedNodes("db"); ok && awaited == nil {
		w.name(1)
		w.runFor(time.Minute)
	}
	for id, n := range w.nodes {
		if n.runs[instanceID(id)] == 0 {
			w.fail("in the end, %s does not run", instanceID(id))
		}
		if w.max == 1 && (n.primary != "") != (n.runs["address"] != 0) {
			w.fail("in the end, the address is not with the primary")
		}
	}
	if l := w.s.cloneLive("db"); len(w.primaries()) != w.max || l.Transition != nil {
		w.fail("in the end, the primaries are %v and the clone is %+v", w.primaries(), l)
	}
	if err := checkLosses(w.s); err != nil {
		w.fail("%v", err)
	}
}

func (w *cloneWorld) run() error {
	for range 60 {
		w.runFor(time.Duration(w.rng.Int64N(int64(12 * time.Second))))
		w.disturb()
		w.disturbData()
	}
	if w.blind == nil && w.failed == nil {
		w.settle()
	}
	return w.failed
}

// TestCloneSimulation checks that a clone never has too many primaries, whatever fails and whatever
// clients change, and that it has its instances and primaries again once the faults end.
func TestCloneSimulation(t *testing.T) {
	t.Parallel()
	promotions := 0
	for seed := range soak.Rounds(t, 30, 5000) {
		w := newCloneWorld(uint64(seed))
		if seed/3%4 != 0 {
			w.guardData()
		}
		if err := w.run(); err != nil {
			for _, line := range w.log[max(len(w.log)-40, 0):] {
				t.Log(line)
			}
			for _, g := range sortedKeys(w.s.Config.Groups) {
				t.Log(whyText(w.s, g))
			}
			t.Fatalf("seed %d: %v", seed, err)
		}
		promotions += w.promotions
	}
	if promotions < 100 {
		t.Errorf("only %d promotions took place", promotions)
	}
}

// TestCloneMutants shows that the simulation notices two primaries when a rule is missing.
func TestCloneMutants(t *testing.T) {
	for name, blind := range map[string]func(*State){
		"roles of one clone ignore each other": func(s *State) {
			if c := s.Config.Clones["db"]; c != nil {
				c.PromotedMax = cloneNodes
			}
		},
		"a failed demote counts as a demotion": func(s *State) {
			for _, r := range slices.Clone(s.cloneLive("db").Roles) {
				if s.Live.Resources[r].Clone.DemoteFailed {
					s.markStopped(r)
				}
			}
		},
		"a deleted role counts as demoted": func(s *State) {
			for _, r := range slices.Clone(s.cloneLive("db").Roles) {
				if s.Config.Resources[r] == nil {
					s.markStopped(r)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 1000) {
				w := newCloneWorld(seed)
				if w.blind = blind; errors.Is(w.run(), errPrimaries) {
					return
				}
			}
			t.Error("1000 seeds went well without the rule")
		})
	}
}
