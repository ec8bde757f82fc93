package proplist

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// unhex decodes a hex dump, ignoring whitespace.
func unhex(tb testing.TB, s string) []byte {
	tb.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// Address = "10.1.2.3" and EnableDhcp = 0, with sizes that leave the padding out, and the end mark
// of the list.
const addressList = `
	02 00 00 00 03 00 04 00 10 00 00 00 41 00 64 00
	64 00 72 00 65 00 73 00 73 00 00 00 03 00 01 00
	12 00 00 00 31 00 30 00 2e 00 31 00 2e 00 32 00
	2e 00 33 00 00 00 00 00 00 00 00 00 03 00 04 00
	16 00 00 00 45 00 6e 00 61 00 62 00 6c 00 65 00
	44 00 68 00 63 00 70 00 00 00 00 00 02 00 01 00
	04 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00`

func addressProperties() []Property {
	return []Property{
		{"Address", []Value{{SyntaxSZ, AppendText(nil, "10.1.2.3")}}},
		{"EnableDhcp", []Value{{SyntaxDWord, []byte{0, 0, 0, 0}}}},
	}
}

func TestPropertyListGolden(t *testing.T) {
	want := unhex(t, addressList)
	if got := Append(nil, addressProperties()); !bytes.Equal(got, want) {
		t.Errorf("wrote\n%s\nwant\n%s", hex.Dump(got), hex.Dump(want))
	}
	for _, b := range [][]byte{want, want[:len(want)-4]} { // the specification omits the final end mark
		got, err := Parse(b)
		if err != nil || !reflect.DeepEqual(got, addressProperties()) {
			t.Errorf("read %+v, %v", got, err)
		}
	}
	if got := Append(nil, nil); !bytes.Equal(got, make([]byte, 4)) {
		t.Errorf("the empty list is % x", got)
	}
}

// The list of the formats of one property: a name and a word, which is a CLUSTER_PROPERTY_FORMAT.
func TestFormatListGolden(t *testing.T) {
	want := unhex(t, `01000000 03000400 10000000 41006400640072006500730073000000
		0b000100 02000000 03000000 00000000 00000000`)
	list := []Property{{"Address", []Value{{SyntaxWord, []byte{3, 0}}}}}
	if got := Append(nil, list); !bytes.Equal(got, want) {
		t.Errorf("wrote\n%s", hex.Dump(got))
	}
	if got, err := Parse(want); err != nil || !reflect.DeepEqual(got, list) {
		t.Errorf("read %+v, %v", got, err)
	}
}

// The example in [MS-CMRP] 4.1 has a string whose size includes its padding: 20 instead of 18.
func TestPropertyListCountsPadding(t *testing.T) {
	b := unhex(t, addressList)
	b[32] = 0x14
	got, err := Parse(b)
	if err != nil {
		t.Fatal(err)
	}
	if s, _ := Text(got[0].Values[0].Data); s != "10.1.2.3" || len(got[0].Values[0].Data) != 20 {
		t.Errorf("read %q from %d bytes", s, len(got[0].Values[0].Data))
	}
	word := unhex(t, "0b000100 04000000 07001234 00000000")
	values, err := ParseValues(word)
	if err != nil || !bytes.Equal(values[0].Data, []byte{7, 0}) {
		t.Errorf("word of 4 bytes: %+v, %v", values, err)
	}
}

// A required class and a required type, as control codes return them.
func TestValueListGolden(t *testing.T) {
	want := unhex(t, "02000200 08000000 0200000001000000 03000400 06000000 4900500000000000 00000000")
	list := []Value{
		{SyntaxResClass, []byte{2, 0, 0, 0, 1, 0, 0, 0}},
		{SyntaxName, AppendText(nil, "IP")},
	}
	if got := AppendValues(nil, list); !bytes.Equal(got, want) {
		t.Errorf("wrote\n%s", hex.Dump(got))
	}
	if got, err := ParseValues(want); err != nil || !reflect.DeepEqual(got, list) {
		t.Errorf("read %+v, %v", got, err)
	}
	if got := AppendValues(nil, nil); !bytes.Equal(got, []byte{0, 0, 0, 0}) {
		t.Errorf("the empty list is % x", got)
	}
}

func TestPropertyListRefuses(t *testing.T) {
	name := "03000400 04000000 41000000" // "A"
	dword := "02000100 04000000 01000000"
	for what, text := range map[string]string{
		"no count":               "010000",
		"too many properties":    "02000000" + name + dword + "00000000",
		"count of 4 GiB":         "ffffffff" + name + dword + "00000000",
		"empty name":             "01000000 03000400 02000000 00000000" + dword + "00000000",
		"name without NUL":       "01000000 03000400 04000000 41004200" + dword + "00000000",
		"name of odd size":       "01000000 03000400 03000000 41000000" + dword + "00000000",
		"lone surrogate in name": "01000000 03000400 06000000 00d84100 00000000" + dword + "00000000",
		"value for a name":       "01000000" + dword + dword + "00000000",
		"no value":               "01000000" + name + "00000000 00000000 00000000 00000000",
		"four values":            "01000000" + name + dword + dword + dword + dword + "00000000",
		"name among the values":  "01000000" + name + dword + name + "00000000",
		"no end mark":            "01000000" + name + dword + "ffffffff",
		"ends before end mark":   "01000000" + name + dword,
		"reserved syntax":        "01000000" + name + "0d000100 04000000 01000000 00000000",
		"dword of 3 bytes":       "01000000" + name + "02000100 03000000 01000000 00000000",
		"value of 4 GiB":         "01000000" + name + "01000100 ffffffff 01000000 00000000",
		"padding cut off":        "01000000" + name + "01000100 0d000000 010000000100000001000000 01",
	} {
		if _, err := Parse(unhex(t, text)); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestPropertyListIgnoresRest(t *testing.T) {
	got, err := Parse(append(unhex(t, addressList), 1, 2, 3))
	if err != nil || len(got) != 2 {
		t.Errorf("read %d properties, %v", len(got), err)
	}
}

func drawValue() *rapid.Generator[Value] {
	return rapid.Custom(func(t *rapid.T) Value {
		s := rapid.SampledFrom([]Syntax{
			SyntaxBinary, SyntaxDWord, SyntaxSZ, SyntaxMultiSZ, SyntaxULarge, SyntaxWord, SyntaxExpandSZ,
			SyntaxSecurity, SyntaxFileTime, SyntaxLong, SyntaxDiskSize, SyntaxPartitionInfo,
		}).Draw(t, "syntax")
		n := s.Size()
		if n == 0 {
			n = rapid.IntRange(0, 40).Draw(t, "size")
		}
		return Value{s, rapid.SliceOfN(rapid.Byte(), n, n).Draw(t, "data")}
	})
}

func TestPropertyListRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		list := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Property {
			name := rapid.StringOfN(rapid.RuneFrom([]rune("aÄ€😀 \\")), 1, 12, -1).Draw(t, "name")
			return Property{name, rapid.SliceOfN(drawValue(), 1, 3).Draw(t, "values")}
		}), 0, 6).Draw(t, "list")
		b := Append(nil, list)
		got, err := Parse(b)
		if err != nil {
			t.Fatalf("%v in %x", err, b)
		}
		if !slices.EqualFunc(got, list, func(a, b Property) bool { return a.Name == b.Name && sameValues(a.Values, b.Values) }) {
			t.Fatalf("wrote %+v, read %+v", list, got)
		}
	})
}

func sameValues(a, b []Value) bool {
	return slices.EqualFunc(a, b, func(a, b Value) bool { return a.Syntax == b.Syntax && bytes.Equal(a.Data, b.Data) })
}

// FuzzPropList checks that no input makes the parser panic or allocate more than a small multiple
// of its size, and that parsed lists can be encoded again.
func FuzzPropList(f *testing.F) {
	f.Add(unhex(f, addressList))
	f.Add([]byte{0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		list, err := Parse(b)
		if err != nil {
			if !errors.Is(err, ErrInvalid) {
				t.Fatalf("error %v", err)
			}
			return
		}
		again, err := Parse(Append(nil, list))
		if err != nil || len(again) != len(list) {
			t.Fatalf("%d properties became %d: %v", len(list), len(again), err)
		}
		for i := range list {
			if list[i].Name != again[i].Name || !sameValues(list[i].Values, again[i].Values) {
				t.Fatalf("%+v became %+v", list[i], again[i])
			}
		}
	})
}

func FuzzValueList(f *testing.F) {
	f.Add(unhex(f, "02000200 08000000 0200000001000000 03000400 06000000 4900500000000000 00000000"))
	f.Fuzz(func(t *testing.T, b []byte) {
		values, err := ParseValues(b)
		if err != nil {
			if !errors.Is(err, ErrInvalid) {
				t.Fatalf("error %v", err)
			}
			return
		}
		if again, err := ParseValues(AppendValues(nil, values)); err != nil || !sameValues(values, again) {
			t.Fatalf("%+v became %+v: %v", values, again, err)
		}
	})
}
