package wire

// OpenResourceIn is the request of ApiOpenResource, opnum 8 ([MS-CMRP] 3.1.4.2.9).
type OpenResourceIn struct {
	ResourceName string
}

// OpenResourceOut is the response of ApiOpenResource.
type OpenResourceOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Resource  HRes
}

// CreateResourceIn is the request of ApiCreateResource, opnum 9 ([MS-CMRP] 3.1.4.2.10).
type CreateResourceIn struct {
	Group        HGroup
	ResourceName string
	ResourceType string
	Flags        uint32
}

// CreateResourceOut is the response of ApiCreateResource.
type CreateResourceOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Resource  HRes
}

// DeleteResourceIn is the request of ApiDeleteResource, opnum 10 ([MS-CMRP] 3.1.4.2.11).
type DeleteResourceIn struct {
	Resource HRes
}

// DeleteResourceOut is the response of ApiDeleteResource.
type DeleteResourceOut Result

// CloseResourceIn is the request of ApiCloseResource, opnum 11 ([MS-CMRP] 3.1.4.2.12).
type CloseResourceIn struct {
	Resource HRes
}

// CloseResourceOut is the response of ApiCloseResource.
type CloseResourceOut struct {
	Resource HRes
	Status   uint32 `ndr:"status"`
}

// GetResourceStateIn is the request of ApiGetResourceState, opnum 12 ([MS-CMRP] 3.1.4.2.13).
type GetResourceStateIn struct {
	Resource HRes
}

// GetResourceStateOut is the response of ApiGetResourceState.
type GetResourceStateOut struct {
	State     uint32
	NodeName  string `ndr:"unique"`
	GroupName string `ndr:"unique"`
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// SetResourceNameIn is the request of ApiSetResourceName, opnum 13 ([MS-CMRP] 3.1.4.2.14).
type SetResourceNameIn struct {
	Resource     HRes
	ResourceName string
}

// SetResourceNameOut is the response of ApiSetResourceName.
type SetResourceNameOut Result

// GetResourceIDIn is the request of ApiGetResourceId, opnum 14 ([MS-CMRP] 3.1.4.2.15).
type GetResourceIDIn struct {
	Resource HRes
}

// GetResourceIDOut is the response of ApiGetResourceId.
type GetResourceIDOut struct {
	ID        string `ndr:"unique"`
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// FailResourceIn is the request of ApiFailResource, opnum 16 ([MS-CMRP] 3.1.4.2.17).
type FailResourceIn struct {
	Resource HRes
}

// FailResourceOut is the response of ApiFailResource.
type FailResourceOut Result

// OnlineResourceIn is the request of ApiOnlineResource, opnum 17 ([MS-CMRP] 3.1.4.2.18).
type OnlineResourceIn struct {
	Resource HRes
}

// OnlineResourceOut is the response of ApiOnlineResource.
type OnlineResourceOut Result

// OfflineResourceIn is the request of ApiOfflineResource, opnum 18 ([MS-CMRP] 3.1.4.2.19).
type OfflineResourceIn struct {
	Resource HRes
}

// OfflineResourceOut is the response of ApiOfflineResource.
type OfflineResourceOut Result

// AddResourceDependencyIn is the request of ApiAddResourceDependency, opnum 19
// ([MS-CMRP] 3.1.4.2.20).
type AddResourceDependencyIn struct {
	Resource  HRes
	DependsOn HRes
}

// AddResourceDependencyOut is the response of ApiAddResourceDependency.
type AddResourceDependencyOut Result

// RemoveResourceDependencyIn is the request of ApiRemoveResourceDependency, opnum 20
// ([MS-CMRP] 3.1.4.2.21).
type RemoveResourceDependencyIn struct {
	Resource  HRes
	DependsOn HRes
}

// RemoveResourceDependencyOut is the response of ApiRemoveResourceDependency.
type RemoveResourceDependencyOut Result

// CanResourceBeDependentIn is the request of ApiCanResourceBeDependent, opnum 21
// ([MS-CMRP] 3.1.4.2.22).
type CanResourceBeDependentIn struct {
	Resource  HRes
	Dependent HRes
}

// CanResourceBeDependentOut is the response of ApiCanResourceBeDependent.
type CanResourceBeDependentOut Result

// CreateResEnumIn is the request of ApiCreateResEnum, opnum 22 ([MS-CMRP] 3.1.4.2.23).
type CreateResEnumIn struct {
	Resource HRes
	Type     uint32
}

// CreateResEnumOut is the response of ApiCreateResEnum.
type CreateResEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32    `ndr:"v3"`
	Status    uint32    `ndr:"status"`
}

// AddResourceNodeIn is the request of ApiAddResourceNode, opnum 23 ([MS-CMRP] 3.1.4.2.24).
type AddResourceNodeIn struct {
	Resource HRes
	Node     HNode
}

// AddResourceNodeOut is the response of ApiAddResourceNode.
type AddResourceNodeOut Result

// RemoveResourceNodeIn is the request of ApiRemoveResourceNode, opnum 24 ([MS-CMRP] 3.1.4.2.25).
type RemoveResourceNodeIn struct {
	Resource HRes
	Node     HNode
}

// RemoveResourceNodeOut is the response of ApiRemoveResourceNode.
type RemoveResourceNodeOut Result

// ChangeResourceGroupIn is the request of ApiChangeResourceGroup, opnum 25 ([MS-CMRP] 3.1.4.2.26).
type ChangeResourceGroupIn struct {
	Resource HRes
	Group    HGroup
}

// ChangeResourceGroupOut is the response of ApiChangeResourceGroup.
type ChangeResourceGroupOut Result

// NodeResourceControlIn is the request of ApiNodeResourceControl, opnum 72 ([MS-CMRP] 3.1.4.2.73).
type NodeResourceControlIn struct {
	Resource      HRes
	Node          HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeResourceControlOut is the response of ApiNodeResourceControl.
type NodeResourceControlOut ControlResult

// ResourceControlIn is the request of ApiResourceControl, opnum 73 ([MS-CMRP] 3.1.4.2.74).
type ResourceControlIn struct {
	Resource      HRes
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// ResourceControlOut is the response of ApiResourceControl.
type ResourceControlOut ControlResult

// SetResourceDependencyExpressionIn is the request of ApiSetResourceDependencyExpression, opnum 109
// ([MS-CMRP] 3.1.4.2.109).
type SetResourceDependencyExpressionIn struct {
	Resource             HRes
	DependencyExpression string `ndr:"unique"`
}

// SetResourceDependencyExpressionOut is the response of ApiSetResourceDependencyExpression.
type SetResourceDependencyExpressionOut Result

// GetResourceDependencyExpressionIn is the request of ApiGetResourceDependencyExpression, opnum 110
// ([MS-CMRP] 3.1.4.2.110).
type GetResourceDependencyExpressionIn struct {
	Resource HRes
}

// GetResourceDependencyExpressionOut is the response of ApiGetResourceDependencyExpression.
type GetResourceDependencyExpressionOut struct {
	DependencyExpression string `ndr:"unique"`
	RPCStatus            uint32
	Status               uint32 `ndr:"status"`
}

// GetResourceNetworkNameIn is the request of ApiGetResourceNetworkName, opnum 112
// ([MS-CMRP] 3.1.4.2.111).
type GetResourceNetworkNameIn struct {
	Resource HRes
}

// GetResourceNetworkNameOut is the response of ApiGetResourceNetworkName.
type GetResourceNetworkNameOut struct {
	Name      string `ndr:"unique"`
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}

// OpenResourceExIn is the request of ApiOpenResourceEx, opnum 120 ([MS-CMRP] 3.1.4.2.119).
type OpenResourceExIn struct {
	ResourceName  string
	DesiredAccess uint32
}

// OpenResourceExOut is the response of ApiOpenResourceEx.
type OpenResourceExOut struct {
	GrantedAccess uint32
	Status        uint32 `ndr:"status"`
	RPCStatus     uint32
	Resource      HRes
}

// ChangeCsvStateIn is the request of ApiChangeCsvState, opnum 123 ([MS-CMRP] 3.1.4.2.122).
type ChangeCsvStateIn struct {
	Resource HRes
	State    uint32
}

// ChangeCsvStateOut is the response of ApiChangeCsvState.
type ChangeCsvStateOut Result

// OnlineResourceExIn is the request of ApiOnlineResourceEx, opnum 135 ([MS-CMRP] 3.1.4.2.134).
type OnlineResourceExIn struct {
	Resource     HRes
	OnlineFlags  uint32
	InBuffer     []byte `ndr:"size=InBufferSize"`
	InBufferSize uint32
}

// OnlineResourceExOut is the response of ApiOnlineResourceEx.
type OnlineResourceExOut Result

// OfflineResourceExIn is the request of ApiOfflineResourceEx, opnum 136 ([MS-CMRP] 3.1.4.2.135).
type OfflineResourceExIn struct {
	Resource     HRes
	OfflineFlags uint32
	InBuffer     []byte `ndr:"size=InBufferSize"`
	InBufferSize uint32
}

// OfflineResourceExOut is the response of ApiOfflineResourceEx.
type OfflineResourceExOut Result

// CreateResourceEnumIn is the request of ApiCreateResourceEnum, opnum 144 ([MS-CMRP] 3.1.4.2.140).
type CreateResourceEnumIn struct {
	Cluster          HCluster
	Properties       []byte `ndr:"unique,size=PropertiesSize"`
	PropertiesSize   uint32
	RoProperties     []byte `ndr:"unique,size=RoPropertiesSize"`
	RoPropertiesSize uint32
}

// CreateResourceEnumOut is the response of ApiCreateResourceEnum.
type CreateResourceEnumOut struct {
	List      *ResourceEnumList `ndr:"unique"`
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}

// RestartResourceIn is the request of ApiRestartResource, opnum 146 ([MS-CMRP] 3.1.4.2.142).
type RestartResourceIn struct {
	Resource HRes
	Flags    uint32
}

// RestartResourceOut is the response of ApiRestartResource.
type RestartResourceOut Result

// ChangeCsvStateExIn is the request of ApiChangeCsvStateEx, opnum 182 ([MS-CMRP] 3.1.4.2.164).
type ChangeCsvStateExIn struct {
	Resource   HRes
	State      uint32
	VolumeName string
}

// ChangeCsvStateExOut is the response of ApiChangeCsvStateEx.
type ChangeCsvStateExOut Result

// ChangeResourceGroupExIn is the request of ApiChangeResourceGroupEx, opnum 184
// ([MS-CMRP] 3.1.4.2.166).
type ChangeResourceGroupExIn struct {
	Resource HRes
	Group    HGroup
	Flags    uint64
}

// ChangeResourceGroupExOut is the response of ApiChangeResourceGroupEx.
type ChangeResourceGroupExOut Result
