package opnums

import (
	"reflect"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/notify"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// afterwards gives a case a postcondition to wait for. The tests of each object class check the
// other effects of a successful call.
func (w *world) afterwards(so func() bool, request any) any {
	w.then = so
	return request
}

// fill replaces a request's null handles. It opens the object if a cluster has only one, and
// otherwise creates one.
func (w *world) fill(request any) any {
	v := reflect.ValueOf(request).Elem()
	for i := range v.NumField() {
		f := v.Field(i)
		if !f.IsZero() {
			continue
		}
		switch h := f.Addr().Interface().(type) {
		case *wire.HCluster:
			*h = w.client.cluster(w.t)
		case *wire.HNode:
			*h = must[wire.OpenNodeOut](w.t, w.client, 66, wire.OpenNodeIn{NodeName: testNode}).Node
		case *wire.HNetwork:
			*h = must[wire.OpenNetworkOut](w.t, w.client, 81, wire.OpenNetworkIn{NetworkName: "Cluster Network 1"}).Network
		case *wire.HNetInterface:
			*h = must[wire.OpenNetInterfaceOut](w.t, w.client, 92, wire.OpenNetInterfaceIn{NetInterfaceName: testNode + " - Ethernet"}).NetInterface
		case *wire.HGroup:
			*h = w.group()
		case *wire.HRes:
			*h = w.res()
		case *wire.HGroupSet:
			*h = w.set()
		case *wire.HKey:
			*h = rootKey(w.t, w.client)
		case *wire.HNotify:
			*h = w.port1(w.t)
		case *wire.HBatchPort:
			*h = must[wire.CreateBatchPortOut](w.t, w.client, 114, wire.CreateBatchPortIn{Key: rootKey(w.t, w.client)}).BatchPort
		}
	}
	return request
}

// successes returns the cases for methods that need more than handles and the arguments from
// requests.
func successes() []errorCase {
	online := func(w *world) (wire.HGroup, wire.HRes) {
		g, r := w.groupOf1()
		return g, w.online(r)
	}
	return []errorCase{
		{8, 0, func(*world) any { return &wire.OpenResourceIn{ResourceName: "Cluster Name"} }},
		{120, 0, func(*world) any { return &wire.OpenResourceExIn{ResourceName: "Cluster Name", DesiredAccess: 1} }},
		{41, 0, func(*world) any { return &wire.OpenGroupIn{GroupName: "Cluster Group"} }},
		{119, 0, func(*world) any { return &wire.OpenGroupExIn{GroupName: "Cluster Group", DesiredAccess: 1} }},
		{66, 0, func(*world) any { return &wire.OpenNodeIn{NodeName: testNode} }},
		{118, 0, func(*world) any { return &wire.OpenNodeExIn{NodeName: testNode, DesiredAccess: 1} }},
		{81, 0, func(*world) any { return &wire.OpenNetworkIn{NetworkName: "Cluster Network 1"} }},
		{121, 0, func(*world) any { return &wire.OpenNetworkExIn{NetworkName: "Cluster Network 1", DesiredAccess: 1} }},
		{92, 0, func(*world) any { return &wire.OpenNetInterfaceIn{NetInterfaceName: testNode + " - Ethernet"} }},
		{122, 0, func(*world) any {
			return &wire.OpenNetInterfaceExIn{NetInterfaceName: testNode + " - Ethernet", DesiredAccess: 1}
		}},
		{95, 0, func(*world) any { return &wire.GetNetInterfaceIn{NodeName: testNode, NetworkName: "Cluster Network 1"} }},
		{181, 0, func(*world) any {
			return &wire.CreateNetInterfaceEnumIn{NodeName: testNode, NetworkName: "Cluster Network 1"}
		}},
		{117, 0, func(*world) any { return &wire.OpenClusterExIn{DesiredAccess: 1} }},
		{84, 0, func(*world) any { return &wire.SetNetworkNameIn{NetworkName: "CLUSTER network 1"} }},
		{129, 0, func(w *world) any { return &wire.CreateGroupExIn{GroupName: w.name("group")} }},
		{164, 0, func(w *world) any {
			name := w.name("set")
			must[wire.CreateGroupSetOut](w.t, w.client, 163, wire.CreateGroupSetIn{GroupSetName: name})
			return &wire.OpenGroupSetIn{GroupSetName: name}
		}},
		{27, 0, func(w *world) any {
			must[wire.CreateResourceTypeOut](w.t, w.client, 26, wire.CreateResourceTypeIn{TypeName: "Short-lived"})
			return &wire.DeleteResourceTypeIn{TypeName: "Short-lived"}
		}},
		{103, 0, func(*world) any { return &wire.CreateResTypeEnumIn{TypeName: "Generic Service", Type: 1} }},

		{16, 0, func(w *world) any {
			_, r := online(w)
			return &wire.FailResourceIn{Resource: r}
		}},
		{18, 0, func(w *world) any {
			_, r := online(w)
			return w.afterwards(w.is(r, failover.ResourceOffline), &wire.OfflineResourceIn{Resource: r})
		}},
		{136, 0, func(w *world) any {
			_, r := online(w)
			return w.afterwards(w.is(r, failover.ResourceOffline), &wire.OfflineResourceExIn{Resource: r})
		}},
		{50, 0, func(w *world) any {
			g, _ := online(w)
			return w.afterwards(w.is(g, failover.GroupOffline), &wire.OfflineGroupIn{Group: g})
		}},
		{131, 0, func(w *world) any {
			g, _ := online(w)
			return w.afterwards(w.is(g, failover.GroupOffline), &wire.OfflineGroupExIn{Group: g})
		}},
		{17, 0, func(w *world) any {
			r := w.res()
			return w.afterwards(w.is(r, failover.ResourceOnline), &wire.OnlineResourceIn{Resource: r})
		}},
		{135, 0, func(w *world) any {
			r := w.res()
			return w.afterwards(w.is(r, failover.ResourceOnline), &wire.OnlineResourceExIn{Resource: r})
		}},
		{49, 0, func(w *world) any {
			g, _ := w.groupOf1()
			return w.afterwards(w.is(g, failover.GroupOnline), &wire.OnlineGroupIn{Group: g})
		}},
		{130, 0, func(w *world) any {
			g, _ := w.groupOf1()
			return w.afterwards(w.is(g, failover.GroupOnline), &wire.OnlineGroupExIn{Group: g})
		}},
		{134, 0, func(w *world) any { // there is no other node yet
			in := wire.MoveGroupExIn{Group: w.group(), MoveFlags: 4}
			if got := must[wire.MoveGroupExOut](w.t, w.client, 132, in); win32.Status(got.Status) != win32.ErrIOPending {
				w.t.Errorf("queued: %v", win32.Status(got.Status))
			}
			return w.afterwards(w.is(in.Group, failover.GroupOffline), &wire.CancelClusterGroupOperationIn{Group: in.Group})
		}},

		{19, 0, func(w *world) any {
			a, b := w.pair()
			return &wire.AddResourceDependencyIn{Resource: a, DependsOn: b}
		}},
		{20, 0, func(w *world) any {
			a, b := w.linked()
			return &wire.RemoveResourceDependencyIn{Resource: a, DependsOn: b}
		}},
		{21, 0, func(w *world) any {
			a, b := w.pair()
			return &wire.CanResourceBeDependentIn{Resource: a, Dependent: b}
		}},
		{23, 0, func(w *world) any {
			r := w.res()
			must[wire.RemoveResourceNodeOut](w.t, w.client, 24, wire.RemoveResourceNodeIn{Resource: r, Node: w.down})
			return &wire.AddResourceNodeIn{Resource: r, Node: w.down}
		}},
		{112, 0, func(w *world) any {
			g := w.group()
			r := w.in(g)
			w.depend(r, w.makeResource(w.t, g, w.name("name"), "Network Name"))
			return &wire.GetResourceNetworkNameIn{Resource: r}
		}},
		{168, 0, func(w *world) any {
			_, g := w.full()
			return &wire.RemoveGroupFromGroupSetIn{Group: g}
		}},
		{171, 0, func(w *world) any {
			a, _ := w.full()
			b, _ := w.full()
			return &wire.AddGroupSetDependencyIn{DependentGroupSet: a, ProviderGroupSet: b}
		}},
		{176, 0, func(w *world) any {
			a, b := w.group(), w.group()
			in := wire.SetGroupDependencyExpressionIn{
				Group: a, DependencyExpression: "[" + must[wire.GetGroupIDOut](w.t, w.client, 47, wire.GetGroupIDIn{Group: b}).ID + "]",
			}
			wantStatus(w.t, "depend", must[wire.SetGroupDependencyExpressionOut](w.t, w.client, 175, in).Status, 0)
			return &wire.RemoveClusterGroupDependencyIn{Group: a, DependsOn: b}
		}},
		{178, 0, func(w *world) any {
			a, _ := w.full()
			b, _ := w.full()
			must[wire.AddGroupSetDependencyOut](w.t, w.client, 171, wire.AddGroupSetDependencyIn{DependentGroupSet: a, ProviderGroupSet: b})
			return &wire.RemoveGroupSetDependencyIn{GroupSet: a, DependsOn: b}
		}},
		{179, 0, func(w *world) any {
			s, g := w.set(), w.group()
			must[wire.AddGroupToGroupSetDependencyOut](w.t, w.client, 172, wire.AddGroupToGroupSetDependencyIn{DependentGroup: g, ProviderGroupSet: s})
			return &wire.RemoveClusterGroupToGroupSetDependencyIn{Group: g, DependsOn: s}
		}},

		{30, 0, func(*world) any { return &wire.OpenKeyIn{SubKey: "Groups", DesiredAccess: maximumAllowed} }},
		{29, 0, func(*world) any { return &wire.CreateKeyIn{SubKey: "Made", DesiredAccess: maximumAllowed} }},
		{32, 0, func(*world) any { return &wire.SetValueIn{ValueName: "v", Type: uint32(registry.TypeBinary)} }},
		{33, 0, func(w *world) any {
			must[wire.SetValueOut](w.t, w.client, 32, wire.SetValueIn{Key: w.key, ValueName: "gone", Type: uint32(registry.TypeBinary)})
			return &wire.DeleteValueIn{ValueName: "gone"}
		}},
		{34, 0, func(*world) any { return &wire.QueryValueIn{ValueName: schema.ValClusterName, DataSize: 100} }},
		{35, 0, func(w *world) any {
			must[wire.CreateKeyOut](w.t, w.client, 29, wire.CreateKeyIn{Key: w.key, SubKey: "Gone", DesiredAccess: maximumAllowed})
			return &wire.DeleteKeyIn{SubKey: "Gone"}
		}},
		{36, 0, func(*world) any { return &wire.EnumValueIn{DataSize: 4096} }},
	}
}

// is returns a function that reports whether a resource or group is in a state.
func (w *world) is(h any, want uint32) func() bool {
	return func() bool { return w.stateOf(w.t, h) == want }
}

// notifySuccesses returns the cases for port methods that need more than handles. Adding an object
// again with an old sequence number reports its state at once.
func notifySuccesses() []errorCase {
	again := func(filter uint32, make func(h wire.HNotify, filter, key, sequence uint32) any) func(*world) any {
		return func(w *world) any {
			h := w.port1(w.t)
			return w.afterwards(func() bool {
				out := w.get1(w.t, h)
				return out.Filter == filter && out.NotifyKey == 7
			}, make(h, filter, 7, 1<<30))
		}
	}
	return []errorCase{
		{62, 0, again(notify.ChangeNodeState, func(h wire.HNotify, filter, key, sequence uint32) any {
			return &wire.ReAddNotifyNodeIn{Notify: h, Filter: filter, NotifyKey: key, StateSequence: sequence}
		})},
		{63, 0, again(notify.ChangeGroupState, func(h wire.HNotify, filter, key, sequence uint32) any {
			return &wire.ReAddNotifyGroupIn{Notify: h, Filter: filter, NotifyKey: key, StateSequence: sequence}
		})},
		{64, 0, again(notify.ChangeResState, func(h wire.HNotify, filter, key, sequence uint32) any {
			return &wire.ReAddNotifyResourceIn{Notify: h, Filter: filter, NotifyKey: key, StateSequence: sequence}
		})},
		{91, 0, again(notify.ChangeNetState, func(h wire.HNotify, filter, key, sequence uint32) any {
			return &wire.ReAddNotifyNetworkIn{Notify: h, Filter: filter, NotifyKey: key, StateSequence: sequence}
		})},
		{100, 0, again(notify.ChangeIfState, func(h wire.HNotify, filter, key, sequence uint32) any {
			return &wire.ReAddNotifyNetInterfaceIn{Notify: h, Filter: filter, NotifyKey: key, StateSequence: sequence}
		})},
		{99, 0, func(w *world) any {
			h := w.port1(w.t)
			return w.afterwards(func() bool {
				w.live.edit(w.t, func(tx *registry.Tx) error {
					all, err := schema.Objects(tx, schema.ClassNetInterface)
					if err != nil {
						return err
					}
					return tx.SetString(all[0].Key, "Description", "changed")
				})
				return w.get1(w.t, h).Filter == notify.ChangeIfProperty
			}, &wire.AddNotifyNetInterfaceIn{Notify: h, Filter: notify.ChangeIfProperty})
		}},
		{138, 0, func(w *world) any {
			return &wire.AddNotifyV2In{
				Notify: w.port2(w.t), Object: wire.HGeneric(w.group()), Filter: wire.NotifyFilter{ObjectType: uint32(notify.TypeGroup), FilterFlags: notify.V2GroupState},
				Version: 2, TargetedAtObject: 1,
			}
		}},
		{155, 0, func(w *world) any {
			h := w.port2(w.t)
			return w.afterwards(func() bool {
				w.ask(w.t, "Generic Service", 0x0240005e, proplist.Append(nil, []proplist.Property{proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ(w.name("text")))}))
				return w.get2(w.t, h, notify.V2GroupCommon).Data.Name == "Generic Service"
			}, &wire.AddNotifyResourceTypeV2In{Notify: h, Filter: notify.V2GroupCommon, TypeName: "Generic Service", Version: 2})
		}},
	}
}
