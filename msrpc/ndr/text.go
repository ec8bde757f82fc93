package ndr

import (
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
	"unsafe"
)

var (
	errUnterminated = errors.New("string without NUL")
	errSurrogate    = errors.New("unpaired surrogate")
	errNotUTF8      = errors.New("string is not UTF-8")
	errNotLatin1    = errors.New("string has a character over U+00FF")
)

// fromUTF16 converts UTF-16 that ends with NUL, up to the first NUL.
func fromUTF16(b []byte, big bool) (string, error) {
	if len(b) == 0 || b[len(b)-1] != 0 || b[len(b)-2] != 0 {
		return "", errUnterminated
	}
	unit := func(i int) rune {
		if big {
			return rune(binary.BigEndian.Uint16(b[i:]))
		}
		return rune(binary.LittleEndian.Uint16(b[i:]))
	}
	size, end := 0, 0 // length in bytes as UTF-8 and as UTF-16
	for ; ; end += 2 {
		u := unit(end)
		if u == 0 {
			break
		}
		if utf16.IsSurrogate(u) {
			end += 2 // stays in bounds: the final NUL is not a surrogate
			if u = utf16.DecodeRune(u, unit(end)); u == utf8.RuneError {
				return "", errSurrogate
			}
		}
		size += utf8.RuneLen(u)
	}
	s := make([]byte, 0, size)
	for i := 0; i < end; i += 2 {
		u := unit(i)
		switch {
		case u < utf8.RuneSelf:
			s = append(s, byte(u))
			continue
		case utf16.IsSurrogate(u):
			i += 2
			u = utf16.DecodeRune(u, unit(i))
		}
		s = utf8.AppendRune(s, u)
	}
	return unsafe.String(unsafe.SliceData(s), len(s)), nil
}

// fromLatin1 converts one-byte characters that end with NUL, up to the first NUL.
func fromLatin1(b []byte) (string, error) {
	if len(b) == 0 || b[len(b)-1] != 0 {
		return "", errUnterminated
	}
	s := make([]byte, 0, len(b))
	for _, c := range b {
		if c == 0 {
			break
		}
		s = utf8.AppendRune(s, rune(c))
	}
	return string(s), nil
}

// untilNUL cuts s at its first NUL.
func untilNUL(s string) string {
	if i := strings.IndexByte(s, 0); i >= 0 {
		return s[:i]
	}
	return s
}

// appendUTF16 appends s and a NUL in UTF-16.
func appendUTF16(b []byte, s string, big bool) ([]byte, error) {
	put := binary.LittleEndian.AppendUint16
	if big {
		put = binary.BigEndian.AppendUint16
	}
	if !utf8.ValidString(s) {
		return b, errNotUTF8
	}
	for _, r := range s {
		if r1, r2 := utf16.EncodeRune(r); r1 != utf8.RuneError {
			b = put(put(b, uint16(r1)), uint16(r2))
			continue
		}
		b = put(b, uint16(r))
	}
	return append(b, 0, 0), nil
}

// appendLatin1 appends s and a NUL in one-byte characters.
func appendLatin1(b []byte, s string) ([]byte, error) {
	if !utf8.ValidString(s) {
		return b, errNotUTF8
	}
	for _, r := range s {
		if r > 0xff {
			return b, errNotLatin1
		}
		b = append(b, byte(r))
	}
	return append(b, 0), nil
}
