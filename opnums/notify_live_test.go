package opnums

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/opnums/notify"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Ports receive each state that the engine decides, once and in order. Each event has the sequence
// number that a client needs to register again on any node.
func TestNotifyEngine(t *testing.T) {
	t.Parallel()
	l := newLiveServer(t)
	c := l.client(administrator())
	g := c.newGroup(t, "live")
	made := must[wire.CreateResourceOut](t, c, 9, wire.CreateResourceIn{Group: g, ResourceName: "app", ResourceType: "Generic Application"})
	wantStatus(t, "create a resource", made.Status, 0)
	h1, h2 := c.port1(t), c.port2(t)
	res := must[wire.AddNotifyResourceOut](t, c, 60, wire.AddNotifyResourceIn{Notify: h1, Resource: made.Resource, Filter: notify.ChangeResState, NotifyKey: 4})
	wantStatus(t, "add", res.Status, 0)
	v2 := wire.AddNotifyV2In{
		Notify: h2, Object: wire.HGeneric(g), Filter: wire.NotifyFilter{ObjectType: uint32(notify.TypeGroup), FilterFlags: notify.V2GroupState},
		NotifyKey: 5, Version: 2, TargetedAtObject: 1,
	}
	wantStatus(t, "add", must[wire.AddNotifyV2Out](t, c, 138, v2).Status, 0)

	online := must[wire.OnlineResourceOut](t, c, 17, wire.OnlineResourceIn{Resource: made.Resource})
	if online.Status != 0 && win32.Status(online.Status) != win32.ErrIOPending {
		t.Fatalf("online: %v", win32.Status(online.Status))
	}
	last := res.StateSequence
	for {
		out := c.get1(t, h1)
		if out.Filter != notify.ChangeResState || out.Name != "app" || out.NotifyKey != 4 || out.StateSequence <= last {
			t.Fatalf("after number %d: %+v", last, out)
		}
		last = out.StateSequence
		if must[wire.GetResourceStateOut](t, c, 12, wire.GetResourceStateIn{Resource: made.Resource}).State == failover.ResourceOnline {
			break
		}
	}
	for over := false; !over; {
		out := soon(t, later[wire.GetNotifyV2Out](t, c, 139, wire.GetNotifyV2In{Notify: h2}))
		wantStatus(t, "get events", out.Status, 0)
		for _, n := range out.Notifications {
			if n.Data.Name != "live" || n.Data.ParentID != "1" || n.NotifyKey != 5 {
				t.Fatalf("got %+v", n)
			}
			over = slices.Equal(n.Data.Buffer, registry.EncodeDWord(failover.GroupOnline))
		}
	}
	again := must[wire.AddNotifyResourceOut](t, c, 60, wire.AddNotifyResourceIn{Notify: h1, Resource: made.Resource, Filter: notify.ChangeResDeleted, NotifyKey: 6})
	in := wire.ReAddNotifyResourceIn{Notify: c.port1(t), Resource: made.Resource, Filter: notify.ChangeResState, NotifyKey: 7, StateSequence: res.StateSequence}
	wantStatus(t, "re-add", must[wire.ReAddNotifyResourceOut](t, c, 64, in).Status, 0)
	if out := c.get1(t, in.Notify); out.NotifyKey != 7 || out.StateSequence != again.StateSequence || out.Filter != notify.ChangeResState {
		t.Errorf("got %+v, want number %d", out, again.StateSequence)
	}
}

// The names of the volatile records are those that the engine reads.
func TestLiveRecords(t *testing.T) {
	t.Parallel()
	l := newLiveServer(t)
	c := l.client(administrator())
	core := must[wire.OpenGroupOut](t, c, 41, wire.OpenGroupIn{GroupName: "Cluster Group"})
	id := must[wire.GetGroupIDOut](t, c, 47, wire.GetGroupIDIn{Group: core.Group}).ID
	var x failover.GroupLive
	err := l.db.View(t.Context(), func(tx *registry.Tx) error {
		data, verr := tx.Volatile(notify.LiveGroupRecord + id)
		return errors.Join(verr, json.Unmarshal(data, &x))
	})
	if err != nil {
		t.Fatal(err)
	}
	add := must[wire.AddNotifyGroupOut](t, c, 59, wire.AddNotifyGroupIn{Notify: c.port1(t), Group: core.Group, Filter: notify.ChangeGroupState})
	if x.Owner == failover.NodeNone || x.Sequence == 0 || add.StateSequence < uint32(x.Sequence) {
		t.Errorf("%+v; number in the answer %d", x, add.StateSequence)
	}
}

// Moving a resource to another group increments its state sequence.
func TestSequenceOfChangedGroup(t *testing.T) {
	t.Parallel()
	c := newLiveServer(t).client(administrator())
	from, to := c.makeGroup(t, "From"), c.makeGroup(t, "To")
	r := c.makeResource(t, from, "app", "Generic Application")
	must[wire.OnlineResourceOut](t, c, 17, wire.OnlineResourceIn{Resource: r})
	c.until(t, "online", r, failover.ResourceOnline)
	must[wire.OfflineResourceOut](t, c, 18, wire.OfflineResourceIn{Resource: r})
	c.until(t, "offline", r, failover.ResourceOffline)
	h := c.port1(t)
	number := func() uint32 {
		return must[wire.AddNotifyResourceOut](t, c, 60, wire.AddNotifyResourceIn{Notify: h, Resource: r, Filter: notify.ChangeResState}).StateSequence
	}
	before := number()
	wantStatus(t, "change the group", must[wire.ChangeResourceGroupOut](t, c, 25, wire.ChangeResourceGroupIn{Resource: r, Group: to}).Status, 0)
	for end := time.Now().Add(waits); number() <= before; {
		if time.Now().After(end) {
			t.Fatalf("the sequence number is still %d", before)
		}
	}
}

// A port that watches a node's properties receives the result of a drain.
func TestNotifyDrain(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	h := w.port2(t)
	wantStatus(t, "add", must[wire.AddNotifyV2Out](t, w.client, 138, wire.AddNotifyV2In{
		Notify: h, Object: wire.HGeneric(w.node), Filter: wire.NotifyFilter{ObjectType: uint32(notify.TypeNode), FilterFlags: notify.V2NodeCommon},
		Version: 2, TargetedAtObject: 1,
	}).Status, 0)
	drain := must[wire.PauseNodeExOut](t, w.client, 126, wire.PauseNodeExIn{Node: w.node, Drain: 1})
	wantStatus(t, "drain", drain.Status, win32.ErrIOPending)
	for over := false; !over; {
		out := soon(t, later[wire.GetNotifyV2Out](t, w.client, 139, wire.GetNotifyV2In{Notify: h}))
		wantStatus(t, "get events", out.Status, 0)
		for _, n := range out.Notifications { // the beginning and the end may come together
			list, err := proplist.Parse(n.Data.Buffer)
			if err != nil {
				t.Fatal(err)
			}
			over = over || slices.ContainsFunc(list, func(p proplist.Property) bool {
				return p.Name == "NodeDrainStatus" && property.Number(p.Values[0].Data) == uint64(failover.DrainCompleted)
			})
		}
	}
}

// A port for a resource type also receives the events of a later type with the same name.
func TestNotifyTypeMadeAgain(t *testing.T) {
	t.Parallel()
	c, other := newServer(t).newClients()
	h := c.port2(t)
	create := wire.CreateResourceTypeIn{TypeName: "Mine", DisplayName: "Mine", DLLName: "/opt/mine"}
	wantStatus(t, "create", must[wire.CreateResourceTypeOut](t, other, 26, create).Status, 0)
	in := wire.AddNotifyResourceTypeV2In{Notify: h, Filter: notify.V2GroupDeleted, TypeName: "mine", Version: 2}
	wantStatus(t, "add", must[wire.AddNotifyResourceTypeV2Out](t, c, 155, in).Status, 0)
	for range 2 {
		wantStatus(t, "delete", must[wire.DeleteResourceTypeOut](t, other, 27, wire.DeleteResourceTypeIn{TypeName: "Mine"}).Status, 0)
		if n := c.get2(t, h, notify.V2GroupDeleted); n.Data.Name != "Mine" {
			t.Errorf("got %+v", n)
		}
		wantStatus(t, "create again", must[wire.CreateResourceTypeOut](t, other, 26, create).Status, 0)
	}
}
