package clones

import (
	"fmt"
	"slices"

	"clusd/internal/api/drbd"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// This file judges a clone of the type Replicated Disk.

func (i *Instance) copyIs(state drbd.State) bool { return i.Copy != nil && i.Copy.State == state }

// CopySummary describes the copy of an instance in a few words, also if it has no report.
func (i *Instance) CopySummary() string {
	switch {
	case i.Copy != nil:
		return i.Copy.Summary()
	case i.State == Online || i.State == OnlinePending:
		return "starting"
	}
	return "down"
}

// comparesCopies reports whether no copy of a disk is usable yet, although all of them work.
func (c *Clone) comparesCopies() bool {
	return len(c.Instances) > 1 && !slices.ContainsFunc(c.Instances, func(i Instance) bool {
		return !i.Available || !i.Wanted || i.State == Failed || i.Broken() || i.Copy.Usable()
	})
}

// diskMoves reports whether the role of a disk waits only for the rest of its group.
func (c *Clone) diskMoves() bool {
	return drbd.IsType(c.Type) && slices.ContainsFunc(c.Roles, func(r Member) bool {
		return r.Wanted && r.State == Offline && r.Reason == ""
	})
}

// copyRisk is PromotionRisk for a disk.
func (c *Clone) copyRisk(i *Instance) string {
	if i.Copy.Usable() {
		return "The copy on " + i.Node + " has every write now. If that changes first, it is still promoted, and what it lacks is lost."
	}
	doubt := ""
	for _, other := range c.Instances {
		if other.Node != i.Node && other.Copy != nil && other.Copy.LaterDevices != nil {
			doubt = " It may be a replaced one, because the copy on " + other.Node + " has run with other devices."
		}
	}
	return fmt.Sprintf("The copy on %s is %s.%s Every write that it lacks is lost, even if it was synced, and the other copy is overwritten.",
		i.Node, i.CopySummary(), doubt)
}

// CheckNamedCopy refuses to promote by hand a copy of a disk that is sure to decline, or that would
// replace a working primary. The attempt alone would stop the group.
func (c *Clone) CheckNamedCopy(node string) error {
	i := c.InstanceOn(node)
	works := slices.IndexFunc(c.Instances, func(other Instance) bool { return other.Promoted && other.Copy.Usable() })
	switch {
	case i == nil || i.Copy.Usable():
	case i.copyIs(drbd.Resyncing):
		return reason.Errorf(win32.ErrInvalidState, "the copy of disk %q on %s is %s: wait for that", c.Name, i.Node, i.CopySummary())
	case i.Copy != nil && i.Copy.Incomplete:
		return reason.Errorf(win32.ErrInvalidState, "the copy of disk %q on %s is only partly filled, so it cannot be promoted: use the other copy",
			c.Name, i.Node)
	case works >= 0:
		current := &c.Instances[works]
		return reason.Errorf(win32.ErrInvalidState, "disk %q is in use on %s, and the copy on %s cannot take over (%s): "+
			"wait until it is current, or first take resource %q offline to give up its writes",
			c.Name, current.Node, i.Node, i.CopySummary(), current.Resource)
	}
	return nil
}

// CheckCopyCanLeave refuses to stop the node of a disk's primary while no other copy can take over.
func (c *Clone) CheckCopyCanLeave(node string) error {
	if i := c.InstanceOn(node); !drbd.IsType(c.Type) || i == nil || !i.Promoted {
		return nil
	}
	if _, err := c.SwitchableRole(""); err != nil {
		return fmt.Errorf("disk %q would stop, because %w: wait until one can, or take its group offline first", c.Name, err)
	}
	return nil
}
