package agent

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

// This file adds growth, comparisons and lasting faults to the model.

const (
	// firstSize is that of all blocks, so that a new copy lacks most of it.
	firstSize   = 64 * blockKiB << 10
	growthStep  = blockKiB << 10
	sendTimeout = 45 * time.Second // DRBD's, for a write that the peer does not answer
)

var (
	errStampLost = errors.New("a device grows without a stamp behind its new size")
	errResize    = errors.New("a device is resized while it can connect, or shrinks")
	errTooEarly  = errors.New("a file system grows before its device")
)

// careInputs are the further inputs of a supervisor.
type careInputs struct {
	size, peerSize        uint64
	chores                rule.Chores
	peerUnfilled, clogged bool
	peerStamps            int
	peerComparison        drbd.ComparisonStep
	given, path           string
}

func (n *node) careInputs() careInputs {
	peer := &n.peer.report
	return careInputs{
		size: n.w.size, peerSize: peer.Size, chores: n.w.record.Chores, peerUnfilled: peer.Unfilled, peerStamps: len(peer.StampedDevices),
		peerComparison: peer.Comparison, given: n.w.record.Copies[n.index].Given, path: n.path, clogged: n.clogged,
	}
}

func (t *task) pending() bool { return t.running != nil || t.err != nil }

// hasLongWork reports whether a supervisor waits for a job, for the end of a pause or for a resync.
func (s *supervisor) hasLongWork() bool {
	stuck := s.resync.underWay && s.env.(*process).n.clogged
	return s.reading.pending() || s.disk.zeroCheck.pending() || s.growth.fileSystem.pending() || s.growth.size != 0 ||
		s.comparison.delay > 0 && s.leadsComparison() && s.comparison.started == 0 || stuck ||
		s.facts.Apart && s.resync.delay > 0
}

func (n *node) placement() drbd.Placement {
	return drbd.Placement{Node: n.name, Device: cmp.Or(n.path, "/dev/"+n.name)}
}

// editRecord does what the server does for an order.
func (w *world) editRecord(edit func(*rule.Record)) {
	edit(&w.record)
	w.stored = w.record.Edited()
	w.record.Serial++
	w.version++
	w.changes++
}

func (w *world) reconfigure() {
	for _, n := range w.nodes {
		if n.supervisor != nil {
			n.supervisor.latest.Store(n.config())
		}
	}
}

func (w *world) orderGrowth() {
	if !w.record.New() {
		w.size += growthStep
		w.editRecord(func(r *rule.Record) { r.Chores.FileSystemSize = w.size })
		w.reconfigure()
	}
}

func (w *world) orderComparison() {
	if !w.record.New() {
		w.editRecord(func(r *rule.Record) { r.Chores.Ordered++ })
	}
}

// orderRepair has fewer conditions than the server's, because it must be safe at any moment.
func (w *world) orderRepair() {
	if !w.record.New() {
		w.editRecord(func(r *rule.Record) { r.Epoch, r.Chores.DifferingKiB = r.Epoch+1, 0 })
	}
}

func (w *world) choresDone() bool {
	c := w.record.Chores
	return w.nodes[0].device.size == w.size && w.nodes[1].device.size == w.size && c.FileSystemSize == 0 && c.Compared >= c.Ordered
}

func (n *node) endLastingFaults() {
	n.badSector, n.w.narrow = false, false
	n.device.stranger = false
	if n.clogged || n.peer.clogged {
		n.w.dropWire()
	}
}

// sendData sends a large packet. If the link drops it, TCP holds all later ones back.
func (n *node) sendData(handle func(*node, *packet), mask blocks) {
	if n.w.narrow && n.w.wire && !n.clogged {
		n.clogged, n.cloggedAt = true, time.Now()
	}
	n.send(handle, mask)
}

// reads reports whether DRBD can read some blocks. A bad sector makes it detach the device.
func (n *node) reads(mask blocks) bool {
	if n.badSector && mask&garbage != 0 && !n.failing {
		n.w.note("bad sector met")
		n.failing = true
		n.diskWorks()
		n.failing = false
	}
	return n.diskWorks()
}

// agreesOnSize lets only a device without usable data shrink in a handshake.
func (n *node) agreesOnSize(p *packet) bool {
	switch {
	case n.disk == rule.DiskDetached || p.disk == rule.DiskDetached:
	case n.device.size > p.size && n.disk == rule.DiskInconsistent:
		n.device.size = p.size
	case n.device.size < p.size:
		return p.disk == rule.DiskInconsistent
	default:
		return n.device.size == p.size
	}
	return true
}

// compareBlocks ends a comparison. It waits for a moment without a write in flight.
func (n *node) compareBlocks() {
	p := n.peer
	if n.flight.block|p.flight.block != 0 || len(n.inbox)+len(p.inbox) > 0 {
		return
	}
	if n.status().InSync() && n.reads(allBlocks) && p.reads(allBlocks) {
		n.meta.dirty |= n.device.data ^ p.device.data
		p.meta.dirty |= n.device.data ^ p.device.data
	}
	n.comparing = false
	n.w.changes++
}

func (d modelDevice) Resize(_ context.Context, size uint64) error {
	return d.p.command("resize", func(n *node) bool {
		switch {
		case !n.diskWorks():
			return false
		case n.phase != unconfigured || size < n.device.size:
			n.w.fail(errResize)
		case size == n.device.size:
			return true
		case n.device.stampAhead != size:
			n.w.fail(errStampLost)
		}
		n.device.size = size
		n.meta.dirty |= garbage
		if n.primary {
			n.device.data ^= garbage // the new parts differ until they are resynced
		}
		n.flush()
		return true
	})
}

func (d modelDevice) Compare(_ context.Context, resume bool) error {
	if resume {
		d.p.n.w.note("resume the comparison")
	}
	return d.p.command("compare", func(n *node) bool {
		n.comparing = n.status().InSync()
		return n.comparing
	})
}

func (d modelDevice) PauseResync(context.Context) error {
	return d.p.command("pause", func(n *node) bool {
		changes := !n.paused
		n.paused = true
		return changes
	})
}

func (d modelDevice) ResumeResync(context.Context) error {
	return d.p.command("resume", func(n *node) bool {
		changes := n.paused
		n.paused = false
		return changes
	})
}

func (b *modelBacking) DataSize() uint64       { return b.p.n.device.size }
func (b *modelBacking) CheckRoom(uint64) error { return b.p.n.noRoom }

func (b *modelBacking) CheckZero(context.Context) error {
	if b.p.n.device.stranger {
		return drbddev.ErrNotZero
	}
	return nil
}

func (b *modelBacking) ReadData(context.Context, uint64, bool) error {
	n := b.p.n
	n.w.note("read")
	if n.badSector {
		n.w.note("bad sector found")
	}
	if n.badSector || n.failing {
		return &drbddev.ReadError{Path: n.placement().Device, Cause: errDisk}
	}
	return nil
}

func (b *modelBacking) Follow(_ context.Context, devices string, _ bool) error {
	if b.p.n.failing {
		return errDisk
	}
	b.p.n.device.Devices = devices
	return nil
}

func (b *modelBacking) StampAhead(_ context.Context, size uint64) error {
	b.p.interrupt()
	if b.p.n.failing {
		return errDisk
	}
	b.p.n.device.stampAhead = size
	return nil
}

// deviceNumber lets all paths with the same last element name one device.
func (p *process) deviceNumber(path string) string { return filepath.Base(path) }

func (p *process) growFileSystem(context.Context, uint32) error {
	n := p.n
	if !n.serving {
		return drbddev.ErrNotMounted
	}
	if n.device.size < n.supervisor.growth.fileSystemSize {
		n.w.fail(errTooEarly)
	}
	n.w.note("grow the file system")
	n.device.fileSystemSize = n.device.size
	return nil
}

// modelJob does its work at a random poll.
type modelJob struct {
	w    *world
	work func(context.Context) error
}

func (p *process) start(work func(context.Context) error) job { return modelJob{p.n.w, work} }

func (modelJob) cancel() {}

func (j modelJob) poll() (bool, error) {
	if j.w.oneIn(3) {
		return false, nil
	}
	err := j.work(context.Background())
	if err == nil {
		j.w.changes++
	}
	return true, err
}
