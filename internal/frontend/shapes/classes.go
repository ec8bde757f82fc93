package shapes

import (
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// class builds the requests for one kind of object.
type class struct {
	noun    string
	open    func(name string) any
	reads   func(h ndr.Handle) []any
	control func(h ndr.Handle, code, size uint32) any
	close   func(h ndr.Handle) any
}

// The kinds of objects in ApiCreateEnum ([MS-CMRP] 3.1.4.2.8).
const (
	enumNodes         = 0x01
	enumTypes         = 0x02
	enumResources     = 0x04
	enumGroups        = 0x08
	enumNetworks      = 0x10
	enumInterfaces    = 0x20
	enumSharedVolumes = 0x40000000
	enumInternal      = 0x80000000
)

// The kinds of objects in ApiCreateResTypeEnum ([MS-CMRP] 3.1.4.2.103).
const (
	nodesOfType     = 1
	resourcesOfType = 2
)

var clusters = class{
	noun: "cluster",
	reads: func(h ndr.Handle) []any {
		c := wire.HCluster(h)
		return []any{
			&wire.GetClusterVersionIn{}, &wire.GetQuorumResourceIn{},
			&wire.CreateEnumIn{Type: enumResources}, &wire.CreateEnumIn{Type: enumSharedVolumes},
			&wire.CreateEnumIn{Type: enumInternal}, &wire.CreateEnumExIn{Cluster: c, Type: enumNodes},
			&wire.CreateGroupEnumIn{Cluster: c}, &wire.CreateResourceEnumIn{Cluster: c},
		}
	},
	control: func(h ndr.Handle, code, size uint32) any {
		return &wire.ClusterControlIn{Cluster: wire.HCluster(h), ControlCode: code, OutBufferSize: size}
	},
}

var nodes = class{
	noun: "node",
	open: func(name string) any { return &wire.OpenNodeExIn{NodeName: name, DesiredAccess: genericRead} },
	reads: func(h ndr.Handle) []any {
		const interfaces, groups = 1, 2
		n := wire.HNode(h)
		return []any{
			&wire.GetNodeStateIn{Node: n}, &wire.GetNodeIDIn{Node: n},
			&wire.CreateNodeEnumIn{Node: n, Type: interfaces}, &wire.CreateNodeEnumExIn{Node: n, Type: groups},
		}
	},
	control: func(h ndr.Handle, code, size uint32) any {
		return &wire.NodeControlIn{Node: wire.HNode(h), ControlCode: code, OutBufferSize: size}
	},
	close: func(h ndr.Handle) any { return &wire.CloseNodeIn{Node: wire.HNode(h)} },
}

var groups = class{
	noun: "group",
	open: func(name string) any { return &wire.OpenGroupExIn{GroupName: name, DesiredAccess: genericRead} },
	reads: func(h ndr.Handle) []any {
		const members, owners = 1, 2
		g := wire.HGroup(h)
		return []any{
			&wire.GetGroupStateIn{Group: g}, &wire.GetGroupIDIn{Group: g},
			&wire.CreateGroupResourceEnumIn{Group: g, Type: members}, &wire.CreateGroupResourceEnumIn{Group: g, Type: owners},
		}
	},
	control: func(h ndr.Handle, code, size uint32) any {
		return &wire.GroupControlIn{Group: wire.HGroup(h), ControlCode: code, OutBufferSize: size}
	},
	close: func(h ndr.Handle) any { return &wire.CloseGroupIn{Group: wire.HGroup(h)} },
}

var resources = class{
	noun: "resource",
	open: func(name string) any { return &wire.OpenResourceExIn{ResourceName: name, DesiredAccess: genericRead} },
	reads: func(h ndr.Handle) []any {
		const providers, dependents, owners = 1, 2, 4
		r := wire.HRes(h)
		return []any{
			&wire.GetResourceStateIn{Resource: r}, &wire.GetResourceIDIn{Resource: r}, &wire.GetResourceTypeIn{Resource: r},
			&wire.GetResourceDependencyExpressionIn{Resource: r},
			&wire.CreateResEnumIn{Resource: r, Type: providers}, &wire.CreateResEnumIn{Resource: r, Type: dependents},
			&wire.CreateResEnumIn{Resource: r, Type: owners},
		}
	},
	control: func(h ndr.Handle, code, size uint32) any {
		return &wire.ResourceControlIn{Resource: wire.HRes(h), ControlCode: code, OutBufferSize: size}
	},
	close: func(h ndr.Handle) any { return &wire.CloseResourceIn{Resource: wire.HRes(h)} },
}

// typeNamed returns a class for one resource type, whose requests take the handle of the cluster.
func typeNamed(name string) class {
	return class{
		noun:  "resource type",
		reads: func(ndr.Handle) []any { return []any{&wire.CreateResTypeEnumIn{TypeName: name, Type: nodesOfType}} },
		control: func(h ndr.Handle, code, size uint32) any {
			return &wire.ResourceTypeControlIn{Cluster: wire.HCluster(h), TypeName: name, ControlCode: code, OutBufferSize: size}
		},
	}
}

var networks = class{
	noun: "network",
	open: func(name string) any { return &wire.OpenNetworkExIn{NetworkName: name, DesiredAccess: genericRead} },
	reads: func(h ndr.Handle) []any {
		const interfaces = 1
		n := wire.HNetwork(h)
		return []any{
			&wire.GetNetworkStateIn{Network: n}, &wire.GetNetworkIDIn{Network: n},
			&wire.CreateNetworkEnumIn{Network: n, Type: interfaces},
		}
	},
	control: func(h ndr.Handle, code, size uint32) any {
		return &wire.NetworkControlIn{Network: wire.HNetwork(h), ControlCode: code, OutBufferSize: size}
	},
	close: func(h ndr.Handle) any { return &wire.CloseNetworkIn{Network: wire.HNetwork(h)} },
}

var netInterfaces = class{
	noun: "network interface",
	open: func(name string) any {
		return &wire.OpenNetInterfaceExIn{NetInterfaceName: name, DesiredAccess: genericRead}
	},
	reads: func(h ndr.Handle) []any {
		i := wire.HNetInterface(h)
		return []any{&wire.GetNetInterfaceStateIn{NetInterface: i}, &wire.GetNetInterfaceIDIn{NetInterface: i}}
	},
	control: func(h ndr.Handle, code, size uint32) any {
		return &wire.NetInterfaceControlIn{NetInterface: wire.HNetInterface(h), ControlCode: code, OutBufferSize: size}
	},
	close: func(h ndr.Handle) any { return &wire.CloseNetInterfaceIn{NetInterface: wire.HNetInterface(h)} },
}

// The protocol has no way to open a group set for reading, so only an administrator can open one.
var groupSets = class{
	noun:  "group set",
	open:  func(name string) any { return &wire.OpenGroupSetIn{GroupSetName: name} },
	reads: func(ndr.Handle) []any { return nil },
	control: func(h ndr.Handle, code, size uint32) any {
		return &wire.GroupSetControlIn{GroupSet: wire.HGroupSet(h), ControlCode: code, OutBufferSize: size}
	},
	close: func(h ndr.Handle) any { return &wire.CloseGroupSetIn{GroupSet: wire.HGroupSet(h)} },
}

// windowsTypes lists the resource types that come with Windows Server. The survey sends no request
// for any other type or its resources, so it neither learns their names nor runs their code.
var windowsTypes = []string{
	"Cloud Witness", "ClusterAwareUpdatingResource", "Cross Cluster Dependency Orchestrator",
	"DFS Replicated Folder", "DHCP Service", "Disjoint IPv4 Address", "Disjoint IPv6 Address",
	"Distributed File System", "Distributed Network Name", "Distributed Transaction Coordinator", "File Server",
	"File Share Witness", "Generic Application", "Generic Script", "Generic Service", "HCS Virtual Machine",
	"Health Service", "IP Address", "IPv6 Address", "IPv6 Tunnel Address", "iSCSI Target Server",
	"Microsoft iSNS", "MSMQ", "MSMQTriggers", "Nat", "Network File System", "Network Name",
	"NFS Multi Server Namespace", "Physical Disk", "Provider Address", "Scale Out File Server", "Scaleout Master",
	"Scaleout Worker", "SDDC Management", "Storage Policies", "Storage Pool", "Storage QoS Policy Manager",
	"Storage Replica", "Task Scheduler", "Virtual Machine", "Virtual Machine Cluster WMI",
	"Virtual Machine Configuration", "Virtual Machine Replication Broker",
	"Virtual Machine Replication Coordinator", "Volume Shadow Copy Service Task", "WINS Service",
}
