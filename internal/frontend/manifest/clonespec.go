package manifest

import (
	"strconv"

	"clusd/internal/api/clones"
	"clusd/internal/api/restypes"
	"clusd/internal/text/yamltext"
)

const cloneNoun = "clone"

type cloneSpec struct {
	object
	Type        string   `json:"type"`
	Promotable  bool     `json:"promotable,omitempty"`
	PromotedMax uint32   `json:"promotedMax,omitempty,string"` // 0 is the default of 1
	Notify      *bool    `json:"notify,omitempty"`
	Nodes       []string `json:"nodes,omitempty"`

	NeedsClones []string `json:"needsClones,omitempty"`

	NeedsAttributes []string `json:"needsAttributes,omitempty"`

	PromoteByScore *bool `json:"promoteByScore,omitempty"`

	Properties map[string]value `json:"properties,omitempty"`
	State      string           `json:"state,omitempty"`

	unpromotable bool // the file says promotable: false
}

func cloneFields() []field[cloneSpec] {
	return []field[cloneSpec]{
		{"name", "required", func(d *decoder, f yamltext.Field, c *cloneSpec) { c.Name = d.text(f) }},
		{"type", "required; the resource type of its instances", func(d *decoder, f yamltext.Field, c *cloneSpec) { c.Type = d.text(f) }},
		{"promotable", "true if an instance is promoted to primary; fixed once created", func(d *decoder, f yamltext.Field, c *cloneSpec) {
			c.Promotable = d.choice(f, "true", "false") == "true"
			c.unpromotable = !c.Promotable
		}},
		{"promotedMax", "number of primaries, by default 1; fixed once created", func(d *decoder, f yamltext.Field, c *cloneSpec) {
			n, err := strconv.ParseUint(d.text(f), 10, 32)
			if c.PromotedMax = uint32(n); err != nil || n < 1 || n > clones.MaxPromoted {
				d.errorf(f.Line, "promotedMax %q: allowed: 1 to %d", f.Value.Text, clones.MaxPromoted)
			}
		}},
		{"notify", "true tells the instances of each other; the default if promotable", func(d *decoder, f yamltext.Field, c *cloneSpec) {
			c.Notify = new(d.choice(f, "true", "false") == "true")
		}},
		{"nodes", "list of the nodes that run an instance; [] is all", func(d *decoder, f yamltext.Field, c *cloneSpec) { c.Nodes = d.texts(f) }},
		{"needsClones", "list of clones whose instance must be online on the same node", func(d *decoder, f yamltext.Field, c *cloneSpec) { c.NeedsClones = d.texts(f) }},
		{"needsAttributes", "list of conditions that the node of an instance must meet", func(d *decoder, f yamltext.Field, c *cloneSpec) { c.NeedsAttributes = d.texts(f) }},
		{"promoteByScore", "true also promotes an instance that was away, on its score alone", func(d *decoder, f yamltext.Field, c *cloneSpec) {
			c.PromoteByScore = new(d.choice(f, "true", "false") == "true")
		}},
		{"properties", propertiesSummary, func(d *decoder, f yamltext.Field, c *cloneSpec) { c.Properties = d.properties(f) }},
		{"state", "online or offline", func(d *decoder, f yamltext.Field, c *cloneSpec) { c.State = d.state(f) }},
	}
}

func decodeClones(d *decoder, f yamltext.Field, m *Manifest) {
	d.declares = true
	for _, n := range d.list(f) {
		c := &cloneSpec{object: object{noun: cloneNoun, file: d.file, line: n.Line}}
		m.Clones = append(m.Clones, decodeFields(d, n, "a clone", cloneFields(), c))
		c.Promotable = c.Promotable || restypes.Find(c.Type).OnlyClone
	}
}

func (c *cloneSpec) check(p *problems) {
	if err := clones.CheckName(c.Name); err != nil && c.Name != "" {
		p.of(&c.object, "%v", err)
	}
	if c.Type == "" {
		p.of(&c.object, "it has no type")
	}
	if c.unpromotable && restypes.Find(c.Type).OnlyClone {
		p.of(&c.object, "a clone of type %s always has a primary: leave promotable out", restypes.Find(c.Type).Type)
	}
	if restypes.Find(c.Type).ReplicatesDisk && c.Nodes != nil && len(c.Nodes) != 2 {
		p.of(&c.object, "a replicated disk runs on the two nodes of its copies: name those, or leave nodes out")
	}
	if c.PromotedMax != 0 && !c.Promotable {
		p.of(&c.object, "promotedMax needs promotable: true")
	}
}
