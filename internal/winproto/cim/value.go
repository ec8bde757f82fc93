package cim

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Type is a CIM data type. Its values are those of CimType in [MS-WMIO] 2.2.82.
type Type uint16

// The data types. The comments give the Go type of a [Value] where the name does not.
const (
	Void      Type = 0 // only as the result of a method
	Sint16    Type = 2
	Sint32    Type = 3
	Real32    Type = 4 // float32
	Real64    Type = 5 // float64
	String    Type = 8
	Boolean   Type = 11
	Object    Type = 13 // *Instance
	Sint8     Type = 16
	Uint8     Type = 17
	Uint16    Type = 18
	Uint32    Type = 19
	Sint64    Type = 20
	Uint64    Type = 21
	DateTime  Type = 101 // string, as FormatDateTime writes it
	Reference Type = 102 // string, as Path.String writes it
	Char16    Type = 103 // uint16

	// Array is a flag. The value of an array is a slice of its elements' Go type.
	Array Type = 0x2000
)

// Value is the value of a property, parameter or qualifier. Its Go type follows from its [Type].
// Null is nil.
type Value = any

var typeNames = map[Type]string{ //nolint:exhaustive // Array is a flag
	Void: "void", Sint8: "sint8", Sint16: "sint16", Sint32: "sint32", Sint64: "sint64",
	Uint8: "uint8", Uint16: "uint16", Uint32: "uint32", Uint64: "uint64",
	Real32: "real32", Real64: "real64", String: "string", Boolean: "boolean", Object: "object",
	DateTime: "datetime", Reference: "ref", Char16: "char16",
}

// IsArray reports whether t is an array type.
func (t Type) IsArray() bool { return t&Array != 0 }

// Elem returns t without the flag Array.
func (t Type) Elem() Type { return t &^ Array }

// String returns the type's name in MOF, such as "uint32" or "string[]".
func (t Type) String() string {
	name, ok := typeNames[t.Elem()]
	if !ok {
		name = fmt.Sprintf("type %d", uint16(t.Elem()))
	}
	if t.IsArray() {
		name += "[]"
	}
	return name
}

// ParseType is the inverse of [Type.String].
func ParseType(name string) (Type, bool) {
	elem, isArray := strings.CutSuffix(name, "[]")
	for t, known := range typeNames {
		if strings.EqualFold(elem, known) {
			if isArray {
				t |= Array
			}
			return t, true
		}
	}
	return Void, false
}

// FormatDateTime returns t as a CIM datetime in UTC, such as "20240131120000.000000+000".
func FormatDateTime(t time.Time) string {
	return t.UTC().Format("20060102150405.000000") + "+000"
}

// ParseDateTime parses a CIM datetime that is a point in time and has no wildcards.
func ParseDateTime(s string) (time.Time, error) {
	const layout = "20060102150405.000000"
	if len(s) == len(layout)+4 && (s[len(layout)] == '+' || s[len(layout)] == '-') {
		if minutes, err := strconv.Atoi(s[len(layout):]); err == nil {
			if t, err := time.Parse(layout, s[:len(layout)]); err == nil {
				return t.Add(-time.Duration(minutes) * time.Minute), nil
			}
		}
	}
	return time.Time{}, Errorf(TypeMismatch, "%.40q is not a CIM datetime", s)
}

// Text returns a scalar as text: a string as it is, a number in decimal, "true" or "false".
func Text(v Value) string {
	if s, ok := v.(string); ok {
		return s
	}
	return fmt.Sprint(v)
}

// Elements returns the elements of an array, and false if v is not an array.
func Elements(v Value) ([]Value, bool) {
	switch v := v.(type) {
	case []Value:
		return v, true
	case []string:
		return boxed(v), true
	case []bool:
		return boxed(v), true
	case []int8:
		return boxed(v), true
	case []int16:
		return boxed(v), true
	case []int32:
		return boxed(v), true
	case []int64:
		return boxed(v), true
	case []uint8:
		return boxed(v), true
	case []uint16:
		return boxed(v), true
	case []uint32:
		return boxed(v), true
	case []uint64:
		return boxed(v), true
	case []float32:
		return boxed(v), true
	case []float64:
		return boxed(v), true
	case []*Instance:
		return boxed(v), true
	}
	return nil, false
}

func boxed[T any](list []T) []Value {
	out := make([]Value, len(list))
	for i, v := range list {
		out[i] = v
	}
	return out
}

// Convert returns v in the Go type of t. It accepts integers of any size that are in range, the
// text of numbers and booleans, and for an array any slice of those or a single one. Null stays
// null. The error has the status TypeMismatch.
func Convert(v Value, t Type) (Value, error) {
	if v == nil {
		return nil, nil //nolint:nilnil // Null is a value.
	}
	switch t.Elem() { //nolint:exhaustive // Void and Array have no values
	case String, DateTime, Reference:
		return convert(v, t, func(e Value) (string, bool) { s, ok := e.(string); return s, ok })
	case Object:
		return convert(v, t, func(e Value) (*Instance, bool) { o, ok := e.(*Instance); return o, ok && o != nil })
	case Boolean:
		return convert(v, t, func(e Value) (bool, bool) {
			b, err := strconv.ParseBool(strings.ToLower(numeral(e)))
			return b, err == nil
		})
	case Sint8:
		return convert(v, t, signed[int8])
	case Sint16:
		return convert(v, t, signed[int16])
	case Sint32:
		return convert(v, t, signed[int32])
	case Sint64:
		return convert(v, t, signed[int64])
	case Uint8:
		return convert(v, t, unsigned[uint8])
	case Uint16, Char16:
		return convert(v, t, unsigned[uint16])
	case Uint32:
		return convert(v, t, unsigned[uint32])
	case Uint64:
		return convert(v, t, unsigned[uint64])
	case Real32:
		return convert(v, t, floating[float32])
	case Real64:
		return convert(v, t, floating[float64])
	default:
		return nil, Errorf(TypeMismatch, "%s has no values", t)
	}
}

func convert[T any](v Value, t Type, scalar func(Value) (T, bool)) (Value, error) {
	one := func(e Value) (T, error) {
		if same, ok := e.(T); ok && t.Elem() != Object {
			return same, nil
		}
		out, ok := scalar(e)
		if !ok {
			// The message leaves the value out, because it may be a secret.
			return out, Errorf(TypeMismatch, "the value is not a valid %s", t)
		}
		return out, nil
	}
	if !t.IsArray() {
		out, err := one(v)
		if err != nil {
			return nil, err
		}
		return out, nil
	}
	if same, ok := v.([]T); ok {
		return same, nil
	}
	list, ok := Elements(v)
	if !ok {
		list = []Value{v}
	}
	out := make([]T, len(list))
	for i, e := range list {
		var err error
		if out[i], err = one(e); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func numeral(v Value) string { return strings.TrimSpace(Text(v)) }

func signed[T int8 | int16 | int32 | int64](v Value) (T, bool) {
	n, err := strconv.ParseInt(numeral(v), 10, 64)
	return T(n), err == nil && int64(T(n)) == n
}

func unsigned[T uint8 | uint16 | uint32 | uint64](v Value) (T, bool) {
	n, err := strconv.ParseUint(numeral(v), 10, 64)
	return T(n), err == nil && uint64(T(n)) == n
}

func floating[T float32 | float64](v Value) (T, bool) {
	f, err := strconv.ParseFloat(numeral(v), 64)
	return T(f), err == nil
}
