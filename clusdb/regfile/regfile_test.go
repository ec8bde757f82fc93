package regfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"
)

// Read returns exactly the keys and values that Write was given.
func TestRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`[a-zäß "\\=@\[\];,日-]{0,12}`)
		value := rapid.Custom(func(t *rapid.T) Value {
			v := Value{Name: text.Draw(t, "name"), Delete: rapid.IntRange(0, 9).Draw(t, "delete") == 0}
			if v.Delete {
				return v
			}
			v.Type = rapid.Uint32Range(0, 12).Draw(t, "type")
			v.Data = rapid.SliceOf(rapid.Byte()).Draw(t, "data")
			if rapid.Bool().Draw(t, "string") {
				v.Type, v.Data = typeString, nil
				for _, u := range append(utf16.Encode([]rune(text.Draw(t, "text"))), 0) {
					v.Data = binary.LittleEndian.AppendUint16(v.Data, u)
				}
			}
			return v
		})
		keys := rapid.SliceOf(rapid.Custom(func(t *rapid.T) Key {
			k := Key{Path: strings.Join(rapid.SliceOfN(rapid.StringMatching(`[a-z{}ä -]{1,8}`), 0, 3).Draw(t, "path"), `\`)}
			if k.Delete = rapid.IntRange(0, 9).Draw(t, "delete") == 0; !k.Delete {
				k.Values = rapid.SliceOf(value).Draw(t, "values")
			}
			return k
		})).Draw(t, "keys")
		var b bytes.Buffer
		if err := Write(&b, keys); err != nil {
			t.Fatal(err)
		}
		got, err := Read(b.Bytes())
		if err != nil {
			t.Fatalf("%v\n%s", err, &b)
		}
		if !same(got, keys) {
			t.Fatalf("read\n%+v\nwritten\n%+v\n%s", got, keys, &b)
		}
	})
}

func same(a, b []Key) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i].Path != b[i].Path || a[i].Delete != b[i].Delete || len(a[i].Values) != len(b[i].Values) {
			return false
		}
		for j := range a[i].Values {
			v, w := a[i].Values[j], b[i].Values[j]
			if !bytes.Equal(v.Data, w.Data) || v.Name != w.Name || v.Type != w.Type || v.Delete != w.Delete {
				return false
			}
		}
	}
	return true
}

// A file as regedit writes it: UTF-16, long values on several lines.
func TestRegedit(t *testing.T) {
	text := "\ufeffWindows Registry Editor Version 5.00\r\n\r\n; a comment\r\n[HKEY_LOCAL_MACHINE\\cluster\\Büro]\r\n" +
		"@=\"a \\\"b\\\" c:\\\\d\"\r\n\"n\"=dword:0000003c\r\n\"list\"=hex(7):61,00,00,00,\\\r\n  00,00\r\n\"x\"=-\r\n\r\n[-HKEY_LOCAL_MACHINE\\Cluster\\Old]\r\n"
	var b []byte
	for _, u := range utf16.Encode([]rune(text)) {
		b = binary.LittleEndian.AppendUint16(b, u)
	}
	got, err := Read(b)
	if err != nil {
		t.Fatal(err)
	}
	want := []Key{
		{Path: "Büro", Values: []Value{
			{Type: 1, Data: []byte("a\x00 \x00\"\x00b\x00\"\x00 \x00c\x00:\x00\\\x00d\x00\x00\x00")},
			{Name: "n", Type: 4, Data: []byte{60, 0, 0, 0}},
			{Name: "list", Type: 7, Data: []byte("a\x00\x00\x00\x00\x00")},
			{Name: "x", Delete: true},
		}},
		{Path: "Old", Delete: true},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// Each file has one key A with one value a.
func TestForms(t *testing.T) {
	const key = "[" + hive + "\\A]"
	const head = header + "\r\n" + key + "\r\n"
	for text, want := range map[string]Value{
		"REGEDIT4\r\n" + key + "\r\n\"a\"=hex(7):61,00,62,00,00\r\n": {Type: 7, Data: []byte("a\x00\x00\x00b\x00\x00\x00\x00\x00")},
		"REGEDIT4\n" + key + "\n\"a\"=hex:61\n":                      {Type: 3, Data: []byte("a")},
		"\n; note\n" + header + "\r" + key + " ; [x] y\r\"a\"=- ; c": {Delete: true},
		"REGEDIT4\n\ufeff" + head + "\"a\"=hex(2):61,00":             {Type: 2, Data: []byte("a\x00")},

		head + `"a"=dword:00000001 ; on`:               {Type: 4, Data: []byte{1, 0, 0, 0}},
		head + `  "a" = DWORD: 1F`:                     {Type: 4, Data: []byte{31, 0, 0, 0}},
		head + `"a"=";\\" ; "c"`:                       {Type: 1, Data: []byte(";\x00\\\x00\x00\x00")},
		head + "\"a\"=\"b\r\n[c\"\r\n":                 {Type: 1, Data: []byte("b\x00\r\x00\n\x00[\x00c\x00\x00\x00")},
		head + "\"a\"=HEX(B):01, \\ ; c\r\n  0A,\r\n":  {Type: 11, Data: []byte{1, 10}},
		head + "; hex in a comment \\\r\n\"a\"=hex:01": {Type: 3, Data: []byte{1}},
	} {
		want.Name = "a"
		if got, err := Read([]byte(text)); err != nil || !same(got, []Key{{Path: "A", Values: []Value{want}}}) {
			t.Errorf("%q: got %+v, %v", text, got, err)
		}
	}
}

// Backups use the hex form for every type.
func TestWriterHex(t *testing.T) {
	var b bytes.Buffer
	w := NewWriter(&b)
	w.Hex = true
	err := errors.Join(
		w.WriteKey(Key{}),
		w.WriteValue(Value{Type: typeString, Data: []byte("a\x00\x00\x00")}),
		w.WriteKey(Key{Path: `A\B`, Values: []Value{{Name: `"n"`, Type: typeDWord, Data: []byte{60, 0, 0, 0}}}}),
		w.WriteValue(Value{Name: "empty", Type: typeBinary}),
		w.Flush(),
	)
	want := strings.ReplaceAll(header+`

[HKEY_LOCAL_MACHINE\Cluster]
@=hex(1):61,00,00,00

[HKEY_LOCAL_MACHINE\Cluster\A\B]
"\"n\""=hex(4):3c,00,00,00
"empty"=hex(3):
`, "\n", "\r\n")
	if err != nil || b.String() != want {
		t.Errorf("got %q (%v), want %q", &b, err, want)
	}
}

func TestErrors(t *testing.T) {
	const head = header + "\n[HKEY_LOCAL_MACHINE\\Cluster\\A]\n"
	for text, want := range map[string]string{
		"":                                    "line 1: the file does not start with",
		"secret\n":                            "line 1: the file does not start with",
		header + "\n\"a\"=\"b\"\n":            "line 2: a value before the first [key]",
		header + "\n[HKEY_CURRENT_USER\\A]\n": "line 2: key \"HKEY_CURRENT_USER\\\\A\" is not HKEY_LOCAL_MACHINE\\Cluster",
		head + "\"a\"=\"secret\n\n":           "line 3: value \"a\": missing closing quote",
		head + "\"a\"=\"secret\n\"b\"=\"c\"":  "line 3: value \"a\": unexpected text after",
		head + "\"a\"\n":                      "missing = after the name",
		head + "secret\n":                     "line 3: expected [key]",
		head + "\"a\"=secret\n":               "allowed: \"text\", dword:",
		head + "\"a\"=dword:secret\n":         "invalid 32-bit hex number",
		head + "\"a\"=hex:1,2\n":              "invalid hex data",
		head + "\"a\"=hex:01,\\":              "ends in a continued line",
		head + "\"a\"=hex:01\\\n\"b\"=\"\"\n": "invalid hex data",
		head + `"a"="C:\secret\new"`:          `line 3: value "a": a backslash must be written as \\`,
		head + "\"a\"=\"secret\xfc\"":         "line 3: unsupported encoding",
		head + "[" + hive + "\\A] ; see [B]":  "put the comment on its own line",

		"REGEDIT4\r[" + hive + "]\r\"a\"=hex(2):fc,00":            "line 3: value \"a\": unknown encoding",
		head + "[-HKEY_LOCAL_MACHINE\\Cluster\\B]\n\"a\"=\"b\"\n": "a value of a key that is to be deleted",
	} {
		if _, err := Read([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(header + "\n[HKEY_LOCAL_MACHINE\\Cluster\\A]\n\"a\"=hex(2):00,\\\n 01\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := Read(text)
		if err != nil {
			return
		}
		var b bytes.Buffer
		if err := Write(&b, keys); err != nil {
			t.Fatal(err)
		}
		if again, err := Read(b.Bytes()); err != nil || !same(again, keys) && !bytes.Contains(b.Bytes(), []byte("\ufeff")) {
			t.Fatalf("the keys change when they are written and read again: %v\n%q", err, &b)
		}
	})
}
