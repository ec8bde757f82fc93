// Package rule decides when a copy of a replicated disk may connect, be promoted, write alone or be
// overwritten, so that no write is lost. It does no I/O. ../DESIGN.md has the proof.
package rule

import "clusd/internal/api/drbd"

// This file is the rule that loses no write. DESIGN.md has the proof.

const (
	// stampLead is how far a device's stamp can be ahead of the record.
	stampLead = 1
	// stampGap raises a recorded stamp above that of every earlier image of the device.
	stampGap = 16
)

// Enroll returns the record with an entry for a node, and its index. The node of a replaced copy
// takes over the old entry. ok is false if the record has neither node.
func Enroll(r Record, node, peer string) (_ Record, self int, ok bool) {
	if r.Serial == 0 {
		r.Copies[0].Node, r.Copies[1].Node = min(node, peer), max(node, peer)
	}
	for i := range r.Copies {
		if r.Copies[i].Node == node || r.Copies[1-i].Node == peer {
			r.Copies[i].Node = node
			return r, i, true
		}
	}
	return r, 0, false
}

// Promotable reports whether a copy has every write.
func Promotable(r Record, f Facts) bool {
	return r.Copies[f.Self].Standing == Current && (f.Disk >= DiskConsistent || r.Alone && f.Disk != DiskDetached)
}

// Forcible reports whether a copy has data of some one moment, so that an administrator may name it.
func Forcible(f Facts) bool {
	if f.Disk == DiskDetached {
		return f.Backing.Content >= Unstamped && f.Backing.Consistent
	}
	return f.Disk >= DiskOutdated
}

// Closes reports whether a device that is detached in this state gets a closed stamp.
func Closes(s Status) bool { return s.Link == StandAlone && s.Disk >= DiskConsistent }

// Next returns the next step of an instance.
func Next(r Record, f Facts) Step {
	d := newDecision(r, f)
	switch {
	case f.Link != StandAlone && (f.Epoch != r.Epoch || f.Locked && !f.Linked()):
		return Step{Action: Disconnect}
	case f.Primary && !Promotable(r, f):
		return d.unfitPrimary()
	case f.Disk == DiskDetached:
		return d.standingAlone(d.detached)
	}
	d.own.Stamp = f.Backing.Stamp
	var step Step
	switch {
	case Promotable(r, f):
		step = d.current()
	case d.forced():
		step = d.standingAlone(func() Step { return d.takeOver(PromoteAlone) })
	default:
		step = d.notCurrent()
	}
	if step == (Step{}) && d.record != r {
		return d.swap(Wait)
	}
	return step
}

// decision is the state of one Next. own and peer point into record.
type decision struct {
	Facts
	record    Record
	own, peer *Copy
}

func newDecision(r Record, f Facts) *decision {
	d := &decision{Facts: f, record: r}
	d.own, d.peer = &d.record.Copies[f.Self], &d.record.Copies[1-f.Self]
	return d
}

// swap returns a step that stores the record. The new serial voids every swap that is under way.
func (d *decision) swap(then Action) Step {
	d.record.Serial++
	d.record.Writer = d.Self
	return Step{&d.record, then}
}

// standingAlone takes a step that needs the device to be disconnected.
func (d *decision) standingAlone(step func() Step) Step {
	if d.Link != StandAlone {
		return Step{Action: Disconnect}
	}
	return step()
}

func (d *decision) forced() bool { return d.Wanted && d.Named && Forcible(d.Facts) }

// takeOver makes this copy the current one, whatever the other has.
func (d *decision) takeOver(then Action) Step {
	d.own.Standing, d.own.Unverified, d.peer.Standing = Current, false, Lost
	d.record.Alone = true
	d.record.Epoch++
	return d.swap(then)
}

// unfitPrimary lets a primary whose disk has failed use the peer's copy until the role has moved. DRBD
// can take an old copy for UpToDate, so the record has to agree.
func (d *decision) unfitPrimary() Step {
	if d.peer.Standing == Current && d.PeerDisk == DiskUpToDate && !d.Frozen {
		return Step{}
	}
	return Step{Action: Abandon}
}

// intact reports whether the device is as this copy has left it.
func (d *decision) intact() bool {
	b := d.Backing
	if d.own.Standing == Unknown && d.own.Stamp == 0 {
		return b.Content >= Unstamped
	}
	// After a restore, a later device can take the place of a replaced one. DRBD still compares it.
	inRange := b.Stamp >= d.own.Stamp && (b.Stamp <= d.own.Stamp+stampLead || d.own.Standing == Unknown)
	return d.own.Standing != Lost && b.Content == Stamped && inRange
}

// ours reports whether the device has nothing but this copy, in whatever condition.
func (d *decision) ours() bool {
	return d.Backing.Content >= Blank && (d.Backing.Content != Unstamped || d.own.Stamp == 0)
}

// outdateImages keeps every snapshot of the device from being intact. An adopted device without a
// stamp must stay ours, because the step may have to be repeated.
func (d *decision) outdateImages() {
	if d.Backing.Content != Unstamped {
		d.own.Stamp += stampGap
	}
}

// founds reports whether this copy is to become the first one of a new disk.
func (d *decision) founds() bool {
	if d.record.Unformatted {
		return d.own.Standing == Current // an earlier attempt was interrupted
	}
	return d.record.Epoch == 0 && d.peer.Standing == Lost && d.Backing.Content == Blank
}

// detached decides for a secondary that has neither a disk nor a connection.
func (d *decision) detached() Step {
	switch {
	case d.intact():
		return d.attach()
	case !d.ours():
	case d.forced():
		d.outdateImages()
		return d.takeOver(Attach)
	case d.founds():
		d.record.Unformatted = true
		return d.takeOver(Empty)
	case d.own.Standing == Lost:
		if d.record.Alone && (d.Peer == drbd.Primary || d.Peer == drbd.UpToDate) {
			d.outdateImages()
			return d.swap(Empty)
		}
	case d.peer.Standing == Current, d.peer.Standing == Unproven, d.own.Standing == Unknown && d.Backing.Content == Blank:
		d.own.Standing = Lost
		return d.swap(Wait)
	}
	return Step{}
}

// attach admits an intact device. The peer may have written alone since the device dropped out.
func (d *decision) attach() Step {
	if sole := d.record.Alone && d.own.Standing == Current; !sole && !d.Backing.Closed {
		if d.own.Standing == Current {
			d.own.Standing = Unproven
		}
		d.own.Unverified = d.Backing.Coarse && d.own.Stamp > 0
	}
	d.own.Stamp = d.Backing.Stamp
	d.record.Epoch++
	return d.swap(Attach)
}

// notCurrent decides for an attached secondary that may lack writes.
func (d *decision) notCurrent() Step {
	switch {
	case d.own.Standing == Current:
		d.own.Standing = Unproven
	case d.own.Standing == Lost && d.Emptied:
		d.own.Standing, d.own.Unverified = Behind, false
	case d.own.Standing == Lost:
		return Step{Action: Detach}
	case d.provesItself():
		d.own.Standing, d.own.Unverified = Current, false
	case d.Refused && d.Disk == DiskInconsistent && d.peer.Standing == Unproven:
		d.own.Standing = Lost
	case d.Link == StandAlone:
		return d.swap(Connect)
	}
	return Step{}
}

// provesItself reports whether no copy has more than this one, when none is known to be current.
func (d *decision) provesItself() bool {
	if d.peer.Standing == Lost {
		return d.own.Standing == Unproven && d.Disk >= DiskConsistent
	}
	// A peer without a stamp still follows a record that was deleted.
	compared := d.Linked() && d.Disk == DiskUpToDate && d.PeerDisk != DiskDetached && d.peer.Stamp > 0
	return compared && d.peer.Standing != Current && d.own.Standing != Behind
}

// current decides for a copy that has every write.
func (d *decision) current() Step {
	switch {
	case d.record.Alone || d.mustBeAlone():
		return d.standingAlone(d.alone)
	case d.Link == StandAlone:
		return d.swap(Connect)
	case !d.Linked():
		return Step{}
	case d.InSync() && d.Dirty && d.peer.Standing != Current: // DRBD has skipped a resync
		d.peer.Standing = Lost
		return d.swap(Disconnect)
	case d.InSync() && !d.Locked:
		return Step{Action: Lock}
	case d.InSync():
		d.peer.Standing = Current
	default:
		d.peer.Standing = Behind
	}
	if d.Wanted && !d.Primary {
		return d.swap(Promote)
	}
	return Step{}
}

func (d *decision) peerReady() bool { return d.Peer == drbd.Stale || d.Peer == drbd.Resyncing }

// peerIsLost reports whether DRBD cannot be relied on to know what the peer lacks.
func (d *decision) peerIsLost() bool {
	return d.peer.Standing == Lost || d.peer.Unverified || d.Refused && d.peer.Standing == Behind
}

// mustBeAlone reports whether a current copy has to go on without the other.
func (d *decision) mustBeAlone() bool {
	promotes := d.Wanted && !d.Primary
	switch {
	case d.peerIsLost(), d.Apart:
		return true
	case d.Linked():
		return promotes && d.PeerPrimary
	case d.peer.Standing == Current:
		return promotes || d.Primary
	}
	return promotes || d.Frozen || !d.peerReady()
}

// alone decides for a current copy that has no connection, and goes on without the other.
func (d *decision) alone() Step {
	standing, begins := Behind, !d.record.Alone
	if d.peerIsLost() {
		standing = Lost
	}
	if d.peer.Standing, d.record.Alone = standing, true; begins {
		d.record.Epoch++
	}
	switch {
	case d.Frozen:
		return d.swap(Thaw)
	case d.Wanted && !d.Primary:
		return d.swap(PromoteAlone)
	case standing == Behind && d.peerReady() && d.Disk >= DiskConsistent && !d.record.Unformatted && !d.Apart:
		d.record.Alone = false
		return d.swap(Connect)
	}
	return Step{}
}

// Formatted returns the record after a copy has created the file system.
func Formatted(r Record, f Facts) *Record {
	r.Unformatted = false
	return Noted(r, f)
}

// Noted returns the record that stores a change of what the rule does not read.
func Noted(r Record, f Facts) *Record { return newDecision(r, f).swap(Wait).Record }
