package ndr

import (
	"encoding/binary"
	"fmt"
	"math"
	"unsafe"
)

// encoder appends one stub. The first error is sticky.
type encoder struct {
	b         []byte
	start     int // where the stub begins in b
	ids       uint32
	big, wide bool
	err       error
}

func (e *encoder) fail(format string, args ...any) {
	if e.err == nil {
		e.err = fmt.Errorf(format, args...)
	}
}

func (e *encoder) align(n int) {
	const zeroes = "\x00\x00\x00\x00\x00\x00\x00"
	e.b = append(e.b, zeroes[:-(len(e.b)-e.start)&(n-1)]...)
}

func (e *encoder) uint16(x uint16) {
	e.align(2)
	if e.big {
		e.b = binary.BigEndian.AppendUint16(e.b, x)
	} else {
		e.b = binary.LittleEndian.AppendUint16(e.b, x)
	}
}

func (e *encoder) uint32(x uint32) {
	e.align(4)
	if e.big {
		e.b = binary.BigEndian.AppendUint32(e.b, x)
	} else {
		e.b = binary.LittleEndian.AppendUint32(e.b, x)
	}
}

func (e *encoder) uint64(x uint64) {
	e.align(8)
	if e.big {
		e.b = binary.BigEndian.AppendUint64(e.b, x)
	} else {
		e.b = binary.LittleEndian.AppendUint64(e.b, x)
	}
}

// word writes a referent id or count.
func (e *encoder) word(n uint64) {
	if e.wide {
		e.uint64(n)
	} else {
		e.uint32(uint32(n))
	}
}

func (e *encoder) parameters(n *node, p unsafe.Pointer) {
	for i := range n.fields {
		f := &n.fields[i]
		if e.whole(f.node, unsafe.Add(p, f.off)); e.err != nil {
			e.err = fmt.Errorf("%s: %w", f.name, e.err)
			return
		}
	}
}

// whole writes a parameter or a referent: first its inline part, then its deferred referents.
func (e *encoder) whole(n *node, p unsafe.Pointer) {
	if n.conformant {
		e.word(maxCount(n, p))
	}
	e.inPlace(n, p)
	if n.deep && e.err == nil {
		e.referents(n, p)
	}
}

// maxCount returns the max count of the array that ends the conformant struct n.
func maxCount(n *node, p unsafe.Pointer) uint64 {
	for n.conformant {
		f := &n.fields[len(n.fields)-1]
		n, p = f.node, unsafe.Add(p, f.off)
	}
	return load(n.size.width, unsafe.Add(p, n.size.delta))
}

func (e *encoder) inPlace(n *node, p unsafe.Pointer) {
	switch n.kind {
	case kindUint8:
		e.b = append(e.b, *(*uint8)(p))
	case kindUint16:
		e.uint16(*(*uint16)(p))
	case kindUint32:
		e.uint32(*(*uint32)(p))
	case kindUint64:
		e.uint64(*(*uint64)(p))
	case kindHandle:
		h := *(*Handle)(p)
		if e.big {
			swapHandle(&h)
		}
		e.align(4)
		e.b = append(e.b, h[:]...)
	case kindEnum16:
		x := *(*uint32)(p)
		if x > math.MaxInt16 {
			e.fail("enum %#x does not fit", x)
		}
		e.uint16(uint16(x))
	case kindUptr32:
		x := *(*uint64)(p)
		if x > math.MaxUint32 {
			e.fail("%#x does not fit in 32 bits", x)
		}
		e.uint32(uint32(x))
	case kindStruct:
		e.align(n.align)
		for i := range n.fields {
			f := &n.fields[i]
			if e.inPlace(f.node, unsafe.Add(p, f.off)); e.err != nil {
				e.err = fmt.Errorf("%s: %w", f.name, e.err)
				return
			}
		}
		if e.wide && !n.conformant {
			e.align(n.align) // [MS-RPCE] 2.2.5.3.4.1
		}
	case kindArray:
		e.elements(n.elem, p, n.n)
	case kindSlice:
		e.slice(n, p)
	case kindString:
		e.text(n, p)
	case kindPointer:
		e.pointer(n, p)
	}
}

// elements writes the n elements at p in place.
func (e *encoder) elements(elem *node, p unsafe.Pointer, n int) {
	if elem.kind == kindUint8 {
		e.b = append(e.b, unsafe.Slice((*byte)(p), n)...)
		return
	}
	for i := range n {
		if e.inPlace(elem, unsafe.Add(p, uintptr(i)*elem.goLen)); e.err != nil {
			e.err = fmt.Errorf("[%d]: %w", i, e.err)
			return
		}
	}
}

// checkCount fails unless n equals the count field r.
func (e *encoder) checkCount(r *ref, p unsafe.Pointer, n int) {
	if want := load(r.width, unsafe.Add(p, r.delta)); want != uint64(n) {
		e.fail("has %d elements, but %s is %d", n, r.name, want)
	}
}

// slice writes the conformant array at p, varying if it has a length.
func (e *encoder) slice(n *node, p unsafe.Pointer) {
	s := *(*[]struct{})(p)
	size := load(n.size.width, unsafe.Add(p, n.size.delta))
	if size > math.MaxInt32 {
		e.fail("%s is %d", n.size.name, size)
	}
	switch {
	case !n.hoisted:
		e.word(size)
	case e.wide:
		e.align(n.align) // padding follows the last non-conformant field
	}
	if n.length == nil {
		e.checkCount(n.size, p, len(s))
	} else {
		e.checkCount(n.length, p, len(s))
		if uint64(len(s)) > size {
			e.fail("has %d elements, but %s is %d", len(s), n.size.name, size)
		}
		e.word(0)
		e.word(uint64(len(s)))
	}
	if e.err == nil && len(s) > 0 {
		e.elements(n.elem, unsafe.Pointer(unsafe.SliceData(s)), len(s))
	}
}

// text writes the string at p; its counts are known only after it is written.
func (e *encoder) text(n *node, p unsafe.Pointer) {
	e.word(0)
	first := len(e.b)
	e.word(0)
	if n.n == 0 {
		e.word(0)
	}
	body := len(e.b)
	s := untilNUL(*(*string)(p))
	var err error
	if n.ascii {
		e.b, err = appendLatin1(e.b, s)
	} else {
		e.b, err = appendUTF16(e.b, s, e.big)
	}
	if err != nil {
		e.fail("%w", err)
	}
	units := uint64(len(e.b) - body)
	if !n.ascii {
		units /= 2
	}
	capacity := units
	switch {
	case n.size != nil:
		capacity = load(n.size.width, unsafe.Add(p, n.size.delta))
	case n.n > 0:
		capacity = uint64(n.n)
	}
	if units > capacity || capacity > math.MaxInt32 {
		e.fail("string of %d characters does not fit max count %d", units, capacity)
	}
	if n.n == 0 {
		e.patch(first, capacity)
	}
	e.patch(body, units)
}

// patch writes the word that ends at offset end of the buffer.
func (e *encoder) patch(end int, n uint64) {
	all := e.b
	if e.b = all[:end-4]; e.wide {
		e.b = all[:end-8]
	}
	e.word(n)
	e.b = all
}

// pointer writes the inline part of a pointer, with the same referent IDs as Windows.
func (e *encoder) pointer(n *node, p unsafe.Pointer) {
	switch {
	case n.indirect && *(*unsafe.Pointer)(p) == nil, n.elem.kind == kindSlice && *(*[]struct{})(p) == nil:
		e.word(0)
	default:
		e.word(uint64(0x00020000 + 4*e.ids))
		e.ids++
	}
}

// referents writes what the pointers in n point to: left to right, each with its own referents.
func (e *encoder) referents(n *node, p unsafe.Pointer) {
	switch n.kind {
	case kindStruct:
		for i := range n.fields {
			f := &n.fields[i]
			if !f.deep {
				continue
			}
			if e.referents(f.node, unsafe.Add(p, f.off)); e.err != nil {
				e.err = fmt.Errorf("%s: %w", f.name, e.err)
				return
			}
		}
	case kindArray:
		e.elementReferents(n.elem, p, n.n)
	case kindSlice:
		s := *(*[]struct{})(p)
		e.elementReferents(n.elem, unsafe.Pointer(unsafe.SliceData(s)), len(s))
	case kindPointer:
		e.referent(n, p)
	case kindUint8, kindUint16, kindUint32, kindUint64, kindHandle, kindEnum16, kindUptr32, kindString:
	}
}

func (e *encoder) elementReferents(elem *node, p unsafe.Pointer, n int) {
	for i := range n {
		if e.referents(elem, unsafe.Add(p, uintptr(i)*elem.goLen)); e.err != nil {
			e.err = fmt.Errorf("[%d]: %w", i, e.err)
			return
		}
	}
}

func (e *encoder) referent(n *node, p unsafe.Pointer) {
	if n.indirect {
		if q := *(*unsafe.Pointer)(p); q != nil {
			e.whole(n.elem, q)
		}
		return
	}
	if n.elem.kind == kindString || *(*[]struct{})(p) != nil {
		e.whole(n.elem, p)
		return
	}
	e.checkCount(n.elem.size, p, 0)
	if n.elem.length != nil {
		e.checkCount(n.elem.length, p, 0)
	}
}
