package admin

import (
	"clusd/internal/api/drbd"
	"clusd/opnums/win32"
)

// This file plans the change of a replicated disk's properties.

func (d *diskPlan) planChange() (err error) {
	if err = d.checkFixed(); err != nil {
		return err
	}
	var list []*copySurvey
	if d.Change.Nodes != nil || hasProperty(d.Change.Properties, drbd.PropDevices) {
		if list, err = d.planDevices(); err != nil {
			return err
		}
	}
	if hasProperty(d.Change.Properties, drbd.PropAddresses) {
		if err = d.checkAddressNodes(); err != nil {
			return err
		}
	}
	var kept []*copySurvey
	for at := range d.will.copies {
		if !d.changesDevice(at) && (d.will.port != d.was.port || d.will.addresses[at] != d.was.addresses[at]) {
			kept = append(kept, d.keptCopy(at))
		}
	}
	d.surveyCopies(kept...)
	list = append(kept, list...)
	d.noteFaults(list...)
	for _, s := range list {
		if err = d.checkUnused(s); err != nil {
			return err
		}
	}
	if d.fills || d.will.size != d.was.size {
		return d.planGrowth()
	}
	return nil
}

// checkFixed refuses a change of what the data on the devices depends on.
func (d *diskPlan) checkFixed() error {
	name := ""
	switch was, will := &d.was, &d.will; {
	case !will.placed() || will.port == 0:
		return refusef(win32.ErrInvalidParameter, "replicated disk %q needs Devices and Port: set another value instead of removing it", d.name)
	case will.size < was.size:
		return refusef(win32.ErrInvalidParameter, "Size of replicated disk %q cannot shrink below %s: leave it out, or create another disk",
			d.name, sizeText(was.size))
	case was.minor != will.minor || was.hasMinor != will.hasMinor:
		name = drbd.PropMinor
	case was.adopt != will.adopt:
		name = drbd.PropAdopt
	case was.fileSystem != will.fileSystem:
		name = drbd.PropFileSystem
	default:
		return nil
	}
	return refusef(win32.ErrInvalidParameter, "%s of replicated disk %q cannot change: leave it out, or create another disk", name, d.name)
}
