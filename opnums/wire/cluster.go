package wire

import "clusd/msrpc/ndr"

// OpenClusterIn is the request of ApiOpenCluster, opnum 0 ([MS-CMRP] 3.1.4.2.1).
type OpenClusterIn struct{}

// OpenClusterOut is the response of ApiOpenCluster.
type OpenClusterOut struct {
	Status  uint32 `ndr:"status"`
	Cluster HCluster
}

// CloseClusterIn is the request of ApiCloseCluster, opnum 1 ([MS-CMRP] 3.1.4.2.2).
type CloseClusterIn struct {
	Cluster HCluster
}

// CloseClusterOut is the response of ApiCloseCluster.
type CloseClusterOut struct {
	Cluster HCluster
	Status  uint32 `ndr:"status"`
}

// SetClusterNameIn is the request of ApiSetClusterName, opnum 2 ([MS-CMRP] 3.1.4.2.3).
type SetClusterNameIn struct {
	NewClusterName string
}

// SetClusterNameOut is the response of ApiSetClusterName.
type SetClusterNameOut Result

// GetClusterNameIn is the request of ApiGetClusterName, opnum 3 ([MS-CMRP] 3.1.4.2.4).
type GetClusterNameIn struct{}

// GetClusterNameOut is the response of ApiGetClusterName.
type GetClusterNameOut struct {
	ClusterName string `ndr:"unique"`
	NodeName    string `ndr:"unique"`
	Status      uint32 `ndr:"status"`
}

// GetClusterVersionIn is the request of ApiGetClusterVersion, opnum 4 ([MS-CMRP] 3.1.4.2.5).
type GetClusterVersionIn struct{}

// GetClusterVersionOut is the response of ApiGetClusterVersion.
type GetClusterVersionOut struct {
	MajorVersion uint16
	MinorVersion uint16
	BuildNumber  uint16
	VendorID     string `ndr:"unique"`
	CSDVersion   string `ndr:"unique"`
	Status       uint32 `ndr:"status"`
}

// GetQuorumResourceIn is the request of ApiGetQuorumResource, opnum 5 ([MS-CMRP] 3.1.4.2.6).
type GetQuorumResourceIn struct{}

// GetQuorumResourceOut is the response of ApiGetQuorumResource.
type GetQuorumResourceOut struct {
	ResourceName     string `ndr:"unique"`
	DeviceName       string `ndr:"unique"`
	MaxQuorumLogSize uint32
	RPCStatus        uint32 `ndr:"v3"`
	Status           uint32 `ndr:"status"`
}

// SetQuorumResourceIn is the request of ApiSetQuorumResource, opnum 6 ([MS-CMRP] 3.1.4.2.7).
type SetQuorumResourceIn struct {
	Resource         HRes
	DeviceName       string
	MaxQuorumLogSize uint32
}

// SetQuorumResourceOut is the response of ApiSetQuorumResource.
type SetQuorumResourceOut Result

// CreateEnumIn is the request of ApiCreateEnum, opnum 7 ([MS-CMRP] 3.1.4.2.8).
type CreateEnumIn struct {
	Type uint32
}

// CreateEnumOut is the response of ApiCreateEnum.
type CreateEnumOut struct {
	Enum      *EnumList `ndr:"unique"`
	RPCStatus uint32    `ndr:"v3"`
	Status    uint32    `ndr:"status"`
}

// GetClusterVersion2In is the request of ApiGetClusterVersion2, opnum 102 ([MS-CMRP] 3.1.4.2.102).
type GetClusterVersion2In struct{}

// GetClusterVersion2Out is the response of ApiGetClusterVersion2.
type GetClusterVersion2Out struct {
	MajorVersion       uint16
	MinorVersion       uint16
	BuildNumber        uint16
	VendorID           string              `ndr:"unique"`
	CSDVersion         string              `ndr:"unique"`
	OperationalVersion *OperationalVersion `ndr:"unique"`
	RPCStatus          uint32              `ndr:"v3"`
	Status             uint32              `ndr:"status"`
}

// BackupClusterDatabaseIn is the request of ApiBackupClusterDatabase, opnum 104
// ([MS-CMRP] 3.1.4.2.104).
type BackupClusterDatabaseIn struct {
	PathName string
}

// BackupClusterDatabaseOut is the response of ApiBackupClusterDatabase.
type BackupClusterDatabaseOut Result

// NodeClusterControlIn is the request of ApiNodeClusterControl, opnum 105 ([MS-CMRP] 3.1.4.2.105).
type NodeClusterControlIn struct {
	Cluster       HCluster
	HostNode      HNode
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// NodeClusterControlOut is the response of ApiNodeClusterControl.
type NodeClusterControlOut ControlResult

// ClusterControlIn is the request of ApiClusterControl, opnum 106 ([MS-CMRP] 3.1.4.2.106).
type ClusterControlIn struct {
	Cluster       HCluster
	ControlCode   uint32
	InBuffer      []byte `ndr:"unique,size=InBufferSize"`
	InBufferSize  uint32
	OutBufferSize uint32
}

// ClusterControlOut is the response of ApiClusterControl.
type ClusterControlOut ControlResult

// SetServiceAccountPasswordIn is the request of ApiSetServiceAccountPassword, opnum 108
// ([MS-CMRP] 3.1.4.2.108). StatusesSize is at most 65,536.
type SetServiceAccountPasswordIn struct {
	NewPassword  string `audit:"-"`
	Flags        ndr.Enum
	StatusesSize uint32
}

// SetServiceAccountPasswordOut is the response of ApiSetServiceAccountPassword. The sizes count
// elements; StatusesSize comes from the request.
type SetServiceAccountPasswordOut struct {
	Statuses         []PasswordStatus `ndr:"size=StatusesSize,len=StatusesReturned"`
	StatusesSize     uint32           `ndr:"-"`
	StatusesReturned uint32
	StatusesExpected uint32
	Status           uint32 `ndr:"status"`
}

// OpenClusterExIn is the request of ApiOpenClusterEx, opnum 117 ([MS-CMRP] 3.1.4.2.116).
type OpenClusterExIn struct {
	DesiredAccess uint32
}

// OpenClusterExOut is the response of ApiOpenClusterEx.
type OpenClusterExOut struct {
	GrantedAccess uint32
	Status        uint32 `ndr:"status"`
	Cluster       HCluster
}

// CreateEnumExIn is the request of ApiCreateEnumEx, opnum 125 ([MS-CMRP] 3.1.4.2.124).
type CreateEnumExIn struct {
	Cluster HCluster
	Type    uint32
	Options uint32
}

// CreateEnumExOut is the response of ApiCreateEnumEx.
type CreateEnumExOut struct {
	IDEnum    *EnumList `ndr:"unique"`
	NameEnum  *EnumList `ndr:"unique"`
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}

// ClusterNativeUpdateControlIn is the request of ApiClusterNativeUpdateControl, opnum 185
// ([MS-CMRP] 3.1.4.2.167). The IDL gives the buffer no size: only one byte of it is sent.
type ClusterNativeUpdateControlIn struct {
	InBuffer      uint8
	InBufferSize  uint32
	OutBufferSize uint32
}

// ClusterNativeUpdateControlOut is the response of ApiClusterNativeUpdateControl.
type ClusterNativeUpdateControlOut struct {
	OutBuffer     uint8
	BytesReturned uint32
	BytesNeeded   uint32
	RPCStatus     uint32
	Status        uint32 `ndr:"status"`
}
