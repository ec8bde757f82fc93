package opnums

import (
	"fmt"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/winproto/refusal"
	"clusd/opnums/admin"
	"clusd/opnums/notify"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// headerArgument is an argument for which Microsoft's clusapi.h or winnt.h defines values.
type headerArgument struct {
	name     string
	opnum    uint16
	request  func(value uint64) any
	accepted []uint64 // clusd acts on these
	ignored  []uint64 // accepted too, and noted for windows-report
	refused  []uint64
}

// eachBit returns the bits of a mask, and the mask itself.
func eachBit(mask uint64) []uint64 {
	list := []uint64{mask}
	for rest := mask; rest != 0; rest &= rest - 1 {
		list = append(list, rest&-rest)
	}
	return list
}

// Every flag, mask and enumeration of the headers is accepted, unless the specification has the
// server refuse it or its neglect would do something else than the client has asked for.
func TestValuesOfHeaders(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.iface.Handler.(*service)
	var all []headerArgument
	for _, part := range [][]headerArgument{w.headerFilters(), w.headerEnumerations(), w.headerFlags(), w.headerAccess()} {
		all = append(all, part...)
	}
	for _, a := range all {
		check := func(values []uint64, wantRefusal, wantNote bool) {
			for _, value := range values {
				request := a.request(value)
				s.refusals = new(refusal.Log)
				status, err := w.answerTo(t, s.table.find(a.opnum, 3), request)
				// The only node that is up cannot be drained, which is checked after the flags.
				accepted := status == 0 || status == win32.ErrIOPending || status == win32.ErrClusterNodeDown
				noted := len(s.refusals.Entries()) > 0
				if err != nil || accepted == wantRefusal || accepted && noted != wantNote {
					t.Errorf("%s %#x: status %v, error %v, notes %v", a.name, value, status, err, s.refusals.Entries())
				}
			}
		}
		check(a.accepted, false, false)
		check(a.ignored, false, true)
		check(a.refused, true, false)
	}
}

func (w *world) headerFilters() []headerArgument {
	port1, port2 := w.port1(w.t), w.port2(w.t)
	g, r := w.groupOf1()
	const changeAll = 0xffffffff // CLUSTER_CHANGE_ALL
	version1 := func(name string, opnum uint16, request func(filter uint32) any) headerArgument {
		return headerArgument{name: name, opnum: opnum, request: func(v uint64) any { return request(uint32(v)) }, accepted: eachBit(changeAll)}
	}
	list := []headerArgument{
		version1("events of the cluster", 57, func(f uint32) any { return &wire.AddNotifyClusterIn{Notify: port1, Cluster: w.cluster, Filter: f} }),
		version1("events of a node", 58, func(f uint32) any { return &wire.AddNotifyNodeIn{Notify: port1, Node: w.node, Filter: f} }),
		version1("events of a group", 59, func(f uint32) any { return &wire.AddNotifyGroupIn{Notify: port1, Group: g, Filter: f} }),
		version1("events of a resource", 60, func(f uint32) any { return &wire.AddNotifyResourceIn{Notify: port1, Resource: r, Filter: f} }),
		{
			name: "events of a key", opnum: 61, accepted: eachBit(0xf0), ignored: []uint64{changeAll, notify.ChangeHandleClose},
			request: func(v uint64) any { return &wire.AddNotifyKeyIn{Notify: port1, Key: w.key, Filter: uint32(v)} },
		},
		{
			name: "events of a resource type", opnum: 155, accepted: eachBit(0x3f), refused: []uint64{0x40},
			request: func(v uint64) any {
				return &wire.AddNotifyResourceTypeV2In{Notify: port2, Filter: v, TypeName: "Generic Service", Version: 2}
			},
		},
	}
	// For each CLUSTER_OBJECT_TYPE, its mask for all events and the bits of it that have no effect.
	for object, masks := range map[uint32]struct{ all, ignored uint64 }{
		1: {0x1fff, 0xb}, 2: {0x3ff, 0x200}, 3: {0x7ff, 0x600}, 4: {0x3f, 0}, 5: {0x1f, 0x10}, 6: {0x1f, 0x10}, 7: {0xff, 0x80},
		8: {0x1f, 0x10}, 9: {0x1, 0}, 10: {0x7, 0}, 11: {0x1, 0}, 12: {0x7, 0}, 13: {0x1ff, 0x100}, 16: {0xff, 0xff}, 17: {0xff, 0xff},
	} {
		a := headerArgument{name: fmt.Sprint("events of object type ", object), opnum: 138, accepted: eachBit(masks.all &^ masks.ignored)}
		a.request = func(v uint64) any {
			filter := wire.NotifyFilter{ObjectType: object, FilterFlags: v}
			return &wire.AddNotifyV2In{Notify: port2, Object: wire.HGeneric(w.cluster), Filter: filter, Version: 2}
		}
		if masks.ignored != 0 {
			a.ignored = append(eachBit(masks.ignored), masks.all)
		}
		if masks.ignored != masks.all {
			a.refused = []uint64{masks.all + 1}
		}
		list = append(list, a)
	}
	return list
}

func (w *world) headerEnumerations() []headerArgument {
	g, r := w.groupOf1()
	argument := func(name string, opnum uint16, accepted []uint64, request func(kinds uint32) any) headerArgument {
		return headerArgument{name: name, opnum: opnum, accepted: accepted, request: func(v uint64) any { return request(uint32(v)) }}
	}
	ofCluster := func(name string, opnum uint16, request func(kinds uint32) any) headerArgument {
		a := argument(name, opnum, append(eachBit(0x2000003f), 0x40000000, 0x80000000), request)
		a.ignored, a.refused = []uint64{0x10000000, 0x1000003f}, []uint64{0x40000001, 0x80000001}
		return a
	}
	groupTypes := []uint64{3, 9999}
	for kind := uint64(100); kind <= 127; kind++ {
		groupTypes = append(groupTypes, kind)
	}
	groupType := argument("CLUSGROUP_TYPE", 129, groupTypes, func(kind uint32) any {
		return &wire.CreateGroupExIn{GroupName: w.name("typed"), GroupInfo: &wire.CreateGroupInfo{Version: 1, GroupType: kind}}
	})
	groupType.refused = []uint64{1, 2, 4, 5}
	return []headerArgument{
		groupType,
		ofCluster("CLUSTER_ENUM", 7, func(k uint32) any { return &wire.CreateEnumIn{Type: k} }),
		ofCluster("CLUSTER_ENUM with IDs", 125, func(k uint32) any { return &wire.CreateEnumExIn{Cluster: w.cluster, Type: k} }),
		argument("CLUSTER_NODE_ENUM", 101, eachBit(7), func(k uint32) any { return &wire.CreateNodeEnumIn{Node: w.node, Type: k} }),
		argument("CLUSTER_NODE_ENUM with IDs", 124, eachBit(7), func(k uint32) any { return &wire.CreateNodeEnumExIn{Node: w.node, Type: k} }),
		argument("CLUSTER_GROUP_ENUM", 53, eachBit(3), func(k uint32) any { return &wire.CreateGroupResourceEnumIn{Group: g, Type: k} }),
		argument("CLUSTER_RESOURCE_ENUM", 22, eachBit(7), func(k uint32) any { return &wire.CreateResEnumIn{Resource: r, Type: k} }),
		argument("CLUSTER_NETWORK_ENUM", 85, eachBit(1), func(k uint32) any { return &wire.CreateNetworkEnumIn{Network: w.net, Type: k} }),
		argument("CLUSTER_RESOURCE_TYPE_ENUM", 103, eachBit(3), func(k uint32) any {
			return &wire.CreateResTypeEnumIn{TypeName: "Generic Service", Type: k}
		}),
		argument("CLUSTER_RESOURCE_CREATE_FLAGS", 9, []uint64{0, 1}, func(f uint32) any {
			return &wire.CreateResourceIn{Group: g, ResourceName: w.name("hosted"), ResourceType: "Generic Service", Flags: f}
		}),
	}
}

func (w *world) headerFlags() []headerArgument {
	resume := func(failback uint32) headerArgument {
		return headerArgument{
			name: fmt.Sprint("resume with failback type ", failback), opnum: 128,
			accepted: eachBit(3), ignored: []uint64{4, 8, 0xf}, refused: []uint64{0x10},
			request: func(v uint64) any {
				must[wire.PauseNodeOut](w.t, w.client, 69, wire.PauseNodeIn{Node: w.node})
				return &wire.ResumeNodeExIn{Node: w.node, FailbackType: failback, FlagsReserved: uint32(v)}
			},
		}
	}
	return []headerArgument{
		{
			name: "group online", opnum: 130, accepted: eachBit(0xf), refused: []uint64{0x10},
			request: func(v uint64) any { return &wire.OnlineGroupExIn{Group: w.group(), OnlineFlags: uint32(v)} },
		},
		{
			name: "group offline", opnum: 131, accepted: eachBit(1), refused: []uint64{2},
			request: func(v uint64) any { return &wire.OfflineGroupExIn{Group: w.group(), OfflineFlags: uint32(v)} },
		},
		{
			name: "move", opnum: 133, accepted: append(eachBit(0x3b), 4, 0x3e), refused: []uint64{5, 0x40},
			request: func(v uint64) any {
				return &wire.MoveGroupToNodeExIn{Group: w.group(), Node: w.node, MoveFlags: uint32(v)}
			},
		},
		{
			name: "resource online", opnum: 135, accepted: eachBit(0x2f), refused: []uint64{0x10},
			request: func(v uint64) any { return &wire.OnlineResourceExIn{Resource: w.res(), OnlineFlags: uint32(v)} },
		},
		{
			name: "resource offline", opnum: 136, accepted: eachBit(7), refused: []uint64{8},
			request: func(v uint64) any { return &wire.OfflineResourceExIn{Resource: w.res(), OfflineFlags: uint32(v)} },
		},
		{
			name: "change of group", opnum: 184, accepted: []uint64{0}, refused: []uint64{forceMoveToCSV},
			request: func(v uint64) any {
				return &wire.ChangeResourceGroupExIn{Resource: w.res(), Group: w.group(), Flags: v}
			},
		},
		{
			name: "drain", opnum: 126, accepted: []uint64{0, 1}, ignored: []uint64{2, 4, 7}, refused: []uint64{8},
			request: func(v uint64) any { return &wire.PauseNodeExIn{Node: w.node, Drain: 1, PauseFlags: uint32(v)} },
		},
		resume(0), resume(1), resume(2),
	}
}

func (w *world) headerAccess() []headerArgument {
	const generic, maximum, synchronize = 0xf0000000, 0x02000000, 0x00100000
	const keyAll, bothViews = 0xf003f, 0x300
	return []headerArgument{
		{
			name: "access to the cluster", opnum: 117, accepted: append(eachBit(generic|maximum), 1, 3, 3|synchronize),
			refused: []uint64{2, 4}, // CLUSAPI_CHANGE_ACCESS alone, and CLUSAPI_NO_ACCESS
			request: func(v uint64) any { return &wire.OpenClusterExIn{DesiredAccess: uint32(v)} },
		},
		{
			name: "access to a key", opnum: 28, accepted: eachBit(generic | maximum | synchronize | keyAll | bothViews),
			request: func(v uint64) any { return &wire.GetRootKeyIn{DesiredAccess: uint32(v)} },
		},
	}
}

// A filter with clusapi.h's mask for all events gets the events of the server.
func TestFilterForAllEvents(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	port, g := c.port2(t), c.newGroup(t, "watched")
	filter := wire.NotifyFilter{ObjectType: uint32(notify.TypeGroup), FilterFlags: 0x3ff}
	in := wire.AddNotifyV2In{Notify: port, Object: wire.HGeneric(g), Filter: filter, Version: 2, TargetedAtObject: 1}
	wantStatus(t, "add", must[wire.AddNotifyV2Out](t, c, 138, in).Status, 0)
	wantStatus(t, "delete", must[wire.DeleteGroupOut](t, c, 43, wire.DeleteGroupIn{Group: g}).Status, 0)
	if n := c.get2(t, port, notify.V2GroupDeleted); n.Data.Name != "watched" {
		t.Errorf("got %+v", n)
	}
}

// After a start of the whole cluster, resources have no live state until the leader's first plan.
func TestMaintenanceBeforeFirstPlan(t *testing.T) {
	t.Parallel()
	s := newServer(t) // it has no engine
	c := s.client(administrator())
	g := c.makeGroup(t, "G")
	disk := c.makeResource(t, g, "disk", admin.TypePhysicalDisk)
	keyOf := func(container string, h any, getID uint32) string {
		return container + `\` + registry.DecodeSZ(c.ask(t, h, getID, nil))
	}
	for _, path := range []string{keyOf("Resources", disk, 0x01000039), keyOf("Groups", g, 0x03000039), ""} {
		for _, mode := range []uint32{failover.MaintenanceOwn, 0} {
			s.edit(t, func(tx *registry.Tx) error {
				key, err := tx.OpenKey(registry.Root, path)
				if err != nil {
					return err
				}
				return tx.SetDWord(key, failover.ValueMaintenance, mode)
			})
			want := string(dword(min(mode, 1)))
			query, property := c.ctl(t, disk, 0x010001e1, nil, maintenanceInfo).OutBuffer, c.property(t, disk, 0x01000081, "MaintenanceMode")
			if string(query) != want || string(property) != want {
				t.Errorf("mode %#x in key %q: the query returns % x and the property % x", mode, path, query, property)
			}
		}
	}
}
