package manifest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/text/yamltext"
)

// field is a key of the mapping that declares a T.
type field[T any] struct {
	key, summary string
	decode       func(d *decoder, f yamltext.Field, into *T)
}

func manifestFields() []field[Manifest] {
	return []field[Manifest]{
		{"groups", "list of groups", func(d *decoder, f yamltext.Field, m *Manifest) {
			d.declares = true
			for _, n := range d.list(f) {
				g := &groupSpec{object: object{noun: "group", file: d.file, line: n.Line}}
				m.Groups = append(m.Groups, decodeFields(d, n, "a group", groupFields(), g))
			}
		}},
		{"groupSets", "list of group sets", func(d *decoder, f yamltext.Field, m *Manifest) {
			d.declares = true
			for _, n := range d.list(f) {
				s := &setSpec{object: object{noun: "group set", file: d.file, line: n.Line}}
				m.Sets = append(m.Sets, decodeFields(d, n, "a group set", setFields(), s))
			}
		}},
		{"clones", "list of clones", decodeClones},
		{"nodes", "list of nodes with their attributes", decodeNodes},
		{"affinityRules", "list of affinity rules", decodeRules},
		{"faultDomains", "list of fault domains", decodeDomains},
	}
}

const propertiesSummary = "mapping of NAME or NAME:TYPE to a value, a list or {secretFile: PATH}"

func groupFields() []field[groupSpec] {
	return []field[groupSpec]{
		{"name", "required", func(d *decoder, f yamltext.Field, g *groupSpec) { g.Name = d.text(f) }},
		{"type", "number, such as 111 for a virtual machine; fixed once created", func(d *decoder, f yamltext.Field, g *groupSpec) {
			text := d.text(f)
			n, err := strconv.ParseUint(text, 10, 32)
			if g.Type = uint32(n); err != nil && text != "" {
				d.errorf(f.Line, "type %q: allowed: a number, such as 111 for a virtual machine", text)
			}
		}},
		{"properties", propertiesSummary, func(d *decoder, f yamltext.Field, g *groupSpec) { g.Properties = d.properties(f) }},
		{"preferredOwners", "list of nodes, best first", func(d *decoder, f yamltext.Field, g *groupSpec) { g.PreferredOwners = d.texts(f) }},
		{"dependsOn", "list of groups that start first", func(d *decoder, f yamltext.Field, g *groupSpec) { g.DependsOn = d.texts(f) }},
		{"dependsOnSet", "group set that starts first", func(d *decoder, f yamltext.Field, g *groupSpec) { g.DependsOnSet = new(d.text(f)) }},
		{"needsClones", "list of clones whose instance must be online on its node", func(d *decoder, f yamltext.Field, g *groupSpec) { g.NeedsClones = d.texts(f) }},
		{"follows", "list of groups or roles that must be online on its node", func(d *decoder, f yamltext.Field, g *groupSpec) { g.Follows = d.texts(f) }},
		{"needsAttributes", "list of conditions that its node must meet", func(d *decoder, f yamltext.Field, g *groupSpec) { g.NeedsAttributes = d.texts(f) }},
		{"prefersAttributes", "list of conditions that its node should meet, most important first", func(d *decoder, f yamltext.Field, g *groupSpec) {
			g.PrefersAttributes = d.texts(f)
		}},
		{"waitForPowerOff", "true: after the loss of its node, it waits until that node is off or back", func(d *decoder, f yamltext.Field, g *groupSpec) {
			g.WaitForPowerOff = new(d.choice(f, "true", "false") == "true")
		}},
		{"resources", "list of resources", func(d *decoder, f yamltext.Field, g *groupSpec) {
			for _, n := range d.list(f) {
				r := &resourceSpec{object: object{noun: "resource", file: d.file, line: n.Line}}
				g.Resources = append(g.Resources, decodeFields(d, n, "a resource", resourceFields(), r))
			}
		}},
		{"state", "online or offline", func(d *decoder, f yamltext.Field, g *groupSpec) { g.State = d.state(f) }},
	}
}

func resourceFields() []field[resourceSpec] {
	return []field[resourceSpec]{
		{"name", "required; unique in the cluster", func(d *decoder, f yamltext.Field, r *resourceSpec) { r.Name = d.text(f) }},
		{"type", "required; see clusctl type list", func(d *decoder, f yamltext.Field, r *resourceSpec) { r.Type = d.text(f) }},
		{"properties", propertiesSummary, func(d *decoder, f yamltext.Field, r *resourceSpec) { r.Properties = d.properties(f) }},
		{"possibleOwners", "list of the nodes that may run it", func(d *decoder, f yamltext.Field, r *resourceSpec) { r.PossibleOwners = d.texts(f) }},
		{"dependsOn", `list of resources, or an expression such as "[a] or [b]"`, func(d *decoder, f yamltext.Field, r *resourceSpec) {
			r.DependsOn = new(d.expression(f))
		}},
		{"checkpoints", "list of files and directories that move with it", func(d *decoder, f yamltext.Field, r *resourceSpec) { r.Checkpoints = d.texts(f) }},
		{"state", "offline keeps it offline in an online group", func(d *decoder, f yamltext.Field, r *resourceSpec) { r.State = d.state(f) }},
	}
}

func setFields() []field[setSpec] {
	return []field[setSpec]{
		{"name", "required", func(d *decoder, f yamltext.Field, s *setSpec) { s.Name = d.text(f) }},
		{"properties", "mapping of NAME to a value, such as IsGlobal: 1", func(d *decoder, f yamltext.Field, s *setSpec) { s.Properties = d.properties(f) }},
		{"groups", "list of all its groups", func(d *decoder, f yamltext.Field, s *setSpec) { s.Groups = d.texts(f) }},
		{"dependsOn", "list of group sets that start first", func(d *decoder, f yamltext.Field, s *setSpec) { s.DependsOn = d.texts(f) }},
	}
}

// Reference returns a table of all keys, for the help of apply.
func Reference() string {
	return reference("the file", manifestFields()) + reference("a group", groupFields()) +
		reference("a resource", resourceFields()) + reference("a group set", setFields()) + reference("a clone", cloneFields()) +
		reference("a node", nodeFields()) + reference("an affinity rule", ruleFields()) + reference("a fault domain", domainFields())
}

func reference[T any](what string, fields []field[T]) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\nKeys of %s:\n\n", what)
	for _, f := range fields {
		fmt.Fprintf(&b, "    %-17s %s\n", f.key, f.summary)
	}
	return b.String()
}

// decoder converts YAML nodes to a Manifest. It continues after a problem, to report them all.
type decoder struct {
	problems
	file     string
	local    bool // secrets may come from the files and the environment of this process
	declares bool // the file has a list of objects, which may be empty
}

func (d *decoder) errorf(line int, format string, args ...any) { d.add(d.file, line, format, args...) }

// decodeFields decodes a mapping and returns into. A key without a value counts as absent.
func decodeFields[T any](d *decoder, n *yamltext.Node, what string, fields []field[T], into *T) *T {
	keys := func() string {
		list := make([]string, len(fields))
		for i, f := range fields {
			list[i] = f.key
		}
		return strings.Join(list, ", ")
	}
	if n.Kind != yamltext.Mapping {
		d.errorf(n.Line, "%s must be a mapping with the keys %s", what, keys())
	}
	for _, f := range n.Fields {
		switch i := slices.IndexFunc(fields, func(known field[T]) bool { return known.key == f.Key }); {
		case i < 0:
			d.errorf(f.Line, "unknown field %q of %s; allowed: %s", f.Key, what, keys())
		case f.Value.Kind != yamltext.Null:
			fields[i].decode(d, f, into)
		}
	}
	return into
}

func (d *decoder) text(f yamltext.Field) string {
	if f.Value.Kind != yamltext.Scalar {
		d.errorf(f.Line, "%s takes one value; put a value that starts with [ or { in quotes", f.Key)
	}
	return f.Value.Text
}

// texts decodes a list of names. One name is a list of one, and "" is an empty list.
func (d *decoder) texts(f yamltext.Field) []string {
	list, ok := f.Value.Texts()
	switch {
	case f.Value.Kind == yamltext.Scalar && f.Value.Text == "":
		return []string{}
	case !ok || slices.Contains(list, ""):
		d.errorf(f.Line, "%s takes a list of names, such as [a, b]", f.Key)
	}
	return list
}

func (d *decoder) list(f yamltext.Field) []*yamltext.Node {
	if f.Value.Kind != yamltext.List {
		d.errorf(f.Line, `%s takes a list: start each item with "- "`, f.Key)
	}
	return f.Value.Items
}

func (d *decoder) state(f yamltext.Field) string {
	state := strings.ToLower(d.text(f))
	if state != online && state != offline && state != "" {
		d.errorf(f.Line, "state %q: allowed: online, offline", f.Value.Text)
	}
	return state
}

func (d *decoder) properties(f yamltext.Field) map[string]value {
	if f.Value.Kind != yamltext.Mapping {
		d.errorf(f.Line, "properties takes a mapping, such as {Description: the shop}")
	}
	all := make(map[string]value, len(f.Value.Fields))
	for _, p := range f.Value.Fields {
		switch items, ok := p.Value.Texts(); {
		case p.Value.Kind == yamltext.Mapping:
			key, v := d.secret(p)
			all[key] = v
		case !ok:
			d.errorf(p.Line, "property %q takes a value or a list of values; put a value that starts with { in quotes", p.Key)
		case p.Value.Kind == yamltext.List:
			all[p.Key] = value{items: items}
		default:
			all[p.Key] = value{text: strings.Join(items, "")}
		}
	}
	return all
}

// expression decodes the dependencies of a resource: an expression, one name, or a list. The
// resource needs all items of the list. An item that is itself a list names alternatives.
func (d *decoder) expression(f yamltext.Field) string {
	if f.Value.Kind != yamltext.List {
		text := d.text(f)
		if strings.TrimSpace(text) == "" || strings.Contains(text, "[") {
			return text
		}
		return "[" + text + "]"
	}
	var sets [][]string
	for _, item := range f.Value.Items {
		names, ok := item.Texts()
		if !ok || len(names) == 0 {
			d.errorf(item.Line, "dependsOn takes a list of resources, such as [a, b]")
		}
		sets = append(sets, names)
	}
	return formatExpression(sets)
}
