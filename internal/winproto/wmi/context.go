package wmi

import (
	"encoding/binary"
	"unicode/utf16"
)

// The VARIANT types in a context that need more than to be skipped ([MS-OAUT] 2.2.7).
const (
	vtNull    = 1
	vtString  = 8
	vtBool    = 11
	vtUnknown = 13
	vtArray   = 0x2000
)

// readContext calls visit for each property of an IWbemContextBuffer ([MS-WMI] 2.2.13.1), and
// reports whether the buffer is valid. A value is a bool, a string or a []string. Values of other
// types are nil.
func readContext(buffer []byte, visit func(name string, value any)) bool {
	r := contextReader{rest: buffer}
	r.take(16 * r.number(4)) // GUIDs
	for n := r.number(4); n > 0 && !r.failed; n-- {
		name := r.string()
		r.take(4) // flags
		if value := r.value(r.number(2)); !r.failed {
			visit(name, value)
		}
	}
	return !r.failed
}

// contextReader returns zeros after it has failed.
type contextReader struct {
	rest   []byte
	failed bool
}

func (r *contextReader) take(n uint64) []byte {
	if r.failed = r.failed || n > uint64(len(r.rest)); r.failed {
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *contextReader) number(size uint64) uint64 {
	var b [8]byte
	copy(b[:], r.take(size))
	return binary.LittleEndian.Uint64(b[:])
}

func (r *contextReader) string() string {
	data := r.take(2 * r.number(4))
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(data[2*i:])
	}
	return string(utf16.Decode(units))
}

// skipObject skips an EncodingUnit: its signature, its length and its block.
func (r *contextReader) skipObject() {
	r.take(4)
	r.take(r.number(4))
}

func (r *contextReader) value(vt uint64) any {
	switch {
	case vt&vtArray != 0:
		return r.array(vt &^ vtArray)
	case vt == vtString:
		return r.string()
	case vt == vtBool:
		return r.number(8)&0xFFFF != 0
	case vt == vtUnknown:
		r.skipObject()
	case vt != vtNull:
		r.take(8)
	}
	return nil
}

func (r *contextReader) array(vt uint64) any {
	count, size := r.number(4), r.number(4)
	switch vt {
	case vtString:
		list := []string{}
		for ; count > 0 && !r.failed; count-- {
			list = append(list, r.string())
		}
		return list
	case vtUnknown:
		for ; count > 0 && !r.failed; count-- {
			r.skipObject()
		}
	default:
		r.take(count * size)
	}
	return nil
}
