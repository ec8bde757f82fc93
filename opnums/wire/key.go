package wire

// GetRootKeyIn is the request of ApiGetRootKey, opnum 28 ([MS-CMRP] 3.1.4.2.29).
type GetRootKeyIn struct {
	DesiredAccess uint32
}

// GetRootKeyOut is the response of ApiGetRootKey.
type GetRootKeyOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Key       HKey
}

// CreateKeyIn is the request of ApiCreateKey, opnum 29 ([MS-CMRP] 3.1.4.2.30).
type CreateKeyIn struct {
	Key                HKey
	SubKey             string
	Options            uint32
	DesiredAccess      uint32
	SecurityAttributes *SecurityAttributes `ndr:"unique"`
}

// CreateKeyOut is the response of ApiCreateKey.
type CreateKeyOut struct {
	Disposition uint32
	Status      uint32 `ndr:"status"`
	RPCStatus   uint32 `ndr:"v3"`
	Key         HKey
}

// OpenKeyIn is the request of ApiOpenKey, opnum 30 ([MS-CMRP] 3.1.4.2.31).
type OpenKeyIn struct {
	Key           HKey
	SubKey        string
	DesiredAccess uint32
}

// OpenKeyOut is the response of ApiOpenKey.
type OpenKeyOut struct {
	Status    uint32 `ndr:"status"`
	RPCStatus uint32 `ndr:"v3"`
	Key       HKey
}

// EnumKeyIn is the request of ApiEnumKey, opnum 31 ([MS-CMRP] 3.1.4.2.32).
type EnumKeyIn struct {
	Key   HKey
	Index uint32
}

// EnumKeyOut is the response of ApiEnumKey.
type EnumKeyOut struct {
	KeyName       string `ndr:"unique"`
	LastWriteTime FileTime
	RPCStatus     uint32 `ndr:"v3"`
	Status        uint32 `ndr:"status"`
}

// SetValueIn is the request of ApiSetValue, opnum 32 ([MS-CMRP] 3.1.4.2.33).
type SetValueIn struct {
	Key       HKey
	ValueName string
	Type      uint32
	Data      []byte `ndr:"size=DataSize"`
	DataSize  uint32
}

// SetValueOut is the response of ApiSetValue.
type SetValueOut Result

// DeleteValueIn is the request of ApiDeleteValue, opnum 33 ([MS-CMRP] 3.1.4.2.34).
type DeleteValueIn struct {
	Key       HKey
	ValueName string
}

// DeleteValueOut is the response of ApiDeleteValue.
type DeleteValueOut Result

// QueryValueIn is the request of ApiQueryValue, opnum 34 ([MS-CMRP] 3.1.4.2.35).
type QueryValueIn struct {
	Key       HKey
	ValueName string
	DataSize  uint32
}

// QueryValueOut is the response of ApiQueryValue. DataSize comes from the request: the whole buffer
// is sent, even if only part of it is used.
type QueryValueOut struct {
	Type      uint32
	Data      []byte `ndr:"size=DataSize"`
	DataSize  uint32 `ndr:"-"`
	Required  uint32
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// DeleteKeyIn is the request of ApiDeleteKey, opnum 35 ([MS-CMRP] 3.1.4.2.36).
type DeleteKeyIn struct {
	Key    HKey
	SubKey string
}

// DeleteKeyOut is the response of ApiDeleteKey.
type DeleteKeyOut Result

// EnumValueIn is the request of ApiEnumValue, opnum 36 ([MS-CMRP] 3.1.4.2.37).
type EnumValueIn struct {
	Key      HKey
	Index    uint32
	DataSize uint32
}

// EnumValueOut is the response of ApiEnumValue. The whole buffer of DataSize bytes is sent.
type EnumValueOut struct {
	ValueName string `ndr:"unique"`
	Type      uint32
	Data      []byte `ndr:"size=DataSize"`
	DataSize  uint32
	TotalSize uint32
	RPCStatus uint32 `ndr:"v3"`
	Status    uint32 `ndr:"status"`
}

// CloseKeyIn is the request of ApiCloseKey, opnum 37 ([MS-CMRP] 3.1.4.2.38).
type CloseKeyIn struct {
	Key HKey
}

// CloseKeyOut is the response of ApiCloseKey.
type CloseKeyOut struct {
	Key    HKey
	Status uint32 `ndr:"status"`
}

// QueryInfoKeyIn is the request of ApiQueryInfoKey, opnum 38 ([MS-CMRP] 3.1.4.2.39).
type QueryInfoKeyIn struct {
	Key HKey
}

// QueryInfoKeyOut is the response of ApiQueryInfoKey.
type QueryInfoKeyOut struct {
	SubKeys                uint32
	MaxSubKeyLen           uint32
	Values                 uint32
	MaxValueNameLen        uint32
	MaxValueLen            uint32
	SecurityDescriptorSize uint32
	LastWriteTime          FileTime
	RPCStatus              uint32 `ndr:"v3"`
	Status                 uint32 `ndr:"status"`
}

// SetKeySecurityIn is the request of ApiSetKeySecurity, opnum 39 ([MS-CMRP] 3.1.4.2.40).
type SetKeySecurityIn struct {
	Key                 HKey
	SecurityInformation uint32
	Descriptor          SecurityDescriptor
}

// SetKeySecurityOut is the response of ApiSetKeySecurity.
type SetKeySecurityOut Result

// GetKeySecurityIn is the request of ApiGetKeySecurity, opnum 40 ([MS-CMRP] 3.1.4.2.41).
type GetKeySecurityIn struct {
	Key                 HKey
	SecurityInformation uint32
	Descriptor          SecurityDescriptor
}

// GetKeySecurityOut is the response of ApiGetKeySecurity.
type GetKeySecurityOut struct {
	Descriptor SecurityDescriptor
	RPCStatus  uint32 `ndr:"v3"`
	Status     uint32 `ndr:"status"`
}
