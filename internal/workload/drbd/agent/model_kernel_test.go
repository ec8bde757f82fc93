package agent

import (
	"time"

	"clusd/internal/workload/drbd/rule"
)

// This file models DRBD 8.4 as Linux 6.1 has it. A side knows of the other only through packets.

type phase int

const (
	unconfigured phase = iota
	listening
	greeting // authenticated, and waiting for the peer's state
	established
	beforeSource
	beforeTarget
	source
	target
)

const diskUnknown rule.Disk = -1

type state struct {
	phase                phase
	disk, peerDisk       rule.Disk
	primary, peerPrimary bool
}

func (s state) linked() bool { return s.phase >= established }
func (s state) peerOutdated() bool {
	return s.peerDisk == rule.DiskInconsistent || s.peerDisk == rule.DiskOutdated
}
func (s state) needsFence() bool { return s.primary && !s.linked() && !s.peerOutdated() }
func (s state) lacksData() bool  { return s.disk < rule.DiskUpToDate && s.peerDisk < rule.DiskUpToDate }

// normalize applies what a connection implies for the disks.
func (s *state) normalize() {
	if !s.linked() {
		if s.peerPrimary = false; !s.peerOutdated() {
			s.peerDisk = diskUnknown
		}
		return
	}
	if s.disk >= rule.DiskOutdated {
		s.disk = rule.DiskUpToDate
	}
	if s.peerDisk >= rule.DiskOutdated {
		s.peerDisk = rule.DiskUpToDate
	}
	switch {
	case s.disk == rule.DiskDetached || s.peerDisk == rule.DiskDetached:
		s.phase = established
	case s.phase == beforeSource:
		s.peerDisk = min(s.peerDisk, rule.DiskConsistent)
	case s.phase == beforeTarget:
		s.disk, s.peerDisk = min(s.disk, rule.DiskOutdated), rule.DiskUpToDate
	case s.phase == source:
		s.peerDisk = rule.DiskInconsistent
	case s.phase == target:
		s.disk, s.peerDisk = rule.DiskInconsistent, rule.DiskUpToDate
	}
}

type packet struct {
	state
	handle     func(*node, *packet)
	meta       metadata
	yields     bool
	mask, data blocks
	size       uint64
}

// request is a write in flight.
type request struct {
	block    blocks
	local    bool // the own disk has it
	obsolete bool // it began after the other node was promoted
}

type kernel struct {
	state
	before         state // as of the last call of changed
	meta           metadata
	peerMeta       metadata
	exposed        uint32 // the generation that the users have seen
	frozen         bool
	owesGeneration bool
	exists         bool
	secret         string
	locked         bool   // the secret is random
	epoch          uint64 // for the checks: that of the record at the last connect
	writtenKiB     uint64
	yields         bool
	flight         request
	paused         bool
	comparing      bool
	misled         bool // for the checks: its disk has failed just when DRBD takes an old copy for UpToDate
}

func (n *node) status() rule.Status {
	links := [...]rule.Link{rule.StandAlone, rule.Connecting, rule.Connecting, rule.Connected, rule.Syncing, rule.Syncing, rule.Syncing, rule.Syncing}
	return rule.Status{
		Exists: n.exists, Primary: n.primary, PeerPrimary: n.peerPrimary, Disk: n.disk, PeerDisk: max(n.peerDisk, rule.DiskDetached),
		Link: links[n.phase], Frozen: n.frozen,
		Sending: n.phase == source && !n.paused, Paused: n.paused, Comparing: n.comparing || n.w.wire && n.peer.comparing,
	}
}

// changed does what follows from a change of the state.
func (n *node) changed() {
	n.normalize()
	old := n.before
	if n.before = n.state; old != n.state {
		n.w.changes++
	}
	if n.disk != rule.DiskDetached && n.needsFence() && !old.needsFence() || n.primary && n.lacksData() && !old.lacksData() {
		n.frozen = true
	}
	if n.frozen && n.linked() && !old.linked() {
		n.w.note("thaw by a connection")
		n.frozen, n.owesGeneration = false, false
		if n.flight.block != 0 {
			n.send((*node).onWrite, n.flight.block)
		}
	}
	hadPeer := old.peerDisk == rule.DiskInconsistent || old.peerDisk >= rule.DiskConsistent || old.peerDisk == diskUnknown
	lostPeer := hadPeer && n.peerDisk != old.peerDisk && (n.peerDisk <= rule.DiskDetached || n.peerDisk == rule.DiskOutdated)
	servesPeer := n.peerDisk == rule.DiskDetached && n.peerPrimary && !old.peerPrimary
	if (lostPeer && (n.primary || n.peerPrimary) || servesPeer) && n.meta.bitmap == 0 && n.disk == rule.DiskUpToDate {
		if n.owesGeneration = true; !n.frozen || n.w.eager {
			n.newGeneration()
		}
	}
	if n.disk == rule.DiskUpToDate && n.peerDisk == rule.DiskUpToDate {
		n.meta.crashed = false
	}
	n.flush()
}

func (n *node) flush() {
	if n.disk == rule.DiskDetached || n.failing {
		return
	}
	d := &n.device
	d.metadata, d.disk, d.peerOutdated = n.meta, min(n.disk, rule.DiskConsistent), n.peerOutdated()
	d.crashed = d.crashed || n.primary || n.peerPrimary && n.peerDisk == rule.DiskDetached
}

func (n *node) newGeneration() {
	n.checkGeneration()
	if n.owesGeneration, n.exposed = false, n.w.newID(); !n.failing {
		n.unannounced = 0
	}
	n.meta.bitmap, n.meta.current = n.meta.current, n.exposed
	n.flush()
	n.send((*node).onGeneration, 0)
}

func (n *node) send(handle func(*node, *packet), mask blocks) {
	if n.w.wire && !n.clogged {
		n.peer.inbox = append(n.peer.inbox, packet{n.state, handle, n.meta, n.yields, mask, n.device.data, n.device.size})
	}
}

func (n *node) receive() {
	if n.failing && n.meta.generations != n.device.generations {
		n.diskWorks() // the write of the metadata has failed by now
	}
	if len(n.inbox) > 0 {
		n.packet = n.inbox[0]
		n.inbox = append(n.inbox[:0], n.inbox[1:]...)
		n.packet.handle(n, &n.packet)
		n.flush()
	}
}

// network notices a dead connection, or begins a new one.
func (n *node) network() {
	switch w := n.w; {
	case n.phase >= greeting && !w.wire:
		n.hangUp(listening)
	case n.clogged && n.flight.block != 0 && time.Since(n.cloggedAt) >= sendTimeout:
		w.dropWire()
	case n.comparing && w.oneIn(4):
		n.compareBlocks()
	case n.phase != listening || n.peer.phase != listening || w.cut:
	case n.secret != n.peer.secret:
		n.refuse()
		if w.oneIn(2) {
			n.peer.refuse()
		}
	case n.epoch != n.peer.epoch:
		w.fail(errEpoch)
	default:
		w.wire, n.phase, n.peer.phase = true, greeting, greeting
		n.send((*node).onGreeting, 0)
		n.peer.send((*node).onGreeting, 0)
	}
}

func (n *node) hangUp(next phase) {
	n.w.dropWire()
	n.phase, n.inbox = next, n.inbox[:0]
	n.comparing = false
	if n.changed(); !n.frozen {
		n.complete(false)
	}
}

func (n *node) refuse() { n.hangUp(unconfigured) }

// forget drops all that the kernel knows.
func (n *node) forget() {
	n.w.dropWire()
	n.kernel, n.inbox = kernel{}, n.inbox[:0]
	n.changed()
}

func (n *node) onGreeting(p *packet) {
	v, ok := equal, true
	switch {
	case n.disk != rule.DiskDetached && p.disk != rule.DiskDetached:
		v, ok = n.direction(p)
	case n.primary && n.disk == rule.DiskDetached:
		ok = n.exposed == p.meta.current && p.disk >= rule.DiskOutdated
	}
	switch {
	case ok && v == equal && p.disk == rule.DiskConsistent && n.frozen && n.owesGeneration:
		n.complete(false) // the peer has rebooted
		n.newGeneration()
		n.hangUp(listening)
		return
	case !ok || n.primary && p.primary || !n.agreesOnSize(p):
		n.refuse()
		return
	case v > equal:
		n.phase = beforeSource
	case v < equal:
		n.phase = beforeTarget
	default:
		n.phase = established
		n.checkSkippedResync(p)
	}
	if v == sendAll || v == -sendAll {
		n.meta.dirty = allBlocks
	}
	n.misled = n.disk == rule.DiskDetached && n.w.record.Copies[n.peer.index].Standing != rule.Current
	n.peerMeta, n.peerDisk, n.peerPrimary = p.meta, p.disk, p.primary
	if n.changed(); n.phase == beforeSource {
		n.send((*node).onBitmap, n.meta.dirty)
	}
	n.send((*node).onState, 0)
}

func (n *node) onGeneration(p *packet) {
	if n.peerMeta = p.meta; n.disk == rule.DiskDetached {
		n.exposed = p.meta.current
	}
}

func (n *node) onState(p *packet) {
	switch {
	case n.phase == source && p.phase == established && p.disk == rule.DiskUpToDate:
		n.phase = established
		n.meta.setBitmap(0)
	case n.phase == established && n.disk != rule.DiskDetached && (p.phase == beforeSource || p.phase == beforeTarget):
		n.onGreeting(p) // the two sides have judged differently
		return
	}
	n.peerDisk, n.peerPrimary = p.disk, p.primary
	n.changed()
}

func (n *node) onBitmap(p *packet) {
	n.meta.dirty |= p.mask
	if n.phase == beforeTarget {
		n.send((*node).onBitmap, n.meta.dirty)
	}
	if n.phase == beforeSource {
		id := n.meta.bitmap + 1
		if n.meta.bitmap <= justCreated {
			id = n.w.newID()
		}
		n.phase = source
		n.meta.setBitmap(id)
		n.changed()
		n.send((*node).onResyncStart, 0)
	}
}

func (n *node) onResyncStart(p *packet) {
	if n.phase == beforeTarget {
		n.phase, n.meta.current, n.meta.bitmap = target, p.meta.bitmap, 0
		n.changed()
		n.send((*node).onResyncRequest, n.meta.dirty&evenBlocks)
	}
}

func (n *node) onResyncRequest(p *packet) {
	if n.phase == source && !n.paused && !n.peer.paused && n.reads(p.mask) {
		n.sendData((*node).onResyncData, p.mask)
	}
}

func (n *node) onResyncData(p *packet) {
	if n.phase != target || !n.diskWorks() {
		return
	}
	n.overwrites(p.mask &^ p.data)
	n.device.data = n.device.data&^p.mask | p.data&p.mask
	n.meta.dirty &^= p.mask
	if n.send((*node).onResyncAck, p.mask); n.meta.dirty != 0 {
		n.send((*node).onResyncRequest, n.meta.dirty)
	}
}

func (n *node) onResyncAck(p *packet) {
	if n.meta.dirty &^= p.mask; p.meta.dirty == 0 {
		n.send((*node).onResyncEnd, 0)
	}
}

func (n *node) onResyncEnd(*packet) {
	if n.phase != target {
		return
	}
	id := n.meta.current
	n.meta.generations = n.peerMeta.generations
	n.meta.setBitmap(id)
	n.meta.setBitmap(0)
	n.phase, n.disk, n.exposed = established, rule.DiskUpToDate, n.meta.current
	n.changed()
	n.send((*node).onState, 0)
}
