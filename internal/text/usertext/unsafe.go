package usertext

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// Unsafe reports whether r must not reach a terminal as it is. Such a character sends a command,
// breaks the line, or reorders the text around it.
func Unsafe(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// EscapeUnsafe replaces the unsafe characters of a JSON or YAML document, except LF, by \u escapes.
// The document may have them only inside double quotes.
func EscapeUnsafe(document []byte) []byte {
	var out []byte
	for {
		i := bytes.IndexFunc(document, func(r rune) bool { return r != '\n' && Unsafe(r) })
		if i < 0 {
			return append(out, document...)
		}
		r, size := utf8.DecodeRune(document[i:])
		out = fmt.Appendf(append(out, document[:i]...), `\u%04x`, r)
		document = document[i+size:]
	}
}
