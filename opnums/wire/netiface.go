package wire

// OpenNetInterfaceIn is the request of ApiOpenNetInterface, opnum 92 ([MS-CMRP] 3.1.4.2.92).
type OpenNetInterfaceIn struct {
	NetInterfaceName string
}

// OpenNetInterfaceOut is the response of ApiOpenNetInterface.
type OpenNetInterfaceOut struct {
	Status       uint32 `ndr:"status"`
	RPCStatus    uint32 `ndr:"v3"`
	NetInterface HNetInterface
}

// CloseNetInterfaceIn is the request of ApiCloseNetInterface, opnum 93 ([MS-CMRP] 3.1.4.2.93).
type CloseNetInterfaceIn struct {
	NetInterface HNetInterface
}

// CloseNetInterfaceOut is the response of ApiCloseNetInterface.
type CloseNetInterfaceOut struct {
	NetInterface HNetInterface
	Status       uint32 `ndr:"status"`
}

// GetNetInterfaceStateIn is the request of ApiGetNetInterfaceState, opnum 94
// ([MS-CMRP] 3.1.4.2.94).
type GetNetInterfaceStateIn struct {
	NetInterface HNetInterface
}

// GetNetInterfaceStateOut is the response of ApiGetNetInterfaceState.
type GetNetInterfaceStateOut struct {
	State     uint32
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// GetNetInterfaceIn is the request of ApiGetNetInterface, opnum 95 ([MS-CMRP] 3.1.4.2.95).
type GetNetInterfaceIn struct {
	NodeName    string
	NetworkName string
}

// GetNetInterfaceOut is the response of ApiGetNetInterface.
type GetNetInterfaceOut struct {
	InterfaceName string `ndr:"unique"`
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// GetNetInterfaceIDIn is the request of ApiGetNetInterfaceId, opnum 96 ([MS-CMRP] 3.1.4.2.96).
type GetNetInterfaceIDIn struct {
	NetInterface HNetInterface
}

// GetNetInterfaceIDOut is the response of ApiGetNetInterfaceId.
type GetNetInterfaceIDOut struct {
	ID        string `ndr:"unique"`
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// NodeNetInterfaceControlIn is the request of ApiNodeNetInterfaceControl, opnum 97
// ([MS-CMRP] 3.1.4.2.97).
type NodeNetInterfaceControlIn struct {
	NetInterface  HNetInterface
	Node          HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeNetInterfaceControlOut is the response of ApiNodeNetInterfaceControl.
type NodeNetInterfaceControlOut ControlResult

// NetInterfaceControlIn is the request of ApiNetInterfaceControl, opnum 98 ([MS-CMRP] 3.1.4.2.98).
type NetInterfaceControlIn struct {
	NetInterface  HNetInterface
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NetInterfaceControlOut is the response of ApiNetInterfaceControl.
type NetInterfaceControlOut ControlResult

// OpenNetInterfaceExIn is the request of ApiOpenNetInterfaceEx, opnum 122 ([MS-CMRP] 3.1.4.2.121).
type OpenNetInterfaceExIn struct {
	NetInterfaceName string
	DesiredAccess    uint32
}

// OpenNetInterfaceExOut is the response of ApiOpenNetInterfaceEx.
type OpenNetInterfaceExOut struct {
	GrantedAccess uint32
	Status        uint32 `ndr:"status"`
	RPCStatus     uint32
	NetInterface  HNetInterface
}

// CreateNetInterfaceEnumIn is the request of ApiCreateNetInterfaceEnum, opnum 181
// ([MS-CMRP] 3.1.4.2.163).
type CreateNetInterfaceEnumIn struct {
	Cluster     HCluster
	NodeName    string
	NetworkName string
}

// CreateNetInterfaceEnumOut is the response of ApiCreateNetInterfaceEnum.
type CreateNetInterfaceEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}
