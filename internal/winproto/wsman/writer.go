package wsman

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// writer builds XML in UTF-8.
type writer struct{ b []byte }

// raw appends markup. It must never be given a client's or a user's text.
func (w *writer) raw(parts ...string) {
	for _, p := range parts {
		w.b = append(w.b, p...)
	}
}

// text appends text for an element or an attribute. A character that XML cannot carry becomes a
// question mark, [MS-WSMV] 3.1.4.1.25.
func (w *writer) text(s string) {
	for _, r := range s {
		switch {
		case r == '<':
			w.raw("&lt;")
		case r == '>':
			w.raw("&gt;")
		case r == '&':
			w.raw("&amp;")
		case r == '"':
			w.raw("&quot;")
		case r == '\t' || r == '\n' || r == '\r':
			w.b = fmt.Appendf(w.b, "&#%d;", r)
		case r < ' ' || r == 0xFFFE || r == 0xFFFF:
			w.raw("?")
		default:
			w.b = utf8.AppendRune(w.b, r)
		}
	}
}

// leaf appends an element that contains text.
func (w *writer) leaf(tag, text string) {
	w.raw("<", tag, ">")
	w.text(text)
	w.raw("</", tag, ">")
}

// attr appends an attribute, unless its value is empty.
func (w *writer) attr(name, value string) {
	if value != "" {
		w.raw(" ", name, `="`)
		w.text(value)
		w.raw(`"`)
	}
}

const (
	envelopeStart = `<s:Envelope xml:lang="en-US" xmlns:s="` + nsSOAP + `" xmlns:wsa="` + nsAddressing + `" xmlns:n="` + nsEnum +
		`" xmlns:wsman="` + nsWSMan + `" xmlns:msftwinrm="` + nsMicrosoft + `">`
	envelopeEnd = "</s:Body></s:Envelope>"
)

// begin replaces the contents with the start of an envelope, up to the contents of its body.
func (w *writer) begin(action, relatesTo string) {
	w.b = w.b[:0]
	w.raw(envelopeStart, "<s:Header>")
	w.leaf("wsa:Action", action)
	w.leaf("wsa:MessageID", newID())
	w.leaf("wsa:To", anonymous)
	if relatesTo != "" {
		w.leaf("wsa:RelatesTo", relatesTo)
	}
	w.raw("</s:Header><s:Body>")
}

// idLen is the length of the result of newID.
const idLen = len("uuid:") + 36

// newID returns a random ID for a message or an enumeration.
func newID() string {
	var b [16]byte
	rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("uuid:%X-%X-%X-%X-%X", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// isUTF16 reports whether an XML document is in UTF-16, with or without a byte order mark.
func isUTF16(data []byte) bool {
	return len(data) >= 2 && (data[0] == 0 || data[1] == 0 || data[0] >= 0xFE)
}

// toUTF16 converts UTF-8 to little-endian UTF-16 with a byte order mark. The result has at most
// 2*len(text)+2 bytes.
func toUTF16(text []byte) []byte {
	out := append(make([]byte, 0, 2*len(text)+2), 0xFF, 0xFE)
	var units [2]uint16
	for _, r := range string(text) {
		for _, u := range utf16.AppendRune(units[:0], r) {
			out = binary.LittleEndian.AppendUint16(out, u)
		}
	}
	return out
}
