package failover

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// checker verifies each step from its event and actions. It keeps its own bookkeeping and does not
// trust the records of the state.
type checker struct {
	places   map[string]map[Place]bool // where a resource was ordered online and is not proved stopped
	up       map[uint32]uint64         // incarnations
	suspect  map[uint32]bool
	restarts map[string][]time.Duration // on the present owner
	// The highest threshold since the last start: a restart may predate a lower one.
	allowed   map[string]uint32
	failovers map[string][]time.Duration
	open      map[string]bool // requests without an answer
	answered  map[string]bool
	number    uint64
	latest    map[string]uint64  // number of the last action for a resource
	good      map[string]Outcome // the successful outcome of that action
	chained   map[string]Action  // that action, which may wait for others on its node
	remedies  map[string]string  // the recovery chosen for a resource's last failure
	asked     map[string]*Request
	// Resources that a client started or restarted successfully, and has not stopped since.
	promised map[string]bool
	// Groups that may stay put: a client's start was refused, or FailoverThreshold is used up.
	refused map[string]bool
	stays   map[string]bool   // groups whose move was given up in this step
	written map[string]uint32 // disks that a lost node may still write to, until a client brings them online
	// Resources that a client took offline with their dependents, and has not requested since.
	kept map[string]bool
	// Resources that a client took offline during the present move of their group.
	keptInMove  map[string]bool
	takenInMove int                // requests that a moving group has accepted
	strays      map[simCopy]uint64 // copies that nodes have reported, with the incarnation
	foreign     map[string]uint32  // the node that last reported a resource as foreign
	frozen      map[string]bool    // resources in maintenance mode that only a client may start again
	groups      map[string]string  // the group of each resource in the last configuration
	onReply     func(r *Request, code uint32)
}

func newChecker() *checker {
	return &checker{
		places: map[string]map[Place]bool{}, up: map[uint32]uint64{}, suspect: map[uint32]bool{}, strays: map[simCopy]uint64{},
		keptInMove: map[string]bool{}, foreign: map[string]uint32{}, frozen: map[string]bool{}, groups: map[string]string{},
		latest: map[string]uint64{}, good: map[string]Outcome{}, chained: map[string]Action{}, remedies: map[string]string{},
		asked: map[string]*Request{}, promised: map[string]bool{}, refused: map[string]bool{}, stays: map[string]bool{}, written: map[string]uint32{}, kept: map[string]bool{},
		restarts: map[string][]time.Duration{}, allowed: map[string]uint32{}, failovers: map[string][]time.Duration{}, open: map[string]bool{}, answered: map[string]bool{},
	}
}

// snapshot is the part of the state that is saved before a step.
type snapshot struct {
	owners  map[string]uint32
	homes   map[string]uint32 // DefaultOwner
	moves   map[string]MoveKind
	states  map[string]uint32
	seqs    map[string]uint64
	noStart map[string]bool
	pinned  map[string]bool   // groups with a member in maintenance mode
	modes   map[string]uint32 // ResourceLive.Maintenance
	up      map[uint32]uint64
	deep    bool
	records map[string]string // encoded; only if deep
	tick    time.Duration     // when a tick was due; 0 for none
}

func (c *checker) snapshot(s *State, deep bool) snapshot {
	p := snapshot{
		owners: map[string]uint32{}, moves: map[string]MoveKind{}, states: map[string]uint32{}, seqs: map[string]uint64{}, noStart: map[string]bool{}, deep: deep,
		pinned: map[string]bool{}, modes: map[string]uint32{}, up: maps.Clone(c.up), homes: map[string]uint32{},
	}
	for g, config := range s.Config.Groups {
		p.homes[g] = config.DefaultOwner
	}
	for g, l := range s.Live.Groups {
		p.owners[g], p.noStart[g], p.pinned[g] = l.Owner, l.NoStart, s.index != nil && groupInMaintenance(s, g)
		if l.Move != nil {
			p.moves[g] = l.Move.Kind
		}
		p.states["g"+g], p.seqs["g"+g] = l.State, l.Sequence
	}
	for r, l := range s.Live.Resources {
		p.states[r], p.seqs[r], p.modes[r] = l.State, l.Sequence, l.Maintenance
	}
	if deep {
		p.records = encodeRecords(s)
		p.tick, _ = s.Next()
	}
	return p
}

func encodeRecords(s *State) map[string]string {
	m := map[string]string{}
	put := func(name string, v any) {
		data, err := json.Marshal(v)
		if err != nil {
			panic(err)
		}
		m[name] = string(data)
	}
	for g, l := range s.Live.Groups {
		put("g"+g, l)
	}
	for r, l := range s.Live.Resources {
		put("r"+r, l)
	}
	for n, l := range s.Live.Nodes {
		put("n"+itoa(n), l)
	}
	for name, l := range s.Live.Clones {
		put("k"+name, l)
	}
	put("c", s.Live.Cluster)
	return m
}

// step verifies one step.
func (c *checker) step(before snapshot, e Event, s *State, actions []Action) error {
	c.note(e, s)
	c.noteStrays(e)
	c.noteMaintenance(before, e, s)
	if e.Kind == EventRequest {
		c.wake(e.Request, s)
		if r := s.Config.Resources[e.Request.Object]; r != nil && before.moves[r.Group] != "" {
			c.duringMove(e.Request, actions) // it confirms no stop, and resets no failovers
		} else {
			c.vouch(e.Request, s, actions)
			c.forgiveFailovers(before, e.Request, s)
		}
	}
	clear(c.stays)
	for _, a := range actions {
		if err := c.action(a, s); err != nil {
			return fmt.Errorf("%s %s: %w", a.Kind, a.Resource+a.Group, err)
		}
	}
	if err := cmp.Or(c.transitions(before, s), c.chainsHold(s), c.leftAlone(before, s, actions), c.ruleMoves(before, s)); err != nil {
		return err
	}
	maps.DeleteFunc(c.keptInMove, func(r string, _ bool) bool {
		config := s.Config.Resources[r]
		return config == nil || s.Live.Groups[config.Group].Move == nil || e.Kind == EventConfig
	})
	for g, l := range s.Live.Groups {
		// The group starts when the node returns.
		asked := e.Kind == EventRequest || e.Kind == EventNodeDown && l.Waits
		if before.noStart[g] && !l.NoStart && !asked && !slices.ContainsFunc(actions, func(a Action) bool {
			return a.Kind == ActionMoved && a.Group == g && a.Move.Kind == MoveClient
		}) {
			return fmt.Errorf("%s may start by itself again, and no client asked for it", g)
		}
	}
	if before.deep {
		return c.deep(before, e, s)
	}
	return nil
}

// note records what the event proves.
func (c *checker) note(e Event, s *State) {
	switch e.Kind { //nolint:exhaustive // only the cases under test
	case EventNodeUp:
		c.up[e.Node], c.suspect[e.Node] = e.Incarnation, false
		if !s.Config.Cluster.Strays {
			maps.DeleteFunc(c.written, func(_ string, n uint32) bool { return n == e.Node })
		}
		for g, l := range s.Live.Groups {
			if l.Owner == e.Node {
				c.forgive(s, g) // it had no other node, and starts again
				c.forget(s, g)
			}
		}
	case EventNodeDown:
		if c.up[e.Node] <= e.Incarnation {
			delete(c.up, e.Node)
		}
		for _, r := range e.Writes {
			c.written[r] = e.Node
		}
		for _, places := range c.places {
			maps.DeleteFunc(places, func(p Place, _ bool) bool { return p.Node == e.Node && p.Incarnation <= e.Incarnation })
		}
	case EventLease:
		if c.up[e.Node] == e.Incarnation {
			c.suspect[e.Node] = !e.OK
		}
	case EventResult:
		if e.Foreign && e.Number == c.latest[e.Resource] {
			c.foreign[e.Resource] = e.Node
		}
		if e.Outcome == OutcomeStopped && e.Number == c.latest[e.Resource] { // an earlier one proves nothing about a later start
			delete(c.places[e.Resource], Place{e.Node, e.Incarnation})
		}
		if a := c.chained[e.Resource]; a.Number == e.Number {
			c.begun(a)
		}
		if e.Number == c.latest[e.Resource] && e.Outcome != OutcomeProgress && e.Outcome != c.good[e.Resource] {
			c.unbegun(e.Resource, e.Number)
		}
	case EventRequest:
		c.open[e.Request.ID] = true
		c.asked[e.Request.ID] = e.Request
		if r := s.Config.Resources[e.Request.Object]; r != nil {
			c.forgive(s, r.Group)
		} else if s.Config.Groups[e.Request.Object] != nil {
			c.forgive(s, e.Request.Object)
		}
	case EventConfig:
		for _, id := range sortedKeys(s.Config.Resources) {
			r := s.Config.Resources[id]
			c.allowed[id] = max(c.allowed[id], r.RestartThreshold)
			c.refused[r.Group] = c.refused[r.Group] || c.refused[c.groups[id]] // a refused start follows the resource
			c.groups[id] = r.Group
		}
	case EventChecked:
		maps.DeleteFunc(c.written, func(_ string, n uint32) bool { return n == e.Node && c.up[n] == e.Incarnation })
	case EventHealth, EventTick, EventStray, EventAbsent, EventResumed:
	}
	// UnfencedDiskTakeover releases a disk for good, even if it later joins a group that waits.
	maps.DeleteFunc(c.written, func(r string, _ uint32) bool {
		config := s.Config.Resources[r]
		return s.Config.Cluster.UnfencedDiskTakeover && config != nil && !hasWait(s.Config, config.Group)
	})
}

// vouch records that a client brings disks online, and so asserts that no other node writes to
// them.
func (c *checker) vouch(r *Request, s *State, actions []Action) {
	refusals := []uint32{
		CodeInvalidParameter, CodeSpecialGroup, CodeInvalidState, CodeResourceLocked, CodeCantHostResource, CodeSharingPaused, CodeHostNotAvailable,
		CodeNotResourceOwner,
	}
	if slices.ContainsFunc(actions, func(a Action) bool { return a.Request == r.ID && slices.Contains(refusals, a.Code) }) {
		return
	}
	var disks []string
	if s.Config.Groups[r.Object] == nil && s.Config.Resources[r.Object] == nil { // in a shortened run
		return
	}
	switch r.Kind { //nolint:exhaustive // the others bring nothing online
	case RequestOnlineGroup:
		disks = s.members(r.Object)
	case RequestOnlineResource:
		disks = append(s.allProviders(r.Object), r.Object)
	}
	c.vouchStrays(disks)
	for _, d := range disks {
		delete(c.written, d)
	}
}

// wake records that a client requests a resource again, or makes a request for the whole group.
func (c *checker) wake(r *Request, s *State) {
	switch r.Kind { //nolint:exhaustive // a move does so when it is made
	case RequestOnlineGroup, RequestOfflineGroup:
		for _, m := range s.members(r.Object) {
			delete(c.kept, m)
		}
	case RequestOnlineResource, RequestRestartResource:
		if s.Config.Resources[r.Object] != nil { // else in a shortened run
			for _, p := range append(s.allProviders(r.Object), r.Object) {
				delete(c.kept, p)
			}
		}
	}
}

// begun records that an action has begun, so its predecessors have succeeded.
func (c *checker) begun(a Action) {
	for p, number := range a.After {
		if a.Kind == ActionOffline && number == c.latest[p] {
			delete(c.places[p], a.Place)
		}
		if first := c.chained[p]; first.Number == number {
			c.begun(first)
		}
	}
}

// unbegun records that the starts chained to a failed action never begin.
func (c *checker) unbegun(p string, number uint64) {
	for _, r := range sortedKeys(c.chained) {
		if a := c.chained[r]; a.After[p] == number && a.Number == c.latest[r] {
			if a.Kind == ActionOnline {
				delete(c.places[r], a.Place)
			}
			delete(c.chained, r)
			c.unbegun(r, a.Number)
		}
	}
}

func (c *checker) action(a Action, s *State) error {
	if a.Reason.Rule == "" || a.Reason.Cause == "" {
		return fmt.Errorf("no reason is given")
	}
	switch a.Kind {
	case ActionOnline, ActionOffline, ActionTerminate:
		if a.Number <= c.number {
			return fmt.Errorf("number %d after %d", a.Number, c.number)
		}
		c.number, c.latest[a.Resource] = a.Number, a.Number
		if c.good[a.Resource] = OutcomeStopped; a.Kind == ActionOnline {
			c.good[a.Resource] = OutcomeOnline
		}
		c.chained[a.Resource] = a
	case ActionReply:
		if !c.open[a.Request] || c.answered[a.Request] {
			return fmt.Errorf("request %s is answered twice, or was never made", a.Request)
		}
		c.answered[a.Request] = true
		delete(c.open, a.Request)
		c.promise(c.asked[a.Request], a.Code, s)
		if c.onReply != nil {
			c.onReply(c.asked[a.Request], a.Code)
		}
	case ActionMoved:
		delete(c.refused, a.Group)
		for _, m := range s.members(a.Group) {
			c.kept[m] = c.kept[m] && (a.Move.Kind != MoveClient || c.keptInMove[m])
			if s.Live.Resources[m].Wish == WishOffline && !slices.ContainsFunc(s.allProviders(m), func(p string) bool {
				wish := s.Live.Resources[p].Wish
				// It is starting as a provider of a requested resource.
				return wish == WishStayOffline || wish == WishOnline
			}) {
				return fmt.Errorf("%s stays offline, and no client took offline what it needs", m)
			}
		}
		c.forget(s, a.Group)
		return c.moved(a, s)
	case ActionNote:
		if r, what, ok := strings.Cut(a.Text, ": "); ok && !strings.HasPrefix(what, "maintenance mode") {
			c.remedies[r] = what
		}
		c.stays[a.Group] = c.stays[a.Group] || a.Text == "move abandoned"
		if strings.HasPrefix(a.Reason.Rule, "FailoverThreshold") {
			c.refused[a.Group] = true
		}
	case ActionClose:
		delete(c.kept, a.Resource)
	case ActionFence, ActionPersist:
	}
	if a.Kind == ActionOnline {
		return c.goesOnline(a, s)
	}
	return nil
}

// goesOnline verifies the start of a resource.
func (c *checker) goesOnline(a Action, s *State) error {
	r, n := s.Config.Resources[a.Resource], a.Place.Node
	switch {
	case c.up[n] == 0 || c.up[n] != a.Place.Incarnation:
		return fmt.Errorf("n%d is not up as %d", n, a.Place.Incarnation)
	case c.suspect[n]:
		return fmt.Errorf("n%d does not renew its lease", n)
	case s.Config.Nodes[n].Paused && a.Resource != s.Config.Cluster.QuorumResource:
		return fmt.Errorf("n%d is paused", n)
	case s.Live.Groups[r.Group].Owner != n:
		return fmt.Errorf("n%d does not own the group", n)
	case r.PossibleOwners != nil && !slices.Contains(r.PossibleOwners, n):
		return fmt.Errorf("n%d is not a possible owner", n)
	}
	if c.kept[a.Resource] {
		return fmt.Errorf("a client took it offline, and none has asked for it since")
	}
	for p := range c.places[a.Resource] {
		return fmt.Errorf("it may still be running on n%d", p.Node)
	}
	for x := range c.strays {
		if x.resource == a.Resource {
			return fmt.Errorf("n%d has reported a copy", x.node)
		}
	}
	if by := c.written[a.Resource]; by != 0 && (!s.Config.Cluster.UnfencedDiskTakeover || hasWait(s.Config, r.Group)) {
		return fmt.Errorf("n%d may still write to it", by)
	}
	for _, set := range r.Providers {
		if !slices.ContainsFunc(set, func(p string) bool {
			l := s.Live.Resources[p]
			if first := a.After[p]; first != 0 {
				return first == c.latest[p] && l.State == ResourceOnlinePending && c.places[p][a.Place]
			}
			return l != nil && l.State == ResourceOnline && c.places[p][a.Place]
		}) {
			return fmt.Errorf("no provider of %v is online", set)
		}
	}
	if err := c.crowded(r.Group, a.Place, s); err != nil {
		return err
	}
	if c.places[a.Resource] == nil {
		c.places[a.Resource] = map[Place]bool{}
	}
	c.places[a.Resource][a.Place] = true
	err := c.restarted(a, r, s)
	c.allowed[a.Resource] = r.RestartThreshold
	return err
}

// crowded verifies the first start of a group against ClusterEnforcedAntiAffinity.
func (c *checker) crowded(g string, at Place, s *State) error {
	runs := func(g string) bool {
		return slices.ContainsFunc(s.members(g), func(r string) bool { return c.places[r][at] })
	}
	if !s.Config.Cluster.EnforcedAntiAffinity || s.Live.Groups[g].Anywhere || runs(g) {
		return nil
	}
	if other := c.foe(g, at, s); other != "" {
		return fmt.Errorf("%s runs on n%d, with which %s must not share a node", other, at.Node, g)
	}
	return nil
}

// foe returns a group that runs at a place and shares an AntiAffinityClassNames entry with g, or
// that a rule keeps apart from g.
func (c *checker) foe(g string, at Place, s *State) string {
	for _, other := range s.index.groups {
		if other != g && slices.ContainsFunc(s.members(other), func(r string) bool { return c.places[r][at] }) &&
			slices.ContainsFunc(s.Config.Groups[other].AntiAffinity, func(class string) bool {
				return slices.Contains(s.Config.Groups[g].AntiAffinity, class)
			}) {
			return other
		}
	}
	return c.ruleFoe(g, at.Node, s)
}

// restarted counts the restarts ordered by the recovery rules.
func (c *checker) restarted(a Action, r *ResourceConfig, s *State) error {
	if !strings.HasPrefix(a.Reason.Rule, "RestartThreshold allows a restart") {
		return nil
	}
	period := millis(r.RestartPeriod)
	used := recent(c.restarts[a.Resource], s.Now, period, r.RestartPeriod == Infinite)
	if most := c.allowed[a.Resource]; uint32(len(used)) > most { // one more: a start that failed at once may have been decided still earlier
		return fmt.Errorf("restart %d of %d", len(used)+1, most)
	}
	c.restarts[a.Resource] = append(used, s.Now)
	return nil
}

// forgive resets the restart counts of a group, as a client's request does.
func (c *checker) forgive(s *State, g string) {
	for _, r := range s.members(g) {
		c.restarts[r] = nil
	}
}

// forgiveFailovers resets the failover count of a group that a client brings online, or in which it
// starts a resource.
func (c *checker) forgiveFailovers(before snapshot, request *Request, s *State) {
	for id, r := range s.Config.Resources {
		named := map[RequestKind]bool{ //nolint:exhaustive // the others start nothing
			RequestOnlineResource:  request.Object == id,
			RequestRestartResource: request.Object == id,
			RequestOnlineGroup:     request.Object == r.Group,
			RequestOnlineClone:     s.roleOf(r.Group) != "",
		}[request.Kind]
		if named && (before.states[id] != ResourceOnline || request.Kind == RequestOnlineGroup) {
			c.failovers[r.Group] = nil
		}
	}
}

// moved verifies that all members are proved stopped when the owner changes.
func (c *checker) moved(a Action, s *State) error {
	for _, r := range s.members(a.Group) {
		for p := range c.places[r] {
			return fmt.Errorf("%s may still be running on n%d", r, p.Node)
		}
		c.restarts[r] = nil
	}
	if c.up[a.Move.To] == 0 {
		return fmt.Errorf("n%d is down", a.Move.To)
	}
	return nil
}

func (c *checker) transitions(before snapshot, s *State) error {
	for r, l := range s.Live.Resources {
		if state, ok := before.states[r]; ok && (state != l.State) && l.Sequence <= before.seqs[r] {
			return fmt.Errorf("%s: a transition without a sequence number", r)
		}
		if (l.State == ResourceOnline) && l.At == nil {
			return fmt.Errorf("%s is online nowhere", r)
		}
		if (l.Recovery != "" || l.Limit != "") && l.State != ResourceFailed {
			return fmt.Errorf("%s is %s, and still says: %s", r, resourceStateName(l.State), l.Recovery)
		}
		if l.At != nil && c.up[l.At.Node] != l.At.Incarnation {
			return fmt.Errorf("%s counts as running on a node that is down", r)
		}
	}
	for g, l := range s.Live.Groups {
		if l.Owner != before.owners[g] && l.Owner != NodeNone && c.up[l.Owner] == 0 {
			return fmt.Errorf("%s went to n%d, which is down", g, l.Owner)
		}
		moved := l.Owner != before.owners[g] && (before.owners[g] != NodeNone || l.Owner != before.homes[g] || l.Sequence != 0)
		if state, ok := before.states["g"+g]; ok && (state != l.State || moved) && l.Sequence <= before.seqs["g"+g] {
			return fmt.Errorf("%s: a transition without a sequence number", g)
		}
		if used := c.failovers[g]; before.moves[g] == MoveFailover && (c.stays[g] || l.Move == nil && l.Owner == before.owners[g]) && len(used) > 0 {
			c.failovers[g] = used[:len(used)-1] // it was given up
		}
		if l.Move != nil && l.Move.Kind == MoveFailover && before.moves[g] != MoveFailover {
			if err := c.failsOver(g, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// chainsHold verifies that an action waits only for actions that are still pending. Otherwise its
// timeout never starts, and a lost result leaves the resource pending forever.
func (c *checker) chainsHold(s *State) error {
	for r, l := range s.Live.Resources {
		if l.Op == nil {
			continue
		}
		for p, number := range l.Op.After {
			if first := s.Live.Resources[p]; first == nil || first.Op == nil || number != c.latest[p] {
				return fmt.Errorf("%s waits for an action of %s that has ended", r, p)
			}
		}
	}
	return nil
}

func (c *checker) failsOver(g string, s *State) error {
	cfg, to := s.Config.Groups[g], s.Live.Groups[g].Move.To
	if other := c.foe(g, Place{to, c.up[to]}, s); other != "" && s.Config.Cluster.EnforcedAntiAffinity {
		return fmt.Errorf("%s fails over to n%d, where %s does not let it start", g, to, other)
	}
	limit := cfg.FailoverThreshold
	if limit == Infinite {
		limit = uint32(len(s.Config.Nodes) - 1)
	}
	used := recent(c.failovers[g], s.Now, time.Duration(cfg.FailoverPeriod)*time.Hour, false)
	search := s.Live.Groups[g].Search // it may exceed the default, to reach each node once and to return
	goesOn := cfg.FailoverThreshold == Infinite && search != nil && search.Origin != s.Live.Groups[g].Owner &&
		(!slices.Contains(search.Tried, to) || to == search.Origin && !search.Returned)
	if uint32(len(used)) >= limit && !goesOn {
		return fmt.Errorf("%s: failover %d of %d", g, len(used)+1, limit)
	}
	c.failovers[g] = append(used, s.Now)
	return nil
}

// deep runs the expensive checks: Changed names every changed record, and the step left no work
// undone.
func (c *checker) deep(before snapshot, e Event, s *State) error {
	changed := map[string]bool{"c": s.Changed.Cluster}
	for g := range s.Changed.Groups {
		changed["g"+g] = true
	}
	for r := range s.Changed.Resources {
		changed["r"+r] = true
	}
	for n := range s.Changed.Nodes {
		changed["n"+itoa(n)] = true
	}
	for name := range s.Changed.Clones {
		changed["k"+name] = true
	}
	after := encodeRecords(s)
	for name := range before.records {
		if before.records[name] != after[name] && !changed[name] {
			return fmt.Errorf("record %s changed unsaid:\n%s\n%s", name, before.records[name], after[name])
		}
	}
	for name := range after {
		if before.records[name] != after[name] && !changed[name] {
			return fmt.Errorf("record %s changed unsaid:\n%s\n%s", name, before.records[name], after[name])
		}
	}
	again := mustReload(s)
	actions := Step(again, Event{Kind: EventTick, At: e.At, Local: e.Local})
	unfinished := s.Live.Cluster.Unfinished || again.Live.Cluster.Unfinished
	if before.tick != 0 && before.tick <= e.At && e.Kind != EventTick {
		// This event overtook a tick, so leftover work may belong to that tick.
		actions = Step(again, Event{Kind: EventTick, At: e.At, Local: e.Local})
	}
	if len(actions) > 0 && !unfinished {
		return fmt.Errorf("a step left something to do: %+v", actions[0])
	}
	return nil
}
