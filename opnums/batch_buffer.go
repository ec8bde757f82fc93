package opnums

import "clusd/opnums/internal/regbatch"

// BatchType is a CLUSTER_REG_BATCH_COMMAND ([MS-CMRP] 2.2.2.8).
type BatchType = regbatch.BatchType

// BatchCommand is a BATCH_UPDATE_COMMAND ([MS-CMRP] 2.2.3.17.1).
type BatchCommand = regbatch.BatchCommand

// The commands of a batch.
const (
	BatchSetValue     = regbatch.BatchSetValue
	BatchCreateKey    = regbatch.BatchCreateKey
	BatchDeleteKey    = regbatch.BatchDeleteKey
	BatchDeleteValue  = regbatch.BatchDeleteValue
	BatchValueDeleted = regbatch.BatchValueDeleted
	BatchReadKey      = regbatch.BatchReadKey
	BatchReadValue    = regbatch.BatchReadValue
	BatchReadError    = regbatch.BatchReadError
	BatchControl      = regbatch.BatchControl
	BatchExists       = regbatch.BatchExists
	BatchNotExists    = regbatch.BatchNotExists
	BatchEqual        = regbatch.BatchEqual
	BatchNotEqual     = regbatch.BatchNotEqual
	BatchGreater      = regbatch.BatchGreater
	BatchLess         = regbatch.BatchLess
	BatchKeyExists    = regbatch.BatchKeyExists
	BatchKeyNotExists = regbatch.BatchKeyNotExists
)

// AppendBatch appends a CLUSTER_REG_BATCH_UPDATE ([MS-CMRP] 2.2.3.17).
func AppendBatch(dst []byte, commands []BatchCommand) []byte {
	return regbatch.AppendBatch(dst, commands)
}

// ParseBatch decodes a CLUSTER_REG_BATCH_UPDATE. The result shares memory with b. An error wraps
// ERROR_INVALID_PARAMETER and comes with the commands before the invalid one.
func ParseBatch(b []byte) ([]BatchCommand, error) { return regbatch.ParseBatch(b) }
