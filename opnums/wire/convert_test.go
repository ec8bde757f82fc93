package wire

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"

	"clusd/msrpc/ndr"

	"github.com/oiweiwei/go-msrpc/msrpc/dcetypes"
	"github.com/oiweiwei/go-msrpc/msrpc/dtyp"
	reference "github.com/oiweiwei/go-msrpc/ndr"
	"pgregory.net/rapid"
)

// converter converts our structs to go-msrpc's, matching fields by position.
type converter struct {
	version uint16
	null    bool // make "" behind unique pointers NULL
}

func (c converter) convert(t *rapid.T, ours any, theirs reflect.Type) reference.Marshaler {
	dst := reflect.New(theirs)
	if err := c.structure(dst.Elem(), reflect.ValueOf(ours).Elem()); err != nil {
		t.Fatalf("%T to %s: %v", ours, theirs, err)
	}
	return dst.Interface().(reference.Marshaler)
}

func (c converter) structure(dst, src reflect.Value) error {
	from, to, err := pairs(src.Type(), dst.Type(), c.version)
	if err != nil {
		return err
	}
	for i := range from {
		ours, theirs := src.Type().Field(from[i]), dst.Type().Field(to[i])
		if err := c.value(dst.Field(to[i]), src.Field(from[i]), tagOf(ours).unique); err != nil {
			return fmt.Errorf("%s: %w", ours.Name, err)
		}
		if theirs.Type.Kind() == reflect.String && !strings.Contains(theirs.Tag.Get("idl"), ";string") {
			dst.Field(to[i]).SetString(src.Field(from[i]).String() + "\x00")
		}
	}
	return nil
}

// pairs returns the indexes of corresponding fields in our struct and theirs.
func pairs(ours, theirs reflect.Type, version uint16) (from, to []int, err error) {
	var offWire []int
	for i := range ours.NumField() {
		switch f := ours.Field(i); {
		case tagOf(f).absent(version), f.Name == "Reserved":
		case tagOf(f).skip: // their struct starts with the request fields that it needs
			offWire = append(offWire, i)
		default:
			from = append(from, i)
		}
	}
	from = append(offWire, from...)
	for i := range theirs.NumField() {
		if theirs.Field(i).Name != "_" { // a reserved field
			to = append(to, i)
		}
	}
	if len(from) != len(to) {
		return nil, nil, fmt.Errorf("%s has %d fields, %s %d", theirs, len(to), ours, len(from))
	}
	return from, to, nil
}

func (c converter) value(dst, src reflect.Value, unique bool) error {
	if src.Kind() == reflect.Pointer {
		if src.IsNil() {
			return nil
		}
		src = src.Elem()
	}
	if dst.Kind() == reflect.Pointer {
		dst.Set(reflect.New(dst.Type().Elem()))
		dst = dst.Elem()
	}
	switch {
	case src.Kind() == reflect.Array && dst.CanConvert(reflect.TypeFor[dcetypes.ContextHandle]()):
		h := src.Convert(reflect.TypeFor[ndr.Handle]()).Interface().(ndr.Handle)
		dst.Set(reflect.ValueOf(contextHandle(h)).Convert(dst.Type()))
	case src.Kind() == reflect.Struct && dst.Kind() == reflect.Struct:
		return c.structure(dst, src)
	case src.CanUint() && dst.CanUint():
		dst.SetUint(src.Uint())
	case src.CanUint() && dst.CanInt():
		dst.SetInt(int64(src.Uint()) << (64 - dst.Type().Bits()) >> (64 - dst.Type().Bits()))
	case src.CanInt() && dst.CanInt():
		dst.SetInt(src.Int())
	case src.CanUint() && dst.Kind() == reflect.Bool:
		dst.SetBool(src.Uint() != 0)
	case src.Kind() == reflect.String && dst.Kind() == reflect.String:
		dst.SetString(src.String())
		if src.Len() == 0 && unique && !c.null {
			dst.SetString(reference.ZeroString)
		}
	case src.Kind() == reflect.Slice && dst.Kind() == reflect.Slice:
		return c.slice(dst, src)
	default:
		return fmt.Errorf("%s is no %s", src.Type(), dst.Type())
	}
	return nil
}

func (c converter) slice(dst, src reflect.Value) error {
	if src.IsNil() {
		return nil
	}
	if units, ok := src.Interface().([]uint16); ok {
		dst.Set(reflect.ValueOf(multiSZ(units)))
		return nil
	}
	dst.Set(reflect.MakeSlice(dst.Type(), src.Len(), src.Len()))
	for i := range src.Len() {
		if err := c.value(dst.Index(i), src.Index(i), true); err != nil {
			return fmt.Errorf("[%d]: %w", i, err)
		}
	}
	return nil
}

// multiSZ splits an ASCII MULTI_SZ.
func multiSZ(units []uint16) []string {
	var text strings.Builder
	for _, u := range units {
		text.WriteByte(byte(u))
	}
	list := []string{}
	for s := range strings.SplitSeq(strings.TrimRight(text.String(), "\x00"), "\x00") {
		if s != "" {
			list = append(list, s)
		}
	}
	return list
}

func contextHandle(h ndr.Handle) dcetypes.ContextHandle {
	return dcetypes.ContextHandle{
		Attributes: binary.LittleEndian.Uint32(h[:]),
		UUID: &dtyp.GUID{
			Data1: binary.LittleEndian.Uint32(h[4:]),
			Data2: binary.LittleEndian.Uint16(h[8:]),
			Data3: binary.LittleEndian.Uint16(h[10:]),
			Data4: h[12:],
		},
	}
}
