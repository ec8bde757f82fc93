package admin

import (
	"cmp"
	"slices"
	"strings"

	"clusd/internal/api/drbd"
)

// This file completes a new replicated disk from DRBD's configuration on the nodes.

// takeAdopted fills in what the change leaves out. If it cannot find the copies, it notes a fault.
func (d *diskPlan) takeAdopted() error {
	asked, err := d.adoptionCandidates()
	if err != nil {
		return err
	}
	d.surveyCopies(asked...)
	found := slices.DeleteFunc(slices.Clone(asked), func(s *copySurvey) bool { return s.Adopted == nil })
	var names, devices, addresses []string
	for _, s := range found {
		names = append(names, s.node.Name)
		devices, addresses = append(devices, s.node.Name+"="+s.Adopted.Device), append(addresses, s.node.Name+"="+s.Adopted.Address)
		if s.Adopted.Up && d.online {
			d.fault("%s: DRBD still runs %s: stop its users, and run drbdadm down %[2]s", s.node.Name, d.will.adopt)
		}
	}
	complete := len(found) == len(d.will.copies)
	if !d.will.placed() {
		copies, invalid := drbd.ParseDevices(devices)
		switch {
		case !complete:
			d.fault("DRBD's configuration must have the resource %s on two nodes, and has it on %s: check its name, "+
				"or give NODE=DEVICE for each copy", d.will.adopt, cmp.Or(strings.Join(names, ", "), "none"))
		case invalid != nil:
			d.fault("DRBD's configuration of %s: %v", d.will.adopt, invalid)
		}
		if invalid != nil {
			d.noteFaults(asked...)
			return nil //nolint:nilerr // it has become a fault
		}
		d.will.copies = copies
		d.will.takeAddresses(d.addresses)
	}
	if complete && len(d.addresses) == 0 {
		d.takeAdoptedAddresses(addresses)
	}
	if len(found) > 0 {
		d.takeAdoptedNumbers(found[0], found[len(found)-1])
	}
	return nil
}

// adoptionCandidates returns a question for each node that may have a copy.
func (d *diskPlan) adoptionCandidates() (list []*copySurvey, err error) {
	if d.will.placed() {
		return []*copySurvey{d.newCopy(0, d.will.adopt), d.newCopy(1, d.will.adopt)}, nil
	}
	ids, err := nodeIDs(d.nodes, *cmp.Or(d.Change.Nodes, new([]string)))
	for _, n := range d.nodes {
		if len(ids) == 0 || slices.Contains(ids, n.ID) {
			list = append(list, &copySurvey{node: n, request: drbd.SurveyRequest{Adopt: d.will.adopt, FileSystem: drbd.NoFileSystem}})
		}
	}
	return list, err
}

func (d *diskPlan) takeAdoptedAddresses(list []string) {
	byNode, invalid := drbd.ParseAddresses(list)
	if invalid != nil {
		d.fault("DRBD's configuration of %s: %v: give NODE=ADDRESS for each copy", d.will.adopt, invalid)
		return
	}
	d.will.takeAddresses(byNode)
	d.assign(d.will.addressProperty())
}

func (d *diskPlan) takeAdoptedNumbers(a, b *copySurvey) {
	agreed := func(name string, onA, onB uint32) uint32 {
		if onA != onB {
			d.fault("%s has the %s %d on %s and %d on %s: make DRBD's configurations agree, or set %s",
				d.will.adopt, strings.ToLower(name), onA, a.node.Name, onB, b.node.Name, name)
		}
		return onA
	}
	if d.will.port == 0 {
		d.will.port = agreed(drbd.PropPort, a.Adopted.Port, b.Adopted.Port)
	}
	if !d.will.hasMinor {
		d.will.minor, d.will.hasMinor = agreed(drbd.PropMinor, a.Adopted.Minor, b.Adopted.Minor), true
	}
}
