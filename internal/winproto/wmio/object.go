// Package wmio encodes and decodes CIM classes and instances as WMI sends them ([MS-WMIO]).
//
// The encoder lays out heaps in the order that Windows uses after compaction, and writes zeros
// where Windows leaves unused bytes. The decoder accepts any layout. It allocates at most a small
// multiple of its input, whatever counts and heap references the input holds.
package wmio

import "strings"

// MaxDepth limits the nesting of embedded objects and method signatures.
const MaxDepth = 8

// Type is a CIM type ([MS-WMIO] 2.2.82). A value of a type is nil, which means NULL, or has the Go
// type that is named below. An array is a slice of that Go type.
type Type uint32

// The CIM types.
const (
	Sint16    Type = 2   // int16
	Sint32    Type = 3   // int32
	Real32    Type = 4   // float32
	Real64    Type = 5   // float64
	String    Type = 8   // string
	Boolean   Type = 11  // bool
	Embedded  Type = 13  // *Object
	Sint8     Type = 16  // int8
	Uint8     Type = 17  // uint8
	Uint16    Type = 18  // uint16
	Uint32    Type = 19  // uint32
	Sint64    Type = 20  // int64
	Uint64    Type = 21  // uint64
	DateTime  Type = 101 // string
	Reference Type = 102 // string
	Char16    Type = 103 // uint16

	// Array is added to a type to get the type of its arrays.
	Array Type = 0x2000
)

// Flavor says where a qualifier comes from and where it propagates to ([MS-WMIO] 2.2.62).
type Flavor uint8

// The bits of a Flavor.
const (
	ToInstance     Flavor = 0x01
	ToSubclass     Flavor = 0x02
	NotOverridable Flavor = 0x10
	Propagated     Flavor = 0x20
)

// Qualifier is a named attribute of a class, instance, property or method.
type Qualifier struct {
	Name   string
	Flavor Flavor
	Type   Type
	Value  any
}

// Property is the declaration of a property or of a method's parameter.
type Property struct {
	Name       string
	Type       Type
	Qualifiers []Qualifier
	// Origin is the number of superclasses of the class that first declared the property.
	Origin    uint32
	Inherited bool
	Default   any
	// DefaultInherited says that a superclass set Default.
	DefaultInherited bool
}

// Method is the declaration of a method.
type Method struct {
	Name       string
	Qualifiers []Qualifier
	Origin     uint32 // as in Property
	Inherited  bool
	// In and Out are classes named __PARAMETERS, or nil if there are no such parameters.
	In, Out *Object
}

// Class is the declaration of a class, including all that it inherits.
type Class struct {
	Name       string
	Derivation []string // the superclasses, nearest first
	Qualifiers []Qualifier
	Properties []Property // in the order of declaration
	Methods    []Method   // not sent with an instance
}

// Instance holds the values of an instance. Its slices are indexed like Class.Properties.
type Instance struct {
	Values []any
	// Defaulted marks the values that are the class's default. It is nil if there are none.
	Defaulted  []bool
	Qualifiers []Qualifier
	// PropertyQualifiers is nil unless the instance has qualifiers of its own on properties.
	PropertyQualifiers [][]Qualifier
}

// Object is a class, or an instance with its class.
type Object struct {
	// Server and Namespace are the decoration, from which clients build the object's path. Both are
	// empty if the object has none.
	Server, Namespace string
	Class             *Class
	Parent            *Class    // the superclass of a class; nil for a base class and for an instance
	Instance          *Instance // nil for a class
	// Prototype marks a class that has only the columns of a query. KeysMissing says that these do
	// not include all keys ([MS-WMI] 2.2.4.1).
	Prototype, KeysMissing bool
}

// Value returns the value of an instance's property, or nil if there is no such property. The
// letter case of the name is ignored.
func (o *Object) Value(name string) any {
	if o.Instance == nil {
		return nil
	}
	for i := range o.Class.Properties {
		if strings.EqualFold(o.Class.Properties[i].Name, name) {
			return o.Instance.Values[i]
		}
	}
	return nil
}

// Constants of the encoding.
const (
	signature = 0x12345678

	flagClass       = 0x01
	flagInstance    = 0x02
	flagDecorated   = 0x04
	flagPrototype   = 0x10
	flagKeysMissing = 0x40

	inheritedType = 0x4000
	nullRef       = 0xFFFFFFFF
	highBit       = 0x80000000 // of a heap's length, and of a reference to the dictionary

	// The two bits of each property in an NdTable.
	ndNull    = 1
	ndDefault = 2

	// The values of InstPropQualSetFlag.
	withoutPropertyQualifiers = 1
	withPropertyQualifiers    = 2

	maxMembers = 0xFFFF // properties or methods of one class

	lookupSize       = 8  // a PropertyLookup
	propertyInfoSize = 14 // a PropertyInfo without its qualifier set
	methodSize       = 24 // a MethodDescription
)

// dictionary holds the strings that need no room in a heap ([MS-WMIO] 2.2.80).
var dictionary = [...]string{
	`"`, "key", "", "read", "write", "volatile", "provider", "dynamic", "cimwin32", "DWORD", "CIMTYPE",
}

// size returns the number of bytes of a value in a value table, or 0 if the type is unknown.
func (t Type) size() int {
	if t&Array != 0 {
		if (t &^ Array).size() == 0 {
			return 0
		}
		return 4
	}
	switch t { //nolint:exhaustive // Array is a flag
	case Sint8, Uint8:
		return 1
	case Sint16, Uint16, Char16, Boolean:
		return 2
	case Sint32, Uint32, Real32, String, DateTime, Reference, Embedded:
		return 4
	case Sint64, Uint64, Real64:
		return 8
	default:
		return 0
	}
}

// isText reports whether the values of t are strings.
func (t Type) isText() bool { return t == String || t == DateTime || t == Reference }

// inHeap reports whether a value table holds only a reference to a value of t.
func (t Type) inHeap() bool { return t&Array != 0 || t.isText() || t == Embedded }

// ndTableSize returns the number of bytes of the NdTable of n properties.
func ndTableSize(n int) int { return (n + 3) / 4 }
