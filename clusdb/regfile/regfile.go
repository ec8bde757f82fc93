// Package regfile reads and writes .reg files in the format of Windows' regedit ("Windows Registry
// Editor Version 5.00"). It also reads the older format "REGEDIT4".
package regfile

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"

	"clusd/internal/text/usertext"
)

const (
	header = "Windows Registry Editor Version 5.00"
	hive   = `HKEY_LOCAL_MACHINE\Cluster` // where Windows loads the cluster registry
)

// Value types ([MS-RRP] 3.1.1.5) that have their own syntax in a file.
const (
	typeString = 1
	typeExpand = 2
	typeBinary = 3
	typeDWord  = 4
	typeList   = 7
)

// Key is one section of a file: a key to create, with its values, or a key to delete.
type Key struct {
	Path   string // relative to the root of the cluster registry
	Delete bool   // delete the key and its subtree
	Values []Value
}

// Value is a value of a key.
type Value struct {
	Name   string
	Delete bool
	Type   uint32
	Data   []byte
}

// Write writes a registry file that holds keys. The file is UTF-8 with CRLF line endings.
func Write(w io.Writer, keys []Key) error {
	out := NewWriter(w)
	for _, k := range keys {
		if err := out.WriteKey(k); err != nil {
			return err
		}
	}
	return out.Flush()
}

// Writer writes a registry file piece by piece, so that a large registry need not be in memory.
// The caller must call Flush at the end.
type Writer struct {
	// Hex selects the form hex(TYPE):BYTES for all values, including strings and numbers.
	Hex bool

	out *bufio.Writer
}

// NewWriter returns a Writer that has the file's header in its buffer.
func NewWriter(w io.Writer) *Writer {
	out := bufio.NewWriter(w)
	_, _ = out.WriteString(header + "\r\n") // bufio repeats an error on every later call
	return &Writer{out: out}
}

// WriteKey starts the section of a key and writes k.Values. WriteValue can add more values.
func (w *Writer) WriteKey(k Key) error {
	minus := ""
	if k.Delete {
		minus = "-"
	}
	path := strings.TrimSuffix(hive+`\`+k.Path, `\`)
	if _, err := fmt.Fprintf(w.out, "\r\n[%s%s]\r\n", minus, path); err != nil {
		return err
	}
	for _, v := range k.Values {
		if err := w.WriteValue(v); err != nil {
			return err
		}
	}
	return nil
}

// WriteValue adds a value to the key that was written last.
func (w *Writer) WriteValue(v Value) error {
	_, err := fmt.Fprintf(w.out, "%s=%s\r\n", quoteName(v.Name), v.text(w.Hex))
	return err
}

// Flush writes buffered data to the underlying writer.
func (w *Writer) Flush() error { return w.out.Flush() }

func quoteName(name string) string {
	if name == "" {
		return "@"
	}
	return quote(name)
}

func quote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// text formats the part after the equals sign. A string is written in hex unless it is exactly one
// line of text.
func (v *Value) text(alwaysHex bool) string {
	kind := fmt.Sprintf("hex(%x)", v.Type)
	switch {
	case v.Delete:
		return "-"
	case alwaysHex:
	case v.Type == typeDWord && len(v.Data) == 4:
		return fmt.Sprintf("dword:%08x", binary.LittleEndian.Uint32(v.Data))
	case v.Type == typeString:
		if s, ok := plain(v.Data); ok {
			return quote(s)
		}
	case v.Type == typeBinary:
		kind = "hex"
	}
	return kind + ":" + strings.ReplaceAll(fmt.Sprintf("% x", v.Data), " ", ",")
}

// plain decodes a NUL-terminated UTF-16 string. It reports false if the string cannot be written
// between quotes.
func plain(data []byte) (string, bool) {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(data[2*i:])
	}
	if len(data)%2 != 0 || len(units) == 0 || units[len(units)-1] != 0 {
		return "", false
	}
	s := string(utf16.Decode(units[:len(units)-1]))
	if strings.ContainsFunc(s, func(r rune) bool { return usertext.Unsafe(r) || r == 0xfffd }) {
		return "", false
	}
	return s, true
}
