package regfile

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"clusd/internal/text/usertext"
)

// oldHeader starts regedit's "Win9x/NT4" format, in which strings in hex have one byte a character.
const oldHeader = "REGEDIT4"

// Read parses a file in UTF-8, or in UTF-16 with a byte order mark. Several files may be
// concatenated. Errors include the line number and never quote a value's data.
func Read(text []byte) ([]Key, error) {
	return ReadChecked(text, func(Value) error { return nil })
}

// ReadChecked is like Read, but also fails at the first value for which check returns an error.
func ReadChecked(text []byte, check func(Value) error) ([]Key, error) {
	s, err := usertext.ToUTF8(text) // a line break between quotes is data
	if err != nil {
		return nil, err
	}
	r := reader{rest: s, check: check}
	for r.skipComments(); r.rest != "" || r.header == ""; r.skipComments() {
		before := s[:len(s)-len(r.rest)]
		if err := r.statement(); err != nil {
			return nil, usertext.Errorf(1+strings.Count(before, "\n")+strings.Count(before, "\r")-strings.Count(before, "\r\n"), "%v", err)
		}
	}
	return r.keys, nil
}

type reader struct {
	rest   string // the text that is not read yet
	header string // the last header
	check  func(Value) error
	keys   []Key
}

// line reads up to the end of the line, and returns the text without surrounding blanks.
func (r *reader) line() string {
	end := strings.IndexAny(r.rest, "\r\n")
	if end < 0 {
		end = len(r.rest)
	}
	line := r.rest[:end]
	r.rest = r.rest[end:]
	return strings.TrimSpace(line)
}

// code is like line, but also removes a comment.
func (r *reader) code() string {
	code, _, _ := strings.Cut(r.line(), ";")
	return strings.TrimSpace(code)
}

// skipComments skips white space and comment lines.
func (r *reader) skipComments() {
	for {
		if r.rest = strings.TrimLeftFunc(r.rest, unicode.IsSpace); !strings.HasPrefix(r.rest, ";") {
			return
		}
		r.line()
	}
}

// accept skips blanks, and then prefix if it comes next.
func (r *reader) accept(prefix string) (found bool) {
	r.rest, found = strings.CutPrefix(strings.TrimLeft(r.rest, " \t"), prefix)
	return found
}

// statement reads a header, a key or a value.
func (r *reader) statement() error {
	if r.header != "" {
		switch r.rest[0] {
		case '[':
			return r.key()
		case '"', '@':
			return r.value()
		}
	}
	switch line := r.code(); {
	case line == header || line == oldHeader:
		r.header = line
		return nil
	case r.header == "":
		return fmt.Errorf("the file does not start with %q or %q", header, oldHeader)
	}
	return errors.New(`expected [key], "name"=data or a comment that starts with ;`)
}

var commentAfterKey = regexp.MustCompile(`\]\s*;`)

func (r *reader) key() error {
	line := r.line()
	if at := commentAfterKey.FindStringIndex(line); at != nil {
		if strings.HasSuffix(line, "]") { // a key's name may contain brackets and semicolons
			return errors.New("it is not clear at which ] the key ends: put the comment on its own line")
		}
		line = line[:at[0]+1]
	}
	inner, ok := strings.CutSuffix(line[1:], "]")
	if !ok {
		return errors.New("missing ] at the end of the key")
	}
	path, remove := strings.CutPrefix(inner, "-")
	if len(path) < len(hive) || !strings.EqualFold(path[:len(hive)], hive) || len(path) > len(hive) && path[len(hive)] != '\\' {
		return fmt.Errorf(`key %q is not %s or below it`, path, hive)
	}
	r.keys = append(r.keys, Key{Path: strings.Trim(path[len(hive):], `\`), Delete: remove})
	return nil
}

func (r *reader) value() (err error) {
	if len(r.keys) == 0 {
		return errors.New("a value before the first [key]")
	}
	k := &r.keys[len(r.keys)-1]
	if k.Delete {
		return errors.New("a value of a key that is to be deleted")
	}
	var v Value
	if r.accept(`"`) {
		if v.Name, err = r.quoted(); err != nil {
			return err
		}
	} else {
		r.accept("@")
	}
	if !r.accept("=") {
		return errors.New("missing = after the name of the value")
	}
	if err = r.data(&v); err == nil {
		err = r.check(v)
	}
	if err != nil {
		return fmt.Errorf("value %q: %w", v.Name, err)
	}
	k.Values = append(k.Values, v)
	return nil
}

// quoted reads a string up to its closing quote. It refuses unknown escapes: keeping them would
// store "\\server\share" with only one leading backslash.
func (r *reader) quoted() (string, error) {
	var b strings.Builder
	for {
		i := strings.IndexAny(r.rest, `"\`)
		if i < 0 {
			return "", errors.New("missing closing quote")
		}
		b.WriteString(r.rest[:i])
		switch rest := r.rest[i:]; {
		case rest[0] == '"':
			r.rest = rest[1:]
			return b.String(), nil
		case strings.HasPrefix(rest, `\\`), strings.HasPrefix(rest, `\"`):
			b.WriteByte(rest[1])
			r.rest = rest[2:]
		default:
			return "", errors.New(`a backslash must be written as \\`)
		}
	}
}

// data reads the part of a value after the equals sign.
func (r *reader) data(v *Value) error {
	if r.accept(`"`) {
		text, err := r.quoted()
		if err == nil && r.code() != "" {
			err = errors.New(`unexpected text after the closing quote: a quote in the text must be written as \"`)
		}
		v.Type, v.Data = typeString, toUTF16(text+"\x00")
		return err
	}
	kind, digits, typed := strings.Cut(strings.ToLower(r.code()), ":")
	number := strings.TrimSuffix(strings.TrimPrefix(kind, "hex("), ")")
	switch {
	case kind == "-" && !typed:
		v.Delete = true
		return nil
	case kind == "dword":
		n, err := strconv.ParseUint(strings.TrimSpace(digits), 16, 32)
		if err != nil {
			return errors.New("invalid 32-bit hex number")
		}
		v.Type, v.Data = typeDWord, binary.LittleEndian.AppendUint32(nil, uint32(n))
		return nil
	case kind == "hex" && typed:
		v.Type = typeBinary
		return r.hexData(v, digits)
	case kind == "hex("+number+")" && typed:
		if n, err := strconv.ParseUint(number, 16, 32); err == nil {
			v.Type = uint32(n)
			return r.hexData(v, digits)
		}
	}
	return errors.New(`invalid data; allowed: "text", dword:, hex:, hex(N): and -`)
}

// hexData reads the bytes in line and in its continuation lines.
func (r *reader) hexData(v *Value, line string) (err error) {
	for continued := true; continued; {
		line, continued = strings.CutSuffix(line, `\`)
		for digits := range strings.FieldsFuncSeq(line, func(c rune) bool { return c == ',' || c == ' ' || c == '\t' }) {
			if v.Data, err = hex.AppendDecode(v.Data, []byte(digits)); err != nil {
				return errors.New("invalid hex data: each byte needs two digits")
			}
		}
		if continued {
			if r.skipComments(); r.rest == "" {
				return errors.New("the file ends in a continued line")
			}
			line = r.code()
		}
	}
	if r.header != oldHeader || v.Type != typeString && v.Type != typeExpand && v.Type != typeList {
		return nil
	}
	if strings.ContainsFunc(string(v.Data), func(c rune) bool { return c >= utf8.RuneSelf }) {
		return fmt.Errorf("unknown encoding: a %s file does not name its code page; export it as %q", oldHeader, header)
	}
	v.Data = toUTF16(string(v.Data))
	return nil
}

func toUTF16(text string) (data []byte) {
	for _, u := range utf16.Encode([]rune(text)) {
		data = binary.LittleEndian.AppendUint16(data, u)
	}
	return data
}
