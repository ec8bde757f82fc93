package ndr

import (
	"reflect"
	"testing"
)

// FuzzDecode decodes arbitrary input as each test type. Accepted input must survive a round trip,
// and memory use must be proportional to the input's length.
func FuzzDecode(f *testing.F) {
	for i := range types {
		for j := range formats {
			f.Add(uint8(i), uint8(j), make([]byte, 200))
		}
	}
	for _, c := range golden {
		for i, v := range types {
			if reflect.TypeOf(v) != reflect.TypeOf(c.v).Elem() {
				continue
			}
			for j, format := range formats {
				stub, err := Append(nil, format, c.v)
				if err != nil {
					f.Fatal(err)
				}
				f.Add(uint8(i), uint8(j), stub)
			}
		}
	}
	f.Fuzz(func(t *testing.T, which, how uint8, stub []byte) {
		typ := reflect.TypeOf(types[int(which)%len(types)])
		format := formats[int(how)%len(formats)]
		var v any
		var err error
		var n int
		got := allocated(func() {
			v = reflect.New(typ).Interface()
			n, err = Decode(stub, format, v)
		})
		if got > bound(len(stub)) {
			t.Errorf("%v: %d bytes allocated for %d", typ, got, len(stub))
		}
		if err != nil {
			return
		}
		if n > len(stub) {
			t.Fatalf("%v: consumed %d of %d bytes", typ, n, len(stub))
		}
		again, err := Append(nil, format, v)
		if err != nil {
			t.Fatalf("%v: cannot encode what was decoded: %v", typ, err)
		}
		back := reflect.New(typ).Interface()
		if m, err := Decode(again, format, back); err != nil || m != len(again) || !reflect.DeepEqual(back, v) {
			t.Errorf("%v: second round has %+v, %v\nfirst %+v", typ, back, err, v)
		}
	})
}
