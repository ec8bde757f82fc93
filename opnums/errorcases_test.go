package opnums

import (
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// errorCases has the cases of all methods.
func errorCases() []errorCase {
	return slices.Concat(clusterErrors(), resourceErrors(), dependencyErrors(), stateErrors(), groupErrors(), nodeErrors(), setErrors(),
		otherErrors(), controlErrors(), successes(), notifySuccesses())
}

func clusterErrors() []errorCase {
	return []errorCase{
		{2, win32.ErrInvalidName, func(*world) any { return &wire.SetClusterNameIn{NewClusterName: "a b"} }},
		{2, win32.ErrStringTooLong, func(*world) any { return &wire.SetClusterNameIn{NewClusterName: strings.Repeat("a", 64)} }},
		{2, win32.ErrResourceOnline, func(*world) any { return &wire.SetClusterNameIn{NewClusterName: "OTHER"} }},
		{2, win32.ErrResourcePropertiesStored, func(*world) any { return &wire.SetClusterNameIn{NewClusterName: testCluster} }},
		{4, win32.ErrCallNotImplemented, func(*world) any { return &wire.GetClusterVersionIn{} }},
		{104, win32.ErrCallNotImplemented, func(*world) any { return &wire.BackupClusterDatabaseIn{} }},
		{108, win32.ErrCallNotImplemented, func(*world) any { return &wire.SetServiceAccountPasswordIn{} }},
		{185, win32.ErrNotSupported, func(*world) any { return &wire.ClusterNativeUpdateControlIn{} }},
		{6, win32.ErrNotQuorumCapable, func(w *world) any { return &wire.SetQuorumResourceIn{Resource: w.res(), MaxQuorumLogSize: 0x400} }},
		{6, win32.ErrResourceNotOnline, func(w *world) any {
			r := w.makeResource(w.t, w.group(), w.name("witness"), "File Share Witness")
			return &wire.SetQuorumResourceIn{Resource: r, MaxQuorumLogSize: 0x400}
		}},
		{6, win32.ErrNotQuorumCapable, func(w *world) any { // the type is capable, but the resource names no store
			r := w.online(w.makeResource(w.t, w.group(), w.name("witness"), "File Share Witness"))
			return &wire.SetQuorumResourceIn{Resource: r, MaxQuorumLogSize: 0x400}
		}},
		{6, win32.ErrInvalidState, func(w *world) any {
			r := w.online(w.makeResource(w.t, w.group(), w.name("disk"), "Physical Disk"))
			w.ask(w.t, r, 0x014001e6, dword(1)) // maintenance
			return &wire.SetQuorumResourceIn{Resource: r, MaxQuorumLogSize: 0x400, DeviceName: "/"}
		}},
		{6, win32.ErrDependencyNotAllowed, func(w *world) any {
			g := w.group()
			r := w.makeResource(w.t, g, w.name("witness"), "File Share Witness")
			w.depend(w.in(g), r)
			return &wire.SetQuorumResourceIn{Resource: w.online(r), MaxQuorumLogSize: 0x400}
		}},
		{7, win32.ErrInvalidParameter, func(*world) any { return &wire.CreateEnumIn{Type: 0x40} }},
		{117, win32.ErrInvalidParameter, func(*world) any { return &wire.OpenClusterExIn{DesiredAccess: 2} }},
	}
}

func resourceErrors() []errorCase {
	return []errorCase{
		{8, win32.ErrResourceNotFound, func(*world) any { return &wire.OpenResourceIn{ResourceName: "none"} }},
		{120, win32.ErrResourceNotFound, func(*world) any { return &wire.OpenResourceExIn{ResourceName: "none", DesiredAccess: 1} }},
		{120, win32.ErrInvalidParameter, func(*world) any { return &wire.OpenResourceExIn{DesiredAccess: 2} }},
		{9, win32.ErrInvalidParameter, func(w *world) any {
			return &wire.CreateResourceIn{Group: w.core, ResourceName: "x", ResourceType: "Generic Service", Flags: 2}
		}},
		{9, win32.ErrObjectAlreadyExists, func(w *world) any {
			return &wire.CreateResourceIn{Group: w.core, ResourceName: "cluster name", ResourceType: "Generic Service"}
		}},
		{9, win32.ErrClusterSingletonResource, func(w *world) any {
			w.makeResource(w.t, w.group(), w.name("dhcp"), "DHCP Service")
			return &wire.CreateResourceIn{Group: w.core, ResourceName: w.name("dhcp"), ResourceType: "DHCP Service"}
		}},
		{9, win32.ErrClusterGroupSingletonResource, func(w *world) any {
			g := w.group()
			w.makeResource(w.t, g, w.name("files"), "File Server")
			return &wire.CreateResourceIn{Group: g, ResourceName: w.name("files"), ResourceType: "File Server"}
		}},
		{9, win32.ErrGroupNotFound, func(w *world) any {
			g := w.group()
			must[wire.DeleteGroupOut](w.t, w.client, 43, wire.DeleteGroupIn{Group: g})
			return &wire.CreateResourceIn{Group: g, ResourceName: "x", ResourceType: "Generic Service"}
		}},
		{9, win32.ErrGroupNotAvailable, func(w *world) any {
			return &wire.CreateResourceIn{Group: w.dying(), ResourceName: w.name("late"), ResourceType: "Generic Service"}
		}},
		{25, win32.ErrGroupNotAvailable, func(w *world) any { return &wire.ChangeResourceGroupIn{Resource: w.res(), Group: w.dying()} }},
		{10, win32.ErrDependentResourceExists, func(w *world) any {
			_, on := w.linked()
			return &wire.DeleteResourceIn{Resource: on}
		}},
		{10, win32.ErrResourceOnline, func(w *world) any { return &wire.DeleteResourceIn{Resource: w.online(w.res())} }},
		{10, win32.ErrCoreResource, func(w *world) any {
			must[wire.OfflineResourceOut](w.t, w.client, 18, wire.OfflineResourceIn{Resource: w.nameRes})
			w.until(w.t, "name", w.nameRes, failover.ResourceOffline)
			return &wire.DeleteResourceIn{Resource: w.nameRes}
		}},
		{10, win32.ErrAllNodesNotAvailable, func(w *world) any {
			return &wire.DeleteResourceIn{Resource: w.makeResource(w.t, w.group(), w.name("dtc"), "Distributed Transaction Coordinator")}
		}},
		{13, win32.ErrInvalidName, func(w *world) any { return &wire.SetResourceNameIn{Resource: w.res(), ResourceName: " "} }},
		{13, win32.ErrAlreadyExists, func(w *world) any { return &wire.SetResourceNameIn{Resource: w.res(), ResourceName: "Cluster Name"} }},
		{22, win32.ErrInvalidParameter, func(w *world) any { return &wire.CreateResEnumIn{Resource: w.nameRes, Type: 8} }},
		{23, win32.ErrObjectAlreadyExists, func(w *world) any { return &wire.AddResourceNodeIn{Resource: w.res(), Node: w.node} }},
		{23, win32.ErrClusterRestypeNotSupported, func(w *world) any {
			r := w.makeResource(w.t, w.group(), w.name("queue"), "MSMQ")
			must[wire.RemoveResourceNodeOut](w.t, w.client, 24, wire.RemoveResourceNodeIn{Resource: r, Node: w.down})
			return &wire.AddResourceNodeIn{Resource: r, Node: w.down}
		}},
		{24, win32.ErrInvalidState, func(w *world) any { return &wire.RemoveResourceNodeIn{Resource: w.online(w.res()), Node: w.node} }},
		{25, win32.ErrAlreadyExists, func(w *world) any {
			g, r := w.groupOf1()
			return &wire.ChangeResourceGroupIn{Resource: r, Group: g}
		}},
		{25, win32.ErrClusterGroupSingletonResource, func(w *world) any {
			g := w.group()
			w.makeResource(w.t, g, w.name("files"), "File Server")
			return &wire.ChangeResourceGroupIn{Resource: w.makeResource(w.t, w.group(), w.name("files"), "File Server"), Group: g}
		}},
		{25, win32.ErrClusterResourceLockedStatus, func(w *world) any { // listed only in the text, like the next
			g, other := w.groupOf1()
			w.lock(other)
			return &wire.ChangeResourceGroupIn{Resource: w.res(), Group: g}
		}},
		{184, win32.ErrClusterResourceLockedStatus, func(w *world) any {
			g, r := w.groupOf1()
			w.lock(w.in(g))
			return &wire.ChangeResourceGroupExIn{Resource: r, Group: w.group()}
		}},
		{184, win32.ErrAlreadyExists, func(w *world) any {
			g, r := w.groupOf1()
			return &wire.ChangeResourceGroupExIn{Resource: r, Group: g}
		}},
		{184, win32.ErrClusterGroupSingletonResource, func(w *world) any {
			g := w.group()
			w.makeResource(w.t, g, w.name("files"), "File Server")
			return &wire.ChangeResourceGroupExIn{Resource: w.makeResource(w.t, w.group(), w.name("files"), "File Server"), Group: g}
		}},
		{184, win32.ErrInvalidParameter, func(w *world) any { return &wire.ChangeResourceGroupExIn{Resource: w.res(), Group: w.core, Flags: 2} }},
		{184, win32.ErrClusterInvalidRequest, func(w *world) any { return &wire.ChangeResourceGroupExIn{Resource: w.res(), Group: w.core, Flags: 1} }},
		{26, win32.ErrAlreadyExists, func(*world) any { return &wire.CreateResourceTypeIn{TypeName: "generic service"} }},
		{27, win32.ErrDirNotEmpty, func(*world) any { return &wire.DeleteResourceTypeIn{TypeName: "Network Name"} }},
		{103, win32.ErrClusterResourceTypeNotFound, func(*world) any { return &wire.CreateResTypeEnumIn{TypeName: "none"} }},
		{112, win32.ErrDependencyNotFound, func(w *world) any { return &wire.GetResourceNetworkNameIn{Resource: w.res()} }},
		{123, win32.ErrClusterInvalidRequest, func(w *world) any { return &wire.ChangeCsvStateIn{Resource: w.res()} }},
		{123, win32.ErrClusterRestypeNotSupported, func(w *world) any { return &wire.ChangeCsvStateIn{Resource: w.res(), State: 1} }},
		{123, win32.ErrResourceNotOnline, func(w *world) any {
			return &wire.ChangeCsvStateIn{Resource: w.makeResource(w.t, w.group(), w.name("disk"), "Physical Disk"), State: 1}
		}},
		{123, win32.ErrClusterInvalidRequest, func(w *world) any { // the disk is capable, but clusd has no shared volumes
			return &wire.ChangeCsvStateIn{Resource: w.online(w.makeResource(w.t, w.group(), w.name("disk"), "Physical Disk")), State: 1}
		}},
		{182, win32.ErrClusterInvalidRequest, func(w *world) any { return &wire.ChangeCsvStateExIn{Resource: w.res()} }},
		{182, win32.ErrClusterRestypeNotSupported, func(w *world) any { return &wire.ChangeCsvStateExIn{Resource: w.res(), State: 1} }},
		{182, win32.ErrResourceNotOnline, func(w *world) any {
			return &wire.ChangeCsvStateExIn{Resource: w.makeResource(w.t, w.group(), w.name("disk"), "Physical Disk"), State: 1}
		}},
	}
}

func dependencyErrors() []errorCase {
	return []errorCase{
		{19, win32.ErrDependencyAlreadyExists, func(w *world) any {
			a, b := w.linked()
			return &wire.AddResourceDependencyIn{Resource: a, DependsOn: b}
		}},
		{19, win32.ErrCircularDependency, func(w *world) any {
			a, b := w.linked()
			return &wire.AddResourceDependencyIn{Resource: b, DependsOn: a}
		}},
		{19, win32.ErrInvalidParameter, func(w *world) any { return &wire.AddResourceDependencyIn{Resource: w.res(), DependsOn: w.res()} }},
		{19, win32.ErrResourceOnline, func(w *world) any {
			a, b := w.pair()
			return &wire.AddResourceDependencyIn{Resource: w.online(a), DependsOn: b}
		}},
		{20, win32.ErrDependencyNotFound, func(w *world) any {
			a, b := w.pair()
			return &wire.RemoveResourceDependencyIn{Resource: a, DependsOn: b}
		}},
		{20, win32.ErrResourceOnline, func(w *world) any {
			g := w.group()
			a, b, c := w.in(g), w.in(g), w.in(g)
			e := "[" + w.nameOf(b) + "] or [" + w.nameOf(c) + "]"
			must[wire.SetResourceDependencyExpressionOut](w.t, w.client, 109, wire.SetResourceDependencyExpressionIn{Resource: a, DependencyExpression: e})
			w.online(b)
			return &wire.RemoveResourceDependencyIn{Resource: w.online(a), DependsOn: b}
		}},
		{21, win32.ErrDependencyAlreadyExists, func(w *world) any {
			a, b := w.linked()
			return &wire.CanResourceBeDependentIn{Resource: a, Dependent: b}
		}},
		{21, win32.ErrCircularDependency, func(w *world) any {
			a, b := w.linked()
			return &wire.CanResourceBeDependentIn{Resource: b, Dependent: a}
		}},
		{21, win32.ErrInvalidParameter, func(w *world) any { return &wire.CanResourceBeDependentIn{Resource: w.res(), Dependent: w.res()} }},
		{21, win32.ErrResourceOnline, func(w *world) any {
			a, b := w.pair()
			return &wire.CanResourceBeDependentIn{Resource: w.online(a), Dependent: w.online(b)}
		}},
		{109, win32.ErrInvalidParameter, func(w *world) any {
			return &wire.SetResourceDependencyExpressionIn{Resource: w.res(), DependencyExpression: "["}
		}},
		{109, win32.ErrCircularDependency, func(w *world) any {
			a, b := w.linked()
			return &wire.SetResourceDependencyExpressionIn{Resource: b, DependencyExpression: "[" + w.nameOf(a) + "]"}
		}},
		{109, win32.ErrDependencyAlreadyExists, func(w *world) any {
			a, b := w.pair()
			id := "[" + w.nameOf(b) + "]"
			return &wire.SetResourceDependencyExpressionIn{Resource: a, DependencyExpression: id + " and " + id}
		}},
		{109, win32.ErrResourceOnline, func(w *world) any {
			a, b := w.pair()
			return &wire.SetResourceDependencyExpressionIn{Resource: w.online(a), DependencyExpression: "[" + w.nameOf(b) + "]"}
		}},
		{109, win32.ErrResourceOnline, func(w *world) any { // each set needs one that is online
			g := w.group()
			a, b, c := w.in(g), w.in(g), w.in(g)
			w.depend(a, b)
			in := wire.SetResourceDependencyExpressionIn{Resource: w.online(a), DependencyExpression: "[" + w.nameOf(b) + "] or [" + w.nameOf(c) + "]"}
			wantStatus(w.t, "one set", must[wire.SetResourceDependencyExpressionOut](w.t, w.client, 109, in).Status, 0)
			in.DependencyExpression = strings.Replace(in.DependencyExpression, "or", "and", 1)
			return &in
		}},
	}
}

func stateErrors() []errorCase {
	return []errorCase{
		{16, win32.ErrInvalidState, func(w *world) any { return &wire.FailResourceIn{Resource: w.res()} }},
		{17, win32.ErrInvalidState, func(w *world) any { return &wire.OnlineResourceIn{Resource: w.pending()} }},
		{17, win32.ErrClusterResourceProviderFailed, func(w *world) any { return &wire.OnlineResourceIn{Resource: w.orphan()} }},
		{135, win32.ErrClusterResourceProviderFailed, func(w *world) any { return &wire.OnlineResourceExIn{Resource: w.orphan()} }},
		{17, win32.ErrIOPending, func(w *world) any { return &wire.OnlineResourceIn{Resource: w.hold(w.res(), resmon.Online)} }},
		{135, win32.ErrInvalidState, func(w *world) any { return &wire.OnlineResourceExIn{Resource: w.pending()} }},
		{135, win32.ErrIOPending, func(w *world) any { return &wire.OnlineResourceExIn{Resource: w.hold(w.res(), resmon.Online)} }},
		{135, win32.ErrInvalidParameter, func(w *world) any { return &wire.OnlineResourceExIn{Resource: w.res(), OnlineFlags: 0x100} }},
		{18, win32.ErrInvalidState, func(w *world) any { return &wire.OfflineResourceIn{Resource: w.pending()} }},
		{18, win32.ErrResourceFailed, func(w *world) any { return &wire.OfflineResourceIn{Resource: w.failed()} }},
		{18, win32.ErrIOPending, func(w *world) any {
			return &wire.OfflineResourceIn{Resource: w.hold(w.online(w.res()), resmon.Offline)}
		}},
		{136, win32.ErrInvalidState, func(w *world) any { return &wire.OfflineResourceExIn{Resource: w.pending()} }},
		{136, win32.ErrResourceFailed, func(w *world) any { return &wire.OfflineResourceExIn{Resource: w.failed()} }},
		{136, win32.ErrIOPending, func(w *world) any {
			return &wire.OfflineResourceExIn{Resource: w.hold(w.online(w.res()), resmon.Offline)}
		}},
		{136, win32.ErrInvalidParameter, func(w *world) any { return &wire.OfflineResourceExIn{Resource: w.res(), OfflineFlags: 0x100} }},
		{17, win32.ErrClusterResourceLockedStatus, func(w *world) any { // listed in the text only
			r := w.res()
			w.lock(r)
			return &wire.OnlineResourceIn{Resource: r}
		}},
	}
}

func groupErrors() []errorCase {
	locked := func(w *world) any {
		g, r := w.groupOf1()
		w.lock(r)
		return &wire.OnlineGroupIn{Group: g}
	}
	return []errorCase{
		{41, win32.ErrGroupNotFound, func(*world) any { return &wire.OpenGroupIn{GroupName: "none"} }},
		{119, win32.ErrGroupNotFound, func(*world) any { return &wire.OpenGroupExIn{GroupName: "none", DesiredAccess: 1} }},
		{119, win32.ErrInvalidParameter, func(*world) any { return &wire.OpenGroupExIn{DesiredAccess: 2} }},
		{42, win32.ErrObjectAlreadyExists, func(*world) any { return &wire.CreateGroupIn{GroupName: "cluster group"} }},
		{129, win32.ErrObjectAlreadyExists, func(*world) any { return &wire.CreateGroupExIn{GroupName: "cluster group"} }},
		{43, win32.ErrDirNotEmpty, func(w *world) any {
			g, _ := w.groupOf1()
			return &wire.DeleteGroupIn{Group: g}
		}},
		{43, win32.ErrCoreResource, func(w *world) any { return &wire.DeleteGroupIn{Group: w.core, Force: 1} }},
		{46, win32.ErrInvalidName, func(w *world) any { return &wire.SetGroupNameIn{Group: w.group()} }},
		{46, win32.ErrAlreadyExists, func(w *world) any { return &wire.SetGroupNameIn{Group: w.group(), GroupName: "Cluster Group"} }},
		{49, win32.ErrInvalidState, func(w *world) any { return &wire.OnlineGroupIn{Group: w.pendingGroup()} }},
		{49, win32.ErrNodeCantHostResource, func(w *world) any { return &wire.OnlineGroupIn{Group: w.antiAffine()} }},
		{49, win32.ErrClusterResourceLockedStatus, locked},
		{49, win32.ErrIOPending, func(w *world) any {
			g, r := w.groupOf1()
			w.hold(r, resmon.Online)
			return &wire.OnlineGroupIn{Group: g}
		}},
		{50, win32.ErrInvalidState, func(w *world) any { return &wire.OfflineGroupIn{Group: w.pendingGroup()} }},
		{50, win32.ErrIOPending, func(w *world) any {
			g, r := w.groupOf1()
			w.hold(w.online(r), resmon.Offline)
			return &wire.OfflineGroupIn{Group: g}
		}},
		{130, win32.ErrInvalidParameter, func(w *world) any { return &wire.OnlineGroupExIn{Group: w.group(), OnlineFlags: 0x100} }},
		{130, win32.ErrInvalidState, func(w *world) any { return &wire.OnlineGroupExIn{Group: w.pendingGroup()} }},
		{130, win32.ErrNodeCantHostResource, func(w *world) any { return &wire.OnlineGroupExIn{Group: w.antiAffine()} }},
		{130, win32.ErrClusterResourceLockedStatus, func(w *world) any {
			g, r := w.groupOf1()
			w.lock(r)
			return &wire.OnlineGroupExIn{Group: g}
		}},
		{130, win32.ErrIOPending, func(w *world) any {
			g, r := w.groupOf1()
			w.hold(r, resmon.Online)
			return &wire.OnlineGroupExIn{Group: g}
		}},
		{131, win32.ErrInvalidState, func(w *world) any { return &wire.OfflineGroupExIn{Group: w.pendingGroup()} }},
		{131, win32.ErrIOPending, func(w *world) any {
			g, r := w.groupOf1()
			w.hold(w.online(r), resmon.Offline)
			return &wire.OfflineGroupExIn{Group: g}
		}},
		{51, win32.ErrHostNodeNotAvailable, func(w *world) any { return &wire.MoveGroupIn{Group: w.group()} }},
		{132, win32.ErrHostNodeNotAvailable, func(w *world) any { return &wire.MoveGroupExIn{Group: w.group()} }},
		{132, win32.ErrInvalidParameter, func(w *world) any { return &wire.MoveGroupExIn{Group: w.group(), MoveFlags: 5} }},
		{52, win32.ErrHostNodeNotAvailable, func(w *world) any { return &wire.MoveGroupToNodeIn{Group: w.group(), Node: w.down} }},
		{133, win32.ErrHostNodeNotAvailable, func(w *world) any { return &wire.MoveGroupToNodeExIn{Group: w.group(), Node: w.down} }},
		{133, win32.ErrInvalidParameter, func(w *world) any { return &wire.MoveGroupToNodeExIn{Group: w.group(), Node: w.down, MoveFlags: 5} }},
		{52, win32.ErrClusterNodeNotFound, nodeGone(func(w *world, n wire.HNode) any { return &wire.MoveGroupToNodeIn{Group: w.group(), Node: n} })},
		{133, win32.ErrClusterNodeNotFound, nodeGone(func(w *world, n wire.HNode) any { return &wire.MoveGroupToNodeExIn{Group: w.group(), Node: n} })},
		{134, win32.ErrInvalidParameter, func(w *world) any { return &wire.CancelClusterGroupOperationIn{Group: w.group(), CancelFlags: 1} }},
		{134, win32.ErrInvalidState, func(w *world) any { return &wire.CancelClusterGroupOperationIn{Group: w.group()} }},
		{54, win32.ErrInvalidParameter, func(w *world) any {
			return &wire.SetGroupNodeListIn{Group: w.group(), NodeList: []uint16{'1', '2'}, NodeListSize: 2}
		}},
		{143, win32.ErrInvalidParameter, func(w *world) any {
			names := []byte{'x', 0, 0, 0, 0, 0}
			return &wire.CreateGroupEnumIn{Cluster: w.cluster, Properties: names, PropertiesSize: uint32(len(names))}
		}},
	}
}

// nodeGone builds a case from a request about a removed node.
func nodeGone(request func(*world, wire.HNode) any) func(*world) any {
	return func(w *world) any {
		w.live.addNode(w.t, "NODE3")
		n := must[wire.OpenNodeOut](w.t, w.client, 66, wire.OpenNodeIn{NodeName: "NODE3"}).Node
		w.live.edit(w.t, func(tx *registry.Tx) error { return tx.DeleteKey(registry.Root, `Nodes\3`) })
		return request(w, n)
	}
}

func nodeErrors() []errorCase {
	return []errorCase{
		{66, win32.ErrClusterNodeNotFound, func(*world) any { return &wire.OpenNodeIn{NodeName: "none"} }},
		{118, win32.ErrClusterNodeNotFound, func(*world) any { return &wire.OpenNodeExIn{NodeName: "none", DesiredAccess: 1} }},
		{118, win32.ErrInvalidParameter, func(*world) any { return &wire.OpenNodeExIn{DesiredAccess: 2} }},
		{69, win32.ErrClusterNodeDown, func(w *world) any { return &wire.PauseNodeIn{Node: w.down} }},
		{126, win32.ErrClusterNodeDown, func(w *world) any { return &wire.PauseNodeExIn{Node: w.node, Drain: 1} }},
		{127, win32.ErrClusterNodeDown, func(w *world) any { return &wire.PauseNodeWithDrainTargetIn{Node: w.down, DrainTarget: w.node} }},
		{127, win32.ErrHostNodeNotAvailable, func(w *world) any { return &wire.PauseNodeWithDrainTargetIn{Node: w.node, DrainTarget: w.down} }},
		{127, win32.ErrInvalidTargetHandle, func(w *world) any { return &wire.PauseNodeWithDrainTargetIn{Node: w.node, DrainTarget: w.node} }},
		{70, win32.ErrClusterNodeNotPaused, func(w *world) any { return &wire.ResumeNodeIn{Node: w.node} }}, // not in the list
		{128, win32.ErrClusterNodeNotPaused, func(w *world) any { return &wire.ResumeNodeExIn{Node: w.node} }},
		{128, win32.ErrClusterNodeDown, func(w *world) any { return &wire.ResumeNodeExIn{Node: w.down} }},
		{71, win32.ErrCantEvictActiveNode, func(w *world) any { return &wire.EvictNodeIn{Node: w.node} }}, // the only one
	}
}

func setErrors() []errorCase {
	circle := func(w *world) (wire.HGroupSet, wire.HGroup) { // almost a cycle: a group that depends on a set
		s, g := w.set(), w.group()
		in := wire.AddGroupToGroupSetDependencyIn{DependentGroup: g, ProviderGroupSet: s}
		wantStatus(w.t, "depend", must[wire.AddGroupToGroupSetDependencyOut](w.t, w.client, 172, in).Status, 0)
		return s, g
	}
	return []errorCase{
		{163, win32.ErrObjectAlreadyExists, func(w *world) any {
			w.set()
			return &wire.CreateGroupSetIn{
				GroupSetName: must[wire.CreateGroupSetEnumOut](w.t, w.client, 180, wire.CreateGroupSetEnumIn{Cluster: w.cluster}).Enum.Entries[0].Name,
			}
		}},
		{164, win32.ErrGroupsetNotFound, func(*world) any { return &wire.OpenGroupSetIn{GroupSetName: "none"} }},
		{166, win32.ErrDirNotEmpty, func(w *world) any {
			s, _ := circle(w)
			return &wire.DeleteGroupSetIn{GroupSet: s}
		}},
		{167, win32.ErrAlreadyExists, func(w *world) any {
			s, g := w.full()
			return &wire.AddGroupToGroupSetIn{GroupSet: s, Group: g}
		}},
		{167, win32.ErrInvalidState, func(w *world) any {
			_, g := w.full()
			return &wire.AddGroupToGroupSetIn{GroupSet: w.set(), Group: g}
		}},
		{183, win32.ErrAlreadyExists, func(w *world) any {
			s, g := w.full()
			return &wire.AddGroupToGroupSetExIn{GroupSet: s, Group: g}
		}},
		{183, win32.ErrInvalidState, func(w *world) any {
			_, g := w.full()
			return &wire.AddGroupToGroupSetExIn{GroupSet: w.set(), Group: g}
		}},
		{167, win32.ErrInvalidState, func(w *world) any { // it would depend on the set that it is in
			s, g := circle(w)
			return &wire.AddGroupToGroupSetIn{GroupSet: s, Group: g}
		}},
		{169, win32.ErrInvalidState, func(w *world) any {
			s, g := circle(w)
			return &wire.MoveGroupToGroupSetIn{GroupSet: s, Group: g}
		}},
		{168, win32.ErrInvalidState, func(w *world) any { return &wire.RemoveGroupFromGroupSetIn{Group: w.group()} }},
		{171, win32.ErrInvalidParameter, func(w *world) any {
			return &wire.AddGroupSetDependencyIn{DependentGroupSet: w.set(), ProviderGroupSet: w.set()}
		}},
		{172, win32.ErrInvalidParameter, func(w *world) any {
			s, g := w.full()
			return &wire.AddGroupToGroupSetDependencyIn{DependentGroup: g, ProviderGroupSet: s}
		}},
		{177, win32.ErrInvalidParameter, func(w *world) any {
			return &wire.SetGroupSetDependencyExpressionIn{GroupSet: w.set(), DependencyExpression: "[a] or [b]"}
		}},
		{177, win32.ErrGroupsetNotFound, func(w *world) any {
			return &wire.SetGroupSetDependencyExpressionIn{GroupSet: w.set(), DependencyExpression: "[none]"}
		}},
	}
}

func otherErrors() []errorCase {
	return []errorCase{
		{31, win32.ErrNoMoreItems, func(w *world) any { return &wire.EnumKeyIn{Key: w.key, Index: 1000} }},
		{34, win32.ErrMoreData, func(w *world) any {
			return &wire.QueryValueIn{Key: w.key, ValueName: schema.ValClusterName, DataSize: 1}
		}},
		{35, win32.ErrAccessDenied, func(w *world) any { return &wire.DeleteKeyIn{Key: w.key, SubKey: "Groups"} }},
		{36, win32.ErrMoreData, func(w *world) any { return &wire.EnumValueIn{Key: w.key, DataSize: 0} }},
		{36, win32.ErrNoMoreItems, func(w *world) any { return &wire.EnumValueIn{Key: w.key, Index: 1000} }},
		{81, win32.ErrClusterNetworkNotFound, func(*world) any { return &wire.OpenNetworkIn{NetworkName: "none"} }},
		{121, win32.ErrClusterNetworkNotFound, func(*world) any { return &wire.OpenNetworkExIn{NetworkName: "none", DesiredAccess: 1} }},
		{121, win32.ErrInvalidParameter, func(*world) any { return &wire.OpenNetworkExIn{DesiredAccess: 2} }},
		{84, win32.ErrInvalidName, func(w *world) any { return &wire.SetNetworkNameIn{Network: w.net} }},
		{84, win32.ErrAlreadyExists, func(w *world) any {
			w.live.edit(w.t, func(tx *registry.Tx) error {
				key, _, err := tx.CreateKey(registry.Root, schema.KeyNetworks+`\another`, nil)
				if err != nil {
					return err
				}
				if err = tx.SetString(key, schema.ValName, "Another"); err != nil {
					return err
				}
				return schema.Touch(tx, schema.ClassNetwork)
			})
			return &wire.SetNetworkNameIn{Network: w.net, NetworkName: "ANOTHER"}
		}},
		{87, win32.ErrCallNotImplemented, func(*world) any { return &wire.SetNetworkPriorityOrderIn{} }},
		{92, win32.ErrClusterNetinterfaceNotFound, func(*world) any { return &wire.OpenNetInterfaceIn{NetInterfaceName: "none"} }},
		{122, win32.ErrClusterNetinterfaceNotFound, func(*world) any { return &wire.OpenNetInterfaceExIn{NetInterfaceName: "none", DesiredAccess: 1} }},
		{122, win32.ErrInvalidParameter, func(*world) any { return &wire.OpenNetInterfaceExIn{DesiredAccess: 2} }},
		{95, win32.ErrClusterNodeNotFound, func(*world) any { return &wire.GetNetInterfaceIn{NodeName: "none", NetworkName: "Cluster Network 1"} }},
		{95, win32.ErrClusterNetinterfaceNotFound, func(*world) any { return &wire.GetNetInterfaceIn{NodeName: testNode, NetworkName: "none"} }},
		{181, win32.ErrClusterNodeNotFound, func(w *world) any {
			return &wire.CreateNetInterfaceEnumIn{Cluster: w.cluster, NodeName: "none", NetworkName: "Cluster Network 1"}
		}},
		{181, win32.ErrClusterNetworkNotFound, func(w *world) any {
			return &wire.CreateNetInterfaceEnumIn{Cluster: w.cluster, NodeName: testNode, NetworkName: "none"}
		}},
	}
}

// controlErrors returns the cases for success and for the four errors that all control methods
// share.
func controlErrors() []errorCase {
	var list []errorCase
	for _, m := range []struct {
		opnum  uint16
		object uint32 // the object byte of the control codes
		make   func(w *world, code uint32, in []byte, room uint32) any
	}{
		{72, 1, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeResourceControlIn{Resource: w.nameRes, Node: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{73, 1, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.ResourceControlIn{Resource: w.nameRes, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{74, 2, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeResourceTypeControlIn{
				Cluster: w.cluster, TypeName: "Generic Service", Node: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room,
			}
		}},
		{75, 2, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.ResourceTypeControlIn{
				Cluster: w.cluster, TypeName: "Generic Service", ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room,
			}
		}},
		{76, 3, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeGroupControlIn{Group: w.core, Node: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{77, 3, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.GroupControlIn{Group: w.core, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{78, 4, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeNodeControlIn{Node: w.node, HostNode: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{79, 4, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeControlIn{Node: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{88, 5, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeNetworkControlIn{Network: w.net, Node: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{89, 5, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NetworkControlIn{Network: w.net, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{97, 6, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeNetInterfaceControlIn{
				NetInterface: w.card, Node: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room,
			}
		}},
		{98, 6, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NetInterfaceControlIn{NetInterface: w.card, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{105, 7, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeClusterControlIn{Cluster: w.cluster, HostNode: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{106, 7, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.ClusterControlIn{Cluster: w.cluster, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{173, 8, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.NodeGroupSetControlIn{GroupSet: w.set(), Node: w.node, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
		{174, 8, func(w *world, code uint32, in []byte, room uint32) any {
			return &wire.GroupSetControlIn{GroupSet: w.set(), ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: room}
		}},
	} {
		code := m.object << 24
		unknown := proplist.Append(nil, []proplist.Property{proplist.One("No such", proplist.SyntaxDWord, dword(1))})
		for _, c := range []struct {
			want win32.Status
			code uint32
			in   []byte
			room uint32
		}{
			{win32.ErrInvalidFunction, code | 0x3ffc, nil, 0},
			{win32.ErrInvalidData, code | 0x40005e, []byte{1, 0}, 0}, // SET_COMMON_PROPERTIES with a truncated list
			{win32.ErrInvalidParameter, code | 0x40005e, unknown, 0}, // an unknown property
			{win32.ErrMoreData, code | 0x59, nil, 1},                 // GET_COMMON_PROPERTIES
			{0, code | 0x59, nil, 1 << 16},
		} {
			list = append(list, errorCase{m.opnum, c.want, func(w *world) any { return m.make(w, c.code, c.in, c.room) }})
		}
	}
	const noVolume = 0x07000291
	for _, opnum := range []uint16{105, 106} {
		list = append(list, errorCase{opnum, win32.ErrClusterNotSharedVolume, func(w *world) any {
			if opnum == 105 {
				return &wire.NodeClusterControlIn{Cluster: w.cluster, HostNode: w.node, ControlCode: noVolume}
			}
			return &wire.ClusterControlIn{Cluster: w.cluster, ControlCode: noVolume}
		}})
	}
	const validatePath = 0x02000231
	share := proplist.Append(nil, []proplist.Property{proplist.One("SharePath", proplist.SyntaxSZ, registry.EncodeSZ(`\\server\share`))})
	taken := func(w *world) { // the resource type validates the path
		w.live.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
			if r.Code != validatePath || r.Resource.Type != "File Share Witness" {
				return nil, uint32(win32.ErrInvalidFunction)
			}
			return nil, uint32(win32.ErrFileShareResourceConflict)
		})
	}
	list = append(list, errorCase{74, win32.ErrFileShareResourceConflict, func(w *world) any {
		taken(w)
		return &wire.NodeResourceTypeControlIn{
			Cluster: w.cluster, TypeName: "File Share Witness", Node: w.node, ControlCode: validatePath, InBuffer: share, InBufferSize: uint32(len(share)),
		}
	}}, errorCase{75, win32.ErrFileShareResourceConflict, func(w *world) any {
		taken(w)
		return &wire.ResourceTypeControlIn{
			Cluster: w.cluster, TypeName: "File Share Witness", ControlCode: validatePath, InBuffer: share, InBufferSize: uint32(len(share)),
		}
	}})
	for _, opnum := range []uint16{72, 73} {
		set := proplist.Append(nil, []proplist.Property{proplist.One(schema.ValSeparate, proplist.SyntaxDWord, dword(1))})
		list = append(list, errorCase{opnum, win32.ErrResourcePropertiesStored, func(w *world) any {
			r := w.online(w.res())
			if opnum == 72 {
				return &wire.NodeResourceControlIn{Resource: r, Node: w.node, ControlCode: 0x0140005e, InBuffer: set, InBufferSize: uint32(len(set))}
			}
			return &wire.ResourceControlIn{Resource: r, ControlCode: 0x0140005e, InBuffer: set, InBufferSize: uint32(len(set))}
		}})
	}
	return list
}
