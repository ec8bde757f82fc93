package mscluster

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"
	"unicode"

	"clusd/clusdb/registry"
	"clusd/internal/winproto/cim"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// This file converts between ClusAPI's properties and CIM values.

// identifier returns a name that is valid in CIM and XML. Other characters become underscores.
func identifier(name string) string {
	name = strings.Map(func(r rune) rune {
		if r < 0x80 && unicode.IsDigit(r) || unicode.IsLetter(r) && (r < 0x80 || 0xc0 <= r && r < 0xd800) {
			return r
		}
		return '_'
	}, name)
	if name == "" || name[0] == '_' || unicode.IsDigit(rune(name[0])) { // WMI reserves leading underscores
		return "P" + name
	}
	return name
}

// typeOfSyntax returns the CIM type that holds the values of a syntax.
func typeOfSyntax(s proplist.Syntax) cim.Type {
	switch s { //nolint:exhaustive // the others are bytes
	case proplist.SyntaxDWord:
		return cim.Uint32
	case proplist.SyntaxLong:
		return cim.Sint32
	case proplist.SyntaxULarge:
		return cim.Uint64
	case proplist.SyntaxLarge:
		return cim.Sint64
	case proplist.SyntaxWord:
		return cim.Uint16
	case proplist.SyntaxFileTime:
		return cim.DateTime
	case proplist.SyntaxSZ, proplist.SyntaxExpandSZ:
		return cim.String
	case proplist.SyntaxMultiSZ:
		return cim.String | cim.Array
	}
	return cim.Uint8 | cim.Array
}

// decode returns a property's value as the given type, or nil if the type cannot hold it.
func decode(v proplist.Value, t cim.Type) cim.Value {
	natural := typeOfSyntax(v.Syntax)
	var out cim.Value
	switch n := property.Number(v.Data); {
	case natural == cim.String:
		out = registry.DecodeSZ(v.Data)
	case natural == cim.String|cim.Array:
		out = append([]string{}, registry.DecodeMultiSZ(v.Data)...)
	case natural.IsArray():
		out = append([]byte{}, v.Data...)
	case natural == cim.DateTime:
		const epoch, lastYear = 11644473600, 9999 // seconds from 1601 to 1970
		if at := time.Unix(int64(n/1e7)-epoch, int64(n%1e7)*100).UTC(); at.Year() <= lastYear {
			out = cim.FormatDateTime(at)
		}
	case t == cim.Boolean:
		out = n != 0
	case t == cim.Uint32:
		out = uint32(n)
	case t == cim.Sint32:
		out = int32(n)
	case t == cim.Sint64:
		out = int64(n)
	case t == cim.String:
		out = cim.Text(n)
	default:
		out = n
	}
	out, _ = cim.Convert(out, t) // null after an error
	return out
}

// encode returns the data of a property with the given syntax. v must not be null.
func encode(v cim.Value, s proplist.Syntax) ([]byte, error) {
	t := typeOfSyntax(s)
	switch given := v.(type) {
	case bool:
		if v = 0; given {
			v = 1
		}
	case int32:
		if t == cim.Uint32 { // -1 stands for 0xFFFFFFFF
			v = uint32(given)
		}
	}
	v, err := cim.Convert(v, t)
	if err != nil {
		return nil, err
	}
	switch v := v.(type) {
	case string:
		if t == cim.DateTime {
			at, invalid := cim.ParseDateTime(v)
			return property.EncodeUint64(property.FileTime(at)), invalid
		}
		return registry.EncodeSZ(v), checkText(v)
	case []string:
		if slices.Contains(v, "") {
			return nil, cim.Errorf(cim.InvalidParameter, "a list cannot hold an empty string")
		}
		return registry.EncodeMultiSZ(v), checkText(v...)
	}
	return binary.Append(nil, binary.LittleEndian, v)
}

// checkText rejects strings that the registry would cut short.
func checkText(list ...string) error {
	if slices.ContainsFunc(list, func(s string) bool { return strings.ContainsRune(s, 0) }) {
		return cim.Errorf(cim.InvalidParameter, "a string cannot hold a NUL character")
	}
	return nil
}
