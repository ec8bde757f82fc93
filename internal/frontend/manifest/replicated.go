package manifest

import (
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/frontend/ops"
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
