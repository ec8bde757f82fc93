package suite

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// event describes a notification that the server must deliver. [MS-CMRP] 3.1.4.2.138 defines the
// payloads for version 2 ports.
type event struct {
	about  string
	object uint32 // CLUSTER_OBJECT_TYPE
	flag   uint64
	one    uint32 // CLUSTER_CHANGE bit for version 1 ports; 0 if they lack the event
	alone  bool
	cause  func(t *T) wire.NotificationData // triggers the event; returns the expected data without the filter
}

// The object type of the registry, and the filter flag that includes all subkeys.
const (
	registry = 8
	subtree  = 4
)

// payload returns the case for the event, without its Run function.
func (e *event) payload() Case {
	return Case{Name: "payload", Kind: Notification, About: "CLUSTER_CHANGE_" + e.about + "_V2", Spec: "3.1.4.2.138", Alone: e.alone}
}

func notifyCases() []Case {
	var list []Case
	for _, e := range slices.Concat(objectEvents(), groupEvents(), adapterEvents(), quorumEvents(), upgradeEvents()) {
		c := e.payload()
		c.Run = func(t *T) {
			port := t.port2()
			filter := wire.NotifyFilter{ObjectType: e.object, FilterFlags: e.flag}
			watch := filter
			if e.object == registry {
				watch.FilterFlags |= subtree
			}
			t.do(&wire.AddNotifyV2In{Notify: port, Object: wire.HGeneric(t.cluster()), Filter: watch, NotifyKey: notifyKey, Version: 2})
			first := t.portFor(&e)
			want := e.cause(t)
			want.Filter, want.BufferSize = filter, uint32(len(want.Buffer))
			t.wantEventV2(port, wire.Notification{NotifyKey: notifyKey, Data: want})
			t.wantEventV1(t.Session, first, &e, want.Name)
		}
		list = append(list, c)
	}
	return append(list, flood(), alone(overTCP(in2(customCase("a flood of events", &wire.GetNotifyIn{}, floodInVersion2)))))
}

// floodSize is the number of events that overflow a server's queue.
const floodSize = 10_000

// flood returns the case in which a client reads no events until the server's queue has overflowed.
func flood() Case {
	c := (&event{about: "CLUSTER_LOST_NOTIFICATIONS", alone: true}).payload()
	c.Run = func(t *T) {
		port, first, second, key := t.port2(), t.port(), t.port(), t.key()
		for _, p := range []wire.HNotify{first, second} {
			t.do(&wire.AddNotifyKeyIn{Notify: p, Key: key, NotifyKey: notifyKey, Filter: registryValue})
		}
		watch := wire.NotifyFilter{ObjectType: registry, FilterFlags: 8}
		t.do(&wire.AddNotifyV2In{Notify: port, Object: wire.HGeneric(key), Filter: watch, NotifyKey: notifyKey, Version: 2})
		t.floodKey(t.known[key].name)
		lost := wire.Notification{NotifyKey: notifyKey, Data: wire.NotificationData{Filter: wire.NotifyFilter{ObjectType: 1, FilterFlags: 0x200}}}
		came := 0
		t.soon("lost-notifications event", func() bool {
			for _, n := range ask[wire.GetNotifyV2Out](t, &wire.GetNotifyV2In{Notify: port}).Notifications {
				if n.Data.Filter != watch {
					t.equal("the event", n, lost)
					t.lost(first)
					t.lostInGetNotify(second)
					return true
				}
				came++
				t.need(came < floodSize, "a bounded event queue")
				if n.Data.ObjectID == fmt.Sprint(floodSize-1) {
					t.Fatalf("%d of %d events arrived, and the server did not report the loss", came, floodSize)
				}
			}
			return false
		})
	}
	return c
}

// floodKey sets floodSize values of a key under the root, and waits until the server has queued their
// events. Otherwise the client might keep up with a slow server.
func (t *T) floodKey(name string) {
	last, after := t.port(), t.key()
	t.do(&wire.AddNotifyKeyIn{Notify: last, Key: after, NotifyKey: notifyKey, Filter: registryValue})
	var batch []byte
	for n := range floodSize {
		batch = command(batch, batchSet, regBinary, fmt.Sprint(n), nil)
	}
	t.inVersion3(func() {
		key := ask[wire.OpenKeyOut](t, &wire.OpenKeyIn{Key: t.root(), SubKey: name, DesiredAccess: keyAll}).Key
		t.do(&wire.ExecuteBatchIn{Key: key, Data: batch, DataSize: uint32(len(batch))})
	})
	t.put(after, nil)
	t.do(t.nextEvent(last))
}

// floodInVersion2 reads all events of a flood. None may report that others were lost.
func floodInVersion2(t *T) {
	const nothingInTime = Status(258)
	port, key := t.port(), t.key()
	t.do(&wire.AddNotifyKeyIn{Notify: port, Key: key, NotifyKey: notifyKey, Filter: registryValue})
	t.floodKey(t.known[key].name)
	t.told(port, registryValue, t.known[key].name)
	for range floodSize {
		out, err := t.call(&wire.GetNotifyIn{Notify: port, Timeout: 1})
		switch {
		case same(err, nothingInTime):
			return
		case err != nil:
			t.Fatalf("%s, want an event or %s", outcome(err), nothingInTime)
		case out.(*wire.GetNotifyOut).Filter != registryValue:
			t.Fatalf("an event has the filter %#x, want only %#x", out.(*wire.GetNotifyOut).Filter, registryValue)
		}
	}
	t.Errorf("there are more events than changes")
}

// lost waits until a version 1 port reports that value events were lost.
func (t *T) lost(port wire.HNotify) {
	t.soon("version 1 lost-notifications event", func() bool {
		for _, n := range ask[wire.GetNotifyAsyncOut](t, &wire.GetNotifyAsyncIn{Notify: port}).Notifications {
			if n.Filter != registryValue {
				t.equal("the event of version 1", n.Filter, uint32(reconnected))
				return true
			}
		}
		return false
	})
}

// lostInGetNotify is like lost, but reads one event at a time. The timeout applies to each of them.
func (t *T) lostInGetNotify(port wire.HNotify) {
	filter := uint32(registryValue)
	for n := 0; n < floodSize && filter == registryValue; n++ {
		filter = ask[wire.GetNotifyOut](t, t.nextEvent(port)).Filter
	}
	t.equal("the event of GetNotify", filter, uint32(reconnected))
}

// wantEventV2 waits for an event on a version 2 port. It skips other events, which concurrent cases
// may cause.
func (t *T) wantEventV2(port wire.HNotify, want wire.Notification) {
	var seen []wire.Notification
	there := t.within(func() bool {
		out, err := t.call(&wire.GetNotifyV2In{Notify: port})
		if err != nil {
			t.Fatalf("%v; want %+v, seen %+v", err, want, seen)
		}
		for _, n := range out.(*wire.GetNotifyV2Out).Notifications {
			if reflect.DeepEqual(n, want) {
				return true
			}
			if n.Data.Name == want.Data.Name && len(seen) < 8 {
				seen = append(seen, n)
			}
		}
		return false
	})
	if !there {
		t.Fatalf("only other events for %s; want %+v, seen %+v", t.timeout, want, seen)
	}
}

// portFor returns a version 1 port that is registered for the event, if version 1 has that event.
func (t *T) portFor(e *event) wire.HNotify {
	port, watch := t.port(), e.one
	if watch == 0 {
		return port
	}
	if e.object == registry {
		watch |= registryBelow
	}
	t.do(&wire.AddNotifyClusterIn{Notify: port, Cluster: t.cluster(), Filter: watch, NotifyKey: notifyKey})
	return port
}

// wantEventV1 waits for an event on a version 1 port of session s. The event must carry the
// object's name, or the cluster's if name is empty.
func (t *T) wantEventV1(s *Session, port wire.HNotify, e *event, name string) {
	if e.one == 0 {
		return
	}
	want, got := []any{uint32(notifyKey), e.one, cmp.Or(name, t.worker.run.info.Cluster)}, []any(nil)
	there := t.within(func() bool {
		out, err := s.call(t.nextEvent(port))
		if err != nil {
			t.Fatalf("version 1: %v; want %v, the last was %v", err, want, got)
		}
		n := out.(*wire.GetNotifyOut)
		got = []any{n.NotifyKey, n.Filter, n.Name}
		return reflect.DeepEqual(got, want)
	})
	if !there {
		t.Fatalf("version 1: only other events for %s; want %v, the last was %v", t.timeout, want, got)
	}
}

// Encoders for payloads.

func sz(s string) []byte { return proplist.AppendText(nil, s) }

func multi(list ...string) (b []byte) {
	for _, s := range list {
		b = proplist.AppendText(b, s)
	}
	return append(b, 0, 0)
}

func dword(n uint32) []byte { return binary.LittleEndian.AppendUint32(nil, n) }

// ofGroup returns the fields common to all events of a group.
func (t *T) ofGroup(g wire.HGroup, buffer []byte) wire.NotificationData {
	id := ask[wire.GetGroupIDOut](t, &wire.GetGroupIDIn{Group: g}).ID
	return wire.NotificationData{Buffer: buffer, ObjectID: id, ParentID: t.nodeID(), Name: t.known[g].name}
}

// ofResource returns the fields common to all events of a resource.
func (t *T) ofResource(g wire.HGroup, r wire.HRes, buffer []byte) wire.NotificationData {
	return wire.NotificationData{Buffer: buffer, ObjectID: t.idOf(r), ParentID: t.ofGroup(g, nil).ObjectID, Name: t.known[r].name, Type: genericApp}
}

// described changes an object's description until the case ends, and returns the property list that
// it sent.
func (t *T) described(on any) []byte {
	old, function := t.valueOf(on, getCommon, "Description"), objectOf(on)<<24|setCommon
	name := t.known[on]
	t.cleanup(func(s *Session) error {
		return restoreProperty(s, name, function, proplist.One("Description", proplist.SyntaxSZ, old))
	})
	change := text("Description", t.name("text"))
	t.assign(on, setCommon, change)
	return proplist.Append(nil, []proplist.Property{change})
}

// marked sets an unknown private property until the case ends, and returns the property list that
// it sent.
func (t *T) marked(on any) []byte {
	name, function := t.known[on], objectOf(on)<<24|setPrivate
	t.cleanup(func(s *Session) error {
		return restoreProperty(s, name, function, proplist.One("Conformance", proplist.SyntaxSZ, nil))
	})
	change := text("Conformance", "marked")
	t.assign(on, setPrivate, change)
	return proplist.Append(nil, []proplist.Property{change})
}

// restoreProperty restores a property of an object, unless the object was deleted.
func restoreProperty(s *Session, o object, function uint32, p proplist.Property) error {
	t := &T{Session: s, known: map[any]object{}}
	in := proplist.Append(nil, []proplist.Property{p})
	open, ok := reader(o.kind, o.name)
	if !ok {
		return nil
	}
	reflect.ValueOf(open).Elem().FieldByName("DesiredAccess").SetUint(accessMax)
	out, err := s.call(open)
	if err != nil {
		return nil //nolint:nilerr // it is gone
	}
	v := reflect.ValueOf(out).Elem()
	_, err = t.control(v.FieldByName(handleName(v.Type())).Interface(), function, in, 0)
	return err
}

func groupEvents() []event {
	return []event{
		{"CLUSTER_GROUP_ADDED", 1, 4, 0x4000, false, func(t *T) wire.NotificationData { return t.ofGroup(t.group(), dword(9999)) }},
		{"GROUP_DELETED", 2, 1, 0x2000, false, func(t *T) wire.NotificationData {
			g := t.group()
			want := t.ofGroup(g, nil)
			t.do(&wire.DeleteGroupIn{Group: g})
			return want
		}},
		{"GROUP_COMMON_PROPERTY", 2, 2, 0x8000, false, func(t *T) wire.NotificationData {
			g := t.group()
			return t.ofGroup(g, t.described(g))
		}},
		{"GROUP_PRIVATE_PROPERTY", 2, 4, 0x8000, false, func(t *T) wire.NotificationData {
			g := t.group()
			return t.ofGroup(g, t.marked(g))
		}},
		{"GROUP_STATE", 2, 8, 0x1000, false, func(t *T) wire.NotificationData {
			return t.ofGroup(t.withOne(true), dword(groupOnline))
		}},
		{"GROUP_OWNER_NODE", 2, 0x10, 0x1000, false, func(t *T) wire.NotificationData {
			to := t.elsewhere()
			g := t.withOne(true) // online, so that it has an owner
			want := t.ofGroup(g, nil)
			want.ParentID = ask[wire.GetNodeIDOut](t, &wire.GetNodeIDIn{Node: to}).ID
			want.Buffer = sz(want.ParentID)
			t.move(g, to)
			return want
		}},
		{"GROUP_PREFERRED_OWNERS", 2, 0x20, 0x8000, false, func(t *T) wire.NotificationData {
			g, id := t.group(), t.nodeID()
			list := nodeList(id)
			t.do(&wire.SetGroupNodeListIn{Group: g, NodeList: list, NodeListSize: uint32(len(list))})
			return t.ofGroup(g, multi(id))
		}},
		{"GROUP_RESOURCE_ADDED", 2, 0x40, 0x400, false, func(t *T) wire.NotificationData {
			g := t.group()
			r, group := t.resIn(g), t.ofGroup(g, nil)
			return wire.NotificationData{Buffer: sz(group.ObjectID), ObjectID: t.idOf(r), ParentID: group.ParentID, Name: t.known[r].name}
		}},
		{"GROUP_RESOURCE_GAINED", 2, 0x80, 0x8000, false, func(t *T) wire.NotificationData {
			r, g := t.res(), t.group()
			t.do(&wire.ChangeResourceGroupIn{Resource: r, Group: g})
			return t.ofGroup(g, sz(t.idOf(r)))
		}},
		{"GROUP_RESOURCE_LOST", 2, 0x100, 0x8000, false, func(t *T) wire.NotificationData {
			g := t.group()
			r := t.resIn(g)
			t.do(&wire.ChangeResourceGroupIn{Resource: r, Group: t.group()})
			return t.ofGroup(g, sz(t.idOf(r)))
		}},
	}
}

// elsewhere opens another node that is up, or skips the case if there is none.
func (t *T) elsewhere() wire.HNode {
	for _, n := range t.worker.run.info.Nodes {
		if n != t.worker.run.info.Node {
			return t.node(n)
		}
	}
	t.need(false, "a second node")
	return wire.HNode{}
}
