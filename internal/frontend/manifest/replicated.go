package manifest

import (
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// This file has what is special about a replicated disk, whose nodes follow from its devices.

// devicesIn returns the entries of the property Devices of a replicated disk, or nil.
func devicesIn(kind string, list []bulk.Property) []string {
	for _, p := range fromBulk(list) {
		if drbd.IsType(kind) && p.Private && fold(p.Name) == fold(drbd.PropDevices) {
			return p.List()
		}
	}
	return nil
}

// sameDevices reports whether two lists of properties name the same copies of a disk, in any order.
func sameDevices(kind string, a, b []bulk.Property) bool {
	return drbd.SameDevices(devicesIn(kind, a), devicesIn(kind, b))
}

// nodesOfCopies returns the nodes on which a change puts the copies of a disk, or else otherwise.
func nodesOfCopies(kind string, change *clones.Change, otherwise []string) []string {
	if copies, none := drbd.ParseDevices(devicesIn(kind, change.Properties)); none == nil {
		return []string{copies[0].Node, copies[1].Node}
	}
	return otherwise
}

// placeNewDisks makes each new disk start where the group of its role runs, so that the group need
// not follow the data. The new disks of another group all start where its first one does. The
// cluster starts a disk on the first node of Devices.
func (p *planner) placeNewDisks(m *Manifest, now []clones.Clone) {
	firstNodes := map[*groupSpec]string{}
	for _, spec := range m.Clones {
		key, copies := declaredCopies(spec)
		g := m.groupOfRole(spec.Name)
		if key == "" || g == nil || clones.Find(now, spec.Name) != nil {
			continue
		}
		running := p.runningPart(g)
		if running != nil {
			firstNodes[g] = running.Owner
		} else if firstNodes[g] == "" {
			firstNodes[g] = copies[0].Node
		}
		switch at := slices.IndexFunc(copies[:], func(c drbd.Placement) bool { return fold(c.Node) == fold(firstNodes[g]) }); {
		case at > 0:
			spec.Properties[key] = value{items: []string{copies[1].String(), copies[0].String()}}
		case at < 0 && running != nil && !p.restores:
			p.of(&spec.object, "group %q runs on %s, which gets no copy: first run clusctl group move %[1]q %[3]s",
				running.Name, running.Owner, copies[0].Node)
		}
	}
}

// declaredCopies returns the key of the property Devices of a replicated disk, and its copies. The
// key is "" if that property is missing or invalid, which the server reports.
func declaredCopies(spec *cloneSpec) (key string, copies [2]drbd.Placement) {
	for key, v := range spec.Properties {
		if name, _, _ := ops.CutType(key); !drbd.IsType(spec.Type) || fold(name) != fold(drbd.PropDevices) {
			continue
		}
		list := client.Property{Syntax: proplist.SyntaxMultiSZ}
		if v.items == nil && list.SetText(v.text) == nil {
			v.items = list.List()
		}
		if parsed, invalid := drbd.ParseDevices(v.items); invalid == nil {
			return key, parsed
		}
	}
	return "", copies
}

// groupOfRole returns the group that has the primary role of a clone, or nil.
func (m *Manifest) groupOfRole(clone string) *groupSpec {
	for _, g := range m.Groups {
		if slices.ContainsFunc(g.Resources, func(r *resourceSpec) bool { return fold(r.promotes()) == fold(clone) }) {
			return g
		}
	}
	return nil
}

// runningPart returns the present state of a group that runs and is not to stop, or nil. For a new
// group, that is the group from which a running resource joins it.
func (p *planner) runningPart(g *groupSpec) *bulk.Group {
	if g.State == offline {
		return nil
	}
	if have := p.now.groups[fold(g.Name)]; have != nil && have.State != groupOffline {
		return have
	}
	for _, r := range g.Resources {
		if p.now.runs(r.Name) && r.State != offline {
			return p.now.groups[fold(p.now.groupOf[fold(r.Name)])]
		}
	}
	return nil
}

// keepCopies makes the restore of a disk leave its data alone. A deleted disk adopts its devices,
// and one that exists keeps its copies. Either keeps its size, which may have grown since the
// backup. have is nil for a deleted one.
func (r *restorer) keepCopies(spec *cloneSpec, saved, have *clones.Clone) {
	keys := map[string]string{} // a key may also name the type of its value
	for key := range spec.Properties {
		name, _, _ := ops.CutType(key)
		keys[fold(name)] = key
	}
	delete(spec.Properties, keys[fold(drbd.PropSize)])
	adopt := keys[fold(drbd.PropAdopt)]
	if have == nil {
		if spec.Properties[adopt].text == "" {
			delete(spec.Properties, adopt)
			spec.Properties[drbd.PropAdopt] = value{text: saved.Name}
		}
		return
	}
	delete(spec.Properties, adopt)
	if !drbd.SameDevices(devicesIn(saved.Type, saved.Stored), devicesIn(have.Type, have.Stored)) {
		delete(spec.Properties, keys[fold(drbd.PropDevices)])
		delete(spec.Properties, keys[fold(drbd.PropAddresses)])
		r.notef(&spec.object, "it keeps its present devices and addresses, because a copy was replaced since the backup")
	}
}
