package shapes

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// success is the result of a call that has returned the status 0.
const success = "success"

func (r reply) result() string {
	switch {
	case r.fault != 0:
		return r.fault.Error()
	case r.out == nil:
		return "a response that cannot be decoded"
	case r.status != 0:
		return r.status.Error()
	}
	return success
}

// methodForm describes the response of a method that takes no control code: which of its pointers
// and handles are null, and which access it grants.
func methodForm(request, response any) string {
	var facts []string
	for field, value := range reflect.ValueOf(response).Elem().Fields() {
		nullable := value.Kind() == reflect.Pointer || value.Kind() == reflect.Array
		switch {
		case nullable && value.IsZero():
			facts = append(facts, "null "+field.Name)
		case field.Name == "GrantedAccess":
			facts = append(facts, fmt.Sprintf("granted access %#x", value.Uint()))
		case field.Name == "RPCStatus" && !value.IsZero():
			facts = append(facts, "an RPC status")
		}
		if list, ok := value.Interface().(*wire.EnumList); ok && list != nil && hasOtherType(request, list) {
			facts = append(facts, "entries of another type in "+field.Name)
		}
	}
	return strings.Join(facts, " and ")
}

// hasOtherType reports whether an entry of an enumeration lacks the type that was requested.
func hasOtherType(request any, list *wire.EnumList) bool {
	want := reflect.ValueOf(request).Elem().FieldByName("Type")
	return want.IsValid() && slices.ContainsFunc(list.Entries, func(e wire.EnumEntry) bool { return uint64(e.Type) != want.Uint() })
}

// decoder returns the shape of the output of a control code.
type decoder func(data []byte) shape

// size describes a number of bytes. It hides a large one, which could be the length of a value.
func size(n, limit int) string {
	if n > limit {
		return fmt.Sprintf("more than %d bytes", limit)
	}
	return fmt.Sprintf("%d bytes", n)
}

// The largest sizes that a shape has.
const (
	maxStructure = 64
	maxPadding   = 8
)

func fixedSize(data []byte) shape { return shape{form: size(len(data), maxStructure)} }

func anyData(data []byte) shape {
	if len(data) == 0 {
		return fixedSize(data)
	}
	return shape{form: "data"}
}

func oneString(data []byte) shape {
	_, n := proplist.Text(data)
	switch {
	case len(data) == 0:
		return fixedSize(data)
	case n == 0:
		return shape{form: "a string without a terminator"}
	}
	return shape{form: "a string", tail: size(len(data)-n, maxPadding)}
}

// list returns the shape of a list that has entries entries in data, followed by rest.
func list(form string, entries int, data, rest []byte) shape {
	if entries == 0 {
		return shape{form: form, empty: size(len(data), maxPadding)}
	}
	return shape{form: form, tail: size(len(rest), maxPadding)}
}

// stringList decodes strings that are values, such as the names of groups.
func stringList(data []byte) shape {
	s := nameList(data)
	s.properties = nil
	return s
}

// nameList decodes strings that are the names of properties.
func nameList(data []byte) shape {
	var names []property
	rest := data
	for len(rest) > 0 {
		name, n := proplist.Text(rest)
		if n == 0 {
			return shape{form: "a malformed list of strings"}
		}
		if name == "" {
			break
		}
		names, rest = append(names, property{name: name}), rest[n:]
	}
	s := list("a list of strings", len(names), data, rest)
	s.properties = names
	return s
}

// readValues reads a value list ([MS-CMRP] 2.2.3.10.1) with its end mark. Unlike package proplist,
// it accepts any syntax and size, because those are among the differences to find.
func readValues(b []byte) (values []proplist.Value, rest []byte, ok bool) {
	for len(b) >= 4 {
		syntax := proplist.Syntax(binary.LittleEndian.Uint32(b))
		if syntax == proplist.SyntaxEnd {
			return values, b[4:], true
		}
		if len(b) < 8 {
			break
		}
		length := uint64(binary.LittleEndian.Uint32(b[4:]))
		end := 8 + (length+3)&^3
		if end > uint64(len(b)) {
			break
		}
		values, b = append(values, proplist.Value{Syntax: syntax, Data: b[8 : 8+length]}), b[end:]
	}
	return nil, nil, false
}

func valueList(data []byte) shape {
	values, rest, ok := readValues(data)
	if !ok && len(data) > 0 {
		return shape{form: "a malformed value list"}
	}
	var syntaxes []string
	for _, v := range values {
		syntaxes = append(syntaxes, syntaxName(v.Syntax))
	}
	return list("the values ["+strings.Join(syntaxes, " ")+"]", len(values), data, rest)
}

// propertyList takes the type of each property from its first value. Further values are expanded
// forms, which a server may omit if they equal the first.
func propertyList(data []byte) shape {
	return readProperties(data, func(v proplist.Value) string { return syntaxName(v.Syntax) })
}

// formatList decodes a property list whose values are the formats of the properties.
func formatList(data []byte) shape {
	return readProperties(data, func(v proplist.Value) string {
		if v.Syntax != proplist.SyntaxWord || len(v.Data) < 2 {
			return "a format given as " + syntaxName(v.Syntax)
		}
		return syntaxName(listValue | proplist.Syntax(binary.LittleEndian.Uint16(v.Data)))
	})
}

func readProperties(data []byte, format func(proplist.Value) string) shape {
	const form = "a property list"
	malformed := shape{form: "a malformed property list"}
	if len(data) == 0 {
		return list(form, 0, data, nil)
	}
	if len(data) < 4 {
		return malformed
	}
	var properties []property
	rest := data[4:]
	for range binary.LittleEndian.Uint32(data) {
		values, after, ok := readValues(rest)
		if !ok || len(values) < 2 || values[0].Syntax != proplist.SyntaxName {
			return malformed
		}
		name, _ := proplist.Text(values[0].Data)
		properties, rest = append(properties, property{name, format(values[1])}), after
	}
	s := list(form, len(properties), data, rest)
	s.properties = properties
	return s
}

// listValue is CLUSPROP_TYPE_LIST_VALUE in the upper half of a syntax.
const listValue proplist.Syntax = 0x00010000

// formatNames has the names of CLUSTER_PROPERTY_FORMAT by number.
var formatNames = strings.Fields(`UNKNOWN BINARY DWORD SZ EXPAND_SZ MULTI_SZ ULARGE_INTEGER LONG
	EXPANDED_SZ SECURITY_DESCRIPTOR LARGE_INTEGER WORD FILETIME`)

// syntaxName hides a syntax with a large type or format, which could be bytes of a value.
func syntaxName(s proplist.Syntax) string {
	const smallHalves = 0x001f001f
	switch {
	case s >= listValue && s < listValue+proplist.Syntax(len(formatNames)):
		return formatNames[s-listValue]
	case s&^smallHalves == 0:
		return fmt.Sprintf("%#08x", uint32(s))
	}
	return "an unknown syntax"
}
