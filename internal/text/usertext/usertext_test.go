package usertext

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func inUTF16(order binary.AppendByteOrder, text string) (data []byte) {
	for _, u := range utf16.Encode([]rune(byteOrderMark + text)) {
		data = order.AppendUint16(data, u)
	}
	return data
}

// savedForms returns text in every supported encoding and with every line ending.
func savedForms(text string) (forms [][]byte) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		s := strings.ReplaceAll(text, "\n", end)
		forms = append(forms, []byte(s), []byte(byteOrderMark+s), inUTF16(binary.LittleEndian, s), inUTF16(binary.BigEndian, s))
	}
	return forms
}

func TestSavedForms(t *testing.T) {
	const first = " Büro\t😀 \u010a\u0a01\ufffd " // in UTF-16, two of these contain the byte of LF
	for _, data := range savedForms(first + "\n\nlast\n") {
		if got, err := Decode(data); err != nil || got != first+"\n\nlast\n" {
			t.Errorf("Decode(%q) = %q, %v", data, got, err)
		}
		if got, err := ReadLine(bytes.NewReader(data)); err != nil || got != first {
			t.Errorf("ReadLine(%q) = %q, %v", data, got, err)
		}
	}
}

func TestConcatenatedFiles(t *testing.T) {
	if got, err := Decode([]byte("\ufeffa\r\n\ufeffb\ufeff\r\n")); err != nil || got != "a\nb\ufeff\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestUnsupportedEncodings(t *testing.T) {
	for name, c := range map[string]struct {
		data string
		line int
	}{
		"Windows-1252":          {"a\r\nb\rsecret\xfc\n", 3},
		"UTF-16 without a mark": {"s\x00e\x00", 1},
		"UTF-32":                {"\xff\xfe\x00\x00s\x00\x00\x00", 1},
		"odd length":            {"\xff\xfe\n\x00s", 2},
		"lone surrogate":        {"\xff\xfe\x00\xd8s\x00", 1},
		"surrogate at the end":  {"\xfe\xff\xd8\x00", 1},
	} {
		_, err := Decode([]byte(c.data))
		var e *Error
		if !errors.As(err, &e) || e.Line != c.line || !strings.Contains(e.Problem, "encoding") || strings.Contains(e.Problem, "secret") {
			t.Errorf("%s: got %v, want an encoding error in line %d", name, err, c.line)
		}
	}
}

func TestReadFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a")
	if _, err := ReadFile(path, 4); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: %v", err)
	}
	for data, want := range map[string]string{
		"abc\r": "abc\n", "abcde": path + ": the file is larger than the limit of 4 bytes", "\n\xfc": path + ":2: unsupported encoding",
	} {
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadFile(path, 4)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q", data, got, want)
		}
	}
}

func TestReadLine(t *testing.T) {
	r := strings.NewReader("one\r\n\ntwo")
	for _, want := range []string{"one", "", "two"} {
		if got, err := ReadLine(r); err != nil || got != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	if _, err := ReadLine(r); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %v", err)
	}
	if _, err := ReadLine(strings.NewReader(strings.Repeat("x", MaxLine+1))); err == nil || !strings.Contains(err.Error(), "64 KiB") {
		t.Errorf("long line: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, data := range savedForms("a😀\nb") {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := Decode(data)
		if err != nil {
			return
		}
		if !utf8.ValidString(text) || strings.ContainsAny(text, "\r\x00") {
			t.Fatalf("decoded to %q", text)
		}
		if strings.Contains(text, byteOrderMark) {
			return
		}
		for _, form := range savedForms(text) {
			if again, err := Decode(form); err != nil || again != text {
				t.Errorf("%q: got %q, %v, want %q", form, again, err, text)
			}
		}
	})
}
