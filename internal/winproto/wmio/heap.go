package wmio

import (
	"fmt"
	"math"
	"strings"
	"unicode/utf16"
)

// heap is a Heap under construction ([MS-WMIO] 2.2.66). A reference is an offset in data.
type heap struct{ data []byte }

// reserve adds n zero bytes for an item that must precede the items that it refers to.
func (h *heap) reserve(n int) uint32 {
	ref := uint32(len(h.data))
	h.data = append(h.data, make([]byte, n)...)
	return ref
}

func (h *heap) put(ref uint32, item []byte) { copy(h.data[ref:], item) }

func (h *heap) addString(s string) uint32 {
	ref := uint32(len(h.data))
	h.data = appendString(h.data, s)
	return ref
}

func (h *heap) appendTo(b []byte) []byte {
	return append(le.AppendUint32(b, highBit|uint32(len(h.data))), h.data...)
}

// appendString appends an Encoded-String: in Latin-1 if possible, and otherwise in UTF-16.
func appendString(b []byte, s string) []byte {
	s, _, _ = strings.Cut(s, "\x00")
	start := len(b)
	b = append(b, 0)
	for _, r := range s {
		if r > 0xFF {
			b = append(b[:start], 1)
			for _, unit := range utf16.Encode([]rune(s)) {
				b = le.AppendUint16(b, unit)
			}
			return append(b, 0, 0)
		}
		b = append(b, byte(r))
	}
	return append(b, 0)
}

func (e *Encoder) addObject(h *heap, o *Object) uint32 {
	if o == nil {
		return nullRef
	}
	ref := uint32(len(h.data))
	h.data = e.object(o).appendSized(h.data)
	return ref
}

// putValue writes the EncodedValue of the named property or qualifier into slot, and adds to h
// what the value refers to.
func (e *Encoder) putValue(slot []byte, h *heap, name string, t Type, v any) {
	bits, ok := e.value(h, t, v)
	if !ok || t.size() == 0 {
		e.fail(fmt.Errorf("%s has the CIM type %d, but its value is a %T", name, t, v))
	}
	putBits(slot, bits)
}

func putBits(slot []byte, bits uint64) {
	for i := range slot {
		slot[i] = byte(bits >> (8 * i))
	}
}

// value returns the bits of an EncodedValue, and whether v belongs to the type t.
func (e *Encoder) value(h *heap, t Type, v any) (uint64, bool) {
	switch v := v.(type) {
	case nil:
		return nullRef, t.inHeap()
	case string:
		return uint64(h.addString(v)), t.isText()
	case *Object:
		return uint64(e.addObject(h, v)), t == Embedded
	case bool:
		if v {
			return 0xFFFF, t == Boolean
		}
		return 0, t == Boolean
	case int8:
		return uint64(v), t == Sint8
	case uint8:
		return uint64(v), t == Uint8
	case int16:
		return uint64(v), t == Sint16
	case uint16:
		return uint64(v), t == Uint16 || t == Char16
	case int32:
		return uint64(v), t == Sint32
	case uint32:
		return uint64(v), t == Uint32
	case int64:
		return uint64(v), t == Sint64
	case uint64:
		return v, t == Uint64
	case float32:
		return uint64(math.Float32bits(v)), t == Real32
	case float64:
		return math.Float64bits(v), t == Real64
	}
	return e.array(h, t, v)
}

func (e *Encoder) array(h *heap, t Type, v any) (uint64, bool) {
	switch v := v.(type) {
	case []string:
		return addArray(e, h, t, v)
	case []*Object:
		return addArray(e, h, t, v)
	case []bool:
		return addArray(e, h, t, v)
	case []int8:
		return addArray(e, h, t, v)
	case []uint8:
		return addArray(e, h, t, v)
	case []int16:
		return addArray(e, h, t, v)
	case []uint16:
		return addArray(e, h, t, v)
	case []int32:
		return addArray(e, h, t, v)
	case []uint32:
		return addArray(e, h, t, v)
	case []int64:
		return addArray(e, h, t, v)
	case []uint64:
		return addArray(e, h, t, v)
	case []float32:
		return addArray(e, h, t, v)
	case []float64:
		return addArray(e, h, t, v)
	}
	return 0, false
}

// addArray adds an Encoded-Array. Its strings or objects follow it directly, as they do on Windows:
// impacket reads them from there and ignores the references.
func addArray[T any](e *Encoder, h *heap, t Type, elements []T) (uint64, bool) {
	size := (t &^ Array).size()
	ref := h.reserve(4 + size*len(elements))
	le.PutUint32(h.data[ref:], uint32(len(elements)))
	for i, element := range elements {
		bits, ok := e.value(h, t&^Array, element)
		if !ok {
			return 0, false
		}
		putBits(h.data[int(ref)+4+i*size:][:size], bits)
	}
	return uint64(ref), t&Array != 0
}
