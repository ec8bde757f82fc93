package proplist

import (
	"encoding/binary"
	"unicode/utf16"
	"unicode/utf8"
)

// AppendText appends s in UTF-16LE with a terminating NUL.
func AppendText(dst []byte, s string) []byte {
	for _, r := range s {
		if hi, lo := utf16.EncodeRune(r); hi != utf8.RuneError {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(hi))
			r = lo
		}
		dst = binary.LittleEndian.AppendUint16(dst, uint16(r))
	}
	return append(dst, 0, 0)
}

// Text decodes the UTF-16LE string at the start of b. n is its size in bytes including the NUL, or
// 0 if there is no NUL or there is an unpaired surrogate.
func Text(b []byte) (s string, n int) {
	out := make([]byte, 0, len(b)/2)
	for n+2 <= len(b) {
		r := rune(binary.LittleEndian.Uint16(b[n:]))
		n += 2
		if r == 0 {
			return string(out), n
		}
		if utf16.IsSurrogate(r) {
			if n+2 > len(b) {
				return "", 0
			}
			if r = utf16.DecodeRune(r, rune(binary.LittleEndian.Uint16(b[n:]))); r == utf8.RuneError {
				return "", 0
			}
			n += 2
		}
		out = utf8.AppendRune(out, r)
	}
	return "", 0
}
