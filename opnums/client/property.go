package client

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"clusd/internal/api/control"
	"clusd/internal/api/proptable"
	"clusd/opnums/proplist"
)

// Property is one property of an object.
type Property struct {
	Name     string
	Private  bool // defined by the type, not common to the class
	ReadOnly bool
	Syntax   proplist.Syntax
	Data     []byte

	Concealed string // why Data is not the real value, such as "secret"; Properties leaves it empty
}

// The function numbers of the property control codes ([MS-CMRP] 3.1.4.3), including the modify bit.
const (
	getROCommon   = 0x55
	getCommon     = 0x59
	setCommon     = 0x40005e
	commonFormats = 0x65
	getROPrivate  = 0x7d
	getPrivate    = 0x81
	setPrivate    = 0x400086
	checkPrivate  = 0x89 // CLUSCTL_..._VALIDATE_PRIVATE_PROPERTIES
	privFormats   = 0x8d

	// of resource types
	resourceCommonFormats = 0x69
	resourcePrivFormats   = 0x91
)

var lists = []struct {
	function          uint32
	private, readOnly bool
}{{getCommon, false, false}, {getROCommon, false, true}, {getPrivate, true, false}, {getROPrivate, true, true}}

// Properties returns all properties of the object: first the common ones, then the private ones,
// each sorted by name.
func (o *Object) Properties() ([]Property, error) {
	var all []Property
	for _, l := range lists {
		part, err := o.list(l.function)
		if err != nil {
			return nil, err
		}
		for i := range part {
			part[i].Private, part[i].ReadOnly = l.private, l.readOnly
		}
		slices.SortFunc(part, func(a, b Property) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
		all = append(all, part...)
	}
	slices.SortStableFunc(all, func(a, b Property) int { return rank(a) - rank(b) })
	return all, nil
}

// Told returns the text of a read-only common property, or "" if the object does not have it.
func (o *Object) Told(name string) (string, error) {
	list, err := o.list(getROCommon)
	for i := range list {
		if list[i].Name == name {
			return list[i].Text(), nil
		}
	}
	return "", err
}

// list fetches one property list.
func (o *Object) list(function uint32) ([]Property, error) {
	b, err := o.Control(function, nil)
	if s, ok := err.(Status); ok && (s == 1 || s == 50) { //nolint:errorlint // as call returns it
		return nil, nil // this class, or this server, has no such list
	}
	if err != nil {
		return nil, err
	}
	return decode(b)
}

func rank(p Property) int {
	if p.Private {
		return 1
	}
	return 0
}

func decode(b []byte) ([]Property, error) {
	if len(b) == 0 {
		return nil, nil
	}
	list, err := proplist.Parse(b)
	if err != nil {
		return nil, fmt.Errorf("property list of the server: %w", err)
	}
	var out []Property
	for _, p := range list {
		v := p.Values[0] // further values are its expanded forms
		out = append(out, Property{Name: p.Name, Syntax: v.Syntax, Data: v.Data})
	}
	return out, nil
}

// SetProperties sets all of the properties or none: it validates the private ones before it sets
// the common ones. It returns Later if all were stored but some take effect only when the object
// next comes online.
func (o *Object) SetProperties(props []Property) error {
	var later error
	for _, half := range []struct {
		private           bool
		function, explain uint32
	}{{true, checkPrivate, control.ExplainPrivate}, {false, setCommon, control.ExplainCommon}, {true, setPrivate, control.ExplainPrivate}} {
		var list []proplist.Property
		for _, p := range props {
			if p.Private == half.private {
				list = append(list, proplist.Property{Name: p.Name, Values: []proplist.Value{{Syntax: p.Syntax, Data: p.Data}}})
			}
		}
		if len(list) == 0 || half.function == checkPrivate && len(list) == len(props) { // one list is atomic by itself
			continue
		}
		in := proplist.Append(nil, list)
		switch _, err := o.Control(half.function, in); {
		case errors.Is(err, Later):
			later = err
		case half.function == checkPrivate && errors.Is(err, invalidFunction): // on other servers, some types cannot validate
		case err != nil:
			return o.explain(half.explain, in, err)
		}
	}
	return later
}

// explain asks a server that has sent no reason why it rejected the input, and adds the answer to
// the error. Only clusd answers.
func (o *Object) explain(function uint32, in []byte, refused error) error {
	if s, ok := statusOf(refused); !ok || !unexplained(refused, s) || s != invalidParameter && s != invalidData && s != networkHasDependents {
		return refused
	}
	b, err := o.Control(function, in)
	why, _, _ := strings.Cut(text(b), ": ERROR_") // refused names the code
	if err == nil && why != "" {
		return fmt.Errorf("%s: %w", why, refused)
	}
	return refused
}

// Formats returns the names and types of the properties that the class or resource type defines,
// whether or not they are set.
func (o *Object) Formats() ([]Property, error) { return o.formats(commonFormats, privFormats) }

// ResourceFormats returns the names and types of the properties that a resource of this type has.
// The object must be a resource type.
func (o *Object) ResourceFormats() ([]Property, error) {
	return o.formats(resourceCommonFormats, resourcePrivFormats)
}

func (o *Object) formats(common, private uint32) ([]Property, error) {
	var all []Property
	for _, l := range []struct {
		function uint32
		private  bool
	}{{common, false}, {private, true}} {
		part, err := o.list(l.function)
		if err != nil {
			return nil, err
		}
		for _, p := range part { // each value holds the property's format
			if len(p.Data) < 2 {
				continue
			}
			const value = 0x10000
			all = append(all, Property{Name: p.Name, Private: l.private, Syntax: value | proplist.Syntax(binary.LittleEndian.Uint16(p.Data))})
		}
	}
	return all, nil
}

// Text formats the value as SetText accepts it.
func (p *Property) Text() string {
	le := binary.LittleEndian
	if k := kindOf(p.Syntax); k != nil && len(p.Data) >= k.size {
		switch k.form {
		case formText:
			return text(p.Data)
		case formList:
			return joinList(texts(p.Data))
		case formNumber:
			return strconv.FormatUint(number(p.Data[:k.size]), 10)
		case formSigned:
			return strconv.FormatInt(int64(int32(le.Uint32(p.Data))), 10)
		case formTime:
			return fileTime(le.Uint64(p.Data))
		case formHex:
		}
	}
	return hex.EncodeToString(p.Data)
}

// List returns the items of a value that is a list of strings.
func (p *Property) List() []string { return texts(p.Data) }

func number(b []byte) (n uint64) {
	for i, digit := range b {
		n |= uint64(digit) << (8 * i)
	}
	return n
}

// fileTime formats a FILETIME, which counts 100 ns units since 1601.
func fileTime(t uint64) string {
	if t == 0 {
		return "never"
	}
	return timeOf(t).Format(time.RFC3339)
}

// timeOf converts a FILETIME.
func timeOf(t uint64) time.Time {
	const epoch = 116444736000000000
	return time.Unix(0, (int64(t)-epoch)*100).UTC()
}

// form is the text representation of a value.
type form uint8

const (
	formHex form = iota
	formText
	formList
	formNumber
	formSigned
	formTime
)

// kind is a property type.
type kind struct {
	name   string // as SyntaxOf accepts it
	syntax proplist.Syntax
	form   form
	size   int // bytes; 0 if variable
}

var kinds = []kind{
	{"string", proplist.SyntaxSZ, formText, 0},
	{"expand", proplist.SyntaxExpandSZ, formText, 0},
	{"expanded", proplist.SyntaxExpandedSZ, formText, 0},
	{"list", proplist.SyntaxMultiSZ, formList, 0},
	{"dword", proplist.SyntaxDWord, formNumber, 4},
	{"long", proplist.SyntaxLong, formSigned, 4},
	{"word", proplist.SyntaxWord, formNumber, 2},
	{"qword", proplist.SyntaxULarge, formNumber, 8},
	{"qlong", proplist.SyntaxLarge, formNumber, 8},
	{"time", proplist.SyntaxFileTime, formTime, 8},
	{"binary", proplist.SyntaxBinary, formHex, 0},
	{"security", proplist.SyntaxSecurity, formHex, 0},
	{"secret", proplist.SyntaxSecret, formText, 0},
}

func kindOf(s proplist.Syntax) *kind {
	for i := range kinds {
		if kinds[i].syntax == s {
			return &kinds[i]
		}
	}
	return nil
}

// Kind returns the name of the property's type.
func (p *Property) Kind() string {
	if k := kindOf(p.Syntax); k != nil {
		return k.name
	}
	return fmt.Sprintf("0x%08x", uint32(p.Syntax))
}

// SyntaxOf returns the type with the given name. The error lists the valid names.
func SyntaxOf(kind string) (proplist.Syntax, error) {
	var names []string
	for _, k := range kinds {
		if k.name == kind {
			return k.syntax, nil
		}
		names = append(names, k.name)
	}
	return 0, fmt.Errorf("%q is not a property type; allowed: %s", kind, strings.Join(names, ", "))
}

// SetText parses a value: numbers in decimal or with 0x, lists separated by commas, bytes in hex. A
// number that is a length of time may have a unit, as in 90s or 5m.
func (p *Property) SetText(s string) error {
	k := kindOf(p.Syntax)
	if k == nil {
		k = &kind{form: formHex}
	}
	var err error
	switch k.form {
	case formText:
		p.Data = proplist.AppendText(nil, s)
	case formList:
		var parts []string
		if parts, err = splitList(s); err != nil {
			return fmt.Errorf("%s takes a list such as a,b or \"a,1\",b, not %q", p.Name, s)
		}
		return p.SetList(parts)
	case formNumber, formTime:
		if strings.EqualFold(s, "default") { // empty data selects the default
			p.Data = nil
			return nil
		}
		n, ok := p.word(s)
		if !ok && k.form == formTime {
			n, ok = parseTime(s)
		}
		if !ok {
			if n, err = p.parseNumber(k, s); err != nil {
				return err
			}
		}
		p.Data = binary.LittleEndian.AppendUint64(nil, n)[:k.size]
	case formSigned:
		var n int64
		if n, err = strconv.ParseInt(withoutOctal(s), 0, 32); err != nil {
			return fmt.Errorf("%s takes a number from -2147483648 to 2147483647, not %q", p.Name, s)
		}
		p.Data = binary.LittleEndian.AppendUint32(nil, uint32(n))
	case formHex:
		if p.Data, err = hex.DecodeString(s); err != nil {
			return fmt.Errorf("%s takes bytes in hex, such as 0a1b, not %q", p.Name, s)
		}
	}
	return nil
}

// parseNumber parses a number, or a length of time in the unit of the property.
func (p *Property) parseNumber(k *kind, s string) (uint64, error) {
	n, err := strconv.ParseUint(withoutOctal(s), 0, 8*k.size)
	if err == nil {
		return n, nil
	}
	unit := proptable.UnitOf(p.Name, p.Private)
	if unit.Size == 0 || k.syntax != proplist.SyntaxDWord {
		return 0, fmt.Errorf("%s takes %s, not %q", p.Name, p.takes(k), s)
	}
	count, err := unit.Parse(s)
	if err != nil {
		return 0, fmt.Errorf("%s %w, not %q", p.Name, err, s)
	}
	return uint64(count), nil
}

var leadingZeros = regexp.MustCompile(`^([-+]?)0[0_]*([0-9])`)

// withoutOctal removes the leading zeros of a number, because strconv would read 010 as 8.
func withoutOctal(number string) string { return leadingZeros.ReplaceAllString(number, "$1$2") }

// SetList sets the value of a list property. The items may contain commas.
func (p *Property) SetList(items []string) error {
	switch {
	case p.Syntax != proplist.SyntaxMultiSZ:
		return fmt.Errorf("%s takes one value, not a list", p.Name)
	case slices.Contains(items, ""): // it would end the list
		return fmt.Errorf("%s cannot have an empty item", p.Name)
	}
	p.Data = nil
	for _, item := range items {
		p.Data = proplist.AppendText(p.Data, item)
	}
	p.Data = append(p.Data, 0, 0)
	return nil
}

// text decodes UTF-16 up to the first NUL or the end.
func text(b []byte) string {
	var units []uint16
	for ; len(b) >= 2; b = b[2:] {
		u := binary.LittleEndian.Uint16(b)
		if u == 0 {
			break
		}
		units = append(units, u)
	}
	return string(utf16.Decode(units))
}

// texts decodes a list of strings up to an empty string or the end.
func texts(b []byte) []string {
	var all []string
	for len(b) >= 2 {
		s := text(b)
		if s == "" {
			break
		}
		all = append(all, s)
		b = b[min(len(b), 2*(len(utf16.Encode([]rune(s)))+1)):]
	}
	return all
}

// Texts sends a control code that returns a list of strings.
func (o *Object) Texts(function uint32) ([]string, error) {
	b, err := o.Control(function, nil)
	return texts(b), err
}

// Tell sends a control code whose input is a string.
func (o *Object) Tell(function uint32, s string) error {
	_, err := o.Control(function, proplist.AppendText(nil, s))
	return err
}
