package wsman

import (
	"strings"

	"clusd/internal/winproto/cim"
)

// classWriter writes classes in CIM-XML (DSP0201). Values in instances have no types, so Windows'
// client asks for the class of each ([MS-WSMV] 3.1.4.1.38).
type classWriter struct {
	*writer

	qualifiers, origin, inherited, hierarchy bool
}

func newClassWriter(r *request) classWriter {
	return classWriter{
		qualifiers: r.option("IncludeQualifiers", true), origin: r.option("IncludeClassOrigin", true),
		inherited: r.option("IncludeInheritedElements", true), hierarchy: r.option("IncludeInheritanceHierarchy", false),
	}
}

func (w classWriter) class(c *cim.Class) {
	w.raw("<CLASS")
	w.attr("NAME", c.Name)
	if c.Super != nil {
		w.attr("SUPERCLASS", c.Super.Name)
		if w.hierarchy {
			w.attr("DERIVATION", strings.Join(c.Derivation(), ","))
		}
	}
	w.raw(">")
	w.qualifierList(c.Qualifiers)
	for i := range c.Properties {
		if p := &c.Properties[i]; (w.inherited || p.Origin == c.Name) && isName(p.Name) {
			w.property(c, p)
		}
	}
	for i := range c.Methods {
		if m := &c.Methods[i]; w.inherited || m.Origin == c.Name {
			w.method(c, m)
		}
	}
	w.raw("</CLASS>")
}

// start appends the unclosed start tag of a property or parameter, and returns the element's name.
func (w classWriter) start(kind, name string, t cim.Type, class string) (tag string) {
	switch {
	case t == cim.Reference:
		tag = kind + ".REFERENCE"
	case t == cim.Reference|cim.Array && kind == "PARAMETER":
		tag = kind + ".REFARRAY"
	case t.IsArray():
		tag = kind + ".ARRAY"
	default:
		tag = kind
	}
	w.raw("<", tag)
	w.attr("NAME", name)
	if strings.Contains(tag, ".REF") {
		w.attr("REFERENCECLASS", class)
	} else {
		w.attr("TYPE", typeName(t))
	}
	return tag
}

// typeName returns the type of CIM-XML, in which an embedded object is a string with a qualifier.
func typeName(t cim.Type) string {
	if t = t.Elem(); t == cim.Object || t == cim.Reference {
		t = cim.String
	}
	return t.String()
}

// withEmbedding returns q with the qualifier that marks an embedded object, if t is one.
func withEmbedding(q cim.Qualifiers, t cim.Type, class string) cim.Qualifiers {
	switch {
	case t.Elem() != cim.Object || q.Get("EmbeddedObject") != nil || q.Get("EmbeddedInstance") != nil:
		return q
	case class == "":
		return append(cim.Qualifiers{cim.Flag("EmbeddedObject", cim.ToSubclass)}, q...)
	}
	return append(cim.Qualifiers{{Name: "EmbeddedInstance", Type: cim.String, Value: class, Flavor: cim.ToSubclass}}, q...)
}

func (w classWriter) originOf(c *cim.Class, origin string) {
	if w.origin {
		w.attr("CLASSORIGIN", origin)
	}
	if origin != c.Name {
		w.attr("PROPAGATED", "true")
	}
}

func (w classWriter) property(c *cim.Class, p *cim.Property) {
	tag := w.start("PROPERTY", p.Name, p.Type, p.ClassName)
	w.originOf(c, p.Origin)
	switch embedded := p.Type.Elem() == cim.Object; {
	case embedded && p.ClassName == "":
		w.attr("EmbeddedObject", "object")
	case embedded:
		w.attr("EmbeddedObject", "instance")
		w.attr("EmbeddedClassName", p.ClassName)
	}
	w.raw(">")
	w.qualifierList(withEmbedding(p.Qualifiers, p.Type, p.ClassName))
	if p.Type != cim.Reference && p.Type.Elem() != cim.Object {
		w.value(p.Default)
	}
	w.raw("</", tag, ">")
}

func (w classWriter) method(c *cim.Class, m *cim.Method) {
	w.raw("<METHOD")
	w.attr("NAME", m.Name)
	if m.Returns != cim.Void {
		w.attr("TYPE", typeName(m.Returns))
	}
	w.originOf(c, m.Origin)
	w.raw(">")
	w.qualifierList(m.Qualifiers)
	for i, p := range m.Parameters {
		tag := w.start("PARAMETER", p.Name, p.Type, p.ClassName)
		w.raw(">")
		q := cim.Qualifiers{{Name: "ID", Type: cim.Sint32, Value: int32(i), Flavor: cim.NotOverridable}}
		if p.In {
			q = append(q, cim.Flag("In", cim.ToSubclass))
		}
		if p.Out {
			q = append(q, cim.Flag("Out", cim.ToSubclass))
		}
		w.qualifierList(append(q, withEmbedding(p.Qualifiers, p.Type, p.ClassName)...))
		w.raw("</", tag, ">")
	}
	w.raw("</METHOD>")
}

func (w classWriter) qualifierList(list cim.Qualifiers) {
	if !w.qualifiers {
		return
	}
	for _, q := range list {
		w.raw("<QUALIFIER")
		w.attr("NAME", q.Name)
		w.attr("TYPE", typeName(q.Type))
		if q.Flavor&cim.Propagated != 0 {
			w.attr("PROPAGATED", "true")
		}
		if q.Flavor&cim.NotOverridable != 0 {
			w.attr("OVERRIDABLE", "false")
		}
		if q.Flavor&cim.ToSubclass == 0 {
			w.attr("TOSUBCLASS", "false")
		}
		w.raw(">")
		w.value(q.Value)
		w.raw("</QUALIFIER>")
	}
}

func (w classWriter) value(v cim.Value) {
	if list, ok := cim.Elements(v); ok {
		w.raw("<VALUE.ARRAY>")
		for _, each := range list {
			w.value(each)
		}
		w.raw("</VALUE.ARRAY>")
	} else if v != nil {
		w.leaf("VALUE", cim.Text(v))
	}
}
