package ndr

import (
	"fmt"
	"reflect"
	"testing"
)

// benchmarks returns small requests and responses of common calls, and a list of 1,000 entries.
func benchmarks() map[string]any {
	list := enumList{Count: 1000}
	for i := range list.Count {
		list.Entry = append(list.Entry, enumEntry{1, fmt.Sprintf("Resource %d", i)})
	}
	return map[string]any{
		"handle":  &closeIn{},
		"names":   &nameOut{Cluster: "CLUSTER1", Node: "NODE1"},
		"create":  &createKeyIn{SubKey: "Groups"},
		"control": &controlOut{OutBufferSize: 1024, OutBuffer: make([]byte, 1024), Returned: 1024},
		"list":    &enumOut{Enum: &list},
	}
}

func BenchmarkAppend(b *testing.B) {
	for name, v := range benchmarks() {
		for s, f := range map[string]Format{"ndr": {Version: 3}, "ndr64": {Syntax: NDR64, Version: 3}} {
			b.Run(name+"/"+s, func(b *testing.B) {
				buf, err := Append(nil, f, v)
				if err != nil {
					b.Fatal(err)
				}
				b.SetBytes(int64(len(buf)))
				b.ReportAllocs()
				for b.Loop() {
					if buf, err = Append(buf[:0], f, v); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func BenchmarkDecode(b *testing.B) {
	for name, v := range benchmarks() {
		for s, f := range map[string]Format{"ndr": {Version: 3}, "ndr64": {Syntax: NDR64, Version: 3}} {
			b.Run(name+"/"+s, func(b *testing.B) {
				stub, err := Append(nil, f, v)
				if err != nil {
					b.Fatal(err)
				}
				typ := reflect.TypeOf(v).Elem()
				b.SetBytes(int64(len(stub)))
				b.ReportAllocs()
				for b.Loop() {
					if _, err = Decode(stub, f, reflect.New(typ).Interface()); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// Encoding allocates nothing. Decoding allocates once per string and slice.
func TestAllocations(t *testing.T) {
	f := Format{Version: 3}
	v := &nameOut{Cluster: "CLUSTER1", Node: "NÖDE1"}
	buf, err := Append(nil, f, v)
	if err != nil {
		t.Fatal(err)
	}
	if n := testing.AllocsPerRun(100, func() {
		if _, err := Append(buf[:0], f, v); err != nil {
			t.Error(err)
		}
	}); n != 0 {
		t.Errorf("Append allocates %v times", n)
	}
	if n := testing.AllocsPerRun(100, func() {
		*v = nameOut{}
		if _, err := Decode(buf, f, v); err != nil {
			t.Error(err)
		}
	}); n != 2 {
		t.Errorf("Decode allocates %v times for two strings", n)
	}
}
