package opnums

import (
	"encoding/binary"

	"clusd/clusdb"
	"clusd/opnums/proplist"
)

// objectType is a CLUSTER_OBJECT_TYPE ([MS-CMRP] 2.2.2.11).
type objectType uint32

// The types of objects that have events.
const (
	typeCluster      objectType = 1
	typeGroup        objectType = 2
	typeResource     objectType = 3
	typeResourceType objectType = 4
	typeNetInterface objectType = 5
	typeNetwork      objectType = 6
	typeNode         objectType = 7
	typeRegistry     objectType = 8
	typeQuorum       objectType = 9
	typeSharedVolume objectType = 10
	typeSpacePort    objectType = 11
	typeUpgrade      objectType = 12
	typeGroupSet     objectType = 13
)

// Events of version 1 ports, CLUSTER_CHANGE ([MS-CMRP] 2.2.2.7).
const (
	changeNodeState     = 0x00000001
	changeNodeDeleted   = 0x00000002
	changeNodeAdded     = 0x00000004
	changeNodeProperty  = 0x00000008
	changeRegName       = 0x00000010
	changeRegAttributes = 0x00000020
	changeRegValue      = 0x00000040
	changeRegSubtree    = 0x00000080 // in filters only
	changeResState      = 0x00000100
	changeResDeleted    = 0x00000200
	changeResAdded      = 0x00000400
	changeResProperty   = 0x00000800
	changeGroupState    = 0x00001000
	changeGroupDeleted  = 0x00002000
	changeGroupAdded    = 0x00004000
	changeGroupProperty = 0x00008000
	changeTypeDeleted   = 0x00010000
	changeTypeAdded     = 0x00020000
	changeTypeProperty  = 0x00040000
	changeReconnect     = 0x00080000 // from servers: events were lost
	changeNetState      = 0x00100000
	changeNetDeleted    = 0x00200000
	changeNetAdded      = 0x00400000
	changeNetProperty   = 0x00800000
	changeIfState       = 0x01000000
	changeIfDeleted     = 0x02000000
	changeIfAdded       = 0x04000000
	changeIfProperty    = 0x08000000
	changeQuorumState   = 0x10000000
	changeClusterState  = 0x20000000 // made by clients
	changeCluster       = 0x40000000 // a property
	changeHandleClose   = 0x80000000 // made by clients

	changeClientMade = changeClusterState | changeReconnect | changeHandleClose
	changeRegistry   = changeRegName | changeRegAttributes | changeRegValue
)

// Events of version 2 ports, by type of object ([MS-CMRP] 2.2.2.12 to 2.2.2.26).
const (
	v2GroupAdded     = 0x004
	v2NetworkAdded   = 0x010
	v2NodeAdded      = 0x020
	v2TypeAdded      = 0x040
	v2ClusterCommon  = 0x080
	v2ClusterPrivate = 0x100
	v2Lost           = 0x200
	v2ClusterRename  = 0x400
	v2Membership     = 0x800
	v2Upgraded       = 0x1000

	v2GroupDeleted    = 0x001
	v2GroupCommon     = 0x002
	v2GroupPrivate    = 0x004
	v2GroupState      = 0x008
	v2GroupOwner      = 0x010
	v2PreferredOwners = 0x020
	v2ResourceAdded   = 0x040
	v2ResourceGained  = 0x080
	v2ResourceLost    = 0x100

	v2ResCommon      = 0x001
	v2ResPrivate     = 0x002
	v2ResState       = 0x004
	v2ResGroup       = 0x008
	v2Dependencies   = 0x010
	v2Dependents     = 0x020
	v2PossibleOwners = 0x040
	v2ResDeleted     = 0x080
	v2ResUpgraded    = 0x100

	v2TypeOwners   = 0x008 // of resource types; deleted, common and private as for groups
	v2TypeUpgraded = 0x010
	v2TypeSpecific = 0x020

	v2IfAdded       = 0x001 // of nodes
	v2NodeDeleted   = 0x002
	v2NodeCommon    = 0x004
	v2NodePrivate   = 0x008
	v2NodeState     = 0x010
	v2NodeGained    = 0x020
	v2NodeLostGroup = 0x040

	v2NetDeleted = 0x001 // of networks and of interfaces
	v2NetCommon  = 0x002
	v2NetPrivate = 0x004
	v2NetState   = 0x008

	v2RegAttributes = 0x001
	v2RegName       = 0x002
	v2RegSubtree    = 0x004 // in filters only
	v2RegValue      = 0x008

	v2QuorumState = 0x001

	v2SetDeleted      = 0x001 // of group sets
	v2SetCommon       = 0x002
	v2SetPrivate      = 0x004
	v2SetGroupAdded   = 0x010
	v2SetGroupRemoved = 0x020
	v2SetDependencies = 0x040
	v2SetDependents   = 0x080
)

// filterable says which flags a filter of a version 2 port may have, by type of object ([MS-CMRP] 3.1.4.2.137). Resources and shared
// volumes have some that only clusapi.h knows; nothing is sent for them, but clients that want all events set them.
func filterable(t objectType) (flags uint64, ok bool) {
	flags, ok = map[objectType]uint64{
		typeCluster: 0x1ff4, typeGroup: 0x1ff, typeResource: 0x5ff, typeResourceType: 0x3f, typeNetInterface: 0x0f, typeNetwork: 0x0f,
		typeNode: 0x7f, typeRegistry: 0x0f, typeQuorum: 0x01, typeSharedVolume: 0x07, typeSpacePort: 0x01, typeUpgrade: 0x07,
		typeGroupSet: 0xff,
	}[t]
	return flags, ok
}

// event is one thing that has happened, as both kinds of ports see it. It is shared by ports: nobody changes it.
type event struct {
	index uint64 // of the change
	v1    uint32 // one bit of CLUSTER_CHANGE; 0: no event of version 1
	typ   objectType
	v2    uint64 // one flag of the type; 0: no event of version 2

	key      clusdb.KeyID   // of the object that it belongs to, for filters that are aimed at one
	above    []clusdb.KeyID // of a registry event: the keys above, parent first
	sequence uint32         // of version 1: the state's sequence number
	name1    string         // of version 1: the name

	id, parent, name, kind string // of version 2
	buffer                 []byte
}

// size is what an event costs a port's queue, in octets.
func (e *event) size() int {
	return 128 + len(e.name1) + len(e.id) + len(e.parent) + len(e.name) + len(e.kind) + len(e.buffer)
}

func dwordBuffer(n uint32) []byte { return binary.LittleEndian.AppendUint32(nil, n) }

func textBuffer(s string) []byte { return proplist.AppendText(nil, s) }

func listBuffer(list []string) []byte { return clusdb.EncodeMultiSZ(list) }
