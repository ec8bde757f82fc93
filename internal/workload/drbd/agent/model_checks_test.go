package agent

import (
	"errors"
	"fmt"

	"clusd/internal/workload/drbd/rule"
)

// This file has what the model checks. Each exception is a limit that DESIGN.md lists.

var (
	errLost        = errors.New("a node serves without an acknowledged write")
	errTwoWriters  = errors.New("a node completes a write that began after the other was promoted")
	errOverwritten = errors.New("the only copy of an acknowledged write is overwritten")
	errUnequal     = errors.New("copies that are current and in sync differ")
	errAttach      = errors.New("a device is attached that is foreign, in use or without metadata")
	errEntry       = errors.New("a node has the wrong entry in the record")
	errStuck       = errors.New("the disk does not heal")
	errOutage      = errors.New("no node serves")
	errRestless    = errors.New("the rule does not come to rest")
	errVoidSwap    = errors.New("a swap lands after a later one")
	errStamp       = errors.New("a stamp is not recorded")
	errClaimA      = errors.New("a copy that is recorded as alone can connect")
	errClaimB      = errors.New("a promotable copy lacks an acknowledged write")
	errClaimC      = errors.New("a primary can come to write without a current peer")
	errNoRole      = errors.New("a primary can complete I/O although its role has ended")
	errStop        = errors.New("a forced stop leaves the device")
	errReachable   = errors.New("a client of the group's address can learn that an abandoned write has succeeded")
	errEpoch       = errors.New("copies of different epochs connect")
	errLimit       = errors.New("the run has met a limit")
)

func (w *world) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

func (n *node) acknowledge(r request) {
	if !n.serving || n.deposed || n.misled && !r.local {
		return
	}
	if n.w.acked |= r.block; r.obsolete {
		n.w.fail(errTwoWriters)
	}
}

func (n *node) overwrites(lost blocks) {
	if lost&n.device.data&n.w.acked&^fileSystem != 0 && !n.damaged {
		n.w.fail(errOverwritten)
	}
}

func (n *node) makeFileSystem() {
	if n.deposed {
		return
	}
	n.overwrites(allBlocks)
	n.device.data, n.damaged = fileSystem, false
}

func (w *world) bothCurrent() bool {
	a, b := w.nodes[0], w.nodes[1]
	return w.wire && !a.clogged && !b.clogged && a.phase == established && len(a.inbox)+len(b.inbox) == 0 && a.status().InSync() && b.status().InSync() &&
		w.record.Copies[0].Standing == rule.Current && w.record.Copies[1].Standing == rule.Current
}

// checkProof checks the claims of DESIGN.md, which fail long before a write is lost.
func (n *node) checkProof() {
	w, p := n.w, n.peer
	if w.record.Copies[n.index].Standing != rule.Current || n.disk < rule.DiskConsistent {
		return
	}
	mayReconnect := p.phase != unconfigured && !p.locked
	switch {
	case w.record.Alone && n.phase != unconfigured:
		w.fail(errClaimA)
	case w.acked&^n.device.data != 0 && !w.record.Unformatted:
		w.fail(errClaimB)
	case p.serving && !p.deposed && (mayReconnect || !p.linked() && !p.frozen):
		w.fail(errClaimC)
	}
}

func (w *world) check() {
	for _, n := range w.nodes {
		n.checkProof()
		if n.role == roleStopped && serves(n.status()) && !n.givenUp {
			w.fail(errNoRole)
		}
	}
	if n := w.promoted; n != nil && n.serving && !n.frozen && !n.deposed && !n.misled {
		if n.disk != rule.DiskUpToDate && w.wire && n.peerDisk == rule.DiskUpToDate {
			n = n.peer
		}
		if n.disk == rule.DiskUpToDate && w.acked&^n.device.data != 0 {
			w.fail(errLost)
		}
	}
	if a, b := w.nodes[0], w.nodes[1]; w.bothCurrent() {
		if a.device.data != b.device.data && !w.decayed {
			w.fail(errUnequal)
		}
		if !a.failing && !b.failing {
			a.damaged, b.damaged, a.droppedOut, b.droppedOut, w.forgotten = false, false, false, false, false
		}
	}
}

// acceptLosses gives up the writes that a swap may lose.
func (w *world) acceptLosses(s *swap) {
	n := s.by
	was, is, peer := s.old.Copies[n.index].Standing, s.next.Copies[n.index].Standing, s.next.Copies[n.peer.index].Standing
	switch {
	case n.disguised && peer != rule.Current, n.peer.disguised && is != rule.Current:
		w.fail(errLimit)
	case s.forced:
		w.note("forced")
		n.peer.deposed = true
		n.damaged = n.damaged || n.disk == rule.DiskDetached // if the attach is interrupted, it is forced again
		w.acked &= n.device.data
	case was == rule.Unproven && is == rule.Current && n.droppedOut && n.peer.damaged:
		w.acked &= n.device.data
	case s.next.Unformatted && w.forgotten && n.destroyed() && n.peer.destroyed():
		w.acked = fileSystem // nothing is left of the disk
	}
}

// checkGeneration ends the run if DRBD makes an old copy look like the successor of the complete one.
func (n *node) checkGeneration() {
	if n.peerPrimary && n.w.record.Copies[n.index].Standing != rule.Current && n.w.acked&^n.device.data != 0 &&
		n.meta.current == n.peer.device.current {
		n.w.fail(errLimit)
	}
}

// checkSkippedResync ends the run if DRBD skips a resync, and the record is too young to tell.
func (n *node) checkSkippedResync(p *packet) {
	if n.w.forgotten && n.meta.dirty|p.meta.dirty != 0 && n.disk >= rule.DiskOutdated && p.disk >= rule.DiskOutdated {
		n.w.fail(errLimit)
	}
}

func (n *node) destroyed() bool { return n.damaged || n.w.forgotten && n.device.Content == rule.Blank }

// needsHelp reports whether the rule may wait for an administrator.
func (w *world) needsHelp() bool {
	for _, n := range w.nodes {
		standing := w.record.Copies[n.index].Standing
		complete := !n.damaged && (standing == rule.Current || standing == rule.Unproven) && n.device.disk == rule.DiskConsistent
		undecided := w.forgotten && standing == rule.Unknown ||
			standing == rule.Unproven && (n.disk == rule.DiskInconsistent || n.peer.disk == rule.DiskOutdated)
		if n.peer.destroyed() && !complete || undecided && n.facts().Refused {
			return true
		}
	}
	return false
}

func (w *world) serves() bool {
	n := w.owner
	return n != nil && n.reachable() && n.serving && !n.frozen && n.disk == rule.DiskUpToDate && !n.failing && (w.wire || !n.linked())
}

func (w *world) healthy() bool { return w.bothCurrent() && w.serves() && w.choresDone() }

// await runs without faults until done has held for a while.
func (w *world) await(done func() bool) bool {
	const rounds, patience, steady = 1000, 50, 4
	held, quiet := 0, 0
	for i := 0; i < rounds && w.err == nil && held < steady && quiet < patience; i++ {
		before := w.changes
		w.run(len(events) * len(w.nodes))
		w.check()
		if held++; !done() || w.acting() {
			held = 0
		}
		if quiet++; w.changes != before {
			quiet = 0
		}
	}
	return held == steady
}

func (w *world) acting() bool {
	return w.nodes[0].nextStep().Action != rule.Wait || w.nodes[1].nextStep().Action != rule.Wait
}

// heal ends all faults. It reports whether the disk is then healthy.
func (w *world) heal() bool {
	w.note("end the faults")
	w.calm, w.stalled = true, 0
	for _, n := range w.nodes {
		n.repair()
	}
	w.offline = false
	if w.await(w.healthy) {
		return true
	}
	if w.needsHelp() {
		n := w.nodes[w.pick(2)]
		if n.device.disk < rule.DiskOutdated {
			n = n.peer
		}
		if n.device.disk < rule.DiskOutdated {
			return false
		}
		w.note("help")
		if n.force(); w.await(w.healthy) {
			return true
		}
	}
	w.fail(errStuck)
	return false
}

// drills are faults of a healthy disk. A node has to serve while they last.
var drills = []fault{
	{"one node crashes", (*node).crash},
	{"one disk fails", func(n *node) { n.failing = true }},
	{"the replication is cut", (*node).cutWire},
	{"the source of a full copy has a bad sector", func(n *node) { n.badSector = true; n.peer.insertBlank() }},
	{"the role moves", func(n *node) { n.w.owner = n }},
	{"both stop, and one returns", func(n *node) { n.stop(); n.peer.stop(); n.repair() }},
	{"the survivor crashes and returns", func(n *node) {
		n.peer.crash()
		n.w.await(n.w.serves)
		n.crash()
		n.repair()
	}},
}

func (w *world) drill() {
	d := drills[w.pick(len(drills))]
	w.note(d.name)
	if d.inject(w.nodes[w.pick(2)]); !w.await(w.serves) {
		w.fail(fmt.Errorf("%w when %s", errOutage, d.name))
	}
	w.idle = true
	if !w.await(func() bool { return w.nodes[0].nextStep() == rule.Step{} && w.nodes[1].nextStep() == rule.Step{} }) {
		w.fail(errRestless)
	}
	if n := w.owner; n != nil && !w.await(func() bool { return w.record.Copies[n.index].Stamp == n.device.Stamp }) {
		w.fail(errStamp)
	}
	w.heal()
}
