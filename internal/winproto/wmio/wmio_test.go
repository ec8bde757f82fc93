package wmio

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var scalarTypes = []Type{
	Sint8, Uint8, Sint16, Uint16, Sint32, Uint32, Sint64, Uint64, Real32, Real64,
	Boolean, Char16, String, DateTime, Reference, Embedded,
}

// generator builds random objects in the form that Decode returns.
type generator struct{ *rand.Rand }

func (g generator) coin() bool { return g.IntN(2) == 0 }

func (g generator) text() string {
	words := []string{"", "key", "CIMTYPE", "Name", "größe", "節点", "😀", `a"b\`}
	return words[g.IntN(len(words))] + words[g.IntN(len(words))]
}

func (g generator) typ(depth int) Type {
	t := scalarTypes[g.IntN(len(scalarTypes))]
	if t == Embedded && depth >= 2 {
		t = String
	}
	if g.coin() {
		t |= Array
	}
	return t
}

func oneOrMany[T any](g generator, t Type, one func() T) any {
	if t&Array == 0 {
		return one()
	}
	many := make([]T, g.IntN(3))
	for i := range many {
		many[i] = one()
	}
	return many
}

func (g generator) value(t Type, depth int) any {
	switch t &^ Array { //nolint:exhaustive // only the cases under test
	case Sint8:
		return oneOrMany(g, t, func() int8 { return int8(g.Uint64()) })
	case Uint8:
		return oneOrMany(g, t, func() uint8 { return uint8(g.Uint64()) })
	case Sint16:
		return oneOrMany(g, t, func() int16 { return int16(g.Uint64()) })
	case Uint16, Char16:
		return oneOrMany(g, t, func() uint16 { return uint16(g.Uint64()) })
	case Sint32:
		return oneOrMany(g, t, func() int32 { return int32(g.IntN(3) - 1) })
	case Uint32:
		return oneOrMany(g, t, func() uint32 { return uint32(g.IntN(3) - 1) })
	case Sint64:
		return oneOrMany(g, t, func() int64 { return int64(g.Uint64()) })
	case Uint64:
		return oneOrMany(g, t, g.Uint64)
	case Real32:
		return oneOrMany(g, t, g.Float32)
	case Real64:
		return oneOrMany(g, t, g.NormFloat64)
	case Boolean:
		return oneOrMany(g, t, g.coin)
	case Embedded:
		return oneOrMany(g, t, func() *Object { return g.object(depth + 1) })
	default:
		return oneOrMany(g, t, g.text)
	}
}

func (g generator) qualifiers() (qualifiers []Qualifier) {
	for range g.IntN(3) {
		t := g.typ(MaxDepth)
		qualifiers = append(qualifiers, Qualifier{g.text(), Flavor(g.Uint32()), t, g.value(t, MaxDepth)})
	}
	return qualifiers
}

func (g generator) class(depth int, withMethods bool) *Class {
	c := &Class{Name: "C" + g.text(), Qualifiers: g.qualifiers()}
	for range g.IntN(3) {
		c.Derivation = append(c.Derivation, g.text())
	}
	for i := range g.IntN(10) {
		p := Property{
			Name: fmt.Sprint(g.text(), i), Type: g.typ(depth), Qualifiers: g.qualifiers(),
			Origin: g.Uint32N(3), Inherited: g.coin(), DefaultInherited: g.coin(),
		}
		if g.coin() {
			p.Default = g.value(p.Type, depth)
		}
		c.Properties = append(c.Properties, p)
	}
	for withMethods && g.coin() {
		m := Method{Name: g.text(), Qualifiers: g.qualifiers(), Origin: g.Uint32N(3), Inherited: g.coin()}
		if g.coin() {
			m.In = &Object{Class: g.class(depth+1, false)}
		}
		if g.coin() {
			m.Out = &Object{Class: g.class(depth+1, false)}
		}
		c.Methods = append(c.Methods, m)
	}
	return c
}

func (g generator) object(depth int) *Object {
	o := &Object{Server: g.text(), Namespace: g.text()}
	if g.coin() {
		o.Class, o.Prototype, o.KeysMissing = g.class(depth, true), g.coin(), g.coin()
		if g.coin() {
			o.Parent = g.class(depth, true)
		}
		return o
	}
	o.Class = g.class(depth, false)
	in := &Instance{Values: make([]any, len(o.Class.Properties)), Qualifiers: g.qualifiers()}
	qualified := g.coin()
	for i, p := range o.Class.Properties {
		switch g.IntN(4) {
		case 0:
		case 1:
			if in.Defaulted == nil {
				in.Defaulted = make([]bool, len(in.Values))
			}
			in.Values[i], in.Defaulted[i] = p.Default, true
		default:
			in.Values[i] = g.value(p.Type, depth)
		}
		if qualified {
			in.PropertyQualifiers = append(in.PropertyQualifiers, g.qualifiers())
		}
	}
	o.Instance = in
	return o
}

func randomObject(seed uint64) *Object { return generator{rand.New(rand.NewPCG(seed, 0))}.object(0) }

func encode(tb testing.TB, o *Object) []byte {
	tb.Helper()
	encoded, err := new(Encoder).Encode(o)
	if err != nil {
		tb.Fatal(err)
	}
	return encoded.Unit()
}

func instanceOf(t Type, v any) *Object {
	return &Object{
		Class:    &Class{Name: "C", Properties: []Property{{Name: "P", Type: t}}},
		Instance: &Instance{Values: []any{v}},
	}
}

func TestRoundTrip(t *testing.T) {
	for seed := range uint64(500) {
		want := randomObject(seed)
		got, err := Decode(encode(t, want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %+v, %v; want %+v", seed, got, err, want)
		}
	}
}

// The expected bytes follow the grammar of [MS-WMIO] 2.2.
func TestInstanceBytes(t *testing.T) {
	o := &Object{
		Server: "é", Namespace: "Ω",
		Class: &Class{Name: "C", Derivation: []string{"B"}, Properties: []Property{
			{Name: "z", Type: Boolean, Inherited: true, Qualifiers: []Qualifier{{"key", 0x33, Boolean, true}}},
			{Name: "a", Type: String, Origin: 1},
		}},
		Instance: &Instance{Values: []any{nil, "v"}},
	}
	want := strings.Join([]string{
		"78563412 9b000000 06 00e900 01a9030000",
		"73000000 00 00000000 07000000",                // class header
		"0b000000 004200 03000000 04000000",            // derivation, no qualifiers
		"02000000 03000000 06000000 18000000 1b000000", // a precedes z
		"05 ffff ffffffff 38000080 004300",             // no defaults; heap
		"006100 08000000 0100 02000000 01000000 04000000",
		"007a00 0b400000 0000 00000000 00000000 0f000000 01000080 33 0b000000 ffff",
		"1f000000 00 00000000 01 0000 03000000", // z precedes a, and is null
		"04000000 01 06000080 004300 007600",
	}, "")
	want = strings.ReplaceAll(want, " ", "")
	if got := fmt.Sprintf("%x", encode(t, o)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Windows searches the table by bisection. Open clients would not notice a wrong order.
func TestLookupTableIsSortedIgnoringCase(t *testing.T) {
	want := []string{"a", "CreationDate", "CSName", "Security_Descriptor", "SecurityLevel", "Z"}
	c := &Class{Name: "C"}
	for _, i := range []int{4, 2, 5, 0, 3, 1} {
		c.Properties = append(c.Properties, Property{Name: want[i], Type: Uint8})
	}
	data := new(Encoder).classPart(c).data
	r := reader{&decoder{budget: len(data)}, data}
	decoded, l := r.classPart()
	var got []string
	for _, i := range l.sorted {
		got = append(got, decoded.Properties[i].Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEncodeRefusesInvalidObjects(t *testing.T) {
	cycle := instanceOf(Embedded, nil)
	cycle.Instance.Values[0] = cycle
	for name, o := range map[string]*Object{
		"no class":         {},
		"wrong type":       instanceOf(Uint32, int32(1)),
		"array for scalar": instanceOf(Uint32, []uint32{}),
		"scalar for array": instanceOf(String|Array, "s"),
		"wrong elements":   instanceOf(Uint32|Array, []string{"s"}),
		"unknown type":     instanceOf(99, nil),
		"too few values":   {Class: cycle.Class, Instance: &Instance{}},
		"cycle":            cycle,
	} {
		if _, err := new(Encoder).Encode(o); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// decodeBounded decodes, and fails the test if that allocates more than a small multiple of the input.
func decodeBounded(t *testing.T, unit []byte) error {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Decode(unit)
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > 32*uint64(len(unit))+16<<10 {
		t.Errorf("decoding %d bytes allocated %d", len(unit), n)
	}
	return err
}

func TestSharedHeapItemsAreRefused(t *testing.T) {
	elements := make([]string, 10000)
	elements[0] = strings.Repeat("x", 50000)
	unit := encode(t, instanceOf(String|Array, elements))
	refs := unit[bytes.Index(unit, le.AppendUint32(nil, 10000))+4:]
	for i := range elements {
		copy(refs[4*i:], refs[:4])
	}
	if err := decodeBounded(t, unit); !errors.Is(err, errShared) {
		t.Errorf("got %v, want %v", err, errShared)
	}
}

func TestLargeCountsCostNoMemory(t *testing.T) {
	for seed := range uint64(4) {
		valid := encode(t, randomObject(seed))
		for at := range min(len(valid)-4, 400) {
			for _, n := range []uint32{0xFFFF, 0x7FFFFFFF} {
				unit := slices.Clone(valid)
				le.PutUint32(unit[at:], n)
				_ = decodeBounded(t, unit) // some changes leave the object valid
			}
		}
	}
}

func TestTruncatedObjectsAreRefused(t *testing.T) {
	for seed := range uint64(6) {
		unit := encode(t, randomObject(seed))
		for n := range min(len(unit), 2000) {
			if _, err := Decode(unit[:n]); err == nil {
				t.Fatalf("seed %d: %d of %d bytes were accepted", seed, n, len(unit))
			}
		}
	}
}

func TestNestingLimit(t *testing.T) {
	o := instanceOf(Uint8, uint8(1))
	for range MaxDepth - 1 {
		o = instanceOf(Embedded, o)
	}
	if _, err := Decode(encode(t, o)); err != nil {
		t.Fatal(err)
	}
	tooDeep, err := (&Encoder{depth: -1}).Encode(instanceOf(Embedded, o))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = Decode(tooDeep.Unit()); !errors.Is(err, errTooDeep) {
		t.Errorf("got %v, want %v", err, errTooDeep)
	}
}

func TestArraySendsEachClassOnce(t *testing.T) {
	instance := instanceOf(String, "value")
	var e Encoder
	var objects []Encoded
	for _, o := range []*Object{instance, {Class: instance.Class}, instanceOf(Uint8, nil), instance} {
		encoded, err := e.Encode(o)
		if err != nil {
			t.Fatal(err)
		}
		objects = append(objects, encoded)
	}
	var w ArrayWriter
	var kinds []byte
	var packets [][]byte
	for _, array := range [][]byte{w.Array(objects), w.Array(objects[:1])} {
		for at, end := range map[int]int{16: 26, 30: 34, 38: 46} {
			if got := int(le.Uint32(array[at:])); got != len(array)-end {
				t.Errorf("the size at %d is %d, want %d", at, got, len(array)-end)
			}
		}
		for rest := array[46:]; len(rest) > 0; rest = rest[9+le.Uint32(rest[4:]):] {
			kinds, packets = append(kinds, rest[8]), append(packets, rest[9:][:le.Uint32(rest[4:])])
		}
	}
	if want := []byte{2, 1, 2, 3, 3}; !bytes.Equal(kinds, want) {
		t.Fatalf("got the object types %v, want %v", kinds, want)
	}
	if id := packets[0][8:24]; !bytes.Equal(id, packets[4][8:24]) || bytes.Equal(id, packets[2][8:24]) {
		t.Error("the class IDs do not identify the classes")
	}
}

// FuzzDecode checks that whatever decodes has an encoding that survives a round trip.
func FuzzDecode(f *testing.F) {
	for seed := range uint64(12) {
		f.Add(encode(f, randomObject(seed)))
	}
	f.Fuzz(func(t *testing.T, unit []byte) {
		o, err := Decode(unit)
		if err != nil {
			return
		}
		first := encode(t, o)
		if o, err = Decode(first); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(encode(t, o), first) {
			t.Error("the second encoding differs")
		}
	})
}
