package suite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"clusd/opnums/wire"
)

// outage holds what the node under test answered while it had no quorum. An outage is slow and ends
// all connections, so a run has one, and its cases judge the answers afterwards.
type outage struct {
	group, key string // created before; the key has the value outageValue

	inactive        map[string]error // by method: changes after the node had lost its quorum
	readOnlyChanges map[string]error // by method: changes after it had restarted without one
	readOnlyReads   map[string]error

	inactiveInVersion2 map[string]error // nil if the server lacks version 2
	readOnlyLists      map[string]error // by class: all lists but that of the nodes
	readOnlyHandle     map[string]error // a change through a handle; nil if the server opened none
	calls              callSet          // the requests to the read-only server
}

// What the suite stores before an outage, and what it tries to create during it.
const (
	outageValue = "before the outage"
	refusedName = Prefix + "refused"
)

// sharingPaused is ERROR_SHARING_PAUSED, with which a read-only server refuses a change.
const sharingPaused = Status(70)

// observeOutage takes the quorum from the node under test, restarts the node, and gives it back.
func (r *runner) observeOutage(ctx context.Context) error {
	s, err := dial(ctx, &r.target, r.target.Admin, Dialect{Version: 3})
	if err != nil {
		return err
	}
	defer s.close()
	o := &outage{}
	err = withoutCase(ctx, s, func(t *T) {
		t.worker = &worker{run: r} // sweep removes its objects
		o.observe(t)
	})
	err = errors.Join(err, r.target.Quorum(ctx, "regain"), withoutCase(ctx, s, func(t *T) {
		t.eventually("active node", func() bool {
			info, failed := Look(ctx, r.target)
			return failed == nil && slices.Contains(info.Nodes, info.Node)
		})
	}))
	if err != nil {
		return fmt.Errorf("test %s without a quorum: %w", r.info.Node, err)
	}
	r.outage = o
	return nil
}

func (o *outage) observe(t *T) {
	target := &t.worker.run.target
	control := func(verb string) {
		if err := target.Quorum(t.ctx, verb); err != nil {
			t.Fatalf("%s: %v", verb, err)
		}
	}
	g, key := t.group(), t.key()
	resource := t.known[t.resIn(g)].name
	t.put(key, []byte(outageValue))
	o.group, o.key = t.known[g].name, t.known[key].name
	changes := o.changes(t, resource)
	askInVersion2 := func() {}
	if version2 := (Dialect{Version: 2}); slices.Contains(t.worker.run.info.Dialects, version2) {
		s, err := dial(t.ctx, target, target.Admin, version2)
		if err != nil {
			t.Fatalf("connect in version 2: %v", err)
		}
		defer s.close()
		t.through(s, func() {
			requests := o.changes(t, resource)
			askInVersion2 = func() { o.inactiveInVersion2 = s.answersTo(requests...) }
		})
	}

	control("lose")
	t.within(func() bool { // a server that keeps answering reads gets the whole timeout to notice
		time.Sleep(100 * time.Millisecond)
		_, err := t.callOnce(&wire.GetGroupStateIn{Group: g})
		return err != nil
	})
	var asking sync.WaitGroup
	asking.Go(askInVersion2)
	o.inactive = t.answersTo(changes...)
	asking.Wait()

	control("restart")
	t.within(func() bool { // a server need not listen before it is active
		time.Sleep(100 * time.Millisecond)
		s, err := dial(t.ctx, target, target.Admin, t.dialect)
		if err == nil {
			defer s.close()
			t.through(s, func() { o.observeReadOnly(t) })
		}
		return err == nil
	})
}

// creations returns the requests of a protocol version that create an object.
func creations(version uint16) []any {
	list := []any{&wire.CreateGroupIn{GroupName: refusedName}, newTypeRequest(refusedName)}
	if version == 2 {
		return list
	}
	return append(list, &wire.CreateGroupExIn{GroupName: refusedName}, &wire.CreateGroupSetIn{GroupSetName: refusedName})
}

// changes opens the objects of the outage, and returns requests that change them or create others.
func (o *outage) changes(t *T, resource string) []any {
	g, r := t.reopenGroup(o.group), t.resourceCalled(resource)
	key := ask[wire.OpenKeyOut](t, &wire.OpenKeyIn{Key: t.root(), SubKey: o.key, DesiredAccess: keyAll}).Key
	return append(creations(t.dialect.Version),
		&wire.SetValueIn{Key: key, ValueName: "value", Type: regBinary}, &wire.DeleteValueIn{Key: key, ValueName: "value"},
		&wire.SetGroupNameIn{Group: g, GroupName: refusedName}, &wire.DeleteResourceIn{Resource: r}, &wire.DeleteGroupIn{Group: g, Force: 1})
}

// observeReadOnly asks a node that has started without a quorum.
func (o *outage) observeReadOnly(t *T) {
	const nodes = 1
	defer func() { o.calls = t.sent }()
	o.readOnlyChanges, o.readOnlyLists = t.answersTo(creations(t.dialect.Version)...), map[string]error{}
	for class, kind := range map[string]uint32{
		"types": 2, "resources": 4, "groups": 8, "networks": 0x10, "interfaces": 0x20, "internal networks": listedInternal, "nodes and groups": nodes | 8,
	} {
		_, o.readOnlyLists[class] = t.callOnce(&wire.CreateEnumIn{Type: kind})
	}
	o.readOnlyReads = t.answersTo(&wire.CreateEnumIn{Type: nodes}, &wire.GetClusterNameIn{},
		&wire.OpenGroupIn{GroupName: o.group}, &wire.GetRootKeyIn{DesiredAccess: keyRead})
	opened, err := t.callOnce(&wire.OpenClusterIn{})
	if o.readOnlyReads["ApiOpenCluster"] = err; err != nil {
		return
	}
	cluster, nothing := opened.(*wire.OpenClusterOut).Cluster, encodedProperties()
	maps.Copy(o.readOnlyReads, t.answersTo(
		&wire.ClusterControlIn{Cluster: cluster, ControlCode: codeNamed("CLUSTER_GET_OS_AND_OS_VERSION_INFO").number, OutBufferSize: ampleOutput},
		&wire.CreateNetInterfaceEnumIn{Cluster: cluster, NodeName: t.worker.run.info.Node, NetworkName: t.firstNetwork()}))
	o.readOnlyHandle = t.answersTo(&wire.ClusterControlIn{
		Cluster: cluster, ControlCode: codeNamed("CLUSTER_SET_COMMON_PROPERTIES").number, InBuffer: nothing, InBufferSize: uint32(len(nothing)),
	})
}

// answersTo sends all requests at once, and returns their errors by method.
func (s *Session) answersTo(requests ...any) map[string]error {
	answers, ids := map[string]error{}, make([]uint32, len(requests))
	for i, in := range requests {
		ids[i], answers[of(in).API] = s.start(in)
	}
	for i, in := range requests {
		if m := of(in); answers[m.API] == nil {
			_, answers[m.API] = s.finish(ids[i], m)
		}
	}
	return answers
}

func outageCases() []Case {
	judging := func(name string, check func(*T, *outage)) Case {
		return Case{Name: name, Kind: Sequence, About: "without a quorum", Spec: "3.1.4.2", Run: func(t *T) {
			t.need(t.worker.run.outage != nil, "a command that takes the quorum from the node")
			t.calls.add(t.worker.run.outage.calls)
			check(t, t.worker.run.outage)
		}}
	}
	wantAll := func(t *T, answers map[string]error, want error) {
		t.need(answers != nil, "a server that listens before it is active")
		for _, method := range slices.Sorted(maps.Keys(answers)) {
			if !same(answers[method], want) {
				t.Errorf("%s: %s, want %s", method, outcome(answers[method]), outcome(want))
			}
		}
	}
	wantInactive := func(t *T, answers map[string]error) {
		const nodeShuttingDown = Status(5073)
		for _, method := range slices.Sorted(maps.Keys(answers)) {
			err := answers[method]
			status, answered := errors.AsType[Status](err)
			wrongRefusal := answered && status != notReady && status != nodeShuttingDown
			if err == nil || wrongRefusal {
				t.Errorf("%s: %s, want status 5072, status 5073 or no answer", method, outcome(err))
			}
		}
	}
	return during(afterOutage,
		judging("a node that is no longer active refuses changes", func(t *T, o *outage) { wantInactive(t, o.inactive) }),
		judging("an inactive node refuses changes in version 2", func(t *T, o *outage) {
			t.need(o.inactiveInVersion2 != nil, "version 2 over TCP")
			wantInactive(t, o.inactiveInVersion2)
		}),
		judging("a read-only server lists nothing but nodes", func(t *T, o *outage) { wantAll(t, o.readOnlyLists, sharingPaused) }),
		judging("a change through a handle of a read-only server", func(t *T, o *outage) {
			t.need(o.readOnlyHandle != nil, "a server that opens handles before it is active")
			wantAll(t, o.readOnlyHandle, sharingPaused)
		}),
		judging("a read-only server refuses changes", func(t *T, o *outage) { wantAll(t, o.readOnlyChanges, sharingPaused) }),
		judging("a read-only server answers reads", func(t *T, o *outage) { wantAll(t, o.readOnlyReads, nil) }),
		judging("the state is that of before", func(t *T, o *outage) {
			const resources = 1
			g := ask[wire.OpenGroupOut](t, &wire.OpenGroupIn{GroupName: o.group}).Group
			members := ask[wire.CreateGroupResourceEnumOut](t, &wire.CreateGroupResourceEnumIn{Group: g, Type: resources}).Enum
			t.equal("the number of resources", len(names(members)), 1)
			key := ask[wire.OpenKeyOut](t, &wire.OpenKeyIn{Key: t.root(), SubKey: o.key, DesiredAccess: keyRead}).Key
			value := ask[wire.QueryValueOut](t, &wire.QueryValueIn{Key: key, ValueName: "value", DataSize: uint32(len(outageValue))})
			t.equal("the value", string(value.Data), outageValue)
			if all, err := inventory(t.Session); err != nil || slices.Contains(all, refusedName) {
				t.Errorf("a refused change has happened, or the objects cannot be listed: %v", err)
			}
		}),
	)
}
