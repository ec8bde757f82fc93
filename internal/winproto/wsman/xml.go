package wsman

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"clusd/internal/text/usertext"
)

// Limits of a request's XML. Its size is limited too, so parsing takes bounded memory.
const (
	maxDepth      = 32
	maxElements   = 16384
	maxAttributes = 64 // of one element, including namespace declarations
)

// element is a parsed XML element. The methods treat nil as an absent element.
type element struct {
	name     xml.Name
	attrs    []xml.Attr
	content  []byte // the text between the children
	children []*element
}

// parseXML parses a document in UTF-8 or UTF-16. It refuses a DTD, so there are no custom entities.
func parseXML(data []byte) (*element, error) {
	switch { // usertext knows UTF-16 only by its byte order mark
	case bytes.HasPrefix(data, []byte("<\x00")):
		data = append([]byte{0xFF, 0xFE}, data...)
	case bytes.HasPrefix(data, []byte("\x00<")):
		data = append([]byte{0xFE, 0xFF}, data...)
	}
	text, err := usertext.ToUTF8(data)
	if err != nil {
		return nil, err
	}
	d := xml.NewDecoder(strings.NewReader(text))
	d.CharsetReader = func(label string, in io.Reader) (io.Reader, error) {
		if !strings.HasPrefix(strings.ToLower(label), "utf-16") {
			return nil, errors.New("only UTF-8 and UTF-16 are supported")
		}
		return in, nil // already converted
	}
	open := []*element{{}} // the document, and the elements that have not ended
	for count := 0; ; {
		token, err := d.Token()
		parent := open[len(open)-1]
		switch {
		case errors.Is(err, io.EOF) && len(parent.children) == 1:
			return parent.children[0], nil
		case errors.Is(err, io.EOF):
			return nil, errors.New("a document needs exactly one root element")
		case err != nil:
			return nil, err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if count++; count > maxElements || len(open) > maxDepth || len(t.Attr) > maxAttributes {
				return nil, fmt.Errorf("the limits are %d elements, %d levels and %d attributes of an element", maxElements, maxDepth, maxAttributes)
			}
			e := &element{name: t.Name, attrs: t.Attr}
			parent.children, open = append(parent.children, e), append(open, e)
		case xml.EndElement:
			open = open[:len(open)-1]
		case xml.CharData:
			parent.content = append(parent.content, t...)
		case xml.Directive:
			return nil, errors.New("SOAP does not allow a document type declaration")
		}
	}
}

// is reports whether e has the given namespace and name.
func (e *element) is(space, local string) bool {
	return e != nil && e.name.Local == local && e.name.Space == space
}

// all returns the children.
func (e *element) all() []*element {
	if e == nil {
		return nil
	}
	return e.children
}

// child returns the first child with a local name, or nil. It ignores the namespace, because
// WS-Management has several elements in two namespaces with one meaning.
func (e *element) child(local string) *element {
	for _, c := range e.all() {
		if c.name.Local == local {
			return c
		}
	}
	return nil
}

// text returns the text without surrounding white space.
func (e *element) text() string {
	if e == nil {
		return ""
	}
	return strings.TrimSpace(string(e.content))
}

// attr returns the value of the attribute with a local name, or "".
func (e *element) attr(local string) string {
	if e != nil {
		for _, a := range e.attrs {
			if a.Name.Local == local && a.Name.Space != "xmlns" {
				return a.Value
			}
		}
	}
	return ""
}

// isTrue reports whether text is the xs:boolean true.
func isTrue(text string) bool { return text == "1" || strings.EqualFold(text, "true") }
