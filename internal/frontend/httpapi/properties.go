package httpapi

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/proptable"
	"clusd/internal/api/units"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// maxValues limits the properties in one change.
const maxValues = 256

// classes maps the server's classes to the client's, which have the nouns and the help.
var classes = map[schema.Class]*client.Class{ //nolint:exhaustive // the other classes have no route
	0: client.Clusters, schema.ClassNode: client.Nodes, schema.ClassGroup: client.Groups, schema.ClassResource: client.Resources,
	schema.ClassResourceType: client.Types, schema.ClassNetwork: client.Networks, schema.ClassNetInterface: client.Interfaces,
	schema.ClassGroupSet: client.GroupSets,
}

// typeNames maps the formats of properties to the types of the schema Property. All others are binary.
var typeNames = map[proplist.Syntax]string{ //nolint:exhaustive // see above
	proplist.SyntaxDWord: "number", proplist.SyntaxWord: "number", proplist.SyntaxLong: "number",
	proplist.SyntaxULarge: "bignumber", proplist.SyntaxLarge: "bignumber",
	proplist.SyntaxSZ: "string", proplist.SyntaxExpandSZ: "string", proplist.SyntaxExpandedSZ: "string",
	proplist.SyntaxMultiSZ: "strings", proplist.SyntaxFileTime: "time",
}

// propertyInfo is the schema Property.
type propertyInfo struct {
	Name      string   `json:"name"`
	Private   bool     `json:"private"`
	Type      string   `json:"type"`
	ReadOnly  bool     `json:"readOnly"`
	Required  bool     `json:"required,omitempty"`
	Concealed string   `json:"concealed,omitempty"`
	Value     any      `json:"value,omitempty"`
	Default   any      `json:"default,omitempty"`
	Min       *uint64  `json:"min,omitempty"`
	Max       *uint64  `json:"max,omitempty"`
	Unit      string   `json:"unit,omitempty"`
	Choices   []choice `json:"choices,omitempty"`
	Help      string   `json:"help,omitempty"`
	Warning   string   `json:"warning,omitempty"`

	syntax proplist.Syntax
}

type choice struct {
	Value uint64 `json:"value"`
	Name  string `json:"name"`
}

// newPropertyInfo describes a property. def is nil if no schema has it.
func newPropertyInfo(class *client.Class, kind string, p client.Property, def *property.Definition) propertyInfo {
	row := proptable.Lookup(class.Noun, kind, p.Name, p.Private)
	info := propertyInfo{Name: p.Name, Private: p.Private, Type: "binary", Help: row.Meaning, Warning: row.Warning(), syntax: p.Syntax}
	if name, ok := typeNames[p.Syntax]; ok {
		info.Type = name
	}
	info.Value = info.decode(p.Data)
	if def == nil {
		return info
	}
	info.Default = info.decode(def.Default)
	info.ReadOnly = def.ReadOnly || class == client.Resources && !p.Private && p.Name == schema.ValType
	if p.Syntax != proplist.SyntaxDWord {
		return info
	}
	info.Min, info.Max, info.Unit = new(def.Min), new(min(def.Max, math.MaxUint32)), proptable.UnitOf(p.Name, p.Private).Symbol
	for _, w := range proptable.Words(p.Name, p.Private) {
		info.Choices = append(info.Choices, choice{w.Value, w.Name})
	}
	return info
}

// decode returns data in the schema Value, or nil if there is none.
func (info *propertyInfo) decode(data []byte) any {
	p := client.Property{Syntax: info.syntax, Data: data}
	switch {
	case data == nil:
		return nil
	case info.Type == "bignumber":
		return p.Text()
	}
	return p.Value()
}

// definitions returns the schema of an object's properties in one scope, or nil.
func (c *call) definitions(o admin.Named, scope property.Scope) *property.Schema {
	switch {
	case scope == property.Common:
		return c.Schemas().Common(property.ClassName(o.Class))
	case o.Class == schema.ClassResource:
		return c.PrivateSchema(o.Type)
	case o.Class == schema.ClassGroup:
		return property.GroupGuards
	}
	return nil
}

// describe lists the properties that have values, and the other writable ones of defs, by name. kind
// is the resource type, if any.
func describe(class *client.Class, kind string, scope property.Scope, have []proplist.Property, defs *property.Schema) []propertyInfo {
	list, seen, private := []propertyInfo{}, map[*property.Definition]bool{}, scope == property.Private
	for _, p := range have {
		def, _ := defs.Find(p.Name)
		seen[def] = true
		v := p.Values[0]
		list = append(list, newPropertyInfo(class, kind, client.Property{Name: p.Name, Private: private, Syntax: v.Syntax, Data: v.Data}, def))
	}
	for _, p := range defs.Writable() {
		if def, _ := defs.Find(p.Name); !seen[def] {
			list = append(list, newPropertyInfo(class, kind, client.Property{Name: def.Name, Private: private, Syntax: def.Syntax}, def))
		}
	}
	slices.SortFunc(list, func(a, b propertyInfo) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return list
}

func (c *call) properties(o admin.Named, scope property.Scope) ([]propertyInfo, error) {
	have, err := c.AllProperties(o.Object, scope)
	return describe(classes[o.Class], typeName(o), scope, have, c.definitions(o, scope)), err
}

// typeName returns the name of a resource type, or of the type of a resource.
func typeName(o admin.Named) string {
	if o.Class == schema.ClassResourceType {
		return o.ID
	}
	return o.Type
}

// warnOfProperties notes, for the response, the properties of a change with no or an unexpected
// effect.
func (c *call) warnOfProperties(o admin.Named, scope property.Scope, list []proplist.Property) {
	for _, p := range list {
		warning := proptable.Lookup(classes[o.Class].Noun, typeName(o), p.Name, scope == property.Private).Warning()
		if warning != "" && len(p.Values[0].Data) > 0 && !slices.Contains(c.warnings, warning) {
			c.warnings = append(c.warnings, warning)
		}
		c.warnings = append(c.warnings, units.Warnings(typeName(o), p.Name, registry.DecodeSZ(p.Values[0].Data))...)
	}
}

// markRequired marks the private properties without which a resource cannot come online.
func (c *call) markRequired(list []propertyInfo, resourceType string) {
	info, _ := c.s.cfg.Engine.FindType(resourceType) // only other nodes may have the type
	for _, p := range info.Properties {
		if i := slices.IndexFunc(list, func(x propertyInfo) bool { return registry.SameName(x.Name, p.Name) }); i >= 0 {
			list[i].Required = p.Required
		}
	}
}

// markConcealed marks the private properties whose real values the caller does not get.
func (c *call) markConcealed(list []propertyInfo, o admin.Named) error {
	concealed, err := c.Concealed(o.Object)
	for _, p := range concealed {
		for i := range list {
			if p.Private && (p.Name == "" || registry.SameName(list[i].Name, p.Name)) {
				list[i].Concealed = string(p.Reason)
			}
		}
	}
	return err
}

func getProperties(c *call, o admin.Named) (any, error) {
	common, err := c.properties(o, property.Common)
	if err != nil {
		return nil, err
	}
	private, err := c.properties(o, property.Private)
	if o.Class == schema.ClassResource && err == nil {
		c.markRequired(private, o.Type)
		err = c.markConcealed(private, o)
	}
	return append(common, private...), err
}

func getParameters(c *call, kind admin.Named) (any, error) {
	list := describe(client.Resources, kind.ID, property.Private, nil, c.PrivateSchema(kind.ID))
	c.markRequired(list, kind.ID)
	return list, nil
}

// values is the schema Values.
type values map[string]any

func setProperties(c *call, o admin.Named) (any, error) {
	var in struct{ Common, Private values }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if len(in.Common)+len(in.Private) == 0 {
		return nil, invalid("the body needs common or private properties")
	}
	common, err := c.propertyList(o, property.Common, in.Common)
	if err != nil {
		return nil, err
	}
	c.rereadIfUnknown(o.Type, in.Private)
	private, err := c.propertyList(o, property.Private, in.Private)
	if err != nil {
		return nil, err
	}
	err = c.ChangeProperties(o.Object, common, private)
	c.warnings = append(c.warnings, c.Warnings()...)
	return outcomeOf(err)
}

// rereadIfUnknown reads the description of a resource type again if it lacks one of the properties.
func (c *call) rereadIfUnknown(resourceType string, private values) {
	defined := c.PrivateSchema(resourceType)
	for name := range private {
		if _, found := defined.Find(name); defined != nil && !found && !strings.Contains(name, ":") {
			_ = c.RereadType(resourceType) // without the access for that, the change is refused too
			return
		}
	}
}

// propertyList converts values to properties of an object.
func (c *call) propertyList(o admin.Named, scope property.Scope, in values) ([]proplist.Property, error) {
	if len(in) == 0 {
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(in)) { // not the values, which may be secret
		c.mention(name)
	}
	known, err := c.properties(o, scope)
	if err != nil {
		return nil, err
	}
	list, err := in.typed(scope, known)
	c.warnOfProperties(o, scope, list)
	return list, err
}

// typed converts the values to the types of the known properties.
func (in values) typed(scope property.Scope, known []propertyInfo) ([]proplist.Property, error) {
	if len(in) > maxValues {
		return nil, invalid("at most %d properties can be set at once", maxValues)
	}
	var list []proplist.Property
	for _, name := range slices.Sorted(maps.Keys(in)) {
		p, failed := findProperty(known, scope, name)
		if failed == nil {
			failed = setValue(p, in[name])
		}
		if failed != nil {
			return nil, failed
		}
		list = append(list, proplist.One(p.Name, p.Syntax, p.Data))
	}
	return list, nil
}

// findProperty returns a writable property without a value. NAME:TYPE is a new private property.
func findProperty(known []propertyInfo, scope property.Scope, name string) (*client.Property, error) {
	if i := slices.IndexFunc(known, func(p propertyInfo) bool { return registry.SameName(p.Name, name) }); i >= 0 {
		if known[i].ReadOnly {
			return nil, invalid("%s is read-only", known[i].Name)
		}
		return &client.Property{Name: known[i].Name, Syntax: known[i].syntax}, nil
	}
	if scope == property.Common {
		return nil, invalid("there is no common property %.100q", name)
	}
	i := strings.LastIndexByte(name, ':')
	if i <= 0 || strings.ContainsRune(name, 0) {
		return nil, invalid("there is no private property %.100q; to add one, name its type, as in NAME:string", name)
	}
	syntax, err := client.SyntaxOf(name[i+1:])
	if err != nil {
		return nil, invalid("%.300s", err.Error())
	}
	return &client.Property{Name: name[:i], Syntax: syntax}, nil
}

// setValue stores a value of the schema Value in p.
func setValue(p *client.Property, v any) error {
	items, isList := v.([]any)
	if !isList {
		items = []any{v}
	}
	texts := make([]string, len(items))
	for i, item := range items {
		switch item := item.(type) {
		case string:
			texts[i] = item
		case json.Number:
			texts[i] = item.String()
		default:
			return invalid("%.100s takes a number, a string or a list of strings", p.Name)
		}
		if strings.ContainsRune(texts[i], 0) {
			return invalid("%.100s cannot contain the character NUL", p.Name)
		}
	}
	var err error
	if isList {
		err = p.SetList(texts)
	} else {
		err = p.SetText(texts[0])
	}
	if err != nil {
		return invalid("%.300s", err.Error())
	}
	return nil
}
