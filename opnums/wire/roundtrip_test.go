package wire

import (
	"encoding/binary"
	"reflect"
	"runtime"
	"testing"

	"clusd/msrpc/ndr"

	"pgregory.net/rapid"
)

// anyText generates the strings that NDR can carry: no NUL, no surrogates.
var anyText = rapid.StringOfN(rapid.Rune().Filter(func(r rune) bool { return r != 0 && r != '\uFFFD' }), 0, 12, -1)

// TestRoundTrip covers a case that go-msrpc cannot: big-endian clients.
func TestRoundTrip(t *testing.T) {
	eachStruct(func(m *Method, version uint16, prototype any) {
		t.Run(reflect.TypeOf(prototype).Name(), rapid.MakeCheck(func(t *rapid.T) {
			v := drawer{t: t, version: version, text: anyText}.newValue(prototype)
			f := ndr.Format{
				Syntax:    ndr.Syntax(rapid.Uint8Max(1).Draw(t, "syntax")),
				BigEndian: rapid.Bool().Draw(t, "big endian"),
				Version:   version,
			}
			stub, err := ndr.Append(nil, f, v)
			if err != nil {
				t.Fatalf("%T %+v: %v", v, v, err)
			}
			decodes(t, f, stub, v)
		}))
	})
}

// eachStruct calls f for both structs of each method in each version.
func eachStruct(f func(m *Method, version uint16, prototype any)) {
	for i := range methods {
		for _, version := range methods[i].Versions() {
			f(&methods[i], version, methods[i].In)
			f(&methods[i], version, methods[i].Out)
		}
	}
}

// TestLyingCounts writes a huge count at every offset of valid stubs and truncates them at every
// offset. Memory use must stay proportional to the input.
func TestLyingCounts(t *testing.T) {
	eachStruct(func(m *Method, version uint16, prototype any) {
		for _, syntax := range []ndr.Syntax{ndr.NDR20, ndr.NDR64} {
			f := ndr.Format{Syntax: syntax, Version: version}
			stub := example(f, prototype)
			if len(stub) == 0 {
				continue
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			decodes := 0
			for i := 0; i < len(stub); i += 4 {
				bad := append([]byte(nil), stub...)
				if i+4 <= len(bad) {
					binary.LittleEndian.PutUint32(bad[i:], 0x7fffffff)
				}
				decodes += 2
				for _, b := range [][]byte{bad, stub[:i]} {
					// Whether it decodes depends on the field that was overwritten.
					_, _ = ndr.Decode(b, f, reflect.New(reflect.TypeOf(prototype)).Interface())
				}
			}
			runtime.ReadMemStats(&after)
			limit := uint64(decodes * (footprintLimit(len(stub)) + len(stub) + 4096))
			if got := after.TotalAlloc - before.TotalAlloc; got > limit {
				t.Errorf("%T, version %d, syntax %d: %d decodes of %d bytes took %d bytes of memory, over %d",
					prototype, version, syntax, decodes, len(stub), got, limit)
			}
		}
	})
}

// example returns the stub of a non-empty value of the struct.
func example(f ndr.Format, prototype any) []byte {
	value := rapid.Custom(func(t *rapid.T) any {
		rapid.Bool().Draw(t, "something, even for an empty struct")
		return drawer{t: t, version: f.Version, text: anyText}.newValue(prototype)
	})
	var longest []byte
	for seed := range 8 {
		stub, err := ndr.Append(nil, f, value.Example(seed))
		if err != nil {
			panic(err)
		}
		if len(stub) > len(longest) {
			longest = stub
		}
	}
	return longest
}

// footprintLimit returns the most memory that a value decoded from n bytes may hold.
func footprintLimit(n int) int { return 32*n + 1024 }

// footprint returns the memory that v refers to.
func footprint(v reflect.Value) int {
	switch k := v.Kind(); {
	case k == reflect.String:
		return v.Len()
	case k == reflect.Pointer && !v.IsNil():
		return int(v.Type().Elem().Size()) + footprint(v.Elem())
	case k == reflect.Struct:
		n := 0
		for i := range v.NumField() {
			n += footprint(v.Field(i))
		}
		return n
	case k == reflect.Slice:
		n := v.Cap() * int(v.Type().Elem().Size())
		for i := range v.Len() {
			n += footprint(v.Index(i))
		}
		return n
	}
	return 0
}
