package wmio

import (
	"errors"
	"fmt"
)

// Decode decodes an EncodingUnit. The result does not alias the input.
func Decode(unit []byte) (*Object, error) {
	r := reader{&decoder{budget: len(unit)}, unit}
	if r.uint32() != signature {
		r.fail(errors.New("the signature is missing"))
	}
	// The length may exceed the data, as it does in the first example of [MS-WMIO] 3.
	length := uint64(r.uint32())
	block := r.part(min(length, uint64(len(r.rest))))
	o := block.object()
	if r.err != nil {
		return nil, fmt.Errorf("decode WMI object: %w", r.err)
	}
	return o, nil
}

// object reads an ObjectBlock.
func (r *reader) object() *Object {
	if r.depth == MaxDepth {
		r.fail(errTooDeep)
		return nil
	}
	r.depth++
	defer func() { r.depth-- }()

	flags := r.uint8()
	o := &Object{Prototype: flags&flagPrototype != 0, KeysMissing: flags&flagKeysMissing != 0}
	if flags&flagDecorated != 0 {
		o.Server, o.Namespace = r.string(), r.string()
	}
	switch flags & (flagClass | flagInstance) {
	case flagClass:
		if parent := r.classWithMethods(); parent.Name != "" {
			o.Parent = parent
		}
		o.Class = r.classWithMethods()
	case flagInstance:
		var l layout
		o.Class, l = r.classPart()
		o.Instance = r.instancePart(o.Class, l)
	default:
		r.fail(fmt.Errorf("the flags %#x denote neither a class nor an instance", flags))
	}
	return o
}

// layout says where a decoded class keeps the values of its instances.
type layout struct {
	tableSize uint32   // of the NdTable and the ValueTable together
	offsets   []uint32 // in the ValueTable, by declaration order
	sorted    []uint16 // the declaration order of each entry of the lookup table
}

// slot returns the flags of property i in a value table, and a reader of its value.
func (l layout) slot(table reader, i int) (byte, reader) {
	flags := table.part(uint64(ndTableSize(len(l.offsets))))
	if table.err != nil {
		return ndNull, table
	}
	return flags.rest[i/4] >> (i % 4 * 2) & (ndNull | ndDefault), table.at(l.offsets[i])
}

func (r *reader) classPart() (*Class, layout) {
	part := r.sizedPart()
	part.uint8()
	name := part.uint32()
	l := layout{tableSize: part.uint32()}
	derivation, qualifiers := part.sizedPart(), part.sizedPart()
	count := part.uint32()
	lookup := part.part(uint64(count) * lookupSize)
	table := part.part(uint64(l.tableSize))
	heap := part.heap()

	c := &Class{Name: heap.stringAt(name)}
	for derivation.more() {
		c.Derivation = append(c.Derivation, derivation.string())
		derivation.uint32()
	}
	if count > maxMembers {
		r.fail(fmt.Errorf("a class has more than %d properties", maxMembers))
	}
	c.Properties = lookup.properties(&heap, count, &l)
	c.Qualifiers = qualifiers.qualifiers(&heap)
	for i := range c.Properties {
		p := &c.Properties[i]
		flags, slot := l.slot(table, i)
		p.DefaultInherited = flags&ndDefault != 0
		if flags&ndNull == 0 {
			p.Default = heap.value(p.Type, slot.bits(p.Type.size()))
		}
	}
	return c, l
}

// properties reads a PropertyLookupTable without its count, and completes l.
func (r *reader) properties(heap *reader, count uint32, l *layout) []Property {
	if count == 0 || !r.affords(count, lookupSize+propertyInfoSize) {
		return nil
	}
	properties := make([]Property, count)
	qualifiers := make([]reader, count)
	l.offsets, l.sorted = make([]uint32, count), make([]uint16, count)
	for i := range l.sorted {
		name := heap.stringAt(r.uint32())
		info := heap.at(r.uint32())
		typ, order := Type(info.uint32()), info.uint16()
		if uint32(order) >= count || properties[order].Type != 0 {
			r.fail(fmt.Errorf("property %.64q has the invalid declaration order %d", name, order))
			return nil
		}
		l.sorted[i], l.offsets[order] = order, info.uint32()
		properties[order] = Property{
			Name: name, Type: r.checkType(typ &^ inheritedType), Inherited: typ&inheritedType != 0,
			Origin: info.uint32(),
		}
		qualifiers[order] = info.sizedPart()
	}
	if r.err != nil {
		return nil
	}
	// Qualifiers can hold objects, so they come after the whole table has been paid for.
	for i := range properties {
		properties[i].Qualifiers = qualifiers[i].qualifiers(heap)
	}
	return properties
}

// qualifiers reads a QualifierSet without its length.
func (r *reader) qualifiers(heap *reader) []Qualifier {
	var qualifiers []Qualifier
	for r.more() {
		q := Qualifier{Name: heap.stringAt(r.uint32()), Flavor: Flavor(r.uint8()), Type: r.checkType(Type(r.uint32()))}
		q.Value = heap.value(q.Type, r.bits(q.Type.size()))
		qualifiers = append(qualifiers, q)
	}
	return qualifiers
}

func (r *reader) classWithMethods() *Class {
	c, _ := r.classPart()
	part := r.sizedPart()
	count := part.uint16()
	part.uint16()
	table := part.part(uint64(count) * methodSize)
	heap := part.heap()
	for table.more() {
		m := Method{Name: heap.stringAt(table.uint32())}
		m.Inherited = Flavor(table.uint32())&Propagated != 0
		m.Origin = table.uint32()
		if ref := table.uint32(); ref != nullRef {
			item := heap.at(ref)
			set := item.sizedPart()
			m.Qualifiers = set.qualifiers(&heap)
		}
		m.In, m.Out = heap.objectAt(table.uint32()), heap.objectAt(table.uint32())
		c.Methods = append(c.Methods, m)
	}
	return c
}

func (r *reader) instancePart(c *Class, l layout) *Instance {
	part := r.sizedPart()
	part.uint8()
	className := part.uint32()
	table := part.part(uint64(l.tableSize))
	qualifiers := part.sizedPart()
	var propertyQualifiers []reader
	if part.uint8() == withPropertyQualifiers && len(c.Properties) > 0 && r.err == nil {
		propertyQualifiers = make([]reader, len(c.Properties))
		for _, i := range l.sorted {
			propertyQualifiers[i] = part.sizedPart()
		}
	}
	heap := part.heap()

	in := &Instance{Values: make([]any, len(c.Properties)), Qualifiers: qualifiers.qualifiers(&heap)}
	for i := range propertyQualifiers {
		in.PropertyQualifiers = append(in.PropertyQualifiers, propertyQualifiers[i].qualifiers(&heap))
	}
	for i := range c.Properties {
		p := &c.Properties[i]
		flags, slot := l.slot(table, i)
		if flags&ndDefault != 0 {
			if in.Defaulted == nil {
				in.Defaulted = make([]bool, len(c.Properties))
			}
			in.Defaulted[i] = true
		}
		switch flags {
		case ndDefault:
			in.Values[i] = p.Default
		case 0:
			// impacket sends a null array without its flag, as a reference to the name of the class.
			if bits := slot.bits(p.Type.size()); !p.Type.inHeap() || bits != uint64(className) {
				in.Values[i] = heap.value(p.Type, bits)
			}
		}
	}
	return in
}
