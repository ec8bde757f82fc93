package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/host/fallback"
)

// planner runs on the leader. It feeds requests, reports, node states, configuration and time to
// failover.Step, and commits the results. The commit is refused if the term, the plan version or a
// touched object has changed. The planner is then discarded, and a new one loads the state again.
// It is owned by the planning goroutine.
type planner struct {
	e     *Engine
	term  uint64
	inbox *inbox

	state       *failover.State
	plan        plan            // as committed
	seen        map[uint32]seen // as committed, by node
	loader      loader
	changeLog   changeLog
	services    serviceWatch
	orders      map[string]bool            // resources that have an action record
	cleanup     map[uint64]map[string]bool // records to be deleted when an incarnation goes Down
	inputs      []input                    // not stepped yet
	configStale bool                       // the configuration must be read again
	nodesStale  bool                       // the node states must be read again
	oneAtATime  bool                       // step inputs singly, to find the one that made a plan too large
	strays      bool                       // nodes may join with strays
	index       uint64                     // index of the last change handled
	echo        uint64                     // plan version that the watch has to show before the next step; 0: none

	membersBy string // the account that added or evicted a node since the configuration was last stepped

	lineages    bool // all nodes keep the lineage of clones
	hasClones   bool
	clonesStale bool                  // nodes may lack instances, or have been evicted
	scoresStale bool                  // the promotion scores must be read again
	scores      map[uint64]nodeScores // as last stepped, by incarnation

	attributesStale bool // node attributes must be read again
	networksStale   bool // likewise the states of interfaces

	weighing weighing

	stepObserver stepObserver
	idleObserver idleObserver
}

// input is an event for Step, with the name of its record if it has one.
type input struct {
	name  string
	event failover.Event
	num   uint64 // the number of a report

	// from is the sender of a direct report, which has no record.
	from   uint32
	states map[string]Status // resource statuses sent with it
}

// errReload means that the planner must reload its state. It is not a failure.
var errReload = errors.New("the plan is out of date")

// retryPause is the wait after an error whose end no database change announces.
const retryPause = 20 * time.Millisecond

// decidePause is the wait after errDecide.
const decidePause = 200 * time.Millisecond

// plan is the planning goroutine.
func (e *Engine) plan(ctx context.Context, in *inbox) {
	loads, oneAtATime := loader{}, false
	for ctx.Err() == nil {
		moved := e.db.LeadsChanged()
		term, ok := e.db.Leads()
		if !ok {
			in.take()
			select {
			case <-ctx.Done():
			case <-moved:
			case <-in.ready:
			}
			continue
		}
		p := &planner{e: e, term: term, inbox: in, loader: loads, oneAtATime: oneAtATime}
		err := p.lead(ctx, moved)
		loads, oneAtATime = p.loader, errors.Is(err, registry.ErrTooLarge)
		switch {
		case ctx.Err() != nil || err == nil || errors.Is(err, registry.ErrNotLeader):
		case errors.Is(err, errReload), errors.Is(err, clusdb.ErrNotReady):
			e.log.Debug().Err(err).Uint64("term", term).Msg("reloading the planner state")
			e.db.Fallbacks().Add(fallback.Planner)
			if errors.Is(err, clusdb.ErrNotReady) {
				e.awaitCommit(ctx, term)
			}
		case errors.Is(err, errDecide):
			e.log.Error().Err(err).Uint64("term", term).Msg("failed to plan, retrying")
			e.db.Conditions().Report(planTask, err)
			wait(ctx, decidePause)
		default:
			e.log.Warn().Err(err).Uint64("term", term).Msg("failed to commit the plan, retrying")
			e.db.Conditions().Report(planTask, err)
			wait(ctx, retryPause)
		}
	}
}

// awaitCommit waits until this node can commit or has stopped leading in term. A leader may have no
// lease for minutes if its disk or those of a majority are slow. Planning during that time would be
// wasted.
func (e *Engine) awaitCommit(ctx context.Context, term uint64) {
	for err := clusdb.ErrNotReady; errors.Is(err, clusdb.ErrNotReady) && ctx.Err() == nil; {
		wait(ctx, retryPause)
		if now, leads := e.db.Leads(); !leads || now != term {
			return
		}
		if err = e.at(beforeCommit); err == nil {
			err = e.db.Commit(ctx, registry.Who{Call: planCall}, func(*registry.Tx) error { return nil })
		}
	}
}

func wait(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// lead plans until this node stops leading, and then returns nil. After an error the state must be
// reloaded.
func (p *planner) lead(ctx context.Context, moved <-chan struct{}) error {
	if err := p.load(); err != nil {
		return err
	}
	p.weighSoon()
	p.idleObserver.wake()
	for {
		if err := p.take(); err != nil {
			return err
		}
		if p.echo == 0 {
			events, err := p.due()
			if err != nil {
				return err
			}
			if len(events) > 0 {
				if err := p.step(ctx, events); err != nil {
					return err
				}
				p.weighSoon()
				continue
			}
		}
		if p.echo == 0 && p.clonesStale {
			if err := p.reconcileClones(ctx); err != nil {
				return err
			}
		}
		if ended, err := p.idle(ctx, moved); ended || err != nil {
			return err
		}
	}
}

// idle waits until there may be something to decide, or does one piece of background work. ended
// means that this node has stopped leading.
func (p *planner) idle(ctx context.Context, moved <-chan struct{}) (ended bool, err error) {
	timer, stop := p.timer()
	defer stop()
	select {
	case <-ctx.Done():
		return true, nil
	case <-moved:
		return true, nil
	case <-p.inbox.ready:
	case <-timer:
	case <-p.weighing.due:
		p.weigh()
	case <-p.idleObserver.due:
		if p.idleObserver.ripe(p.echo == 0) && p.e.recorder != nil {
			return false, p.observeIdle(ctx)
		}
	}
	return false, nil
}

// timer returns a channel that fires when a tick or a lease check is due, and a function that stops
// it.
func (p *planner) timer() (<-chan time.Time, func()) {
	at, ok := p.state.Next()
	now, _, leads := p.e.db.ClusterNow()
	for _, l := range p.state.Live.Nodes {
		if l.Up && l.Suspect && (!ok || at > now+suspectCheckInterval) {
			at, ok = now+suspectCheckInterval, true
		}
	}
	if !ok || !leads {
		return nil, func() {}
	}
	t := time.NewTimer(max(at-now, 0))
	return t.C, func() { t.Stop() }
}

// suspectCheckInterval is how often the planner checks whether a suspect node renews its lease
// again. No event announces that.
const suspectCheckInterval = 50 * time.Millisecond

// load reads the state from the local replica, which has everything that was committed before this
// term.
func (p *planner) load() error {
	p.inbox.take()
	p.configStale, p.nodesStale = true, true
	p.loader.reset()
	return p.e.db.Local(p.read)
}

// read loads all records.
func (p *planner) read(tx *registry.Tx) error {
	p.state = &failover.State{Live: failover.Live{
		Nodes: map[uint32]*failover.NodeLive{}, Groups: map[string]*failover.GroupLive{}, Resources: map[string]*failover.ResourceLive{},
	}}
	p.orders, p.seen = map[string]bool{}, map[uint32]seen{}
	p.cleanup = map[uint64]map[string]bool{}
	p.index, p.weighing.tally = tx.Index(), nil
	for v, err := range tx.Volatiles(prefix) {
		if err != nil {
			return err
		}
		if err = p.record(v.Name, v.Data); err != nil {
			return err
		}
	}
	for node, s := range p.plan.Seen {
		p.loadSeen(node, s)
	}
	p.state.Now, p.state.Live.Cluster = p.plan.Now, p.plan.Cluster
	return nil
}

// record loads one record.
func (p *planner) record(name string, data []byte) error {
	live := &p.state.Live
	id := func(at string) string { return strings.TrimPrefix(name, at) }
	switch {
	case name == planRecord:
		return decode(name, data, &p.plan)
	case strings.HasPrefix(name, groupsAt):
		return into(live.Groups, id(groupsAt), name, data)
	case strings.HasPrefix(name, resourcesAt):
		return into(live.Resources, id(resourcesAt), name, data)
	case strings.HasPrefix(name, clonesAt):
		if live.Clones == nil {
			live.Clones = map[string]*failover.CloneLive{}
		}
		return into(live.Clones, id(clonesAt), name, data)
	case strings.HasPrefix(name, nodesAt):
		var n uint32
		if _, err := fmt.Sscan(id(nodesAt), &n); err != nil {
			return fmt.Errorf("volatile record %s: %w", name, err)
		}
		return into(live.Nodes, n, name, data)
	case strings.HasPrefix(name, seenAt):
		return p.loadSeenRecord(name, data)
	case strings.HasPrefix(name, actionsAt):
		p.orders[id(actionsAt)] = true
	default:
		return p.arrived(name, data)
	}
	return nil
}

func into[K comparable, V any](m map[K]*V, key K, name string, data []byte) error {
	v := new(V)
	m[key] = v
	return decode(name, data, v)
}

// arrived handles a record that the planner does not own, at load or from the watch.
func (p *planner) arrived(name string, data []byte) error {
	switch {
	case strings.HasPrefix(name, requestsAt):
		r := &failover.Request{}
		if err := decode(name, data, r); err != nil {
			return err
		}
		r.From = incarnationOf(name, requestsAt)
		p.inputs = append(p.inputs, input{name: name, event: failover.Event{Kind: failover.EventRequest, Request: r}})
	case strings.HasPrefix(name, eventsAt):
		var r report
		if err := decode(name, data, &r); err != nil {
			return err
		}
		p.inputs = append(p.inputs, input{name: name, event: r.Event, num: r.Number})
	case strings.HasPrefix(name, repliesAt):
		p.addCleanup(incarnationOf(name, repliesAt), name)
	case strings.HasPrefix(name, answersAt):
		p.addCleanup(incarnationOf(name, answersAt), name)
	case strings.HasPrefix(name, attributesAt):
		p.scoresStale, p.attributesStale = true, true
		p.addCleanup(incarnationOf(name, attributesAt), name)
	case strings.HasPrefix(name, detect.RecordsAt):
		p.networksStale = true
	case strings.HasPrefix(name, controlsAt):
		_, rest, _ := strings.Cut(strings.TrimPrefix(name, controlsAt), "/")
		p.addCleanup(incarnationOf(rest, ""), name)
	}
	return nil
}

func (p *planner) addCleanup(inc uint64, name string) {
	if p.cleanup[inc] == nil {
		p.cleanup[inc] = map[string]bool{}
	}
	p.cleanup[inc][name] = true
}

// take handles the changes in the inbox.
func (p *planner) take() error {
	changes, lost := p.inbox.take()
	if lost {
		return fmt.Errorf("%w: changes were lost", errReload)
	}
	for _, c := range changes {
		if c.Index <= p.index {
			continue
		}
		p.index = c.Index
		if err := p.change(c); err != nil {
			return err
		}
	}
	return nil
}

// planCall names the planner's commands in the history. The planner recognizes its own changes by
// it.
const planCall = "failover"

func (p *planner) change(c *registry.Change) error {
	own := c.Who.Call == planCall
	for i := range c.Ops {
		o := &c.Ops[i]
		p.idleObserver.follow(o)
		switch o.Kind {
		case registry.VolatilesCleared:
			return fmt.Errorf("%w: a new boot session", errReload)
		case registry.NodeUp, registry.NodeDown:
			p.nodesStale = true
		case registry.VolatileSet:
			if o.Value.Name == planRecord {
				if err := p.planned(o.Value.Data); err != nil {
					return err
				}
			} else if err := p.arrived(o.Value.Name, o.Value.Data); err != nil {
				return err
			}
		case registry.VolatileDeleted:
			for _, m := range p.cleanup {
				delete(m, o.Value.Name)
			}
		case registry.KeyCreated, registry.KeyDeleted, registry.ValueSet, registry.ValueDeleted:
			p.networksStale = p.networksStale || o.Path == "" || isNetworkKey(o.Path) // the root has the timing
			if isAttributesKey(o.Path) {
				p.scoresStale, p.attributesStale = true, true
			}
			if (o.Kind == registry.KeyCreated || o.Kind == registry.KeyDeleted) && strings.HasPrefix(o.Path, schema.KeyNodes+`\`) && affectsFailover(o.Path) {
				p.membersBy = c.Who.User
			}
			// The state already has the planner's own changes. The loader reads them with the next one.
			if affects := p.loader.note(c.Index, o); !own {
				p.configStale = p.configStale || affects
			} else if _, cached := p.loader.known[o.Key]; cached {
				p.loader.known[o.Key] = c.Index
			}
		case registry.SecuritySet, registry.Asked:
		}
	}
	return nil
}

// planned handles a plan record from the watch, written by this planner or by another leader.
func (p *planner) planned(data []byte) error {
	var v plan
	if err := decode(planRecord, data, &v); err != nil {
		return err
	}
	if v.Version > p.plan.Version {
		return fmt.Errorf("%w: another leader committed a plan", errReload)
	}
	if v.Version == p.echo {
		p.echo = 0
	}
	return nil
}

// affectsFailover reports whether a change of a key can affect failover. For private properties,
// see loader.invalidate.
func affectsFailover(path string) bool {
	top, rest, _ := strings.Cut(path, `\`)
	if strings.Contains(rest, `\`) {
		return false
	}
	return top == "" || slices.ContainsFunc([]string{
		schema.KeyNodes, schema.KeyGroups, schema.KeyResources, schema.KeyResourceTypes, schema.KeyGroupSets, schema.KeyAffinityRules,
		schema.KeyQuorum, clonestore.KeyClones,
	}, func(k string) bool { return strings.EqualFold(k, top) })
}

// maxInputs limits the input records of one command.
const maxInputs = 64

// due returns the inputs to step now: configuration, nodes, records and time.
func (p *planner) due() ([]input, error) {
	var list []input
	chains := p.e.db.AllKnow(registry.ChainsVersion)
	p.strays = p.e.db.AllKnow(registry.RideThroughVersion)
	rules := p.e.db.AllKnow(registry.AffinityVersion)
	if c := p.state.Config.Cluster; c.Chains != chains || c.Strays != p.strays || c.RuleMoves != rules { // the last node was upgraded
		p.configStale, p.loader.stale = true, true
	}
	migrations := p.e.db.AllKnow(registry.RoutineVersion)
	if p.state.Config.Cluster.Migrations != migrations {
		p.configStale, p.loader.stale = true, true
	}
	budget := uint32(p.e.db.Constants().Stop.Milliseconds())
	if p.state.Config.Cluster.StopBudget != budget {
		p.configStale, p.loader.stale = true, true
	}
	if known := p.e.db.AllKnow(registry.SecretsVersion); known != p.lineages {
		p.lineages, p.configStale, p.loader.stale = known, true, true
	}
	if p.configStale {
		var e failover.Event
		err := p.e.db.Local(func(tx *registry.Tx) (err error) {
			e, err = p.loader.update(tx, p.index)
			return err
		})
		if err != nil {
			return nil, err
		}
		if e.Config != nil && !e.Partial() && len(p.state.Config.Nodes) > 0 { // there are none before the first read
			p.e.db.Fallbacks().Add(fallback.Configuration)
		}
		if p.configStale = false; e.Config != nil {
			e.Config.Cluster.Chains, e.Config.Cluster.Strays, e.Config.Cluster.RuleMoves = chains, p.strays, rules
			e.Config.Cluster.StopBudget, e.Config.Cluster.Migrations = budget, migrations
			p.noteClones(e, rules)
			e.Who, p.membersBy = p.membersBy, ""
			list = append(list, input{event: e})
		}
	}
	configs := len(list)
	if p.nodesStale {
		p.nodesStale, p.attributesStale, p.networksStale = false, true, true
		p.forgetScores()
		err := p.e.db.Local(func(tx *registry.Tx) error {
			states, failed := tx.NodeStates()
			if failed != nil {
				return failed
			}
			list = append(list, p.nodeEvents(states)...)
			return p.addWrites(tx, states, list[configs:])
		})
		if err != nil {
			return nil, err
		}
	}
	list, err := p.withAttributes(list)
	if err == nil {
		list, err = p.withNetworks(list)
	}
	if err != nil || p.oneAtATime && len(list) > 0 {
		return list, err
	}
	records := len(list)
	n := min(len(p.inputs), maxInputs)
	if p.oneAtATime = p.oneAtATime && n > 0; p.oneAtATime {
		n = 1
	}
	list = append(list, p.inputs[:n]...)
	p.inputs = p.inputs[n:]
	if !p.oneAtATime {
		list = append(list, p.directInputs()...)
	}
	scores, err := p.scoreEvents(list[records:])
	if err != nil {
		return nil, err
	}
	list = slices.Insert(list, records, scores...)
	if at, ok := p.state.Next(); ok && len(list) == 0 {
		if now, _, leads := p.e.db.ClusterNow(); leads && now >= at {
			list = append(list, input{event: failover.Event{Kind: failover.EventTick}})
		}
	}
	return slices.Insert(list, configs, p.leases(len(list) > 0)...), nil
}

// leases returns events for nodes that have become suspect or have recovered. It checks for new
// suspects only when something is being decided, because only then could a group be placed there.
func (p *planner) leases(deciding bool) []input {
	var list []input
	for id, l := range p.state.Live.Nodes {
		if !l.Up || !deciding && !l.Suspect {
			continue
		}
		if ending := p.e.ending(id, l.Incarnation); ending != l.Suspect {
			list = append(list, input{event: failover.Event{Kind: failover.EventLease, Node: id, Incarnation: l.Incarnation, OK: !ending}})
		}
	}
	return list
}

// lossCauses holds the causes of a node's loss.
var lossCauses = map[lease.Reason]string{ //nolint:exhaustive // the others are no losses
	lease.LeaseOver:    "its lease expired: the node is off, hangs, or cannot reach a majority",
	lease.AllStopped:   "clusd ended or lost its lease, and the guardian stopped or froze the node's resources",
	lease.ForcedQuorum: "quorum was forced without it",
}

// nodeEvents returns events for the differences between the plan's and the committed node states.
func (p *planner) nodeEvents(states []registry.NodeState) []input {
	var list []input
	down := func(node uint32, inc uint64, e failover.Event) {
		e.Kind, e.Node, e.Incarnation = failover.EventNodeDown, node, inc
		e.Blameless = !e.Clean && p.e.db.LeaderStalled()
		list = append(list, input{event: e})
	}
	present := map[uint32]bool{}
	for _, s := range states {
		present[s.Node] = true
		l := p.state.Live.Nodes[s.Node]
		switch {
		case l == nil || !l.Up:
		case l.Incarnation != s.Incarnation:
			down(s.Node, l.Incarnation, failover.Event{Text: failover.CauseRestarted, RestartWait: restartWait})
		case !s.Up && p.outlivesClusd(s):
			down(s.Node, l.Incarnation, failover.Event{Text: lossCauses[s.Reason], RestartWait: restartWait})
		case !s.Up:
			down(s.Node, l.Incarnation, failover.Event{Clean: s.Reason == lease.LeftCleanly, Text: lossCauses[s.Reason]})
		}
		if s.Up && (l == nil || !l.Up || l.Incarnation != s.Incarnation) {
			list = append(list, input{event: failover.Event{Kind: failover.EventNodeUp, Node: s.Node, Incarnation: s.Incarnation}})
		}
	}
	for id, l := range p.state.Live.Nodes {
		if l.Up && !present[id] {
			down(id, l.Incarnation, failover.Event{Clean: true})
		}
	}
	return list
}
