// Package regfile reads and writes registry files as Windows' regedit does: "Windows Registry Editor Version 5.00". It knows no cluster.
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
	hive   = `HKEY_LOCAL_MACHINE\Cluster` // where Windows has the cluster registry loaded
)

// Types of values ([MS-RRP] 3.1.1.5) with a form of their own.
const (
	typeString = 1
	typeBinary = 3
	typeDWord  = 4
)

// Key is a key of a file with what is said of it.
type Key struct {
	Path   string // from the root of the cluster registry
	Delete bool   // with all below it
	Values []Value
}

// Value is a value of a key.
type Value struct {
	Name   string
	Delete bool
	Type   uint32
	Data   []byte
}

// Write writes keys in UTF-8, with the line ends of Windows.
func Write(w io.Writer, keys []Key) error {
	b := bufio.NewWriter(w)
	fmt.Fprint(b, header, "\r\n")
	for _, k := range keys {
		minus := ""
		if k.Delete {
			minus = "-"
		}
		fmt.Fprintf(b, "\r\n[%s%s]\r\n", minus, strings.TrimSuffix(hive+`\`+k.Path, `\`))
		for _, v := range k.Values {
			fmt.Fprintf(b, "%s=%s\r\n", quoteName(v.Name), v.text())
		}
	}
	return b.Flush()
}

func quoteName(name string) string {
	if name == "" {
		return "@"
	}
	return quote(name)
}

func quote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// text is the value as the file has it. A string that is not exactly one line of text is written as octets.
func (v *Value) text() string {
	switch {
	case v.Delete:
		return "-"
	case v.Type == typeDWord && len(v.Data) == 4:
		return fmt.Sprintf("dword:%08x", binary.LittleEndian.Uint32(v.Data))
	case v.Type == typeString:
		if s, ok := plain(v.Data); ok {
			return quote(s)
		}
	}
	kind := "hex"
	if v.Type != typeBinary {
		kind = fmt.Sprintf("hex(%x)", v.Type)
	}
	parts := make([]string, len(v.Data))
	for i, o := range v.Data {
		parts[i] = hex.EncodeToString([]byte{o})
	}
	return kind + ":" + strings.Join(parts, ",")
}

// plain gives the text of a string with its NUL, if the file can have it between quotes.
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

// Read reads a file in UTF-8 or, with its mark, UTF-16. Its errors name the line.
func Read(text []byte) ([]Key, error) {
	s, err := decode(text)
	if err != nil {
		return nil, err
	}
	r := reader{lines: strings.Split(strings.ReplaceAll(s, "\r\n", "\n"), "\n")}
	if first := strings.TrimSpace(r.next()); first != header { // REGEDIT4, the older form, has texts in some code page
		return nil, fmt.Errorf("line 1: %q is not %q: save the file in that form", first, header)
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

// next takes a line with those that continue it.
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
			return fmt.Errorf("%q has no ] at its end", line)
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

// cutName takes the name before the equals sign.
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

// cutQuoted takes a text between quotes.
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
	return "", "", fmt.Errorf(`%q has no " at its end`, s)
}

func (v *Value) parse(s string) error {
	switch {
	case s == "-":
		v.Delete = true
		return nil
	case strings.HasPrefix(s, `"`):
		text, rest, err := cutQuoted(s)
		if err == nil && rest != "" {
			err = fmt.Errorf("%q stands after its end", rest)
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
			return fmt.Errorf("%q is no number of 32 bits in hex", data)
		}
		v.Type, v.Data = typeDWord, binary.LittleEndian.AppendUint32(nil, uint32(n))
		return nil
	case "hex":
		v.Type = typeBinary
	case "hex(" + number + ")":
		n, err := strconv.ParseUint(number, 16, 32)
		if err != nil {
			return fmt.Errorf("%q is no type", kind)
		}
		v.Type = uint32(n)
	default:
		return fmt.Errorf(`%q: allowed: "text", dword:, hex:, hex(N): and -`, s)
	}
	octets := strings.NewReplacer(",", "", " ", "", "\t", "").Replace(data)
	var err error
	if v.Data, err = hex.DecodeString(octets); err != nil {
		return fmt.Errorf("%q are no octets in hex", data)
	}
	return nil
}
