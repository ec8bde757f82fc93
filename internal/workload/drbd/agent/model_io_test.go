package agent

import "clusd/internal/workload/drbd/rule"

// This file models the writes of DRBD, and its commands.

// diskWorks detaches a disk that has begun to fail.
func (n *node) diskWorks() bool {
	if n.failing && n.disk != rule.DiskDetached {
		n.misled = n.primary && (n.phase == beforeSource || n.status().InSync() && n.meta.dirty != 0)
		n.disk, n.droppedOut = rule.DiskDetached, true
		n.changed()
		n.send((*node).onState, 0)
	}
	return n.disk != rule.DiskDetached
}

func (n *node) submit(block blocks) {
	if !n.device.crashed && !n.diskWorks() && n.frozen {
		return // the first write goes to the activity log before anything else
	}
	remote := n.linked() && (n.peerDisk == rule.DiskUpToDate || n.phase > beforeSource)
	if remote {
		n.sendData((*node).onWrite, block)
	}
	hadDisk := n.disk != rule.DiskDetached
	if hadDisk {
		n.device.active = block | n.w.hot | n.meta.dirty&^n.device.dirty
	}
	n.flight = request{block, n.diskWorks(), n.w.promoted != n}
	if !n.flight.local && n.peer.peerDisk != rule.DiskDetached && hadDisk {
		n.peer.unannounced = block
	}
	if n.flight.local {
		n.store(block)
	}
	if !remote && !n.frozen {
		n.send((*node).onSkipped, block)
		n.complete(false)
	}
}

func (n *node) store(block blocks) {
	n.device.data |= block
	n.writtenKiB += blockKiB
}

func (n *node) onSkipped(p *packet) { n.meta.dirty |= p.mask }

func (n *node) onWrite(p *packet) {
	if n.disk != rule.DiskDetached && !n.failing {
		n.store(p.mask)
		if n.peerDisk == rule.DiskDetached {
			n.meta.dirty |= p.mask
		}
	}
	n.send((*node).onAnswer, p.mask) // answers have their own socket, and can overtake a state
	n.diskWorks()
}

func (n *node) onAnswer(p *packet) {
	if n.flight.block == p.mask && !n.frozen {
		n.complete(p.data&p.mask != 0)
	}
}

// complete ends the write in flight. It succeeds if either disk has taken it.
func (n *node) complete(remote bool) {
	r := n.flight
	if n.flight = (request{}); r.block == 0 {
		return
	}
	if !remote {
		n.meta.dirty |= r.block
		n.flush()
	}
	if r.local || remote {
		n.acknowledge(r)
	}
}

func (n *node) attach() {
	n.w.acked &^= n.peer.unannounced // a limit
	d := &n.device
	n.meta, n.disk, n.exposed = d.metadata, d.disk, d.current
	if d.crashed {
		n.meta.dirty |= d.active
	}
	if d.active = 0; d.peerOutdated {
		n.peerDisk = rule.DiskOutdated
	}
	if n.disk == rule.DiskConsistent && n.peerDisk == rule.DiskOutdated {
		n.disk = rule.DiskUpToDate
	}
	n.changed()
}

func (n *node) promote(force bool) bool {
	for n.linked() && n.w.wire && len(n.peer.inbox) > 0 {
		n.peer.receive() // the peer has to agree, and reads its packets in order
	}
	forced := n.lacksData()
	switch {
	case n.phase == greeting, n.phase == beforeTarget, forced && (!force || n.disk == rule.DiskDetached):
		return false
	case n.linked():
		if !n.w.wire || n.peerPrimary || n.peer.primary {
			return false
		}
		n.peer.peerPrimary = true
		n.peer.changed()
	case n.peerOutdated():
	case force:
		n.peerDisk = rule.DiskOutdated
	default:
		return false
	}
	if n.primary, n.yields = true, false; forced {
		n.disk = rule.DiskUpToDate
	}
	n.changed()
	if forced || n.disk != rule.DiskDetached && n.meta.bitmap == 0 && (!n.linked() || n.peerDisk == rule.DiskDetached) {
		n.newGeneration()
	}
	n.send((*node).onState, 0)
	return true
}

func (n *node) demote() {
	if n.primary = false; n.disk != rule.DiskDetached && !n.failing {
		n.device.active = 0
	}
	n.changed()
	n.send((*node).onState, 0)
}

func (n *node) resume() {
	if n.owesGeneration {
		n.newGeneration()
	}
	if n.frozen = false; !n.linked() {
		n.complete(false)
	}
}
