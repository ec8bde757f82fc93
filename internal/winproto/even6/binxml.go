package even6

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"time"
	"unicode/utf16"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

// The tokens of BinXml ([MS-EVEN6] 2.2.12).
const (
	tokenEOF          = 0x00
	tokenOpen         = 0x01
	tokenCloseStart   = 0x02
	tokenCloseEmpty   = 0x03
	tokenEnd          = 0x04
	tokenText         = 0x05
	tokenAttribute    = 0x06
	tokenTemplate     = 0x0c
	tokenSubstitution = 0x0d
	tokenOptional     = 0x0e // a substitution that is left out if its value is null
	tokenMore         = 0x40 // an element has attributes, or another attribute follows

	fragmentHeader = "\x0f\x01\x01\x00" // version 1.1
	noDependency   = 0xffff
)

// The types of BinXml's values.
const (
	typeString   = 0x01
	typeUint8    = 0x04
	typeUint16   = 0x06
	typeUint32   = 0x08
	typeUint64   = 0x0a
	typeBool     = 0x0d
	typeGUID     = 0x0f
	typeFileTime = 0x11
	typeHex64    = 0x15
)

// template collects the definition of a template, and the values of its instance.
type template struct {
	definition []byte
	specs      []byte // the length and type of each value
	values     []byte
	count      uint16
}

// appendBinXML appends an element as a document with one template instance.
func appendBinXML(b []byte, root *node) []byte {
	t := &template{definition: []byte(fragmentHeader)}
	t.element(root)
	t.definition = append(t.definition, tokenEOF)
	id := sha256.Sum256(t.definition) // clients cache a template by its ID

	b = append(b, fragmentHeader...)
	b = append(b, tokenTemplate, 0)
	b = append(b, id[:16]...)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(t.definition)))
	b = append(b, t.definition...)
	b = binary.LittleEndian.AppendUint32(b, uint32(t.count))
	b = append(b, t.specs...)
	b = append(b, t.values...)
	return append(b, tokenEOF)
}

func (t *template) token(token byte, more bool) {
	if more {
		token |= tokenMore
	}
	t.definition = append(t.definition, token)
}

func (t *template) word(n uint16) { t.definition = binary.LittleEndian.AppendUint16(t.definition, n) }

// sized writes the number of bytes that body writes, and then those bytes.
func (t *template) sized(body func()) {
	t.definition = append(t.definition, 0, 0, 0, 0)
	start := len(t.definition)
	body()
	binary.LittleEndian.PutUint32(t.definition[start-4:], uint32(len(t.definition)-start))
}

func (t *template) element(n *node) {
	t.token(tokenOpen, len(n.attributes) > 0)
	t.word(noDependency)
	t.sized(func() {
		t.name(n.name)
		t.attributes(n.attributes)
		if n.value == nil && len(n.children) == 0 {
			t.token(tokenCloseEmpty, false)
			return
		}
		t.token(tokenCloseStart, false)
		if n.value != nil {
			t.content(n.value, tokenSubstitution)
		}
		for i := range n.children {
			t.element(&n.children[i])
		}
		t.token(tokenEnd, false)
	})
}

func (t *template) attributes(list []node) {
	if len(list) == 0 {
		return
	}
	t.sized(func() {
		for i, a := range list {
			t.token(tokenAttribute, i < len(list)-1)
			t.name(a.name)
			t.content(a.value, tokenOptional) // as on Windows; some clients read no other
		}
	})
}

// name writes the name of an element or attribute, which must be ASCII.
func (t *template) name(name string) {
	const multiplier = 65599
	var hash uint32
	for _, r := range name {
		hash = hash*multiplier + uint32(r)
	}
	t.word(uint16(hash))
	t.word(uint16(len(name)))
	t.definition = appendUTF16(t.definition, name+"\x00")
}

// content writes fixed text, or else a substitution with the given token.
func (t *template) content(value any, substitution byte) {
	if text, ok := value.(fixed); ok {
		units := appendUTF16(nil, string(text))
		t.definition = append(t.definition, tokenText, typeString)
		t.word(uint16(len(units) / 2))
		t.definition = append(t.definition, units...)
		return
	}
	kind, data := encodeValue(value)
	t.token(substitution, false)
	t.word(t.count)
	t.definition = append(t.definition, kind)
	t.count++
	t.specs = binary.LittleEndian.AppendUint16(t.specs, uint16(len(data)))
	t.specs = append(t.specs, kind, 0)
	t.values = append(t.values, data...)
}

// maxValueLength limits the characters of a value. Each may take 4 bytes, and the size has 16 bits.
const maxValueLength = math.MaxUint16 / 4

// encodeValue returns the type and the bytes of a node's value.
func encodeValue(value any) (kind byte, data []byte) {
	switch v := value.(type) {
	case uint8:
		return typeUint8, []byte{v}
	case uint16:
		return typeUint16, binary.LittleEndian.AppendUint16(nil, v)
	case uint64:
		return typeUint64, binary.LittleEndian.AppendUint64(nil, v)
	case bits:
		return typeHex64, binary.LittleEndian.AppendUint64(nil, uint64(v))
	case time.Time:
		return typeFileTime, binary.LittleEndian.AppendUint64(nil, fileTime(v))
	case uuid.UUID:
		return typeGUID, v.EncodeBinary()
	}
	return typeString, appendUTF16(nil, fmt.Sprintf("%.*s", maxValueLength, value))
}

func appendUTF16(b []byte, text string) []byte {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.LittleEndian.AppendUint16(b, unit)
	}
	return b
}

// fileTime returns the units of 100 ns since 1601.
func fileTime(t time.Time) uint64 {
	const unixEpoch = 116444736000000000
	return uint64(t.UnixMilli()*10_000 + unixEpoch)
}
