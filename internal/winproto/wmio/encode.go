package wmio

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

var le = binary.LittleEndian

var errTooDeep = fmt.Errorf("objects are nested more than %d deep", MaxDepth)

// Encoder encodes objects. It encodes the class of many instances only once, so a Class must not
// change while the Encoder is in use. The zero value is ready. It is not safe for concurrent use.
type Encoder struct {
	parts map[*Class]*classPart
	depth int
	err   error // the first error of the current call of Encode
}

// classPart is an encoded ClassPart, with the layout that the class's instances need.
type classPart struct {
	data    []byte
	sorted  []int // indexes of Class.Properties in the order of the lookup table
	offsets []int // of each property in a value table, and then the table's size
}

// Encoded is an encoded object. The instances of one class share the class's bytes.
type Encoded struct {
	head  []byte     // the flags and the decoration
	class *classPart // nil unless the object is an instance
	body  []byte
}

// OwnSize returns the number of bytes that the object does not share with other instances.
func (e Encoded) OwnSize() int { return len(e.head) + len(e.body) }

// Size returns the number of bytes of the object with its class.
func (e Encoded) Size() int {
	if e.class == nil {
		return e.OwnSize()
	}
	return e.OwnSize() + len(e.class.data)
}

// Unit returns the object as an EncodingUnit, which is the data of an OBJREF_CUSTOM.
func (e Encoded) Unit() []byte {
	return e.appendSized(le.AppendUint32(make([]byte, 0, 8+e.Size()), signature))
}

// appendSized appends the length of the ObjectBlock, and the block.
func (e Encoded) appendSized(b []byte) []byte {
	return e.appendBlock(le.AppendUint32(b, uint32(e.Size())))
}

func (e Encoded) appendBlock(b []byte) []byte {
	b = append(b, e.head...)
	if e.class != nil {
		b = append(b, e.class.data...)
	}
	return append(b, e.body...)
}

// Encode encodes a class or an instance. A string ends at its first NUL.
func (e *Encoder) Encode(o *Object) (Encoded, error) {
	e.err = nil
	encoded := e.object(o)
	if e.err != nil {
		return Encoded{}, fmt.Errorf("encode WMI object: %w", e.err)
	}
	return encoded, nil
}

// ClassSize returns the number of bytes of all classes that the encoded objects share.
func (e *Encoder) ClassSize() int {
	n := 0
	for _, part := range e.parts {
		n += len(part.data)
	}
	return n
}

func (e *Encoder) fail(err error) {
	if e.err == nil {
		e.err = err
	}
}

func (e *Encoder) object(o *Object) Encoded {
	switch {
	case o.Class == nil:
		e.fail(errors.New("the object has no class"))
	case e.depth == MaxDepth:
		e.fail(errTooDeep)
	}
	if e.err != nil {
		return Encoded{}
	}
	e.depth++
	defer func() { e.depth-- }()

	encoded := Encoded{head: objectHead(o)}
	if o.Instance != nil {
		encoded.class = e.classPart(o.Class)
		encoded.body = e.instancePart(o.Class, encoded.class, o.Instance)
		return encoded
	}
	parent := o.Parent
	if parent == nil {
		parent = new(Class)
	}
	for _, c := range []*Class{parent, o.Class} {
		encoded.body = append(encoded.body, e.classPart(c).data...)
		encoded.body = e.appendMethods(encoded.body, c.Methods)
	}
	return encoded
}

func objectHead(o *Object) []byte {
	b := make([]byte, 1, len(o.Server)+len(o.Namespace)+5)
	b[0] = flagClass
	if o.Instance != nil {
		b[0] = flagInstance
	}
	if o.Prototype {
		b[0] |= flagPrototype
	}
	if o.KeysMissing {
		b[0] |= flagKeysMissing
	}
	if o.Server == "" && o.Namespace == "" {
		return b
	}
	b[0] |= flagDecorated
	return appendString(appendString(b, o.Server), o.Namespace)
}

// classPart returns the ClassPart of c ([MS-WMIO] 2.2.15).
func (e *Encoder) classPart(c *Class) *classPart {
	if part := e.parts[c]; part != nil {
		return part
	}
	part := e.layout(c)
	if e.err != nil {
		return part
	}
	var h heap
	name := uint32(nullRef)
	if c.Name != "" {
		name = h.addString(c.Name)
	}
	values := part.newValueTable(0xFF)
	b := le.AppendUint32(le.AppendUint32(make([]byte, 5), name), uint32(len(values.data)))

	start := len(b)
	b = append(b, 0, 0, 0, 0)
	for _, super := range c.Derivation {
		at := len(b)
		b = appendString(b, super)
		b = le.AppendUint32(b, uint32(len(b)-at))
	}
	setLength(b[start:])

	b = e.appendQualifiers(b, &h, c.Qualifiers)
	b = le.AppendUint32(b, uint32(len(c.Properties)))
	for _, i := range part.sorted {
		b = le.AppendUint32(b, h.addString(c.Properties[i].Name))
		b = le.AppendUint32(b, e.addPropertyInfo(&h, &c.Properties[i], i, part.offsets[i]))
	}
	for _, i := range part.sorted {
		p := &c.Properties[i]
		values.setFlags(i, p.Default == nil, p.DefaultInherited)
		if p.Default != nil {
			e.putValue(values.slot(i), &h, p.Name, p.Type, p.Default)
		}
	}
	part.data = h.appendTo(append(b, values.data...))
	setLength(part.data)
	if e.err == nil {
		if e.parts == nil {
			e.parts = make(map[*Class]*classPart)
		}
		e.parts[c] = part
	}
	return part
}

// layout sorts the properties of c and places them in the value table. Clients search the lookup
// table by bisection and ignore letter case. They fold to lower case, so "_" precedes the letters.
func (e *Encoder) layout(c *Class) *classPart {
	if len(c.Properties) > maxMembers {
		e.fail(fmt.Errorf("class %s has more than %d properties", c.Name, maxMembers))
	}
	part := &classPart{sorted: make([]int, len(c.Properties)), offsets: make([]int, len(c.Properties)+1)}
	folded := make([]string, len(c.Properties))
	for i := range c.Properties {
		p := &c.Properties[i]
		if p.Type.size() == 0 {
			e.fail(fmt.Errorf("property %s has the unknown type %d", p.Name, p.Type))
		}
		part.sorted[i], folded[i] = i, strings.ToLower(p.Name)
		part.offsets[i+1] = part.offsets[i] + p.Type.size()
	}
	slices.SortStableFunc(part.sorted, func(a, b int) int { return strings.Compare(folded[a], folded[b]) })
	return part
}

func (e *Encoder) addPropertyInfo(h *heap, p *Property, order, offset int) uint32 {
	ref := h.reserve(propertyInfoSize + qualifiersSize(p.Qualifiers))
	typ := uint32(p.Type)
	if p.Inherited {
		typ |= inheritedType
	}
	b := le.AppendUint16(le.AppendUint32(nil, typ), uint16(order))
	b = le.AppendUint32(le.AppendUint32(b, uint32(offset)), p.Origin)
	h.put(ref, e.appendQualifiers(b, h, p.Qualifiers))
	return ref
}

// appendMethods appends a MethodsPart ([MS-WMIO] 2.2.38).
func (e *Encoder) appendMethods(b []byte, methods []Method) []byte {
	if len(methods) > maxMembers {
		e.fail(fmt.Errorf("a class has more than %d methods", maxMembers))
	}
	start := len(b)
	b = le.AppendUint32(append(b, 0, 0, 0, 0), uint32(len(methods)))
	var h heap
	for i := range methods {
		m := &methods[i]
		name, in, out := h.addString(m.Name), e.addSignature(&h, m.In), e.addSignature(&h, m.Out)
		qualifiers := h.reserve(qualifiersSize(m.Qualifiers))
		h.put(qualifiers, e.appendQualifiers(nil, &h, m.Qualifiers))
		var flags uint32
		if m.Inherited {
			flags = uint32(Propagated)
		}
		for _, field := range []uint32{name, flags, m.Origin, qualifiers, in, out} {
			b = le.AppendUint32(b, field)
		}
	}
	b = h.appendTo(b)
	setLength(b[start:])
	return b
}

// addSignature adds a MethodSignatureBlock. An absent signature is a block of length 0.
func (e *Encoder) addSignature(h *heap, o *Object) uint32 {
	if o == nil {
		return h.reserve(4)
	}
	return e.addObject(h, o)
}

// instancePart returns the fields of an InstanceType that follow its class ([MS-WMIO] 2.2.53).
func (e *Encoder) instancePart(c *Class, part *classPart, in *Instance) []byte {
	n := len(c.Properties)
	if len(in.Values) != n || in.Defaulted != nil && len(in.Defaulted) != n ||
		in.PropertyQualifiers != nil && len(in.PropertyQualifiers) != n {
		e.fail(fmt.Errorf("an instance does not match the %d properties of %s", n, c.Name))
	}
	if e.err != nil {
		return nil
	}
	h := heap{data: make([]byte, 0, 256)}
	name := h.addString(c.Name)
	values := part.newValueTable(0)
	for _, i := range part.sorted {
		defaulted := in.Defaulted != nil && in.Defaulted[i]
		values.setFlags(i, in.Values[i] == nil, defaulted)
		if in.Values[i] != nil && !defaulted {
			e.putValue(values.slot(i), &h, c.Properties[i].Name, c.Properties[i].Type, in.Values[i])
		}
	}
	qualifiers := e.appendQualifiers(nil, &h, in.Qualifiers)
	if in.PropertyQualifiers == nil {
		qualifiers = append(qualifiers, withoutPropertyQualifiers)
	} else {
		qualifiers = append(qualifiers, withPropertyQualifiers)
		for _, i := range part.sorted {
			qualifiers = e.appendQualifiers(qualifiers, &h, in.PropertyQualifiers[i])
		}
	}
	b := le.AppendUint32(make([]byte, 5, 13+len(values.data)+len(qualifiers)+len(h.data)), name)
	b = h.appendTo(append(append(b, values.data...), qualifiers...))
	setLength(b)
	return b
}

func qualifiersSize(qualifiers []Qualifier) int {
	n := 4
	for _, q := range qualifiers {
		n += 9 + q.Type.size()
	}
	return n
}

// appendQualifiers appends a QualifierSet to b, and its names and values to h.
func (e *Encoder) appendQualifiers(b []byte, h *heap, qualifiers []Qualifier) []byte {
	b = le.AppendUint32(b, uint32(qualifiersSize(qualifiers)))
	for _, q := range qualifiers {
		if i := slices.Index(dictionary[:], q.Name); i >= 0 {
			b = le.AppendUint32(b, highBit|uint32(i))
		} else {
			b = le.AppendUint32(b, h.addString(q.Name))
		}
		b = le.AppendUint32(append(b, byte(q.Flavor)), uint32(q.Type))
		at := len(b)
		b = append(b, make([]byte, q.Type.size())...)
		e.putValue(b[at:], h, q.Name, q.Type, q.Value)
	}
	return b
}

// setLength writes the EncodingLength at the start of a part.
func setLength(part []byte) { le.PutUint32(part, uint32(len(part))) }

// valueTable is an NdTable followed by a ValueTable. Both are in the order of declaration.
type valueTable struct {
	data    []byte
	offsets []int
}

// newValueTable returns a table whose values consist of the byte fill.
func (p *classPart) newValueTable(fill byte) valueTable {
	n := len(p.sorted)
	data := bytes.Repeat([]byte{fill}, ndTableSize(n)+p.offsets[n])
	clear(data[:ndTableSize(n)])
	return valueTable{data, p.offsets}
}

func (t valueTable) setFlags(i int, null, defaulted bool) {
	if null {
		t.data[i/4] |= ndNull << (i % 4 * 2)
	}
	if defaulted {
		t.data[i/4] |= ndDefault << (i % 4 * 2)
	}
}

func (t valueTable) slot(i int) []byte {
	return t.data[ndTableSize(len(t.offsets)-1):][t.offsets[i]:t.offsets[i+1]]
}
