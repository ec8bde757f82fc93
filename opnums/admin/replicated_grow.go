package admin

import (
	"fmt"

	"clusd/clusdb/registry"
	"clusd/internal/api/drbd"
	"clusd/opnums/win32"
)

// This file raises Size of a replicated disk. The instances then grow the devices and the file system.

// GrowDisk raises the size of a replicated disk, and does not wait for the growth. It changes nothing
// and succeeds if the disk has the given size, or is still growing to all that its devices hold.
func (s *Session) GrowDisk(req drbd.GrowRequest) (*drbd.GrowResult, error) {
	s.ask("%s", describeGrowth(&req))
	d, err := s.editDisk(req.Name)
	if err != nil {
		return nil, err
	}
	d.fills = req.Size == 0
	if !d.fills {
		d.assign(sizeProperty(req.Size))
	}
	if err = d.prepare(); err != nil {
		return nil, err
	}
	if d.will.size != d.was.size {
		if err = s.Update(d.apply); err != nil {
			return nil, err
		}
	}
	return &drbd.GrowResult{Name: req.Name, Size: d.will.size, PreviousSize: d.was.size}, nil
}

func describeGrowth(r *drbd.GrowRequest) string {
	if r.Size == 0 {
		return "grow disk " + r.Name
	}
	return fmt.Sprintf("grow disk %s to %d bytes", r.Name, r.Size)
}

// planGrowth asks both nodes whether their devices hold the new size. With fills, it chooses that.
func (d *diskPlan) planGrowth() error {
	switch {
	case d.changesDevices():
		return refusef(win32.ErrInvalidParameter, "Devices and Size of replicated disk %q cannot change at once: change Devices first", d.name)
	case !d.fills && d.will.size%diskBlockSize != 0:
		return refusef(win32.ErrInvalidParameter, "Size must be a multiple of %d, such as %d", diskBlockSize, d.will.size&^(diskBlockSize-1))
	}
	if err := d.requireUpgrade("grow"); err != nil {
		return err
	}
	a, b := d.presentCopy(0), d.presentCopy(1)
	d.surveyCopies(a, b)
	d.noteFaults(a, b)
	state, err := d.viewState()
	if err != nil || d.faults != nil {
		return err
	}
	if d.fills {
		d.will.size = max(d.was.size, min(a.Size, b.Size)&^(diskBlockSize-1))
		d.assign(sizeProperty(d.will.size))
	}
	if d.will.size == d.was.size {
		return d.checkStillGrows(state, a, b)
	}
	for _, s := range []*copySurvey{a, b} {
		if s.Size < d.will.size {
			d.fault("%s: %s has room for %s, and the disk needs %s: enlarge it, for example with lvextend",
				s.node.Name, s.request.Device, sizeText(s.Size), sizeText(d.will.size))
		}
	}
	d.checkGrowth(state)
	return nil
}

// checkStillGrows refuses a request that gains nothing, unless it repeats one that is under way.
func (d *diskPlan) checkStillGrows(s *diskState, a, b *copySurvey) error {
	lags := func(c *copyState) bool { return c.report.Size != 0 && c.report.Size < d.was.size }
	if s.record.Chores.FileSystemSize != 0 || lags(&s.copies[0]) || lags(&s.copies[1]) {
		return nil
	}
	return refusef(win32.ErrObjectAlreadyExists, "replicated disk %q has %s already, and its devices have room for %s on %s and %s on %s: "+
		"first enlarge both, for example with lvextend", d.name, sizeText(d.was.size), sizeText(a.Size), a.node.Name, sizeText(b.Size), b.node.Name)
}

// checkGrowth notes a fault unless the copies can follow the new size.
func (d *diskPlan) checkGrowth(s *diskState) {
	if size := s.reportedSize(); d.will.size < size {
		d.fault("a copy has %s already: Size must be at least that", sizeText(size))
	}
	if s.differs() {
		d.fault("its copies differ, and a growth would separate them: first choose one with clusctl disk repair %s NODE", s.clone.Name)
	}
	a, b := &s.copies[0], &s.copies[1]
	if a.whyNotCurrent() != "" && b.whyNotCurrent() != "" {
		d.fault("no copy is current (%s: %s; %s: %s): wait until clusctl clone show %s calls one current",
			a.Node, a.whyNotCurrent(), b.Node, b.whyNotCurrent(), s.clone.Name)
	}
}

// confirmGrowth is the part of confirm for a change of Size.
func (d *diskPlan) confirmGrowth(tx *registry.Tx) error {
	s, err := d.readState(tx)
	if err != nil {
		return err
	}
	d.faults = nil // of an earlier attempt
	d.checkGrowth(s)
	if err = d.refusal(); err != nil {
		return err
	}
	s.record.Chores.FileSystemSize = d.will.size // also without FileSystem, because a user may have made one
	return s.store(tx)
}
