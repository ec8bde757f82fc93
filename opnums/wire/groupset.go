package wire

// CreateGroupSetIn is the request of ApiCreateGroupSet, opnum 163 ([MS-CMRP] 3.1.4.2.146).
type CreateGroupSetIn struct {
	GroupSetName string
}

// CreateGroupSetOut is the response of ApiCreateGroupSet.
type CreateGroupSetOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32
	GroupSet  HGroupSet
}

// OpenGroupSetIn is the request of ApiOpenGroupSet, opnum 164 ([MS-CMRP] 3.1.4.2.147).
type OpenGroupSetIn struct {
	GroupSetName string
}

// OpenGroupSetOut is the response of ApiOpenGroupSet.
type OpenGroupSetOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32
	GroupSet  HGroupSet
}

// CloseGroupSetIn is the request of ApiCloseGroupSet, opnum 165 ([MS-CMRP] 3.1.4.2.148).
type CloseGroupSetIn struct {
	GroupSet HGroupSet
}

// CloseGroupSetOut is the response of ApiCloseGroupSet.
type CloseGroupSetOut struct {
	GroupSet HGroupSet
	Status   uint32 `ndr:"status"`
}

// DeleteGroupSetIn is the request of ApiDeleteGroupSet, opnum 166 ([MS-CMRP] 3.1.4.2.149).
type DeleteGroupSetIn struct {
	GroupSet HGroupSet
}

// DeleteGroupSetOut is the response of ApiDeleteGroupSet.
type DeleteGroupSetOut Result

// AddGroupToGroupSetIn is the request of ApiAddGroupToGroupSet, opnum 167 ([MS-CMRP] 3.1.4.2.150).
type AddGroupToGroupSetIn struct {
	GroupSet HGroupSet
	Group    HGroup
}

// AddGroupToGroupSetOut is the response of ApiAddGroupToGroupSet.
type AddGroupToGroupSetOut Result

// RemoveGroupFromGroupSetIn is the request of ApiRemoveGroupFromGroupSet, opnum 168
// ([MS-CMRP] 3.1.4.2.151).
type RemoveGroupFromGroupSetIn struct {
	Group HGroup
}

// RemoveGroupFromGroupSetOut is the response of ApiRemoveGroupFromGroupSet.
type RemoveGroupFromGroupSetOut Result

// MoveGroupToGroupSetIn is the request of ApiMoveGroupToGroupSet, opnum 169
// ([MS-CMRP] 3.1.4.2.152).
type MoveGroupToGroupSetIn struct {
	GroupSet HGroupSet
	Group    HGroup
}

// MoveGroupToGroupSetOut is the response of ApiMoveGroupToGroupSet.
type MoveGroupToGroupSetOut Result

// AddGroupSetDependencyIn is the request of ApiAddGroupSetDependency, opnum 171
// ([MS-CMRP] 3.1.4.2.153).
type AddGroupSetDependencyIn struct {
	DependentGroupSet HGroupSet
	ProviderGroupSet  HGroupSet
}

// AddGroupSetDependencyOut is the response of ApiAddGroupSetDependency.
type AddGroupSetDependencyOut Result

// AddGroupToGroupSetDependencyIn is the request of ApiAddGroupToGroupSetDependency, opnum 172
// ([MS-CMRP] 3.1.4.2.154).
type AddGroupToGroupSetDependencyIn struct {
	DependentGroup   HGroup
	ProviderGroupSet HGroupSet
}

// AddGroupToGroupSetDependencyOut is the response of ApiAddGroupToGroupSetDependency.
type AddGroupToGroupSetDependencyOut Result

// NodeGroupSetControlIn is the request of ApiNodeGroupSetControl, opnum 173
// ([MS-CMRP] 3.1.4.2.155).
type NodeGroupSetControlIn struct {
	GroupSet      HGroupSet
	Node          HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeGroupSetControlOut is the response of ApiNodeGroupSetControl.
type NodeGroupSetControlOut ControlResult

// GroupSetControlIn is the request of ApiGroupSetControl, opnum 174 ([MS-CMRP] 3.1.4.2.156).
type GroupSetControlIn struct {
	GroupSet      HGroupSet
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// GroupSetControlOut is the response of ApiGroupSetControl.
type GroupSetControlOut ControlResult

// SetGroupSetDependencyExpressionIn is the request of ApiSetGroupSetDependencyExpression, opnum 177
// ([MS-CMRP] 3.1.4.2.159). The IDL omits [string] for the expression; LPCWSTR implies it.
type SetGroupSetDependencyExpressionIn struct {
	GroupSet             HGroupSet
	DependencyExpression string
}

// SetGroupSetDependencyExpressionOut is the response of ApiSetGroupSetDependencyExpression.
type SetGroupSetDependencyExpressionOut Result

// RemoveGroupSetDependencyIn is the request of ApiRemoveGroupSetDependency, opnum 178
// ([MS-CMRP] 3.1.4.2.160).
type RemoveGroupSetDependencyIn struct {
	GroupSet  HGroupSet
	DependsOn HGroupSet
}

// RemoveGroupSetDependencyOut is the response of ApiRemoveGroupSetDependency.
type RemoveGroupSetDependencyOut Result

// RemoveClusterGroupToGroupSetDependencyIn is the request of
// ApiRemoveClusterGroupToGroupSetDependency, opnum 179 ([MS-CMRP] 3.1.4.2.161).
type RemoveClusterGroupToGroupSetDependencyIn struct {
	Group     HGroup
	DependsOn HGroupSet
}

// RemoveClusterGroupToGroupSetDependencyOut is the response of
// ApiRemoveClusterGroupToGroupSetDependency.
type RemoveClusterGroupToGroupSetDependencyOut Result

// CreateGroupSetEnumIn is the request of ApiCreateGroupSetEnum, opnum 180 ([MS-CMRP] 3.1.4.2.162).
type CreateGroupSetEnumIn struct {
	Cluster HCluster
}

// CreateGroupSetEnumOut is the response of ApiCreateGroupSetEnum.
type CreateGroupSetEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}

// AddGroupToGroupSetExIn is the request of ApiAddGroupToGroupSetEx, opnum 183
// ([MS-CMRP] 3.1.4.2.165). Reserved is a reference pointer: only its target is sent.
type AddGroupToGroupSetExIn struct {
	GroupSet     HGroupSet
	Group        HGroup
	FaultDomain  uint32
	UpdateDomain uint32
	UseDomains   uint32
	Reserved     uint32
}

// AddGroupToGroupSetExOut is the response of ApiAddGroupToGroupSetEx.
type AddGroupToGroupSetExOut Result
