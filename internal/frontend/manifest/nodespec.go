package manifest

import "clusd/internal/text/yamltext"

// nodeSpec declares the settings of a node that is a member of the cluster.
type nodeSpec struct {
	object
	Attributes map[string]string `json:"attributes,omitempty"`
}

func nodeFields() []field[nodeSpec] {
	return []field[nodeSpec]{
		{"name", "required; a node of the cluster", func(d *decoder, f yamltext.Field, n *nodeSpec) { n.Name = d.text(f) }},
		{"attributes", "mapping of NAME to a value", func(d *decoder, f yamltext.Field, n *nodeSpec) {
			if f.Value.Kind != yamltext.Mapping {
				d.errorf(f.Line, "attributes takes a mapping, such as {site: a}")
			}
			n.Attributes = make(map[string]string, len(f.Value.Fields))
			for _, a := range f.Value.Fields {
				n.Attributes[a.Key] = d.text(a)
			}
		}},
	}
}

func decodeNodes(d *decoder, f yamltext.Field, m *Manifest) {
	d.declares = true
	for _, item := range d.list(f) {
		n := &nodeSpec{object: object{noun: "node", file: d.file, line: item.Line}}
		m.Nodes = append(m.Nodes, decodeFields(d, item, "a node", nodeFields(), n))
	}
}
