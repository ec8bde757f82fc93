package opnums

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/notify"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func TestNotifyCluster(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h := c.port1(t)
	other.newGroup(t, "before")
	add := must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: h, Cluster: c.cluster(t), Filter: notify.ChangeGroupAdded, NotifyKey: 7})
	wantStatus(t, "add", add.Status, 0)
	got := later[wire.GetNotifyOut](t, c, 65, wire.GetNotifyIn{Notify: h})
	other.newGroup(t, "after")
	if out := soon(t, got); out.Name != "after" || out.Filter != notify.ChangeGroupAdded || out.NotifyKey != 7 || out.Status != 0 {
		t.Errorf("got %+v", out)
	}
	wantStatus(t, "as a port of version 2", must[wire.GetNotifyV2Out](t, c, 139, wire.GetNotifyV2In{Notify: h}).Status, win32.ErrInvalidParameter)
}

// A filter may include the events that clients generate themselves, as CLUSTER_CHANGE_ALL does.
func TestClientEventsAreIgnored(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h := c.port1(t)
	all := wire.AddNotifyClusterIn{Notify: c.port1(t), Cluster: c.cluster(t), Filter: 0xffffffff}
	wantStatus(t, "all events", must[wire.AddNotifyClusterOut](t, c, 57, all).Status, 0)
	group := wire.AddNotifyGroupIn{Notify: h, Group: c.newGroup(t, "watched"), Filter: notify.ChangeClientMade | notify.ChangeGroupDeleted}
	wantStatus(t, "events of a group", must[wire.AddNotifyGroupOut](t, c, 59, group).Status, 0)
	added := wire.AddNotifyClusterIn{Notify: h, Cluster: c.cluster(t), Filter: notify.ChangeClientMade | notify.ChangeGroupAdded}
	wantStatus(t, "new groups", must[wire.AddNotifyClusterOut](t, c, 57, added).Status, 0)
	other.newGroup(t, "new")
	out := c.get1(t, h)
	if out.Name == "watched" { // its event may follow the filter
		out = c.get1(t, h)
	}
	if out.Name != "new" || out.Filter != notify.ChangeGroupAdded {
		t.Errorf("got %+v", out)
	}
}

// Filters end with the object that they are aimed at, after the event of its end: who watches all
// that comes and goes has room for more.
func TestFiltersEnd(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h := c.port1(t)
	p := c.portOf(t, h)
	must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: h, Cluster: c.cluster(t), Filter: notify.ChangeGroupAdded})
	held := p.Stats().AccountBytes
	for _, name := range []string{"first", "second"} {
		g := other.newGroup(t, name)
		if out := c.get1(t, h); out.Filter != notify.ChangeGroupAdded {
			t.Errorf("got %+v", out)
		}
		for range 2 {
			in := wire.AddNotifyGroupIn{Notify: h, Group: must[wire.OpenGroupOut](t, c, 41, wire.OpenGroupIn{GroupName: name}).Group, Filter: notify.ChangeGroupDeleted}
			wantStatus(t, "add", must[wire.AddNotifyGroupOut](t, c, 59, in).Status, 0)
		}
		wantStatus(t, "delete", must[wire.DeleteGroupOut](t, other, 43, wire.DeleteGroupIn{Group: g}).Status, 0)
		for range 2 {
			if out := c.get1(t, h); out.Filter != notify.ChangeGroupDeleted || out.Name != name {
				t.Errorf("got %+v", out)
			}
		}
		if n := p.Stats().AccountBytes; p.Stats().Filters != 1 || c.hub().Stats().Slots != 1 || n != held {
			t.Errorf("%d filters in %d slots, %d bytes, want 1, 1, %d", p.Stats().Filters, c.hub().Stats().Slots, n, held)
		}
	}
	c.assoc.Close()
}

// Each filter that fits has the event for itself, in the order of the filters.
func TestNotifyEachFilter(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h, cluster := c.port1(t), c.cluster(t)
	for key := range uint32(3) {
		must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: h, Cluster: cluster, Filter: notify.ChangeGroupAdded, NotifyKey: key})
	}
	other.newGroup(t, "g")
	var got, want []wire.NotificationAsync
	for key := range uint32(3) {
		want = append(want, wire.NotificationAsync{NotifyKey: key, Filter: notify.ChangeGroupAdded, Name: "g"})
	}
	for len(got) < len(want) { // a call may answer between two events
		out := soon(t, later[wire.GetNotifyAsyncOut](t, c, 147, wire.GetNotifyAsyncIn{Notify: h}))
		if got = append(got, out.Notifications...); out.Status != 0 || int(out.Count) != len(out.Notifications) {
			t.Fatalf("got %+v", out)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

// A filter that is aimed at an object sees that one only; its sequence number tells a second port
// what it missed.
func TestNotifySequence(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c, other := s.newClients()
	h := c.port1(t)
	g, another := c.newGroup(t, "g"), other.newGroup(t, "another")
	id := must[wire.GetGroupIDOut](t, c, 47, wire.GetGroupIDIn{Group: g}).ID
	live := func(seq uint64, state uint32) {
		s.set(t, notify.LiveGroupRecord+id, encoded(failover.GroupLive{Owner: 1, State: state, Sequence: seq}))
	}
	live(41, failover.GroupOffline)
	add := must[wire.AddNotifyGroupOut](t, c, 59, wire.AddNotifyGroupIn{Notify: h, Group: g, Filter: notify.ChangeGroupState | notify.ChangeGroupProperty, NotifyKey: 3})
	wantStatus(t, "add", add.Status, 0)
	must[wire.SetGroupNameOut](t, other, 46, wire.SetGroupNameIn{Group: another, GroupName: "other"})
	live(42, failover.GroupOnline)
	if out := c.get1(t, h); out.Filter != notify.ChangeGroupState || out.StateSequence != 42 || out.Name != "g" || out.NotifyKey != 3 {
		t.Errorf("got %+v", out)
	}
}

// ReAdd tells at once what has changed since, and nothing if nothing has.
func TestReAddNotify(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c, _ := s.newClients()
	h := c.port1(t)
	n := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: testNode}).Node
	add := must[wire.AddNotifyNodeOut](t, c, 58, wire.AddNotifyNodeIn{Notify: h, Node: n, Filter: notify.ChangeNodeState, NotifyKey: 1})
	if add.StateSequence == 0 {
		t.Error("a node that is up has sequence number 0")
	}
	in := wire.ReAddNotifyNodeIn{Notify: h, Node: n, Filter: notify.ChangeNodeState, NotifyKey: 2, StateSequence: add.StateSequence}
	wantStatus(t, "re-add", must[wire.ReAddNotifyNodeOut](t, c, 62, in).Status, 0)
	in.StateSequence, in.NotifyKey = add.StateSequence+1, 3
	wantStatus(t, "re-add", must[wire.ReAddNotifyNodeOut](t, c, 62, in).Status, 0)
	if out := c.get1(t, h); out.NotifyKey != 3 || out.Filter != notify.ChangeNodeState || out.StateSequence != add.StateSequence || out.Name != testNode {
		t.Errorf("got %+v", out)
	}
}

// A network whose state was never written has number 0; then it has that of the change, the same in
// answers and events.
func TestNotifyNetwork(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c, _ := s.newClients()
	h := c.port1(t)
	var list []object
	for _, o := range s.someObjects(t) {
		if o.Class == schema.ClassNetwork {
			list = append(list, o)
		}
	}
	open := must[wire.OpenNetworkOut](t, c, 81, wire.OpenNetworkIn{NetworkName: list[0].ID})
	add := must[wire.AddNotifyNetworkOut](t, c, 90, wire.AddNotifyNetworkIn{Notify: h, Network: open.Network, Filter: notify.ChangeNetState})
	wantStatus(t, "add", add.Status, 0)
	s.set(t, schema.VolatileNetwork+list[0].ID, []byte{2})
	out := c.get1(t, h)
	again := must[wire.AddNotifyNetworkOut](t, c, 90, wire.AddNotifyNetworkIn{Notify: h, Network: open.Network, Filter: notify.ChangeNetState})
	if add.StateSequence != 0 || out.StateSequence == 0 || out.StateSequence != again.StateSequence {
		t.Errorf("sequence %d, then %d in the event and %d in the answer", add.StateSequence, out.StateSequence, again.StateSequence)
	}
}

func (c *client) createKey(tb testing.TB, above wire.HKey, name string) wire.HKey {
	tb.Helper()
	out := must[wire.CreateKeyOut](tb, c, 29, wire.CreateKeyIn{Key: above, SubKey: name, DesiredAccess: 0xf003f})
	wantStatus(tb, "create key "+name, out.Status, 0)
	return out.Key
}

func (c *client) rootKey(tb testing.TB) wire.HKey {
	tb.Helper()
	out := must[wire.GetRootKeyOut](tb, c, 28, wire.GetRootKeyIn{DesiredAccess: 0xf003f})
	wantStatus(tb, "root key", out.Status, 0)
	return out.Key
}

func TestNotifyKey(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h := c.port1(t)
	app := c.createKey(t, c.rootKey(t), "App")
	below := c.createKey(t, app, "Below")
	for key, deep := range []uint32{0, 1} {
		in := wire.AddNotifyKeyIn{Notify: h, Key: app, NotifyKey: uint32(key), Filter: notify.ChangeRegistry, WatchSubTree: deep}
		wantStatus(t, "add", must[wire.AddNotifyKeyOut](t, c, 61, in).Status, 0)
	}
	root := other.rootKey(t)
	set := func(k wire.HKey, name string) {
		out := must[wire.SetValueOut](t, other, 32, wire.SetValueIn{Key: k, ValueName: name, Type: 4, Data: []byte{1, 0, 0, 0}, DataSize: 4})
		wantStatus(t, "set "+name, out.Status, 0)
	}
	reopen := func(path string) wire.HKey {
		return must[wire.OpenKeyOut](t, other, 30, wire.OpenKeyIn{Key: root, SubKey: path, DesiredAccess: 0xf003f}).Key
	}
	set(root, "elsewhere")
	set(reopen(`App\Below`), "deep")
	set(reopen("App"), "here")
	other.createKey(t, reopen("App"), "New")
	must[wire.DeleteKeyOut](t, other, 35, wire.DeleteKeyIn{Key: reopen("App"), SubKey: "New"})
	other.createKey(t, reopen(`App\Below`), "Deep")
	_ = below
	var got []string
	for range 8 {
		out := c.get1(t, h)
		got = append(got, fmt.Sprintf("%d %#x %s", out.NotifyKey, out.Filter, out.Name))
	}
	want := []string{
		`1 0x40 App\Below`, `0 0x40 App`, `1 0x40 App`, `0 0x10 App\New`, `1 0x10 App\New`, `0 0x10 App\New`, `1 0x10 App\New`, `1 0x10 App\Below\Deep`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Unblock sends waiters away and leaves the port; close ends it for all.
func TestUnblockAndClose(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h := c.port1(t)
	p := c.portOf(t, h)
	got := later[wire.GetNotifyOut](t, c, 65, wire.GetNotifyIn{Notify: h})
	waiting(t, p)
	wantStatus(t, "unblock", must[wire.UnblockGetNotifyCallOut](t, c, 107, wire.UnblockGetNotifyCallIn{Notify: h}).Status, 0)
	wantStatus(t, "unblocked", soon(t, got).Status, win32.ErrInvalidFunction)

	must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: h, Cluster: c.cluster(t), Filter: notify.ChangeGroupAdded})
	other.newGroup(t, "still")
	if out := c.get1(t, h); out.Name != "still" {
		t.Errorf("after unblock: %+v", out)
	}
	h2 := c.port2(t)
	p2 := c.portOf(t, h2)
	v2, async := later[wire.GetNotifyV2Out](t, c, 139, wire.GetNotifyV2In{Notify: h2}), later[wire.GetNotifyAsyncOut](t, c, 147, wire.GetNotifyAsyncIn{Notify: h})
	waiting(t, p)
	waiting(t, p2)
	closed := must[wire.CloseNotifyOut](t, c, 56, wire.CloseNotifyIn{Notify: h})
	if closed.Status != 0 || closed.Notify != (wire.HNotify{}) {
		t.Errorf("close: %+v", closed)
	}
	wantStatus(t, "waiter of a closed port", soon(t, async).Status, win32.ErrNoMoreItems)
	c.assoc.Close() // as the end of the client's connections
	wantStatus(t, "waiter when the client is gone", soon(t, v2).Status, win32.ErrNoMoreItems)
	if n := c.hub().Stats().Ports; n != 0 {
		t.Errorf("%d ports are left", n)
	}
	select {
	case <-c.hub().Stats().Stopped:
	case <-time.After(waits):
		t.Error("the goroutine outlives the ports")
	}
	again := other.port1(t) // the goroutine starts again
	must[wire.AddNotifyClusterOut](t, other, 57, wire.AddNotifyClusterIn{Notify: again, Cluster: other.cluster(t), Filter: notify.ChangeGroupAdded})
	other.newGroup(t, "anew")
	if out := other.get1(t, again); out.Name != "anew" {
		t.Errorf("after a pause: %+v", out)
	}
}

// A node that stops sends all who listen to another one at once, and takes no new ones.
func TestLeaveEndsPorts(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h1, h2 := c.port1(t), other.port2(t)
	v1, v2 := later[wire.GetNotifyOut](t, c, 65, wire.GetNotifyIn{Notify: h1}), later[wire.GetNotifyV2Out](t, other, 139, wire.GetNotifyV2In{Notify: h2})
	waiting(t, c.portOf(t, h1))
	waiting(t, other.portOf(t, h2))
	c.iface.Leave()
	wantStatus(t, "a waiter of version 1", soon(t, v1).Status, win32.ErrClusterNodeShuttingDown)
	wantStatus(t, "a waiter of version 2", soon(t, v2).Status, win32.ErrClusterNodeShuttingDown)
	wantStatus(t, "a new port", must[wire.CreateNotifyOut](t, c, 55, wire.CreateNotifyIn{}).Status, win32.ErrClusterNodeShuttingDown)
}

// An unblock that overtakes its GetNotify, or comes between two, ends the next one, and no other.
func TestUnblockComesFirst(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h := c.port1(t)
	must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: h, Cluster: c.cluster(t), Filter: notify.ChangeGroupAdded})
	for range 2 { // ends one call all the same
		wantStatus(t, "unblock", must[wire.UnblockGetNotifyCallOut](t, c, 107, wire.UnblockGetNotifyCallIn{Notify: h}).Status, 0)
	}
	wantStatus(t, "the next call", soon(t, later[wire.GetNotifyOut](t, c, 65, wire.GetNotifyIn{Notify: h})).Status, win32.ErrInvalidFunction)
	other.newGroup(t, "still")
	if out := c.get1(t, h); out.Name != "still" {
		t.Errorf("the one after it: %+v", out)
	}
	p := c.portOf(t, h)
	seen := p.Begin() // of a call that has its event already
	p.Unblock()
	p.Done(seen, false)
	wantStatus(t, "the call after that", soon(t, later[wire.GetNotifyOut](t, c, 65, wire.GetNotifyIn{Notify: h})).Status, win32.ErrInvalidFunction)
}

// A waiting call ends when the client cancels it.
func TestCancelGetNotify(t *testing.T) {
	t.Parallel()
	c, _ := newServer(t).newClients()
	h := c.port1(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	in := wire.GetNotifyIn{Notify: h}
	stub, err := ndr.Append(nil, c.format, &in)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		_, err := c.raw(ctx, 65, stub)
		ended <- err
	}()
	waiting(t, c.portOf(t, h))
	cancel()
	select {
	case err := <-ended:
		if !errors.Is(err, msrpc.FaultCancel) {
			t.Errorf("got %v", err)
		}
	case <-time.After(waits):
		t.Error("still waiting")
	}
}

// A queue that is full says so once, after what was there before, and goes on when it was read.
func TestLostNotifications(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h1, h2 := c.port1(t), c.port2(t)
	cluster := c.cluster(t)
	must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: h1, Cluster: cluster, Filter: notify.ChangeGroupAdded, NotifyKey: 5})
	v2 := wire.AddNotifyV2In{
		Notify: h2, Object: wire.HGeneric(cluster), Filter: wire.NotifyFilter{ObjectType: uint32(notify.TypeCluster), FilterFlags: notify.V2GroupAdded},
		NotifyKey: 6, Version: 2,
	}
	wantStatus(t, "add", must[wire.AddNotifyV2Out](t, c, 138, v2).Status, 0)
	for _, h := range []wire.HNotify{h1, h2} {
		p := c.portOf(t, h)
		for range notify.MaxQueued + 10 {
			p.Push(notify.Item{Event: &notify.Event{V1: notify.ChangeGroupAdded, Type: notify.TypeCluster, V2: notify.V2GroupAdded, Name: "x", NameV1: "x"}, Key: 9})
		}
	}
	for i := range notify.MaxQueued {
		if out := c.get1(t, h1); out.Filter != notify.ChangeGroupAdded {
			t.Fatalf("event %d: %+v", i, out)
		}
	}
	if out := c.get1(t, h1); out.Filter != notify.ChangeReconnect {
		t.Errorf("after the queue: %+v", out)
	}
	if n := c.get2(t, h2, notify.V2Lost); n.Data.Filter.ObjectType != uint32(notify.TypeCluster) {
		t.Errorf("after the queue: %+v", n)
	}
	other.newGroup(t, "more")
	if out := c.get1(t, h1); out.Filter != notify.ChangeGroupAdded || out.Name != "more" {
		t.Errorf("afterwards: %+v", out)
	}
	if n := c.get2(t, h2, notify.V2GroupAdded); n.Data.Name != "more" || n.NotifyKey != 6 {
		t.Errorf("afterwards: %+v", n)
	}
}

// Ports without filters hear nothing, also of lost events; those of batches have none.
func TestLostWithoutFilter(t *testing.T) {
	t.Parallel()
	c, _ := newServer(t).newClients()
	h1, h2, with := c.port1(t), c.port2(t), c.port1(t)
	must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: with, Cluster: c.cluster(t), Filter: notify.ChangeGroupAdded, NotifyKey: 5})
	c.hub().ReportLoss()
	for _, h := range []wire.HNotify{h1, h2} {
		if p := c.portOf(t, h); p.Stats().Queued != 0 {
			t.Errorf("a port without a filter has %+v", p.Stats())
		}
	}
	if out := c.get1(t, with); out.Filter != notify.ChangeReconnect || out.NotifyKey != 5 {
		t.Errorf("%+v", out)
	}
}

// Filters that no port of the kind can have are refused.
func TestNotifyWrongFilters(t *testing.T) {
	t.Parallel()
	c, _ := newServer(t).newClients()
	h1, h2 := c.port1(t), c.port2(t)
	cluster, g := c.cluster(t), c.newGroup(t, "g")
	good := wire.AddNotifyV2In{
		Notify: h2, Object: wire.HGeneric(g), Filter: wire.NotifyFilter{ObjectType: uint32(notify.TypeGroup), FilterFlags: notify.V2GroupState},
		Version: 2, TargetedAtObject: 1,
	}
	for _, bad := range []struct {
		what   string
		change func(in *wire.AddNotifyV2In)
		want   win32.Status
	}{
		{"good", func(*wire.AddNotifyV2In) {}, 0},
		{"all groups", func(in *wire.AddNotifyV2In) { in.Object, in.TargetedAtObject = wire.HGeneric(cluster), 0 }, 0},
		{"all of resources", func(in *wire.AddNotifyV2In) {
			in.Object, in.TargetedAtObject, in.Filter = wire.HGeneric(cluster), 0, wire.NotifyFilter{ObjectType: uint32(notify.TypeResource), FilterFlags: 0x5ff}
		}, 0},
		{"all of shared volumes", func(in *wire.AddNotifyV2In) {
			in.Object, in.TargetedAtObject, in.Filter = wire.HGeneric(cluster), 0, wire.NotifyFilter{ObjectType: uint32(notify.TypeSharedVolume), FilterFlags: 7}
		}, 0},
		{"port of version 1", func(in *wire.AddNotifyV2In) { in.Notify = h1 }, win32.ErrInvalidParameter},
		{"version", func(in *wire.AddNotifyV2In) { in.Version = 1 }, win32.ErrInvalidParameter},
		{"flags", func(in *wire.AddNotifyV2In) { in.Filter.FilterFlags = 0x400 }, win32.ErrInvalidParameter},
		{"type", func(in *wire.AddNotifyV2In) { in.Filter.ObjectType = 99 }, win32.ErrInvalidParameter},
		{"other type", func(in *wire.AddNotifyV2In) { in.Filter.ObjectType = uint32(notify.TypeResource) }, win32.ErrInvalidParameter},
		{"cluster for a group", func(in *wire.AddNotifyV2In) { in.Object = wire.HGeneric(cluster) }, win32.ErrInvalidParameter},
		{"group for all groups", func(in *wire.AddNotifyV2In) { in.TargetedAtObject = 0 }, win32.ErrInvalidParameter},
	} {
		in := good
		bad.change(&in)
		wantStatus(t, bad.what, must[wire.AddNotifyV2Out](t, c, 138, in).Status, bad.want)
	}
	typ := wire.AddNotifyResourceTypeV2In{Notify: h2, Filter: notify.V2TypeOwners, TypeName: "No Such Type", Version: 2}
	wantStatus(t, "no such type", must[wire.AddNotifyResourceTypeV2Out](t, c, 155, typ).Status, win32.ErrClusterResourceTypeNotFound)
	key := wire.AddNotifyKeyIn{Notify: h1, Key: c.rootKey(t), Filter: notify.ChangeGroupState}
	wantStatus(t, "group events of a key", must[wire.AddNotifyKeyOut](t, c, 61, key).Status, 0)
}

// What is gone when a client asks for its events would never have any.
func TestNotifyOfDeleted(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h1, h2 := c.port1(t), c.port2(t)
	g, k := c.newGroup(t, "g"), c.createKey(t, c.rootKey(t), "App")
	must[wire.DeleteGroupOut](t, other, 43, wire.DeleteGroupIn{Group: must[wire.OpenGroupOut](t, other, 41, wire.OpenGroupIn{GroupName: "g"}).Group})
	must[wire.DeleteKeyOut](t, other, 35, wire.DeleteKeyIn{Key: other.rootKey(t), SubKey: "App"})
	add := func(object wire.HGeneric, typ notify.ObjectType) uint32 {
		in := wire.AddNotifyV2In{Notify: h2, Object: object, Filter: wire.NotifyFilter{ObjectType: uint32(typ), FilterFlags: 1}, Version: 2, TargetedAtObject: 1}
		return must[wire.AddNotifyV2Out](t, c, 138, in).Status
	}
	wantStatus(t, "group", add(wire.HGeneric(g), notify.TypeGroup), win32.ErrGroupNotAvailable)
	wantStatus(t, "key", add(wire.HGeneric(k), notify.TypeRegistry), win32.ErrKeyDeleted)
	key := wire.AddNotifyKeyIn{Notify: h1, Key: k, Filter: notify.ChangeRegValue}
	wantStatus(t, "key, version 1", must[wire.AddNotifyKeyOut](t, c, 61, key).Status, win32.ErrKeyDeleted)
	wantStatus(t, "batches of a key", must[wire.CreateBatchPortOut](t, c, 114, wire.CreateBatchPortIn{Key: k}).Status, win32.ErrKeyDeleted)
	if n := c.portOf(t, h1).Stats().Filters + c.portOf(t, h2).Stats().Filters; n != 0 {
		t.Errorf("%d filters are left", n)
	}
}

// The example of [MS-CMRP] 3.1.4.2.114, seen from the key of the batch and from the root.
func TestBatchNotification(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	app := c.createKey(t, c.rootKey(t), "App")
	var ports []wire.HBatchPort
	for _, k := range []wire.HKey{app, c.rootKey(t)} {
		out := must[wire.CreateBatchPortOut](t, c, 114, wire.CreateBatchPortIn{Key: k})
		wantStatus(t, "create a batch port", out.Status, 0)
		ports = append(ports, out.BatchPort)
	}
	world, universe := registry.EncodeSZ("hello world"), registry.EncodeSZ("hello universe")
	batch := AppendBatch(nil, []BatchCommand{
		{Type: BatchCreateKey, Name: "Sub"},
		{Type: BatchNotExists, Name: "NotifyTest"}, // ports do not tell conditions
		{Type: BatchDeleteValue, Name: "NotifyTest"},
		{Type: BatchSetValue, ValueType: 1, Name: "NotifyTest", Data: world},
		{Type: BatchSetValue, ValueType: 1, Name: "NotifyTest", Data: universe},
		{Type: BatchDeleteValue, Name: "NotifyTest"},
	})
	k := must[wire.OpenKeyOut](t, other, 30, wire.OpenKeyIn{Key: other.rootKey(t), SubKey: "App", DesiredAccess: 0xf003f}).Key
	got := later[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: ports[0]})
	out := must[wire.ExecuteBatchOut](t, other, 113, wire.ExecuteBatchIn{Key: k, Data: batch, DataSize: uint32(len(batch))})
	wantStatus(t, "batch", out.Status, 0)
	want := []BatchCommand{
		{Type: BatchCreateKey, Name: "Sub"},
		{Type: BatchDeleteValue, Name: "NotifyTest"},
		{Type: BatchSetValue, ValueType: 1, Name: "NotifyTest", Data: world},
		{Type: BatchValueDeleted, ValueType: 1, Name: "NotifyTest", Data: world},
		{Type: BatchSetValue, ValueType: 1, Name: "NotifyTest", Data: universe},
		{Type: BatchValueDeleted, ValueType: 1, Name: "NotifyTest", Data: universe},
		{Type: BatchDeleteValue, Name: "NotifyTest"},
	}
	if got := soon(t, got); !slices.Equal(got.Data, AppendBatch(nil, want)) {
		t.Errorf("from the key: % x", got.Data)
	}
	want[0].Name = `App\Sub`
	want = append([]BatchCommand{{Type: BatchCreateKey, Name: "App"}}, want...)
	if got := must[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: ports[1]}); !slices.Equal(got.Data, AppendBatch(nil, want)) {
		t.Errorf("from the root: % x", got.Data)
	}
	full, _ := c.assoc.Handle(ndr.Handle(ports[1]), c.iface)
	full.(*batchPort).Push(notify.Item{})
	wantStatus(t, "what a full port had no room for", must[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: ports[1]}).Status, 1022)
	waiter := later[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: ports[0]})
	obj, _ := c.assoc.Handle(ndr.Handle(ports[0]), c.iface)
	waiting(t, obj.(*batchPort).Port)
	must[wire.CloseBatchPortOut](t, c, 116, wire.CloseBatchPortIn{BatchPort: ports[0]})
	wantStatus(t, "closed", soon(t, waiter).Status, win32.ErrNoMoreItems)
}

// What a value was is told of the key that the command was for, and nothing of keys that the client
// may not read.
func TestBatchNotificationOfKeys(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CC;;;"+reader().SID+")")
	adm, c := s.client(administrator()), s.client(reader())
	root := adm.rootKey(t)
	protect := func(k wire.HKey, sddl string) {
		in := wire.SetKeySecurityIn{Key: k, SecurityInformation: 4, Descriptor: wireDescriptor(sddlBytes(t, sddl))}
		wantStatus(t, sddl, must[wire.SetKeySecurityOut](t, adm, 39, in).Status, 0)
	}
	protect(root, "D:(A;CI;KA;;;BA)(A;CI;KR;;;"+reader().SID+")")
	adm.createKey(t, root, "A")
	adm.createKey(t, root, "B")
	protect(adm.createKey(t, root, "Hidden"), "D:P(A;;KA;;;BA)")
	run := func(commands ...BatchCommand) {
		data := AppendBatch(nil, commands)
		wantStatus(t, "batch", must[wire.ExecuteBatchOut](t, adm, 113, wire.ExecuteBatchIn{Key: root, Data: data, DataSize: uint32(len(data))}).Status, 0)
	}
	in := func(key string) BatchCommand { return BatchCommand{Type: BatchCreateKey, Name: key} }
	old, drop := registry.EncodeSZ("old"), BatchCommand{Type: BatchDeleteValue, Name: "x"}
	run(in("B"), BatchCommand{Type: BatchSetValue, ValueType: 1, Name: "x", Data: old})
	const keyRead = 0x20019
	below := must[wire.GetRootKeyOut](t, c, 28, wire.GetRootKeyIn{DesiredAccess: keyRead}).Key
	port := must[wire.CreateBatchPortOut](t, c, 114, wire.CreateBatchPortIn{Key: below}).BatchPort
	run(in("Hidden"), BatchCommand{Type: BatchSetValue, ValueType: 1, Name: "x", Data: old})
	run(in("A"), drop, in("B"), drop)
	want := AppendBatch(nil, []BatchCommand{in("A"), drop, in("B"), {Type: BatchValueDeleted, ValueType: 1, Name: "x", Data: old}, drop})
	if got := soon(t, later[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: port})); !slices.Equal(got.Data, want) {
		t.Errorf("got % x, want % x", got.Data, want)
	}

	// A port hears of batches that begin above its key, and only what they did there: what else
	// they did is no reason to keep them back.
	adm.createKey(t, root, `A\Sub`)
	sub := must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: below, SubKey: `A\Sub`, DesiredAccess: keyRead}).Key
	port = must[wire.CreateBatchPortOut](t, c, 114, wire.CreateBatchPortIn{Key: sub}).BatchPort
	set := BatchCommand{Type: BatchSetValue, ValueType: 1, Name: "y", Data: old}
	run(in("B"), set)
	run(in("Hidden"), set, in(`a\sub`), set, in("A"), set, in(`A\Sub\Deep`), set, dropCommand("B"))
	run(dropCommand("A"))
	for _, want := range [][]BatchCommand{{in(""), set, in("Deep"), set}, {dropCommand("")}} {
		got := soon(t, later[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: port}))
		if !slices.Equal(got.Data, AppendBatch(nil, want)) {
			t.Errorf("from below: got % x, want %+v", got.Data, want)
		}
	}

	// The key is made again, but not for the port's client.
	adm.createKey(t, root, "A")
	protect(adm.createKey(t, root, `A\Sub`), "D:P(A;;KA;;;BA)")
	run(in(`A\Sub\Secret`))
	told := later[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: port})
	obj, _ := c.assoc.Handle(ndr.Handle(port), c.iface)
	waiting(t, obj.(*batchPort).Port)
	must[wire.CloseBatchPortOut](t, c, 116, wire.CloseBatchPortIn{BatchPort: port})
	wantStatus(t, "told of a key that the client may not read", soon(t, told).Status, win32.ErrNoMoreItems)
}

// encoded is how live records are written.
func encoded(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

// An event that follows from no stored change is part of a change all the same.
func TestAnnounce(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c, _ := s.newClients()
	h := c.port2(t)
	in := wire.AddNotifyV2In{
		Notify: h, Object: wire.HGeneric(c.cluster(t)), Filter: wire.NotifyFilter{ObjectType: uint32(notify.TypeSharedVolume), FilterFlags: 1}, Version: 2,
	}
	wantStatus(t, "add", must[wire.AddNotifyV2Out](t, c, 138, in).Status, 0)
	err := s.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return notify.Announce(tx, notify.Announcement{Type: notify.TypeSharedVolume, Flag: 1, ID: "id", Name: "Volume", Buffer: []byte{1, 2}})
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := c.get2(t, h, 1); n.Data.ObjectID != "id" || n.Data.Name != "Volume" || !slices.Equal(n.Data.Buffer, []byte{1, 2}) {
		t.Errorf("got %+v", n)
	}
}
