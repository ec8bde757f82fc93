package manifest

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/attribute"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// This file plans, exports and restores node attributes, and the keys needsAttributes and
// prefersAttributes. For a group, those keys stand for private properties.

// conditionLists returns the lists of a group by the names of their properties.
func (g *groupSpec) conditionLists() map[string]*[]string {
	return map[string]*[]string{attribute.NeedsProperty: &g.NeedsAttributes, attribute.PrefersProperty: &g.PrefersAttributes}
}

// withConditions returns the properties of a group together with its declared conditions.
func (p *planner) withConditions(g *groupSpec, properties map[string]value) map[string]value {
	lists := g.conditionLists()
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		list := *lists[name]
		if list == nil {
			continue
		}
		all := map[string]value{name: {items: list, reset: len(list) == 0}}
		for key, v := range properties {
			if bare, _, _ := ops.CutType(key); fold(bare) == fold(name) {
				p.of(&g.object, "it has both a key and a property for %s: remove the property", name)
			} else {
				all[key] = v
			}
		}
		properties = all
	}
	return properties
}

// declareConditions replaces the exported properties that hold conditions with their keys.
func (g *groupSpec) declareConditions(stored []bulk.Property) {
	for _, p := range fromBulk(stored) {
		for name, list := range g.conditionLists() {
			if p.Private && fold(p.Name) == fold(name) && len(p.List()) > 0 {
				*list = p.List()
				delete(g.Properties, p.Name+":"+p.Kind())
			}
		}
	}
}

// attributes plans the attributes of nodes. They are set first, so that no new condition lacks them.
func (p *planner) attributes(m *Manifest) {
	conditional := slices.ContainsFunc(m.Groups, func(g *groupSpec) bool { return len(g.NeedsAttributes)+len(g.PrefersAttributes) > 0 }) ||
		slices.ContainsFunc(m.Clones, func(c *cloneSpec) bool { return len(c.NeedsAttributes) > 0 })
	if !conditional && len(m.Nodes) == 0 {
		return
	}
	// This fails on a server that would ignore the conditions.
	now := read(&p.failure, func() ([]attribute.Node, error) { return ops.Attributes(p.c) })
	for _, n := range m.Nodes {
		if names := p.nodes(&n.object, []string{n.Name}); len(names) == 1 {
			p.nodeAttributes(n, lastingOf(now, names[0]))
		}
	}
}

func (p *planner) nodeAttributes(n *nodeSpec, have map[string]string) {
	change := attribute.Change{Node: n.Name, Lifetime: attribute.Forever, Values: map[string]*string{}}
	var shown []string
	seen := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(n.Attributes)) {
		want := n.Attributes[name]
		if err := cmp.Or(attribute.ValidateName(name), attribute.Validate(name, &want)); err != nil {
			p.of(&n.object, "%v", err)
		}
		if seen[fold(name)] {
			p.of(&n.object, "attribute %s is set twice", name)
		}
		seen[fold(name)] = true
		if old, has := have[fold(name)]; !has || old != want {
			change.Values[name], shown = &want, append(shown, name+"="+want)
		}
	}
	if len(shown) > 0 {
		p.add(phaseRelease, newStep("update", client.Nodes, n.Name, func(c *client.Client) error {
			_, err := ops.ChangeAttributes(c, change)
			return err
		}, "set attributes of %s %q: %s", strings.Join(shown, " ")))
	}
}

// checksFirst returns the clones with the connectivity checks in front. Before its check exists, a
// condition would stop a running clone.
func checksFirst(list []*cloneSpec) []*cloneSpec {
	isCheck := func(c *cloneSpec) bool { return fold(c.Type) == fold(attribute.CheckType) }
	return slices.Concat(slices.DeleteFunc(slices.Clone(list), func(c *cloneSpec) bool { return !isCheck(c) }), slices.DeleteFunc(slices.Clone(list), isCheck))
}

// lastingOf returns the lasting attributes of a node in a list.
func lastingOf(list []attribute.Node, node string) map[string]string {
	if at := slices.IndexFunc(list, func(n attribute.Node) bool { return fold(n.Name) == fold(node) }); at >= 0 {
		return list[at].Forever
	}
	return nil
}

// readAttributes returns no attributes for a server that has none to offer.
func readAttributes(c *client.Client) ([]attribute.Node, error) {
	list, err := ops.Attributes(c)
	if errors.Is(err, ops.ErrNoAttributes) {
		return nil, nil
	}
	return list, err
}

// settingsAmong returns the lasting attributes that are settings. It leaves out those in which the
// agent of a promotable clone records its state: written back later, they could promote old data.
func settingsAmong(attributes map[string]string, all []clones.Clone) map[string]string {
	kept := maps.Clone(attributes)
	maps.DeleteFunc(kept, func(name, _ string) bool {
		return attribute.ValidateName(name) != nil || strings.HasPrefix(name, "master-") || slices.ContainsFunc(all, func(c clones.Clone) bool {
			return c.Promotable && (strings.HasPrefix(name, fold(c.Name)+"-") || strings.HasPrefix(name, fold(c.Name)+"_"))
		})
	})
	return kept
}

// declareNodes declares the nodes that have attributes which are settings.
func (m *Manifest) declareNodes(nodes []attribute.Node, all []clones.Clone) {
	for _, n := range nodes {
		if kept := settingsAmong(n.Forever, all); len(kept) > 0 {
			m.Nodes = append(m.Nodes, &nodeSpec{object: object{Name: n.Name, noun: "node"}, Attributes: kept})
		}
	}
}

// readAttributes reads the lasting attributes of the saved nodes.
func (r *registryReader) readAttributes() {
	for _, node := range r.nodeKeys.keys {
		n, k := attribute.Node{Name: node.Name, Forever: map[string]string{}}, r.open(node.subKey("Attributes"), node.Ref)
		for _, v := range k.key.Values[:min(len(k.key.Values), attribute.MaxPerNode)] {
			n.Forever[fold(v.Name)] = k.text(v.Name)
		}
		r.attributes = append(r.attributes, n)
	}
}

// declareNodes restores the attributes of the nodes that are still in the cluster.
func (r *restorer) declareNodes() {
	r.manifest.declareNodes(slices.DeleteFunc(slices.Clone(r.saved.attributes), func(n attribute.Node) bool {
		return !setOf(r.now.nodes, fold)[fold(n.Name)]
	}), r.saved.clones)
}

// attributeSettings returns the attributes of a node for a comparison.
func (c *configuration) attributeSettings(node string) map[string]string {
	var words []string
	for name, text := range settingsAmong(lastingOf(c.attributes, node), c.clones) {
		words = append(words, name+"="+text)
	}
	return map[string]string{"attributes": strings.Join(slices.Sorted(slices.Values(words)), ", ")}
}
