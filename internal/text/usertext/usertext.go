// Package usertext reads the text that users hand to clusd and clusctl: files, and lines on standard
// input. It accepts UTF-8, and UTF-16 with a byte order mark, with LF, CRLF or CR line endings. It
// refuses anything else instead of guessing. No error quotes the input, which may hold secrets.
package usertext

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Size limits in bytes, before decoding.
const (
	MaxLine     = 64 << 10 // a password or a token
	MaxSettings = 1 << 20  // a configuration file, a profile or a key file
)

const byteOrderMark = "\ufeff"

// Error is a problem at one line of a text.
type Error struct {
	Line    int // starts at 1
	Problem string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Problem) }

// Errorf returns an *Error.
func Errorf(line int, format string, args ...any) error {
	return &Error{line, fmt.Sprintf(format, args...)}
}

// InFile prefixes err with the name of its file, as "NAME:LINE: problem" if it has a line.
func InFile(name string, err error) error {
	if e := (*Error)(nil); errors.As(err, &e) {
		return fmt.Errorf("%s:%d: %s", name, e.Line, e.Problem)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// ReadFile reads and decodes a file of at most limit bytes. Errors name the file.
func ReadFile(path string, limit int) (string, error) {
	data, err := Load(nil, path, limit)
	if err != nil {
		return "", err
	}
	text, err := Decode(data)
	if err != nil {
		return "", InFile(path, err)
	}
	return text, nil
}

func size(n int) string {
	switch {
	case n%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", n>>20)
	case n%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d bytes", n)
}

// Decode converts data to UTF-8 with LF line endings and no byte order marks. Its errors are of
// type *Error.
func Decode(data []byte) (string, error) {
	text, err := ToUTF8(data)
	return toLF(text), err
}

func toLF(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}

// ToUTF8 is like Decode, but keeps the line endings. It is for formats in which they can be data.
func ToUTF8(data []byte) (string, error) {
	text := string(data)
	if order := utf16Order(data); order != nil {
		var err error
		if text, err = fromUTF16(data, order); err != nil {
			return "", err
		}
	}
	for i, r := range text {
		switch {
		case r == 0:
			return "", encodingError(text[:i], "a NUL character")
		case r == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)):
			return "", encodingError(text[:i], "a byte that is not UTF-8")
		}
	}
	// Concatenated files have a byte order mark at the start of each part.
	return markAtLineStart.Replace(strings.TrimPrefix(text, byteOrderMark)), nil
}

var markAtLineStart = strings.NewReplacer("\n"+byteOrderMark, "\n", "\r"+byteOrderMark, "\r")

// encodingError reports a problem that directly follows the text before.
func encodingError(before, found string) error {
	return Errorf(strings.Count(toLF(before), "\n")+1,
		"unsupported encoding (%s): save the text as UTF-8, or as UTF-16 with a byte order mark", found)
}

// utf16Order returns the byte order that a UTF-16 byte order mark announces, or nil.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		return binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		return binary.BigEndian
	}
	return nil
}

func fromUTF16(data []byte, order binary.ByteOrder) (string, error) {
	var b strings.Builder
	b.Grow(len(data) / 2)
	for ; len(data) >= 2; data = data[2:] {
		r := rune(order.Uint16(data))
		if utf16.IsSurrogate(r) {
			var low rune
			if len(data) >= 4 {
				data = data[2:]
				low = rune(order.Uint16(data))
			}
			if r = utf16.DecodeRune(r, low); r == utf8.RuneError {
				return "", encodingError(b.String(), "half of a UTF-16 surrogate pair")
			}
		}
		b.WriteRune(r)
	}
	if len(data) > 0 {
		return "", encodingError(b.String(), "UTF-16 that ends in the middle of a character")
	}
	return b.String(), nil
}

// ReadLine reads and decodes the first line of r, such as a password, and returns it without its
// line ending. It returns as soon as the line is complete, and reads nothing beyond its LF. It
// returns io.EOF only if r is empty.
func ReadLine(r io.Reader) (string, error) {
	var data []byte
	for next := make([]byte, 1); !endsInLF(data); data = append(data, next[0]) {
		_, err := io.ReadFull(r, next)
		if errors.Is(err, io.EOF) && len(data) > 0 {
			break
		}
		if err != nil {
			return "", err
		}
		if len(data) == MaxLine {
			return "", fmt.Errorf("the line is longer than the limit of %s", size(MaxLine))
		}
	}
	text, err := Decode(data)
	line, _, _ := strings.Cut(text, "\n")
	return line, err
}

func endsInLF(data []byte) bool {
	if order := utf16Order(data); order != nil {
		return len(data)%2 == 0 && order.Uint16(data[len(data)-2:]) == '\n'
	}
	return bytes.HasSuffix(data, []byte{'\n'})
}
