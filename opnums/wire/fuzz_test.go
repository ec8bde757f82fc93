package wire

import (
	"reflect"
	"testing"

	"clusd/msrpc/ndr"
)

// The low bits of flags are the format.
const (
	flagNDR64 = 1 << iota
	flagBigEndian
	flagV2
)

func formatOf(flags byte) ndr.Format {
	f := ndr.Format{Version: 3, BigEndian: flags&flagBigEndian != 0}
	if flags&flagNDR64 != 0 {
		f.Syntax = ndr.NDR64
	}
	if flags&flagV2 != 0 {
		f.Version = 2
	}
	return f
}

// FuzzRequests decodes arbitrary input as the request of each method. Decoding must not panic,
// memory use must be proportional to the input, and decoded values must survive a round trip.
func FuzzRequests(f *testing.F) {
	fuzzStructs(f, func(m *Method) any { return m.In })
}

// FuzzResponses is the same for responses, which clients decode.
func FuzzResponses(f *testing.F) {
	fuzzStructs(f, func(m *Method) any { return m.Out })
}

func fuzzStructs(f *testing.F, side func(*Method) any) {
	f.Helper()
	for i := range methods {
		for flags := range byte(8) {
			f.Add(uint16(i), flags, example(formatOf(flags), side(&methods[i])))
		}
	}
	f.Fuzz(func(t *testing.T, index uint16, flags byte, stub []byte) {
		prototype := side(&methods[int(index)%len(methods)])
		format := formatOf(flags)
		v := reflect.New(reflect.TypeOf(prototype))
		n, err := ndr.Decode(stub, format, v.Interface())
		if n > len(stub) {
			t.Fatalf("%d of %d bytes consumed", n, len(stub))
		}
		if got := footprint(v.Elem()); got > footprintLimit(len(stub)) {
			t.Fatalf("%T: %d bytes of memory for a stub of %d", prototype, got, len(stub))
		}
		if err != nil {
			return
		}
		again, err := ndr.Append(nil, format, v.Interface())
		if err != nil {
			t.Fatalf("%T was decoded but not encoded: %+v: %v", prototype, v.Interface(), err)
		}
		w := reflect.New(reflect.TypeOf(prototype))
		if n, err := ndr.Decode(again, format, w.Interface()); err != nil || n != len(again) {
			t.Fatalf("%T: %+v\nencoded %x\ndecoded %d bytes, %v", prototype, v.Interface(), again, n, err)
		}
		if !reflect.DeepEqual(v.Interface(), w.Interface()) {
			t.Fatalf("%T: %+v came back as %+v", prototype, v.Interface(), w.Interface())
		}
	})
}
