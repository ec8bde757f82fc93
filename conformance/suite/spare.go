package suite

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"clusd/opnums/wire"
)

// Spare is a node that the cluster can do without for a while. The run stops it, starts it, evicts
// it and joins it again.
type Spare struct {
	Node string
	// Do performs "stop", "start" or "join". A join follows an eviction and must reuse the node's
	// old name.
	Do func(ctx context.Context, verb string) error
}

// phase is the stage of a run in which a case runs.
type phase uint8

const (
	anytime         phase = iota
	absent                // while a node is down
	evicting              // next: a case may evict the spare node and join it again
	evicted               // next: checks handles and events from before the eviction
	afterOutage           // next: judges the answers of a node without a quorum
	spanningRestart       // last: begins before a restart of the cluster, and ends after it
	shuttingDown          // meanwhile: may shut the cluster down
	phases
)

// during assigns cases to a phase.
func during(p phase, list ...Case) []Case {
	for i := range list {
		list[i].phase = p
	}
	return list
}

// spareState holds the ports, IDs and handles captured before the spare node was stopped or
// evicted.
type spareState struct {
	*Session
	port wire.HNotify            // receives the events of nodes and their interfaces
	seen []wire.Notification     // events read from port
	ones map[string]wire.HNotify // ports of version 1, by event
	id   string                  // of the node
	nics map[string]string       // ids of the node's interfaces, by name
	gone map[Dialect]wire.HNode

	renamed bool // a case has renamed the cluster
}

// executeLatePhases runs the cases that need the spare node to be stopped or evicted, the
// quorum to be lost, or the cluster to be restarted.
func (r *runner) executeLatePhases(ctx context.Context, late *[phases][]job, results chan<- Result) (err error) {
	goes := r.target.Spare != nil && len(slices.Concat(late[:afterOutage]...)) > 0
	if goes {
		if r.spareState, err = r.watch(ctx); err != nil {
			return fmt.Errorf("watch %s: %w", r.target.Spare.Node, err)
		}
		defer r.spareState.close()
		// Ignore cancellation, so that an interrupted run still restarts the node.
		if err = r.controlSpare(context.WithoutCancel(ctx), "stop", false); err != nil {
			return errors.Join(err, r.controlSpare(context.WithoutCancel(ctx), "start", true))
		}
	}
	r.execute(ctx, late[absent], 0, 1, results)
	if goes {
		if err = r.controlSpare(context.WithoutCancel(ctx), "start", true); err != nil {
			return err
		}
	}
	r.execute(ctx, slices.Concat(late[evicting], late[evicted]), 0, 1, results) // one worker, so that handles stay valid across cases
	if r.target.Quorum != nil && len(late[afterOutage]) > 0 && ctx.Err() == nil {
		err = r.observeOutage(context.WithoutCancel(ctx))
	}
	r.execute(ctx, late[afterOutage], 0, 1, results)
	if err != nil {
		return err
	}
	return r.executeRestart(ctx, late[spanningRestart], late[shuttingDown], results)
}

// controlSpare calls Spare.Do and waits until the cluster reports the node as up (if wanted) or not
// up.
func (r *runner) controlSpare(ctx context.Context, verb string, wanted bool) error {
	spare := r.target.Spare
	if err := spare.Do(ctx, verb); err != nil {
		return fmt.Errorf("%s %s: %w", verb, spare.Node, err)
	}
	up := func() bool {
		state, err := stateOfNode(r.spareState.Session, spare.Node)
		return err == nil && state == nodeUp
	}
	for end := time.Now().Add(r.spareState.timeout); up() != wanted; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) || ctx.Err() != nil {
			return fmt.Errorf("%s %s: timed out waiting for the node's state to change", verb, spare.Node)
		}
	}
	return r.refresh(r.spareState.Session)
}

// watch records the IDs of the spare node and its interfaces, and opens ports for its events.
func (r *runner) watch(ctx context.Context) (*spareState, error) {
	s, err := dial(ctx, &r.target, r.target.Admin, Dialect{Version: 3})
	if err != nil {
		return nil, err
	}
	o := &spareState{Session: s, ones: map[string]wire.HNotify{}, gone: map[Dialect]wire.HNode{}}
	err = withoutCase(ctx, s, func(t *T) {
		o.port = t.port2()
		for _, e := range spareEvents() {
			filter := wire.NotifyFilter{ObjectType: e.object, FilterFlags: e.flag}
			t.do(&wire.AddNotifyV2In{Notify: o.port, Object: wire.HGeneric(t.cluster()), Filter: filter, NotifyKey: notifyKey, Version: 2})
			o.ones[e.about] = t.portFor(&e)
		}
		o.id, o.nics = t.has(r.target.Spare.Node)
	})
	if err != nil {
		s.close()
		return nil, err
	}
	return o, nil
}

// withoutCase runs setup or cleanup code with a T, and returns its first failure.
func withoutCase(ctx context.Context, s *Session, do func(t *T)) error {
	t := &T{Session: s, ctx: ctx, known: map[any]object{}}
	t.run(&Case{Run: do})
	if len(t.faults) > 0 {
		return errors.New(t.faults[0])
	}
	return nil
}

// has returns the ID of a node and the IDs of its interfaces by name.
func (t *T) has(name string) (id string, nics map[string]string) {
	nics = map[string]string{}
	node := t.node(name)
	for _, name := range names(ask[wire.CreateNodeEnumOut](t, &wire.CreateNodeEnumIn{Node: node, Type: 1}).Enum) {
		nic := ask[wire.OpenNetInterfaceOut](t, &wire.OpenNetInterfaceIn{NetInterfaceName: name}).NetInterface
		nics[name] = ask[wire.GetNetInterfaceIDOut](t, &wire.GetNetInterfaceIDIn{NetInterface: nic}).ID
	}
	return ask[wire.GetNodeIDOut](t, &wire.GetNodeIDIn{Node: node}).ID, nics
}

// spare returns the spare node's name and state, or skips the case if there is no spare node.
func (t *T) spare() (string, *spareState) {
	t.need(t.worker.run.spareState != nil, "a spare node")
	return t.worker.run.target.Spare.Node, t.worker.run.spareState
}

// coreName opens the cluster's core Network Name resource.
func (t *T) coreName() wire.HRes {
	all, err := enumerate(t.Session, 4)
	if err != nil {
		t.Fatalf("list resources: %v", err)
	}
	for _, name := range all {
		if isOurs(name) {
			continue // another case may delete it at any time
		}
		opened, err := t.call(&wire.OpenResourceIn{ResourceName: name})
		if same(err, Status(5007)) {
			continue // another client has deleted it
		}
		if err != nil {
			t.Fatalf("open %s: %v", name, err)
		}
		r := opened.(*wire.OpenResourceOut).Resource
		flags, err := t.control(r, 0x01000009, nil, 4)
		core := err == nil && flags.OutBuffer[0]&1 != 0 // CLUS_FLAG_CORE
		if core && ask[wire.GetResourceTypeOut](t, &wire.GetResourceTypeIn{Resource: r}).ResourceType == "Network Name" {
			return r
		}
	}
	t.need(false, "a cluster name resource")
	return wire.HRes{}
}

// isNamed reports whether the cluster name is online.
func (t *T) isNamed() bool {
	return ask[wire.GetResourceStateOut](t, &wire.GetResourceStateIn{Resource: t.coreName()}).State == resOnline
}

// unnamed takes the cluster name offline until the case ends.
func (t *T) unnamed() wire.HRes {
	t.spare() // a spare node implies that no clients depend on the cluster
	was := t.worker.run.info.Cluster
	t.cleanup(func(s *Session) error {
		return withoutCase(t.ctx, s, func(t *T) {
			name := t.coreName()
			t.offline(name)
			t.do(&wire.SetClusterNameIn{NewClusterName: was})
			t.online(name)
		})
	})
	name := t.coreName()
	t.offline(name)
	return name
}

// otherName is the cluster's temporary name during rename cases.
const otherName = "CONFORMANCE"

// drained builds a case for a request that drains a group off the spare node.
func drained[In any](request func(node, to wire.HNode) *In) Case {
	c := customCase("a group moves", new(In), func(t *T) {
		name, _ := t.spare()
		node, g := t.resumes(name), t.group()
		t.move(g, node)
		_, err := t.call(request(node, t.here()))
		t.equal("the answer", outcome(err), outcome(Status(997)))
		t.eventually("group at another node", func() bool {
			return ask[wire.GetGroupStateOut](t, &wire.GetGroupStateIn{Group: g}).NodeName != name
		})
	})
	c.codes = []Status{997}
	return c
}

func spareCases() []Case {
	evict := customCase("and join again", &wire.EvictNodeIn{}, func(t *T) {
		name, o := t.spare()
		node := t.node(name)
		o.gone[t.dialect] = node
		const deleted = 2
		port := t.port()
		t.do(&wire.AddNotifyNodeIn{Notify: port, Node: node, Filter: deleted, NotifyKey: notifyKey})
		t.evictAndJoin(node)
		t.told(port, deleted, name)
	})
	evictDown := in3(customCase("a node that is down", &wire.EvictNodeIn{}, evictsDownNode))
	rename := customCase("while the name is offline", &wire.SetClusterNameIn{}, func(t *T) {
		t.unnamed()
		t.do(&wire.SetClusterNameIn{NewClusterName: otherName})
		t.worker.run.spareState.renamed = true
		t.equal("the name", ask[wire.GetClusterNameOut](t, &wire.GetClusterNameIn{}).ClusterName, otherName)
	})
	remove := refusal(5026, "the name of the cluster, offline", func(t *T) *wire.DeleteResourceIn { return &wire.DeleteResourceIn{Resource: t.unnamed()} })
	drains := []Case{
		drained(func(node, _ wire.HNode) *wire.PauseNodeExIn { return &wire.PauseNodeExIn{Node: node, Drain: 1} }),
		drained(func(node, to wire.HNode) *wire.PauseNodeWithDrainTargetIn {
			return &wire.PauseNodeWithDrainTargetIn{Node: node, DrainTarget: to}
		}),
	}
	const name = "the node was evicted"
	gone := func(t *T) wire.HNode {
		_, o := t.spare()
		t.need(len(o.gone) > 0, "the case that evicts the spare node")
		return o.gone[t.dialect]
	}
	after := []Case{
		refusal(5036, name, func(t *T) *wire.GetNodeIDIn { return &wire.GetNodeIDIn{Node: gone(t)} }),
		refusal(5042, name, func(t *T) *wire.MoveGroupToNodeIn { return &wire.MoveGroupToNodeIn{Node: gone(t), Group: t.group()} }),
		refusal(5042, name, func(t *T) *wire.MoveGroupToNodeExIn {
			return &wire.MoveGroupToNodeExIn{Node: gone(t), Group: t.group()}
		}),
	}
	for _, e := range spareEvents() {
		c := e.payload()
		c.Run = func(t *T) {
			_, o := t.spare()
			t.need(len(o.gone) > 0 && o.renamed, "the cases that evict the spare node and rename the cluster")
			want := e.cause(t)
			want.Filter, want.BufferSize = wire.NotifyFilter{ObjectType: e.object, FilterFlags: e.flag}, uint32(len(want.Buffer))
			times := 1
			if e.about == "CLUSTER_MEMBERSHIP" {
				times = 2 // when the node stopped, and when it was evicted
			}
			t.was(o, times, &wire.Notification{NotifyKey: notifyKey, Data: want})
			t.wantEventV1(o.Session, o.ones[e.about], &e, want.Name)
			t.calls.add(o.sent)
		}
		after = append(after, c)
	}
	return slices.Concat(during(absent, rename, remove), during(evicting, append(drains, evict, evictDown)...), during(evicted, after...))
}

// evictsDownNode stops and evicts the spare node, and brings it back whether or not it is evicted.
func evictsDownNode(t *T) {
	run := t.worker.run
	name, _ := t.spare()
	t.needsClusterCommand()
	defer func() {
		var err error
		if _, open := t.call(&wire.OpenNodeIn{NodeName: name}); open == nil {
			err = run.controlSpare(t.ctx, "start", true)
		} else if err = run.target.Cluster(t.ctx, "wipe"); err == nil {
			err = run.controlSpare(t.ctx, "join", true)
		}
		if err != nil {
			t.Errorf("bring %s back: %v", name, err)
		}
	}()
	if err := run.target.Spare.Do(t.ctx, "stop"); err != nil {
		t.Fatalf("stop %s: %v", name, err)
	}
	node := t.node(name)
	t.nodeBecomes(node, nodeDown)
	t.do(&wire.EvictNodeIn{Node: node})
	t.wants("evicted", &wire.OpenNodeIn{NodeName: name}, Status(5042))
}

// spareEvents returns the events caused by stopping, evicting and rejoining the spare node. Their
// cause functions trigger nothing; they only return the expected data.
func spareEvents() []event {
	const up, down, unavailable = 0, 1, 0 // of nodes; of interfaces, as clusapi.h numbers them
	nic := func(t *T, now bool) (want wire.NotificationData) {
		name, o := t.spare()
		id, nics := o.id, o.nics
		if now {
			id, nics = t.has(name)
		}
		for want.Name, want.ObjectID = range nics {
			want.ParentID = id
		}
		return want
	}
	others := func(t *T) (ids []string) {
		name, _ := t.spare()
		for _, n := range t.worker.run.info.Nodes {
			if n != name {
				ids = append(ids, ask[wire.GetNodeIDOut](t, &wire.GetNodeIDIn{Node: t.node(n)}).ID)
			}
		}
		slices.Sort(ids)
		return ids
	}
	return []event{
		{"CLUSTER_MEMBERSHIP", 1, 0x800, 0, false, func(t *T) wire.NotificationData {
			ids := others(t)
			buffer := append(dword(1), dword(uint32(len(ids)))...) // as clusapi.h has it
			for _, id := range ids {
				number, _ := strconv.Atoi(id)
				buffer = append(buffer, byte(number))
			}
			return wire.NotificationData{Buffer: buffer}
		}},
		{"CLUSTER_RENAME", 1, 0x400, 0x40000000, false, func(*T) wire.NotificationData { return wire.NotificationData{Name: otherName} }},
		{"CLUSTER_NODE_ADDED", 1, 0x20, 4, false, func(t *T) wire.NotificationData {
			name, _ := t.spare()
			id, _ := t.has(name)
			return wire.NotificationData{Name: name, ObjectID: id, Buffer: dword(down)}
		}},
		{"NODE_DELETED", 7, 2, 2, false, func(t *T) wire.NotificationData {
			name, o := t.spare()
			return wire.NotificationData{Name: name, ObjectID: o.id, Buffer: dword(up)}
		}},
		{"NODE_NETINTERFACE_ADDED", 7, 1, 0x4000000, false, func(t *T) wire.NotificationData {
			want := nic(t, true)
			want.ParentID, want.Buffer = "", sz(want.ParentID)
			return want
		}},
		{"NETINTERFACE_DELETED", 5, 1, 0x2000000, false, func(t *T) wire.NotificationData { return nic(t, false) }},
		{"NETINTERFACE_STATE", 5, 8, 0x1000000, false, func(t *T) wire.NotificationData {
			want := nic(t, false)
			want.Buffer = dword(unavailable)
			return want
		}},
		{"RESOURCE_TYPE_POSSIBLE_OWNERS", 4, 8, 0x40000, false, func(t *T) wire.NotificationData {
			want := wire.NotificationData{Buffer: multi(others(t)...)}
			_, o := t.spare()
			for _, n := range o.seen { // any type; only types limited to some nodes have an owner list
				if n.Data.Filter == (wire.NotifyFilter{ObjectType: 4, FilterFlags: 8}) {
					want.Name = n.Data.Name
				}
			}
			return want
		}},
	}
}

// was checks that the spare node's port has received, or receives, an event the given number of
// times.
func (t *T) was(o *spareState, times int, want *wire.Notification) {
	i := 0
	there := t.within(func() bool {
		if i == len(o.seen) {
			out, err := o.call(&wire.GetNotifyV2In{Notify: o.port})
			if err != nil {
				t.missed(o, want, err)
			}
			if o.seen = append(o.seen, out.(*wire.GetNotifyV2Out).Notifications...); i == len(o.seen) {
				return false
			}
		}
		if reflect.DeepEqual(&o.seen[i], want) {
			times--
		}
		i++
		return times == 0
	})
	if !there {
		t.missed(o, want, fmt.Errorf("only other events for %s", t.timeout))
	}
}

// missed fails the case because an event is missing, and shows the events with the same filter.
func (t *T) missed(o *spareState, want *wire.Notification, err error) {
	like := slices.DeleteFunc(slices.Clone(o.seen), func(n wire.Notification) bool { return n.Data.Filter != want.Data.Filter })
	t.Fatalf("%v; want %+v, seen %+v", err, *want, like[:min(len(like), 8)])
}
