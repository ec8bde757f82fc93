package manifest

// refuseUnsupported reports the keys that a manifest can hold but a plan cannot carry out.
func (p *planner) refuseUnsupported(m *Manifest) {
	refuse := func(o *object, key string, used bool) {
		if used {
			p.of(o, "this version cannot apply %s: remove the key", key)
		}
	}
	for _, g := range m.Groups {

		refuse(&g.object, "needsAttributes", g.NeedsAttributes != nil)
		refuse(&g.object, "prefersAttributes", g.PrefersAttributes != nil)
	}
	for _, c := range m.Clones {
		refuse(&c.object, "needsAttributes", c.NeedsAttributes != nil)
	}
	for _, n := range m.Nodes {
		refuse(&n.object, "attributes", n.Attributes != nil)
	}
}
