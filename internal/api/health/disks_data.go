package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"clusd/internal/api/disks"
	"clusd/internal/api/drbd"
	"clusd/internal/api/reason"
)

// This file judges the data and the devices of a replicated disk.

// guideDiskCare has the ways out for a copy that cannot be read.
const guideDiskCare Guide = "docs/guides/disk-care.md"

func (c DiskCopy) ranLater() bool   { return c.runs() && c.Report.LaterDevices != nil }
func (c DiskCopy) unreadable() bool { return c.runs() && c.Report.ReadError != "" }

// judgeData reports the faults that a copy can have in any state.
func (a *assessment) judgeData(d *ReplicatedDisk) {
	var differing uint64
	for _, c := range d.Copies {
		if !c.runs() {
			continue
		}
		differing = max(differing, c.Report.DifferingBytes)
		if c.unreadable() {
			a.judgeUnreadableCopy(d, c)
		}
		if c.Report.GrowthError != "" {
			a.addCopy(GrowthFailing, d, c.Node, "cannot grow", c.Report.GrowthError, "fix that, and it tries again by itself")
		}
	}
	if differing > 0 {
		a.judgeDifference(d, differing)
	}
}

func (a *assessment) judgeDifference(d *ReplicatedDisk, bytes uint64) {
	detail := "one of them has wrong data, a failover changes what clients read, and after any interruption they stay apart"
	repair := "clusctl disk repair " + reason.ShellQuote(d.Name)
	advice := "find out which is right, and name it as NODE, the copy to keep: " + repair + " NODE"
	if at := slices.IndexFunc(d.Copies, func(c DiskCopy) bool { return c.runs() && c.Report.Apart == drbd.ApartToChoose }); at >= 0 {
		current := d.Copies[at]
		detail = fmt.Sprintf("only %s has the latest writes, but its differing blocks may be the wrong ones", current.Node)
		advice = fmt.Sprintf("save what you need from the copy on %s, and then overwrite it: %s %s",
			d.other(current).Node, repair, reason.ShellQuote(current.Node))
	}
	a.add(CopiesDiffer, d.object(), fmt.Sprintf("the copies of disk %q differ in %s", d.Name, humanize.IBytes(bytes)), detail, advice)
}

func (a *assessment) judgeUnreadableCopy(d *ReplicatedDisk, c DiskCopy) {
	p := a.addCopy(DeviceUnreadable, d, c.Node, "has an unreadable block", c.Report.ReadError, "")
	other := d.other(c)
	switch {
	case !other.usable() || other.unreadable():
		p.Severity = Critical
		p.Detail += "; no other copy is known to have all data"
		p.Advice.Text = guideDiskCare.Hint()
	case c.Promoted:
		p.Advice.Text = fmt.Sprintf("move its group: clusctl clone switchover %s %s; then %s",
			reason.ShellQuote(d.Name), reason.ShellQuote(other.Node), d.replacement(c.Node))
	default:
		p.Advice.Text = d.replacement(c.Node)
	}
}

// separation says why the copies are not connected, and what to do. The cause is "" unless one of
// them stays away by choice.
func (d *ReplicatedDisk) separation() (cause, advice string) {
	at := slices.IndexFunc(d.Copies, func(c DiskCopy) bool { return c.runs() && c.Report.Apart != "" })
	if at < 0 {
		return "", checkLink
	}
	c := d.Copies[at]
	switch c.Report.Apart {
	case drbd.ApartToGrow:
		return c.Node + " connects when both copies have grown", ""
	case drbd.ApartToRead:
		return c.Node + " connects when it has read its whole device without an error", ""
	case drbd.ApartToChoose:
		return c.Node + " stays away, because a resync would overwrite the blocks that differ", ""
	case drbd.ApartStalled:
		return c.Node + " pauses after a resync that did not advance",
			"check that the link carries large packets (its MTU), and that the disk on " + d.other(c).Node + " does not hang"
	case drbd.ApartInterrupted:
		return c.Node + " pauses after resyncs that have not finished", "if this lasts, check the network between the nodes, and both disks"
	}
	return c.Node + " stays disconnected for now", "" // a reason of a later release
}

// entryArgument returns NODE=DEVICE for a command line. The equals sign alone needs no quotes.
func entryArgument(p drbd.Placement) string {
	if parts := p.Node + p.Device; reason.ShellQuote(parts) == parts {
		return p.String()
	}
	return reason.ShellQuote(p.String())
}

// claimAdvice returns the ways out for a device that looks blank, and may not be the copy's.
func (d *ReplicatedDisk) claimAdvice(c DiskCopy) string {
	advice := "if the copy has another path now, name that: " + d.replaceCommand(c.Node, entryArgument(drbd.Placement{Node: c.Node, Device: "DEVICE"}))
	if d.usableOn() == "" && !d.Unused { // the server would refuse
		return advice
	}
	return fmt.Sprintf("%s; if %s is the right disk and may be overwritten: %s",
		advice, c.Report.Device, d.replaceCommand(c.Node, entryArgument(drbd.Placement{Node: c.Node, Device: c.Report.Device})))
}

// judgeLaterDevices reports a copy that has run with other devices than the cluster names, or
// returns nil.
func (a *assessment) judgeLaterDevices(d *ReplicatedDisk) *Problem {
	for _, c := range d.Copies {
		if !c.ranLater() {
			continue
		}
		old, later, differs := d.laterPeer(c)
		if !differs { // the copy has yet to notice that Devices was corrected
			continue
		}
		return a.add(DevicesOutdated, d.object(), fmt.Sprintf("disk %q names a device that may have been replaced", d.Name),
			fmt.Sprintf("the copy on %s has last run with %s, and the cluster has %s instead of %s, as after a restore from an older backup",
				c.Node, strings.Join(c.Report.LaterDevices, " and "), old, later),
			"name the later device: "+d.replaceCommand(old.Node, entryArgument(later)))
	}
	return nil
}

// laterPeer returns the entry of Devices for the other copy, and the one with which a copy has last
// run, if they differ. The copy's own entry is right, because its device was found there.
func (d *ReplicatedDisk) laterPeer(c DiskCopy) (old, later drbd.Placement, differs bool) {
	list, invalid := drbd.ParseDevices(c.Report.LaterDevices)
	elsewhere := func(p drbd.Placement) bool { return !strings.EqualFold(p.Node, c.Node) }
	at := slices.IndexFunc(d.Devices, elsewhere)
	if invalid != nil || at < 0 {
		return old, later, false
	}
	old, later = d.Devices[at], list[slices.IndexFunc(list[:], elsewhere)] // the two nodes of a valid list differ
	return old, later, !old.Same(later)
}

// growthAdvice says how to enlarge a full volume that is on a replicated disk, or returns "".
func (a *assessment) growthAdvice(r *ResourceReport, t Trouble) string {
	at := slices.IndexFunc(a.Disks, func(d ReplicatedDisk) bool { return slices.Contains(d.Paths, r.Device) })
	if at < 0 || t.Subject != disks.SpaceTrouble {
		return ""
	}
	return "for that, enlarge the devices on both nodes, and run clusctl disk grow " + reason.ShellQuote(a.Disks[at].Name)
}
