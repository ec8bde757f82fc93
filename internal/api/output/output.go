// Package output defines the formats in which the output of a resource's programs travels: the
// pages that clients read, and the last lines that the reason for a failure quotes. Servers and
// clients share it, so it depends only on the standard library.
package output

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Line is one line that a program has written.
type Line struct {
	Time   time.Time `json:"time"`   // when it was read, by the clock of its node
	Source string    `json:"source"` // the program, verb or action; Notice for clusd's own remarks
	Text   string    `json:"text"`   // without the line end; see Escape
}

// Notice is the source of lines that clusd inserts.
const Notice = "clusd"

// Cursor is a position in the output that one node keeps for one resource. The zero Cursor is the
// oldest line.
type Cursor struct {
	Segment uint64 `json:"segment"`
	Offset  int64  `json:"offset"`
}

// Query asks a node for the output of a resource.
type Query struct {
	From Cursor `json:"from,omitzero"`
	// Tail, if set, replaces From with the position that many lines before the end.
	Tail *int `json:"tail,omitempty"`
}

// Page is the answer to a Query.
type Page struct {
	Lines []Line `json:"lines"`
	Next  Cursor `json:"next"`           // the position after Lines
	More  bool   `json:"more,omitempty"` // more lines may follow Next already
	// Problem says why the node cannot store or read output at present, or is "".
	Problem string `json:"problem,omitempty"`
}

// Escape makes a program's text safe for terminals. It writes invalid UTF-8, control characters
// other than tab, and characters that reorder or break lines as Go escapes, such as \x1b. Escaping
// a text twice changes nothing more.
func Escape(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, isUnsafe) {
		return text
	}
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case size == 1 && (r == utf8.RuneError || isUnsafe(r)):
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case isUnsafe(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
		text = text[size:]
	}
	return b.String()
}

func isUnsafe(r rune) bool {
	if r < utf8.RuneSelf {
		return r < ' ' && r != '\t' || r == 0x7f
	}
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}
