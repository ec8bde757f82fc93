package crm

import (
	"encoding/xml"
	"fmt"
	"strings"
)

// element is an XML element. Agents match Pacemaker's XML with grep, so the writer keeps the order
// of attributes, puts each tag on its own line, and closes an empty element with "/>".
type element struct {
	name       string
	attributes []any // names and values in turn
	children   []*element
}

func newElement(name string, attributes ...any) *element {
	return &element{name: name, attributes: attributes}
}

// add appends a child and returns it.
func (e *element) add(name string, attributes ...any) *element {
	child := newElement(name, attributes...)
	e.children = append(e.children, child)
	return child
}

func (e *element) write(out *strings.Builder, indent string) {
	out.WriteString(indent + "<" + e.name)
	for i := 0; i+1 < len(e.attributes); i += 2 {
		fmt.Fprintf(out, ` %s="`, e.attributes[i])
		_ = xml.EscapeText(out, fmt.Append(nil, e.attributes[i+1])) // a Builder never fails
		out.WriteByte('"')
	}
	if len(e.children) == 0 {
		out.WriteString("/>\n")
		return
	}
	out.WriteString(">\n")
	for _, child := range e.children {
		child.write(out, indent+"  ")
	}
	out.WriteString(indent + "</" + e.name + ">\n")
}
