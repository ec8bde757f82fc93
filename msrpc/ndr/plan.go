package ndr

import (
	"errors"
	"fmt"
	"reflect"
	"sync"
)

type kind uint8

const (
	kindUint8 kind = iota
	kindUint16
	kindUint32
	kindUint64
	kindHandle
	kindEnum16
	kindUptr32
	kindStruct
	kindArray   // [N]T
	kindSlice   // []T, conformant
	kindString  // conformant varying, or with n fixed varying
	kindPointer // unique or full
)

type pointer uint8

const (
	noPointer pointer = iota
	uniquePointer
	fullPointer
)

// node is the plan for one use of a Go type in one syntax and version.
type node struct {
	kind    kind
	align   int
	minSize int  // minimum wire size of the inline part and hoisted count, without padding
	deep    bool // has pointers, whose referents follow later
	typ     reflect.Type
	goLen   uintptr // size of typ in memory

	elem     *node // of kindArray, kindSlice, kindPointer
	n        int   // kindArray: elements; kindString: capacity, or 0 if conformant
	indirect bool  // kindPointer: the Go value is a pointer too; else nil slices and "" are NULL
	full     bool  // kindPointer: referent ids may not repeat

	size, length *ref // kindSlice, kindString: the counts they must have
	hoisted      bool // kindSlice: the max count precedes the outermost struct; align is the struct's
	ascii        bool // kindString

	fields     []field // kindStruct
	conformant bool    // kindStruct: a hoisted max count precedes it
}

type field struct {
	*node
	name   string
	off    uintptr
	verify bool // an array earlier on the wire set this count: it must agree
}

// ref locates the count field of an array or string, relative to the array's own field.
type ref struct {
	name  string
	delta int
	width uintptr // size of the count field in bytes
	set   bool    // decoding sets it: it is not on the wire, or follows its array
}

// plans holds the plans of one type, indexed by syntax and edition. They are unusable if err is not
// nil.
type plans struct {
	node [2][editions]*node
	err  error
}

const editions = 3

// edition returns the index of the plan for a major version.
func edition(version uint16) int {
	switch version {
	case 2:
		return 1
	case 3:
		return 2
	}
	return 0
}

// maxExpansion limits the bytes of memory that Decode allocates per byte on the wire.
const maxExpansion = 16

var cache sync.Map // reflect.Type of a pointer to struct -> *plans

func plansOf(t reflect.Type) *plans {
	if s, ok := cache.Load(t); ok {
		return s.(*plans)
	}
	s := new(plans)
	for syntax := range s.node {
		for ed, version := range [editions]uint16{0, 2, 3} {
			c := compiler{wide: Syntax(syntax) == NDR64, version: version, open: make(map[reflect.Type]bool)}
			n, err := c.structure(t.Elem(), true)
			if err != nil {
				s.err = fmt.Errorf("ndr: %w", err)
			}
			s.node[syntax][ed] = n
		}
	}
	kept, _ := cache.LoadOrStore(t, s)
	return kept.(*plans)
}

type compiler struct {
	wide    bool // NDR64
	version uint16
	open    map[reflect.Type]bool // structs being compiled, to refuse recursion
}

// word returns the size of pointers and counts.
func (c *compiler) word() int {
	if c.wide {
		return 8
	}
	return 4
}

var (
	handleType = reflect.TypeFor[Handle]()
	uptrType   = reflect.TypeFor[Uptr]()
	enumType   = reflect.TypeFor[Enum]()
)

// integer returns the kind of an integer type of fixed size.
func integer(t reflect.Type) (kind, bool) {
	k := t.Kind()
	if (k < reflect.Int8 || k > reflect.Int64) && (k < reflect.Uint8 || k > reflect.Uint64) {
		return 0, false
	}
	return [...]kind{1: kindUint8, 2: kindUint16, 4: kindUint32, 8: kindUint64}[t.Size()], true
}

// value compiles a type without a tag. Named types convertible to Handle, one per kind of object,
// are treated as Handle.
func (c *compiler) value(t reflect.Type) (*node, error) {
	scalar := func(k kind, size int) (*node, error) {
		return &node{kind: k, align: size, minSize: size, typ: t, goLen: t.Size()}, nil
	}
	switch {
	case t.Name() != "" && t.Kind() == reflect.Array && t.ConvertibleTo(handleType):
		return &node{kind: kindHandle, align: 4, minSize: 20, typ: t, goLen: t.Size()}, nil
	case t == uptrType && !c.wide:
		return scalar(kindUptr32, 4)
	case t == enumType && !c.wide:
		return scalar(kindEnum16, 2)
	}
	if k, ok := integer(t); ok {
		return scalar(k, int(t.Size()))
	}
	if t.Kind() == reflect.Struct {
		return c.structure(t, false)
	}
	if t.Kind() != reflect.Array {
		return nil, fmt.Errorf("%s has no wire form here", t)
	}
	elem, err := c.element(t.Elem())
	if err != nil {
		return nil, err
	}
	return &node{
		kind: kindArray, align: elem.align, minSize: t.Len() * elem.minSize, deep: elem.deep,
		typ: t, goLen: t.Size(), elem: elem, n: t.Len(),
	}, nil
}

// element compiles an element of an array, where a *T is a unique pointer.
func (c *compiler) element(t reflect.Type) (*node, error) {
	if t.Kind() == reflect.Pointer {
		return c.pointerTo(t, uniquePointer)
	}
	n, err := c.value(t)
	if err == nil && n.conformant {
		err = fmt.Errorf("conformant struct %s in an array", t)
	}
	return n, err
}

func (c *compiler) pointerTo(t reflect.Type, p pointer) (*node, error) {
	var elem *node
	var err error
	if t.Elem().Kind() == reflect.String {
		elem = c.text(t.Elem(), tag{})
	} else if elem, err = c.value(t.Elem()); err != nil {
		return nil, err
	}
	return c.pointer(elem, t, p)
}

// pointer wraps the referent elem; t is the Go type of the whole.
func (c *compiler) pointer(elem *node, t reflect.Type, p pointer) (*node, error) {
	n := &node{
		kind: kindPointer, align: c.word(), minSize: c.word(), deep: true, typ: t, goLen: t.Size(),
		elem: elem, indirect: t.Kind() == reflect.Pointer, full: p == fullPointer,
	}
	if n.indirect && !dense(elem) {
		return nil, fmt.Errorf("%s takes over %d bytes of memory per byte on the wire", elem.typ, maxExpansion)
	}
	return n, nil
}

func dense(n *node) bool { return n.minSize > 0 && n.goLen <= maxExpansion*uintptr(n.minSize) }

func (c *compiler) text(t reflect.Type, g tag) *node {
	unit := 2
	if g.ascii {
		unit = 1
	}
	counts := 3
	if g.max > 0 {
		counts = 2
	}
	return &node{
		kind: kindString, align: c.word(), minSize: counts*c.word() + unit, typ: t, goLen: t.Size(),
		ascii: g.ascii, n: g.max,
	}
}

func (c *compiler) slice(t reflect.Type, g tag) (*node, error) {
	var elem *node
	var err error
	if t.Elem().Kind() == reflect.String {
		if !g.elemUnique {
			return nil, errors.New("elements of []string need elem=unique")
		}
		elem, err = c.pointer(c.text(t.Elem(), tag{ascii: g.ascii}), t.Elem(), uniquePointer)
	} else {
		elem, err = c.element(t.Elem())
	}
	if err != nil {
		return nil, err
	}
	if !dense(elem) {
		return nil, fmt.Errorf("%s takes over %d bytes of memory per byte on the wire", elem.typ, maxExpansion)
	}
	n := &node{
		kind: kindSlice, align: max(c.word(), elem.align), minSize: c.word(), deep: elem.deep,
		typ: t, goLen: t.Size(), elem: elem,
	}
	return n, nil
}

// structure compiles a struct: the parameter list of a call if top.
func (c *compiler) structure(t reflect.Type, top bool) (*node, error) {
	if c.open[t] {
		return nil, fmt.Errorf("%s contains itself", t)
	}
	c.open[t] = true
	defer delete(c.open, t)

	n := &node{kind: kindStruct, align: 1, typ: t, goLen: t.Size()}
	r := &refs{t: t, set: make(map[string]bool), wire: make(map[string]int)}
	for i := range t.NumField() {
		sf := t.Field(i)
		g, err := parseTag(sf)
		if err != nil {
			return nil, fmt.Errorf("%s.%s: %w", t, sf.Name, err)
		}
		if g.skip || g.version != 0 && g.version != c.version {
			continue
		}
		m, err := c.field(sf, g, top)
		if err != nil {
			return nil, fmt.Errorf("%s.%s: %w", t, sf.Name, err)
		}
		r.wire[sf.Name] = len(n.fields)
		n.fields = append(n.fields, field{node: m, name: sf.Name, off: sf.Offset})
		n.minSize += m.minSize
		n.deep = n.deep || m.deep
	}
	if err := c.resolve(n, r, top); err != nil {
		return nil, err
	}
	return n, c.layout(n, top)
}

// layout finds the alignment of a struct and whether it is conformant.
func (c *compiler) layout(n *node, top bool) error {
	if top {
		return nil
	}
	var last *node
	for i, f := range n.fields {
		align := f.align
		if f.kind == kindSlice {
			f.hoisted = true
			align = f.elem.align
			last = f.node
		}
		if f.hoisted || f.conformant {
			if i != len(n.fields)-1 {
				return fmt.Errorf("%s.%s: a conformant array or struct must be the last field", n.typ, f.name)
			}
			n.conformant = true
		}
		n.align = max(n.align, align)
	}
	if last != nil {
		last.align = n.align
	}
	return nil
}

// field compiles one field and checks that its tag suits its type.
func (c *compiler) field(sf reflect.StructField, g tag, top bool) (n *node, err error) {
	t := sf.Type
	if sf.Anonymous || !sf.IsExported() {
		return nil, errors.New("embedded and unexported fields need -")
	}
	isText, isSlice := t.Kind() == reflect.String, t.Kind() == reflect.Slice
	textPtr := t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.String
	switch {
	case g.elemUnique && (!isSlice || t.Elem().Kind() != reflect.String):
		return nil, errors.New("elem=unique is for []string")
	case g.ascii && !isText && !textPtr && !g.elemUnique:
		return nil, errors.New("ascii is for strings")
	case g.max > 0 && (!isText || g.ptr != noPointer || g.size != ""):
		return nil, errors.New("max is for string without unique, ptr and size")
	case g.size != "" && !isSlice && !isText:
		return nil, errors.New("size is for slices and strings")
	case g.len != "" && !isSlice:
		return nil, errors.New("len is for slices")
	case isSlice && g.size == "":
		return nil, errors.New("a slice needs size=F")
	case isText && !top && g.ptr == noPointer && g.max == 0:
		return nil, errors.New("a string in a nested struct needs unique, ptr or max")
	case t.Kind() == reflect.Pointer && g.ptr == noPointer:
		return nil, errors.New("a pointer needs unique or ptr")
	}
	switch {
	case textPtr:
		n = c.text(t.Elem(), g)
	case isText:
		n = c.text(t, g)
	case isSlice:
		n, err = c.slice(t, g)
	case t.Kind() == reflect.Pointer:
		n, err = c.value(t.Elem())
	case g.ptr != noPointer:
		err = fmt.Errorf("unique and ptr are for pointers, slices and strings, not %s", t)
	default:
		n, err = c.value(t)
	}
	if err != nil || g.ptr == noPointer {
		return n, err
	}
	return c.pointer(n, t, g.ptr)
}

// refs tracks the count fields of one struct.
type refs struct {
	t    reflect.Type
	wire map[string]int  // index of the fields that are on the wire
	set  map[string]bool // counts that an array sets on decoding
}

// resolve finds the fields that size= and len= name.
func (c *compiler) resolve(n *node, r *refs, top bool) error {
	for i := range n.fields {
		f := &n.fields[i]
		sf, _ := r.t.FieldByName(f.name)
		g, _ := parseTag(sf)
		target := f.node
		if target.kind == kindPointer {
			target = target.elem
		}
		for _, want := range []struct {
			name string
			to   **ref
		}{{g.size, &target.size}, {g.len, &target.length}} {
			if want.name == "" {
				continue
			}
			x, err := r.find(n, i, want.name, top)
			if err != nil {
				return fmt.Errorf("%s.%s: %w", r.t, f.name, err)
			}
			x.delta -= int(f.off)
			*want.to = x
		}
	}
	return nil
}

func (r *refs) find(n *node, array int, name string, top bool) (*ref, error) {
	sf, ok := r.t.FieldByName(name)
	if !ok || len(sf.Index) != 1 {
		return nil, fmt.Errorf("no field %q", name)
	}
	if k := sf.Type.Kind(); k < reflect.Uint8 || k > reflect.Uint64 {
		return nil, fmt.Errorf("count %s is not an unsigned integer", name)
	}
	x := &ref{name: name, delta: int(sf.Offset), width: sf.Type.Size()}
	i, onWire := r.wire[name]
	if later := onWire && top && i > array; !onWire || later {
		x.set = !r.set[name]
		r.set[name] = true
		if later {
			n.fields[i].verify = true
		}
	}
	return x, nil
}
