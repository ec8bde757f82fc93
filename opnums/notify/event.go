package notify

import (
	"encoding/binary"

	"clusd/clusdb"
	"clusd/opnums/proplist"
)

// objectType is a CLUSTER_OBJECT_TYPE ([MS-CMRP] 2.2.2.11).
type ObjectType uint32

// The types of objects that have events.
const (
	TypeCluster      ObjectType = 1
	TypeGroup        ObjectType = 2
	TypeResource     ObjectType = 3
	TypeResourceType ObjectType = 4
	TypeNetInterface ObjectType = 5
	TypeNetwork      ObjectType = 6
	TypeNode         ObjectType = 7
	TypeRegistry     ObjectType = 8
	TypeQuorum       ObjectType = 9
	TypeSharedVolume ObjectType = 10
	TypeSpacePort    ObjectType = 11
	TypeUpgrade      ObjectType = 12
	TypeGroupSet     ObjectType = 13
)

// Events of version 1 ports, CLUSTER_CHANGE ([MS-CMRP] 2.2.2.7).
const (
	ChangeNodeState     = 0x00000001
	ChangeNodeDeleted   = 0x00000002
	ChangeNodeAdded     = 0x00000004
	ChangeNodeProperty  = 0x00000008
	ChangeRegName       = 0x00000010
	ChangeRegAttributes = 0x00000020
	ChangeRegValue      = 0x00000040
	ChangeRegSubtree    = 0x00000080 // in filters only
	ChangeResState      = 0x00000100
	ChangeResDeleted    = 0x00000200
	ChangeResAdded      = 0x00000400
	ChangeResProperty   = 0x00000800
	ChangeGroupState    = 0x00001000
	ChangeGroupDeleted  = 0x00002000
	ChangeGroupAdded    = 0x00004000
	ChangeGroupProperty = 0x00008000
	ChangeTypeDeleted   = 0x00010000
	ChangeTypeAdded     = 0x00020000
	ChangeTypeProperty  = 0x00040000
	ChangeReconnect     = 0x00080000 // from servers: events were lost
	ChangeNetState      = 0x00100000
	ChangeNetDeleted    = 0x00200000
	ChangeNetAdded      = 0x00400000
	ChangeNetProperty   = 0x00800000
	ChangeIfState       = 0x01000000
	ChangeIfDeleted     = 0x02000000
	ChangeIfAdded       = 0x04000000
	ChangeIfProperty    = 0x08000000
	ChangeQuorumState   = 0x10000000
	ChangeClusterState  = 0x20000000 // made by clients
	ChangeCluster       = 0x40000000 // a property
	ChangeHandleClose   = 0x80000000 // made by clients

	ChangeClientMade = ChangeClusterState | ChangeReconnect | ChangeHandleClose
	ChangeRegistry   = ChangeRegName | ChangeRegAttributes | ChangeRegValue
)

// Events of version 2 ports, by type of object ([MS-CMRP] 2.2.2.12 to 2.2.2.26).
const (
	V2GroupAdded     = 0x004
	V2NetworkAdded   = 0x010
	V2NodeAdded      = 0x020
	V2TypeAdded      = 0x040
	V2ClusterCommon  = 0x080
	V2ClusterPrivate = 0x100
	V2Lost           = 0x200
	V2ClusterRename  = 0x400
	V2Membership     = 0x800
	V2Upgraded       = 0x1000

	V2GroupDeleted    = 0x001
	V2GroupCommon     = 0x002
	V2GroupPrivate    = 0x004
	V2GroupState      = 0x008
	V2GroupOwner      = 0x010
	V2PreferredOwners = 0x020
	V2ResourceAdded   = 0x040
	V2ResourceGained  = 0x080
	V2ResourceLost    = 0x100

	V2ResCommon      = 0x001
	V2ResPrivate     = 0x002
	V2ResState       = 0x004
	V2ResGroup       = 0x008
	V2Dependencies   = 0x010
	V2Dependents     = 0x020
	V2PossibleOwners = 0x040
	V2ResDeleted     = 0x080
	V2ResUpgraded    = 0x100

	V2TypeOwners   = 0x008 // of resource types; deleted, common and private as for groups
	V2TypeUpgraded = 0x010
	V2TypeSpecific = 0x020

	V2IfAdded       = 0x001 // of nodes
	V2NodeDeleted   = 0x002
	V2NodeCommon    = 0x004
	V2NodePrivate   = 0x008
	V2NodeState     = 0x010
	V2NodeGained    = 0x020
	V2NodeLostGroup = 0x040

	V2NetDeleted = 0x001 // of networks and of interfaces
	V2NetCommon  = 0x002
	V2NetPrivate = 0x004
	V2NetState   = 0x008

	V2RegAttributes = 0x001
	V2RegName       = 0x002
	V2RegSubtree    = 0x004 // in filters only
	V2RegValue      = 0x008

	V2QuorumState = 0x001

	V2SetDeleted      = 0x001 // of group sets
	V2SetCommon       = 0x002
	V2SetPrivate      = 0x004
	V2SetGroupAdded   = 0x010
	V2SetGroupRemoved = 0x020
	V2SetDependencies = 0x040
	V2SetDependents   = 0x080
)

// filterable says which flags a filter of a version 2 port may have, by type of object ([MS-CMRP] 3.1.4.2.137). Resources and shared
// volumes have some that only clusapi.h knows; nothing is sent for them, but clients that want all events set them.
func Filterable(t ObjectType) (flags uint64, ok bool) {
	flags, ok = map[ObjectType]uint64{
		TypeCluster: 0x1ff4, TypeGroup: 0x1ff, TypeResource: 0x5ff, TypeResourceType: 0x3f, TypeNetInterface: 0x0f, TypeNetwork: 0x0f,
		TypeNode: 0x7f, TypeRegistry: 0x0f, TypeQuorum: 0x01, TypeSharedVolume: 0x07, TypeSpacePort: 0x01, TypeUpgrade: 0x07,
		TypeGroupSet: 0xff,
	}[t]
	return flags, ok
}

// event is one thing that has happened, as both kinds of ports see it. It is shared by ports: nobody changes it.
type Event struct {
	index uint64 // of the change
	V1    uint32 // one bit of CLUSTER_CHANGE; 0: no event of version 1
	Type  ObjectType
	V2    uint64 // one flag of the type; 0: no event of version 2

	Key      clusdb.KeyID   // of the object that it belongs to, for filters that are aimed at one
	above    []clusdb.KeyID // of a registry event: the keys above, parent first
	Sequence uint32         // of version 1: the state's sequence number
	NameV1   string         // of version 1: the name

	ID, Parent, Name, TypeName string // of version 2
	Buffer                     []byte
}

// size is what an event costs a port's queue, in octets.
func (e *Event) Size() int {
	return 128 + len(e.NameV1) + len(e.ID) + len(e.Parent) + len(e.Name) + len(e.TypeName) + len(e.Buffer)
}

func dwordBuffer(n uint32) []byte { return binary.LittleEndian.AppendUint32(nil, n) }

func textBuffer(s string) []byte { return proplist.AppendText(nil, s) }

func listBuffer(list []string) []byte { return clusdb.EncodeMultiSZ(list) }

// version1 shows an item to a version 1 port.
func (i *Item) Version1() (filter, sequence uint32, name string) {
	if i.Lost() {
		return ChangeReconnect, 0, ""
	}
	return i.Event.V1, i.Event.Sequence, i.Event.NameV1
}
