// Package wire defines the request and response structs of every clusapi method ([MS-CMRP]), and
// the list of methods.
//
// One struct per direction serves versions 2 and 3 of the interface: a field tagged v2 or v3 is
// sent only in that version. Package ndr defines the tags. Fields are in wire order, with the
// return value last ([C706] 14.2). Section numbers refer to version 3; section 3.1.4.1 describes
// the methods of version 2 under the same last number.
//
// Status is a Win32 code: the return value, or the [out] Status of a method that returns a handle.
// RPCStatus belongs to the RPC runtime, and a server leaves it 0. Sizes are in bytes unless noted
// otherwise. A Win32 BOOL is a uint32 that is true if not 0.
package wire

import "clusd/msrpc/ndr"

// HCluster is a context handle of the cluster ([MS-CMRP] 2.2.1.1).
type HCluster ndr.Handle

// HNode is a context handle of a node ([MS-CMRP] 2.2.1.2).
type HNode ndr.Handle

// HGroup is a context handle of a group ([MS-CMRP] 2.2.1.3).
type HGroup ndr.Handle

// HRes is a context handle of a resource ([MS-CMRP] 2.2.1.4).
type HRes ndr.Handle

// HKey is a context handle of a key of the cluster registry ([MS-CMRP] 2.2.1.5).
type HKey ndr.Handle

// HNotify is a context handle of a notification port ([MS-CMRP] 2.2.1.6).
type HNotify ndr.Handle

// HNetwork is a context handle of a cluster network ([MS-CMRP] 2.2.1.7).
type HNetwork ndr.Handle

// HNetInterface is a context handle of a network interface ([MS-CMRP] 2.2.1.8).
type HNetInterface ndr.Handle

// HBatchPort is a context handle of a port for batch notifications ([MS-CMRP] 2.2.1.9).
type HBatchPort ndr.Handle

// HGeneric is a context handle of an object whose kind is given by other arguments
// ([MS-CMRP] 2.2.1.10).
type HGeneric ndr.Handle

// HGroupSet is a context handle of a group set ([MS-CMRP] 2.2.1.11).
type HGroupSet ndr.Handle

// Result is the response of a method that returns its status only.
type Result struct {
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// ControlResult is the response of the control methods. OutBufferSize comes from the request. It is
// sent as the max count of OutBuffer, even when the buffer is empty.
type ControlResult struct {
	OutBuffer     []byte `ndr:"size=OutBufferSize,len=BytesReturned"`
	OutBufferSize uint32 `ndr:"-"`
	BytesReturned uint32
	Required      uint32
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// FileTime is a FILETIME, 100 ns units since 1601 in UTC ([MS-DTYP] 2.3.3).
type FileTime struct {
	Low  uint32
	High uint32
}

// SecurityDescriptor is an RPC_SECURITY_DESCRIPTOR ([MS-CMRP] 2.2.3.1): a buffer of InSize bytes.
// Only the first OutSize bytes are sent, and they hold a self-relative descriptor.
type SecurityDescriptor struct {
	Descriptor []byte `ndr:"unique,size=InSize,len=OutSize"`
	InSize     uint32
	OutSize    uint32
}

// SecurityAttributes is an RPC_SECURITY_ATTRIBUTES ([MS-CMRP] 2.2.3.2).
type SecurityAttributes struct {
	Length        uint32
	Descriptor    SecurityDescriptor
	InheritHandle int32
}

// OperationalVersion is a CLUSTER_OPERATIONAL_VERSION_INFO; Size is 20
// ([MS-CMRP] 2.2.3.3).
type OperationalVersion struct {
	Size           uint32
	HighestVersion uint32
	LowestVersion  uint32
	Flags          uint32
	Reserved       uint32
}

// EnumEntry is an ENUM_ENTRY ([MS-CMRP] 2.2.3.4).
type EnumEntry struct {
	Type uint32
	Name string `ndr:"unique"`
}

// EnumList is an ENUM_LIST ([MS-CMRP] 2.2.3.5).
type EnumList struct {
	Count   uint32
	Entries []EnumEntry `ndr:"size=Count"`
}

// PasswordStatus is an IDL_CLUSTER_SET_PASSWORD_STATUS ([MS-CMRP] 2.2.3.6).
type PasswordStatus struct {
	NodeID       uint32
	SetAttempted uint8
	ReturnStatus uint32
}

// CreateGroupInfo is a CLUSTER_CREATE_GROUP_INFO_RPC ([MS-CMRP] 2.2.3.21).
type CreateGroupInfo struct {
	Version   uint32
	GroupType uint32
}

// NotifyFilter is a NOTIFY_FILTER_AND_TYPE_RPC ([MS-CMRP] 2.2.3.22).
type NotifyFilter struct {
	ObjectType  uint32
	FilterFlags uint64
}

// NotificationData is a NOTIFICATION_DATA_RPC ([MS-CMRP] 2.2.3.23).
type NotificationData struct {
	Filter     NotifyFilter
	Buffer     []byte `ndr:"unique,size=BufferSize"`
	BufferSize uint32
	ObjectID   string `ndr:"unique"`
	ParentID   string `ndr:"unique"`
	Name       string `ndr:"unique"`
	Type       string `ndr:"unique"`
}

// Notification is a NOTIFICATION_RPC ([MS-CMRP] 2.2.3.24).
type Notification struct {
	NotifyKey ndr.Uptr
	Data      NotificationData
}

// GroupEnumEntry is a GROUP_ENUM_ENTRY; Owner is the name of a node
// ([MS-CMRP] 2.2.3.25).
type GroupEnumEntry struct {
	Name             string `ndr:"unique"`
	ID               string `ndr:"unique"`
	State            uint32
	Owner            string `ndr:"unique"`
	Flags            uint32
	PropertiesSize   uint32
	Properties       []byte `ndr:"unique,size=PropertiesSize"`
	RoPropertiesSize uint32
	RoProperties     []byte `ndr:"unique,size=RoPropertiesSize"`
}

// GroupEnumList is a GROUP_ENUM_LIST ([MS-CMRP] 2.2.3.26).
type GroupEnumList struct {
	Count   uint32
	Entries []GroupEnumEntry `ndr:"size=Count"`
}

// ResourceEnumEntry is a RESOURCE_ENUM_ENTRY; the owner is a group
// ([MS-CMRP] 2.2.3.27).
type ResourceEnumEntry struct {
	Name             string `ndr:"unique"`
	ID               string `ndr:"unique"`
	OwnerName        string `ndr:"unique"`
	OwnerID          string `ndr:"unique"`
	PropertiesSize   uint32
	Properties       []byte `ndr:"unique,size=PropertiesSize"`
	RoPropertiesSize uint32
	RoProperties     []byte `ndr:"unique,size=RoPropertiesSize"`
}

// ResourceEnumList is a RESOURCE_ENUM_LIST ([MS-CMRP] 2.2.3.28).
type ResourceEnumList struct {
	Count   uint32
	Entries []ResourceEnumEntry `ndr:"size=Count"`
}

// NotificationAsync is a NOTIFICATION_DATA_ASYNC_RPC ([MS-CMRP] 2.2.3.30).
type NotificationAsync struct {
	NotifyKey uint32
	Filter    uint32
	Name      string `ndr:"unique"`
}
