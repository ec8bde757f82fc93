package health

import (
	"cmp"
	"fmt"
	"slices"

	"clusd/internal/api/drbd"
	"clusd/internal/api/output"
	"clusd/internal/api/reason"
)

// This file judges clones of the type Replicated Disk by the reports of their instances.

// ReplicatedDisk is a clone of the type Replicated Disk.
type ReplicatedDisk struct {
	Name    string
	Copies  []DiskCopy
	Missing []string // the nodes that Devices names, and that have no instance
	New     bool     // it has no file system yet
	Unused  bool     // the record is missing, or shows no use of the disk

	Devices []drbd.Placement
	Paths   []string // of the device that the primary provides
}

// DiskCopy is the instance of a ReplicatedDisk on one node.
type DiskCopy struct {
	Node     string
	Group    string       // ID
	Promoted bool         // the primary role is online on its node
	Report   *drbd.Report // nil unless the instance is online
}

func (c DiskCopy) usable() bool { return c.Report.Usable() }
func (c DiskCopy) runs() bool   { return c.Report != nil }

func (d *ReplicatedDisk) object() Object { return Object{Class: ClassClone, Name: d.Name} }

// usableOn returns the node of a usable copy, or "".
func (d *ReplicatedDisk) usableOn() string {
	if at := slices.IndexFunc(d.Copies, DiskCopy.usable); at >= 0 {
		return d.Copies[at].Node
	}
	return ""
}

// other returns the second copy. It has no report if it is missing.
func (d *ReplicatedDisk) other(c DiskCopy) DiskCopy {
	if at := slices.IndexFunc(d.Copies, func(other DiskCopy) bool { return other.Node != c.Node }); at >= 0 {
		return d.Copies[at]
	}
	return DiskCopy{}
}

// replaceCommand returns the command that replaces a copy. with is NODE=DEVICE, quoted if necessary.
func (d *ReplicatedDisk) replaceCommand(node, with string) string {
	return fmt.Sprintf("clusctl disk replace %s %s %s", reason.ShellQuote(d.Name), reason.ShellQuote(node), with)
}

// replacement returns the advice to replace a copy. It is "" while that copy may be the best one.
func (d *ReplicatedDisk) replacement(node string) string {
	if d.usableOn() == "" {
		return ""
	}
	return "replace the copy: " + d.replaceCommand(node, "NODE=DEVICE")
}

// promotion returns the advice to go on with a copy that is not known to be current. It is ""
// if the copy cannot be promoted or may be one that was replaced, and while the other's node may be
// rebooting.
func (a *assessment) promotion(d *ReplicatedDisk, c DiskCopy) string {
	other := d.other(c)
	reboots := slices.ContainsFunc(a.Nodes, func(n Node) bool { return n.Name == other.Node && n.MayReboot })
	if c.Report.Incomplete || other.ranLater() || reboots {
		return ""
	}
	return fmt.Sprintf("to use this copy, lose the writes that it lacks and overwrite the other: clusctl clone promote %s %s",
		reason.ShellQuote(d.Name), reason.ShellQuote(c.Node))
}

// lacksRole reports whether the primary role may be among what a group lacks. The group of a disk
// also holds services, which can fail while the role is online.
func (a *assessment) lacksRole(g *Group) bool {
	return g.Role != "" && g.Lacking && !slices.ContainsFunc(a.Disks, func(d ReplicatedDisk) bool {
		return d.Name == g.Role && slices.ContainsFunc(d.Copies, func(c DiskCopy) bool { return c.Promoted })
	})
}

// diskInUse reports whether the group's node has the primary of its disk. In a move, the primary
// role is pending for as long as the disk's users take to stop, which is minutes for some guests.
func (a *assessment) diskInUse(g *Group) bool {
	primary := func(c DiskCopy) bool { return c.Node == g.Owner && c.runs() && c.Report.State == drbd.Primary }
	return slices.ContainsFunc(a.Disks, func(d ReplicatedDisk) bool { return d.Name == g.Role && slices.ContainsFunc(d.Copies, primary) })
}

// judgeDisk returns the first problem that leaves a disk without its second copy, or nil.
func (a *assessment) judgeDisk(d *ReplicatedDisk) (first *Problem) {
	if a.creations[d.Name].note != nil {
		return nil
	}
	if p := a.judgeLaterDevices(d); p != nil { // it explains the state of both copies
		return p
	}
	a.judgeData(d)
	for _, node := range d.Missing {
		advice := cmp.Or(d.replacement(node), "bring that node back, or make the other copy the primary and then replace this one")
		first = cmp.Or(first, a.addCopy(CopyMissing, d, node, "is missing", "that node has no instance of the clone", advice))
	}
	if !slices.ContainsFunc(d.Copies, DiskCopy.runs) { // it was taken offline, or its groups have problems
		return first
	}
	for _, c := range d.Copies {
		if !c.runs() {
			first = cmp.Or(first, a.judgeStoppedCopy(d, c))
		} else if !c.usable() {
			first = cmp.Or(first, a.judgeUnusableCopy(d, c))
		}
	}
	if first == nil && slices.ContainsFunc(d.Copies, func(c DiskCopy) bool { return !c.Report.Connected }) {
		cause, advice := d.separation()
		return a.add(CopiesApart, d.object(), fmt.Sprintf("the copies of disk %q are not connected", d.Name),
			join("; ", cause, "new writes cannot reach both"), advice)
	}
	if node := d.usableOn(); first != nil && node != "" {
		first.Detail = join("; ", first.Detail, fmt.Sprintf("only %s has all data of disk %q", node, d.Name))
	}
	return first
}

const checkLink = "if this lasts, check the network between the nodes, and that no firewall blocks the disk's Port"

func (a *assessment) addCopy(kind Kind, d *ReplicatedDisk, node, state, detail, advice string) *Problem {
	p := a.add(kind, d.object(), fmt.Sprintf("the copy of disk %q on %s %s", d.Name, node, state), detail, advice)
	p.condition = d.Name + " " + node
	return p
}

func (a *assessment) judgeStoppedCopy(d *ReplicatedDisk, c DiskCopy) *Problem {
	cause := cmp.Or(a.causeOf(c.Group), a.absent[c.Node])
	if cause == nil && a.starts(c.Group) {
		return a.addCopy(CopyDown, d, c.Node, "is starting", "", "")
	}
	if cause == nil {
		return a.addCopy(CopyDown, d, c.Node, "is down", "its instance is not online", "run clusctl clone online "+reason.ShellQuote(d.Name))
	}
	cause.explain(CopyDown, d.object())
	text := fmt.Sprintf("the copy of disk %q on %s is down", d.Name, c.Node)
	if replace := d.replacement(c.Node); replace != "" && cause.Kind == NodeDown {
		text += " (if the node will not return, " + replace + ")"
	}
	cause.Detail = join("; ", cause.Detail, text)
	return cause
}

func (a *assessment) judgeUnusableCopy(d *ReplicatedDisk, c DiskCopy) *Problem {
	r := c.Report
	detail, lines := output.Split(r.Detail)
	kind, advice := CopyBehind, ""
	cause, remedy := d.separation()
	switch {
	case r.State == drbd.Resyncing:
		kind, detail = CopyResyncing, join("; ", fmt.Sprintf("%d%% done, and it is unusable until the end", r.Percent), detail)
		advice = "keep both nodes running"
	case r.Unclaimed && r.State != drbd.Broken: // it is claimed without help if it has only zeros
	case r.Unclaimed:
		kind, advice = CopyUnclaimed, d.claimAdvice(c)
	case r.State == drbd.Broken:
		kind, advice = CopyBroken, join(", or ", "fix that", d.replacement(c.Node))
	case r.Connected: // DRBD is comparing the copies
	case cause != "":
		detail, advice = join("; ", detail, cause), remedy
	case d.usableOn() != "", r.Connecting, slices.ContainsFunc(d.Copies, func(other DiskCopy) bool { return a.starts(other.Group) }):
		detail, advice = join("; ", detail, "it is not connected"), checkLink
	default:
		advice = join("; or, ", "let it connect to the other copy", a.promotion(d, c))
	}
	p := a.addCopy(kind, d, c.Node, "is "+string(r.State), detail, advice)
	p.Output = lines
	return p
}

// diskDoubt says why a disk may not outlast a node, whatever its promotion scores promise, or
// returns "". known are the casualties that are certain.
func (a *assessment) diskDoubt(node string, known []Casualty) string {
	remains := func(c DiskCopy) bool { return c.Node != node && c.usable() && (c.Promoted || c.Report.Connected) }
	for _, d := range a.Disks {
		certain := slices.ContainsFunc(known, func(c Casualty) bool { return c.Primary == d.Name })
		if a.roles[d.Name] != "" && !certain && !slices.ContainsFunc(d.Copies, remains) {
			return fmt.Sprintf("no other node is known to have all data of disk %q", d.Name)
		}
	}
	return ""
}

func (a *assessment) noteNewDisks() {
	for i := range a.Disks {
		d := &a.Disks[i]
		reportable := func(c DiskCopy) bool {
			return !a.undisturbed(c.Node, c.Group, c.runs()) || c.ranLater() ||
				c.runs() && (c.Report.State == drbd.Broken || c.Report.State == drbd.Resyncing)
		}
		if d.New && d.Missing == nil && !slices.ContainsFunc(d.Copies, reportable) {
			a.noteCreation(d.object(), "disk", "", false)
		}
	}
}
