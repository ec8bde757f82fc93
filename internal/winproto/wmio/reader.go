package wmio

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf16"
)

var (
	errTruncated = errors.New("a length or reference points beyond its part")
	errShared    = errors.New("heap items are shared or overlap")
)

// decoder is the state of one call of Decode. After the first error, all reads return zeros.
type decoder struct {
	// budget is the number of bytes that may still be read. Heap items must not be shared ([MS-WMIO]
	// 2.2.66), so a valid encoding is read once. Without the budget, many references to one large
	// item would multiply memory and time.
	budget int
	depth  int
	err    error
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

// affords reports whether count items of the given size can still be read.
func (d *decoder) affords(count uint32, size int) bool {
	if uint64(count)*uint64(size) > uint64(d.budget) {
		d.fail(errShared)
	}
	return d.err == nil
}

// reader reads one part of the encoding from its start.
type reader struct {
	*decoder
	rest []byte
}

// part splits off the next n bytes without reading them.
func (r *reader) part(n uint64) reader {
	if n > uint64(len(r.rest)) {
		r.fail(errTruncated)
	}
	if r.err != nil {
		r.rest = nil
		return *r
	}
	part := reader{r.decoder, r.rest[:n]}
	r.rest = r.rest[n:]
	return part
}

// sizedPart splits off a part that begins with an EncodingLength, and skips that field.
func (r *reader) sizedPart() reader { return r.part(uint64(r.uint32()) - 4) }

func (r *reader) heap() reader { return r.part(uint64(r.uint32() &^ highBit)) }

// at returns a reader that starts at an offset in r.
func (r *reader) at(offset uint32) reader {
	tail := *r
	tail.part(uint64(offset))
	return tail
}

func (r *reader) more() bool { return r.err == nil && len(r.rest) > 0 }

// bits reads a little-endian number of size bytes.
func (r *reader) bits(size int) uint64 {
	data := r.part(uint64(size)).rest
	if !r.affords(1, size) {
		return 0
	}
	r.budget -= size
	var bits uint64
	for i, b := range data {
		bits |= uint64(b) << (8 * i)
	}
	return bits
}

func (r *reader) uint8() uint8   { return uint8(r.bits(1)) }
func (r *reader) uint16() uint16 { return uint16(r.bits(2)) }
func (r *reader) uint32() uint32 { return uint32(r.bits(4)) }

// string reads an Encoded-String. An unpaired surrogate becomes U+FFFD.
func (r *reader) string() string {
	switch flag := r.uint8(); flag {
	case 0:
		var s strings.Builder
		for c := r.uint8(); c != 0; c = r.uint8() {
			s.WriteRune(rune(c))
		}
		return s.String()
	case 1:
		var units []uint16
		for c := r.uint16(); c != 0; c = r.uint16() {
			units = append(units, c)
		}
		return string(utf16.Decode(units))
	default:
		r.fail(fmt.Errorf("a string has the invalid flag %#x", flag))
		return ""
	}
}

// stringAt resolves a reference into the heap r. The null reference gives "".
func (r *reader) stringAt(ref uint32) string {
	switch {
	case ref == nullRef:
		return ""
	case ref&highBit == 0:
		item := r.at(ref)
		return item.string()
	case int(ref&^highBit) < len(dictionary):
		return dictionary[ref&^highBit]
	}
	r.fail(fmt.Errorf("the dictionary has no entry %d", ref&^highBit))
	return ""
}

// objectAt resolves a reference into the heap r. The null reference and an empty block give nil.
func (r *reader) objectAt(ref uint32) *Object {
	if ref == nullRef {
		return nil
	}
	item := r.at(ref)
	block := item.part(uint64(item.uint32()))
	if !block.more() {
		return nil
	}
	return block.object()
}

// checkType returns t, and fails if it is not a CIM type.
func (d *decoder) checkType(t Type) Type {
	if t.size() == 0 {
		d.fail(fmt.Errorf("unknown CIM type %#x", uint32(t)))
	}
	return t
}

// value converts the bits of an EncodedValue. References point into the heap r.
func (r *reader) value(t Type, bits uint64) any {
	if t.inHeap() && bits == nullRef {
		return nil
	}
	switch t &^ Array { //nolint:exhaustive // Array is a flag
	case String, DateTime, Reference:
		return convert(r, t, bits, func(b uint64) string { return r.stringAt(uint32(b)) })
	case Embedded:
		v := convert(r, t, bits, func(b uint64) *Object { return r.objectAt(uint32(b)) })
		if o, ok := v.(*Object); ok && o == nil {
			return nil
		}
		return v
	case Boolean:
		return convert(r, t, bits, func(b uint64) bool { return b != 0 })
	case Sint8:
		return convert(r, t, bits, integer[int8])
	case Uint8:
		return convert(r, t, bits, integer[uint8])
	case Sint16:
		return convert(r, t, bits, integer[int16])
	case Uint16, Char16:
		return convert(r, t, bits, integer[uint16])
	case Sint32:
		return convert(r, t, bits, integer[int32])
	case Uint32:
		return convert(r, t, bits, integer[uint32])
	case Sint64:
		return convert(r, t, bits, integer[int64])
	case Uint64:
		return convert(r, t, bits, integer[uint64])
	case Real32:
		return convert(r, t, bits, func(b uint64) float32 { return math.Float32frombits(uint32(b)) })
	case Real64:
		return convert(r, t, bits, math.Float64frombits)
	default:
		return nil
	}
}

func integer[T int8 | uint8 | int16 | uint16 | int32 | uint32 | int64 | uint64](bits uint64) T {
	return T(bits)
}

// convert returns one T, or for an array type the []T that bits refers to in the heap.
func convert[T any](heap *reader, t Type, bits uint64, element func(uint64) T) any {
	if t&Array == 0 {
		return element(bits)
	}
	item := heap.at(uint32(bits))
	count, size := item.uint32(), (t &^ Array).size()
	item = item.part(uint64(count) * uint64(size))
	if !heap.affords(count, size) {
		return nil
	}
	// Pay for the array now, so that nested arrays cannot each claim the whole budget.
	heap.budget -= int(count) * size
	elements := make([]T, count)
	for i := range elements {
		heap.budget += size
		elements[i] = element(item.bits(size))
	}
	return elements
}
