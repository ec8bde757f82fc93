package wire

// GetNodeIDIn is the request of ApiGetNodeId, opnum 48 ([MS-CMRP] 3.1.4.2.49).
type GetNodeIDIn struct {
	Node HNode
}

// GetNodeIDOut is the response of ApiGetNodeId.
type GetNodeIDOut struct {
	ID        string `ndr:"unique"`
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// OpenNodeIn is the request of ApiOpenNode, opnum 66 ([MS-CMRP] 3.1.4.2.67).
type OpenNodeIn struct {
	NodeName string
}

// OpenNodeOut is the response of ApiOpenNode.
type OpenNodeOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Node      HNode
}

// CloseNodeIn is the request of ApiCloseNode, opnum 67 ([MS-CMRP] 3.1.4.2.68).
type CloseNodeIn struct {
	Node HNode
}

// CloseNodeOut is the response of ApiCloseNode.
type CloseNodeOut struct {
	Node   HNode
	Status uint32 `ndr:"status"`
}

// GetNodeStateIn is the request of ApiGetNodeState, opnum 68 ([MS-CMRP] 3.1.4.2.69).
type GetNodeStateIn struct {
	Node HNode
}

// GetNodeStateOut is the response of ApiGetNodeState.
type GetNodeStateOut struct {
	State     uint32
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// PauseNodeIn is the request of ApiPauseNode, opnum 69 ([MS-CMRP] 3.1.4.2.70).
type PauseNodeIn struct {
	Node HNode
}

// PauseNodeOut is the response of ApiPauseNode.
type PauseNodeOut Result

// ResumeNodeIn is the request of ApiResumeNode, opnum 70 ([MS-CMRP] 3.1.4.2.71).
type ResumeNodeIn struct {
	Node HNode
}

// ResumeNodeOut is the response of ApiResumeNode.
type ResumeNodeOut Result

// EvictNodeIn is the request of ApiEvictNode, opnum 71 ([MS-CMRP] 3.1.4.2.72).
type EvictNodeIn struct {
	Node HNode
}

// EvictNodeOut is the response of ApiEvictNode.
type EvictNodeOut Result

// NodeNodeControlIn is the request of ApiNodeNodeControl, opnum 78 ([MS-CMRP] 3.1.4.2.79).
type NodeNodeControlIn struct {
	Node          HNode
	HostNode      HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeNodeControlOut is the response of ApiNodeNodeControl.
type NodeNodeControlOut ControlResult

// NodeControlIn is the request of ApiNodeControl, opnum 79 ([MS-CMRP] 3.1.4.2.80).
type NodeControlIn struct {
	Node          HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeControlOut is the response of ApiNodeControl.
type NodeControlOut ControlResult

// CreateNodeEnumIn is the request of ApiCreateNodeEnum, opnum 101 ([MS-CMRP] 3.1.4.2.101).
type CreateNodeEnumIn struct {
	Node HNode
	Type uint32
}

// CreateNodeEnumOut is the response of ApiCreateNodeEnum.
type CreateNodeEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32    `ndr:"v3"`
	Status    uint32    `ndr:"status"`
}

// OpenNodeExIn is the request of ApiOpenNodeEx, opnum 118 ([MS-CMRP] 3.1.4.2.117).
type OpenNodeExIn struct {
	NodeName      string
	DesiredAccess uint32
}

// OpenNodeExOut is the response of ApiOpenNodeEx.
type OpenNodeExOut struct {
	GrantedAccess uint32
	Status        uint32 `ndr:"status"`
	RPCStatus     uint32
	Node          HNode
}

// CreateNodeEnumExIn is the request of ApiCreateNodeEnumEx, opnum 124 ([MS-CMRP] 3.1.4.2.123).
type CreateNodeEnumExIn struct {
	Node    HNode
	Type    uint32
	Options uint32
}

// CreateNodeEnumExOut is the response of ApiCreateNodeEnumEx.
type CreateNodeEnumExOut struct {
	IDEnum    *EnumList `ndr:"unique"`
	NameEnum  *EnumList `ndr:"unique"`
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}

// PauseNodeExIn is the request of ApiPauseNodeEx, opnum 126 ([MS-CMRP] 3.1.4.2.125).
type PauseNodeExIn struct {
	Node       HNode
	Drain      uint32
	PauseFlags uint32
}

// PauseNodeExOut is the response of ApiPauseNodeEx.
type PauseNodeExOut Result

// PauseNodeWithDrainTargetIn is the request of ApiPauseNodeWithDrainTarget, opnum 127
// ([MS-CMRP] 3.1.4.2.126).
type PauseNodeWithDrainTargetIn struct {
	Node        HNode
	PauseFlags  uint32
	DrainTarget HNode
}

// PauseNodeWithDrainTargetOut is the response of ApiPauseNodeWithDrainTarget.
type PauseNodeWithDrainTargetOut Result

// ResumeNodeExIn is the request of ApiResumeNodeEx, opnum 128 ([MS-CMRP] 3.1.4.2.127).
type ResumeNodeExIn struct {
	Node          HNode
	FailbackType  uint32
	FlagsReserved uint32
}

// ResumeNodeExOut is the response of ApiResumeNodeEx.
type ResumeNodeExOut Result
