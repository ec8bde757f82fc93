package topology

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

const xmlRoot = "Topology"

// XML returns the fault domains in the form of Get-ClusterFaultDomainXML.
func (c *Config) XML() string {
	var b strings.Builder
	b.WriteString("<" + xmlRoot + ">\n")
	c.writeXML(&b, c.Children(nil), "  ")
	return b.String() + "</" + xmlRoot + ">\n"
}

func (c *Config) writeXML(b *strings.Builder, domains []Domain, indent string) {
	for _, d := range domains {
		fmt.Fprintf(b, "%s<%s", indent, d.Type)
		for _, attr := range [][2]string{{"Name", d.Name}, {"Description", d.Description}, {"Location", d.Location}} {
			b.WriteString(" " + attr[0] + `="`)
			_ = xml.EscapeText(b, []byte(attr[1])) // a Builder does not fail
			b.WriteByte('"')
		}
		children := c.Children(&d)
		if len(children) == 0 {
			b.WriteString("/>\n")
			continue
		}
		b.WriteString(">\n")
		c.writeXML(b, children, indent+"  ")
		fmt.Fprintf(b, "%s</%s>\n", indent, d.Type)
	}
}

// ParseXML returns the change that makes the fault domains match a document in the form of
// Set-ClusterFaultDomainXML. The text is already decoded, so an encoding declaration is ignored.
// Only domains of a higher type can nest, so the depth is at most five. An error is an [*Error].
func ParseXML(text string) (*Change, error) {
	if err := checkSize(text); err != nil {
		return nil, err
	}
	d := xml.NewDecoder(strings.NewReader(strings.TrimPrefix(text, "\uFEFF")))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	p := xmlParser{seen: map[[2]string]bool{}}
	for {
		token, err := d.Token()
		switch {
		case errors.Is(err, io.EOF) && p.hasRoot:
			return &Change{Domains: p.edits, OnlyDomains: true}, nil
		case errors.Is(err, io.EOF):
			err = errors.New("the element " + xmlRoot + " is missing")
		case err == nil:
			err = p.take(token)
		}
		if err != nil {
			if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
				err = errors.New(syntax.Msg)
			}
			line, _ := d.InputPos()
			return nil, reason.Errorf(win32.ErrInvalidData, "invalid fault domain XML in line %d: %.200s", line, err.Error())
		}
	}
}

// checkSize bounds the decoder's memory. The decoder collects all attributes of an element before
// it returns any, and each needs an equals sign.
func checkSize(text string) error {
	const maxEqualsSigns = 1 << 16
	if len(text) > MaxBytes || strings.Count(text, "=") > maxEqualsSigns {
		return reason.Errorf(win32.ErrInvalidData, "fault domain XML has at most %d MiB and %d equals signs", MaxBytes>>20, maxEqualsSigns)
	}
	return nil
}

type xmlParser struct {
	hasRoot bool
	open    []DomainEdit // the enclosing elements; the root is the zero value
	edits   []DomainEdit
	seen    map[[2]string]bool
}

func (p *xmlParser) take(token xml.Token) error {
	switch t := token.(type) {
	case xml.StartElement:
		if len(p.open) > 0 {
			return p.domain(t)
		}
		if p.hasRoot || !names.Equal(t.Name.Local, xmlRoot) {
			return errors.New("the document must be one element " + xmlRoot)
		}
		p.hasRoot, p.open = true, []DomainEdit{{}}
	case xml.EndElement:
		p.open = p.open[:len(p.open)-1] // the decoder has matched it with its start
	case xml.CharData:
		if strings.TrimSpace(string(t)) != "" {
			return errors.New("text is allowed only in attributes")
		}
	case xml.Directive:
		return errors.New("a document type declaration is not allowed")
	}
	return nil
}

func (p *xmlParser) domain(start xml.StartElement) error {
	kind, err := ParseDomainType(start.Name.Local)
	if err != nil {
		return err
	}
	parent := p.open[len(p.open)-1]
	e := DomainEdit{Verb: Put, Type: kind, Parent: &parent.Name}
	for _, a := range start.Attr {
		switch name := a.Name.Local; {
		case name == "xmlns" || a.Name.Space == "xmlns":
		case names.Equal(name, "Name"):
			e.Name = a.Value
		case names.Equal(name, "Description"):
			e.Description = &a.Value
		case names.Equal(name, "Location"):
			e.Location = &a.Value
		default:
			return fmt.Errorf("unknown attribute %.40q; allowed: Name, Description, Location", name)
		}
	}
	key := [2]string{fmt.Sprint(kind == Node), names.Fold(e.Name)}
	switch {
	case kind <= parent.Type:
		return fmt.Errorf("a %s cannot be inside a %s", kind, parent.Type)
	case e.Name == "":
		return fmt.Errorf("a %s has no Name", kind)
	case p.seen[key]:
		return fmt.Errorf("the name %.100q occurs twice", e.Name)
	case len(p.edits) >= MaxEdits:
		return fmt.Errorf("more than %d elements", MaxEdits)
	}
	p.seen[key], p.open, p.edits = true, append(p.open, e), append(p.edits, e)
	return nil
}
