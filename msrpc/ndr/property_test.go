package ndr

import (
	"bytes"
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// fill draws a value for v, a struct, that its tags allow in format f.
func fill(t *rapid.T, f Format, v reflect.Value) {
	tags := make(map[string]tag)
	for i := range v.NumField() {
		g, err := parseTag(v.Type().Field(i))
		if err != nil {
			t.Fatal(err)
		}
		tags[v.Type().Field(i).Name] = g
	}
	counts := make(map[string]bool)
	for _, g := range tags {
		counts[g.size], counts[g.len] = true, true
	}
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		g := tags[name]
		if g.version != 0 && g.version != f.Version || counts[name] {
			continue
		}
		fillField(t, f, v.Field(i), g)
		fillCounts(t, v, v.Field(i), g)
	}
}

func fillField(t *rapid.T, f Format, v reflect.Value, g tag) {
	null := g.ptr != noPointer && rapid.Bool().Draw(t, "null")
	switch v.Kind() { //nolint:exhaustive // the others are signed integers
	case reflect.Pointer:
		if null {
			return
		}
		v.Set(reflect.New(v.Type().Elem()))
		g.ptr = noPointer
		fillField(t, f, v.Elem(), g)
	case reflect.String:
		v.SetString(text(t, g))
	case reflect.Slice:
		if null {
			return
		}
		n := rapid.IntRange(0, 5).Draw(t, "n")
		if n == 0 && g.ptr == noPointer {
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			e := tag{ascii: g.ascii}
			if v.Type().Elem().Kind() == reflect.Pointer {
				e.ptr = uniquePointer
			}
			fillField(t, f, v.Index(i), e)
		}
	case reflect.Struct:
		fill(t, f, v)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		x := rapid.Uint64().Draw(t, "x")
		switch {
		case v.Type() == enumType && f.Syntax == NDR20:
			x &= 0x7fff
		case v.Type() == uptrType && f.Syntax == NDR20:
			x &= 0xffffffff
		}
		v.SetUint(x << (64 - v.Type().Bits()) >> (64 - v.Type().Bits()))
	default:
		v.SetInt(rapid.Int64().Draw(t, "x") >> (64 - v.Type().Bits()))
	}
}

func text(t *rapid.T, g tag) string {
	runes := []rune{'a', 'b', 0x7f, 0x80, 0xff}
	if !g.ascii {
		runes = append(runes, 0x7ff, 0x800, 0x20ac, 0xd7ff, 0xe000, 0xfffd, 0xffff, 0x10000, 0x1d11e, 0x10ffff)
	}
	n := 12
	if g.max > 0 {
		n = min(n, (g.max-1)/2)
	}
	return rapid.StringOfN(rapid.SampledFrom(runes), 0, n, -1).Draw(t, "text")
}

// fillCounts sets the counts of the field v of the struct s.
func fillCounts(t *rapid.T, s, v reflect.Value, g tag) {
	if g.size == "" {
		return
	}
	n := uint64(v.Len())
	null := v.Kind() == reflect.Slice && v.IsNil() && g.ptr != noPointer
	if g.len != "" {
		s.FieldByName(g.len).SetUint(n)
	}
	switch {
	case v.Kind() == reflect.String:
		n = uint64(len([]rune(v.String()))) + 1 + rapid.Uint64Range(0, 3).Draw(t, "room")
	case g.len != "" && !null:
		n += rapid.Uint64Range(0, 3).Draw(t, "room")
	}
	s.FieldByName(g.size).SetUint(n)
}

func sample(t *rapid.T) (Format, any) {
	f := rapid.SampledFrom(formats).Draw(t, "format")
	v := reflect.New(reflect.TypeOf(rapid.SampledFrom(types).Draw(t, "type")))
	fill(t, f, v.Elem())
	return f, v.Interface()
}

func TestRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, want := sample(t)
		prefix := rapid.SliceOfN(rapid.Byte(), 0, 9).Draw(t, "prefix")
		b, err := Append(bytes.Clone(prefix), f, want)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.HasPrefix(b, prefix) {
			t.Fatal("Append changed what was there")
		}
		stub := b[len(prefix):]
		if alone, aloneErr := Append(nil, f, want); aloneErr != nil || !bytes.Equal(alone, stub) {
			t.Fatalf("alignment depends on what was there: %x, then %x", alone, stub)
		}
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
		n, err := Decode(stub, f, got)
		if err != nil || n != len(stub) {
			t.Fatalf("%d of %d bytes of %x: %v", n, len(stub), stub, err)
		}
		for i := range stub {
			stub[i] = 0xff // would show up in any value that aliases the stub
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v\nwant %+v", got, want)
		}
	})
}

// A truncated stub is refused unless only trailing padding is missing. Among these types, that can
// only happen to security attributes without a descriptor.
func TestTruncated(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, v := sample(t)
		stub, err := Append(nil, f, v)
		if err != nil {
			t.Fatal(err)
		}
		cut := rapid.IntRange(0, max(0, len(stub)-1)).Draw(t, "cut")
		got := reflect.New(reflect.TypeOf(v).Elem()).Interface()
		n, err := Decode(stub[:cut:cut], f, got)
		in, ok := v.(*createKeyIn)
		gap := ok && in.Attributes != nil && in.Attributes.Descriptor.SD == nil && f.Syntax == NDR64 && len(stub)-cut <= 4
		if (err == nil) != gap || gap && n != cut {
			t.Fatalf("%d of %d bytes: %d, %v", cut, len(stub), n, err)
		}
	})
}
