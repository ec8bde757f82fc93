// Package ndr encodes and decodes the stubs of DCE/RPC calls in NDR 2.0 and NDR64 ([C706] chapter
// 14, [MS-RPCE] 2.2.5). One tagged Go struct describes each direction of a call; tags.go lists the
// tags.
//
// The package starts no goroutines and does no I/O. All functions may be called concurrently.
// Decoding never allocates more than a small multiple of the input size, whatever counts the input
// claims.
package ndr

import (
	"errors"
	"fmt"
	"reflect"
	"unsafe"
)

// Syntax is a transfer syntax.
type Syntax uint8

// The two transfer syntaxes that a Windows server offers.
const (
	NDR20 Syntax = iota
	NDR64
)

// Format says how a stub is laid out.
type Format struct {
	Syntax    Syntax
	BigEndian bool   // from the PDU's data representation label
	Version   uint16 // major version of the interface; picks fields tagged v2 or v3
}

// Handle is the wire form of a context handle ([C706] 14.3.12 ndr_context_handle): 4 bytes of
// attributes (0) and a UUID. It is opaque. In both syntaxes it has 20 bytes and is aligned to 4. It
// is always stored in little-endian order; a big-endian stub is converted.
type Handle [20]byte

// Uptr is a DWORD_PTR: 4 bytes in NDR, 8 in NDR64. Encoding a value over 32 bits in NDR is an
// error.
type Uptr uint64

// Enum is an IDL enum without v1_enum: 2 bytes in NDR, 4 in NDR64. In NDR values over 0x7FFF are an
// error.
type Enum uint32

var errNotPointer = errors.New("ndr: not a non-nil pointer to a struct")

// Append appends the stub of v, a pointer to a tagged struct, to dst. The
// fields of that struct are the parameters of a call in order, the return
// value last. Alignment is relative to the end of dst. On error it returns dst
// as it was.
//
// Strings must be valid UTF-8, and end at their first NUL as in C. Max counts
// are those of the size= fields, which must fit the slices.
func Append(dst []byte, f Format, v any) ([]byte, error) {
	p, n, err := parameters(f, v)
	if err != nil {
		return dst, err
	}
	e := encoder{b: dst, start: len(dst), big: f.BigEndian, wide: f.Syntax == NDR64}
	e.parameters(n, p)
	if e.err != nil {
		return dst, fmt.Errorf("ndr: encode %s: %w", n.typ, e.err)
	}
	return e.b, nil
}

// Decode reads a stub into v, a pointer to a zeroed tagged struct, and returns the number of bytes
// consumed. It applies the checks of target level 6.0 ([MS-RPCE] 3.1.1.5.3) except range. Decoded
// values never alias stub. After an error, v may be partly filled.
//
// Decoded strings are valid UTF-8 without NUL: an unpaired surrogate is an error.
func Decode(stub []byte, f Format, v any) (int, error) {
	p, n, err := parameters(f, v)
	if err != nil {
		return 0, err
	}
	d := decoder{b: stub, big: f.BigEndian, wide: f.Syntax == NDR64}
	d.parameters(n, p)
	if d.err != nil {
		return 0, fmt.Errorf("ndr: decode %s: %w", n.typ, d.err)
	}
	return min(d.off, len(stub)), nil
}

// Check returns an error unless the tags of the struct that v points to are valid for every syntax
// and version. It is meant for table tests over wire structs.
func Check(v any) error {
	t := reflect.TypeOf(v)
	if t == nil || t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return errNotPointer
	}
	return plansOf(t).err
}

// parameters returns what v points to and the plan of its type.
func parameters(f Format, v any) (unsafe.Pointer, *node, error) {
	t := reflect.TypeOf(v)
	if t == nil || t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return nil, nil, errNotPointer
	}
	p := reflect.ValueOf(v).UnsafePointer()
	if p == nil {
		return nil, nil, errNotPointer
	}
	s := plansOf(t)
	if s.err != nil {
		return nil, nil, s.err
	}
	if f.Syntax > NDR64 {
		return nil, nil, fmt.Errorf("ndr: syntax %d is neither NDR nor NDR64", f.Syntax)
	}
	return p, s.node[f.Syntax][edition(f.Version)], nil
}
