package agent

import (
	"slices"

	"clusd/internal/workload/drbd/rule"
)

// This file models a backing device, and how DRBD 8.4 compares two of them.

// blocks is a set of blocks. Each write has a block of its own, so data is such a set too.
type blocks uint64

const blockKiB = 4

const (
	allBlocks  = ^blocks(0)
	evenBlocks = allBlocks / 3
	fileSystem = blocks(1)       // what formatting writes
	garbage    = blocks(1) << 63 // what a new device holds; it also stands for free space and for a new part
)

// generations are DRBD's UUIDs.
type generations struct {
	current, bitmap uint32
	history         [2]uint32
}

const (
	justCreated   = 1
	generationGap = 1 << 10 // each attempt at a resync adds one to the bitmap's generation
)

func (g *generations) setBitmap(id uint32) {
	if g.bitmap != 0 {
		g.history = [2]uint32{g.bitmap, g.history[0]}
	}
	g.bitmap = id
}

func (g *generations) remembers(id uint32) bool { return slices.Contains(g.history[:], id) }

type metadata struct {
	generations
	dirty   blocks // the bitmap
	crashed bool   // it was in use when it stopped, and has not been in sync since
}

// image is what a snapshot holds.
type image struct {
	rule.Backing
	metadata
	data         blocks
	active       blocks // the activity log
	disk         rule.Disk
	peerOutdated bool

	size, fileSystemSize uint64
	stampAhead           uint64 // the size behind which it has a second stamp
	stranger             bool   // it looks blank, and has foreign data
}

// verdict is the result of a comparison. The peer's is the negative.
type verdict int

const (
	equal verdict = iota
	sendChanges
	sendAll
	splitBrain
	oldSplitBrain
	unrelated
)

// compare may correct own, if it finds that the start or the end of a resync was missed.
func compare(own *metadata, peer metadata, winsTie, losesTie, first bool) verdict {
	switch {
	case own.current == justCreated && peer.current == justCreated:
		return equal
	case own.current == justCreated:
		return -sendAll
	case peer.current == justCreated:
		return sendAll
	case own.current != peer.current:
		return compareAncestors(&own.generations, peer.generations)
	case own.bitmap != 0 && peer.bitmap == 0:
		if peer.history == [2]uint32{own.bitmap, own.history[0]} {
			own.setBitmap(0)
		}
		return sendChanges
	case own.bitmap == 0 && peer.bitmap != 0:
		return -sendChanges
	case !own.crashed && !peer.crashed:
		return equal
	case winsTie, !losesTie && own.crashed && (!peer.crashed || first):
		return sendChanges
	}
	return -sendChanges
}

func compareAncestors(own *generations, peer generations) verdict {
	switch {
	case own.current == peer.bitmap, own.current == peer.history[0] && own.current+1 == peer.bitmap:
		return -sendChanges
	case peer.remembers(own.current):
		return -sendAll
	case peer.current == own.bitmap:
		return sendChanges
	case peer.current == own.history[0] && peer.current+1 == own.bitmap:
		own.bitmap, own.history[0] = own.history[0], own.history[1]
		return sendChanges
	case own.remembers(peer.current):
		return sendAll
	case own.bitmap == peer.bitmap && own.bitmap != 0:
		return splitBrain
	case own.remembers(peer.history[0]), own.remembers(peer.history[1]):
		return oldSplitBrain
	}
	return unrelated
}

// direction decides a handshake between two disks. ok is false if DRBD refuses.
func (n *node) direction(p *packet) (v verdict, ok bool) {
	v = compare(&n.meta, p.meta, n.primary, p.primary, n.index == 0)
	switch {
	case v == unrelated:
		return v, false
	case (n.disk == rule.DiskInconsistent) != (p.disk == rule.DiskInconsistent):
		all := v == oldSplitBrain || v == sendAll || v == -sendAll
		if v = sendChanges; all {
			v = sendAll
		}
		if n.disk == rule.DiskInconsistent {
			v = -v
		}
	case v >= splitBrain:
		n.w.note("split brain")
		if n.yields == p.yields {
			return v, false
		}
		if v = sendChanges; n.yields {
			v = -v
		}
	}
	refuses := v > equal && n.disk == rule.DiskInconsistent || v < equal && n.primary && n.disk >= rule.DiskConsistent
	return v, !refuses
}
