// Package regbatch encodes and decodes batches of registry commands ([MS-CMRP] 2.2.3.17). The
// server uses it to execute batches and to report them on batch ports.
package regbatch

import (
	"encoding/binary"
	"fmt"

	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// BatchType is a CLUSTER_REG_BATCH_COMMAND ([MS-CMRP] 2.2.2.8).
type BatchType uint32

// The commands of a batch.
const (
	BatchSetValue     BatchType = 1
	BatchCreateKey    BatchType = 2
	BatchDeleteKey    BatchType = 3
	BatchDeleteValue  BatchType = 4
	BatchValueDeleted BatchType = 6 // in notifications
	BatchReadKey      BatchType = 7
	BatchReadValue    BatchType = 8
	BatchReadError    BatchType = 9 // in results; ValueType is the Win32 code

	BatchControl      BatchType = 10 // controls replication; clusd always replicates
	BatchExists       BatchType = 11 // this and the following are conditions
	BatchNotExists    BatchType = 12
	BatchEqual        BatchType = 13
	BatchNotEqual     BatchType = 14
	BatchGreater      BatchType = 15 // the stored value is greater than the command's
	BatchLess         BatchType = 16
	BatchKeyExists    BatchType = 17
	BatchKeyNotExists BatchType = 18
)

// BatchCommand is a BATCH_UPDATE_COMMAND ([MS-CMRP] 2.2.3.17.1).
type BatchCommand struct {
	Type      BatchType
	ValueType uint32
	Name      string
	Data      []byte
}

const (
	batchVersion   = 1
	minCommandSize = 4 + 4 + 4 + 2 + 4 // bytes, with an empty name and no data
)

// AppendBatch appends a CLUSTER_REG_BATCH_UPDATE ([MS-CMRP] 2.2.3.17).
func AppendBatch(dst []byte, commands []BatchCommand) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, batchVersion)
	for i := range commands {
		dst = commands[i].Append(dst)
	}
	return dst
}

// Append appends one command to an encoded batch.
func (c *BatchCommand) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(c.Type))
	dst = binary.LittleEndian.AppendUint32(dst, c.ValueType)
	size := len(dst)
	dst = proplist.AppendText(append(dst, 0, 0, 0, 0), c.Name)
	binary.LittleEndian.PutUint32(dst[size:], uint32(len(dst)-size-4))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(c.Data)))
	dst = append(dst, c.Data...)
	return append(dst, make([]byte, len(c.Data)&1)...)
}

// ParseBatch decodes a CLUSTER_REG_BATCH_UPDATE. The result shares memory with b. An error wraps
// ERROR_INVALID_PARAMETER and comes with the commands before the invalid one.
func ParseBatch(b []byte) ([]BatchCommand, error) {
	if len(b) < 4 || binary.LittleEndian.Uint32(b) != batchVersion {
		return nil, fmt.Errorf("batch of unknown version: %w", win32.ErrInvalidParameter)
	}
	var commands []BatchCommand
	for b = b[4:]; len(b) > 0; {
		c, rest, err := cutCommand(b)
		if err != nil {
			return commands, fmt.Errorf("batch: command %d: %w", len(commands)+1, err)
		}
		commands, b = append(commands, c), rest
	}
	return commands, nil
}

func cutCommand(b []byte) (c BatchCommand, rest []byte, err error) {
	if len(b) < minCommandSize {
		return c, nil, fmt.Errorf("ends early: %w", win32.ErrInvalidParameter)
	}
	c.Type = BatchType(binary.LittleEndian.Uint32(b))
	c.ValueType = binary.LittleEndian.Uint32(b[4:])
	size := uint64(binary.LittleEndian.Uint32(b[8:]))
	if b = b[12:]; size < 2 || size%2 != 0 || size+4 > uint64(len(b)) {
		return c, nil, fmt.Errorf("name of %d bytes: %w", size, win32.ErrInvalidParameter)
	}
	name, n := proplist.Text(b[:size])
	if uint64(n) != size {
		return c, nil, fmt.Errorf("name is not a NUL-terminated string: %w", win32.ErrInvalidParameter)
	}
	c.Name = name
	size, b = uint64(binary.LittleEndian.Uint32(b[size:])), b[size+4:]
	if size > uint64(len(b)) {
		return c, nil, fmt.Errorf("data of %d bytes: %w", size, win32.ErrInvalidParameter)
	}
	c.Data, b = b[:size:size], b[size:]
	return c, b[min(size&1, uint64(len(b))):], nil // padding at the very end may be missing
}
