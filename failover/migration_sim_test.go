package failover

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"clusd/conformance/soak"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
)

// guestWorld simulates a cluster with guests. migration.md lists what it checks.
type guestWorld struct {
	rng    *rand.Rand
	s      *State
	config *Config // as it was at the start
	now    time.Duration
	queue  []cloneEvent // sorted by time
	nodes  map[uint32]*guestNode
	guests map[string]*simGuest

	faults   faultLevel
	parallel int
	edited   bool // migrations may have been forgotten or regrouped, so the limit is not exact
	strict   bool // not even a node's shutdown excuses a reboot
	mutant   func(*State, *Event)

	asked    map[string]uint64   // the probes, by resource, and the tickets that nodes have seen
	requests map[string]*Request // those without an answer
	seen     map[string]int      // how often each situation has occurred
	failed   error
	log      []string
}

// faultLevel says what may go wrong in a run.
type faultLevel int

const (
	noFaults       faultLevel = iota
	harmlessFaults            // migrations fail, but nothing destroys a guest's memory
	allFaults
)

const guestNodes = 3

// guestConfig returns a cluster with some of the kinds of groups that hold guests.
func (w *guestWorld) guestConfig() *Config {
	c := cloneConfig(guestNodes, 1, false)
	delete(c.Resources, "address")
	db := c.Clones["db"]
	db.KeepsRecord, db.PromoteByScore, db.Disk = true, true, true
	c.Cluster.Strays, c.Cluster.Migrations, c.Cluster.MaxMigrations = true, true, uint32(w.parallel)
	add := func(id, group string, providers ...string) *ResourceConfig {
		r := addCloneResource(c, id, group, false)
		r.Clone = ""
		for _, p := range providers {
			r.Providers = append(r.Providers, []string{p})
		}
		return r
	}
	guest := func(id, group string, providers ...string) {
		r := add(id, group, providers...)
		r.Guest, r.Identity, r.Adopts, r.Saves = true, id, true, w.rng.IntN(2) == 0
		w.guests[id] = &simGuest{offer: migration.Offer{Live: true, Quick: true, Freeze: true}, memories: map[string]simMemory{}}
		w.guests[id].frozen = map[Place]int{}
	}
	add("fs", "primary", "role")
	guest("vm-replicated", "primary", "fs")
	kinds := []func(){
		func() {
			guest("vm-live", "live")
			add("ip-live", "live", "vm-live")
			add("side", "live")
		},
		func() {
			add("disk", "quick")
			guest("vm-quick", "quick", "disk")
			add("ip-quick", "quick", "vm-quick")
		},
		func() {
			add("disk2", "two")
			guest("vm-first", "two", "disk2")
			guest("vm-second", "two", pick(w.rng, "disk2", "vm-first"))
		},
		func() {
			guest("vm-needs", "needs")
			c.Groups["needs"].NeedsClones = []string{"db"}
		},
		func() {
			guest("vm-left", "left")
			guest("vm-right", "right")
			c.Rules = map[string]*RuleConfig{"near": {Type: RuleSameNode, Groups: []string{"left", "right"}, Enabled: true}}
		},
		func() {
			guest("vm-back", "back")
			c.Groups["back"].PreferredOwners, c.Groups["back"].AutoFailback = []uint32{1, 2}, true
		},
	}
	for _, i := range w.rng.Perm(len(kinds))[:3] {
		kinds[i]()
	}
	return c
}

func newGuestWorld(seed uint64) *guestWorld {
	w := &guestWorld{
		rng: rand.New(rand.NewPCG(seed, 88)), s: &State{}, now: time.Second, nodes: map[uint32]*guestNode{}, guests: map[string]*simGuest{},
		faults: min(faultLevel(seed%4), allFaults), parallel: 1 + int(seed%3)/2,
		asked: map[string]uint64{}, requests: map[string]*Request{}, seen: map[string]int{},
	}
	if seed%5 == 0 {
		w.s.Most = 3
	}
	w.config = w.guestConfig()
	w.step(Event{Kind: EventConfig, Config: w.config})
	for n := uint32(1); n <= guestNodes; n++ {
		w.nodes[n] = &guestNode{}
		w.after(time.Second, func() { w.boot(n) })
	}
	return w
}

// after schedules something within a time limit.
func (w *guestWorld) after(limit time.Duration, do func()) {
	e := cloneEvent{w.now + 1 + time.Duration(w.rng.Int64N(int64(limit))), do}
	at, _ := slices.BinarySearchFunc(w.queue, e, func(a, b cloneEvent) int { return cmp.Compare(a.at, b.at) })
	w.queue = slices.Insert(w.queue, at, e)
}

func (w *guestWorld) hinders(oneIn int) bool {
	return w.faults >= harmlessFaults && w.rng.IntN(oneIn) == 0
}

func (w *guestWorld) breaks(oneIn int) bool { return w.faults == allFaults && w.rng.IntN(oneIn) == 0 }

func (w *guestWorld) fail(format string, args ...any) {
	w.failed = cmp.Or(w.failed, fmt.Errorf(format, args...))
}

func (w *guestWorld) runFor(d time.Duration) {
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

func (w *guestWorld) step(e Event) {
	if w.failed != nil {
		return
	}
	e.At = w.now
	if w.mutant != nil {
		w.mutant(w.s, &e)
	}
	checked := w.mutant == nil && w.rng.IntN(100) == 0
	var before snapshot
	if checked { // the leader changes
		w.s = mustReload(w.s)
		before.records = encodeRecords(w.s)
	}
	actions := Step(w.s, e)
	w.log = append(w.log, w.now.String()+" "+w.s.cause)
	if checked {
		w.failed = cmp.Or(w.failed, newChecker().deep(before, e, w.s))
	}
	if w.s.edits > 300 || len(w.log) > 30_000 {
		w.fail("the planner does not come to rest")
	}
	w.reviewExcuses()
	for _, a := range actions {
		w.carryOut(a)
	}
	w.answerQuestions()
}

func (w *guestWorld) carryOut(a Action) {
	switch {
	case a.Kind == ActionReply:
		w.answered(a)
	case a.Kind == ActionNote || a.Kind == ActionMoved:
		w.log = append(w.log, "    "+a.Group+": "+a.Text+": "+a.Reason.text())
		w.seen[a.Reason.Rule]++
	case a.Number != 0:
		w.log = append(w.log, fmt.Sprintf("    %s %s on n%d, ticket %t: %s", a.Kind, a.Resource, a.Place.Node, a.Ticket != nil, a.Reason.Rule))
		if w.reachable(a.Place) {
			w.nodes[a.Place.Node].row.Add(a)
			w.begin(a.Place)
		}
	}
}

func (w *guestWorld) request(r Request) {
	r.ID = fmt.Sprint("r", len(w.log))
	w.requests[r.ID] = &r
	w.step(Event{Kind: EventRequest, Request: &r})
}

func (w *guestWorld) answered(a Action) {
	r := w.requests[a.Request]
	delete(w.requests, a.Request)
	w.log = append(w.log, "    reply: "+a.Reason.Rule)
	switch {
	case r == nil:
		w.fail("request %s is answered twice", a.Request)
	case r.Kind == RequestLeaveNode && a.Code == CodeOK:
		at := w.placeOf(r.Node)
		w.after(time.Second, func() { w.powerOff(at, Event{Clean: true}) })
	}
}

// excuse allows the guests to reboot that a fault of a resource can affect.
func (w *guestWorld) excuse(r string) {
	c := w.s.Config.Resources[r]
	for id, g := range w.guests {
		other := w.s.Config.Resources[id]
		usesClone := id == "vm-replicated" || id == "vm-needs"
		g.excused = g.excused || c == nil || other == nil || other.Group == c.Group || c.Clone != "" && usesClone
	}
}

func (w *guestWorld) excuseAll() { w.excuse("") }

// reviewExcuses ends the excuse of each guest whose group is healthy, and excuses those whose node
// must become empty at any price.
func (w *guestWorld) reviewExcuses() {
	s := w.s
	for r, g := range w.guests {
		c, l := s.Config.Resources[r], s.Live.Resources[r]
		if c == nil || !s.up(s.Live.Groups[c.Group].Owner) {
			continue
		}
		group := s.Live.Groups[c.Group]
		v := s.Live.Nodes[group.Owner].Vacate
		forced := v != nil && (v.Kind == MoveLeave || v.Kind == MoveEvict && group.Move == nil && group.Migration == nil)
		switch {
		case forced && !w.strict, !s.Config.Cluster.Migrations, s.unmanaged(r) && l.Ticket != nil && !l.Ticket.moves():
			g.excused = true
		case group.State == GroupOnline && group.Move == nil && l.Offer != nil && g.on == group.Owner && !s.Live.Cluster.Unfinished && !w.edited:
			g.excused = false
		}
	}
}

// disturb sends a request or causes a fault. It prefers the groups and nodes of migrations.
func (w *guestWorld) disturb() {
	r, id := pick(w.rng, sortedKeys(w.guests)...), 1+w.rng.Uint32N(guestNodes)
	for _, other := range sortedKeys(w.guests) {
		if m := w.s.migrationOf(other); m != nil && m.Phase != migration.Waiting && w.rng.IntN(3) == 0 {
			r, id = other, pick(w.rng, m.From, m.To)
		}
	}
	switch {
	case w.s.Config.Resources[r] == nil:
	case w.breaks(4):
		w.destroy(r, w.placeOf(id))
	case w.hinders(6):
		w.hinder(r, w.placeOf(id))
	default:
		w.ask(r, id)
	}
}

// ask sends a request that must cost no guest its memory, unless a node's shutdown fails to migrate it.
func (w *guestWorld) ask(r string, id uint32) {
	g := w.s.Config.Resources[r].Group
	kind := pick(w.rng, migration.Best, migration.Best, migration.Live, migration.Quick)
	move := Request{Kind: RequestMoveGroupTo, Object: g, Node: id, Migration: kind, Flags: pick[uint32](w.rng, 0, MoveQueue, MoveReturnOnError)}
	resume := Request{Kind: RequestResumeNode, Node: id, Value: w.rng.Uint32N(3)}
	online := Request{Kind: RequestOnlineGroup, Object: g, Flags: OnlineGroupSynchronous}
	cancel := Request{Kind: RequestCancelGroup, Object: g}
	w.request(pick(w.rng, move, move, move, resume, resume, resume, resume, online, online, online, cancel, cancel,
		Request{Kind: RequestMoveGroup, Object: g}, Request{Kind: RequestMoveGroup, Object: g},
		Request{Kind: RequestRebalanceGroup, Object: g, Node: id, Value: w.s.Live.Groups[g].Owner},
		Request{Kind: RequestPauseNode, Node: id, Drain: true}, Request{Kind: RequestPauseNode, Node: id, Drain: w.rng.IntN(2) == 0},
		Request{Kind: RequestCancelDrain, Node: id}, Request{Kind: pick(w.rng, RequestEvictNode, RequestLeaveNode), Node: id},
		Request{Kind: RequestOfflineGroup, Object: g, Migration: migration.Quick},
		Request{Kind: RequestOfflineResource, Object: r, Migration: migration.Quick}))
}

// hinder causes a fault that destroys no memory by itself.
func (w *guestWorld) hinder(r string, at Place) {
	switch p := w.rng.IntN(6); {
	case !w.reachable(at):
	case p < 2:
		w.suspect(at, false)
	case p == 2:
		w.lose(at)
	case p == 3 && w.nodes[at.Node].runs["role"] == 0:
		w.after(10*time.Second, func() { w.announce(at, instanceID(at.Node)) })
		w.report(at, Event{Kind: EventScores})
	case p == 4:
		w.after(20*time.Second, func() { w.report(at, Event{Kind: EventAbsent, Resource: r}) })
		w.report(at, Event{Kind: EventStray, Resource: r, Unconfirmed: true})
	case p == 5:
		g := w.s.Config.Resources[r].Group
		if w.s.Live.Groups[g].Migration == nil && w.s.Live.Groups[g].State != GroupOnline {
			w.excuse(r) // saved memory ends with the mode
		}
		w.after(time.Minute, func() { w.request(Request{Kind: RequestGroupMaintenance, Object: g}) })
		w.request(Request{Kind: RequestGroupMaintenance, Object: g, Value: 1})
		if w.idle(r) && w.s.leftAlone(r) && !w.s.Live.Cluster.Unfinished { // an administrator starts and stops it by hand
			w.guests[r].generation++
		}
	}
}

// idle reports whether a guest executes nowhere, and no start of it is under way.
func (w *guestWorld) idle(r string) bool {
	return w.guests[r].on == NodeNone && w.s.Live.Resources[r].At == nil
}

// destroy causes a fault, or sends a request, that may cost a guest its memory.
func (w *guestWorld) destroy(r string, at Place) {
	g := w.s.Config.Resources[r].Group
	member := pick(w.rng, w.s.members(g)...)
	switch p := w.rng.IntN(24); {
	case !w.reachable(at):
	case p < 2:
		w.lose(at)
	case p < 5:
		w.crash(at)
	case p < 7:
		w.suspect(at, true)
	case p < 14:
		w.excuse(r)
		w.request(pick(w.rng, Request{Kind: RequestFailResource, Object: member}, Request{Kind: RequestFailResource, Object: member},
			Request{Kind: RequestRestartResource, Object: member}, Request{Kind: RequestOfflineResource, Object: member},
			Request{Kind: RequestOfflineGroup, Object: g, Migration: migration.None}, Request{Kind: RequestMoveGroup, Object: g, Migration: migration.None}))
	case p < 15:
		w.excuse(instanceID(at.Node))
		w.request(Request{Kind: RequestFailResource, Object: instanceID(at.Node)})
	case p < 20:
		w.startByHand(at)
	case p < 21:
		w.edit(r)
	case p < 22:
		w.earlierLeader()
	case p < 23:
		w.excuse(r)
		w.after(5*time.Second, func() { w.request(Request{Kind: RequestHoldGroup, Object: g, Forget: true}) })
		w.request(Request{Kind: RequestHoldGroup, Object: g})
	default:
		w.coldStart()
	}
}

// startByHand lets each idle guest execute outside of the plan for a moment. The node notices that.
func (w *guestWorld) startByHand(at Place) {
	if !w.reachable(at) {
		return
	}
	for _, r := range sortedKeys(w.guests) {
		if w.s.Config.Resources[r] == nil || !w.idle(r) {
			continue
		}
		w.excuse(r)
		w.guests[r].generation++
		w.after(10*time.Second, func() { w.report(at, Event{Kind: EventAbsent, Resource: r}) })
		w.after(10*time.Second, func() { w.report(at, Event{Kind: EventReadiness, Resource: r}) })
		w.report(at, pick(w.rng, Event{Kind: EventStray, Resource: r}, Event{Kind: EventAbsent, Resource: r, Text: "a copy was stopped"},
			Event{Kind: EventReadiness, Resource: r, Obstacle: &health.Obstacle{Running: true}}))
	}
}

// edit deletes a guest, or moves it to another group.
func (w *guestWorld) edit(r string) {
	c := w.s.Config.clone()
	if c.Resources[r].Group = c.Resources[pick(w.rng, sortedKeys(c.Resources)...)].Group; w.rng.IntN(3) == 0 {
		delete(c.Resources, r)
	}
	w.edited = true
	w.excuseAll()
	w.step(Event{Kind: EventConfig, Config: &c})
}

// earlierLeader drops the fields of migrations from some records, as a leader of an earlier release
// does with those that it writes. Migrations are off for a while.
func (w *guestWorld) earlierLeader() {
	for _, g := range sortedKeys(w.s.Live.Groups) {
		if l := w.s.Live.Groups[g]; w.rng.IntN(2) == 0 {
			l.Migration, l.Migrated, l.StaysOn = nil, nil, NodeNone
			if l.Move != nil {
				l.Move.Migrates, l.Move.Migration = false, migration.Best
			}
		}
	}
	for _, r := range sortedKeys(w.s.Live.Resources) {
		if l := w.s.Live.Resources[r]; w.rng.IntN(2) == 0 {
			l.Ticket, l.Offer, l.Frozen = nil, nil, nil
		}
	}
	w.s, w.edited = mustReload(w.s), true
	w.excuseAll()
	w.after(30*time.Second, func() { w.allowMigrations(true) })
	w.allowMigrations(false)
}

func (w *guestWorld) allowMigrations(on bool) {
	c := w.s.Config.clone()
	c.Cluster.Migrations = on
	w.step(Event{Kind: EventConfig, Config: &c})
}

func (w *guestWorld) coldStart() {
	w.excuseAll()
	if w.rng.IntN(2) == 0 {
		w.request(Request{Kind: RequestShutdown})
		w.runFor(10 * time.Second)
	}
	for n := uint32(1); n <= guestNodes; n++ {
		w.kill(n)
		w.nodes[n].up = false
		w.after(5*time.Second, func() { w.boot(n) })
	}
	c := w.s.Config.clone()
	w.s = &State{Most: w.s.Most}
	clear(w.asked)
	clear(w.requests)
	w.excuseAll()
	w.step(Event{Kind: EventConfig, Config: &c})
}

// rest lets time pass, and requires that all migrations have ended and all requests have an answer.
func (w *guestWorld) rest() {
	w.runFor(30 * time.Minute)
	for _, g := range sortedKeys(w.s.Live.Groups) {
		if l := w.s.Live.Groups[g]; w.s.migrating(g) || l.Move != nil {
			w.fail("%s still has the migration %+v and the move %+v", g, l.Migration, l.Move)
		}
	}
	for _, id := range sortedKeys(w.requests) {
		w.fail("%+v has no answer", w.requests[id])
	}
}

// repair ends the faults, and requires that all guests run again.
func (w *guestWorld) repair() {
	w.faults = noFaults
	w.runFor(5 * time.Minute)
	for n := uint32(1); n <= guestNodes; n++ {
		w.request(Request{Kind: RequestResumeNode, Node: n})
		for _, r := range sortedKeys(w.guests) {
			w.report(w.placeOf(n), Event{Kind: EventReadiness, Resource: r})
		}
	}
	for _, g := range sortedKeys(w.s.Live.Groups) {
		w.request(Request{Kind: RequestGroupMaintenance, Object: g})
	}
	w.rest()
	if w.edited {
		w.step(Event{Kind: EventConfig, Config: w.config})
		w.rest()
	}
	w.request(Request{Kind: RequestOnlineClone, Object: "db", Flags: CloneInstancesOnly})
	for _, g := range sortedKeys(w.s.Live.Groups) {
		w.request(Request{Kind: RequestOnlineGroup, Object: g})
		w.runFor(time.Minute)
	}
	w.rest()
	w.edited = false
	for _, r := range sortedKeys(w.guests) {
		if !w.s.online(r) || w.guests[r].on != w.s.nodeOf(r) {
			w.fail("in the end, %s does not run", r)
			return
		}
		w.announce(*w.s.Live.Resources[r].At, r)
	}
}

// empty takes all groups off a node, and compares the outcome with its forecast.
func (w *guestWorld) empty(r Request) {
	r.ID = "forecast"
	f := WhatIf(w.s, nil, Event{Kind: EventRequest, Request: &r})
	forecast := map[string]migration.Kind{}
	for _, g := range f.Summary.Groups {
		forecast[g.Name] = g.Migration
	}
	owned := slices.DeleteFunc(sortedKeys(w.guests), func(guest string) bool { return w.guests[guest].on != r.Node })
	began := w.now
	w.request(r)
	w.rest()
	for _, guest := range owned {
		g := w.s.Config.Resources[guest].Group
		if m := w.s.Live.Groups[g].Migrated; m == nil || m.At < began || m.Failure != "" || m.Kind != forecast[g] {
			w.fail("%s of n%d: the forecast for %s was %q, and the result is %+v", r.Kind, r.Node, g, forecast[g], m)
		}
	}
	if r.Drain && w.s.Live.Nodes[r.Node].Drain != DrainCompleted {
		w.fail("the drain of n%d has failed", r.Node)
	}
}

// update empties each node of a healthy cluster in turn. No guest may reboot.
func (w *guestWorld) update() {
	w.strict = true
	for _, g := range w.guests {
		g.excused = false
	}
	for n := uint32(1); n <= guestNodes && w.failed == nil; n++ {
		drain := Request{Kind: RequestPauseNode, Node: n, Drain: true}
		w.empty(pick(w.rng, drain, drain, Request{Kind: RequestLeaveNode, Node: n}, Request{Kind: RequestEvictNode, Node: n}))
		w.request(Request{Kind: RequestResumeNode, Node: n, Value: FailbackImmediate})
		w.rest()
	}
	if err := checkLosses(w.s); err != nil {
		w.fail("%v", err)
	}
}

func (w *guestWorld) run() error {
	w.runFor(time.Minute)
	for range 60 {
		w.runFor(time.Duration(w.rng.Int64N(int64(10 * time.Second))))
		if w.disturb(); w.failed != nil {
			return w.failed
		}
	}
	w.repair()
	if w.mutant == nil && w.failed == nil {
		w.update()
	}
	return w.failed
}

// TestMigrationSimulation tries to make a guest execute twice, continue from old memory, or reboot
// without a cause.
func TestMigrationSimulation(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	for seed := range soak.Rounds(t, 24, 20_000) {
		w := newGuestWorld(uint64(seed))
		if err := w.run(); err != nil {
			for _, line := range w.log[max(len(w.log)-80, 0):] {
				t.Log(line)
			}
			t.Fatalf("seed %d: %v\n%s", seed, err, w.s.summary())
		}
		for what, count := range w.seen {
			seen[what] += count
		}
	}
	for _, what := range []string{
		"resumed live", "resumed quick", "thawed", "kept", "sent despite a cancel", "a failed migration never becomes a reboot",
		"the saved guest cannot start on the target, so it returns to its source",
	} {
		if seen[what] == 0 {
			t.Errorf("never seen: %s", what)
		}
	}
}
