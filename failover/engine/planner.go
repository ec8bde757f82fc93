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
	"clusd/failover"
)

// planner is the leader's part: it exists from the moment that this node leads until the term ends or something in the database is
// not as it thought. Owned by the planning goroutine.
//
//	inputs: requests, reports, nodes, configuration, time ──> Step ──> one command, refused if
//	term, plan version, nodes or a touched object are not what they were ──> load anew
type planner struct {
	e     *Engine
	term  uint64
	inbox *inbox

	state       *failover.State
	plan        plan // as committed
	loader      loader
	keys        map[string]clusdb.KeyID    // of groups and resources
	known       map[clusdb.KeyID]uint64    // their last change that the state knows
	orders      map[string]bool            // resources with a record of an action that is under way
	spares      map[uint64]map[string]bool // records to be deleted when an incarnation goes Down
	inputs      []input                    // not stepped yet
	configStale bool                       // the configuration is to be read anew
	nodesStale  bool                       // so are the states of the nodes
	oneAtATime  bool                       // inputs: a plan was too large for a command, and what made it so is to be found
	strays      bool                       // nodes may join with strays
	index       uint64                     // of the last change taken
	echo        uint64                     // plan version that the watch has to show before the next step; 0: none
}

// input is a record that a Step deals with.
type input struct {
	name  string
	event failover.Event
	num   uint64 // of a report

	// of one that was told, which has no record
	from   uint32
	states map[string]Status // told with it
}

// errAnew says that the planner must load everything again. It is no failure.
var errAnew = errors.New("the database is not as the plan thought")

// retryPause is how long planning waits after an error whose end no change of the database announces.
const retryPause = 20 * time.Millisecond

// decidePause is the same after a mistake in a decision.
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
		loads, oneAtATime = p.loader, errors.Is(err, clusdb.ErrTooLarge)
		switch {
		case ctx.Err() != nil || err == nil || errors.Is(err, clusdb.ErrNotLeader):
		case errors.Is(err, errAnew), errors.Is(err, clusdb.ErrNotReady):
			e.log.Debug().Err(err).Uint64("term", term).Msg("plan anew")
			if errors.Is(err, clusdb.ErrNotReady) {
				e.awaitCommit(ctx, term)
			}
		case errors.Is(err, errDecide):
			e.log.Error().Err(err).Uint64("term", term).Msg("no decision, trying again")
			wait(ctx, decidePause)
		default:
			e.log.Warn().Err(err).Uint64("term", term).Msg("plan not committed, trying again")
			wait(ctx, retryPause)
		}
	}
}

// awaitCommit returns when this node may commit, or no longer leads in a term. A leader whose disks, or those of a majority, are slow may have no lease for
// minutes, and each plan of that time would be in vain.
func (e *Engine) awaitCommit(ctx context.Context, term uint64) {
	for err := clusdb.ErrNotReady; errors.Is(err, clusdb.ErrNotReady) && ctx.Err() == nil; {
		wait(ctx, retryPause)
		if now, leads := e.db.Leads(); !leads || now != term {
			return
		}
		if err = e.at(beforeCommit); err == nil {
			err = e.db.Commit(ctx, clusdb.Who{Call: planCall}, func(*clusdb.Tx) error { return nil })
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

// lead plans until this node leads no more (nil) or the state has to be loaded anew.
func (p *planner) lead(ctx context.Context, moved <-chan struct{}) error {
	if err := p.load(); err != nil {
		return err
	}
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
				continue
			}
		}
		timer, stop := p.timer()
		select {
		case <-ctx.Done():
			stop()
			return nil
		case <-moved:
			stop()
			return nil
		case <-p.inbox.ready:
		case <-timer:
		}
		stop()
	}
}

// timer fires when the state wants a tick.
func (p *planner) timer() (<-chan time.Time, func()) {
	at, ok := p.state.Next()
	now, _, leads := p.e.db.ClusterNow()
	for _, l := range p.state.Live.Nodes {
		if l.Up && l.Suspect && (!ok || at > now+lookAgain) {
			at, ok = now+lookAgain, true
		}
	}
	if !ok || !leads {
		return nil, func() {}
	}
	t := time.NewTimer(max(at-now, 0))
	return t.C, func() { t.Stop() }
}

// lookAgain is how often the planner checks whether a doubtful node renews its lease again. Nothing else would tell it.
const lookAgain = 50 * time.Millisecond

// load reads all of it from this node's copy, which has everything that was committed before the term.
func (p *planner) load() error {
	p.inbox.take()
	p.configStale, p.nodesStale, p.loader.private = true, true, nil
	return p.e.db.Local(p.read)
}

// read takes all records.
func (p *planner) read(tx *clusdb.Tx) error {
	p.state = &failover.State{Live: failover.Live{
		Nodes: map[uint32]*failover.NodeLive{}, Groups: map[string]*failover.GroupLive{}, Resources: map[string]*failover.ResourceLive{},
	}}
	p.orders = map[string]bool{}
	p.spares = map[uint64]map[string]bool{}
	p.index = tx.Index()
	for v, err := range tx.Volatiles(prefix) {
		if err != nil {
			return err
		}
		if err = p.record(v.Name, v.Data); err != nil {
			return err
		}
	}
	p.state.Now, p.state.Live.Cluster = p.plan.Now, p.plan.Cluster
	return nil
}

// record takes one record at load.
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
	case strings.HasPrefix(name, nodesAt):
		var n uint32
		if _, err := fmt.Sscan(id(nodesAt), &n); err != nil {
			return fmt.Errorf("volatile record %s: %w", name, err)
		}
		return into(live.Nodes, n, name, data)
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

// arrived takes a record that somebody else wrote: at load, or as it comes.
func (p *planner) arrived(name string, data []byte) error {
	switch {
	case strings.HasPrefix(name, requestsAt):
		r := &failover.Request{}
		if err := decode(name, data, r); err != nil {
			return err
		}
		p.inputs = append(p.inputs, input{name: name, event: failover.Event{Kind: failover.EventRequest, Request: r}})
	case strings.HasPrefix(name, eventsAt):
		var r report
		if err := decode(name, data, &r); err != nil {
			return err
		}
		p.inputs = append(p.inputs, input{name: name, event: r.Event, num: r.Number})
	case strings.HasPrefix(name, repliesAt):
		p.spare(incarnationOf(name, repliesAt), name)
	case strings.HasPrefix(name, answersAt):
		p.spare(incarnationOf(name, answersAt), name)
	case strings.HasPrefix(name, controlsAt):
		_, rest, _ := strings.Cut(strings.TrimPrefix(name, controlsAt), "/")
		p.spare(incarnationOf(rest, ""), name)
	}
	return nil
}

func (p *planner) spare(inc uint64, name string) {
	if p.spares[inc] == nil {
		p.spares[inc] = map[string]bool{}
	}
	p.spares[inc][name] = true
}

// take reads the inbox.
func (p *planner) take() error {
	changes, lost := p.inbox.take()
	if lost {
		return fmt.Errorf("%w: changes were lost", errAnew)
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

// planCall is the name of the planner's commands in the history, by which it knows its own.
const planCall = "failover"

func (p *planner) change(c *clusdb.Change) error {
	own := c.Who.Call == planCall
	for i := range c.Ops {
		o := &c.Ops[i]
		switch o.Kind {
		case clusdb.VolatilesCleared:
			return fmt.Errorf("%w: a new boot session", errAnew)
		case clusdb.NodeUp, clusdb.NodeDown:
			p.nodesStale = true
		case clusdb.VolatileSet:
			if o.Value.Name == planRecord {
				if err := p.planned(o.Value.Data); err != nil {
					return err
				}
			} else if err := p.arrived(o.Value.Name, o.Value.Data); err != nil {
				return err
			}
		case clusdb.VolatileDeleted:
			for _, m := range p.spares {
				delete(m, o.Value.Name)
			}
		case clusdb.KeyCreated, clusdb.KeyDeleted, clusdb.ValueSet, clusdb.ValueDeleted:
			if own {
				p.known[o.Key] = c.Index
			} else if p.loader.invalidate(o) || steers(o.Path) {
				p.configStale = true
			}
		case clusdb.SecuritySet, clusdb.Asked:
		}
	}
	return nil
}

// planned sees a plan in the watch: this planner's own, or that of another leader.
func (p *planner) planned(data []byte) error {
	var v plan
	if err := decode(planRecord, data, &v); err != nil {
		return err
	}
	if v.Version > p.plan.Version {
		return fmt.Errorf("%w: somebody else planned", errAnew)
	}
	if v.Version == p.echo {
		p.echo = 0
	}
	return nil
}

// steers says whether a change of a key can matter to failover. For private properties see loader.invalidate.
func steers(path string) bool {
	top, rest, _ := strings.Cut(path, `\`)
	if strings.Contains(rest, `\`) {
		return false
	}
	return top == "" || slices.ContainsFunc([]string{
		clusdb.KeyNodes, clusdb.KeyGroups, clusdb.KeyResources, clusdb.KeyResourceTypes, clusdb.KeyGroupSets, clusdb.KeyAffinityRules,
		clusdb.KeyQuorum,
	}, func(k string) bool { return strings.EqualFold(k, top) })
}

// maxInputs bounds what one command deals with.
const maxInputs = 64

// due lists what has to be stepped now: the configuration, nodes, records, time.
func (p *planner) due() ([]input, error) {
	var list []input
	chains := p.e.db.AllKnow(clusdb.ChainsVersion)
	p.strays = p.e.db.AllKnow(clusdb.RideThroughVersion)
	if c := p.state.Config.Cluster; c.Chains != chains || c.Strays != p.strays { // the last node was upgraded
		p.configStale = true
	}
	if p.configStale {
		var c *failover.Config
		err := p.e.db.Local(func(tx *clusdb.Tx) (err error) {
			c, p.keys, err = p.loader.config(tx)
			return err
		})
		if err != nil {
			return nil, err
		}
		p.configStale, p.known = false, make(map[clusdb.KeyID]uint64)
		for key, o := range p.loader.seen {
			p.known[key] = o.changed
		}
		c.Cluster.Chains, c.Cluster.Strays = chains, p.strays
		list = append(list, input{event: failover.Event{Kind: failover.EventConfig, Config: c}})
	}
	configs := len(list)
	if p.nodesStale {
		p.nodesStale = false
		err := p.e.db.Local(func(tx *clusdb.Tx) error {
			states, err := tx.NodeStates()
			if err == nil {
				list = append(list, p.nodeEvents(states)...)
				err = p.addWrites(tx, states, list[configs:])
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	if p.oneAtATime && len(list) > 0 {
		return list, nil
	}
	n := min(len(p.inputs), maxInputs)
	if p.oneAtATime = p.oneAtATime && n > 0; p.oneAtATime {
		n = 1
	}
	list = append(list, p.inputs[:n]...)
	p.inputs = p.inputs[n:]
	if !p.oneAtATime {
		list = append(list, p.told()...)
	}
	if at, ok := p.state.Next(); ok && len(list) == 0 {
		if now, _, leads := p.e.db.ClusterNow(); leads && now >= at {
			list = append(list, input{event: failover.Event{Kind: failover.EventTick}})
		}
	}
	return slices.Insert(list, configs, p.leases(len(list) > 0)...), nil
}

// leases tells which nodes have become doubtful, before anything is decided that could place something there, and which no longer are.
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

// nodeEvents compares what the plan knows of the nodes with what is committed of them.
func (p *planner) nodeEvents(states []clusdb.NodeState) []input {
	var list []input
	event := func(kind failover.EventKind, node uint32, inc uint64, clean bool) {
		list = append(list, input{event: failover.Event{Kind: kind, Node: node, Incarnation: inc, Clean: clean}})
	}
	present := map[uint32]bool{}
	for _, s := range states {
		present[s.Node] = true
		l := p.state.Live.Nodes[s.Node]
		if l != nil && l.Up && (!s.Up || l.Incarnation != s.Incarnation) {
			event(failover.EventNodeDown, s.Node, l.Incarnation, s.Incarnation == l.Incarnation && s.Reason == lease.LeftCleanly)
		}
		if s.Up && (l == nil || !l.Up || l.Incarnation != s.Incarnation) {
			event(failover.EventNodeUp, s.Node, s.Incarnation, false)
		}
	}
	for id, l := range p.state.Live.Nodes {
		if l.Up && !present[id] {
			event(failover.EventNodeDown, id, l.Incarnation, true)
		}
	}
	return list
}
