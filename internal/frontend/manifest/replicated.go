package manifest

import (
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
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

// nodesOfCopies returns the nodes on which a change puts the copies of a disk, or else otherwise.
func nodesOfCopies(kind string, change *clones.Change, otherwise []string) []string {
	if copies, none := drbd.ParseDevices(devicesIn(kind, change.Properties)); none == nil {
		return []string{copies[0].Node, copies[1].Node}
	}
	return otherwise
}

// keepCopies makes the restore of a disk leave its data alone. A deleted disk adopts its devices,
// and one that exists keeps its copies. have is nil for a deleted one.
func (r *restorer) keepCopies(spec *cloneSpec, saved, have *clones.Clone) {
	if have == nil {
		if spec.Properties[drbd.PropAdopt].text == "" {
			spec.Properties[drbd.PropAdopt] = value{text: saved.Name}
		}
		return
	}
	delete(spec.Properties, drbd.PropAdopt)
	if !drbd.SameDevices(devicesIn(saved.Type, saved.Stored), devicesIn(have.Type, have.Stored)) {
		delete(spec.Properties, drbd.PropDevices)
		delete(spec.Properties, drbd.PropAddresses)
		r.notef(&spec.object, "it keeps its present devices and addresses, because a copy was replaced since the backup")
	}
}
