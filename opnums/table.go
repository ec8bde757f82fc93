package opnums

import (
	"fmt"
	"reflect"

	"clusd/clusdb/registry"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// numOps is one more than the highest opnum in use ([MS-CMRP] 6.2).
const numOps = 186

// op is one row of the method table. It serves both versions of the interface.
type op struct {
	opnum  uint16
	name   string
	access access
	shape  *shape
	frame  func() framed
	v2     *op   // the row for version 2, if that differs
	err    error // why the row is invalid
}

// do returns the row for a method. In and Out are its wire structs.
func do[In, Out any](opnum uint16, name string, a access, h func(*call, *In, *Out) error) op {
	sh, err := shapeOf(reflect.TypeFor[In](), reflect.TypeFor[Out]())
	return op{
		opnum: opnum, name: name, access: a, shape: sh, err: err,
		frame: func() framed { return &frame[In, Out]{h: h} },
	}
}

// table finds rows by opnum; a nil entry is a reserved opnum.
type table [numOps]*op

func newTable(lists ...[]op) (*table, error) {
	t := new(table)
	for _, list := range lists {
		for i := range list {
			o := &list[i]
			switch {
			case o.err != nil:
				return nil, fmt.Errorf("opnum %d %s: %w", o.opnum, o.name, o.err)
			case int(o.opnum) >= len(t):
				return nil, fmt.Errorf("opnum %d %s: out of range", o.opnum, o.name)
			case t[o.opnum] != nil:
				return nil, fmt.Errorf("opnum %d: both %s and %s", o.opnum, t[o.opnum].name, o.name)
			}
			t[o.opnum] = o
		}
	}
	return t, nil
}

// lastV2 is the highest opnum of version 2.
const lastV2 = 108

func (t *table) find(opnum, version uint16) *op {
	if int(opnum) >= len(t) || version == 2 && opnum > lastV2 {
		return nil
	}
	o := t[opnum]
	if version == 2 && o != nil && o.v2 != nil {
		return o.v2
	}
	return o
}

// framed is a call with its parameters, whatever their types.
type framed interface {
	base() *call
	request() any  // pointer to the In struct
	response() any // pointer to the Out struct
	handle() error
	reset() // zeroes the Out struct
}

// frame holds a call and its parameters in one allocation.
type frame[In, Out any] struct {
	call call
	in   In
	out  Out
	h    func(*call, *In, *Out) error
}

func (f *frame[In, Out]) base() *call { return &f.call }

func (f *frame[In, Out]) request() any { return &f.in }

func (f *frame[In, Out]) response() any { return &f.out }

func (f *frame[In, Out]) handle() error { return f.h(&f.call, &f.in, &f.out) }

func (f *frame[In, Out]) reset() { f.out = *new(Out) }

// shape describes a method's structs for the dispatcher. It is computed once for each row.
type shape struct {
	handles  []handleField // of the request, in order
	texts    []int         // the string fields of the request, for the audit log
	returned *handleField  // of the response, or nil
	status   int           // the index of the status field in the response
	echoes   []echo
}

// handleField is a context handle in a struct.
type handleField struct {
	field  int
	object reflect.Type // the type of object that it must refer to; nil allows any
}

// echo is a buffer size in the response that is not sent, because the client knows it. It is copied
// from the request. If array is not negative, that field is a conformant, non-varying array, which
// is sent in full even if it is not filled.
type echo struct {
	from, to, array int
}

// maxOut limits the size of a buffer that is sent in full whatever it holds. It is twice the size
// of the largest value.
const maxOut = 2 * registry.MaxValueSize

// maxSize is the largest size of a buffer on the wire (MAX_CLUSTER_CONTROL_CODE_BUFFER_SIZE,
// [MS-CMRP] 6.2).
const maxSize = 0x7fffffff

// objects maps each handle type to the type of its objects.
func objects() map[reflect.Type]reflect.Type {
	return map[reflect.Type]reflect.Type{
		reflect.TypeFor[wire.HCluster]():      reflect.TypeFor[*cluster](),
		reflect.TypeFor[wire.HNode]():         reflect.TypeFor[*node](),
		reflect.TypeFor[wire.HGroup]():        reflect.TypeFor[*group](),
		reflect.TypeFor[wire.HRes]():          reflect.TypeFor[*resource](),
		reflect.TypeFor[wire.HNetwork]():      reflect.TypeFor[*network](),
		reflect.TypeFor[wire.HNetInterface](): reflect.TypeFor[*netInterface](),
		reflect.TypeFor[wire.HGroupSet]():     reflect.TypeFor[*groupSet](),
		reflect.TypeFor[wire.HKey]():          reflect.TypeFor[*key](),
		reflect.TypeFor[wire.HNotify]():       reflect.TypeFor[*notifyPort](),
		reflect.TypeFor[wire.HBatchPort]():    reflect.TypeFor[*batchPort](),
		reflect.TypeFor[wire.HGeneric]():      nil,
	}
}

func shapeOf(in, out reflect.Type) (*shape, error) {
	sh := &shape{status: -1}
	known := objects()
	for i := range in.NumField() {
		object, ok := known[in.Field(i).Type]
		if isHandle(in.Field(i).Type) && !ok {
			return nil, fmt.Errorf("%s: no object for %s", in, in.Field(i).Type)
		}
		if ok {
			sh.handles = append(sh.handles, handleField{field: i, object: object})
		}
		if t := in.Field(i).Type; (t.Kind() == reflect.String || t == reflect.TypeFor[*string]()) && in.Field(i).Tag.Get("audit") != "-" {
			sh.texts = append(sh.texts, i)
		}
	}
	for i := range out.NumField() {
		f := out.Field(i)
		switch {
		case f.Tag.Get("ndr") == "status":
			sh.status = i
		case isHandle(f.Type):
			sh.returned = &handleField{field: i}
		case f.Tag.Get("ndr") == "-":
			from, ok := in.FieldByName(f.Name)
			if !ok {
				return nil, fmt.Errorf("%s: %s has no %s to echo", out, in, f.Name)
			}
			sh.echoes = append(sh.echoes, echo{from.Index[0], i, fixedArray(out, f.Name)})
		}
	}
	if sh.status < 0 || len(sh.handles) > maxHandles {
		return nil, fmt.Errorf("%s, %s: no status or too many handles", in, out)
	}
	return sh, nil
}

func isHandle(t reflect.Type) bool {
	return t.Kind() == reflect.Array && t.ConvertibleTo(reflect.TypeFor[ndr.Handle]())
}

// fixedArray finds the array whose length must be the field called size.
func fixedArray(t reflect.Type, size string) int {
	for i := range t.NumField() {
		if t.Field(i).Tag.Get("ndr") == "size="+size {
			return i
		}
	}
	return -1
}

func (h *handleField) get(v any) ndr.Handle {
	return *h.in(v)
}

func (h *handleField) set(v any, x ndr.Handle) { *h.in(v) = x }

func (h *handleField) in(v any) *ndr.Handle {
	p := reflect.ValueOf(v).Elem().Field(h.field).Addr()
	return p.Convert(reflect.TypeFor[*ndr.Handle]()).Interface().(*ndr.Handle)
}

func (h *handleField) fits(obj any) bool { return h.object == nil || reflect.TypeOf(obj) == h.object }

// guard rejects buffer sizes above maxSize, or above maxOut for a buffer that is sent in full.
func (sh *shape) guard(f framed) error {
	for _, e := range sh.echoes {
		limit := uint64(maxSize)
		if e.array >= 0 {
			limit = maxOut
		}
		if reflect.ValueOf(f.request()).Elem().Field(e.from).Uint() > limit {
			return msrpc.FaultNoMemory
		}
	}
	return nil
}

// finish sets the status and the buffer sizes of a response.
func (sh *shape) finish(f framed, code win32.Status) {
	out := reflect.ValueOf(f.response()).Elem()
	out.Field(sh.status).SetUint(uint64(code))
	for _, e := range sh.echoes {
		size := reflect.ValueOf(f.request()).Elem().Field(e.from).Uint()
		out.Field(e.to).SetUint(size)
		if e.array < 0 {
			continue
		}
		if a := out.Field(e.array); uint64(a.Len()) != size {
			full := make([]byte, size)
			copy(full, a.Bytes())
			a.SetBytes(full)
		}
	}
}
