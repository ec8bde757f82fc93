package wire

// CreateNotifyIn is the request of ApiCreateNotify, opnum 55 ([MS-CMRP] 3.1.4.2.56).
type CreateNotifyIn struct{}

// CreateNotifyOut is the response of ApiCreateNotify.
type CreateNotifyOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Notify    HNotify
}

// CloseNotifyIn is the request of ApiCloseNotify, opnum 56 ([MS-CMRP] 3.1.4.2.57).
type CloseNotifyIn struct {
	Notify HNotify
}

// CloseNotifyOut is the response of ApiCloseNotify.
type CloseNotifyOut struct {
	Notify HNotify
	Status uint32 `ndr:"status"`
}

// AddNotifyClusterIn is the request of ApiAddNotifyCluster, opnum 57 ([MS-CMRP] 3.1.4.2.58).
type AddNotifyClusterIn struct {
	Notify    HNotify
	Cluster   HCluster
	Filter    uint32
	NotifyKey uint32
}

// AddNotifyClusterOut is the response of ApiAddNotifyCluster.
type AddNotifyClusterOut Result

// AddNotifyNodeIn is the request of ApiAddNotifyNode, opnum 58 ([MS-CMRP] 3.1.4.2.59).
type AddNotifyNodeIn struct {
	Notify    HNotify
	Node      HNode
	Filter    uint32
	NotifyKey uint32
}

// AddNotifyNodeOut is the response of ApiAddNotifyNode.
type AddNotifyNodeOut struct {
	StateSequence uint32
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// AddNotifyGroupIn is the request of ApiAddNotifyGroup, opnum 59 ([MS-CMRP] 3.1.4.2.60).
type AddNotifyGroupIn struct {
	Notify    HNotify
	Group     HGroup
	Filter    uint32
	NotifyKey uint32
}

// AddNotifyGroupOut is the response of ApiAddNotifyGroup.
type AddNotifyGroupOut struct {
	StateSequence uint32
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// AddNotifyResourceIn is the request of ApiAddNotifyResource, opnum 60 ([MS-CMRP] 3.1.4.2.61).
type AddNotifyResourceIn struct {
	Notify    HNotify
	Resource  HRes
	Filter    uint32
	NotifyKey uint32
}

// AddNotifyResourceOut is the response of ApiAddNotifyResource.
type AddNotifyResourceOut struct {
	StateSequence uint32
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// AddNotifyKeyIn is the request of ApiAddNotifyKey, opnum 61 ([MS-CMRP] 3.1.4.2.62).
type AddNotifyKeyIn struct {
	Notify       HNotify
	Key          HKey
	NotifyKey    uint32
	Filter       uint32
	WatchSubTree uint32
}

// AddNotifyKeyOut is the response of ApiAddNotifyKey.
type AddNotifyKeyOut Result

// ReAddNotifyNodeIn is the request of ApiReAddNotifyNode, opnum 62 ([MS-CMRP] 3.1.4.2.63).
type ReAddNotifyNodeIn struct {
	Notify        HNotify
	Node          HNode
	Filter        uint32
	NotifyKey     uint32
	StateSequence uint32
}

// ReAddNotifyNodeOut is the response of ApiReAddNotifyNode.
type ReAddNotifyNodeOut Result

// ReAddNotifyGroupIn is the request of ApiReAddNotifyGroup, opnum 63 ([MS-CMRP] 3.1.4.2.64).
type ReAddNotifyGroupIn struct {
	Notify        HNotify
	Group         HGroup
	Filter        uint32
	NotifyKey     uint32
	StateSequence uint32
}

// ReAddNotifyGroupOut is the response of ApiReAddNotifyGroup.
type ReAddNotifyGroupOut Result

// ReAddNotifyResourceIn is the request of ApiReAddNotifyResource, opnum 64 ([MS-CMRP] 3.1.4.2.65).
type ReAddNotifyResourceIn struct {
	Notify        HNotify
	Resource      HRes
	Filter        uint32
	NotifyKey     uint32
	StateSequence uint32
}

// ReAddNotifyResourceOut is the response of ApiReAddNotifyResource.
type ReAddNotifyResourceOut Result

// GetNotifyIn is the request of ApiGetNotify, opnum 65 ([MS-CMRP] 3.1.4.2.66).
// Timeout is in milliseconds.
type GetNotifyIn struct {
	Notify  HNotify
	Timeout uint32 `ndr:"v2"`
}

// GetNotifyOut is the response of ApiGetNotify.
type GetNotifyOut struct {
	NotifyKey     uint32
	Filter        uint32
	StateSequence uint32
	Name          string `ndr:"unique"`
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// AddNotifyNetworkIn is the request of ApiAddNotifyNetwork, opnum 90 ([MS-CMRP] 3.1.4.2.90).
type AddNotifyNetworkIn struct {
	Notify    HNotify
	Network   HNetwork
	Filter    uint32
	NotifyKey uint32
}

// AddNotifyNetworkOut is the response of ApiAddNotifyNetwork.
type AddNotifyNetworkOut struct {
	StateSequence uint32
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// ReAddNotifyNetworkIn is the request of ApiReAddNotifyNetwork, opnum 91 ([MS-CMRP] 3.1.4.2.91).
type ReAddNotifyNetworkIn struct {
	Notify        HNotify
	Network       HNetwork
	Filter        uint32
	NotifyKey     uint32
	StateSequence uint32
}

// ReAddNotifyNetworkOut is the response of ApiReAddNotifyNetwork.
type ReAddNotifyNetworkOut Result

// AddNotifyNetInterfaceIn is the request of ApiAddNotifyNetInterface, opnum 99
// ([MS-CMRP] 3.1.4.2.99).
type AddNotifyNetInterfaceIn struct {
	Notify       HNotify
	NetInterface HNetInterface
	Filter       uint32
	NotifyKey    uint32
}

// AddNotifyNetInterfaceOut is the response of ApiAddNotifyNetInterface.
type AddNotifyNetInterfaceOut struct {
	StateSequence uint32
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// ReAddNotifyNetInterfaceIn is the request of ApiReAddNotifyNetInterface, opnum 100
// ([MS-CMRP] 3.1.4.2.100).
type ReAddNotifyNetInterfaceIn struct {
	Notify        HNotify
	NetInterface  HNetInterface
	Filter        uint32
	NotifyKey     uint32
	StateSequence uint32
}

// ReAddNotifyNetInterfaceOut is the response of ApiReAddNotifyNetInterface.
type ReAddNotifyNetInterfaceOut Result

// UnblockGetNotifyCallIn is the request of ApiUnblockGetNotifyCall, opnum 107
// ([MS-CMRP] 3.1.4.2.107).
type UnblockGetNotifyCallIn struct {
	Notify HNotify
}

// UnblockGetNotifyCallOut is the response of ApiUnblockGetNotifyCall.
type UnblockGetNotifyCallOut struct {
	Status uint32 `ndr:"status"`
}

// CreateNotifyV2In is the request of ApiCreateNotifyV2, opnum 137 ([MS-CMRP] 3.1.4.2.136).
type CreateNotifyV2In struct{}

// CreateNotifyV2Out is the response of ApiCreateNotifyV2. The IDL calls Status
// rpc_error.
type CreateNotifyV2Out struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32
	Notify    HNotify
}

// AddNotifyV2In is the request of ApiAddNotifyV2, opnum 138 ([MS-CMRP] 3.1.4.2.137).
type AddNotifyV2In struct {
	Notify           HNotify
	Object           HGeneric
	Filter           NotifyFilter
	NotifyKey        uint32
	Version          uint32
	TargetedAtObject uint32
}

// AddNotifyV2Out is the response of ApiAddNotifyV2.
type AddNotifyV2Out Result

// GetNotifyV2In is the request of ApiGetNotifyV2, opnum 139 ([MS-CMRP] 3.1.4.2.138).
type GetNotifyV2In struct {
	Notify HNotify
}

// GetNotifyV2Out is the response of ApiGetNotifyV2.
type GetNotifyV2Out struct {
	Notifications []Notification `ndr:"unique,size=Count"`
	Count         uint32
	Status        uint32 `ndr:"status"`
}

// GetNotifyAsyncIn is the request of ApiGetNotifyAsync, opnum 147 ([MS-CMRP] 3.1.4.2.143).
type GetNotifyAsyncIn struct {
	Notify HNotify
}

// GetNotifyAsyncOut is the response of ApiGetNotifyAsync.
type GetNotifyAsyncOut struct {
	Notifications []NotificationAsync `ndr:"unique,size=Count"`
	Count         uint32
	Status        uint32 `ndr:"status"`
}

// AddNotifyResourceTypeV2In is the request of ApiAddNotifyResourceTypeV2, opnum 155
// ([MS-CMRP] 3.1.4.2.144). The IDL omits [string] for the name; LPCWSTR implies it.
type AddNotifyResourceTypeV2In struct {
	Notify    HNotify
	Filter    uint64
	NotifyKey uint32
	TypeName  string
	Version   uint32
}

// AddNotifyResourceTypeV2Out is the response of ApiAddNotifyResourceTypeV2.
type AddNotifyResourceTypeV2Out Result
