package recorder

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/clusdb/registry"
	"clusd/internal/api/recording"
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// object is a JSON object.
type object = map[string]any

// describer turns the wire structs of one RPC call into JSON values.
type describer struct {
	iface   string
	policy  interfacePolicy
	request reflect.Value // the struct of the request; invalid if there is none
}

// parameters describes the struct that p points to. It returns nil for nil.
func (d *describer) parameters(p any) object {
	v := reflect.Indirect(reflect.ValueOf(p))
	if v.Kind() != reflect.Struct {
		return nil
	}
	return d.fields(v)
}

// fields describes the fields of a struct that are sent.
func (d *describer) fields(v reflect.Value) object {
	o := object{}
	for _, f := range reflect.VisibleFields(v.Type()) {
		if f.IsExported() && !f.Anonymous && f.Tag.Get("ndr") != "-" {
			o[f.Name] = d.value(v, f.Name, v.FieldByIndex(f.Index))
		}
	}
	return o
}

// value describes v, which is the field name of the struct parent, or an element of that field.
func (d *describer) value(parent reflect.Value, name string, v reflect.Value) any {
	if (v.Kind() == reflect.Pointer || v.Kind() == reflect.Slice) && v.IsNil() {
		return nil
	}
	v = reflect.Indirect(v)
	switch {
	case v.CanUint():
		return v.Uint()
	case v.CanInt():
		return v.Int()
	case v.Kind() == reflect.String:
		return d.text(name, v.String())
	case v.Kind() == reflect.Struct:
		return d.structure(name, v)
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Array:
		return d.list(parent, name, v)
	}
	return recording.Withheld
}

func (d *describer) text(name, text string) string {
	switch {
	case text == "", d.policy.texts.has(name):
		return text
	case d.policy.queries.has(name):
		return showQuery(text)
	}
	return recording.Withheld
}

// structure describes a struct. One with a String method, such as a counted string, is a text.
func (d *describer) structure(name string, v reflect.Value) any {
	p := reflect.New(v.Type()) // its method set has the methods of both receivers
	p.Elem().Set(v)
	switch s := p.Interface().(type) {
	case *uuid.UUID:
		return s.String()
	case fmt.Stringer:
		return d.text(name, s.String())
	}
	return d.fields(v)
}

// list describes a slice or an array. Elements of 8 and 16 bits may be text, so they are no numbers.
func (d *describer) list(parent reflect.Value, name string, v reflect.Value) any {
	handle := reflect.TypeFor[ndr.Handle]()
	switch element := v.Type().Elem().Kind(); {
	case v.Kind() == reflect.Array && v.CanConvert(handle):
		return handleName(v.Convert(handle).Interface().(ndr.Handle))
	case element == reflect.Uint8:
		data := make([]byte, v.Len())
		reflect.Copy(reflect.ValueOf(data), v)
		return d.bytes(parent, name, data)
	case element == reflect.Uint16 && d.policy.texts.has(name):
		data, _ := binary.Append(nil, binary.LittleEndian, v.Interface()) // numbers have a fixed size
		return texts(data)
	case element == reflect.Uint16:
		return recording.Buffer{Size: 2 * v.Len(), Withheld: v.Len() > 0}
	}
	list := make([]any, v.Len())
	for i := range list {
		list[i] = d.value(parent, name, v.Index(i))
	}
	return list
}

// HandlePrefix begins the name of a context handle.
const HandlePrefix = "handle:"

// handleName returns a name that identifies a context handle but cannot be used as one, or nil for
// the null handle.
func handleName(h ndr.Handle) any {
	if h == (ndr.Handle{}) {
		return nil
	}
	sum := sha256.Sum256(h[:])
	return HandlePrefix + hex.EncodeToString(sum[:6])
}

// bytes decodes the field name of parent.
func (d *describer) bytes(parent reflect.Value, name string, data []byte) recording.Buffer {
	isRegistry := d.iface == recording.ClusAPI || d.iface == "winreg"
	switch {
	case d.policy.bytes.has(name):
		return harmlessBytes(data)
	case isRegistry && name == "Data" && parent.FieldByName("Type").IsValid():
		return d.registryData(parent, data)
	case d.iface == recording.ClusAPI:
		return d.clusAPIBytes(parent, name, data)
	case d.iface == "winreg": // its only other bytes
		return descriptor(data)
	}
	return opaque(data)
}

// registryData decodes the data of a registry value. Its name is beside it or in the request. A
// response of ClusAPI has the client's whole buffer, of which only a part is used.
func (d *describer) registryData(parent reflect.Value, data []byte) recording.Buffer {
	name := ""
	for _, in := range []reflect.Value{d.request, parent} {
		for _, field := range []string{"ValueName", "Name"} {
			if f := fieldOf(in, field); f.IsValid() {
				name = fmt.Sprint(f.Interface())
			}
		}
	}
	for _, field := range []string{"Required", "TotalSize"} {
		if used, ok := numberOf(parent, field); ok && int(used) <= len(data) {
			data = data[:used]
		}
	}
	t, _ := numberOf(parent, "Type")
	return registryValue(name, registry.ValueType(t), data)
}

func (d *describer) clusAPIBytes(parent reflect.Value, name string, data []byte) recording.Buffer {
	code, _ := numberOf(d.request, "ControlCode")
	selections := []reflect.Type{reflect.TypeFor[wire.CreateGroupEnumIn](), reflect.TypeFor[wire.CreateResourceEnumIn]()}
	switch name {
	case "InBuffer":
		return controlBuffer(controlInputs, code, data)
	case "OutBuffer":
		return controlBuffer(controlOutputs, code, data)
	case "Data", "InData", "OutData":
		return batch(data)
	case "Descriptor":
		return descriptor(data)
	case "NodeList":
		return texts(data)
	case "Properties", "RoProperties":
		if slices.Contains(selections, parent.Type()) {
			return texts(data)
		}
	case "Buffer": // of a notification
		if len(data) == 4 { // a state
			return number(data)
		}
	}
	return propertyList(data)
}

// fieldOf returns the field of a struct without its pointer. The result is invalid if there is none.
func fieldOf(v reflect.Value, name string) reflect.Value {
	if !v.IsValid() {
		return v
	}
	return reflect.Indirect(v.FieldByName(name))
}

// numberOf returns a field that is a DWORD, and whether the struct has it.
func numberOf(v reflect.Value, name string) (uint32, bool) {
	f := fieldOf(v, name)
	if !f.CanUint() {
		return 0, false
	}
	return uint32(f.Uint()), true
}
