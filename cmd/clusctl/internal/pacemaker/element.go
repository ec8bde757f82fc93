package pacemaker

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"clusd/internal/text/usertext"
)

// Limits of a CIB.
const (
	MaxSize       = 32 << 20 // bytes
	maxDepth      = 64
	maxElements   = 500_000
	maxAttributes = 64 // of one element
)

// element is an XML element that remembers which of its parts the conversion has used. All other
// parts are reported, so nothing is dropped silently.
type element struct {
	name     string
	line     int
	attrs    []xmlAttribute
	children []*element
	parent   *element

	used    bool // the element itself; its attributes and children have their own marks
	settled bool // the element with all its content
}

type xmlAttribute struct {
	name, value string
	used        bool
}

// parse returns the root element, and all elements by their ID.
func parse(text string) (root *element, byID map[string]*element, err error) {
	if strings.Count(text, "=") > 8*maxElements { // the decoder allocates for each attribute
		return nil, nil, errors.New("it has too many attributes")
	}
	d := xml.NewDecoder(strings.NewReader(text))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // the text is UTF-8 by now
	document := new(element)
	open, depth, count, byID := document, 0, 0, map[string]*element{}
	for {
		line, _ := d.InputPos()
		token, err := d.Token()
		if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
			return nil, nil, usertext.Errorf(syntax.Line, "invalid XML: %s", syntax.Msg)
		}
		switch {
		case errors.Is(err, io.EOF) && len(document.children) == 1:
			return document.children[0], byID, nil
		case errors.Is(err, io.EOF):
			return nil, nil, errors.New("it is not one XML document; save the configuration with: cibadmin --query")
		case err != nil:
			return nil, nil, fmt.Errorf("invalid XML: %w", err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			if depth, count = depth+1, count+1; depth > maxDepth || count > maxElements || len(t.Attr) > maxAttributes {
				return nil, nil, usertext.Errorf(line, "the limits are %d levels, %d elements and %d attributes each", maxDepth, maxElements, maxAttributes)
			}
			e := &element{name: t.Name.Local, line: line, parent: open}
			for _, a := range t.Attr {
				e.attrs = append(e.attrs, xmlAttribute{name: a.Name.Local, value: a.Value})
			}
			if id := e.get("id"); id != "" && byID[id] == nil && e.name != "resource_ref" && e.name != "obj_ref" {
				byID[id] = e
			}
			open.children, open = append(open.children, e), e
		case xml.EndElement:
			open, depth = open.parent, depth-1
		}
	}
}

// peek returns an attribute without marking it, or "".
func (e *element) peek(name string) string {
	for _, a := range e.attrs {
		if a.name == name {
			return a.value
		}
	}
	return ""
}

// get returns an attribute, or "", and marks it as used.
func (e *element) get(name string) string {
	for i, a := range e.attrs {
		if a.name == name {
			e.attrs[i].used = true
			return a.value
		}
	}
	return ""
}

// accept marks an attribute as used if it has one of the values.
func (e *element) accept(name string, values ...string) {
	if oneOf(e.peek(name), values...) {
		e.get(name)
	}
}

// all returns the children with the name, and marks them as used.
func (e *element) all(name string) (list []*element) {
	for _, child := range e.children {
		if child.name == name {
			child.used, list = true, append(list, child)
		}
	}
	return list
}

// below returns the children with a name of all sections with a name, and marks both as used.
func (e *element) below(section, name string) (list []*element) {
	for _, s := range e.all(section) {
		list = append(list, s.all(name)...)
	}
	return list
}

// defines reports whether e has an attribute, even an empty one.
func (e *element) defines(name string) bool {
	return slices.ContainsFunc(e.attrs, func(a xmlAttribute) bool { return a.name == name })
}

// has reports whether e has a child with the name.
func (e *element) has(name string) bool {
	for _, child := range e.children {
		if child.name == name {
			return true
		}
	}
	return false
}

// unused calls report for each outermost element, and each attribute, that was not used.
func (e *element) unused(report func(e *element, what string)) {
	switch {
	case e.settled:
		return
	case !e.used:
		report(e, e.String())
		return
	}
	for _, a := range e.attrs {
		if !a.used {
			report(e, fmt.Sprintf("%s=%.100q of %s", a.name, a.value, e))
		}
	}
	for _, child := range e.children {
		child.unused(report)
	}
}

// String names the element for the user. It shows no value of a parameter, which may be a password.
func (e *element) String() string {
	switch name := e.peek("name"); {
	case e.name == "nvpair" && e.parent.name == "instance_attributes":
		return fmt.Sprintf("parameter %.100q of %s", name, e.parent.parent)
	case e.name == "nvpair" && e.parent.parent != nil:
		return fmt.Sprintf("%.100s=%.100q of %s", name, e.peek("value"), e.parent.parent)
	case e.name == "node" && e.peek("uname") != "":
		return fmt.Sprintf("node %.100q", e.peek("uname"))
	case e.peek("id") != "":
		return fmt.Sprintf("%.100s %.100q", e.name, e.peek("id"))
	}
	return fmt.Sprintf("%.100s", e.name)
}

func oneOf(s string, values ...string) bool {
	for _, v := range values {
		if strings.EqualFold(s, v) {
			return true
		}
	}
	return false
}
