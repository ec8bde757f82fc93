package registry

import (
	"encoding/binary"
	"fmt"
	"time"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/store"
)

// Badger keys begin with one byte for the key space. Ids and counters are big-endian, so that they
// sort.
//
//	c parent name       -> id of the sub-key      (name folded)
//	i id                -> info
//	v id name           -> value                  (name folded)
//	w id name           -> rest of a long value's data
//	o id seq            -> folded name: the values in order of creation
//	h slot              -> history record
//	n incarnation       -> session
//	x name              -> volatile record: index of its last change, data
//	y name              -> hidden record that stays: index of its last change, data
//	l                   -> lease state
//	k                   -> counters
//	m                   -> mark; the only record that differs between copies
const (
	spaceChild    = 'c'
	spaceInfo     = 'i'
	spaceValue    = 'v'
	spaceRest     = 'w'
	spaceOrder    = 'o'
	spaceHistory  = 'h'
	spaceSession  = 'n'
	spaceVolatile = 'x'
	spaceHidden   = 'y'
	spaceLease    = 'l'
	spaceCounters = 'k'
)

// recordKey begins a Badger key, with room for a name.
func recordKey(space byte, n uint64, name int) []byte {
	k := make([]byte, 9, 9+name)
	k[0] = space
	binary.BigEndian.PutUint64(k[1:], n)
	return k
}

// info is the record of a key.
type info struct {
	parent          KeyID
	lastWrite       int64  // Unix nanoseconds
	mod             uint64 // index of the last change of the key, its values or its list of sub-keys
	secMod          uint64 // index of the last change of the descriptor
	nextSeq         uint64 // sequence of the next value
	subKeys         uint32
	values          uint32
	maxNameLen      uint32
	maxValueNameLen uint32
	maxValueLen     uint32
	depth           uint16
	name            string
	security        []byte
}

const infoFixed = 1 + 5*8 + 5*4 + 2 + 2

func (n *info) encode() []byte {
	b := make([]byte, 0, infoFixed+len(n.name)+len(n.security))
	b = append(b, store.RecordFormat)
	le := binary.LittleEndian
	b = le.AppendUint64(b, uint64(n.parent))
	b = le.AppendUint64(b, uint64(n.lastWrite))
	b = le.AppendUint64(b, n.mod)
	b = le.AppendUint64(b, n.secMod)
	b = le.AppendUint64(b, n.nextSeq)
	for _, v := range [...]uint32{n.subKeys, n.values, n.maxNameLen, n.maxValueNameLen, n.maxValueLen} {
		b = le.AppendUint32(b, v)
	}
	b = le.AppendUint16(b, n.depth)
	b = le.AppendUint16(b, uint16(len(n.name)))
	b = append(b, n.name...)
	return append(b, n.security...)
}

func (n *info) decode(b []byte) error {
	if len(b) < infoFixed || b[0] != store.RecordFormat {
		return fmt.Errorf("%w: key record of %d bytes", dberr.ErrDamaged, len(b))
	}
	le := binary.LittleEndian
	n.parent = KeyID(le.Uint64(b[1:]))
	n.lastWrite = int64(le.Uint64(b[9:]))
	n.mod = le.Uint64(b[17:])
	n.secMod = le.Uint64(b[25:])
	n.nextSeq = le.Uint64(b[33:])
	for i, p := range [...]*uint32{&n.subKeys, &n.values, &n.maxNameLen, &n.maxValueNameLen, &n.maxValueLen} {
		*p = le.Uint32(b[41+4*i:])
	}
	n.depth = le.Uint16(b[61:])
	end := infoFixed + int(le.Uint16(b[63:]))
	if len(b) < end {
		return fmt.Errorf("%w: key record of %d bytes", dberr.ErrDamaged, len(b))
	}
	n.name = string(b[infoFixed:end])
	n.security = b[end:]
	return nil
}

func (n *info) keyInfo(id KeyID) KeyInfo {
	k := KeyInfo{
		ID: id, Parent: n.parent, Name: n.name, LastWrite: time.Unix(0, n.lastWrite), Changed: n.mod,
		SubKeys: n.subKeys, Values: n.values,
		MaxNameLen: n.maxNameLen, MaxValueNameLen: n.maxValueNameLen, MaxValueLen: n.maxValueLen,
	}
	if len(n.security) > 0 {
		k.Security = n.security
	}
	return k
}

// value is the record of a value. Badger keeps only records below 1 MiB in its tree, so data beyond
// HeadDataSize bytes is in a second record.
type value struct {
	mod  uint64 // index of the last change
	seq  uint64 // place in the order of creation
	typ  ValueType
	size uint32 // bytes of the whole data
	name string
	data []byte
}

// Sizes of a value record: its fixed part, and the data that it holds at most.
const (
	valueFixed   = 1 + 2*8 + 2*4 + 4
	HeadDataSize = 1 << 19
)

// encode returns the record, and the rest of long data.
func (v *value) encode() (head, rest []byte) {
	data := v.data
	if len(data) > HeadDataSize {
		data, rest = data[:HeadDataSize], data[HeadDataSize:]
	}
	b := make([]byte, 0, valueFixed+len(v.name)+len(data))
	b = append(b, store.RecordFormat)
	le := binary.LittleEndian
	b = le.AppendUint64(b, v.mod)
	b = le.AppendUint64(b, v.seq)
	b = le.AppendUint32(b, uint32(v.typ))
	b = le.AppendUint32(b, uint32(len(v.data)))
	b = le.AppendUint32(b, uint32(len(v.name)))
	b = append(b, v.name...)
	return append(b, data...), rest
}

// decode leaves v.data short of v.size when there is a second record. v aliases b.
func (v *value) decode(b []byte) error {
	if len(b) < valueFixed || b[0] != store.RecordFormat {
		return fmt.Errorf("%w: value record of %d bytes", dberr.ErrDamaged, len(b))
	}
	le := binary.LittleEndian
	v.mod = le.Uint64(b[1:])
	v.seq = le.Uint64(b[9:])
	v.typ = ValueType(le.Uint32(b[17:]))
	v.size = le.Uint32(b[21:])
	end := uint64(valueFixed) + uint64(le.Uint32(b[25:]))
	if uint64(len(b)) < end {
		return fmt.Errorf("%w: value record of %d bytes", dberr.ErrDamaged, len(b))
	}
	v.name = string(b[valueFixed:end])
	v.data = b[end:len(b):len(b)]
	return nil
}
