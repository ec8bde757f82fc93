// Package regfile reads and writes .reg files in the format of Windows' regedit ("Windows Registry
// Editor Version 5.00"). It depends only on the standard library.
package regfile

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"
)

const (
	header = "Windows Registry Editor Version 5.00"
	hive   = `HKEY_LOCAL_MACHINE\Cluster` // where Windows loads the cluster registry
)

// Value types ([MS-RRP] 3.1.1.5) that have their own syntax in a file.
const (
	typeString = 1
	typeBinary = 3
	typeDWord  = 4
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
	if strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0xfffd }) {
		return "", false
	}
	return s, true
}

// Read parses a file in UTF-8, or in UTF-16 with a byte order mark. Errors include the line number.
func Read(text []byte) ([]Key, error) {
	s, err := decode(text)
	if err != nil {
		return nil, err
	}
	r := reader{lines: strings.Split(strings.ReplaceAll(s, "\r\n", "\n"), "\n")}
	if first := strings.TrimSpace(r.next()); first != header { // the older REGEDIT4 format uses an unknown code page
		return nil, fmt.Errorf("line 1: %q is not %q: save the file in that format", first, header)
	}
	for len(r.lines) > 0 {
		line := strings.TrimSpace(r.next())
		if line == "" || strings.HasPrefix(line, ";") {
			continue
		}
		if err := r.line(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", r.number, err)
		}
	}
	return r.keys, nil
}

func decode(text []byte) (string, error) {
	if len(text) < 2 || text[0] != 0xff || text[1] != 0xfe {
		return strings.TrimPrefix(string(text), "\ufeff"), nil
	}
	if len(text)%2 != 0 {
		return "", fmt.Errorf("the file is UTF-16 and ends in the middle of a character")
	}
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(text[2*i:])
	}
	return string(utf16.Decode(units[1:])), nil
}

type reader struct {
	lines  []string
	number int // of the last line read
	keys   []Key
}

// next returns the next line, joined with its continuation lines.
func (r *reader) next() string {
	s := ""
	for len(r.lines) > 0 {
		line := r.lines[0]
		r.lines = r.lines[1:]
		r.number++
		before, more := strings.CutSuffix(strings.TrimRight(line, " \t"), `\`)
		if !more || !strings.Contains(s+line, "hex") || strings.HasPrefix(line, "[") {
			return s + line
		}
		s += before
	}
	return s
}

func (r *reader) line(line string) error {
	if opened, isKey := strings.CutPrefix(line, "["); isKey {
		inner, ok := strings.CutSuffix(opened, "]")
		if !ok {
			return fmt.Errorf("missing ] at the end of %q", line)
		}
		path, remove := strings.CutPrefix(inner, "-")
		rest, ok := cutFold(path, hive)
		if !ok || rest != "" && rest[0] != '\\' {
			return fmt.Errorf(`key %q: allowed: %s and what is below it`, path, hive)
		}
		r.keys = append(r.keys, Key{Path: strings.Trim(rest, `\`), Delete: remove})
		return nil
	}
	if len(r.keys) == 0 {
		return fmt.Errorf("a value before the first [key]")
	}
	k := &r.keys[len(r.keys)-1]
	if k.Delete {
		return fmt.Errorf("a value of a key that is to be deleted")
	}
	name, rest, err := cutName(line)
	if err != nil {
		return err
	}
	v := Value{Name: name}
	if err := v.parse(rest); err != nil {
		return fmt.Errorf("value %q: %w", name, err)
	}
	k.Values = append(k.Values, v)
	return nil
}

func cutFold(s, prefix string) (string, bool) {
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return s, false
	}
	return s[len(prefix):], true
}

// cutName splits a value line at the equals sign and unquotes the name.
func cutName(line string) (name, rest string, err error) {
	if after, unnamed := strings.CutPrefix(line, "@"); unnamed {
		line = `""` + after
	}
	name, rest, err = cutQuoted(line)
	if err != nil {
		return "", "", err
	}
	rest, ok := strings.CutPrefix(strings.TrimSpace(rest), "=")
	if !ok {
		return "", "", fmt.Errorf("%q has no = after its name", line)
	}
	return name, strings.TrimSpace(rest), nil
}

// cutQuoted unquotes the string at the start of s and also returns the rest of s.
func cutQuoted(s string) (text, rest string, err error) {
	var b strings.Builder
	if !strings.HasPrefix(s, `"`) {
		return "", "", fmt.Errorf(`%q does not begin with "`, s)
	}
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == '\\' && i+1 < len(s):
			i++
			b.WriteByte(s[i])
		case s[i] == '"':
			return b.String(), s[i+1:], nil
		default:
			b.WriteByte(s[i])
		}
	}
	return "", "", fmt.Errorf(`missing closing quote in %q`, s)
}

func (v *Value) parse(s string) error {
	switch {
	case s == "-":
		v.Delete = true
		return nil
	case strings.HasPrefix(s, `"`):
		text, rest, err := cutQuoted(s)
		if err == nil && rest != "" {
			err = fmt.Errorf("unexpected %q after the closing quote", rest)
		}
		v.Type = typeString
		for _, u := range append(utf16.Encode([]rune(text)), 0) {
			v.Data = binary.LittleEndian.AppendUint16(v.Data, u)
		}
		return err
	}
	kind, data, _ := strings.Cut(s, ":")
	number := strings.TrimSuffix(strings.TrimPrefix(kind, "hex("), ")")
	switch kind {
	case "dword":
		n, err := strconv.ParseUint(data, 16, 32)
		if err != nil {
			return fmt.Errorf("invalid 32-bit hex number %q", data)
		}
		v.Type, v.Data = typeDWord, binary.LittleEndian.AppendUint32(nil, uint32(n))
		return nil
	case "hex":
		v.Type = typeBinary
	case "hex(" + number + ")":
		n, err := strconv.ParseUint(number, 16, 32)
		if err != nil {
			return fmt.Errorf("invalid value type %q", kind)
		}
		v.Type = uint32(n)
	default:
		return fmt.Errorf(`%q: allowed: "text", dword:, hex:, hex(N): and -`, s)
	}
	digits := strings.NewReplacer(",", "", " ", "", "\t", "").Replace(data)
	var err error
	if v.Data, err = hex.DecodeString(digits); err != nil {
		return fmt.Errorf("invalid hex data %q", data)
	}
	return nil
}
