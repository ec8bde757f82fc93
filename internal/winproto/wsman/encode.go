package wsman

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"clusd/internal/winproto/cim"
)

// encoder writes instances as DSP0230 maps them to XML.
type encoder struct {
	*writer

	namespace     string // normalized
	preciseArrays bool   // the client tells a null array from an empty one
	order         map[*cim.Class][]int
}

// classURI returns the resource URI of a class, which is also its XML namespace.
func (e *encoder) classURI(class string) string { return uriWMI + e.namespace + "/" + class }

// isName reports whether the name of a class or property can be that of an XML element. Users
// choose the names of private properties and resource types.
func isName(name string) bool {
	for i, r := range name {
		ascii := r == '_' || r < unicode.MaxASCII && unicode.IsLetter(r)
		wide := r >= 0xC0 && r < 0xD800 && unicode.IsLetter(r)
		if !ascii && !wide && (i == 0 || r < '0' || r > '9') {
			return false
		}
	}
	return name != ""
}

// sorted returns the indexes of the properties that can be written, by name as Windows has them.
func (e *encoder) sorted(c *cim.Class) []int {
	order, ok := e.order[c]
	if ok {
		return order
	}
	for i := range c.Properties {
		if isName(c.Properties[i].Name) {
			order = append(order, i)
		}
	}
	slices.SortFunc(order, func(a, b int) int {
		return strings.Compare(strings.ToLower(c.Properties[a].Name), strings.ToLower(c.Properties[b].Name))
	})
	if e.order == nil {
		e.order = map[*cim.Class][]int{}
	}
	e.order[c] = order
	return order
}

// instance appends a whole instance.
func (e *encoder) instance(inst *cim.Instance) {
	e.object(inst.Class.Name, inst.Class.Name, inst)
}

// object appends the element name in the namespace of class, with the values of inst, which may be
// nil.
func (e *encoder) object(name, class string, inst *cim.Instance) {
	if !isName(name) {
		name = "Instance"
	}
	e.raw("<p:", name, ` xmlns:xsi="`, nsXSI, `"`)
	e.attr("xmlns:p", e.classURI(class))
	e.raw(` xmlns:cim="`, nsCIM, `"`)
	if name == class {
		e.raw(` xsi:type="p:`, name, `_Type"`)
	}
	e.raw(">")
	if inst != nil {
		e.properties("p:", inst)
	}
	e.raw("</p:", name, ">")
}

// fragment appends the selected columns of an instance, DSP0227 8.1.
func (e *encoder) fragment(inst *cim.Instance, columns []string) {
	e.raw(`<wsman:XmlFragment xmlns:xsi="`, nsXSI, `">`)
	for _, name := range columns {
		if i := inst.Class.Index(name); i >= 0 && isName(name) {
			e.property("", &inst.Class.Properties[i], inst.Values[i])
		}
	}
	e.raw("</wsman:XmlFragment>")
}

func (e *encoder) properties(prefix string, inst *cim.Instance) {
	for _, i := range e.sorted(inst.Class) {
		e.property(prefix, &inst.Class.Properties[i], inst.Values[i])
	}
}

// property appends one element for a scalar or null, and one for each element of an array.
func (e *encoder) property(prefix string, p *cim.Property, v cim.Value) {
	data, isBytes := v.([]byte)
	switch {
	case v == nil && p.Type.IsArray() && e.preciseArrays:
		e.raw("<", prefix, p.Name, ` xsi:nil="true" msftwinrm:IsNullArray="true"/>`)
	case v == nil:
		e.raw("<", prefix, p.Name, ` xsi:nil="true"/>`)
	case isBytes && p.Qualifiers.Has("OctetString"):
		e.leaf(prefix+p.Name, base64.StdEncoding.EncodeToString(data))
	case p.Type.IsArray():
		list, _ := cim.Elements(v)
		for _, each := range list {
			e.scalar(prefix, p, each)
		}
	default:
		e.scalar(prefix, p, v)
	}
}

func (e *encoder) scalar(prefix string, p *cim.Property, v cim.Value) {
	e.raw("<", prefix, p.Name)
	if inst, ok := v.(*cim.Instance); ok {
		inner := "e" + cmp.Or(prefix, "p:") // each level of embedding needs a prefix of its own
		e.attr("xmlns:"+strings.TrimSuffix(inner, ":"), e.classURI(inst.Class.Name))
		e.attr("xsi:type", inner+inst.Class.Name+"_Type")
		e.raw(">")
		e.properties(inner, inst)
	} else {
		e.raw(">")
		e.value(p.Type.Elem(), v, prefix != "")
	}
	e.raw("</", prefix, p.Name, ">")
}

// value appends the contents of a scalar's element. qualified is false in a fragment.
func (e *encoder) value(t cim.Type, v cim.Value, qualified bool) {
	switch v := v.(type) {
	case uint32:
		e.b = strconv.AppendUint(e.b, uint64(v), 10)
	case string:
		e.stringValue(t, v, qualified)
	default:
		e.text(cim.Text(v))
	}
}

func (e *encoder) stringValue(t cim.Type, v string, qualified bool) {
	if t == cim.DateTime {
		tag := "CIM_DateTime" // for intervals and wildcards
		if at, err := cim.ParseDateTime(v); err == nil {
			tag, v = "Datetime", at.Format(time.RFC3339Nano)
		}
		if qualified {
			tag = "cim:" + tag
		}
		e.leaf(tag, v)
		return
	}
	if t == cim.Reference {
		if path, err := cim.ParsePath(v); err == nil {
			e.reference(path, nil)
			return
		}
	}
	e.text(v)
}

// endpoint appends the endpoint reference of an instance.
func (e *encoder) endpoint(path cim.Path, class *cim.Class) {
	e.raw("<wsa:EndpointReference>")
	e.reference(path, class)
	e.raw("</wsa:EndpointReference>")
}

// reference appends the contents of an endpoint reference. class, which may be nil, tells which
// keys are references themselves.
func (e *encoder) reference(path cim.Path, class *cim.Class) {
	e.referenceTo(uriWMI+cmp.Or(cim.NormalizeNamespace(path.Namespace), e.namespace)+"/"+path.Class, path.Keys, class)
}

func (e *encoder) referenceTo(uri string, keys []cim.Key, class *cim.Class) {
	e.raw("<wsa:Address>", anonymous, "</wsa:Address><wsa:ReferenceParameters>")
	e.leaf("wsman:ResourceURI", uri)
	e.raw("<wsman:SelectorSet>")
	for _, k := range keys {
		e.raw("<wsman:Selector")
		e.attr("Name", k.Name)
		e.raw(">")
		if nested, ok := nestedPath(class, k); ok {
			e.endpoint(nested, nil)
		} else if k.Value != nil {
			e.text(cim.Text(k.Value))
		}
		e.raw("</wsman:Selector>")
	}
	e.raw("</wsman:SelectorSet></wsa:ReferenceParameters>")
}

// nestedPath returns the value of a key of an association.
func nestedPath(class *cim.Class, k cim.Key) (cim.Path, bool) {
	if class == nil || class.Property(k.Name).Type != cim.Reference {
		return cim.Path{}, false
	}
	path, err := cim.ParsePath(cim.Text(k.Value))
	return path, err == nil
}
