package ndr

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

const handle0 = `00000000 00000000000000000000000000000000 `

// refused lists invalid stubs, each with a fragment of the expected error.
var refused = []struct {
	name, stub string
	format     Format
	v          any
	want       string
}{
	{"string without NUL", `02000000 00000000 02000000 41004200 00000000`, Format{}, openIn{}, "Name: byte 16: string without NUL"},
	{"string with an offset", `02000000 01000000 01000000 0000 0000 00000000`, Format{}, openIn{}, "offset 1"},
	{"string longer than its room", `01000000 00000000 02000000 41000000 00000000`, Format{}, openIn{}, "2 characters does not fit max count 1"},
	{"string without even a NUL", `01000000 00000000 00000000 00000000`, Format{}, openIn{}, "0 characters"},
	{"string longer than the stub", `ffffff7f 00000000 ffffff7f 41000000`, Format{}, openIn{}, "the stub ends"},
	{"string count over 2^31-1", `00000080 00000000 01000000 00000000`, Format{}, openIn{}, "count 2147483648"},
	{
		"64-bit count that is small in 32", `0100000001000000 0000000000000000 0100000000000000 0000 0000 00000000`,
		Format{Syntax: NDR64},
		openIn{},
		"count 4294967297",
	},
	{"high surrogate at the end", `02000000 00000000 02000000 34d80000 00000000`, Format{}, openIn{}, "unpaired surrogate"},
	{"high surrogate alone", `03000000 00000000 03000000 34d84100 0000 0000 00000000`, Format{}, openIn{}, "unpaired surrogate"},
	{"low surrogate first", `03000000 00000000 03000000 1edd34d8 0000 0000 00000000`, Format{}, openIn{}, "unpaired surrogate"},
	{"fixed string longer than its array", handle0 + `01000000 01000000 00000000 01000000 00000000000000000000000000000000
		00000000 00000000 41000000 ` + strings.Repeat("00", 80), Format{}, lookupOut{}, "Entries: [0]: Annotation: byte 64: string of 65 characters does not fit max count 64"},

	{"size before", `02000000 03000000 00000000 00000000 00000000`, Format{}, orderIn{}, "count is 3, but Count is 2"},
	{"size after", handle0 + `00000000 01000000 02000000 0000 0000 01000000 00000000`, Format{}, controlIn{}, "count is 1, the array has 2"},
	{"NULL, size after", handle0 + `00000000 00000000 01000000 00000000`, Format{}, controlIn{}, "count is 1, the array has 0"},
	{
		"NULL, size after the pointer", handle0 + `00000000 00000000 01000000 00000000 01000000 00000000`,
		Format{},
		struct {
			H Handle
			A securityAttributes
		}{},
		"SD: byte 40: count is 0, but In is 1",
	},
	{
		"NULL, length", handle0 + `00000000 00000000 00000000 01000000 01000000`,
		Format{},
		struct {
			H Handle
			A securityAttributes
		}{},
		"count is 0, but OutLen is 1",
	},
	{"hoisted size", `00000200 01000000 02000000 00000000 00000000`, Format{}, enumOut{}, "Enum: Entry: byte 12: count is 1, but Count is 2"},
	{"length", `05000000 00000000 01000000 aa000000 02000000 00000000 00000000`, Format{}, controlOut{}, "count is 2, the array has 1"},
	{"length over size", `01000000 00000000 02000000 aaaa0000 02000000 00000000 00000000`, Format{}, controlOut{}, "2 of 1 elements"},
	{"array with an offset", `02000000 01000000 01000000 aa000000 01000000 00000000 00000000`, Format{}, controlOut{}, "offset 1"},
	{"count that its field cannot hold", `00010000 00000100 0000 0000 00000000`, Format{}, statsOut{}, "Stats: byte 8: count is 65536, but Count is 256"},
	{
		"set count that its field cannot hold", `03010000`,
		Format{},
		struct {
			N uint8    `ndr:"-"`
			A []uint32 `ndr:"size=N"`
		}{},
		"count is 259, but N is 3",
	},
	{
		"two arrays of one count that is not on the wire", `01000000 aa000000 02000000 aaaa`,
		Format{},
		struct {
			N    uint32 `ndr:"-"`
			A, B []byte `ndr:"size=N"`
		}{},
		"B: byte 12: count is 2, but N is 1",
	},
	{"more elements than bytes", `ffffff7f ffffff7f 00000000`, Format{}, statsOut{}, "2147483647 elements of at least 4 bytes, but 4 bytes are left"},
	{"enum", `01000000 00000000 01000000 0000 0080 00000000`, Format{}, passwordIn{}, "enum 0x8000"},
	{"repeated full pointer", `01000000 00000000000000000000000000000000 01000000 00000000`, Format{}, mapIn{}, "Tower: byte 24: referent id 0x1 repeats"},
	{"nothing", ``, Format{}, closeIn{}, "the stub ends"},
}

func TestRefused(t *testing.T) {
	for _, c := range refused {
		v := reflect.New(reflect.TypeOf(c.v)).Interface()
		_, err := Decode(unhex(t, c.stub), c.format, v)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got error %v, want %q", c.name, err, c.want)
		}
	}
}

// Unusual but valid stubs are accepted.
func TestAccepted(t *testing.T) {
	for _, c := range []struct {
		name, stub string
		format     Format
		want       any
	}{
		{"garbage in gaps, room to spare", `09000000 00000000 02000000 41000000 05000000`, Format{}, &openIn{"A", 5}},
		{"string ends at its first NUL", `05000000 00000000 05000000 4100 0000 4200 34d8 0000 5555 05000000`, Format{}, &openIn{"A", 5}},
		{"NULL for a string that is never NULL", `00000000 00000000 00000000 00000000`, Format{Version: 3}, &nameOut{}},
		{"unique pointers may share a referent id", `11000000 01000000 00000000 01000000 0000 0000 11000000 01000000 00000000 01000000 0000 0000
			00000000 00000000`, Format{Version: 3}, &nameOut{}},
		{"array of no elements, not NULL", handle0 + `00000000 01000000 00000000 00000000 00000000`, Format{}, &controlIn{InBuffer: []byte{}}},
		{
			"no gap at the end", handle0 + `00000000 0200000000000000 0000000000000000 0200000000000000 6b000000
			00000000 00000000 00000000 0100000000000000 03000000 00000000 0000000000000000 00000000 00000000 01000000`,
			Format{Syntax: NDR64},
			&createKeyIn{SubKey: "k", Attributes: &securityAttributes{Length: 3, Inherit: 1}},
		},
		{"bytes that follow", `00000000 00000000 00000000 00000000 99`, Format{Version: 3}, &nameOut{}},
	} {
		stub := unhex(t, c.stub)
		got := reflect.New(reflect.TypeOf(c.want).Elem()).Interface()
		if n, err := Decode(stub, c.format, got); err != nil || n != len(stub)&^3 || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %d of %d bytes, %v: %+v", c.name, n, len(stub), err, got)
		}
	}
}

// Slices of an earlier call stay as they were, even if v was not zeroed.
func TestReuse(t *testing.T) {
	var v statsOut
	decode := func(x byte) []uint32 {
		if _, err := Decode([]byte{1, 0, 0, 0, 1, 0, 0, 0, x, 0, 0, 0, 0, 0, 0, 0}, Format{}, &v); err != nil {
			t.Fatal(err)
		}
		return v.Stats
	}
	if first, second := decode(1), decode(2); first[0] != 1 || second[0] != 2 {
		t.Errorf("%v, then %v", first, second)
	}
}

// The values that Append refuses are those whose stub Decode would refuse.
func TestAppendRefuses(t *testing.T) {
	for _, c := range []struct {
		v    any
		want string
	}{
		{&openIn{Name: "\xff"}, "openIn: Name: string is not UTF-8"},
		{&openIn{Name: "\xed\xa0\x80"}, "string is not UTF-8"},
		{&princOut{Size: 9, Name: "€"}, "character over U+00FF"},
		{&princOut{Size: 2, Name: "ab"}, "string of 3 characters does not fit max count 2"},
		{&princOut{Size: 1 << 31}, "max count 2147483648"},
		{&passwordIn{Flags: 0x8000}, "Flags: enum 0x8000"},
		{&notifyOut{Count: 1, Notifications: []notification{{Key: 1 << 32}}}, "Notifications: [0]: Key: 0x100000000"},
		{&controlIn{InBufferSize: 1}, "InBuffer: has 0 elements, but InBufferSize is 1"},
		{&controlIn{InBuffer: []byte{1, 2}, InBufferSize: 1}, "has 2 elements, but InBufferSize is 1"},
		{&controlOut{OutBuffer: []byte{1}, OutBufferSize: 2}, "has 1 elements, but Returned is 0"},
		{&controlOut{OutBuffer: []byte{1, 2}, Returned: 2, OutBufferSize: 1}, "has 2 elements, but OutBufferSize is 1"},
		{&controlOut{OutBufferSize: 1 << 31}, "OutBufferSize is 2147483648"},
		{&enumOut{Enum: &enumList{Count: 2}}, "Enum: Entry: has 0 elements, but Count is 2"},
		{&createKeyIn{Attributes: &securityAttributes{Descriptor: securityDescriptor{OutLen: 1}}}, "has 0 elements, but OutLen is 1"},
		{nameOut{}, "not a non-nil pointer"},
		{(*nameOut)(nil), "not a non-nil pointer"},
		{nil, "not a non-nil pointer"},
	} {
		dst := []byte("abc")
		got, err := Append(dst, Format{}, c.v)
		if err == nil || !strings.Contains(err.Error(), c.want) || !bytes.Equal(got, dst) {
			t.Errorf("%+v: got %q, error %v, want %q", c.v, got, err, c.want)
		}
		if _, err = Decode(nil, Format{}, c.v); err == nil {
			t.Errorf("%+v: decoded from nothing", c.v)
		}
	}
	if _, err := Append(nil, Format{Syntax: 2}, &closeIn{}); err == nil {
		t.Error("syntax 2 is accepted")
	}
}

// allocated returns how many bytes f allocates, excluding allocations of other goroutines.
func allocated(f func()) uint64 {
	minSize := ^uint64(0)
	for range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		minSize = min(minSize, after.TotalAlloc-before.TotalAlloc)
	}
	return minSize
}

// bound returns how much Decode may allocate for n bytes: the plan's bound, doubled for slice
// growth, plus an error message.
func bound(n int) uint64 { return uint64(2*maxExpansion*n + 4096) }

// A count that exceeds the stub's size causes no allocation.
func TestClaims(t *testing.T) {
	word := func(x uint32) []byte { return binary.LittleEndian.AppendUint32(nil, x) }
	claim := word(1 << 30)
	str := bytes.Join([][]byte{claim, word(0), claim, make([]byte, 40)}, nil)
	ptrs := bytes.Repeat(word(1), 1000)
	for name, c := range map[string]struct {
		v    any
		stub []byte
	}{
		"UTF-16 string":       {&openIn{}, str},
		"one-byte string":     {&princOut{}, str},
		"array":               {&statsOut{}, bytes.Join([][]byte{claim, claim, make([]byte, 40)}, nil)},
		"out buffer":          {&controlOut{}, str},
		"conformant struct":   {&enumOut{}, bytes.Join([][]byte{word(1), claim, claim, make([]byte, 40)}, nil)},
		"array of strings":    {&orderIn{}, bytes.Join([][]byte{claim, claim, make([]byte, 40)}, nil)},
		"array of structs":    {&passwordOut{}, str},
		"pointers to nothing": {&mapOut{}, bytes.Join([][]byte{make([]byte, 20), word(1000), word(1000), word(0), word(1000), ptrs}, nil)},
		"pointers to big structs": {&struct {
			N uint32
			P []*[16]uint64 `ndr:"size=N"`
		}{}, bytes.Join([][]byte{word(1000), word(1000), ptrs}, nil)},
	} {
		got := allocated(func() {
			if _, err := Decode(c.stub, Format{}, reflect.New(reflect.TypeOf(c.v).Elem()).Interface()); err == nil {
				t.Errorf("%s: accepted", name)
			}
		})
		if got > bound(len(c.stub)) {
			t.Errorf("%s: %d bytes allocated for %d", name, got, len(c.stub))
		}
	}
}

// Even the densest valid input allocates at most maxExpansion bytes per input byte.
func TestDensest(t *testing.T) {
	type sparse struct {
		Data []byte `ndr:"unique,size=N"`
		N    uint16 `ndr:"-"`
		Text string `ndr:"unique"`
	}
	type list struct {
		N uint32
		L []sparse `ndr:"size=N"`
	}
	const n = 10000
	stub := binary.LittleEndian.AppendUint32(nil, n)
	stub = append(binary.LittleEndian.AppendUint32(stub, n), make([]byte, 8*n)...)
	got := allocated(func() {
		if _, err := Decode(stub, Format{}, new(list)); err != nil {
			t.Error(err)
		}
	})
	if got > bound(len(stub)) || got < 2*uint64(len(stub)) {
		t.Errorf("%d bytes allocated for %d", got, len(stub))
	}
}

// Repeated full pointers are detected in linear time and memory.
func TestManyFullPointers(t *testing.T) {
	type full struct {
		N uint32
		L []struct {
			P *uint32 `ndr:"ptr"`
		} `ndr:"size=N"`
	}
	stub := func(n int, id func(int) int) []byte {
		b := binary.LittleEndian.AppendUint32(nil, uint32(n))
		b = binary.LittleEndian.AppendUint32(b, uint32(n))
		for i := range n {
			b = binary.LittleEndian.AppendUint32(b, uint32(id(i)))
		}
		return append(b, make([]byte, 4*n)...)
	}
	const n = 200000
	distinct := stub(n, func(i int) int { return i + 1 })
	got := allocated(func() {
		if _, err := Decode(distinct, Format{}, new(full)); err != nil {
			t.Error(err)
		}
	})
	if got > bound(len(distinct)) {
		t.Errorf("%d bytes allocated for %d", got, len(distinct))
	}
	for _, at := range []int{1, 14, 15, 16, 17, 40} {
		repeats := stub(50, func(i int) int { return max(1, i%at+1) })
		if _, err := Decode(repeats, Format{}, new(full)); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("[%d]: P: ", at)) {
			t.Errorf("id repeats after %d pointers: %v", at, err)
		}
	}
}

// One referent ID used for two types, as in a hostile ept_map request, is refused.
func TestAliasedTower(t *testing.T) {
	stub, err := Append(nil, Format{}, &mapIn{Object: new(uuid.UUID), Tower: &tower{1, []byte{1}}, Max: 1})
	if err != nil {
		t.Fatal(err)
	}
	copy(stub[20:24], stub[:4]) // the tower's referent id
	if _, err := Decode(stub, Format{}, new(mapIn)); err == nil || !strings.Contains(err.Error(), "repeats") {
		t.Errorf("aliased full pointers: %v", err)
	}
}
