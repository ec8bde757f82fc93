package wire

// GetResourceTypeIn is the request of ApiGetResourceType, opnum 15 ([MS-CMRP] 3.1.4.2.16).
type GetResourceTypeIn struct {
	Resource HRes
}

// GetResourceTypeOut is the response of ApiGetResourceType.
type GetResourceTypeOut struct {
	ResourceType string `ndr:"unique"`
	RPCStatus    uint32 `ndr:"v3"`
	Status       uint32 `ndr:"status"`
}

// CreateResourceTypeIn is the request of ApiCreateResourceType, opnum 26 ([MS-CMRP] 3.1.4.2.27).
type CreateResourceTypeIn struct {
	TypeName    string
	DisplayName string
	DLLName     string
	LooksAlive  uint32
	IsAlive     uint32
}

// CreateResourceTypeOut is the response of ApiCreateResourceType.
type CreateResourceTypeOut Result

// DeleteResourceTypeIn is the request of ApiDeleteResourceType, opnum 27 ([MS-CMRP] 3.1.4.2.28).
type DeleteResourceTypeIn struct {
	TypeName string
}

// DeleteResourceTypeOut is the response of ApiDeleteResourceType.
type DeleteResourceTypeOut Result

// NodeResourceTypeControlIn is the request of ApiNodeResourceTypeControl, opnum 74
// ([MS-CMRP] 3.1.4.2.75).
type NodeResourceTypeControlIn struct {
	Cluster       HCluster
	TypeName      string
	Node          HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeResourceTypeControlOut is the response of ApiNodeResourceTypeControl.
type NodeResourceTypeControlOut ControlResult

// ResourceTypeControlIn is the request of ApiResourceTypeControl, opnum 75 ([MS-CMRP] 3.1.4.2.76).
type ResourceTypeControlIn struct {
	Cluster       HCluster
	TypeName      string
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// ResourceTypeControlOut is the response of ApiResourceTypeControl.
type ResourceTypeControlOut ControlResult

// CreateResTypeEnumIn is the request of ApiCreateResTypeEnum, opnum 103 ([MS-CMRP] 3.1.4.2.103).
type CreateResTypeEnumIn struct {
	TypeName string
	Type     uint32
}

// CreateResTypeEnumOut is the response of ApiCreateResTypeEnum.
type CreateResTypeEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32    `ndr:"v3"`
	Status    uint32    `ndr:"status"`
}
