package registry

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"

	"clusd/internal/text/regname"
)

func TestSameName(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"Cluster", "cLUSTER", true},
		{"ä", "Ä", true},
		{"я", "Я", true},
		{"ω", "Ω", true},
		{"ς", "Σ", true}, // final sigma
		{"ς", "σ", true},
		{"ÿ", "Ÿ", true},
		{"ⅷ", "Ⅷ", true},
		{"ａ", "Ａ", true}, // full width
		{"ß", "SS", false},
		{"ß", "ẞ", false},
		{"ı", "I", false},
		{"İ", "i", false},
		{"ſ", "S", false},
		{"µ", "Μ", false}, // micro sign
		{"ϐ", "Β", false},
		{"ა", "Ა", false},                   // Georgian
		{"ꭰ", "Ꭰ", false},                   // Cherokee
		{"\U00010428", "\U00010400", false}, // Deseret: surrogates do not fold
		{"\U00010428", "\U00010428", true},
		{"ǅ", "Ǆ", false},
		{"ǆ", "Ǆ", true},
		{"é", "e\u0301", false},                // no normalization
		{"\xed\xa0\x80", "\xed\xa0\x80", true}, // unpaired surrogate
		{"\xed\xa0\x80", "\xed\xa0\x81", false},
		{"K", "k", true},
		{"\u212a", "k", false}, // Kelvin sign
	} {
		if got := SameName(c.a, c.b); got != c.same {
			t.Errorf("SameName(%q, %q) = %t", c.a, c.b, got)
		}
		if got := FoldName(c.a) == FoldName(c.b); got != c.same {
			t.Errorf("FoldName(%q) and FoldName(%q) are equal: %t", c.a, c.b, got)
		}
	}
}

// A folded name has one folded unit for each UTF-16 unit of the name.
func TestFoldString(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.String().Draw(t, "name")
		var want []byte
		units := utf16.Encode([]rune(s))
		for _, u := range units {
			want = binary.BigEndian.AppendUint16(want, regname.Upper(u))
		}
		got, n, ok := appendFolded(nil, s)
		if !ok || n != len(units) || string(got) != string(want) {
			t.Fatalf("appendFolded(%q) = %x, %d, %t; want %x", s, got, n, ok, want)
		}
		if m, ok := NameUnits(s); !ok || m != n {
			t.Fatalf("nameUnits(%q) = %d, %t", s, m, ok)
		}
		if rapid.Bool().Draw(t, "round trip") {
			if back := DecodeSZ(EncodeSZ(strings.ReplaceAll(s, "\x00", ""))); back != strings.ReplaceAll(s, "\x00", "") {
				t.Fatalf("%q comes back as %q", s, back)
			}
		}
	})
}

// Any data decodes to strings that encode to the same data, up to the first NUL.
func TestStringsRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var data []byte
		for _, u := range rapid.SliceOf(rapid.Uint16Range(1, 0xffff)).Draw(t, "units") {
			data = binary.LittleEndian.AppendUint16(data, u)
		}
		data = append(data, 0, 0)
		if got := EncodeSZ(DecodeSZ(data)); string(got) != string(data) {
			t.Fatalf("%x comes back as %x", data, got)
		}
		if list := DecodeMultiSZ(append(data, 0, 0)); len(data) > 2 && (len(list) != 1 || string(EncodeMultiSZ(list)) != string(append(data, 0, 0))) {
			t.Fatalf("%x comes back as %q", data, list)
		}
	})
}

func TestInvalidNames(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", MaxKeyName)
	for _, name := range []string{"", `a\b`, "a\x00", long + "x", "\xff", "\xed\xa0", strings.Repeat("\U00010400", 128)} {
		if _, _, err := foldKeyName(name); err == nil {
			t.Errorf("key name %.20q is accepted", name)
		}
	}
	for _, name := range []string{"a\x00", strings.Repeat("x", MaxValueName+1), "\xc0\x80"} {
		if _, _, err := foldValueName(nil, name); err == nil {
			t.Errorf("value name %.20q is accepted", name)
		}
	}
	for _, name := range []string{long, "a/b", ".", " "} {
		if _, _, err := foldKeyName(name); err != nil {
			t.Errorf("key name %.20q: %v", name, err)
		}
	}
}
