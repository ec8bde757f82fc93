package ops

import (
	"slices"
	"strings"

	"clusd/internal/api/names"
	"clusd/internal/api/proptable"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// ValueOf returns the text of the named property, or "" if it is not in list.
func ValueOf(list []client.Property, name string) string {
	for i := range list {
		if names.Equal(list[i].Name, name) {
			return list[i].Text()
		}
	}
	return ""
}

// Formats returns the names and types of the properties that an object's class or type defines.
func Formats(o *client.Object) ([]client.Property, error) {
	formats, err := o.Formats()
	if o.Class == client.Groups {
		formats = append(formats, privateGroupFormats()...)
	}
	if o.Class == client.GroupSets {
		formats = GroupSetFormats()
	}
	return formats, err
}

// GroupFormats returns the formats that all groups share. It asks the given group, and omits the
// private properties that only this group has.
func GroupFormats(group *client.Object) ([]client.Property, error) {
	formats, err := group.Formats()
	return append(slices.DeleteFunc(formats, func(p client.Property) bool { return p.Private }), privateGroupFormats()...), err
}

// privateGroupFormats returns the private properties of groups, which the server lists only when
// they are set.
func privateGroupFormats() []client.Property { return tableFormats("group", proptable.Private) }

// GroupSetFormats returns the writable properties of group sets. The protocol has no control code
// that lists them.
func GroupSetFormats() []client.Property { return tableFormats("groupset", "") }

func tableFormats(class, kind string) (formats []client.Property) {
	for _, r := range proptable.Of(class, kind) {
		if r.Mode != proptable.ReadOnly {
			formats = append(formats, client.Property{Name: r.Name, Private: kind != "", Syntax: r.Syntax})
		}
	}
	return formats
}

// KnownProperties returns the properties that an object has, and the additional ones that its class
// or type defines.
func KnownProperties(o *client.Object) (have, known []client.Property, err error) {
	if have, err = o.Properties(); err != nil {
		return nil, nil, err
	}
	formats, err := Formats(o)
	for _, f := range formats {
		if !slices.ContainsFunc(have, func(p client.Property) bool { return names.Equal(p.Name, f.Name) }) {
			known = append(known, f)
		}
	}
	return have, known, err
}

// Setting assigns a value to a property. Name may end in ":TYPE".
type Setting struct{ Name, Value string }

// ParseProperties parses NAME=VALUE arguments according to the types of the object's properties. It
// also returns the object's current properties.
func ParseProperties(o *client.Object, args []string) (list, have []client.Property, err error) {
	settings, err := parseSettings(args)
	if err != nil {
		return nil, nil, err
	}
	return TypedProperties(o, settings)
}

// TypedProperties is like ParseProperties, but takes names and values separately.
func TypedProperties(o *client.Object, settings []Setting) (list, have []client.Property, err error) {
	have, known, err := KnownProperties(o)
	if err != nil {
		return nil, nil, err
	}
	list, err = typed(settings, append(have, known...), o.RereadFormats)
	return list, have, err
}

func parseSettings(args []string) (settings []Setting, err error) {
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok || name == "" {
			return nil, exit.Usagef("%q is not PROPERTY=VALUE", arg)
		}
		settings = append(settings, Setting{name, value})
	}
	return settings, nil
}

// typed parses the values of settings according to the types of the known properties. It calls
// reread before it refuses a name.
func typed(settings []Setting, known []client.Property, reread func() []client.Property) (list []client.Property, err error) {
	for _, s := range settings {
		if LacksProperty(known, s.Name) {
			known = slices.Concat(known, reread())
		}
		p, failed := FindProperty(s.Name, known)
		if failed != nil {
			return nil, failed
		}
		if err = p.SetText(s.Value); err != nil {
			return nil, exit.With(exit.Usage, err)
		}
		list = append(list, *p)
	}
	return list, nil
}

// SetProperties sets properties from NAME=VALUE arguments.
func SetProperties(o *client.Object, args []string) error {
	list, _, err := ParseProperties(o, args)
	if err != nil {
		return err
	}
	return o.SetProperties(list)
}

// CutType splits "NAME:TYPE" at the last colon, because the name may contain colons too.
func CutType(name string) (bare, kind string, typed bool) {
	i := strings.LastIndexByte(name, ':')
	if i < 0 {
		return name, "", false
	}
	return name[:i], name[i+1:], true
}

// LacksProperty reports whether one of the names has no type, and is not among the known properties.
func LacksProperty(known []client.Property, wanted ...string) bool {
	return slices.ContainsFunc(wanted, func(name string) bool {
		return !strings.Contains(name, ":") && !slices.ContainsFunc(known, func(p client.Property) bool { return names.Equal(p.Name, name) })
	})
}

// FindProperty returns an empty writable property with the name and type of its entry in have. For
// "NAME:TYPE" it returns a new private property.
func FindProperty(name string, have []client.Property) (*client.Property, error) {
	var known []string
	readOnly := ""
	for _, p := range have {
		if names.Equal(p.Name, name) {
			if p.ReadOnly { // a type may have a writable one with the same name, such as Name of a Network Name
				readOnly = p.Name
				continue
			}
			return &client.Property{Name: p.Name, Private: p.Private, Syntax: p.Syntax}, nil
		}
		known = append(known, p.Name)
	}
	if readOnly != "" {
		return nil, exit.Usagef("%s is read-only", readOnly)
	}
	bare, kind, typed := CutType(name)
	if !typed {
		return nil, exit.Usagef("there is no property %s%s; to add one name its type, as in %s:string=VALUE", name, similar(name, known), name)
	}
	syntax, err := client.SyntaxOf(kind)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	return &client.Property{Name: bare, Private: true, Syntax: syntax}, nil
}

// similar suggests the names that contain name or are contained in it.
func similar(name string, names []string) string {
	var like []string
	name = strings.ToLower(name)
	for _, n := range names {
		if l := strings.ToLower(n); (strings.Contains(l, name) || strings.Contains(name, l)) && !slices.Contains(like, n) {
			like = append(like, n)
		}
	}
	if len(like) == 0 || len(like) > 5 {
		return ""
	}
	return " (did you mean " + strings.Join(like, ", ") + "?)"
}
