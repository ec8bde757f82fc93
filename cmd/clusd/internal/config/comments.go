package config

import (
	"bytes"
	"regexp"
	"unicode/utf8"
)

// comment matches a line's comment. Quotes before the # could make it part of a value.
var comment = regexp.MustCompile(`(?m)^((?:[^"'\n#]|"[^"\n]*"|'[^'\n]*')*[ \t])?#.*$`)

// dropForeignComments removes the comments of a file that is in an 8-bit encoding such as Latin-1.
// The first release accepted such comments, and an upgraded node must still start. Bytes outside
// comments stay, so that the parser reports them. Line numbers do not change.
func dropForeignComments(text []byte) []byte {
	if utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 { // UTF-16 has NUL bytes
		return text
	}
	return comment.ReplaceAll(text, []byte("$1"))
}
