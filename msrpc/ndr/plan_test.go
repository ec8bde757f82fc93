package ndr

import (
	"reflect"
	"strings"
	"sync"
	"testing"
)

func TestCheck(t *testing.T) {
	for _, v := range types {
		if err := Check(reflect.New(reflect.TypeOf(v)).Interface()); err != nil {
			t.Error(err)
		}
	}
}

type recursive struct {
	Next *recursive `ndr:"unique"`
}

type conformant struct {
	N uint32
	A []byte `ndr:"size=N"`
}

// Check finds each kind of invalid struct, and its error names the type and the field.
func TestCheckFinds(t *testing.T) {
	for _, c := range []struct {
		v    any
		want string
	}{
		{new(struct {
			A string `ndr:"uniqe"`
		}), `A: tag "uniqe": "uniqe" is not one of unique, ptr, size=F, len=F, elem=unique, ascii, max=N, -, v2, v3, status`},
		{new(struct {
			A string `ndr:"unique, ascii"`
		}), `" ascii" is not one of`},
		{new(struct {
			A string `ndr:""`
		}), `"" is not one of`},
		{new(struct {
			A string `ndr:"unique,ptr"`
		}), `"ptr" is not one of`},
		{new(struct {
			A string `ndr:"unique,unique"`
		}), `"unique" twice`},
		{new(struct {
			A uint32 `ndr:"v2,v3"`
		}), `"v3" is not one of`},
		{new(struct {
			A string `ndr:"max=0"`
		}), "max=0 is not a count"},
		{new(struct {
			A string `ndr:"ptr,max=5"`
		}), "max is for string without"},
		{new(struct {
			A []byte `ndr:"unique"`
		}), "A: a slice needs size=F"},
		{new(struct {
			A []byte `ndr:"size=N"`
		}), `A: no field "N"`},
		{new(struct {
			N int32
			A []byte `ndr:"size=N"`
		}), "A: count N is not an unsigned integer"},
		{new(struct {
			N string
			A []byte `ndr:"size=N"`
		}), "A: count N is not an unsigned integer"},
		{new(struct {
			N uint32
			A []string `ndr:"size=N"`
		}), "A: elements of []string need elem=unique"},
		{new(struct {
			N uint32
			A []uint32 `ndr:"size=N,elem=unique"`
		}), "A: elem=unique is for []string"},
		{new(struct {
			N uint32
			A uint32 `ndr:"size=N"`
		}), "A: size is for slices and strings"},
		{new(struct {
			N uint32
			A *string `ndr:"unique,size=N"`
		}), "A: size is for slices and strings"},
		{new(struct {
			N uint32
			A string `ndr:"unique,len=N"`
		}), "A: len is for slices"},
		{new(struct {
			A uint32 `ndr:"ascii"`
		}), "A: ascii is for strings"},
		{new(struct {
			A uint32 `ndr:"unique"`
		}), "A: unique and ptr are for"},
		{new(struct {
			A *uint32
		}), "A: a pointer needs unique or ptr"},
		{new(struct {
			A **uint32 `ndr:"unique"`
		}), "A: *uint32 has no wire form here"},
		{new(struct{ A bool }), "A: bool has no wire form here"},
		{new(struct{ A map[int]int }), "A: map[int]int has no wire form here"},
		{new(struct{ a uint32 }), "a: embedded and unexported fields need -"},
		{new(struct{ conformant }), "conformant: embedded and unexported"},
		{new(struct{ S struct{ A string } }), "A: a string in a nested struct needs unique, ptr or max"},
		{new(struct{ S recursive }), "Next: ndr.recursive contains itself"},
		{new(recursive), "Next: ndr.recursive contains itself"},
		{new(struct {
			N uint32
			A []struct{} `ndr:"size=N"`
		}), "A: struct {} takes over 16 bytes of memory per byte on the wire"},
		{new(struct {
			A *struct {
				B [17]byte `ndr:"-"`
				C uint8
			} `ndr:"unique"`
		}), "takes over 16 bytes of memory per byte on the wire"},
		{new(struct {
			N uint32
			A []struct {
				B uint32 `ndr:"v3"`
			} `ndr:"size=N"`
		}), "takes over 16 bytes of memory per byte on the wire"},
		{new(struct {
			S struct {
				N uint32
				A []byte `ndr:"size=N"`
				B uint32
			}
		}), "A: a conformant array or struct must be the last field"},
		{new(struct {
			S struct {
				A conformant
				B uint32
			}
		}), "A: a conformant array or struct must be the last field"},
		{new(struct{ A [2]conformant }), "A: conformant struct ndr.conformant in an array"},
		{conformant{}, "not a non-nil pointer"},
		{nil, "not a non-nil pointer"},
	} {
		err := Check(c.v)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%T: got error %v, want %q", c.v, err, c.want)
		}
		if _, err = Append(nil, Format{}, c.v); err == nil {
			t.Errorf("%T: Append takes it", c.v)
		}
	}
}

// A conformant array as the last parameter does not make a conformant struct. A count field of
// another version is set like one tagged -.
func TestOtherVersion(t *testing.T) {
	type in struct {
		N uint32 `ndr:"v3"`
		A []byte `ndr:"size=N"`
	}
	want := in{N: 2, A: []byte{8, 9}}
	for version, size := range map[uint16]int{2: 6, 3: 10} {
		stub, err := Append(nil, Format{Version: version}, &want)
		if err != nil || len(stub) != size {
			t.Fatalf("version %d: %x, %v", version, stub, err)
		}
		var got in
		if _, err := Decode(stub, Format{Version: version}, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: %+v, %v", version, got, err)
		}
	}
}

// Plans are compiled on first use, which may be concurrent.
func TestConcurrentFirstUse(t *testing.T) {
	type fresh struct {
		N uint32
		A []byte `ndr:"size=N"`
	}
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			stub, err := Append(nil, Format{}, &fresh{1, []byte{5}})
			if err != nil || len(stub) != 9 {
				t.Errorf("%x, %v", stub, err)
			}
		})
	}
	wg.Wait()
}
