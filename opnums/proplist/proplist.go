// Package proplist encodes and decodes the property lists and value lists of ClusAPI
// ([MS-CMRP] 2.2.3.10). It does not depend on particular properties or on the cluster, so clients
// can use it too. It has no state and starts no goroutines.
package proplist

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrInvalid means that the input is not a valid list. It corresponds to ERROR_INVALID_DATA.
var ErrInvalid = errors.New("malformed list")

// Syntax is a CLUSTER_PROPERTY_SYNTAX: type in the upper half, format in the lower
// ([MS-CMRP] 2.2.2.3).
type Syntax uint32

// The syntaxes of names and of the values of properties.
const (
	SyntaxEnd        Syntax = 0x00000000
	SyntaxName       Syntax = 0x00040003
	SyntaxResClass   Syntax = 0x00020002
	SyntaxBinary     Syntax = 0x00010001
	SyntaxDWord      Syntax = 0x00010002
	SyntaxSZ         Syntax = 0x00010003
	SyntaxExpandSZ   Syntax = 0x00010004
	SyntaxMultiSZ    Syntax = 0x00010005
	SyntaxULarge     Syntax = 0x00010006
	SyntaxLong       Syntax = 0x00010007
	SyntaxExpandedSZ Syntax = 0x00010008 // from servers only, after a SyntaxExpandSZ
	SyntaxSecurity   Syntax = 0x00010009
	SyntaxLarge      Syntax = 0x0001000a
	SyntaxWord       Syntax = 0x0001000b
	SyntaxFileTime   Syntax = 0x0001000c
)

// The syntaxes with which a client sets a property as a secret. Only clusd has them; their formats
// start at CLUSPROP_FORMAT_USER. A server without secrets refuses them, and no server returns them.
const (
	SyntaxSecret = 0x00018000 // a string
	SyntaxSealed = 0x00018001 // an encrypted secret from a backup of the same cluster
)

// The syntaxes of disk information.
const (
	SyntaxDiskSignature    Syntax = 0x00050002
	SyntaxSCSIAddress      Syntax = 0x00060002
	SyntaxDiskNumber       Syntax = 0x00070002
	SyntaxPartitionInfo    Syntax = 0x00080001
	SyntaxDiskSerial       Syntax = 0x000a0003
	SyntaxDiskGUID         Syntax = 0x000b0003
	SyntaxDiskSize         Syntax = 0x000c0006
	SyntaxPartitionInfoEx  Syntax = 0x000d0001
	SyntaxPartitionInfoEx2 Syntax = 0x000e0001
)

// Size returns the size in bytes of a value of this syntax: 0 if the size varies, and -1 if the
// syntax is not that of a value.
func (s Syntax) Size() int {
	switch s {
	case SyntaxWord:
		return 2
	case SyntaxDWord, SyntaxLong, SyntaxDiskSignature, SyntaxSCSIAddress, SyntaxDiskNumber:
		return 4
	case SyntaxULarge, SyntaxLarge, SyntaxFileTime, SyntaxResClass, SyntaxDiskSize:
		return 8
	case SyntaxName, SyntaxBinary, SyntaxSZ, SyntaxExpandSZ, SyntaxMultiSZ, SyntaxExpandedSZ,
		SyntaxSecurity, SyntaxPartitionInfo, SyntaxDiskSerial, SyntaxDiskGUID,
		SyntaxPartitionInfoEx, SyntaxPartitionInfoEx2, SyntaxSecret, SyntaxSealed:
		return 0
	case SyntaxEnd:
	}
	return -1
}

// Value is one record of a value list. Data has no padding, but see ParseValues.
type Value struct {
	Syntax Syntax
	Data   []byte
}

// Property is one entry of a property list.
type Property struct {
	Name   string
	Values []Value // one to three
}

// One returns a property with a single value, which is the usual case.
func One(name string, s Syntax, data []byte) Property {
	return Property{name, []Value{{s, data}}}
}

const (
	maxPropertyValues = 3
	minPropertySize   = 8 + 4 + 8 + 4 // one-letter name, empty value and end mark
)

// AppendValues appends a value list: the records and an end mark.
func AppendValues(dst []byte, values []Value) []byte {
	for _, v := range values {
		dst = appendRecord(dst, v.Syntax, v.Data)
	}
	return binary.LittleEndian.AppendUint32(dst, uint32(SyntaxEnd))
}

// Append appends a PROPERTY_LIST ([MS-CMRP] 2.2.3.10). Sizes exclude padding. As on Windows, a
// non-empty list ends with an extra end mark that the specification does not mention.
func Append(dst []byte, list []Property) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(list)))
	for _, p := range list {
		dst = appendRecord(dst, SyntaxName, AppendText(nil, p.Name))
		dst = AppendValues(dst, p.Values)
	}
	if len(list) > 0 {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(SyntaxEnd))
	}
	return dst
}

func appendRecord(dst []byte, s Syntax, data []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(s))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(data)))
	dst = append(dst, data...)
	return append(dst, make([]byte, -len(data)&3)...)
}

// Parse reads a PROPERTY_LIST. It ignores bytes after the last property, because clients may send a
// buffer that is larger than the list. The result aliases b. Errors wrap ErrInvalid.
func Parse(b []byte) ([]Property, error) {
	if len(b) < 4 {
		return nil, fmt.Errorf("property list of %d bytes: %w", len(b), ErrInvalid)
	}
	count, b := binary.LittleEndian.Uint32(b), b[4:]
	if uint64(count)*minPropertySize > uint64(len(b)) {
		return nil, fmt.Errorf("property list: %d properties in %d bytes: %w", count, len(b), ErrInvalid)
	}
	list := make([]Property, 0, count)
	for i := range count {
		p, rest, err := cutProperty(b)
		if err != nil {
			return nil, fmt.Errorf("property list: property %d: %w", i, err)
		}
		list, b = append(list, p), rest
	}
	return list, nil
}

func cutProperty(b []byte) (Property, []byte, error) {
	v, b, err := cutRecord(b)
	if err != nil {
		return Property{}, nil, err
	}
	name, n := Text(v.Data)
	if v.Syntax != SyntaxName || n <= 2 {
		return Property{}, nil, fmt.Errorf("no name: %w", ErrInvalid)
	}
	values, b, err := cutValues(b)
	if err == nil && (len(values) == 0 || len(values) > maxPropertyValues) {
		err = fmt.Errorf("%d values: %w", len(values), ErrInvalid)
	}
	for _, v := range values {
		if v.Syntax == SyntaxName {
			err = fmt.Errorf("name among the values: %w", ErrInvalid)
		}
	}
	return Property{Name: name, Values: values}, b, err
}

// ParseValues reads a value list up to its end mark. The result aliases b. Data may include up to
// three bytes of padding, because some clients count it in the size (as does the example in
// [MS-CMRP] 4.1). Data may also be empty, which is how clients reset a property. Errors wrap
// ErrInvalid.
func ParseValues(b []byte) ([]Value, error) {
	values, _, err := cutValues(b)
	return values, err
}

func cutValues(b []byte) (values []Value, rest []byte, err error) {
	for {
		if len(b) >= 4 && binary.LittleEndian.Uint32(b) == uint32(SyntaxEnd) {
			return values, b[4:], nil
		}
		var v Value
		if v, b, err = cutRecord(b); err != nil {
			return nil, nil, fmt.Errorf("value %d: %w", len(values), err)
		}
		values = append(values, v)
	}
}

func cutRecord(b []byte) (Value, []byte, error) {
	if len(b) < 8 {
		return Value{}, nil, fmt.Errorf("ends early: %w", ErrInvalid)
	}
	s, n := Syntax(binary.LittleEndian.Uint32(b)), uint64(binary.LittleEndian.Uint32(b[4:]))
	b = b[8:]
	padded := (n + 3) &^ 3
	if padded > uint64(len(b)) {
		return Value{}, nil, fmt.Errorf("%d bytes of %d: %w", len(b), padded, ErrInvalid)
	}
	fixed := s.Size()
	if fixed < 0 || fixed > 0 && n != 0 && n != uint64(fixed) && n != uint64(fixed+3)&^3 {
		return Value{}, nil, fmt.Errorf("syntax %#x with %d bytes: %w", uint32(s), n, ErrInvalid)
	}
	if fixed > 0 && n > 0 {
		n = uint64(fixed)
	}
	return Value{Syntax: s, Data: b[:n:n]}, b[padded:], nil
}

// WellFormed reports whether data is a valid value of the syntax. A string must consist of whole
// UTF-16 units and end with a NUL.
func (s Syntax) WellFormed(data []byte) bool {
	switch s { //nolint:exhaustive // other syntaxes only need the size check
	case SyntaxSZ, SyntaxExpandSZ, SyntaxExpandedSZ, SyntaxMultiSZ:
		n := len(data)
		return n >= 2 && n%2 == 0 && data[n-1] == 0 && data[n-2] == 0
	}
	return s.Size() == 0 || s.Size() == len(data)
}

// FormatWord returns the CLUSTER_PROPERTY_FORMAT of a syntax, encoded as in a list of formats.
func (s Syntax) FormatWord() []byte { return []byte{byte(s), byte(s >> 8)} }
