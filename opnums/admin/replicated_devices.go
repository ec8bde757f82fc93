package admin

import (
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums/win32"
)

// This file changes Devices of a replicated disk. An entry whose device has the stamp of its copy
// renames that copy. Any other entry replaces it with a blank device.

func (d *diskPlan) changesDevice(at int) bool { return at == d.replaced || d.renamed[at] }

func (d *diskPlan) changesDevices() bool { return d.changesDevice(0) || d.changesDevice(1) }

// moves reports whether the change puts a copy on a node of another name.
func (d *diskPlan) moves(at int) bool { return d.was.on(d.will.copies[at].Node) != at }

// reclaims reports whether the change gives a device to the disk that Devices names already.
func (d *diskPlan) reclaims() bool {
	return d.replaced != noCopy && d.will.copies[d.replaced].Same(d.was.copies[d.replaced])
}

// planDevices finds out what becomes of each copy. It returns the answers about the new devices.
func (d *diskPlan) planDevices() (list []*copySurvey, err error) {
	if d.was.on(d.will.copies[0].Node) == 1 || d.was.on(d.will.copies[1].Node) == 0 { // a node keeps its position
		slices.Reverse(d.will.copies[:])
		slices.Reverse(d.will.addresses[:])
	}
	if list, err = d.classifyDevices(); err != nil {
		return nil, err
	}
	d.assign(listProperty(drbd.PropDevices, d.will.devices()))
	if d.changesDevices() || d.Change.Nodes != nil {
		err = d.assignNodes()
	}
	if err == nil && d.moves(0) && d.moves(1) { // no address remains to be followed
		err = d.checkAddressNodes()
	}
	if err != nil || !d.changesDevices() {
		return nil, err
	}
	var size uint64
	err = d.View(func(tx *registry.Tx) error {
		state, failed := d.readState(tx)
		if failed != nil {
			return failed
		}
		size = max(d.was.size, state.reportedSize())
		for at := range d.will.copies {
			if failed = d.followAddress(tx, at); failed != nil {
				return failed
			}
		}
		return d.checkDevices(tx, state)
	})
	if err != nil || d.replaced == noCopy {
		return list, err
	}
	return append(list, d.surveyBlank(size)), nil
}

// classifyDevices sets replaced and renamed, and returns the answers about the renamed copies.
func (d *diskPlan) classifyDevices() (renamed []*copySurvey, _ error) {
	before, err := d.viewState()
	if err != nil {
		return nil, err
	}
	var asked [2]*copySurvey
	var list []*copySurvey
	for at := range d.will.copies {
		if d.keepsDevice(before, at) {
			d.will.copies[at] = d.was.copies[at]
			continue
		}
		asked[at] = d.presentCopy(at)
		list = append(list, asked[at])
	}
	d.surveyCopies(list...)
	after, err := d.viewState()
	if err != nil {
		return nil, err
	}
	for at, s := range asked {
		switch {
		case s == nil:
		case holdsCopy(s.Stamp, &before.copies[at], &after.copies[at]) && (!d.moves(at) || after.undecided()):
			d.renamed[at] = !d.will.copies[at].Same(d.was.copies[at]) || d.rejoined(after, at)
			renamed = append(renamed, s)
		case d.replaced != noCopy:
			return nil, d.errBothReplaced(list)
		default:
			d.replaced = at
		}
	}
	return renamed, nil
}

// rejoined reports whether a copy is to be on a node without an instance. That is also so if
// another node has taken the name of an evicted one.
func (d *diskPlan) rejoined(s *diskState, at int) bool {
	n := d.host(d.will.copies[at].Node)
	return n.ID != 0 && !s.clone.Wants(n.ID)
}

// keepsDevice reports whether the change leaves a copy alone. Only a request for that very copy
// gives an unclaimed device to the disk, because a manifest repeats all entries of Devices.
func (d *diskPlan) keepsDevice(s *diskState, at int) bool {
	c := &s.copies[at]
	claims := at == d.named && c.report.Unclaimed && c.report.Device == c.Device && !c.recorded.IsGiven(c.Placement)
	return d.will.copies[at].Same(c.Placement) && !d.rejoined(s, at) && !claims
}

// holdsCopy reports whether a device with a stamp is a copy as it has last run. The count rises
// during a survey, so before and after are the states around it. An instance attaches no device
// that is more than one count ahead, so such a device must not take the place of a good copy.
func holdsCopy(stamp *uint32, before, after *copyState) bool {
	if stamp == nil || *stamp < before.recorded.Stamp {
		return false
	}
	return !after.mayBeComplete() || *stamp <= after.recorded.Stamp+1
}

// errBothReplaced also names the faults that may have hidden a stamp.
func (d *diskPlan) errBothReplaced(list []*copySurvey) error {
	d.noteFaults(list...)
	d.fault("that would give up both copies of %q: replace one, and wait for its resync", d.name)
	return refusef(win32.ErrInvalidParameter, "%s", strings.Join(d.faults, "; "))
}

// surveyBlank judges the device that replaces a copy of a size.
func (d *diskPlan) surveyBlank(size uint64) *copySurvey {
	if !d.reclaims() {
		d.checkStableName(d.replaced)
	}
	// Only the WWID and sector size of the remaining device count. That it is in use is no fault.
	blank, remaining := d.newCopy(d.replaced, ""), d.newCopy(1-d.replaced, "")
	d.surveyCopies(blank, remaining)
	if d.will.adopt != "" && blank.Size != 0 {
		blank.Size += diskBlockSize // the survey has kept room for a stamp, which an adopted disk can do without
	}
	d.checkHolds(blank, size)
	d.compareDisks(remaining, blank)
	return blank
}

// checkDevices notes a fault unless the disk can do without the devices that it loses.
func (d *diskPlan) checkDevices(tx *registry.Tx, s *diskState) error {
	for at := range s.copies {
		if d.renamed[at] && d.moves(at) && !s.undecided() {
			d.fault("the disk has started meanwhile, so the device on %s may be outdated", d.will.copies[at].Node)
		}
	}
	if d.replaced == noCopy {
		return nil
	}
	old, remaining := &s.copies[d.replaced], &s.copies[1-d.replaced]
	unused := d.reclaims() && old.report.Unclaimed && s.record.New()
	if why := remaining.whyNotCurrent(); why != "" && !unused {
		d.fault("the remaining copy on %s may lack writes (%s): wait until clusctl clone show %s calls it current%s",
			remaining.Node, why, s.clone.Name, offerPromotion(s.clone.Name, old, remaining))
	}
	if old.role == nil {
		return nil
	}
	g, err := d.groupOf(tx, old.role)
	if err == nil {
		d.fault("%s is the primary: first run clusctl group move %q %s", old.Node, g.name, remaining.Node)
	}
	return err
}

// offerPromotion returns "" if the remaining copy cannot be promoted, or may be a replaced one.
func offerPromotion(clone string, old, remaining *copyState) string {
	if remaining.report.Incomplete || old.report.LaterDevices != nil {
		return ""
	}
	return fmt.Sprintf(" or, if the other is lost for good, accept that with clusctl clone promote %s %s", clone, remaining.Node)
}

// confirmDevices is the part of confirm for a change of Devices.
func (d *diskPlan) confirmDevices(tx *registry.Tx) error {
	s, err := d.readState(tx)
	if err != nil {
		return err
	}
	d.faults = nil // of an earlier attempt
	if err = d.checkDevices(tx, s); err != nil {
		return err
	}
	if err = d.refusal(); err != nil {
		return err
	}
	for at := range s.copies {
		if !d.changesDevice(at) {
			continue
		}
		if err = d.passOwnership(tx, s.clone, s.roles, at); err != nil {
			return err
		}
	}
	if s.record.Serial == 0 && d.replaced == noCopy { // the instances start the record
		return nil
	}
	d.recordDevices(s)
	return s.store(tx)
}

// recordDevices adds the change to the record.
func (d *diskPlan) recordDevices(s *diskState) {
	for at, c := range s.copies {
		recorded := &s.record.Copies[c.index]
		if s.record.Serial == 0 {
			recorded.Node = strings.ToLower(c.Node)
		}
		switch {
		case at == d.replaced:
			recorded.Give(d.will.copies[at])
		case d.renamed[at] && s.undecided(): // the entry is that of the device which a restore has brought back
			*recorded = rule.Copy{Node: strings.ToLower(d.will.copies[at].Node)}
		case d.renamed[at]:
			recorded.Given = ""
		}
	}
}
