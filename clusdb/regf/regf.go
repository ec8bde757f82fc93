// Package regf reads and writes Windows registry hives, the file format of "reg save" and of a
// Windows cluster's CLUSDB. It follows the public description at github.com/msuhanov/regf.
//
// A hive is a base block followed by bins, and a bin holds cells. Cells refer to each other by their
// offset from the first bin. The package does not support transaction logs, and ignores the class
// names of keys.
package regf

import (
	"encoding/binary"
	"strings"
	"time"
)

// Limits of both Read and Write.
const (
	MaxSize  = 1 << 30 // bytes of a hive
	MaxDepth = 512     // levels of keys below the root, as in Windows

	maxKeyName   = 255 // UTF-16 code units
	maxValueName = 16383
)

// Key is a registry key with its subtree. Names are UTF-8. An unpaired surrogate is encoded as
// three bytes of generalized UTF-8, as in the cluster database.
type Key struct {
	Name     string
	Modified time.Time // stored in units of 100 ns
	Security []byte    // a self-relative security descriptor; Write uses the default if it is empty
	Values   []Value   // in order of creation
	SubKeys  []*Key    // in any order; Write sorts them in the hive
}

// Value is a value of a key. The default value has an empty name.
type Value struct {
	Name string
	Type uint32
	Data []byte
}

// Find returns the key at a path below k, or nil. Backslashes separate the names, and case is
// ignored. The receiver may be nil.
func (k *Key) Find(path string) *Key {
	for name := range strings.SplitSeq(path, `\`) {
		if name != "" && k != nil {
			k = k.subKey(name)
		}
	}
	return k
}

func (k *Key) subKey(name string) *Key {
	for _, sub := range k.SubKeys {
		if sameName(sub.Name, name) {
			return sub
		}
	}
	return nil
}

// Value returns the value with a name, ignoring case. The receiver may be nil.
func (k *Key) Value(name string) (v Value, found bool) {
	if k == nil {
		return Value{}, false
	}
	for _, v = range k.Values {
		if sameName(v.Name, name) {
			return v, true
		}
	}
	return Value{}, false
}

// IsHive reports whether data starts with the signature of a hive.
func IsHive(data []byte) bool { return hasSignature(data, "regf") }

func hasSignature(data []byte, signature string) bool {
	return len(data) >= len(signature) && string(data[:len(signature)]) == signature
}

// The layout of the file.
const (
	blockSize     = 4096 // the size of the base block, and the alignment of bins
	binHeaderSize = 32
	cellAlignment = 8
	noCell        = 0xffffffff
	segmentSize   = 16344 // larger data is split into segments, since version 1.4
)

// Fields of the base block.
const (
	baseSequence1 = 4
	baseSequence2 = 8
	baseModified  = 12
	baseMajor     = 20
	baseMinor     = 24
	baseFileType  = 28
	baseFormat    = 32
	baseRoot      = 36
	baseBinsSize  = 40
	baseCluster   = 44
	baseChecksum  = 508
)

// Fields and flags of a key cell ("nk").
const (
	keyFlags        = 2
	keyModified     = 4
	keyParent       = 16
	keySubKeyCount  = 20
	keySubKeyList   = 28
	keyVolatileList = 32
	keyValueCount   = 36
	keyValueList    = 40
	keySecurity     = 44
	keyClass        = 48
	keyMaxSubKey    = 52
	keyMaxValueName = 60
	keyMaxValueData = 64
	keyNameSize     = 72
	keyName         = 76

	keyIsRoot = 0x0004 | 0x0008 // the hive's entry, which cannot be deleted
	keyLatin1 = 0x0020
)

// Fields and flags of a value cell ("vk").
const (
	valueNameSize = 2
	valueDataSize = 4
	valueData     = 8
	valueType     = 12
	valueFlags    = 16
	valueName     = 20

	valueLatin1 = 0x0001
	dataInline  = 1 << 31 // in valueDataSize: valueData holds the data, not its offset
)

// Fields of a security cell ("sk"). All security cells form a doubly linked ring.
const (
	securityNext       = 4
	securityPrevious   = 8
	securityReferences = 12
	securitySize       = 16
	securityData       = 20
)

var le = binary.LittleEndian

// checksum returns the checksum of a base block.
func checksum(base []byte) uint32 {
	var sum uint32
	for i := 0; i < baseChecksum; i += 4 {
		sum ^= le.Uint32(base[i:])
	}
	return min(max(sum, 1), 0xfffffffe)
}

// A FILETIME counts units of 100 ns since 1601.
const (
	ticksPerSecond  = 10_000_000
	secondsTo1970   = 11_644_473_600
	nanosecondsTick = 100
)

func toFileTime(t time.Time) uint64 {
	seconds := t.Unix() + secondsTo1970
	if seconds < 0 {
		return 0
	}
	return uint64(seconds)*ticksPerSecond + uint64(t.Nanosecond()/nanosecondsTick)
}

func fromFileTime(ticks uint64) time.Time {
	if ticks == 0 {
		return time.Time{}
	}
	return time.Unix(int64(ticks/ticksPerSecond)-secondsTo1970, int64(ticks%ticksPerSecond)*nanosecondsTick).UTC()
}
