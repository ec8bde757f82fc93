package wire

// OpenNetworkIn is the request of ApiOpenNetwork, opnum 81 ([MS-CMRP] 3.1.4.2.81).
type OpenNetworkIn struct {
	NetworkName string
}

// OpenNetworkOut is the response of ApiOpenNetwork.
type OpenNetworkOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Network   HNetwork
}

// CloseNetworkIn is the request of ApiCloseNetwork, opnum 82 ([MS-CMRP] 3.1.4.2.82).
type CloseNetworkIn struct {
	Network HNetwork
}

// CloseNetworkOut is the response of ApiCloseNetwork.
type CloseNetworkOut struct {
	Network HNetwork
	Status  uint32 `ndr:"status"`
}

// GetNetworkStateIn is the request of ApiGetNetworkState, opnum 83 ([MS-CMRP] 3.1.4.2.83).
type GetNetworkStateIn struct {
	Network HNetwork
}

// GetNetworkStateOut is the response of ApiGetNetworkState.
type GetNetworkStateOut struct {
	State     uint32
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// SetNetworkNameIn is the request of ApiSetNetworkName, opnum 84 ([MS-CMRP] 3.1.4.2.84).
type SetNetworkNameIn struct {
	Network     HNetwork
	NetworkName string
}

// SetNetworkNameOut is the response of ApiSetNetworkName.
type SetNetworkNameOut Result

// CreateNetworkEnumIn is the request of ApiCreateNetworkEnum, opnum 85 ([MS-CMRP] 3.1.4.2.85).
type CreateNetworkEnumIn struct {
	Network HNetwork
	Type    uint32
}

// CreateNetworkEnumOut is the response of ApiCreateNetworkEnum.
type CreateNetworkEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32    `ndr:"v3"`
	Status    uint32    `ndr:"status"`
}

// GetNetworkIDIn is the request of ApiGetNetworkId, opnum 86 ([MS-CMRP] 3.1.4.2.86).
type GetNetworkIDIn struct {
	Network HNetwork
}

// GetNetworkIDOut is the response of ApiGetNetworkId.
type GetNetworkIDOut struct {
	ID        string `ndr:"unique"`
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// SetNetworkPriorityOrderIn is the request of ApiSetNetworkPriorityOrder, opnum 87
// ([MS-CMRP] 3.1.4.2.87). NetworkCount is at most 1,000.
type SetNetworkPriorityOrderIn struct {
	NetworkCount uint32
	NetworkIDs   []string `ndr:"size=NetworkCount,elem=unique"`
}

// SetNetworkPriorityOrderOut is the response of ApiSetNetworkPriorityOrder.
type SetNetworkPriorityOrderOut Result

// NodeNetworkControlIn is the request of ApiNodeNetworkControl, opnum 88 ([MS-CMRP] 3.1.4.2.88).
type NodeNetworkControlIn struct {
	Network       HNetwork
	Node          HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeNetworkControlOut is the response of ApiNodeNetworkControl.
type NodeNetworkControlOut ControlResult

// NetworkControlIn is the request of ApiNetworkControl, opnum 89 ([MS-CMRP] 3.1.4.2.89).
type NetworkControlIn struct {
	Network       HNetwork
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NetworkControlOut is the response of ApiNetworkControl.
type NetworkControlOut ControlResult

// OpenNetworkExIn is the request of ApiOpenNetworkEx, opnum 121 ([MS-CMRP] 3.1.4.2.120).
type OpenNetworkExIn struct {
	NetworkName   string
	DesiredAccess uint32
}

// OpenNetworkExOut is the response of ApiOpenNetworkEx.
type OpenNetworkExOut struct {
	GrantedAccess uint32
	Status        uint32 `ndr:"status"`
	RPCStatus     uint32
	Network       HNetwork
}
