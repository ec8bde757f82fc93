package wire

// ExecuteBatchIn is the request of ApiExecuteBatch, opnum 113 ([MS-CMRP] 3.1.4.2.112).
type ExecuteBatchIn struct {
	Key      HKey
	DataSize uint32
	Data     []byte `ndr:"size=DataSize"`
}

// ExecuteBatchOut is the response of ApiExecuteBatch.
type ExecuteBatchOut struct {
	FailedCommand int32
	RPCStatus     uint32
	Status        uint32 `ndr:"status"`
}

// CreateBatchPortIn is the request of ApiCreateBatchPort, opnum 114 ([MS-CMRP] 3.1.4.2.113).
type CreateBatchPortIn struct {
	Key HKey
}

// CreateBatchPortOut is the response of ApiCreateBatchPort.
type CreateBatchPortOut struct {
	BatchPort HBatchPort
	RPCStatus uint32
	Status    uint32 `ndr:"status"`
}

// GetBatchNotificationIn is the request of ApiGetBatchNotification, opnum 115
// ([MS-CMRP] 3.1.4.2.114).
type GetBatchNotificationIn struct {
	BatchPort HBatchPort
}

// GetBatchNotificationOut is the response of ApiGetBatchNotification.
type GetBatchNotificationOut struct {
	DataSize uint32
	Data     []byte `ndr:"unique,size=DataSize"`
	Status   uint32 `ndr:"status"`
}

// CloseBatchPortIn is the request of ApiCloseBatchPort, opnum 116 ([MS-CMRP] 3.1.4.2.115).
type CloseBatchPortIn struct {
	BatchPort HBatchPort
}

// CloseBatchPortOut is the response of ApiCloseBatchPort.
type CloseBatchPortOut struct {
	BatchPort HBatchPort
	Status    uint32 `ndr:"status"`
}

// ExecuteReadBatchIn is the request of ApiExecuteReadBatch, opnum 145 ([MS-CMRP] 3.1.4.2.141).
type ExecuteReadBatchIn struct {
	Key        HKey
	InDataSize uint32
	InData     []byte `ndr:"size=InDataSize"`
}

// ExecuteReadBatchOut is the response of ApiExecuteReadBatch.
type ExecuteReadBatchOut struct {
	OutDataSize uint32
	OutData     []byte `ndr:"unique,size=OutDataSize"`
	RPCStatus   uint32
	Status      uint32 `ndr:"status"`
}

// ExecuteReadBatchExIn is the request of ApiExecuteReadBatchEx, opnum 157 ([MS-CMRP] 3.1.4.2.145).
type ExecuteReadBatchExIn struct {
	Key        HKey
	InDataSize uint32
	InData     []byte `ndr:"size=InDataSize"`
	Flags      uint32
}

// ExecuteReadBatchExOut is the response of ApiExecuteReadBatchEx.
type ExecuteReadBatchExOut struct {
	OutDataSize uint32
	OutData     []byte `ndr:"unique,size=OutDataSize"`
	RPCStatus   uint32
	Status      uint32 `ndr:"status"`
}
