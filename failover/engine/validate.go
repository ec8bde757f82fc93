package engine

import (
	"encoding/binary"

	"clusd/clusdb/registry"
	"clusd/resmon"
)

// TypeInfo describes a resource type.
type TypeInfo = resmon.TypeInfo

// FindType returns this node's description of a resource type, or an error that says why the node
// lacks it.
func (e *Engine) FindType(name string) (TypeInfo, error) { return e.mon.FindType(name) }

// Validate checks registry values as the private properties of a resource type. It returns nil if
// this node does not have the type. It inspects only the values and does not block.
func (e *Engine) Validate(typeName string, parameters []registry.Value) error {
	return e.mon.Validate(typeName, asProperties(parameters))
}

// CheckRequired returns an error if registry values lack a private property that a resource of the
// type needs to come online.
func CheckRequired(info TypeInfo, parameters []registry.Value) error {
	return info.CheckRequired(asProperties(parameters))
}

func asProperties(parameters []registry.Value) resmon.Properties {
	p := resmon.Properties{}
	for _, v := range parameters {
		setProperty(p, v)
	}
	return p
}

// setProperty adds a registry value to p. A LONG is stored as a DWORD, and is converted later,
// where its declared type is known.
func setProperty(p resmon.Properties, v registry.Value) {
	switch {
	case v.Type == registry.TypeSZ, v.Type == registry.TypeExpandSZ:
		p[v.Name] = registry.DecodeSZ(v.Data)
	case v.Type == registry.TypeMultiSZ:
		p[v.Name] = registry.DecodeMultiSZ(v.Data)
	case v.Type == registry.TypeDWord && len(v.Data) == 4:
		p[v.Name] = binary.LittleEndian.Uint32(v.Data)
	case v.Type == registry.TypeQWord && len(v.Data) == 8:
		p[v.Name] = binary.LittleEndian.Uint64(v.Data)
	case v.Type == registry.TypeBinary:
		p[v.Name] = append([]byte(nil), v.Data...)
	}
}
