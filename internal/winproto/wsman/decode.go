package wsman

import (
	"encoding/base64"
	"strings"
	"time"

	"clusd/internal/winproto/cim"
)

// maxProperties limits the distinct properties of an instance in a request.
const maxProperties = 1024

// decodeInstance reads the children of e, which may be nil, as the properties of an instance. The
// result has only the properties that were sent. XML carries no types, so values stay text for the
// namespace to convert. known, which may be nil, tells which are arrays, objects or bytes.
func decodeInstance(e *element, name string, known *cim.Class) (*cim.Instance, error) {
	var props []cim.Property
	sent := map[string][]*element{}
	for _, c := range e.all() {
		if c.is(nsCIM, "Location") { // clients send back what a server has added
			continue
		}
		key := strings.ToLower(c.name.Local)
		if sent[key] == nil {
			props = append(props, cim.Property{Name: c.name.Local, Type: cim.String})
		}
		if sent[key] = append(sent[key], c); len(props) > maxProperties {
			return nil, faultEncodingLimit.errorf("an instance has more than %d properties", maxProperties)
		}
	}
	values := make([]cim.Value, len(props))
	for i := range props {
		p := &props[i]
		var declared cim.Property
		if known != nil && known.Property(p.Name) != nil {
			declared = *known.Property(p.Name)
		}
		var err error
		if values[i], p.Type, err = decodeProperty(sent[strings.ToLower(p.Name)], &declared); err != nil {
			return nil, err
		}
	}
	return &cim.Instance{Class: cim.NewClass(name, nil, nil, props, nil), Values: values}, nil
}

// decodeProperty returns the value and type of the elements that have one name.
func decodeProperty(elements []*element, declared *cim.Property) (cim.Value, cim.Type, error) {
	first := elements[0]
	if len(elements) == 1 && isTrue(first.attr("nil")) {
		return nil, cim.String, nil
	}
	if declared.Type == cim.Uint8|cim.Array && declared.Qualifiers.Has("OctetString") {
		data, err := base64.StdEncoding.DecodeString(first.text())
		if err != nil {
			return nil, 0, faultParameter.errorf("%s is not in base64", declared.Name)
		}
		return data, declared.Type, nil
	}
	list := make([]cim.Value, len(elements))
	var t cim.Type
	for i, e := range elements {
		var err error
		if list[i], t, err = decodeScalar(e, declared); err != nil {
			return nil, 0, err
		}
	}
	if len(list) == 1 && !declared.Type.IsArray() {
		return list[0], t, nil
	}
	v, err := cim.Convert(list, t|cim.Array)
	return v, t | cim.Array, err
}

func decodeScalar(e *element, declared *cim.Property) (cim.Value, cim.Type, error) {
	switch t := declared.Type.Elem(); {
	case referenceParameters(e) != nil:
		path, err := parseReference(e)
		return path, cim.Reference, err
	case len(e.children) == 1 && e.child("CIM_DateTime") != nil:
		return e.children[0].text(), cim.DateTime, nil
	case len(e.children) == 1 && e.child("Datetime") != nil && t != cim.Object:
		at, err := time.Parse(time.RFC3339Nano, e.children[0].text())
		if err != nil {
			return nil, 0, faultParameter.errorf("%.100s is not a time such as 2030-01-31T12:00:00Z", e.name.Local)
		}
		return cim.FormatDateTime(at), cim.DateTime, nil
	case len(e.children) > 0 || t == cim.Object:
		class := e.attr("type")
		class = strings.TrimSuffix(class[strings.IndexByte(class, ':')+1:], "_Type")
		if class == "" {
			class = declared.ClassName
		}
		inst, err := decodeInstance(e, class, nil)
		return inst, cim.Object, err
	}
	return string(e.content), cim.String, nil
}
