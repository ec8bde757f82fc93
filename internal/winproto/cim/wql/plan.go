package wql

import (
	"slices"
	"strings"

	"clusd/internal/winproto/cim"
)

// Object is an instance as a condition reads it. It may compute its values on demand.
type Object interface {
	Class() *cim.Class
	Get(property string) cim.Value
	Path() cim.Path // with server and namespace
}

// Plan is a SELECT statement that has been checked against its class.
type Plan struct {
	// Columns are the selected properties as the class spells them, or nil for all. __PATH and
	// __RELPATH select the keys. Other system properties select nothing, because every instance
	// has them.
	Columns []string

	where condition
}

// Bind checks the names and types in the statement against its class. Call it only once.
func (s *Select) Bind(c *cim.Class) (*Plan, error) {
	p := &Plan{where: s.where}
	if s.columns != nil {
		p.Columns = []string{}
	}
	for _, column := range s.columns {
		if _, err := typeOf(c, []string{column}); err != nil {
			return nil, err
		}
		selected := []int{c.Index(column)}
		if strings.EqualFold(column, "__PATH") || strings.EqualFold(column, "__RELPATH") {
			selected = c.Keys()
		}
		for _, i := range selected {
			if i >= 0 && !slices.Contains(p.Columns, c.Properties[i].Name) {
				p.Columns = append(p.Columns, c.Properties[i].Name)
			}
		}
	}
	if s.where != nil {
		if err := s.where.bind(c); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Matches reports whether an object satisfies the WHERE clause.
func (p *Plan) Matches(o Object) bool { return p.where == nil || p.where.holds(o) }

// Candidates returns values of a string or reference property such that each matching object has
// one of them. They differ in more than case. It returns false if the clause allows any value.
// The name of the property may be dotted.
func (p *Plan) Candidates(property string) ([]string, bool) {
	constants, ok := limits(p.where, func(c condition) (*constant, bool) { return requiredValue(c, property) })
	var values []string
	seen := map[string]bool{}
	for _, c := range constants {
		if !seen[c.folded] {
			seen[c.folded], values = true, append(values, c.text)
		}
	}
	return values, ok
}

// requiredValue returns the constant of a condition of the form "property = constant".
func requiredValue(c condition, property string) (*constant, bool) {
	if c, ok := c.(*comparison); ok && c.op == equal && c.value != nil && isNamed(c.property, property) {
		return c.value, true
	}
	return nil, false
}

func isNamed(property []string, dotted string) bool {
	return strings.EqualFold(strings.Join(property, "."), dotted)
}

// limits returns the results of leaf for some parts of a condition, such that one of those parts
// holds whenever the condition does. It returns false if there are no such parts.
func limits[T any](c condition, leaf func(condition) (T, bool)) (values []T, ok bool) {
	j, isJunction := c.(*junction)
	if !isJunction {
		if value, found := leaf(c); found {
			return []T{value}, true
		}
		return nil, false
	}
	for _, part := range j.parts {
		some, limited := limits(part, leaf)
		if limited == j.all { // one limited part limits AND, and one unlimited part frees OR
			return some, limited
		}
		values = append(values, some...)
	}
	return values, !j.all
}

// systemProperties are the properties that every object has, by name in upper case.
var systemProperties = map[string]struct {
	kind cim.Type
	get  func(Object) cim.Value
}{
	"__CLASS":          {cim.String, func(o Object) cim.Value { return o.Class().Name }},
	"__DERIVATION":     {cim.String | cim.Array, func(o Object) cim.Value { return o.Class().Derivation() }},
	"__GENUS":          {cim.Sint32, func(Object) cim.Value { return int32(2) }}, // an instance
	"__NAMESPACE":      {cim.String, func(o Object) cim.Value { return o.Path().Namespace }},
	"__PATH":           {cim.String, func(o Object) cim.Value { return o.Path().String() }},
	"__PROPERTY_COUNT": {cim.Sint32, func(o Object) cim.Value { return int32(len(o.Class().Properties)) }},
	"__RELPATH":        {cim.Reference, func(o Object) cim.Value { return relativePath(o.Path().String()) }},
	"__SERVER":         {cim.String, func(o Object) cim.Value { return o.Path().Server }},
	"__SUPERCLASS": {cim.String, func(o Object) cim.Value {
		if super := o.Class().Super; super != nil {
			return super.Name
		}
		return nil
	}},
	"__DYNASTY": {cim.String, func(o Object) cim.Value {
		c := o.Class()
		for c.Super != nil {
			c = c.Super
		}
		return c.Name
	}},
}

// unknownType is the type of a property of an embedded object, whose class varies.
const unknownType = cim.Void

func typeOf(c *cim.Class, property []string) (cim.Type, error) {
	system, isSystem := systemProperties[strings.ToUpper(property[0])]
	t := system.kind
	if p := c.Property(property[0]); p != nil {
		t = p.Type
	} else if !isSystem {
		return 0, cim.Errorf(cim.InvalidQuery, "%s has no property %.100s", c.Name, property[0])
	}
	switch {
	case len(property) == 1:
		return t, nil
	case t != cim.Object:
		return 0, cim.Errorf(cim.InvalidQuery, "%s is not an embedded object", property[0])
	}
	return unknownType, nil
}

// valueOf returns the value of a dotted name, or nil if an object on the way lacks the property.
func valueOf(o Object, property []string) cim.Value {
	var v cim.Value
	for _, part := range property {
		if o == nil {
			return nil
		}
		if v = o.Get(part); v == nil && strings.HasPrefix(part, "__") {
			if system, ok := systemProperties[strings.ToUpper(part)]; ok {
				v = system.get(o)
			}
		}
		o = nil
		if inst, ok := v.(*cim.Instance); ok {
			o = embedded{inst}
		}
	}
	return v
}

// embedded adapts an instance to Object.
type embedded struct{ *cim.Instance }

func (e embedded) Class() *cim.Class { return e.Instance.Class }
