package ndr

import (
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"unsafe"
)

// decoder reads one stub. The first error is sticky: later reads return zero.
type decoder struct {
	b         []byte
	off       int
	owed      int // minimum wire size of referents that are allocated but not yet read
	big, wide bool
	err       error
	hoisted   uint64 // max count read before a conformant struct, until its array is reached
	full      []uint64
	fullSet   map[uint64]struct{} // replaces full when that grows long
}

func (d *decoder) fail(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf("byte %d: "+format, append([]any{d.off}, args...)...)
	}
}

// left returns the number of unread bytes that are not reserved for pending referents.
func (d *decoder) left() int { return len(d.b) - d.off - d.owed }

// take returns the next n bytes, which the caller must not keep, or nil after an error.
func (d *decoder) take(n, align int) []byte {
	off := (d.off + align - 1) &^ (align - 1)
	if d.err != nil || n > len(d.b)-off {
		d.fail("the stub ends")
		return nil
	}
	d.off = off + n
	return d.b[off:d.off]
}

// align skips padding without checking its contents. Padding at the end of the stub may be missing.
func (d *decoder) align(n int) { d.off = (d.off + n - 1) &^ (n - 1) }

func (d *decoder) uint16() uint16 {
	b := d.take(2, 2)
	switch {
	case b == nil:
		return 0
	case d.big:
		return binary.BigEndian.Uint16(b)
	}
	return binary.LittleEndian.Uint16(b)
}

func (d *decoder) uint32() uint32 {
	b := d.take(4, 4)
	switch {
	case b == nil:
		return 0
	case d.big:
		return binary.BigEndian.Uint32(b)
	}
	return binary.LittleEndian.Uint32(b)
}

func (d *decoder) uint64() uint64 {
	b := d.take(8, 8)
	switch {
	case b == nil:
		return 0
	case d.big:
		return binary.BigEndian.Uint64(b)
	}
	return binary.LittleEndian.Uint64(b)
}

// word reads a referent id or count.
func (d *decoder) word() uint64 {
	if d.wide {
		return d.uint64()
	}
	return uint64(d.uint32())
}

// count reads a max, offset or actual count.
func (d *decoder) count() uint64 {
	n := d.word()
	if n > math.MaxInt32 {
		d.fail("count %d", n)
		return 0
	}
	return n
}

func (d *decoder) parameters(n *node, p unsafe.Pointer) {
	for i := range n.fields {
		f := &n.fields[i]
		d.field(f, p, d.whole)
		if d.err != nil {
			return
		}
	}
}

// field reads one field of the struct at p and adds its name to an error.
func (d *decoder) field(f *field, p unsafe.Pointer, read func(*node, unsafe.Pointer)) {
	p = unsafe.Add(p, f.off)
	if f.verify {
		want := load(f.goLen, p)
		read(f.node, p)
		if got := load(f.goLen, p); got != want {
			d.fail("count is %d, the array has %d", got, want)
		}
	} else {
		read(f.node, p)
	}
	if d.err != nil {
		d.err = fmt.Errorf("%s: %w", f.name, d.err)
	}
}

// whole reads a parameter or a referent: first its inline part, then its deferred referents.
func (d *decoder) whole(n *node, p unsafe.Pointer) {
	if n.conformant {
		d.hoisted = d.count()
	}
	d.inPlace(n, p)
	if n.deep && d.err == nil {
		d.referents(n, p)
	}
}

func (d *decoder) inPlace(n *node, p unsafe.Pointer) {
	switch n.kind {
	case kindUint8:
		if b := d.take(1, 1); b != nil {
			*(*uint8)(p) = b[0]
		}
	case kindUint16:
		*(*uint16)(p) = d.uint16()
	case kindUint32:
		*(*uint32)(p) = d.uint32()
	case kindUint64:
		*(*uint64)(p) = d.uint64()
	case kindHandle:
		d.handle((*Handle)(p))
	case kindEnum16:
		x := d.uint16()
		if x > math.MaxInt16 {
			d.fail("enum %#x", x)
		}
		*(*uint32)(p) = uint32(x)
	case kindUptr32:
		*(*uint64)(p) = uint64(d.uint32())
	case kindStruct:
		d.align(n.align)
		for i := range n.fields {
			if d.field(&n.fields[i], p, d.inPlace); d.err != nil {
				return
			}
		}
		if d.wide && !n.conformant {
			d.align(n.align) // [MS-RPCE] 2.2.5.3.4.1
		}
	case kindArray:
		d.elements(n.elem, p, n.n)
	case kindSlice:
		d.slice(n, p)
	case kindString:
		d.text(n, p)
	case kindPointer:
		d.pointer(n, p)
	}
}

// handle reads a context handle and converts it to little endian.
func (d *decoder) handle(h *Handle) {
	b := d.take(len(h), 4)
	copy(h[:], b)
	if d.big {
		swapHandle(h)
	}
}

func swapHandle(h *Handle) {
	for _, part := range [...][2]int{{0, 4}, {4, 8}, {8, 10}, {10, 12}} {
		slices.Reverse(h[part[0]:part[1]])
	}
}

// elements reads n elements in place to memory at p.
func (d *decoder) elements(elem *node, p unsafe.Pointer, n int) {
	if elem.kind == kindUint8 {
		copy(unsafe.Slice((*byte)(p), n), d.take(n, 1))
		return
	}
	for i := range n {
		if d.inPlace(elem, unsafe.Add(p, uintptr(i)*elem.goLen)); d.err != nil {
			d.err = fmt.Errorf("[%d]: %w", i, d.err)
			return
		}
	}
}

// checkCount compares the wire count n with the count field r. It first sets the field if r.set is
// true.
func (d *decoder) checkCount(r *ref, p unsafe.Pointer, n uint64) {
	if r == nil {
		return
	}
	p = unsafe.Add(p, r.delta)
	if r.set {
		store(r.width, p, n)
	}
	if want := load(r.width, p); want != n {
		d.fail("count is %d, but %s is %d", n, r.name, want)
	}
}

// slice reads a conformant array, varying if it has a length, to the slice at p.
func (d *decoder) slice(n *node, p unsafe.Pointer) {
	size := d.hoisted
	switch {
	case !n.hoisted:
		size = d.count()
	case d.wide:
		d.align(n.align) // padding follows the last non-conformant field
	}
	length := size
	if n.length != nil {
		if offset := d.word(); offset != 0 {
			d.fail("offset %d", offset)
		}
		if length = d.count(); length > size {
			d.fail("%d of %d elements", length, size)
		}
		d.checkCount(n.length, p, length)
	}
	d.checkCount(n.size, p, size)
	if length > uint64(max(0, d.left())/n.elem.minSize) {
		d.fail("%d elements of at least %d bytes, but %d bytes are left", length, n.elem.minSize, d.left())
	}
	if d.err != nil || length == 0 {
		return
	}
	v := reflect.NewAt(n.typ, p).Elem()
	v.SetZero()
	v.Grow(int(length))
	v.SetLen(int(length))
	d.elements(n.elem, v.UnsafePointer(), int(length))
}

// text reads a string to p.
func (d *decoder) text(n *node, p unsafe.Pointer) {
	capacity := uint64(n.n)
	if capacity == 0 {
		capacity = d.count()
		d.checkCount(n.size, p, capacity)
	}
	if offset := d.word(); offset != 0 {
		d.fail("offset %d", offset)
	}
	units := d.count()
	if units > capacity || units == 0 {
		d.fail("string of %d characters does not fit max count %d", units, capacity)
		return
	}
	var s string
	var err error
	if n.ascii {
		s, err = fromLatin1(d.take(int(units), 1))
	} else {
		s, err = fromUTF16(d.take(2*int(units), 2), d.big)
	}
	if err != nil && d.err == nil {
		d.fail("%w", err)
	}
	*(*string)(p) = s
}

// pendingText and pendingSlice are placeholders. They mark a string or slice whose pointer was not
// NULL until its referent is read.
const pendingText = "\x00"

var pendingSlice = make([]struct{}, 0)

// pointer reads the inline part of a pointer, its referent ID.
func (d *decoder) pointer(n *node, p unsafe.Pointer) {
	id := d.word()
	if id == 0 || d.err != nil {
		return
	}
	if n.full && d.repeated(id) {
		d.fail("referent id %#x repeats", id)
		return
	}
	switch {
	case n.indirect:
		if d.owed += n.elem.minSize; d.left() < 0 {
			d.fail("the stub ends before the referent")
			return
		}
		*(*unsafe.Pointer)(p) = reflect.New(n.elem.typ).UnsafePointer()
	case n.elem.kind == kindString:
		*(*string)(p) = pendingText
	default:
		*(*[]struct{})(p) = pendingSlice
	}
}

// repeated records the referent ID of a full pointer and reports whether it occurred before.
func (d *decoder) repeated(id uint64) bool {
	const long = 16
	if d.fullSet == nil {
		if slices.Contains(d.full, id) {
			return true
		}
		if d.full = append(d.full, id); len(d.full) == long {
			d.fullSet = make(map[uint64]struct{})
			for _, x := range d.full {
				d.fullSet[x] = struct{}{}
			}
		}
		return false
	}
	_, ok := d.fullSet[id]
	d.fullSet[id] = struct{}{}
	return ok
}

// referents reads what the pointers in n point to: left to right, each with its own referents.
func (d *decoder) referents(n *node, p unsafe.Pointer) {
	switch n.kind {
	case kindStruct:
		for i := range n.fields {
			f := &n.fields[i]
			if !f.deep {
				continue
			}
			if d.field(f, p, d.referents); d.err != nil {
				return
			}
		}
	case kindArray:
		d.elementReferents(n.elem, p, n.n)
	case kindSlice:
		s := *(*[]struct{})(p)
		d.elementReferents(n.elem, unsafe.Pointer(unsafe.SliceData(s)), len(s))
	case kindPointer:
		d.referent(n, p)
	case kindUint8, kindUint16, kindUint32, kindUint64, kindHandle, kindEnum16, kindUptr32, kindString:
	}
}

func (d *decoder) elementReferents(elem *node, p unsafe.Pointer, n int) {
	for i := range n {
		if d.referents(elem, unsafe.Add(p, uintptr(i)*elem.goLen)); d.err != nil {
			d.err = fmt.Errorf("[%d]: %w", i, d.err)
			return
		}
	}
}

func (d *decoder) referent(n *node, p unsafe.Pointer) {
	switch {
	case n.indirect:
		if q := *(*unsafe.Pointer)(p); q != nil {
			d.owed -= n.elem.minSize
			d.whole(n.elem, q)
		}
		return
	case n.elem.kind == kindString && *(*string)(p) != "", n.elem.kind == kindSlice && *(*[]struct{})(p) != nil:
		d.whole(n.elem, p)
		return
	}
	d.checkCount(n.elem.size, p, 0)
	d.checkCount(n.elem.length, p, 0)
}

// load reads a count field of width bytes.
func load(width uintptr, p unsafe.Pointer) uint64 {
	switch width {
	case 1:
		return uint64(*(*uint8)(p))
	case 2:
		return uint64(*(*uint16)(p))
	case 4:
		return uint64(*(*uint32)(p))
	default:
		return *(*uint64)(p)
	}
}

// store writes a count field. The caller detects truncation by loading the field again.
func store(width uintptr, p unsafe.Pointer, n uint64) {
	switch width {
	case 1:
		*(*uint8)(p) = uint8(n)
	case 2:
		*(*uint16)(p) = uint16(n)
	case 4:
		*(*uint32)(p) = uint32(n)
	default:
		*(*uint64)(p) = n
	}
}
