package wire

// OpenGroupIn is the request of ApiOpenGroup, opnum 41 ([MS-CMRP] 3.1.4.2.42).
type OpenGroupIn struct {
	GroupName string
}

// OpenGroupOut is the response of ApiOpenGroup.
type OpenGroupOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Group     HGroup
}

// CreateGroupIn is the request of ApiCreateGroup, opnum 42 ([MS-CMRP] 3.1.4.2.43).
type CreateGroupIn struct {
	GroupName string
}

// CreateGroupOut is the response of ApiCreateGroup.
type CreateGroupOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Group     HGroup
}

// DeleteGroupIn is the request of ApiDeleteGroup, opnum 43 ([MS-CMRP] 3.1.4.2.44).
type DeleteGroupIn struct {
	Group HGroup
	Force uint32 `ndr:"v3"`
}

// DeleteGroupOut is the response of ApiDeleteGroup.
type DeleteGroupOut Result

// CloseGroupIn is the request of ApiCloseGroup, opnum 44 ([MS-CMRP] 3.1.4.2.45).
type CloseGroupIn struct {
	Group HGroup
}

// CloseGroupOut is the response of ApiCloseGroup.
type CloseGroupOut struct {
	Group  HGroup
	Status uint32 `ndr:"status"`
}

// GetGroupStateIn is the request of ApiGetGroupState, opnum 45 ([MS-CMRP] 3.1.4.2.46).
type GetGroupStateIn struct {
	Group HGroup
}

// GetGroupStateOut is the response of ApiGetGroupState.
type GetGroupStateOut struct {
	State     uint32
	NodeName  string `ndr:"unique"`
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// SetGroupNameIn is the request of ApiSetGroupName, opnum 46 ([MS-CMRP] 3.1.4.2.47).
type SetGroupNameIn struct {
	Group     HGroup
	GroupName string
}

// SetGroupNameOut is the response of ApiSetGroupName.
type SetGroupNameOut Result

// GetGroupIDIn is the request of ApiGetGroupId, opnum 47 ([MS-CMRP] 3.1.4.2.48).
type GetGroupIDIn struct {
	Group HGroup
}

// GetGroupIDOut is the response of ApiGetGroupId.
type GetGroupIDOut struct {
	ID        string `ndr:"unique"`
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// OnlineGroupIn is the request of ApiOnlineGroup, opnum 49 ([MS-CMRP] 3.1.4.2.50).
type OnlineGroupIn struct {
	Group HGroup
}

// OnlineGroupOut is the response of ApiOnlineGroup.
type OnlineGroupOut Result

// OfflineGroupIn is the request of ApiOfflineGroup, opnum 50 ([MS-CMRP] 3.1.4.2.51).
type OfflineGroupIn struct {
	Group HGroup
}

// OfflineGroupOut is the response of ApiOfflineGroup.
type OfflineGroupOut Result

// MoveGroupIn is the request of ApiMoveGroup, opnum 51 ([MS-CMRP] 3.1.4.2.52).
type MoveGroupIn struct {
	Group HGroup
}

// MoveGroupOut is the response of ApiMoveGroup.
type MoveGroupOut Result

// MoveGroupToNodeIn is the request of ApiMoveGroupToNode, opnum 52 ([MS-CMRP] 3.1.4.2.53).
type MoveGroupToNodeIn struct {
	Group HGroup
	Node  HNode
}

// MoveGroupToNodeOut is the response of ApiMoveGroupToNode.
type MoveGroupToNodeOut Result

// CreateGroupResourceEnumIn is the request of ApiCreateGroupResourceEnum, opnum 53
// ([MS-CMRP] 3.1.4.2.54).
type CreateGroupResourceEnumIn struct {
	Group HGroup
	Type  uint32
}

// CreateGroupResourceEnumOut is the response of ApiCreateGroupResourceEnum.
type CreateGroupResourceEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32    `ndr:"v3"`
	Status    uint32    `ndr:"status"`
}

// SetGroupNodeListIn is the request of ApiSetGroupNodeList, opnum 54 ([MS-CMRP] 3.1.4.2.55).
// NodeListSize counts UTF-16 units, the NULs included.
type SetGroupNodeListIn struct {
	Group        HGroup
	NodeList     []uint16 `ndr:"unique,size=NodeListSize"`
	NodeListSize uint32
}

// SetGroupNodeListV2In is the request of the same method in version 2, where the list is sent as
// bytes ([MS-CMRP] 3.1.4.1.55).
type SetGroupNodeListV2In struct {
	Group        HGroup
	NodeList     []byte `ndr:"unique,size=NodeListSize"`
	NodeListSize uint32
}

// SetGroupNodeListOut is the response of ApiSetGroupNodeList.
type SetGroupNodeListOut Result

// NodeGroupControlIn is the request of ApiNodeGroupControl, opnum 76 ([MS-CMRP] 3.1.4.2.77).
type NodeGroupControlIn struct {
	Group         HGroup
	Node          HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeGroupControlOut is the response of ApiNodeGroupControl.
type NodeGroupControlOut ControlResult

// GroupControlIn is the request of ApiGroupControl, opnum 77 ([MS-CMRP] 3.1.4.2.78).
type GroupControlIn struct {
	Group         HGroup
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// GroupControlOut is the response of ApiGroupControl.
type GroupControlOut ControlResult

// OpenGroupExIn is the request of ApiOpenGroupEx, opnum 119 ([MS-CMRP] 3.1.4.2.118).
type OpenGroupExIn struct {
	GroupName     string
	DesiredAccess uint32
}

// OpenGroupExOut is the response of ApiOpenGroupEx.
type OpenGroupExOut struct {
	GrantedAccess uint32
	Status        uint32 `ndr:"status"`
	RPCStatus     uint32
	Group         HGroup
}

// CreateGroupExIn is the request of ApiCreateGroupEx, opnum 129 ([MS-CMRP] 3.1.4.2.128).
type CreateGroupExIn struct {
	GroupName string
	GroupInfo *CreateGroupInfo `ndr:"unique"`
}

// CreateGroupExOut is the response of ApiCreateGroupEx.
type CreateGroupExOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32
	Group     HGroup
}

// OnlineGroupExIn is the request of ApiOnlineGroupEx, opnum 130 ([MS-CMRP] 3.1.4.2.129).
type OnlineGroupExIn struct {
	Group        HGroup
	OnlineFlags  uint32
	InBuffer     []byte `ndr:"size=InBufferSize"`
	InBufferSize uint32
}

// OnlineGroupExOut is the response of ApiOnlineGroupEx.
type OnlineGroupExOut Result

// OfflineGroupExIn is the request of ApiOfflineGroupEx, opnum 131 ([MS-CMRP] 3.1.4.2.130).
type OfflineGroupExIn struct {
	Group        HGroup
	OfflineFlags uint32
	InBuffer     []byte `ndr:"size=InBufferSize"`
	InBufferSize uint32
}

// OfflineGroupExOut is the response of ApiOfflineGroupEx.
type OfflineGroupExOut Result

// MoveGroupExIn is the request of ApiMoveGroupEx, opnum 132 ([MS-CMRP] 3.1.4.2.131).
type MoveGroupExIn struct {
	Group        HGroup
	MoveFlags    uint32
	InBuffer     []byte `ndr:"size=InBufferSize"`
	InBufferSize uint32
}

// MoveGroupExOut is the response of ApiMoveGroupEx.
type MoveGroupExOut Result

// MoveGroupToNodeExIn is the request of ApiMoveGroupToNodeEx, opnum 133 ([MS-CMRP] 3.1.4.2.132).
type MoveGroupToNodeExIn struct {
	Group        HGroup
	Node         HNode
	MoveFlags    uint32
	InBuffer     []byte `ndr:"size=InBufferSize"`
	InBufferSize uint32
}

// MoveGroupToNodeExOut is the response of ApiMoveGroupToNodeEx.
type MoveGroupToNodeExOut Result

// CancelClusterGroupOperationIn is the request of ApiCancelClusterGroupOperation, opnum 134
// ([MS-CMRP] 3.1.4.2.133).
type CancelClusterGroupOperationIn struct {
	Group       HGroup
	CancelFlags uint32
}

// CancelClusterGroupOperationOut is the response of ApiCancelClusterGroupOperation.
type CancelClusterGroupOperationOut Result

// CreateGroupEnumIn is the request of ApiCreateGroupEnum, opnum 143 ([MS-CMRP] 3.1.4.2.139).
type CreateGroupEnumIn struct {
	Cluster          HCluster
	Properties       []byte `ndr:"unique,size=PropertiesSize"`
	PropertiesSize   uint32
	RoProperties     []byte `ndr:"unique,size=RoPropertiesSize"`
	RoPropertiesSize uint32
}

// CreateGroupEnumOut is the response of ApiCreateGroupEnum.
type CreateGroupEnumOut struct {
	List      *GroupEnumList `ndr:"unique"`
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}

// SetGroupDependencyExpressionIn is the request of ApiSetGroupDependencyExpression, opnum 175
// ([MS-CMRP] 3.1.4.2.157). The IDL omits [string] for the expression; LPCWSTR implies it.
type SetGroupDependencyExpressionIn struct {
	Group                HGroup
	DependencyExpression string
}

// SetGroupDependencyExpressionOut is the response of ApiSetGroupDependencyExpression.
type SetGroupDependencyExpressionOut Result

// RemoveClusterGroupDependencyIn is the request of ApiRemoveClusterGroupDependency, opnum 176
// ([MS-CMRP] 3.1.4.2.158).
type RemoveClusterGroupDependencyIn struct {
	Group     HGroup
	DependsOn HGroup
}

// RemoveClusterGroupDependencyOut is the response of ApiRemoveClusterGroupDependency.
type RemoveClusterGroupDependencyOut Result
