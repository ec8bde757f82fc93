package wsman

import (
	"strings"
	"time"

	"clusd/internal/winproto/httpauth"
)

// Tracer receives each request with its response. It is called from many goroutines, and must not
// block.
type Tracer interface{ TraceMessage(m *Message) }

// Message is a request and its response, both without encryption.
type Message struct {
	Began             time.Time
	Session           *httpauth.Session // nil without a logon
	Request, Response []byte            // envelopes
	Status            int               // of HTTP
}

// Place says where a text stands in an envelope. All names are local names.
type Place struct {
	Parent, Element string
	Attribute       string // "" for the content of the element
	Name            string // the value of the element's attribute Name
}

// Outline returns an envelope without its XML namespaces. Each content of an element and each value
// of an attribute is replaced by the result of show. The result is meant to be read, not parsed.
func Outline(envelope []byte, show func(at Place, text string) string) (string, error) {
	root, err := parseXML(envelope)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	root.outline(&b, "", show)
	return b.String(), nil
}

func (e *element) outline(b *strings.Builder, parent string, show func(Place, string) string) {
	here := Place{Parent: parent, Element: e.name.Local, Name: e.attr("Name")}
	b.WriteString("<" + here.Element)
	for _, a := range e.attrs {
		if at := here; a.Name.Space != "xmlns" && a.Name.Local != "xmlns" {
			at.Attribute = a.Name.Local
			b.WriteString(" " + at.Attribute + "='" + show(at, a.Value) + "'")
		}
	}
	b.WriteString(">")
	if text := e.text(); text != "" {
		b.WriteString(show(here, text))
	}
	for _, child := range e.children {
		child.outline(b, here.Element, show)
	}
	b.WriteString("</" + here.Element + ">")
}
